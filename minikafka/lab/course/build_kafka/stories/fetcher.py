"""Stories for fetches that wait, and for the consumer."""

from __future__ import annotations

from typing import Any

from minikafka import viz
from minikafka.lab.course.build_kafka.judging import TITLE, Job, Run, batch, stages, story
from minikafka.lab.course.build_kafka.stories.broker import commit, start_slow
from minikafka.node import MS
from minikafka.viz.kit.run import counted
from minikafka.wire.errors import ErrorCode
from minikafka.wire.topics import partitions_of

SIZE = len(batch(3))
ON_TIME = "A fetch is answered as soon as it has `min_bytes`, or when `max_wait_ms` is over."
AT_ONCE = "An error is answered at once, and only for its own partition."
OLD_RESULT = "The program reads on from the position that it has now."
WAITS = "`poll` waits until it has records, or until its time is over."
IN_ORDER = "The program gets each record from its position on, once, and in order."


def start_with(run: Run, *counts: int, parts: Any = ()) -> None:
    """A partition for each count, with that many batches of three records."""
    run.picture = None
    run.start(1, parts)
    run.create(len(counts))
    for index, count in enumerate(counts):
        for _ in range(count):
            run.produce(batch(3), index)


def draw_fetches(run: Run) -> None:
    run.picture = lambda: viz.Fetching(run.sim, title=TITLE)


def expect(run: Run, job: Job, ms: int, *sizes: int) -> None:
    """A fetch is answered after about this time, with so many bytes for each partition."""
    took = run.wait(job).took_ms
    assert took is not None, f"the fetch gets no response, but one is due after {ms} ms"
    assert job.value is not None, f"the fetch gets {job.outcome} instead of a FetchResponse"
    assert ms <= took <= ms + 15, f"the fetch is answered after {took} ms instead of about {ms}"
    results = partitions_of(job.value)
    for index, size in enumerate(sizes):
        assert ("orders", index) in results, f"the response has no result for partition {index}"
        got = len(results["orders", index].records or b"")
        assert got == size, f"the response has {got} bytes for partition {index}, not {size}"


def expect_error(job: Job, index: int, wanted: str) -> None:
    for (_, each), result in partitions_of(job.value).items():
        got = ErrorCode(result.error_code).name
        due = wanted if each == index else "NONE"
        assert got == due, f"partition {each} gets the error code {got}, not {due}"


@story("Broker.handle_fetch", promise="A response has each result, within the request's limits.")
def reads(run: Run) -> None:
    """Three partitions have two batches of 91 bytes each. The first fetch has no limit. The second
    allows 91 bytes for each partition, and the third 273 bytes in all."""
    start_with(run, 2, 2, 2)
    expect(run, run.fetch(0, 3, 6), 0, 2 * SIZE, SIZE, 0)
    expect(run, run.fetch(0, 0, 0, entry={"partition_max_bytes": SIZE}), 0, SIZE, SIZE, SIZE)
    expect(run, run.fetch(0, 0, 0, max_bytes=3 * SIZE), 0, 2 * SIZE, SIZE, 0)


@story("Broker.handle_fetch", promise=ON_TIME)
def has_enough(run: Run) -> None:
    """A fetch wants 91 bytes. One of its two partitions already has exactly that many."""
    start_with(run, 1, 0)
    expect(run, run.fetch(0, 0, min_bytes=SIZE, max_wait_ms=500), 0, SIZE, 0)


@story("Broker.handle_fetch", promise=ON_TIME)
def waits(run: Run) -> None:
    """Three fetches each want 91 bytes within 500 ms. Nothing arrives for the first. After 200 ms,
    91 bytes arrive for the second, but only 71 bytes for the third."""
    start_with(run, 0, 0)
    draw_fetches(run)
    timers = run.sim._fired
    expect(run, run.fetch(0, 0, min_bytes=SIZE, max_wait_ms=500), 500, 0, 0)
    assert run.sim._fired - timers < 5, "the fetch wakes up again and again. Wait for a change"
    for offset, records, ms in ((0, batch(3), 200), (3, batch(1), 500)):
        job = run.fetch(0, offset, min_bytes=SIZE, max_wait_ms=500)
        run.sim.run(190)
        run.produce(records, 1)
        expect(run, job, ms, 0, len(records))


