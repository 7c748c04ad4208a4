"""Stories for the producer, and for the leader that recognizes its retries."""

from __future__ import annotations

from collections.abc import Iterable
from functools import partial
from itertools import zip_longest
from typing import Any

from minikafka import viz
from minikafka.lab.course.build_kafka.judging import TITLE, Run, batch, story
from minikafka.lab.course.build_kafka.stories.segments import listed
from minikafka.node import MS
from minikafka.record.batch import BatchHeader, read_header
from minikafka.viz.kit.run import counted

KEYS = b"bob", b"kim"
"""They belong to the partitions 0 and 1 of two."""
UNCHANGED = "A record keeps its own key, value and time."
REFUSED = "OUT_OF_ORDER_SEQUENCE_NUMBER"


def start_shop(run: Run, partitions: int = 1, **configs: int) -> Any:
    """A producer that has already sent one record."""
    run.picture = None
    run.start()
    run.create(partitions)
    with run.during("The shop starts, and sends its very first record."):
        shop = run.kafka.Producer(run.sim, "broker-1:9092", "orders", "shop", **configs)
        shop.send(b"tea", KEYS[0])
        run.describe = lambda: describe_queues(shop)
        arrived = run.sim.run_until(lambda: bool(run.records()), 300)
        assert shop.error is None, f"the broker refuses the first batch: {shop.error}"
        assert arrived, "the first record is not in the broker's log after 300 ms"
        got = run.records()[0].key, run.records()[0].value
        if got != (KEYS[0], b"tea"):
            run.broken_promise = UNCHANGED
            raise AssertionError(f"the key and value {KEYS[0], b'tea'} become {got}")
        run.sim.run(200)
    run.since_ms = run.sim.now / MS
    run.picture = partial(draw_batches, run)
    return shop


def draw_batches(run: Run) -> object:
    return viz.Batching(run.sim, since_ms=run.since_ms, title=TITLE)


def describe_queues(shop: Any) -> str:
    count = sum(map(len, shop.queues.values()))
    return f"the shop's queues have {counted(count, 'batch')}"


def numbers_in(headers: Iterable[BatchHeader]) -> str:
    """Words for the batches of a log, such as "the numbers 0 to 1 in epoch 0 at offset 4"."""
    return "; ".join(
        f"the numbers {it.base_sequence} to {it.last_sequence} in epoch {it.producer_epoch} at "
        f"offset {it.base_offset}"
        for it in headers
    )


def show_numbers(run: Run) -> None:
    """Let a refusal say how the last batches of partition 0 are numbered."""

    def describe() -> str:
        last = [header for _, header in run.partition().log.segments[0].headers(0)][-3:]
        pairs = listed((it.producer_id, it.base_sequence) for it in last)
        return f"the `producer_id` and `base_sequence` of the log's last batches are {pairs}"

    run.describe = describe


def expect(run: Run, wanted: dict[int, int]) -> None:
    """The broker gets batches of so many records at these times, or up to 5 ms later."""
    run.sim.run(200)
    appends = [it for it in run.trace.of("append") if it.time > run.since_ms * MS]
    times = [round(it.time / MS - run.since_ms) for it in appends]
    counts = [it.what["last_offset"] + 1 - it.what["base_offset"] for it in appends]
    assert counts, "none of these records is in the broker's log"
    run.describe = lambda: f"these batches have arrived after {listed(times)} ms"
    assert counts == [*wanted.values()], (
        f"the batches have {listed(counts)} records, not {listed(wanted.values())}"
    )
    run.describe = lambda: ""
    assert all(0 <= got - at <= 5 for got, at in zip(times, wanted, strict=True)), (
        f"the batches arrive after {listed(times)} ms, but should leave after {listed(wanted)} ms"
    )


def expect_values(run: Run, values: list[bytes], index: int = 0) -> None:
    """A partition has exactly these values, in this order."""
    stored = [(each.value or b"").decode(errors="replace") for each in run.records(index=index)]
    pairs = zip_longest(stored, map(bytes.decode, values), fillvalue="nothing")
    for offset, (got, sent) in enumerate(pairs):
        assert got == sent, f"at offset {offset}, partition {index} has `{got}` instead of `{sent}`"


@story("Producer.linger", promise="`linger` returns when a batch is ready, and not before.")
def wakes(run: Run) -> None:
    """linger.ms is 50. While `linger` waits without a batch, a record opens one."""
    start_shop(run, linger_ms=50).send(b"tea")
    run.sim.run(45)
    assert len(run.records()) == 1, (
        "`linger` returns before the batch is ready. A wait can end early, because the value has "
        "changed. Do you look again after each wait?"
    )


