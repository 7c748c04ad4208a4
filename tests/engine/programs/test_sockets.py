"""Programs on real sockets."""

import asyncio
import signal
import subprocess
import sys
import threading
from functools import partial

import pytest

import minikafka as mk
from tests.engine.broker.conftest import judge as judge


@pytest.fixture(scope="module")
def address():
    with mk.local_broker(group_initial_rebalance_delay_ms=0) as broker:
        yield broker.address


async def copy_once(app):
    """Copy six records, abort the first attempt, and return what a reader sees."""
    source, target = f"{app.name}-in", f"{app.name}-out"
    await app.admin().create_topics([mk.NewTopic(source, 2), mk.NewTopic(target, 1)])
    async with app.producer() as feeder:
        for number in range(6):
            await feeder.send(source, b"%d" % number, partition=number % 2)
    configs = {"auto_offset_reset": "earliest", "isolation_level": "read_committed"}
    consumer = app.consumer(group_id=app.name, enable_auto_commit=False, **configs)
    producer, reader = app.producer(transactional_id=app.name), app.consumer(**configs)
    await producer.init_transactions()
    consumer.subscribe(source)
    reader.assign([(target, 0)])
    attempts, seen = 0, []
    while len(seen) < 6:
        if records := await consumer.poll(50):
            attempts += 1
            try:
                async with producer.transaction(consumer):
                    for record in records:
                        await producer.send(target, record.value)
                    await producer.flush()
                    if attempts == 1:
                        raise KeyError
            except KeyError:
                pass
        seen += [int(record.value) for record in await reader.poll(50)]
    offsets = await consumer.committed(consumer.assignment())
    return sorted(seen), [each.offset for each in offsets.values()]


def threads_of(name):
    return [each for each in threading.enumerate() if each.name.startswith(name)]


@pytest.mark.real_time
def test_one_function_runs_on_sockets_and_in_the_simulator(address):
    sim = mk.Simulator()
    sim.broker()
    process = sim.process(copy_once)
    sim.run(10_000)
    assert mk.run(copy_once, address) == process.result == ([0, 1, 2, 3, 4, 5], [3, 3])
    assert not threads_of("copy_once")


@pytest.mark.real_time
@pytest.mark.release
def test_it_runs_against_apache_kafka(judge):
    assert mk.run(copy_once, judge.peers["kafka"].address) == ([0, 1, 2, 3, 4, 5], [3, 3])


@pytest.mark.parametrize("is_busy", [False, True])
def test_a_program_shares_a_running_loop_and_can_be_cancelled(address, is_busy):
    async def program(started, app):
        consumer, producer = app.consumer(), app.producer()
        consumer.assign([("empty", 0)])
        started.set()
        while True:
            await (producer.flush() if is_busy else consumer.poll(600_000))

    async def main():
        with pytest.raises(RuntimeError, match=r"await mk\.run_async"):
            mk.run(program, address)
        started = asyncio.Event()
        task = asyncio.create_task(mk.run_async(partial(program, started), address, name="guest"))
        await started.wait()
        await asyncio.sleep(0.05)
        assert len(threads_of("guest")) == 2
        task.cancel()
        with pytest.raises(asyncio.CancelledError):
            await task

    asyncio.run(main())
    assert not threads_of("guest")


def test_a_blocking_call_is_an_error_except_in_another_thread(address):
    async def program(app):
        await asyncio.to_thread(admin.list_topics)
        admin.list_topics()

    with mk.Admin(address) as admin:
        with pytest.raises(RuntimeError, match=r"app\.admin\(\)"):
            mk.run(program, address)
        admin.list_topics()


@pytest.mark.skipif(sys.platform == "win32", reason="needs SIGINT")
def test_ctrl_c_closes_the_clients(address):
    code = """if True:
        import signal, sys, minikafka as mk
        signal.signal(signal.SIGINT, signal.default_int_handler)
        async def program(app):
            await app.producer(linger_ms=60_000).send("interrupted", b"x")
            consumer = app.consumer(group_id="interrupted")
            consumer.subscribe("interrupted", on_assign=lambda _: print(flush=True))
            await consumer.poll(60_000)
        try:
            mk.run(program, sys.argv[1])
        except KeyboardInterrupt:
            import os
            os._exit(7)  # without the handlers that close clients at exit
    """
    with subprocess.Popen([sys.executable, "-c", code, address], stdout=subprocess.PIPE) as child:
        child.stdout.readline()
        child.send_signal(signal.SIGINT)
        assert child.wait(60) == 7
    with mk.Admin(address) as admin, mk.Consumer(address) as consumer:
        assert not admin.describe_consumer_groups(["interrupted"])["interrupted"].members
        assert list(consumer.end_offsets([("interrupted", 0)]).values()) == [1]


def test_a_cancelled_program_can_wait_while_it_stops(address):
    async def program(started, steps, app):
        try:
            started.set()
            await app.sleep(600_000)
        finally:
            await app.sleep(1)
            steps.append("stopped")

    async def main():
        started, steps = asyncio.Event(), []
        task = asyncio.create_task(mk.run_async(partial(program, started, steps), address))
        await started.wait()
        task.cancel()
        with pytest.raises(asyncio.CancelledError):
            await task
        return steps

    assert asyncio.run(main()) == ["stopped"]