@story("Broker.handle_fetch", promise=ON_TIME)
def adds_up(run: Run) -> None:
    """Two fetches each want 273 bytes from two partitions within 500 ms. The first finds 91 bytes,
    and the second none. For each, 91 more bytes arrive after 100 ms, and again after 200 ms."""
    start_with(run, 1, 0)
    draw_fetches(run)
    for starts, found, ms in (((0, 0), SIZE, 200), ((6, 3), 0, 500)):
        job = run.fetch(*starts, min_bytes=3 * SIZE, max_bytes=3 * SIZE, max_wait_ms=500)
        for index in (1, 0):
            run.sim.run(95)
            run.produce(batch(3), index)
        expect(run, job, ms, found + SIZE, SIZE)


@story("Broker.handle_fetch", promise=ON_TIME)
def keeps_waiting(run: Run) -> None:
    """A fetch wants 1 byte, and may wait for 500 ms. Its partition changes twice, but the broker
    stays the leader, and no record becomes readable."""
    start_slow(run)
    run.picture = None
    job = run.fetch(0, min_bytes=1, max_wait_ms=500)
    run.appoint(1)
    run.produce(batch(3), acks=1)
    expect(run, job, 500, 0)
    expect_error(job, 0, "NONE")


@story("Broker.handle_fetch", promise=AT_ONCE)
def fails(run: Run) -> None:
    """A fetch may wait for 500 ms, but one of its offsets does not exist. In the next fetch, one of
    the partitions does not exist."""
    start_with(run, 1, 1)
    for offsets, sizes, index, wanted in (
        ((99, 0), (0, SIZE), 0, "OFFSET_OUT_OF_RANGE"),
        ((0, 0, 0), (SIZE, SIZE, 0), 2, "UNKNOWN_TOPIC_OR_PARTITION"),
    ):
        job = run.fetch(*offsets, min_bytes=1_000, max_wait_ms=500)
        expect(run, job, 0, *sizes)
        expect_error(job, index, wanted)


@story(
    "Broker.handle_fetch", promise="A waiting fetch notices each change of its partitions at once."
)
def wakes(run: Run) -> None:
    """Another broker fetches, and may read a new batch at once. Then a consumer fetches. It may
    read that batch only a little later, when the batch is committed."""
    start_slow(run)
    run.picture = None
    follower = run.fetch(0, min_bytes=1, max_wait_ms=500, replica_id=2)
    run.produce(batch(3), acks=1)
    assert run.wait(follower, 10).value, "the log has grown, but the broker's fetch has no result"
    expect(run, follower, 5, SIZE)
    consumer = run.fetch(0, min_bytes=1, max_wait_ms=500)
    commit(run, 3)
    assert run.wait(consumer, 10).value, "the batch is committed, but the fetch has no result"
    expect(run, consumer, 5, SIZE)


@story("Broker.handle_fetch", promise=AT_ONCE)
def fails_later(run: Run) -> None:
    """A fetch of two partitions waits. After 10 ms, partition 0 gets another leader."""
    start_with(run, 1, 1)
    job = run.fetch(0, 0, min_bytes=1_000, max_wait_ms=500)
    run.appoint(2)
    expect(run, job, 10, 0, SIZE)
    expect_error(job, 0, "NOT_LEADER_OR_FOLLOWER")


@story("Broker.handle_fetch", promise=AT_ONCE)
def is_fenced(run: Run) -> None:
    """The fetch of another broker waits. After 10 ms, the same leader is appointed again. The fetch
    names the earlier appointment, so its result is now an error."""
    run.picture = None
    run.start(2, [run.kafka.Replication])
    run.create(copies=2)
    job = run.fetch(
        0, entry={"current_leader_epoch": 0}, replica_id=2, min_bytes=1, max_wait_ms=500
    )
    run.appoint(1)
    expect(run, job, 10, 0)
    expect_error(job, 0, "FENCED_LEADER_EPOCH")


def describe(consumer: Any) -> str:
    records = counted(sum(map(len, consumer.fetched.values())), "record")
    return f"`positions` is {consumer.positions}, and `fetched` has {records}"


def reader(run: Run, **configs: Any) -> Any:
    configs = {"auto_offset_reset": "earliest"} | configs
    start = configs["auto_offset_reset"]
    with run.during(f"Billing starts with auto.offset.reset={start}, and has not polled yet."):
        consumer = run.kafka.Consumer(run.sim, "broker-1:9092", "orders", "billing", **configs)
        run.describe = lambda: describe(consumer)
        run.sim.run(50)
    return consumer


def offsets(consumer: Any, timeout_ms: int = 0) -> dict[int, list[int]]:
    polled = consumer.poll(timeout_ms)
    assert isinstance(polled, dict), f"`poll` returns a {type(polled).__name__} instead of a dict"
    assert all(polled.values()), "`poll` returns an empty list for a partition. Leave it out"
    return {index: [each.offset for each in records] for index, records in polled.items()}


