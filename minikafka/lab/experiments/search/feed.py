"""The usual story of a consumer: it gets some records, and must do the work for each of them.

The late records of `feed` find a batch that is still in memory at an automatic commit. That assumes
an interval of 5 s or less, and the result says so if no commit came in time. A batch that a timer
stores may be empty at both commits, so the search also delays a fetch response until just before a
commit.
"""

from __future__ import annotations

from collections.abc import Callable, Hashable, Iterable, Iterator, Sequence
from itertools import cycle, islice
from typing import Any

from minikafka.engine.admin import NewTopic
from minikafka.engine.program import Program
from minikafka.lab.experiments.findings.count_work import Work, count_work
from minikafka.lab.experiments.findings.late_work import RESTART_MS
from minikafka.lab.experiments.findings.traffic import events_of, is_commit
from minikafka.node import MS
from minikafka.simulator.programs.supervisor import supervise
from minikafka.simulator.simulator import Simulator
from minikafka.wire.messages.fetch import FetchRequest

BROKER = {
    "log_flush_interval_messages": 1,  # or a power failure loses records, whatever the program does
    "offsets_topic_num_partitions": 1,
    "transaction_state_log_num_partitions": 1,
    "group_initial_rebalance_delay_ms": 0,
}
INTERVAL_MS, START_MS = 200, 60_000
BURSTS = 4, 1  # the numbers of records that are sent at once, in turn
PATIENT: dict[str, Any] = {"max_block_ms": 600_000, "delivery_timeout_ms": 600_000}
"""For the producer of `feed`, which must outlast any outage of a search."""
AUTO_COMMIT_MS = 5_000  # the default of auto.commit.interval.ms


def feed(
    sim: Simulator,
    program: Program[Any],
    topic: str,
    records: Iterable[bytes | tuple[bytes | None, bytes]],
    done: Sequence[Any] | Callable[[], Sequence[Any]] | str,
    *,
    wanted: Iterable[Hashable] | None = None,
    key: Callable[[Any], Hashable] | None = None,
    may_repeat: bool = False,
) -> Work:
    """Start a consumer program, send it records, and check that it processes each of them.

        async def bill(app):
            orders = app.consumer(group_id="billing", auto_offset_reset="earliest")
            orders.subscribe("orders")
            while True:
                for order in await orders.poll(500):
                    billed.append(order.value)

        billed: list[bytes] = []
        feed(mk.Simulator(seed=7), bill, "orders", [b"tea", b"cake"], done=billed).lost  # []

    `feed` is a ready-made test for use in a story, the scenario function that `search` runs. It
    starts a broker and creates the topic, unless the story already did. It then sends about five
    records per second, and returns the result of `count_work`.

    - `program`: the application to run inside the simulator, as for `sim.process`. It is restarted
      one second after it fails or exits.
    - `topic`: the topic to send the records to.
    - `records`: the records, each either a value or a `(key, value)` pair.
    - `done`, `key`, `may_repeat`: as for `count_work`.
    - `wanted`: the items that must appear in `done`. The default is the record values.

    Without `key`, records in the same partition must be processed in order if they have the same
    record key, or if they have none. This check needs one wanted item per record.

    Most records are sent in bursts of four, so that a poll returns several. If the program does not
    commit the first record immediately, the last three records are delayed so that two auto-commits
    happen between them.

    In some runs of a search, the topic has three partitions, and records without a key are
    distributed round-robin. In those runs, `feed` checks the order only within each partition. If
    the program or the story's own checks need one partition, create the topic first.
    """
    pairs = [each if isinstance(each, tuple) else (None, each) for each in records]
    if not pairs or not all(isinstance(value, bytes) for _, value in pairs):
        raise ValueError('feed needs one or more records, each as bytes, such as [b"tea", b"cake"]')
    items = [value for _, value in pairs] if wanted is None else [*wanted]
    if old := _done_before(items, done):
        raise ValueError(
            f"{old[0]!r} is in `done` before it is sent, which would hide its loss. "
            "Give each run its own list, file or database: create it inside the story"
        )
    if not sim.cluster_hosts():
        sim.broker(**BROKER)
    admin = sim.admin(client_id="feed")
    width = None
    if topic not in admin.list_topics():
        width = _chosen_width(sim)
        admin.create_topics([NewTopic(topic, width) if width else NewTopic(topic)])
    process = sim.process(program)
    supervise(sim, process)

    def restart_if_ended() -> None:
        if process.state == "ended" and not process.is_stopped:
            process.restart()

    process.on_exit(lambda: sim.call_later(RESTART_MS, restart_if_ended))
    fetched_ms = _await_first_fetch(sim, process.name)
    shop, sent = sim.producer(client_id="feed", **PATIENT), list[Any]()
    for burst in _on_time(sim, process.name, fetched_ms, pairs):
        for record_key, value in burst:
            partition = len(sent) % width if width and record_key is None else None
            sent.append(shop.send(topic, value, key=record_key, partition=partition))
        sim.run(INTERVAL_MS * len(burst))
    places = [each.result().partition for each in sent]
    if len(items) != len(pairs):  # nothing tells which partition an item belongs to
        key = None if width else key
    elif key is None or width:
        keys = map(key, items) if key else (record_key for record_key, _ in pairs)
        key = dict(zip(items, zip(keys, places, strict=True), strict=True)).get
    return count_work(sim, items, done, key=key, may_repeat=may_repeat)


def _chosen_width(sim: Simulator) -> int | None:
    """The number of partitions that an act has asked for."""
    events = sim.trace.of("topic_widened") if sim.trace else []
    return events[-1].what["partitions"] if events else None


def _done_before(
    items: list[Any], done: Sequence[Any] | Callable[[], Sequence[Any]] | str
) -> list[Any]:
    """The items that an earlier run has left in `done`. A topic does not outlive its run."""
    if isinstance(done, str):
        return []
    try:
        found = {*(done() if callable(done) else done)}
    except Exception:  # the program has not created its file or its table yet
        return []
    return [item for item in items if item in found]


def _on_time(sim: Simulator, name: str, fetched_ms: int, records: list[Any]) -> Iterator[list[Any]]:
    """The bursts, each when it is due.

    A program that collects records in memory loses them only if it commits before it has stored
    them. So two records each arrive just before an automatic commit, and the last one after both.
    The timer of those commits starts at about the time of the first fetch.
    """
    first, *rest = records
    yield [first]
    if not rest or any(map(is_commit, events_of(sim, name, "sent"))):
        yield from _in_bursts(rest)
        return
    yield from _in_bursts(rest[:-3])
    lead_ms = sim.random_for(f"{name}/feed").randint(150, 550)
    for record in rest[-3:-1]:
        sim.run((fetched_ms - lead_ms - sim.now // MS) % AUTO_COMMIT_MS)
        yield [record]
    sim.run(lead_ms)
    yield rest[-1:]


def _in_bursts(records: Iterable[Any]) -> Iterator[list[Any]]:
    """Some mistakes need a poll with several records, such as a commit in the middle of a batch."""
    rest = iter(records)
    for size in cycle(BURSTS):
        if not (burst := [*islice(rest, size)]):
            return
        yield burst


def _await_first_fetch(sim: Simulator, name: str) -> int:
    """Returns its time. A consumer that starts at the latest offset would miss earlier records."""
    for _ in range(START_MS // INTERVAL_MS):
        sim.run(INTERVAL_MS)
        for each in events_of(sim, name, "sent"):
            if type(each.what.body) is FetchRequest:
                return each.time // MS
    return sim.now // MS