@story(
    "Producer.send", "Producer.linger", promise="A batch leaves linger.ms after its first record."
)
def lingers(run: Run) -> None:
    """linger.ms is 50. Records are sent after 0, 20, 40 and 51.5 ms."""
    shop = start_shop(run, linger_ms=50)
    for ms in (20, 20, 11.5, 20):
        shop.send(b"tea")
        for each in shop.queues[0]:
            assert abs(each.opened_at - run.sim.now) <= 55 * MS, (
                f"`now` is {run.sim.now}, but a batch has the `opened_at` {each.opened_at}"
            )
        run.sim.run(ms)
    expect(run, {50: 3, 101: 1})
    run.picture = None
    count = len(run.trace.of("batch_opened"))
    assert count == 3, (
        f"the pictures need a `batch_opened` event for each of 3 batches, not {count}"
    )


@story("Producer.send", "Producer.linger", promise="A full batch leaves at once.")
def fills(run: Run) -> None:
    """linger.ms is 50, and batch.size is exactly three records. One is sent every 10 ms."""
    shop = start_shop(run, linger_ms=50, batch_size=len(batch(3)))
    for _ in range(4):
        shop.send(b"tea")
        run.sim.run(10)
    expect(run, {20: 3, 80: 1})
    reasons = listed(each.what["reason"] for each in run.trace.of("batch_closed")[1:])
    assert reasons == "full and linger", (
        f"the reasons for closing are {reasons}, not full and linger"
    )


@story("Producer.send", promise="A full batch leaves at once.")
def is_large(run: Run) -> None:
    """linger.ms is 50. With its key, one record is larger than batch.size."""
    start_shop(run, linger_ms=50, batch_size=100).send(b"tea" * 9, b"bob" * 9)
    run.sim.run(10)
    assert len(run.records()) == 2, "the batch still waits. With its key, one record can fill it"


@story(
    "Producer.send",
    promise="A partition gets its records in the order of the calls, in full batches.",
)
def bursts(run: Run) -> None:
    """batch.size is three records. Ten are sent at once, so several batches wait in the queue."""
    shop = start_shop(run, linger_ms=20, batch_size=len(batch(3)))
    values = [b"#%02d" % number for number in range(1, 11)]
    for value in values:
        shop.send(value)
    run.picture = None  # it shows neither the queue nor the values
    count = sum(not each.is_closed for each in shop.queues[0])
    assert count <= 1, (
        f"the queue has {count} open batches. Begin a new one only if the *last* one is closed"
    )
    run.sim.run(200)
    expect_values(run, [b"tea", *values])
    run.picture = partial(draw_batches, run)
    expect(run, {0: 3, 3: 3, 6: 3, 20: 1})


@story("Producer.linger", promise="No ready batch waits, and an idle producer sleeps.")
def partitions(run: Run) -> None:
    """linger.ms is 50. Partition 0 gets a record after 0 ms, and partition 1 after 30 ms. After 100
    ms, the shop sends a third and flushes. Then it is idle."""
    shop = start_shop(run, 2, linger_ms=50)
    run.picture = None
    for key, ms in zip(KEYS, (30, 25), strict=True):
        shop.send(b"tea", key)
        run.sim.run(ms)
    assert len(run.records()) == 2, "after 55 ms, the older batch is still waiting for the younger"
    run.sim.run(45)
    shop.send(b"tea")
    began = run.sim.now
    shop.flush()
    assert run.sim.now - began < 9 * MS, f"the flush takes {(run.sim.now - began) // MS} ms"
    timers = run.sim._fired
    assert not run.count("Produce", 1_000, "shop"), "the idle shop sends requests without records"
    assert run.sim._fired - timers < 10, "the idle shop wakes up again and again. Wait for a change"


@story("Producer.send", "Producer.seal", promise="Each record arrives once, and in order.")
def keeps_order(run: Run) -> None:
    """Two partitions get 20 records each. Some are sent while a request is in flight."""
    shop, values = start_shop(run, 2, linger_ms=1), [b"%d" % number for number in range(20)]
    run.picture = None
    show_numbers(run)
    for value in values:
        for index, key in enumerate(KEYS):
            shop.send(value, key)
            for each in shop.queues[index]:
                assert each.index == index, f"a batch in queue {index} has the `index` {each.index}"
        run.sim.run(0.7)
    run.sim.run(200)
    assert shop.error is None, f"the broker refuses a batch: {shop.error}"
    for index, key in enumerate(KEYS):
        records = run.records(index=index)[1 - index :]
        expect_values(run, values if index else [b"tea", *values], index)
        assert {each.key for each in records} == {key}, "a record has lost its key"
        assert 0 <= records[0].timestamp - int(run.since_ms) <= 1, "a timestamp must be in ms"