def expect_offsets(run: Run, index: int, got: list[int], wanted: list[int]) -> None:
    if got != wanted:
        run.picture = None  # no picture shows what the program gets
    told = [f"the offsets {', '.join(map(str, it))}" if it else "nothing" for it in (got, wanted)]
    assert got == wanted, f"from partition {index}, `poll` returns {told[0]} instead of {told[1]}"


def expect_poll(run: Run, consumer: Any, wanted: dict[int, list[int]], ms: int = 1_000) -> None:
    got = offsets(consumer, ms)
    for index in sorted({*wanted, *got}):
        expect_offsets(run, index, got.get(index, []), wanted.get(index, []))


@story("Consumer.poll", promise="The program gets only what it asks for, and misses nothing.")
def takes_some(run: Run) -> None:
    """Two partitions have three records each, and max.poll.records is 4."""
    start_with(run, 1, 1)
    billing = reader(run, max_poll_records=4)
    first = offsets(billing)
    counts = {index: len(first.get(index, ())) for index in (0, 1)}
    total = sum(counts.values())
    assert total == 4, f"`poll` returns {total} records in all, but `max_poll_records` is 4"
    run.picture = lambda: viz.Offsets(run.sim, title="Billing's positions")
    for index, count in counts.items():
        position = billing.positions[index]
        assert position == count, (
            f"`poll` has returned {count} records of partition {index}, so the position must be "
            f"{count}, but it is {position}"
        )
    expect_poll(run, billing, {i: [*range(count, 3)] for i, count in counts.items() if count < 3})


@story("Consumer.talk_to", "Consumer.poll", promise=IN_ORDER)
def keeps_order(run: Run) -> None:
    """One response has three batches of three records. Billing polls four records at a time."""
    start_with(run, 3)
    billing = reader(run, max_poll_records=4)
    got = [offset for _ in range(4) for offset in offsets(billing, 20).get(0, [])]
    expect_offsets(run, 0, got, [*range(9)])


