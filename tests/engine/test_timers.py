"""Timers fire once each, in time order, unless they are cancelled."""

from __future__ import annotations

from minikafka.engine.timers import Timers
from minikafka.node import NEVER


def test_what_is_due_is_called_in_order_and_the_next_time_is_told() -> None:
    timers, called = Timers(), []
    for time, name in [(30, "c"), (10, "a"), (20, "b"), (10, "a again")]:
        timers.at(time, lambda now, name=name: called.append((now, name)))
    assert timers.fire(5) == 10
    assert timers.fire(25) == 30
    assert called == [(25, "a"), (25, "a again"), (25, "b")]
    assert len(timers) == 1
    assert timers.fire(30) == NEVER
    assert timers.fire(40) == NEVER
    assert called[3:] == [(30, "c")]


def test_a_cancelled_timer_does_not_fire() -> None:
    timers, called = Timers(), []
    first = timers.at(10, called.append)
    second = timers.at(20, called.append)
    timers.cancel(first)
    timers.cancel(first)
    assert len(timers) == 1
    assert timers.fire(15) == 20
    timers.fire(20)
    timers.cancel(second)
    assert (called, len(timers)) == ([20], 0)


def test_a_timer_set_for_now_by_a_timer_fires_in_the_same_turn() -> None:
    timers, called = Timers(), []
    timers.at(10, lambda now: called.append(timers.at(now, called.append)))
    assert timers.fire(10) == NEVER
    assert called[1:] == [10]


def test_cancelled_timers_do_not_pile_up() -> None:
    timers = Timers()
    for time in range(1, 10_000):
        timers.cancel(timers.at(time, print))
    assert len(timers._heap) < 200