@story("Producer.send", "Producer.seal", promise="The events say what has happened to a batch.")
def reports(run: Run) -> None:
    """linger.ms is 50. Partition 1 gets two records, which do not fill their batch."""
    shop = start_shop(run, 2, linger_ms=50)
    run.picture = None
    for _ in range(2):
        shop.send(b"tea", KEYS[1])
    run.expect_event("batch_opened", "after a record for partition 1", partition=1)
    run.sim.run(100)
    assert run.trace.of("batch_closed"), "no `batch_closed` event is emitted. Use `close_batch`"
    run.expect_event("batch_closed", "after linger.ms", partition=1, records=2, reason="linger")


@story("Producer.send", promise="Each record goes to the partition that `partition_for` chooses.")
def has_no_keys(run: Run) -> None:
    """There are two partitions. Twelve batches have no key, and eight have an empty key."""
    shop = start_shop(run, 2, linger_ms=0)
    run.picture = None
    for _ in range(12):
        shop.send(b"tea")
        places = {index for index, queue in shop.queues.items() if queue}
        places |= {each.index for queue in shop.queues.values() for each in queue}
        places.add(run.trace.of("batch_opened")[-1].what["partition"])
        assert len(places) == 1, (
            "a batch's queue, its `index` and its event name different partitions. Without a key, "
            "`partition_for` can answer differently each time"
        )
        run.sim.run(10)
    assert run.records()[1:] and run.records(index=1), "all twelve go to the same partition"
    for _ in range(8):
        shop.send(b"tea", b"")
        queue = shop.queues[shop.partition_for(b"")]
        assert queue, "a record goes to another partition than its key's. An empty key is a key too"
        run.sim.run(10)


