"""Ordinary asyncio code as a simulated process."""

import asyncio
import gc
import inspect
import os
import random
import signal
import socket
import struct
import subprocess
import sys
import threading
import time
import uuid
import weakref
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from datetime import UTC, datetime
from functools import partial
from time import monotonic

import pytest
from aiokafka import AIOKafkaConsumer, AIOKafkaProducer
from aiokafka.admin import AIOKafkaAdminClient, NewTopic
from faststream.kafka import KafkaBroker

import minikafka as mk
from minikafka.simulator.programs.aio.loop import Loop
from minikafka.simulator.programs.aio.state import NotSimulated
from minikafka.simulator.programs.process import closing_programs

pytestmark = pytest.mark.filterwarnings("ignore:Unclosed AIOKafka:ResourceWarning")


def started(main, seed=7):
    sim = mk.Simulator(seed)
    sim.broker()
    return sim, sim.process(mk.asyncio_program(main), "a")


def ended(main, seed=7):
    sim, process = started(main, seed)
    assert sim.run_until(lambda: not process.alive, 600_000)
    return process


def result_of(main, seed=7):
    if (process := ended(main, seed)).error:
        raise process.error
    return process.result


def test_tasks_queues_and_timeouts():
    async def main(_):
        queue, began, got = asyncio.Queue(1), time.monotonic(), []

        async def numbers():
            for number in range(3):
                await asyncio.sleep(60)
                yield number

        async def fill():
            async for number in numbers():
                await queue.put(number)

        async with asyncio.TaskGroup() as group:
            group.create_task(fill())
            with suppress(TimeoutError):
                while True:
                    got.append(await asyncio.wait_for(queue.get(), 100))
        return got, round(time.monotonic() - began)

    assert result_of(main) == ([0, 1, 2], 280)


def test_a_stream_reaches_a_broker():
    async def main(servers):
        reader, writer = await asyncio.open_connection(*servers.split(":"))
        writer.write(struct.pack(">ihhih", 10, 18, 0, 42, -1))  # ApiVersions
        await writer.drain()
        size, correlation_id = struct.unpack(">ii", await reader.readexactly(8))
        await reader.readexactly(size - 4)
        writer.write(b"GET / HTTP/1.1\r\n")
        with pytest.raises(ConnectionResetError):
            await reader.read()
        return correlation_id

    assert result_of(main) == 42


async def round_trip(servers):
    admin = AIOKafkaAdminClient(bootstrap_servers=servers)
    await admin.start()
    await admin.create_topics([NewTopic("orders", 2, 1)])
    await admin.close()
    async with AIOKafkaProducer(bootstrap_servers=servers, transactional_id="t") as producer:
        for value in (b"aborted", b"tea"):
            await producer.begin_transaction()
            await producer.send_and_wait("orders", value, partition=1)
            await (producer.commit_transaction if value == b"tea" else producer.abort_transaction)()
    configs = {"isolation_level": "read_committed", "auto_offset_reset": "earliest"}
    async with AIOKafkaConsumer("orders", bootstrap_servers=servers, **configs) as consumer:
        record = await consumer.getone()
        return record.offset, record.value, 0 <= time.time() - record.timestamp / 1_000 < 30


@pytest.mark.real_time
def test_aiokafka_works_in_both_worlds():
    with mk.local_broker() as broker:
        real = mk.run(mk.asyncio_program(round_trip), broker.address)
        with pytest.raises(ValueError, match=r"only addresses, not sasl\.mechanism"):
            secured = {"bootstrap.servers": broker.address, "sasl.mechanism": "PLAIN"}
            mk.run(mk.asyncio_program(round_trip), secured)
    assert result_of(round_trip) == real == (2, b"tea", True)


@pytest.mark.slow
def test_it_works_inside_a_running_loop():
    async def cell():
        loop, task = asyncio.get_running_loop(), asyncio.current_task()
        result = result_of(round_trip)
        await asyncio.sleep(0)
        assert (asyncio.get_running_loop(), asyncio.current_task()) == (loop, task)
        return result

    assert asyncio.run(cell())[1] == b"tea"


def test_clocks_and_random_numbers_are_the_simulators_only_while_it_runs():
    async def main(_):
        await asyncio.sleep(100)
        clocks = time.time(), monotonic(), time.perf_counter(), datetime.now(UTC).timestamp()
        return [round(each) for each in clocks], random.random(), uuid.uuid4()

    before = random.getstate(), time.monotonic, monotonic, os.urandom, threading.Thread.start
    first = result_of(main)
    assert first == result_of(main) and first[0] == [100] * 4
    assert not {*first[1:]} & {*result_of(main, seed=8)[1:]}
    assert (
        random.getstate(),
        time.monotonic,
        monotonic,
        os.urandom,
        threading.Thread.start,
    ) == before
    assert datetime.now(UTC).year > 2000


