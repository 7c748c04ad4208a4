"""Ctrl-C either leaves a simulation intact, or the simulator says that it is not."""

import signal

import pytest

import minikafka as mk


def press():
    signal.raise_signal(signal.SIGINT)


def shop(on_event=None):
    sim = mk.Simulator(seed=7)
    sim.broker()
    till = sim.producer()
    sim.arrivals(0.05, lambda: till.send("orders", b"tea"))
    if on_event:
        sim.trace.listeners.append(on_event)
    return sim, till


def test_a_run_continues_as_if_it_had_not_been_interrupted():
    calm, _ = shop()
    calm.run_until(lambda: calm.now > 500_000)
    presses, count = [], 0
    sim, _ = shop(lambda *_: presses and presses.pop()())  # in the middle of a turn
    while sim.now <= 500_000:
        presses[:] = [press]
        try:
            sim.run_until(lambda: sim.now > 500_000)
        except KeyboardInterrupt:
            count += 1
            assert not sim._is_interrupted
    assert count > 10 and [*sim.trace.lines()] == [*calm.trace.lines()]
    assert signal.getsignal(signal.SIGINT) is signal.default_int_handler


def test_an_interrupted_close_does_not_wait_for_its_whole_timeout():
    sim, _ = shop()
    consumer = sim.consumer(client_id="billing", group_id="billing", auto_offset_reset="earliest")
    consumer.subscribe("orders")
    assert consumer.poll(10_000)
    sim.cut("billing", "broker-1")
    sim.call_later(100, press)
    began = sim.now
    with pytest.raises(KeyboardInterrupt):
        consumer.close()
    assert sim.now - began < 2_000_000


def test_arrivals_continue_after_an_interrupt_that_a_call_raises():
    sim, calls = mk.Simulator(seed=7), []

    def buy():
        calls.append(sim.now)
        if len(calls) == 1:
            raise KeyboardInterrupt

    sim.arrivals(0.1, buy)
    with pytest.raises(KeyboardInterrupt):
        sim.run(1_000)
    assert len(calls) == 1
    sim.run(1_000)
    assert len(calls) > 50


def test_a_second_interrupt_ends_an_endless_event_and_the_simulation():
    def endless():
        while True:
            press()

    sim, _ = shop()
    sim.call_later(1, endless)
    with pytest.raises(KeyboardInterrupt):
        sim.run(10)
    with pytest.raises(KeyboardInterrupt, match="create a new one"):
        sim.run(10)


def test_an_interrupt_in_the_turn_of_a_call_marks_the_simulator():
    sim, till = shop(lambda *_: press())
    with pytest.raises(KeyboardInterrupt):
        till.send("orders", b"tea")
    assert sim._is_interrupted


def test_a_handler_that_does_not_raise_is_called_and_the_run_goes_on():
    (sim, _), calls = shop(), []
    before = signal.signal(signal.SIGINT, lambda *_: calls.append(sim.now))
    try:
        sim.call_later(1, press)
        sim.run(10)
    finally:
        signal.signal(signal.SIGINT, before)
    assert calls == [1_000] and sim.now >= 10_000


def test_a_programs_handler_does_not_stay():
    async def program(app):
        signal.signal(signal.SIGINT, signal.SIG_IGN)
        signal.signal(signal.SIGTERM, print)
        await app.sleep(100)

    (sim, _), before = shop(), signal.getsignal(signal.SIGTERM)
    sim.process(program)
    sim.run(10)
    assert signal.getsignal(signal.SIGTERM) == before
    assert signal.getsignal(signal.SIGINT) is signal.default_int_handler
