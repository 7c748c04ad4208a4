"""Stories for fetches that wait, and for the consumer."""

from __future__ import annotations

from typing import Any

from minikafka import viz
from minikafka.lab.course.scratch.judging import Job, Run, batch, story
from minikafka.lab.course.scratch.stories.broker import commit, start_slow
from minikafka.node import MS
from minikafka.simulator.hardware import Link
from minikafka.wire.errors import ErrorCode
from minikafka.wire.topics import partitions_of

SIZE = len(batch(3))
IN_ORDER = "The program gets each record from its position on, once, and in order."


def start_with(run: Run, *counts: int, parts: Any = ()) -> None:
    """A partition for each count, with that many batches of three records."""
    run.start(1, parts)
    run.create(len(counts))
    for index, count in enumerate(counts):
        for _ in range(count):
            run.produce(batch(3), index)


def expect(run: Run, job: Job, ms: int, *sizes: int) -> None:
    """A fetch is answered after about this time, with so many bytes for each partition."""
    took = run.wait(job).took_ms
    assert took is not None, f"the fetch gets no response, but should after {ms} ms"
    assert job.value is not None, f"the fetch gets {job.outcome} instead of a FetchResponse"
    assert ms <= took <= ms + 15, f"the fetch is answered after {took} ms instead of about {ms}"
    results = partitions_of(job.value)
    for index, size in enumerate(sizes):
        assert ("orders", index) in results, f"the response has no result for partition {index}"
        got = len(results["orders", index].records or b"")
        assert got == size, f"the response has {got} bytes for partition {index}, not {size}"


@story("Broker.handle_fetch", promise="A response keeps within the limits of its request.")
def reads(run: Run) -> None:
    """Two partitions have two batches of 91 bytes each. A consumer fetches without a limit, then
    with partition_max_bytes=91, and then with max_bytes=273."""
    start_with(run, 2, 2)
    patience = {"min_bytes": 1, "max_wait_ms": 500}
    expect(run, run.fetch(0, 3, entry={}, **patience), 0, 2 * SIZE, SIZE)
    expect(run, run.fetch(0, 0, entry={"partition_max_bytes": SIZE}, **patience), 0, SIZE, SIZE)
    expect(run, run.fetch(0, 0, entry={}, max_bytes=3 * SIZE, **patience), 0, 2 * SIZE, SIZE)


@story(
    "Broker.handle_fetch",
    promise="A fetch is answered when it has `min_bytes`, or when `max_wait_ms` is over.",
)
def waits(run: Run) -> None:
    """Each fetch may wait for 500 ms. Nothing arrives for the first. For the others, a batch of 91
    bytes arrives after 200 ms: the second wants 1 byte, and the third 100."""
    start_with(run, 0, 0)
    timers = run.sim.fired
    expect(run, run.fetch(0, 0, min_bytes=1, max_wait_ms=500), 500, 0, 0)
    assert run.sim.fired - timers < 5, "the fetch wakes up again and again. Wait for a change"
    for offset, min_bytes, ms in ((0, 1, 200), (3, 100, 500)):
        job = run.fetch(0, offset, min_bytes=min_bytes, max_wait_ms=500)
        run.sim.run(190)
        run.produce(batch(3), 1)
        expect(run, job, ms, 0, SIZE)


@story(
    "Broker.handle_fetch", promise="An error is answered at once, and only for its own partition."
)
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
        got = ErrorCode(partitions_of(job.value)["orders", index].error_code).name
        assert got == wanted, f"partition {index} gets the error code {got}, not {wanted}"


@story(
    "Broker.handle_fetch", promise="A waiting fetch notices each change of its partitions at once."
)
def wakes(run: Run) -> None:
    """A follower and a consumer wait. A batch is appended for the follower, and then committed for
    the consumer. During a third fetch, the partition gets another leader."""
    start_slow(run)
    follower = run.fetch(0, min_bytes=1, max_wait_ms=500, replica_id=2)
    run.produce(batch(3), acks=1)
    assert run.wait(follower, 10).value, "the follower's fetch misses a change of the log's end"
    expect(run, follower, 5, SIZE)
    consumer = run.fetch(0, min_bytes=1, max_wait_ms=500)
    commit(run, 3)
    assert run.wait(consumer, 10).value, "the fetch misses a change of the high watermark"
    expect(run, consumer, 5, SIZE)
    last = run.fetch(3, min_bytes=1, max_wait_ms=500)
    run.appoint(2)
    assert run.wait(last, 10).value, "the fetch misses a change of the state"
    expect(run, last, 5, 0)