def test_a_clock_is_replaced_in_other_modules_than_that_of_main():
    async def read_clock(_):
        await asyncio.sleep(100)
        return round(monotonic())

    assert result_of(partial(eval("lambda main, servers: main(servers)", {}), read_clock)) == 100


def test_addresses_do_not_decide_an_order():
    async def main(servers):
        broker, numbers = KafkaBroker(servers), [*range(20)]
        subscribers = [broker.subscriber(f"topic-{number}") for number in numbers]
        assert broker.subscribers == subscribers
        ends = asyncio.as_completed([asyncio.sleep(1, number) for number in numbers])
        assert [await each for each in ends] == numbers

    result_of(main)


@pytest.mark.usefixtures("expected_failures")
@pytest.mark.parametrize(("code", "state"), [(0, "ended"), (1, "failed")])
def test_sys_exit_ends_only_the_program(code, state):
    async def main(_):
        sys.exit(code)

    assert ended(main).state == state


def test_a_blocking_sleep_holds_up_all_tasks_unless_it_is_in_an_executor():
    async def main(_):
        began, times = time.time(), []

        async def note():
            await asyncio.sleep(1)
            times.append(round(time.time() - began))

        task = asyncio.create_task(note())
        await asyncio.to_thread(time.sleep, 10)
        task = asyncio.create_task(note())
        await asyncio.sleep(0)
        time.sleep(100)
        await task
        return times

    assert result_of(main) == [1, 110]


@pytest.mark.slow
def test_a_busy_task_does_not_stop_the_clock():
    async def main(_):
        end = time.monotonic() + 0.003
        while time.monotonic() < end:
            await asyncio.sleep(0)

    assert ended(main).state == "ended"


def use_confluent(_):
    import confluent_kafka

    confluent_kafka.Producer({})


@pytest.mark.usefixtures("expected_failures")
@pytest.mark.parametrize(
    ("attempt", "advice"),
    [
        (
            lambda own: AIOKafkaProducer(bootstrap_servers="{}:{}".format(*own)).start(),
            "bootstrap_servers",
        ),
        (lambda own: asyncio.open_connection(*own), "objects in memory"),
        (lambda own: socket.create_connection(own), "use aiokafka"),
        (lambda _: asyncio.start_server(print, "127.0.0.1", 0), "objects in memory"),
        (lambda _: subprocess.run([sys.executable, "-V"]), "sim.process"),
        (lambda _: asyncio.create_subprocess_exec(sys.executable, "-V"), "sim.process"),
        (lambda _: threading.Thread().start(), "asyncio.to_thread"),
        (lambda own: mk.Producer("{}:{}".format(*own)), "use aiokafka"),
        (use_confluent, "use aiokafka"),
    ],
)
def test_it_cannot_leave_the_simulator(attempt, advice):
    async def main(_):
        while True:
            with suppress(Exception):
                await attempt(server.getsockname())
            await asyncio.sleep(1)

    with socket.create_server(("127.0.0.1", 0)) as server:
        error = ended(main).error
        assert isinstance(error, NotSimulated) and advice in str(error)
        server.setblocking(False)
        with pytest.raises(BlockingIOError):
            server.accept()


@pytest.mark.usefixtures("expected_failures")
def test_a_class_of_confluent_kafka_is_refused_under_any_name():
    from confluent_kafka import Consumer as Reader

    async def main(_):
        Reader({"group.id": "g"})

    assert "confluent-kafka" in str(ended(main).error)


@pytest.mark.slow
def test_it_is_paused_and_killed_like_any_program():
    effects = []

    async def main(_):
        try:
            while True:
                await asyncio.sleep(0.1)
                effects.append(round(time.time() * 10 - began / 100_000))
        finally:
            effects.append("finally")

    sim, process = started(main)
    began = sim.now
    for step in process.pause, process.resume, process.kill:
        sim.run(260)
        step()
    sim.run(260)
    freed = weakref.ref(sim)
    del sim, process, step
    gc.collect()
    assert (effects, freed()) == ([1, 2, 5, 6, 7], None)


@pytest.mark.slow
def test_a_running_program_does_not_keep_its_simulator():
    async def main(servers):
        async with AIOKafkaConsumer("orders", bootstrap_servers=servers, group_id="g") as consumer:
            await consumer.getone()

    sim, process = started(main)
    sim.run(5_000)
    freed = weakref.ref(sim)
    del sim, process
    gc.collect()
    assert freed() is None


@pytest.mark.usefixtures("expected_failures")
def test_its_end_cancels_its_other_tasks():
    effects = []

    async def main(_):
        async def background():
            try:
                await asyncio.Event().wait()
            finally:
                await asyncio.sleep(1)
                effects.append("cleaned up")

        effects.append(asyncio.create_task(background()))
        await asyncio.sleep(1)
        raise KeyError("oops")

    assert isinstance(ended(main).error, KeyError) and effects[1:] == ["cleaned up"]


@pytest.mark.usefixtures("expected_failures")
def test_a_blocking_call_of_the_simulator_is_refused():
    async def main(_):
        sim.run(1)

    sim, process = started(main)
    sim.run(10)
    assert "blocking call" in str(process.error)


