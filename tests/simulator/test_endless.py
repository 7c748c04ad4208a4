"""A beginner's loop works, or says what to write instead. A loop that ends is left alone."""

import time
from time import sleep as nap
from unittest.mock import patch

import pytest

import minikafka as mk
from minikafka.simulator.simulator import Deadlock

pytestmark = pytest.mark.filterwarnings("error::UserWarning")
MINUTE_MS = 60_000


@pytest.fixture
def sim():
    sim = mk.Simulator(seed=7)
    sim.broker()
    sim.producer().send("orders", b"tea").result()
    return sim


def reader(sim, start="earliest", **configs):
    consumer = sim.consumer(auto_offset_reset=start, fetch_max_wait_ms=20_000, **configs)
    if "group_id" in configs:
        consumer.subscribe("orders")
    else:
        consumer.assign([("orders", 0)])
    return consumer


@pytest.mark.slow
@pytest.mark.parametrize("configs", [{}, {"group_id": "billing"}])
def test_a_loop_around_poll_gets_its_record(sim, configs):
    consumer = reader(sim, **configs)
    with pytest.warns(UserWarning, match=r"poll\(timeout_ms=") as warned:
        records = next(filter(None, (consumer.poll() for _ in range(12_000))))
    assert [record.value for record in records] == [b"tea"]
    assert [each.filename for each in warned] == [__file__]


@pytest.mark.slow
def test_a_loop_around_poll_that_has_missed_its_record_is_told_why(sim):
    consumer = reader(sim, "latest")
    with pytest.warns(UserWarning), pytest.raises(Deadlock, match="auto_offset_reset='earliest'"):
        for _ in range(12_000):
            consumer.poll()


@pytest.mark.slow
def test_calls_between_sends_take_no_time(sim):
    consumer, producer = reader(sim), sim.producer()
    first = producer.send("orders", b"tea")
    began = sim.now
    with pytest.warns(UserWarning, match="keeps polling"):
        for _ in range(10_100):
            producer.send("orders", b"tea")
            assert not consumer.poll() and not first.done()
    assert sim.now == began


def test_a_loop_around_done_ends(sim):
    future = sim.producer().send("orders", b"tea")
    with pytest.warns(UserWarning), pytest.raises(Deadlock, match=r"future\.result\(\)"):
        for _ in range(12_000):
            future.done()
    assert future.result().offset == 1


def test_an_iteration_ends_if_no_record_can_come_and_the_run_can_continue(sim):
    consumer, values = reader(sim), []
    with pytest.raises(Deadlock, match="consumer_timeout_ms") as raised:
        values.extend(record.value for record in consumer)
    assert values == [b"tea"] and "auto_offset_reset" not in str(raised.value)
    sim.producer().send("orders", b"pie")
    assert next(iter(consumer)).value == b"pie"


@pytest.mark.slow
@pytest.mark.parametrize("sender", ["call", "process", "linger"])
def test_an_iteration_waits_for_a_late_record(sim, sender):
    async def late(app):
        await app.sleep(15 * MINUTE_MS)
        await app.producer().send("orders", b"pie")

    consumer, producer = reader(sim, "latest"), sim.producer(linger_ms=2_500)
    if sender == "call":
        sim.call_later(15 * MINUTE_MS, lambda: producer.send("orders", b"pie"))
    elif sender == "process":
        sim.process(late)
    else:
        sim.producer(linger_ms=15 * MINUTE_MS).send("orders", b"pie")
    with pytest.warns(UserWarning, match="consumer_timeout_ms") as warned:
        assert next(iter(consumer)).value == b"pie"
    assert len(warned) == 1


@pytest.mark.slow
def test_an_iteration_over_endless_arrivals_gets_a_warning(sim):
    producer = sim.producer()
    sim.arrivals(1 / MINUTE_MS, lambda: producer.send("orders", b"tea"))
    with pytest.warns(UserWarning, match="never ends by itself"):
        assert any(record.offset == 30 for record in reader(sim))


@pytest.mark.slow
def test_a_long_wait_with_an_end_gets_no_warning(sim):
    consumer = reader(sim, consumer_timeout_ms=15 * MINUTE_MS)
    assert len(list(consumer)) == 1
    assert not consumer.poll(70 * MINUTE_MS)


def test_idle_polls_with_a_timeout_get_only_a_warning(sim):
    consumer = reader(sim, "latest")
    with pytest.warns(UserWarning, match="no record for 600 virtual seconds"):
        assert not any(consumer.poll(MINUTE_MS) for _ in range(30))


def test_a_wait_without_a_timeout_gets_a_warning(sim):
    with pytest.warns(UserWarning, match="virtual hour"):
        assert sim.run_until(lambda: sim.now > 70 * MINUTE_MS * 1_000)


@pytest.mark.parametrize("work", [lambda: time.sleep(0.002), lambda: nap(0.002)])
def test_time_sleep_in_a_program_gets_one_warning_and_no_virtual_time(sim, work):
    async def program(app):
        began = app.now_ms
        for _ in range(2):
            work()
            await app.sleep(0)
        return app.now_ms - began

    real, process = time.sleep, sim.process(program)
    with pytest.warns(UserWarning, match=r"await app\.sleep\(2\)") as warned:
        sim.run(10)
    assert process.result == 0 and [each.filename for each in warned] == [__file__]
    assert time.sleep is nap is real


def test_a_mock_of_time_sleep_stays_in_place(sim):
    async def program(app):
        time.sleep(1)

    sim.process(program)
    with patch("time.sleep") as mock:
        sim.run(10)
    mock.assert_called_once_with(1)


@pytest.mark.slow
def test_a_loop_that_only_waits_ends(sim):
    consumer = reader(sim, group_id="billing")
    future = sim.producer().send("other", b"tea")
    with pytest.raises(Deadlock, match="only in poll"):
        while not consumer.assignment():
            time.sleep(0.001)
    with pytest.raises(Deadlock, match=r"future\.result\(\)"):
        while not future.done():
            time.sleep(0.001)
    with pytest.raises(Deadlock, match="while records :="):
        while True:
            consumer.poll(MINUTE_MS)


def test_a_loop_with_a_way_out_is_not_ended(sim):
    consumer, rounds = reader(sim), 0
    with pytest.warns(UserWarning, match="no record"):
        while True:
            consumer.poll(MINUTE_MS)
            if (rounds := rounds + 1) == 30:
                break


def test_polls_without_a_timeout_get_an_assignment(sim):
    consumer = reader(sim, group_id="billing")
    with pytest.warns(UserWarning, match="keeps polling"):
        while not consumer.assignment():
            consumer.poll()
    assert consumer.assignment() == [("orders", 0)]


def test_a_loop_that_sleeps_is_warned_at_once_and_gets_its_record_soon(sim):
    producer, consumer = sim.producer(), reader(sim, group_id="billing")
    with pytest.warns(UserWarning, match=r"sim\.run\(1_000\)"):
        for _ in range(3):
            producer.send("orders", b"tea")
            time.sleep(0)
    with pytest.warns(UserWarning, match="keeps polling"), patch("time.sleep") as sleep:
        while not consumer.poll():
            time.sleep(1)
    assert sleep.call_count == 10


def test_a_send_to_a_dead_broker_names_it(sim):
    sim.broker_hosts()[0].kill()
    with pytest.raises(mk.KafkaError, match="broker-1:9092 cannot be reached"):
        sim.producer().send("orders", b"tea")