@story("Producer.send", promise=UNCHANGED)
def keeps_each_record(run: Run) -> None:
    """Three records are sent 10 ms apart. Some keys and values are None, and some are empty."""
    shop = start_shop(run, linger_ms=50)
    run.picture = None
    sent = []
    for key, value in (None, b"tea"), (b"bob", None), (b"", b""):
        sent.append((key, value, run.sim.now // MS))
        shop.send(value, key)
        run.sim.run(10)
    run.sim.run(50)
    assert len(run.records()) == 4, f"{len(run.records()) - 1} of the three records arrive"
    for (key, value, time), got in zip(sent, run.records()[1:], strict=True):
        assert (got.key, got.value) == (key, value) and abs(got.timestamp - time) <= 1, (
            f"the key, value and time {key, value, time} become {got.key, got.value, got.timestamp}"
        )


@story("Producer.linger", promise="Any batch of this broker can be the first that is ready.")
def overtakes(run: Run) -> None:
    """linger.ms is 50, and two partitions have open batches. One of them becomes full: in the
    first round the younger, and in the second the older. Another batch opens behind it."""
    shop = start_shop(run, 2, linger_ms=50, batch_size=150)
    run.picture = None
    for index in 1, 0:
        count = len(run.records(index=index))
        for key in KEYS:
            shop.send(b"tea", key)
            run.sim.run(5)
        for value in b"tea" * 50, b"tea":
            shop.send(value, KEYS[index])
        run.sim.run(8)
        assert run.records(index=index)[count:], f"the full batch of partition {index} still waits"
        run.sim.run(44.5)
        assert len(run.records(index=index)) == count + 3, "the batch behind it waits too long"
        run.sim.run(10)


@story("Producer.linger", promise="Only the batches of this broker end its wait.")
def has_two_brokers(run: Run) -> None:
    """linger.ms is 50. The two partitions have different leaders, and get records 30 ms apart."""
    run.picture = None
    run.start(2, [run.kafka.Replication])
    run.create(2)
    shop = run.kafka.Producer(run.sim, "broker-1:9092", "orders", "shop", linger_ms=50, acks=1)
    for key in KEYS:
        shop.send(b"tea", key)
        run.sim.run(30)
    assert not run.records(2, 1), "broker 2's batch leaves when broker 1's batch is ready"
    run.sim.run(40)
    assert run.records(2, 1), "after 70 ms, broker 2's batch still waits"


@story(
    "Producer.send", "Producer.seal", promise="A retry has the same bytes, so it is written once."
)
def retries(run: Run) -> None:
    """The response for a batch is lost, so the shop sends it again. Then it sends another."""
    shop = start_shop(run, linger_ms=0, request_timeout_ms=100)
    show_numbers(run)
    run.sim.cut("broker-1", "shop", both_ways=False)
    shop.send(b"cake")
    run.sim.run(50)
    assert not shop.next_batches(1), "a batch is in flight, but could be sent a second time"
    run.sim.run(70)
    run.sim.heal()
    shop.send(b"soup")
    run.sim.run(500)
    assert shop.error is None, f"the broker refuses a batch: {shop.error}"
    expect_values(run, [b"tea", b"cake", b"soup"])
    epoch = read_header(run.partition().log.read(0, 1, 1)).producer_epoch
    assert epoch == 0, f"the first batch has the producer_epoch {epoch} instead of 0"


@story("Producer.seal", promise="Only a producer with an id numbers its records.")
def without_an_id(run: Run) -> None:
    """With acks=1, the producer has no id."""
    start_shop(run, acks=1)
    run.picture = None
    header = read_header(run.partition().log.read(0, 1, 1))
    assert header.base_sequence == -1, "a batch without a producer id has a sequence number"


def offer(
    run: Run, sequence: int, wanted: object, count: int = 2, producer: int = 0, epoch: int = 0
) -> None:
    """Send a numbered batch. `wanted` is the offset or the error that the producer must get."""
    numbers = {"producer_id": producer, "producer_epoch": epoch, "base_sequence": sequence}
    run.since_ms = run.sim.now / MS  # the picture shows only this request
    earlier = numbers_in(run.partition().log.producers.get(producer, [])) or "nothing"
    job = run.produce(batch(count, **numbers), acks=1)
    got = job.part.base_offset if job.outcome == "success" else job.outcome
    answers = [f"offset {each}" if isinstance(each, int) else each for each in (got, wanted)]
    assert got == wanted, (
        f"producer {producer}, in epoch {epoch}, sends the numbers {sequence} to "
        f"{sequence + count - 1}. It gets {answers[0]} instead of {answers[1]}. Before that, the "
        f"log had {earlier} from this producer"
    )


@story("Partition.find_duplicate", promise="Only a producer's own earlier batch is a duplicate.")
def shares(run: Run) -> None:
    """Two equal batches have no producer id. Then two producers use the same numbers."""
    metadata, always_new = run.start().metadata, "a batch without a producer id is always new"
    run.picture = None
    for _ in range(2):  # the topic's creation is such a batch too
        assert metadata.find_duplicate(read_header(batch(2))) is None, always_new
        run.wait(run.begin(metadata.store(("note", "tea"), ("note", "tea")), 1))
    run.create()
    run.picture = run.draw
    run.produce(batch(4))
    for producer, wanted in ((0, 4), (9, 6), (0, 4), (9, 6)):
        offer(run, 0, wanted, producer=producer)


@story("Partition.find_duplicate", promise="A producer's records have no gap and no overlap.")
def has_gaps(run: Run) -> None:
    """One batch overtakes another, twice. Then batches repeat only some numbers of an old one."""
    run.start()
    run.create()
    for at, wanted in ((2, REFUSED), (0, 0), (4, REFUSED), (2, 2), (3, REFUSED)):
        offer(run, at, wanted)
    for at, count in ((2, 3), (2, 1), (3, 1)):
        offer(run, at, REFUSED, count=count)


@story("Partition.find_duplicate", promise="A new epoch begins at 0, and ends the older ones.")
def starts_over(run: Run) -> None:
    """A producer starts over in epoch 1. Then a batch of epoch 0 arrives late."""
    run.start()
    run.create()
    offer(run, 0, 0)
    for at, wanted in ((2, REFUSED), (0, 2), (0, 2)):
        offer(run, at, wanted, epoch=1)
    for at in (2, 0):
        offer(run, at, REFUSED)


@story("Partition.find_duplicate", promise="After 2³¹ - 1, a producer's numbers go on with 0.")
def wraps(run: Run) -> None:
    """A producer's batch ends with the number 2³¹ - 1. Its next one begins with 0."""
    run.start()
    run.create()
    run.partition().log.append(batch(2, producer_id=0, producer_epoch=0, base_sequence=2**31 - 2))
    offer(run, 0, 2)


@story("Partition.find_duplicate", promise="The log recognizes a producer's last five batches.")
def is_late(run: Run) -> None:
    """Five batches are written. The broker restarts, and the producer sends all five again."""
    run.start()
    run.create()
    for at in range(0, 10, 2):
        offer(run, at, at)
    run.hosts[1].crash()
    run.hosts[1].restart()
    run.sim.run(20)
    for at in range(0, 10, 2):
        offer(run, at, at)
    run.since_ms = 0  # a pass shows the whole run