def test_a_closed_program_unwinds_nested_blocks_that_wait():
    unwound, kept = [], []

    async def inner():
        try:
            try:
                await asyncio.sleep(100)
            finally:
                await asyncio.sleep(1)
        finally:
            unwound.append("inner")

    async def main(_):
        kept.append(inner())
        await kept[0]

    with closing_programs():
        started(main)[0].run(100)
    assert unwound == ["inner"]


def test_no_clock_goes_back_after_work_that_sleeps():
    def clocks():
        return time.time(), time.monotonic(), datetime.now(UTC).timestamp()

    def work():
        time.sleep(10)
        return clocks()

    async def main(_):
        readings = [clocks()]
        future = asyncio.get_running_loop().run_in_executor(None, work)
        readings.append(clocks())
        await asyncio.sleep(1)
        readings += [clocks(), await future, clocks()]
        return [{round(each - readings[0][0]) for each in reading} for reading in readings]

    assert result_of(main) == [{0}, {0}, {1}, {10}, {10}]


@pytest.mark.usefixtures("expected_failures")
def test_signals_stay_inside_the_program():
    async def main(_):
        got = []
        assert signal.signal(signal.SIGINT, lambda *_: got.append("int")) == signal.SIG_DFL
        asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, got.append, "term")
        signal.raise_signal(signal.SIGINT)
        os.kill(os.getpid(), signal.SIGTERM)
        await asyncio.sleep(1)
        assert got == ["int", "term"]
        assert asyncio.get_running_loop().remove_signal_handler(sig=signal.SIGTERM)
        signal.raise_signal(signal.SIGTERM)

    before = [*map(signal.getsignal, (signal.SIGINT, signal.SIGTERM))]
    assert repr(ended(main).error) == f"SystemExit({128 + signal.SIGTERM})"
    assert [*map(signal.getsignal, (signal.SIGINT, signal.SIGTERM))] == before


@pytest.mark.skipif(sys.platform == "win32", reason="has no alarms")
def test_an_alarm_is_not_set_in_the_users_process():
    async def main(_):
        signal.alarm(100_000)

    result_of(main)
    assert signal.getitimer(signal.ITIMER_REAL)[0] < 90_000


@pytest.mark.parametrize("name", [it for it in vars(asyncio.AbstractEventLoop) if it[0] != "_"])
def test_the_loop_has_each_of_asyncios_methods_and_keywords(name):
    ours, theirs = getattr(Loop, name), getattr(asyncio.SelectorEventLoop, name)
    assert ours is not getattr(asyncio.AbstractEventLoop, name)
    parameters = inspect.signature(theirs).parameters.values()
    named = [it.name for it in parameters if it.kind not in (it.VAR_POSITIONAL, it.VAR_KEYWORD)]
    inspect.signature(ours).bind(None, **dict.fromkeys(named[1:]))


@pytest.mark.usefixtures("expected_failures")
@pytest.mark.parametrize(
    ("call", "advice"),
    [
        (lambda loop: loop.stop(), "return from main"),
        (lambda loop: loop.close(), "already running"),
        (lambda loop: loop.set_task_factory(print), "create_task"),
        (lambda loop: loop.connect_read_pipe(None, None), "asyncio.Queue"),
    ],
)
def test_a_call_that_the_loop_cannot_take_has_advice(call, advice):
    async def main(_):
        call(asyncio.get_running_loop())

    assert advice in str(ended(main).error)


@pytest.mark.parametrize("is_default", [True, False])
@pytest.mark.parametrize(("count", "ends"), [(1, [3, 5, 6]), (2, [3, 2, 3]), (3, [3, 2, 1])])
def test_a_job_waits_for_a_free_worker(is_default, count, ends):
    async def main(_):
        loop, local, began = asyncio.get_running_loop(), threading.local(), time.time()
        pool = ThreadPoolExecutor(count, initializer=setattr, initargs=(local, "unit_s", 1))
        if is_default:
            loop.set_default_executor(pool)

        async def end_of(units):
            await loop.run_in_executor(
                None if is_default else pool, lambda: time.sleep(units * local.unit_s)
            )
            return round(time.time() - began)

        return await asyncio.gather(*map(end_of, [3, 2, 1]))

    assert result_of(main) == ends


def test_a_time_before_the_start_of_our_clock_names_that_cause():
    async def main(servers):
        async with AIOKafkaConsumer(bootstrap_servers=servers) as consumer:
            await asyncio.sleep(1)
            await consumer.offsets_for_times({("orders", 0): (time.time() - 3_600) * 1_000})

    with pytest.raises(ValueError, match="1 January 1970"):
        result_of(main)
    sim = mk.Simulator()
    sim.broker()
    with pytest.raises(ValueError, match="1 January 1970"):
        sim.consumer().offsets_for_times({("orders", 0): -3_600_000})
