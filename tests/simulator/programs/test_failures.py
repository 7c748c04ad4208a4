"""An exception that the user's code does not handle fails a plain test."""

import asyncio
import json
import time
from contextlib import suppress
from time import sleep

import pytest

import minikafka as mk


@pytest.fixture
def sim():
    sim = mk.Simulator(seed=7)
    sim.broker()
    return sim


def bug(*_):
    raise KeyError("bug")


async def in_program(app):
    bug()


async def in_child(app):
    app.spawn(in_program)
    await app.sleep(60_000)


async def in_callback(app):
    (await app.producer().send("orders", b"tea")).add_callback(bug)
    await app.sleep(60_000)


async def in_task(_):
    task = asyncio.create_task(in_program(None))
    await asyncio.sleep(60)
    task.cancel()


async def in_timer(_):
    asyncio.get_running_loop().call_later(0.1, bug)
    await asyncio.sleep(60)


PROGRAMS = [in_program, in_child, in_callback, *map(mk.asyncio_program, [in_task, in_timer])]
SCRIPTS = {
    "main": "{}['bug']",
    "thread": "import threading, time; threading.Thread(target=lambda: {}['bug']).start()",
    "atexit": "import atexit; atexit.register(lambda: {}['bug'])",
    "delivery": """from kafka import KafkaProducer
producer = KafkaProducer(bootstrap_servers="localhost:9092")
producer.send("orders", b"tea").add_callback(lambda _: {}['bug'])
producer.flush()""",
    "job's callback": """from concurrent.futures import ThreadPoolExecutor
ThreadPoolExecutor().submit(list).add_done_callback(lambda _: {}['bug'])""",
    "library's job": """from concurrent.futures import ThreadPoolExecutor
ThreadPoolExecutor().submit({}.pop, 'bug')""",
    "library's thread": "import threading; threading.Thread(target={}.pop, args=['bug']).start()",
}


@pytest.mark.parametrize("has_trace", [True, False])
@pytest.mark.parametrize("program", PROGRAMS)
def test_a_bug_fails_the_run_once(program, has_trace):
    sim = mk.Simulator(seed=7, trace=has_trace)
    sim.broker()
    sim.process(program).on_exit(list)
    with pytest.raises(KeyError, match="bug"):
        sim.run(1_000)
    sim.run(1_000)


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore::pytest.PytestUnhandledThreadExceptionWarning")
@pytest.mark.parametrize("place", SCRIPTS)
def test_a_bug_in_a_script_fails_the_run(sim, tmp_path, place):
    (tmp_path / "service.py").write_text(SCRIPTS[place])
    sim.process(mk.script(tmp_path / "service.py"))
    with pytest.raises(KeyError, match="bug"):
        sim.run(2_000)


@pytest.mark.parametrize("program", PROGRAMS)
def test_only_the_expected_kind_is_exempt(sim, program):
    others, errors = sim.expect(ValueError), sim.expect(LookupError)
    sim.process(program)
    sim.run(1_000)
    assert (others, [*map(repr, errors)]) == ([], ["KeyError('bug')"])
    sim.process(mk.asyncio_program(lambda _: asyncio.sleep("long")))
    with pytest.raises(TypeError):
        sim.run(1_000)


def test_expect_takes_only_exception_classes(sim):
    for kinds in [], [ValueError()], ["ValueError"]:
        with pytest.raises(TypeError, match="exception classes"):
            sim.expect(*kinds)


def test_a_wait_for_the_programs_end_raises_its_error(sim):
    process = sim.process(in_program)
    with pytest.raises(KeyError) as raised:
        sim.run_until(lambda: not process.alive)
    assert process.error is raised.value


def test_a_parent_that_asks_has_handled_its_childs_error(sim):
    async def parent(app):
        child = app.spawn(in_program)
        await app.until(lambda: not child.alive)
        return child.error

    process = sim.process(parent)
    while process.alive:
        sim.run(0.3)
    assert isinstance(process.result, KeyError)


def test_a_supervisor_handles_errors_until_it_gives_up(sim):
    errors = mk.supervise(sim, sim.process(in_program))
    sim.run(2_500)
    assert len(errors) == 3
    with pytest.raises(KeyError):
        sim.run(1_000)


@pytest.mark.parametrize(("has_fault", "restarts"), [(True, True), (True, False), (False, True)])
def test_a_kafka_error_is_expected_only_between_a_fault_and_a_restart(sim, has_fault, restarts):
    starts = []

    async def program(app):
        starts.append(app.now_ms)
        if len(starts) == 1:
            raise mk.KafkaError(mk.ErrorCode.REQUEST_TIMED_OUT)

    def scenario():
        process = sim.process(program)
        sim.run_until(lambda: not process.alive)
        if restarts:
            process.restart()
        sim.run(1_000)

    if has_fault:
        sim.broker_hosts()[0].pause()
    if has_fault and restarts:
        scenario()
        assert len(starts) == 2
    else:
        with pytest.raises(mk.KafkaError):
            scenario()


@pytest.mark.parametrize("end", ["kill", "condition"])
def test_an_ignored_child_fails_the_run_however_that_ends(sim, end):
    process = sim.process(in_child)
    if end == "kill":
        sim.call_later(500, process.kill)
    with pytest.raises(KeyError):
        sim.run_until(lambda: sim.now > 1_000_000 or not process.alive)


@pytest.mark.slow
def test_a_task_that_runs_only_a_clients_code_is_the_users(sim):
    from aiokafka import AIOKafkaProducer

    async def main(servers):
        async with AIOKafkaProducer(bootstrap_servers=servers) as producer:
            task = asyncio.create_task(producer.send_and_wait("orders", "no bytes"))
            await asyncio.sleep(1)
            return task

    sim.process(mk.asyncio_program(main))
    with pytest.raises(TypeError):
        sim.run(2_000)


def test_a_bug_in_a_shutdown_counts(sim):
    async def program(app):
        try:
            await app.sleep(60_000)
        finally:
            json.dumps({"a set"})

    process = sim.process(program)
    sim.run(10)
    process.stop()
    with pytest.raises(TypeError):
        sim.run(10)


@pytest.mark.parametrize("fault", ["kill", "pause", "stop"])
def test_a_program_that_has_returned_takes_no_fault(sim, fault):
    process = sim.process(lambda app: app.sleep(1))
    sim.run(10)
    with pytest.raises(ValueError, match="has already ended"):
        getattr(process, fault)()


def test_a_program_must_not_return_before_the_step_of_its_kill(sim):
    sim.process(lambda app: app.sleep(1)).kill_at_step(9)
    with pytest.raises(ValueError, match="at step 9"):
        sim.run(10)


@pytest.mark.parametrize("nap", [lambda: time.sleep(100), lambda: sleep(100)])
def test_sleep_in_a_scheduled_function_takes_virtual_time(sim, nap):
    real, began = time.sleep, sim.now
    sim.call_later(0, nap)
    sim.run(1)
    assert sim.now - began == 100_000_000 and time.sleep is sleep is real


def test_sleep_in_a_delivery_callback_is_an_error_even_if_it_is_caught(sim):
    def nap(_):
        with suppress(RuntimeError):
            time.sleep(100)

    producer = sim.producer()
    producer.send("orders", b"tea").add_callback(nap)
    with pytest.raises(RuntimeError, match="callback cannot call it"):
        producer.flush()


def test_two_scheduled_functions_cannot_sleep_at_once(sim):
    for delay_ms in 0, 500:
        sim.call_later(delay_ms, lambda: time.sleep(1))
    with pytest.raises(RuntimeError, match="would hold up another"):
        sim.run(5_000)
