"""Stories for the producer."""

from __future__ import annotations

from typing import Any

from minikafka.lab.course.scratch.judging import Run, batch, story
from minikafka.node import MS
from minikafka.record.batch import read_header

KEYS = b"bob", b"kim"
"""They belong to the partitions 0 and 1 of two."""


def start_shop(run: Run, partitions: int = 1, **configs: int) -> Any:
    """A producer that has already sent one record."""
    run.start()
    run.create(partitions)
    shop = run.kafka.Producer(run.sim, "broker-1:9092", "orders", "shop", **configs)
    shop.send(b"tea", KEYS[0])
    arrived = run.sim.run_until(lambda: bool(run.records()), 300)
    assert arrived, "the first record has not reached the broker after 300 ms"
    run.sim.run(200)
    run.since_ms = run.sim.now / MS
    return shop


def expect(run: Run, wanted: dict[int, int]) -> None:
    """The broker gets batches of so many records at these times, or up to 5 ms later."""
    run.sim.run(200)
    appends = [it for it in run.trace.of("append") if it.time > run.since_ms * MS]
    times = [round(it.time / MS - run.since_ms) for it in appends]
    counts = [it.what["last_offset"] + 1 - it.what["base_offset"] for it in appends]
    assert counts == [*wanted.values()], (
        f"the batches have {counts} records, not {[*wanted.values()]}"
    )
    assert all(0 <= got - at <= 5 for got, at in zip(times, wanted, strict=True)), (
        f"the batches reach the broker after {times} ms, but should leave after {[*wanted]} ms"
    )


@story("Producer.send", "Producer.linger")
def lingers(run: Run) -> None:
    """linger.ms is 50. Records are sent after 0, 20, 40 and 51.5 ms."""
    shop = start_shop(run, linger_ms=50)
    for ms in (20, 20, 11.5, 20):
        shop.send(b"tea")
        run.sim.run(ms)
    expect(run, {50: 3, 101: 1})
    count = len(run.trace.of("batch_opened"))
    assert count == 3, (
        f"the pictures need a `batch_opened` event for each of 3 batches, not {count}"
    )


@story("Producer.send", "Producer.linger")
def fills(run: Run) -> None:
    """linger.ms is 50, and batch.size is exactly three records. One is sent every 10 ms."""
    shop = start_shop(run, linger_ms=50, batch_size=len(batch(3)))
    for _ in range(4):
        shop.send(b"tea")
        run.sim.run(10)
    expect(run, {20: 3, 80: 1})
    reasons = [each.what["reason"] for each in run.trace.of("batch_closed")][1:]
    assert reasons == ["full", "linger"], f"the two batches are closed for the reasons {reasons}"


@story("Producer.linger")
def partitions(run: Run) -> None:
    """linger.ms is 50. Partition 0 gets a record after 0 ms, and partition 1 after 30 ms. After 100
    ms, the shop sends a third and flushes. Then it is idle."""
    shop = start_shop(run, 2, linger_ms=50)
    for key, ms in zip(KEYS, (30, 25), strict=True):
        shop.send(b"tea", key)
        run.sim.run(ms)
    assert len(run.records()) == 2, "after 55 ms, the older batch is still waiting for the younger"
    run.sim.run(45)
    shop.send(b"tea")
    began = run.sim.now
    shop.flush()
    assert run.sim.now - began < 9 * MS, f"the flush takes {(run.sim.now - began) // MS} ms"
    timers = run.sim.fired
    assert not run.count("Produce", 1_000, "shop"), "the idle shop sends requests without records"
    assert run.sim.fired - timers < 10, "the idle shop wakes up again and again. Wait for a change"


@story("Producer.send", "Producer.seal")
def keeps_order(run: Run) -> None:
    """Two partitions get 20 records each. Some are sent while a request is in flight."""
    shop, values = start_shop(run, 2, linger_ms=1), [b"%d" % number for number in range(20)]
    for value in values:
        for key in KEYS:
            shop.send(value, key)
        run.sim.run(0.7)
    run.sim.run(200)
    assert shop.error is None, f"the broker refuses a batch: {shop.error}"
    for index, key in enumerate(KEYS):
        records = run.records(index=index)[1 - index :]
        got = [each.value for each in records]
        assert got == values, f"partition {index} should have the values 0 to 19, but has {got}"
        assert {each.key for each in records} == {key}, "a record has lost its key"
        assert 0 <= records[0].timestamp - int(run.since_ms) <= 1, "a timestamp must be in ms"


@story("Producer.seal")
def retries(run: Run) -> None:
    """The response for a batch is lost, so the shop sends it again. Then it sends another."""
    shop = start_shop(run, linger_ms=0, request_timeout_ms=100)
    run.sim.cut("broker-1", "shop", both_ways=False)
    shop.send(b"cake")
    run.sim.run(50)
    assert not shop.next_batches(1), "a batch is in flight, but could be sent a second time"
    run.sim.run(70)
    run.sim.heal()
    shop.send(b"soup")
    run.sim.run(500)
    assert shop.error is None, f"the broker refuses a batch: {shop.error}"
    got = [each.value for each in run.records()]
    assert got == [b"tea", b"cake", b"soup"], f"tea, cake and soup were sent, but the log has {got}"
    epoch = read_header(run.partition().log.read(0, 1, 1)).producer_epoch
    assert epoch == 0, f"the first batch has the producer_epoch {epoch}"


@story("Producer.seal")
def without_an_id(run: Run) -> None:
    """With acks=1, the producer has no id."""
    start_shop(run, acks=1)
    header = read_header(run.partition().log.read(0, 1, 1))
    assert header.base_sequence == -1, "a batch without a producer id has a sequence number"
