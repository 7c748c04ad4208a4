"""Stories for fetches that wait, and for the consumer."""

from __future__ import annotations

from typing import Any

from minikafka.lab.course.scratch.judging import Job, Run, batch, story
from minikafka.lab.course.scratch.stories.broker import commit, start_slow
from minikafka.node import MS
from minikafka.wire.topics import partitions_of

SIZE = len(batch(3))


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
    got = [len(each.records or b"") for each in partitions_of(job.value).values()]
    assert got == [*sizes], f"the response has {got} bytes for its partitions, not {[*sizes]}"


@story("Broker.handle_fetch")
def reads(run: Run) -> None:
    """Two partitions have two batches of 91 bytes each. A consumer fetches without a limit, then
    with partition_max_bytes=91, and then with max_bytes=273."""
    start_with(run, 2, 2)
    patience = {"min_bytes": 1, "max_wait_ms": 500}
    expect(run, run.fetch(0, 3, entry={}, **patience), 0, 2 * SIZE, SIZE)
    expect(run, run.fetch(0, 0, entry={"partition_max_bytes": SIZE}, **patience), 0, SIZE, SIZE)
    expect(run, run.fetch(0, 0, entry={}, max_bytes=3 * SIZE, **patience), 0, 2 * SIZE, SIZE)


@story("Broker.handle_fetch")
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


@story("Broker.handle_fetch")
def fails(run: Run) -> None:
    """A fetch may wait for 500 ms, but its offset in the first of two partitions does not exist."""
    start_with(run, 1, 1)
    job = run.fetch(99, 0, min_bytes=1_000, max_wait_ms=500)
    expect(run, job, 0, 0, SIZE)
    assert job.outcome == "OFFSET_OUT_OF_RANGE", f"that partition gets {job.outcome}"


@story("Broker.handle_fetch")
def wakes(run: Run) -> None:
    """A follower and a consumer wait. A batch is appended for the follower, and then committed for
    the consumer. During a third fetch, the partition gets another leader."""
    start_slow(run)
    follower = run.fetch(0, min_bytes=1, max_wait_ms=500, replica_id=2)
    run.produce(batch(3), acks=1)
    expect(run, follower, 5, SIZE)
    consumer = run.fetch(0, min_bytes=1, max_wait_ms=500)
    commit(run, 3)
    expect(run, consumer, 5, SIZE)
    last = run.fetch(3, min_bytes=1, max_wait_ms=500)
    run.appoint(2)
    expect(run, last, 5, 0)


def reader(run: Run, **configs: Any) -> Any:
    configs = {"auto_offset_reset": "earliest"} | configs
    consumer = run.kafka.Consumer(run.sim, "broker-1:9092", "orders", "billing", **configs)
    run.sim.run(50)
    return consumer


def offsets(consumer: Any, timeout_ms: int = 0) -> dict[int, list[int]]:
    polled = consumer.poll(timeout_ms)
    assert isinstance(polled, dict), f"`poll` returns {polled!r} instead of a dict"
    return {index: [each.offset for each in records] for index, records in polled.items()}


def expect_poll(consumer: Any, wanted: dict[int, list[int]], timeout_ms: int = 1_000) -> None:
    got = offsets(consumer, timeout_ms)
    assert got == wanted, f"`poll` returns the offsets {got} instead of {wanted}, by partition"


@story("Consumer.talk_to", "Consumer.poll")
def continues(run: Run) -> None:
    """Two partitions have three records each. Billing reads them, and then three new ones."""
    start_with(run, 1, 1)
    billing = reader(run)
    expect_poll(billing, {0: [0, 1, 2], 1: [0, 1, 2]})
    began, sent = run.sim.now, run.trace.of("sent")[-1]
    assert sent.time == began, "the next fetch does not start at once. Is this inside `entered()`?"
    expect_poll(billing, {}, 200)
    assert (took := (run.sim.now - began) // MS) == 200, f"an empty poll(200) takes {took} ms"
    run.sim.call_later(100, lambda: run.produce(batch(3), 1))
    expect_poll(billing, {1: [3, 4, 5]})
    assert run.sim.now - began < 320 * MS, "`poll` goes on waiting after records have arrived"
    moves = [each.what["offset"] for each in run.trace.of("position") if each.what["partition"]]
    assert [*dict.fromkeys(moves)] == [0, 3, 6], "change a position with `move`, for the pictures"


@story("Consumer.talk_to")
def is_idle(run: Run) -> None:
    """Billing starts at the latest offset, 3, and waits. Records come, but it does not poll."""
    start_with(run, 1)
    billing = reader(run, auto_offset_reset="latest")
    count = run.count("Fetch", 2_000, "billing")
    assert count in (3, 4, 5), f"it sends {count} fetches in 2 s, but each should wait for 500 ms"
    run.produce(batch(3))
    count = run.count("Fetch", 2_000, "billing")
    assert not count, f"it sends {count} more fetches, although records are waiting for `poll`"
    expect_poll(billing, {0: [3, 4, 5]})


@story("Consumer.talk_to")
def moves(run: Run) -> None:
    """A batch has the offsets 0 to 2. While a fetch waits, a rebalance moves the position to 1, and
    3 to 5 arrive. Later, the position is 99, which does not exist."""
    start_with(run, 1)
    billing = reader(run)
    offsets(billing)
    billing.move(0, 1)
    run.produce(batch(3))
    expect_poll(billing, {0: [1, 2, 3, 4, 5]})
    billing.move(0, 99)
    expect_poll(billing, {0: [0, 1, 2, 3, 4, 5]})


@story("Consumer.talk_to")
def loses_its_leader(run: Run) -> None:
    """The partition loses its leader, so a waiting fetch gets an error."""
    start_with(run, 0)
    reader(run)
    run.appoint(-1)
    assert run.count("Metadata", 300, "billing"), "billing does not look for the new leader"


@story("Consumer.poll")
def takes_some(run: Run) -> None:
    """Two partitions have three records each, and max.poll.records is 4."""
    start_with(run, 1, 1)
    billing = reader(run, max_poll_records=4)
    first = offsets(billing)
    counts = {index: len(first.get(index, ())) for index in (0, 1)}
    assert sum(counts.values()) == 4, f"the first `poll` returns the offsets {first}"
    assert billing.positions == counts, f"after {first}, the positions are {billing.positions}"
    expect_poll(billing, {i: [*range(count, 3)] for i, count in counts.items() if count < 3})


@story("Consumer.poll")
def joins(run: Run) -> None:
    """Billing is in a group. A member may join only while its program is inside `poll`."""
    start_with(run, 1, parts=run.kafka.PARTS[:1])
    billing = reader(run, group_id="billing")
    run.sim.run(500)
    assert offsets(billing, 500), "it does not join. Is `is_polling` set inside `entered()`?"
    assert not billing.is_polling, "`is_polling` is still true while the program does its work"
