"""Counts the work that a story's programs have lost, repeated or reordered.

      count_work(sim, orders, billed)      wanted  0 1 2 3 4
                                           done    0 1 1 3 2      1 lost, 1 repeated, 1 reordered

Kafka cannot know what a consumer does with a record, so the story says what counts as done. The
result goes into the trace, where `search` and `sweep` find it.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Hashable, Iterable, Sequence
from typing import Any, NamedTuple
from weakref import WeakSet

from minikafka.lab.experiments.findings.late_work import (
    AUDIT,
    STALE_METADATA,
    asks_former_leader,
    failed_login,
    has_caught_up,
    has_fetched_all,
    obstacle,
    skips,
    undiscovered,
)
from minikafka.lab.experiments.findings.skipped_work import passed_by_commits
from minikafka.node import MS
from minikafka.simulator.programs.supervisor import has_outage
from minikafka.simulator.simulator import Simulator
from minikafka.trace import Event
from minikafka.wire.messages.join_group import JoinGroupRequest

PATIENCE_MS = 90_000
"""`count_work` waits this long after the last fault and the last other work."""
LONG_PATIENCE_MS = 320_000
"""And this long if records are still unread. A client's metadata can be five minutes old."""
LONGEST_PATIENCE_MS = 620_000
"""And this long if a program's metadata is known to be stale. After five minutes, the controller
returns a partition to its preferred leader, so fresh metadata can be stale again at once."""
FAULTS = (
    *("killed", "crashed", "paused", "resumed"),
    *("cut", "healed", "slowed", "quickened", "slowdown"),
)
PROGRAM_FAULTS = (
    "process_killed",
    "process_failed",
    "process_paused",
    "process_resumed",
    "process_stopping",
)

counting: WeakSet[Simulator] = WeakSet()
"""The simulators in which `count_work` is waiting. That wait has its own limits."""


class Work(NamedTuple):
    """The result of `count_work` or `feed`: the items that were not processed as expected.

    - `lost`: wanted items that were never processed.
    - `repeated`: items that were processed again, with one entry for each repeat.
    - `reordered`: items that were processed after a later item with the same key.
    - `unexpected`: items that were processed but are not in `wanted`.
    """

    lost: list[Any]
    repeated: list[Any]
    reordered: list[Any]
    unexpected: list[Any]


def count_work(
    sim: Simulator,
    wanted: Iterable[Hashable],
    done: Sequence[Any] | Callable[[], Sequence[Any]] | str,
    *,
    key: Callable[[Any], Hashable] | None = None,
    may_repeat: bool = False,
) -> Work:
    """Run the simulator until its programs finish, and report lost, repeated or reordered work.

        sim = mk.Simulator(seed=7)
        sim.broker()
        count_work(sim, wanted=["a", "b"], done=["a", "a", "b"]).repeated  # ['a']

    A program is an application that runs inside the simulator (see `sim.process`). Call
    `count_work` at the end of a story, the scenario function that `search` and `sweep` run.
    `search` treats any difference between `wanted` and `done` as a failure.

    - `wanted`: the items that the programs should process.
    - `done`: the items that they did process. Pass a list that the programs append to, a function
      that returns such a list, or the name of a topic, whose committed record values are the items.
    - `key`: a function of an item. Items with the same key must be processed in the order of
      `wanted`. Without `key`, order is not checked.
    - `may_repeat`: if true, `search` tolerates repeated items.

    Returns a named tuple of four lists: `lost`, `repeated`, `reordered` and `unexpected`.

    The wait is limited. An item that is processed more than 90 s after its offset was committed
    counts as lost. After the last item, `count_work` waits for repeats and misses any that come
    later. That wait is 1 s in a run without faults, and the group's session timeout plus 10 s in a
    run with faults. It is 90 s if a program is still down or a network link is still cut.
    """
    wanted = [*wanted]
    places = {item: place for place, item in enumerate(wanted)}
    if len(places) < len(wanted) or not wanted or sim.trace is None:
        raise ValueError("count_work needs a trace, and one or more wanted items that all differ")
    if not (isinstance(done, Sequence) or callable(done)):
        raise TypeError(f"done must be a list, a function or a topic, not a {type(done).__name__}")
    source = _reader(sim, done) if isinstance(done, str) else done
    counting.add(sim)
    try:
        counts, outlook = _await_work(sim, wanted, source if callable(source) else lambda: source)
    finally:
        counting.discard(sim)
    work = Work(
        [item for item in places if item not in counts],
        [item for item, times in counts.items() for _ in range(times - 1)],
        _reordered([item for item in counts if item in places], places, key) if key else [],
        [item for item in counts if item not in places],
    )
    checked = ["lost", *["repeated"] * (not may_repeat), *["reordered"] * bool(key), "unexpected"]
    lists = work._asdict()
    is_unreadable = isinstance(done, str) and has_outage(sim)
    is_open = work.lost and not (outlook["is_final"] or is_unreadable)
    if is_open and (passed := passed_by_commits(sim, wanted, work.lost)):
        lists["passed"] = passed
        lists["unread"] = sorted({*work.lost} - {*passed}, key=places.__getitem__)
    fields: dict[str, Any] = {name: len(items) for name, items in lists.items()}
    examples = {name: repr(items[0]) for name, items in lists.items() if items}
    fields |= {"items": {name: len({*items}) for name, items in lists.items()}}
    fields |= {"wanted": len(wanted), "checked": checked, "examples": examples}
    sim._record("story", "work_counted", fields | outlook)
    return work


