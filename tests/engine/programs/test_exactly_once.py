"""A consume-transform-produce loop with transactions, under kills and pauses."""

from functools import partial

import pytest

import minikafka as mk

from .test_process import GROUP, feed, outcome, shouted, world


async def shout_once(app, protocol):
    configs = GROUP if protocol == "classic" else dict(list(GROUP.items())[:3])  # no timeouts
    consumer = app.consumer(**configs, group_protocol=protocol, max_poll_records=3)
    producer = app.producer(transactional_id=app.name, transaction_timeout_ms=20_000)
    await producer.init_transactions()
    consumer.subscribe("in")
    while True:
        if records := await consumer.poll(500):
            try:
                async with producer.transaction(consumer):
                    for record in records:
                        await producer.send("out", record.value.upper())
                        await app.sleep(300)
            except mk.TransactionError as error:
                if error.action != "abort":
                    raise


def committed(sim):
    configs = {"auto_offset_reset": "earliest", "isolation_level": "read_committed"}
    with sim.consumer(**configs, consumer_timeout_ms=1_000) as consumer:
        consumer.assign([("out", 0)])
        return sorted(record.value for record in consumer)


def run_with_faults(seed, protocol, version):
    sim = world(seed)
    sim.expect(mk.TransactionError)  # a paused instance is fenced
    if version == 1:
        sim.admin().update_features({"transaction.version": 1}, downgrade=True)
    program = partial(shout_once, protocol=protocol)
    processes = [sim.process(program, name) for name in "ab"]
    random = sim.random_for("faults")
    for round in range(5):
        feed(sim, range(round * 20, round * 20 + 20))
        sim.run(random.uniform(500, 5_000))
        victim = random.choice(processes)
        random.choice([victim.kill, victim.pause])()
        sim.run(random.choice([100, 12_000, 50_000]))
        victim.resume()
        for each in processes:
            assert each.error is None or each.error.action == "give up"
            each.alive or each.restart()
    for _ in range(2):
        sim.run(45_000)
        for each in processes:
            each.alive or each.restart()
    assert committed(sim) == shouted(100)
    return [e for e in sim.trace.of("marker") if "abort" in str(e.what).lower()]


@pytest.mark.slow
@pytest.mark.parametrize(("protocol", "version"), [("classic", 1), ("classic", 2), ("consumer", 2)])
def test_two_instances_write_each_record_once(protocol, version):
    assert run_with_faults(0, protocol, version)  # the faults have aborted transactions


@pytest.mark.usefixtures("expected_failures")
def test_a_removed_member_cannot_commit():
    """It has forgotten its generation, and a group accepts offsets that come without one."""

    async def slow(app):
        consumer = app.consumer(**GROUP, max_poll_interval_ms=7_000)
        producer = app.producer(transactional_id="slow")
        consumer.subscribe("in")
        await consumer.poll(5_000)
        async with producer.transaction(consumer):
            await app.sleep(10_000)

    assert outcome(slow, 20_000).action == "abort"


@pytest.mark.usefixtures("expected_failures")
def test_giving_up_partitions_within_the_block_aborts():
    async def program(app):
        consumer, producer = app.consumer(**GROUP), app.producer(transactional_id="t")
        consumer.subscribe("in")
        await consumer.poll(5_000)
        async with producer.transaction(consumer):
            consumer.enforce_rebalance()
            await consumer.poll(5_000)

    assert "has given up partitions" in str(outcome(program, 20_000))


@pytest.mark.parametrize("reset", ["earliest", "latest"])
def test_an_abort_returns_to_the_first_uncommitted_record(reset):
    sim = world()
    consumer = sim.consumer(**{**GROUP, "auto_offset_reset": reset}, max_poll_records=1)
    producer = sim.producer(transactional_id="t")
    consumer.assign([("in", 0)])
    consumer.poll(1_000)
    feed(sim, [0, 4, 8])
    for value in b"r0", b"r4":  # without a committed offset, and with one
        with pytest.raises(KeyError), producer.transaction(consumer):
            raise KeyError(consumer.poll(1_000), consumer.poll(1_000))
        with producer.transaction(consumer):
            assert [record.value for record in consumer.poll(2_000)] == [value]


def test_a_block_that_has_aborted_does_not_say_retry():
    sim = world(records=1)
    consumer, producer = sim.consumer(**GROUP), sim.producer(transactional_id="t", max_block_ms=900)
    consumer.assign([("in", 0)])
    consumer.poll(5_000)
    producer.init_transactions()
    sim.cut(producer.name, "broker-1")
    sim.call_later(1_000, sim.heal)
    with pytest.raises(mk.TransactionError) as caught, producer.transaction(consumer):
        pass
    assert caught.value.action == "abort"


def test_the_consumer_must_not_commit_by_itself():
    sim = world()
    with pytest.raises(ValueError, match="enable_auto_commit=False"):
        sim.producer(transactional_id="t").transaction(sim.consumer(group_id="g"))