@story("Consumer.talk_to", "Consumer.poll", promise=f"{IN_ORDER} {WAITS}")
def continues(run: Run) -> None:
    """Two partitions have three records each. Billing reads them, and then three new ones."""
    start_with(run, 1, 1)
    billing = reader(run)
    expect_poll(run, billing, {0: [0, 1, 2], 1: [0, 1, 2]})
    began, sent = run.sim.now, run.trace.of("sent")[-1]
    assert not any(billing.fetched.values()), "the returned records are still in `fetched`"
    assert sent.time == began, (
        "after `poll`, the next fetch does not start at once. `poll` must take the records inside "
        "`entered()`, and `talk_to` must wait with `wait`"
    )
    assert billing.positions == {0: 3, 1: 3}, (
        f"after the offsets 0 to 2, both positions must be 3, but they are {billing.positions}"
    )
    expect_poll(run, billing, {}, 200)
    assert (took := (run.sim.now - began) // MS) == 200, f"an empty poll(200) takes {took} ms"
    run.sim.call_later(100, lambda: run.produce(batch(3), 1))
    expect_poll(run, billing, {1: [3, 4, 5]})
    assert run.sim.now - began < 320 * MS, "`poll` returns the new records at least 20 ms late"
    moves = [each.what["offset"] for each in run.trace.of("position") if each.what["partition"]]
    assert {0, 3, 6} <= {*moves}, "change a position with `move`, for the pictures"


@story(
    "Consumer.talk_to",
    promise="The consumer fetches only what it needs, and only `poll` moves past a record.",
)
def is_idle(run: Run) -> None:
    """Billing starts at the latest offset, 3, and waits. Records come, but it does not poll."""
    start_with(run, 1)
    billing = reader(run, auto_offset_reset="latest")
    draw_fetches(run)
    count = run.count("Fetch", 2_000, "billing")
    assert count in (3, 4, 5), f"it sends {count} fetches in 2 s, but each should wait for 500 ms"
    run.produce(batch(3))
    count = run.count("Fetch", 2_000, "billing")
    assert not count, f"it sends {count} more fetches, although records are waiting for `poll`"
    assert billing.positions[0] == 3, (
        f"before `poll`, the position is {billing.positions[0]!r}, not 3"
    )
    expect_poll(run, billing, {0: [3, 4, 5]})


def reader_at(run: Run, position: int | str) -> Any:
    """A consumer that is moved to this position while none of its requests is on the way."""
    start_with(run, 1)
    billing = reader(run)
    with billing.host.entered():
        billing.fetched.clear()
        billing.positions[0] = position
    return billing


@story("Consumer.talk_to", promise=IN_ORDER)
def starts_inside_a_batch(run: Run) -> None:
    """A batch has the offsets 0 to 2, and billing's position is 1."""
    expect_poll(run, reader_at(run, 1), {0: [1, 2]})


@story("Consumer.talk_to", promise="After OFFSET_OUT_OF_RANGE, the partition starts again.")
def starts_again(run: Run) -> None:
    """The log has the offsets 0 to 2. Billing's position is 99, and its setting is "earliest"."""
    expect_poll(run, reader_at(run, 99), {0: [0, 1, 2]})


@story("Consumer.talk_to", promise="After OFFSET_OUT_OF_RANGE, `start_at` chooses the position.")
def starts_at_the_end(run: Run) -> None:
    """Billing's setting is "latest", and one of its two positions is out of range. The request for
    the new offset has no result for the other partition."""
    start_with(run, 1, 1)
    billing = reader(run, auto_offset_reset="latest")
    billing.move(0, 99)
    run.sim.run(700)
    assert billing.positions[0] == 3, f"the position must be 3, but is {billing.positions[0]!r}"


@story("Consumer.talk_to", promise=OLD_RESULT)
def moves_early(run: Run) -> None:
    """Billing asks which offset "earliest" is. It moves to 2 before the result arrives."""
    billing = reader_at(run, "earliest")
    billing.move(0, 2)
    expect_poll(run, billing, {0: [2]})


@story("Consumer.talk_to", promise=OLD_RESULT)
def loses_a_partition(run: Run) -> None:
    """While a fetch waits, another consumer gets its partition, so billing has no position."""
    billing = reader_at(run, 3)
    del billing.positions[0]
    run.produce(batch(3))
    expect_poll(run, billing, {}, 50)


@story("Consumer.talk_to", promise=OLD_RESULT)
def moves(run: Run) -> None:
    """While a fetch from offset 3 waits, the position moves back to 1. Then 3 to 5 arrive."""
    billing = reader_at(run, 3)
    billing.move(0, 1)
    run.produce(batch(3))
    expect_poll(run, billing, {0: [1, 2, 3, 4, 5]})


@story("Consumer.talk_to", promise=OLD_RESULT)
def moves_before_an_error(run: Run) -> None:
    """Billing asks for offset 99, which does not exist. It moves to 1 before the error arrives."""
    billing = reader_at(run, 99)
    billing.move(0, 1)
    run.sim.run(600)
    assert billing.positions[0] == 1, (
        f"the error for the old position 99 moves the position from 1 to {billing.positions[0]}. "
        "Compare the positions before you look at the error"
    )


@story("Consumer.talk_to", promise="An error is raised, so that the consumer looks for the leader.")
def loses_its_leader(run: Run) -> None:
    """The partition loses its leader, so a waiting fetch gets an error."""
    start_with(run, 0)
    reader(run)
    run.appoint(-1)
    assert run.count("Metadata", 300, "billing"), "billing does not look for the new leader"


@story("Consumer.poll", promise="`is_polling` is true exactly while the program is in `poll`.")
def joins(run: Run) -> None:
    """Billing is in a group, so it can get its partition only while `is_polling` is true."""
    start_with(run, 1, parts=run.kafka.PARTS[:1])
    billing = reader(run, group_id="billing")
    run.sim.run(500)
    assert offsets(billing, 500), "billing gets no records. Is `is_polling` set inside `entered()`?"
    assert not billing.is_polling, "`is_polling` is still true while the program does its work"
    billing.poll(10)
    assert not billing.is_polling, "`is_polling` is still true after a `poll` without records"


stages(
    "Consumer.poll",
    ("hand out the records", continues),
    ("keep to the limit", takes_some, keeps_order),
    ("say when the program waits", joins),
)
stages(
    "Consumer.talk_to",
    ("fetch from the position", keeps_order),
    ("fetch only what the program needs", is_idle, continues, starts_inside_a_batch),
    ("handle errors", starts_again, starts_at_the_end, loses_its_leader),
    (
        "survive a move during the fetch",
        moves,
        moves_early,
        moves_before_an_error,
        loses_a_partition,
    ),
)
stages(
    "Broker.handle_fetch",
    ("respond with what is there", reads),
    ("wait for enough bytes", has_enough, waits, adds_up, wakes, keeps_waiting),
    ("report an error at once", fails, fails_later, is_fenced),
)