def _await_work(
    sim: Simulator, wanted: list[Any], done: Callable[[], Sequence[Any]]
) -> tuple[Counter[Any], dict[str, Any]]:
    """Returns how often each item is done, and whether the missing ones may still be done."""
    count, progress_at, patience_ms = 0, sim.now, PATIENCE_MS
    is_final, cause = False, ""
    while True:
        counts = Counter(done())
        if (finished := sum(item in counts for item in wanted)) > count:
            count, progress_at, patience_ms = finished, sim.now, PATIENCE_MS
        faults = faults_of(sim)
        quiet_ms = (sim.now - max([progress_at, *(each.time for each in faults[-1:])])) / MS
        if count == len(wanted):
            if quiet_ms >= _settle_ms(sim, bool(faults)):
                break
        elif quiet_ms >= patience_ms:
            if cause := obstacle(sim):
                break
            has_read_all = has_caught_up(sim) or (bool(skips(sim)) and has_fetched_all(sim))
            if Counter(done()) != counts:  # time has passed meanwhile
                continue
            awaited = undiscovered(sim)
            is_final = has_read_all and not awaited
            cause = STALE_METADATA if asks_former_leader(sim) else awaited
            limit_ms = LONGEST_PATIENCE_MS if cause else LONG_PATIENCE_MS
            if is_final or patience_ms >= limit_ms:
                break
            patience_ms = LONG_PATIENCE_MS if patience_ms == PATIENCE_MS else limit_ms
            sim._record("story", "work_overdue", {"cause": cause})
        if sim.now - progress_at > (patience_ms + 4 * PATIENCE_MS) * MS:
            is_final, cause = False, failed_login(sim) or "The faults do not end."
            break
        sim.run(500)
    waited_s = (sim.now - progress_at) // (1_000 * MS)
    return counts, {"is_final": is_final, "waited_s": waited_s, "cause": cause}


def faults_of(sim: Simulator) -> list[Event]:
    """The faults and repairs so far. A client that ends with its program is none."""
    assert sim.trace is not None
    events = sim.trace.of(*FAULTS, *PROGRAM_FAULTS)
    return [it for it in events if it.kind != "killed" or sim.network._place(it.node) == it.node]


def _settle_ms(sim: Simulator, has_faults: bool) -> int:
    """How long a repeat may take to appear. A group first waits for a dead member's session."""
    assert sim.trace is not None
    if not has_faults:
        return 1_000
    is_down = any(each.state in ("killed", "paused") for each in sim.processes.values())
    is_down = is_down or any(each.is_stopped for each in sim.processes.values())
    if is_down or sim.network._held:
        return PATIENCE_MS  # the repair may still come
    bodies = (getattr(each.what, "body", None) for each in sim.trace.of("sent"))
    sessions = (body.session_timeout_ms for body in bodies if isinstance(body, JoinGroupRequest))
    return next(sessions, 45_000) + 10_000


def _reordered(items: list[Any], places: dict[Any, int], key: Callable[[Any], Any]) -> list[Any]:
    latest, late = dict[Hashable, int](), []
    for item in items:
        if places[item] < latest.setdefault(key(item), -1):
            late.append(item)
        latest[key(item)] = max(latest[key(item)], places[item])
    return late


def _reader(sim: Simulator, topic: str) -> Callable[[], list[Any]]:
    reader, values = sim.consumer(**AUDIT), list[Any]()
    reader.assign(reader.partitions_for(topic))

    def look() -> list[Any]:
        assert sim.trace is not None
        for _, _, _, _, what in sim.trace.of("partitions_created"):
            if what["topic"] == topic and what["partitions"] > len(reader.assignment()):
                reader.assign([(topic, index) for index in range(what["partitions"])])
        while records := reader.poll():
            values.extend(record.value for record in records)
        return values

    return look