def reader(run: Run, **configs: Any) -> Any:
    configs = {"auto_offset_reset": "earliest"} | configs
    consumer = run.kafka.Consumer(run.sim, "broker-1:9092", "orders", "billing", **configs)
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


@story("Consumer.poll", promise="A position is the offset of the next record for the program.")
def takes_some(run: Run) -> None:
    """Two partitions have three records each, and max.poll.records is 4."""
    start_with(run, 1, 1)
    billing = reader(run, max_poll_records=4)
    run.picture = None
    first = offsets(billing)
    counts = {index: len(first.get(index, ())) for index in (0, 1)}
    total = sum(counts.values())
    assert total == 4, f"`poll` returns {total} records in all, but `max_poll_records` is 4"
    run.picture = lambda: viz.LogStrip(run.trace, title="Billing's positions")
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


@story("Consumer.talk_to", "Consumer.poll", promise="New records reach a waiting `poll` at once.")
def continues(run: Run) -> None:
    """Two partitions have three records each. Billing reads them, and then three new ones."""
    start_with(run, 1, 1)
    billing = reader(run)
    expect_poll(run, billing, {0: [0, 1, 2], 1: [0, 1, 2]})
    began, sent = run.sim.now, run.trace.of("sent")[-1]
    assert sent.time == began, "the next fetch does not start at once. Is this inside `entered()`?"
    expect_poll(run, billing, {}, 200)
    assert (took := (run.sim.now - began) // MS) == 200, f"an empty poll(200) takes {took} ms"
    run.sim.call_later(100, lambda: run.produce(batch(3), 1))
    expect_poll(run, billing, {1: [3, 4, 5]})
    assert run.sim.now - began < 320 * MS, "`poll` goes on waiting after records have arrived"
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
    count = run.count("Fetch", 2_000, "billing")
    assert count in (3, 4, 5), f"it sends {count} fetches in 2 s, but each should wait for 500 ms"
    run.produce(batch(3))
    count = run.count("Fetch", 2_000, "billing")
    assert not count, f"it sends {count} more fetches, although records are waiting for `poll`"
    assert billing.positions[0] == 3, "the position has moved, but only `poll` hands out records"
    expect_poll(run, billing, {0: [3, 4, 5]})


@story("Consumer.talk_to", promise=IN_ORDER)
def moves(run: Run) -> None:
    """A batch has the offsets 0 to 2. While a fetch waits, a rebalance moves the position to 1, and
    3 to 5 arrive. Later, the position is 99, which does not exist."""
    start_with(run, 1)
    billing = reader(run)
    offsets(billing)
    billing.move(0, 1)
    run.produce(batch(3))
    expect_poll(run, billing, {0: [1, 2, 3, 4, 5]})
    billing.move(0, 99)
    expect_poll(run, billing, {0: [0, 1, 2, 3, 4, 5]})


@story("Consumer.talk_to", promise="A result for an old position has no effect, even an error.")
def moves_before_an_error(run: Run) -> None:
    """Billing asks for offset 99, which does not exist. It moves to 1 before the error arrives."""
    start_with(run, 1)
    billing = reader(run)
    run.sim.network.set_link("broker-1", "billing", Link(latency_us=100_000))
    for position, ms in ((99, 50), (1, 600)):
        with billing.host.entered():
            billing.fetched.clear()
            billing.move(0, position)
        run.sim.run(ms)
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
    """Billing is in a group, so it gets its partition only after it has joined."""
    start_with(run, 1, parts=run.kafka.PARTS[:1])
    billing = reader(run, group_id="billing")
    run.sim.run(500)
    assert offsets(billing, 500), "it does not join. Is `is_polling` set inside `entered()`?"
    assert not billing.is_polling, "`is_polling` is still true while the program does its work"
