"""A beginner's loop works, or says what to write instead. A loop that ends is left alone."""

import time
from contextlib import suppress
from time import sleep as nap
from unittest.mock import patch

import pytest

import minikafka as mk
from minikafka.simulator.programs import loop_guard
from minikafka.simulator.simulator import Deadlock

pytestmark = pytest.mark.filterwarnings("error::UserWarning")
MINUTE_MS = 60_000


@pytest.fixture
def sim():
    sim = mk.Simulator(seed=7)
    sim.broker()
    sim.producer().send("orders", b"tea").result()
    return sim


@pytest.fixture
def low_limit(monkeypatch):
    monkeypatch.setattr(loop_guard, "MOST_STEPS", 200)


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


def test_each_loop_with_a_timeout_gets_one_warning_and_runs_to_its_end(sim):
    consumers = [reader(sim, "latest"), reader(sim, "latest")]
    began = sim.now
    rounds = iter(range(15))
    with pytest.warns(UserWarning, match="600 virtual.*stop button.*while records :=") as warned:
        with suppress(StopIteration):
            while True:
                next(rounds)
                consumers[0].poll(MINUTE_MS)
        assert not any(each.poll(MINUTE_MS) for each in consumers * 10)
    assert len(warned) == 2
    assert sim.now - began == 35 * MINUTE_MS * 1_000


@pytest.mark.parametrize("trace", [True, False])
@pytest.mark.parametrize("timeout_ms", [0.001, 500])
def test_idle_polls_are_stopped_at_the_limit(trace, timeout_ms, low_limit):
    sim = mk.Simulator(seed=7, trace=trace)
    sim.broker()
    sim.producer().send("orders", b"tea").result()
    consumers = [reader(sim, "latest"), reader(sim, "latest")]
    began, events, polls = sim.now, sim.count, 0
    with pytest.raises(Deadlock, match=r"limit of 200 events and polls.*while records :="):
        while True:
            consumers[polls % 2].poll(timeout_ms)
            polls += 1
    assert 200 <= polls + sim.count - events < 220
    assert sim.now - began == polls * timeout_ms * 1_000


@pytest.mark.slow
def test_the_limit_counts_only_the_polls_of_one_loop_since_a_record(sim, low_limit):
    spare, busy, producer = reader(sim, "latest"), reader(sim), sim.producer()
    spare.pause(spare.assignment())
    for _ in range(2):
        spare.poll(1)
        sim.run(20 * MINUTE_MS)
    for _ in range(2):  # like a cell that runs again
        exec("for _ in range(150): spare.poll(1)")
    for _ in range(3):
        producer.send("orders", b"tea")
        assert busy.poll(1_000)
        assert not any(spare.poll(1) for _ in range(150))
    spare.poll(20 * MINUTE_MS)
    spare.poll(1)


@pytest.mark.slow
@pytest.mark.parametrize("end", ["record", "break", KeyError, KeyboardInterrupt, Deadlock])
def test_a_busy_loop_does_not_change_later_polls(sim, end, monkeypatch):
    monkeypatch.setattr(loop_guard, "MANY_CALLS", 30)
    consumer = reader(sim, "earliest" if end == "record" else "latest")
    began = sim.now

    def poll():
        return consumer.poll()

    with pytest.warns(UserWarning), suppress(KeyError, KeyboardInterrupt, Deadlock):
        while not poll():
            if sim.now > began and end == "break":
                break
            if sim.now > began and end in (KeyError, KeyboardInterrupt):
                raise end
    ended = sim.now
    assert ended > began
    poll()
    for _ in range(20):
        poll()
    assert sim.now == ended


@pytest.mark.slow
def test_a_helper_may_end_a_loop_without_a_timeout(sim):
    consumer = reader(sim, "latest")
    future = sim.producer().send("other", b"tea")
    tries = iter(range(100))
    with pytest.warns(UserWarning), pytest.raises(StopIteration):
        while not future.done():
            next(tries)
    tries = iter(range(2_000))
    with pytest.warns(UserWarning), pytest.raises(StopIteration):
        while not consumer.poll():
            next(tries)
    tries = iter(range(700))
    with pytest.warns(UserWarning, match="no record"), pytest.raises(StopIteration):
        while not consumer.poll():
            time.sleep(0)
            next(tries)
    assert future.done()  # the polls of the sleeping loop have waited


def test_a_wait_without_a_timeout_gets_a_warning(sim):
    with pytest.warns(UserWarning, match="virtual hour"):
        assert sim.run_until(lambda: sim.now > 70 * MINUTE_MS * 1_000)


@pytest.mark.parametrize("caught", [(), (Exception,)])
@pytest.mark.parametrize("work", [lambda: time.sleep(0.002), lambda: nap(0.002)])
def test_time_sleep_in_a_program_fails_the_run(sim, work, caught):
    async def program(app):
        with suppress(*caught):
            work()
        await app.sleep(1)

    real = time.sleep
    sim.process(program)
    with pytest.raises(RuntimeError, match=r"await app\.sleep\(2\)"):
        sim.run(10)
    sim.run(10)
    assert time.sleep is nap is real


@pytest.mark.parametrize("is_child", [False, True])
def test_an_assert_in_a_program_fails_the_run(sim, is_child):
    async def check(app):
        await app.sleep(5)
        assert app.now_ms < 0, "too late"

    async def parent(app):
        app.spawn(check)
        await app.sleep(8)

    process = sim.process(parent if is_child else check)
    with pytest.raises(AssertionError, match="too late"):
        sim.run(10)
    sim.run(10)
    assert process.state == ("ended" if is_child else "failed")


def is_false(_):
    assert _ is None


def has_a_typo(_):
    assert _.valu


def does_not_raise(_):
    with pytest.raises(KeyError):
        pass


CHECKS = {
    is_false: AssertionError,
    has_a_typo: AttributeError,
    does_not_raise: pytest.fail.Exception,
}


@pytest.mark.parametrize("place", ["callback", "program"])
@pytest.mark.parametrize("check", CHECKS)
def test_a_check_that_fails_or_cannot_run_fails_the_run(sim, check, place):
    async def program(app):
        check(app)

    if place == "program":
        sim.process(program)
    else:
        sim.producer().send("orders", b"tea").add_callback(check)
    with pytest.raises(CHECKS[check]):
        sim.run(1_000)


def test_a_programs_own_mock_of_time_sleep_outlasts_its_step(sim):
    async def program(app):
        with patch("time.sleep") as mock:
            await app.sleep(1)
            return time.sleep is mock

    process = sim.process(program)
    sim.run(10)
    assert process.result and time.sleep is nap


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
    with pytest.raises(mk.KafkaError, match="cannot reach broker-1:9092"):
        sim.producer().send("orders", b"tea")
