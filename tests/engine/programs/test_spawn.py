"""Children of a program, in the simulator and on sockets."""

from functools import partial

import pytest

import minikafka as mk


async def tick(app, ticks):
    try:
        while True:
            await app.sleep(10)
            ticks.append(app.now_ms)
    finally:
        ticks.append("finally")


async def parent(app, ticks):
    app.spawn(partial(tick, ticks=ticks))
    await app.sleep(1e9)


def simulated(program):
    sim = mk.Simulator(seed=1)
    sim.broker()
    process = sim.process(program)
    sim.run(10_000)
    assert process.state == "ended"
    return process.result


@pytest.fixture(params=["simulator", "sockets"])
def run(request):
    if request.param == "sockets":  # these programs create no client
        return partial(mk.run, bootstrap_servers="127.0.0.1:1")
    return simulated


def test_a_child_has_a_result_or_an_error(run):
    async def answer(app):
        await app.sleep(5)
        return 42

    async def fail(app):
        raise KeyError("x")

    async def main(app):
        good, bad = app.spawn(answer), app.spawn(fail)
        assert await app.until(lambda: not good.alive and not bad.alive)
        assert not await app.until(lambda: False, 5)
        return good.result, type(bad.error)

    assert run(main) == (42, KeyError)


def test_a_child_is_cancelled_by_its_parent_or_by_its_end(run):
    first, second = [], []

    async def main(app):
        child = app.spawn(partial(tick, ticks=first))
        child.cancel()  # before its first step
        await app.until(lambda: not child.alive)
        app.spawn(partial(parent, ticks=second))
        await app.until(lambda: second)
        return child.error

    assert run(main) is None
    assert first[-1] == second[-1] == "finally"


def test_a_child_pauses_and_dies_with_its_process():
    sim, ticks = mk.Simulator(seed=1), []
    sim.broker()
    process = sim.process(partial(parent, ticks=ticks))
    counts = []
    for fault in (process.pause, process.resume, process.kill, lambda: None):
        sim.run(105)
        counts.append(len(ticks))
        fault()
    assert counts == [10, 10, 21, 21]
    assert "finally" not in ticks
