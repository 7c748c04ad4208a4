"""Programs in the simulator."""

import asyncio
import gc
import subprocess
import sys
import warnings
import weakref
from functools import partial
from traceback import format_exception_only

import pytest

import minikafka as mk

GROUP = {
    "group_id": "shout",
    "enable_auto_commit": False,
    "auto_offset_reset": "earliest",
    "session_timeout_ms": 6_000,
    "heartbeat_interval_ms": 1_000,
}


def world(seed=0, records=0, **options):
    sim = mk.Simulator(seed, **options)
    sim.broker()
    with sim.admin() as admin:
        admin.create_topics([mk.NewTopic("in", 4), mk.NewTopic("out", 1)])
    feed(sim, range(records))
    return sim


def feed(sim, numbers):
    with sim.producer() as producer:
        for number in numbers:
            producer.send("in", b"r%d" % number, partition=number % 4)


def output(sim):
    with sim.consumer(auto_offset_reset="earliest", consumer_timeout_ms=1_000) as consumer:
        consumer.assign([("out", 0)])
        return sorted(record.value for record in consumer)


def shouted(count):
    return sorted(b"R%d" % number for number in range(count))


def outcome(program, ms=5_000):
    sim = world(records=4)
    process = sim.process(program)
    sim.run(ms)
    assert not process.alive
    return process.error or process.result


async def shout(app):
    consumer, producer = app.consumer(**GROUP), app.producer()
    consumer.subscribe("in")
    while True:
        if records := await consumer.poll(500):
            for record in records:
                await producer.send("out", record.value.upper())
            await producer.flush()
            await consumer.commit()


def test_two_loops_share_the_work_and_survive_a_kill():
    sim = world(records=20)
    a, b = sim.process(shout, name="a"), sim.process(shout, name="b")
    began = sim.now
    sim.run(10_000)
    assert sim.now - began == 10_000_000
    a.kill()
    feed(sim, range(20, 40))
    sim.run(15_000)
    assert output(sim) == shouted(40)
    assert (repr(a), repr(b)) == ("Process(a, killed)", "Process(b, running)")
    clients = {e.node: e.what["process"] for e in sim.trace.of("started") if e.what}
    assert clients == {f"{p}-{kind}-1": p for p in "ab" for kind in ("consumer", "producer")}


def test_the_same_seed_gives_the_same_trace():
    def trace(seed):
        sim = world(seed, records=8)
        a, b = sim.process(shout), sim.process(shout)
        for step in a.pause, b.kill, a.resume, b.restart, a.kill:
            sim.run(2_000)
            step()
        return list(sim.trace.lines())

    assert trace(1) == trace(1) != trace(2)


def test_instances_and_restarts_draw_different_numbers():
    drawn = []

    async def draw(app):
        consumer = app.consumer(client_id="same", group_id="g", group_protocol="consumer")
        consumer.subscribe("in")
        await consumer.poll(500)
        drawn.extend([app.random.random(), consumer.group_metadata().member_id])

    sim = world()
    a, _ = sim.process(draw), sim.process(draw)
    sim.run(2_000)
    a.restart()
    sim.run(2_000)
    assert len(set(drawn)) == 6
    started = [e for e in sim.trace.of("started") if e.what]
    assert len({e.node for e in started}) == 2  # the trace tells the two clients apart


def test_a_paused_program_stands_still():
    times = []

    async def tick(app):
        while True:
            await app.sleep(100)
            times.append(round(app.now_ms - began))

    sim = world()
    began = sim.now / 1_000
    process = sim.process(tick)
    for step in process.pause, process.resume, process.kill:
        sim.run(250)
        step()
    sim.run(250)
    assert times == [100, 200, 500, 600, 700]
    kinds = [e.kind.removeprefix("process_") for e in sim.trace if e.node == "tick-1"]
    assert kinds == ["started", "paused", "resumed", "killed"]


def test_cuts_and_links_apply_to_all_clients_of_a_process():
    async def ask(app):
        began = app.now_ms
        await app.admin().list_topics()
        return app.now_ms - began

    sim = world()
    a, b = sim.process(ask, name="a"), sim.process(ask, name="b")
    sim.cut("a", "broker-1")
    sim.network.set_link("b", "broker-1", mk.Link(latency_us=100_000))
    sim.run(2_000)
    assert a.alive
    assert b.result > 200
    sim.heal("a")
    sim.run(1_000)
    assert 2_000 < a.result < 2_200


def test_a_killed_program_has_no_effects_and_its_simulator_is_freed():
    effects = []

    async def careful(app):
        try:
            await shout(app)
        finally:
            effects.append("finally")

    sim = world(records=4)
    process = sim.process(careful)
    sim.run(5_000)
    process.kill()
    sim.run(1_000)
    freed = weakref.ref(sim)
    del sim, process
    gc.collect()
    assert (effects, freed()) == ([], None)


def test_programs_are_silent_when_python_exits(tmp_path):
    code = """if True:
        import sys, minikafka as mk
        unclosed = open(sys.argv[1], "w")
        unclosed.write("kept")
        async def program(app):
            async with app.producer(transactional_id=app.name) as producer:
                try:
                    async with producer.transaction():
                        await app.sleep(1e6)
                finally:
                    await producer.flush() if app.name == "running" else print("finally")
        sim = mk.Simulator()
        sim.broker()
        killed, running = sim.process(program, "killed"), sim.process(program, "running")
        sim.run(2000)
        killed.kill()
    """
    path = tmp_path / "file"
    done = subprocess.run([sys.executable, "-c", code, path], capture_output=True, timeout=60)
    assert (done.returncode, done.stdout, done.stderr, path.read_text()) == (0, b"", b"", "kept")


def test_a_program_can_kill_its_own_process():
    async def crash(app):
        producer = app.producer()
        await (await producer.send("out", b"first")).result()
        process.kill()
        await producer.send("out", b"second")
        raise AssertionError

    sim = world()
    process = sim.process(crash)
    assert (output(sim), process.error, process.alive) == ([b"first"], None, False)


def test_an_exception_ends_the_process_without_a_commit_and_fails_the_run():
    async def fail(app):
        consumer = app.consumer(group_id="g", auto_offset_reset="earliest")
        consumer.subscribe("in")
        await consumer.poll(10_000)
        raise KeyError("oops")

    sim = world(records=4)
    process = sim.process(fail)
    with pytest.raises(KeyError, match="from the program fail-1"):
        sim.run(5_000)
    sim.run(100)
    assert repr(process.error) == sim.trace.of("process_failed")[0].what["error"]
    assert not sim.admin().list_consumer_group_offsets("g")
    assert not sim.admin().describe_consumer_groups(["g"])["g"].members


def test_the_end_of_a_program_delivers_its_records():
    async def hasty(app):
        await app.producer(linger_ms=10_000).send("out", b"late")

    sim = world()
    sim.process(hasty)
    assert output(sim) == [b"late"]
    assert len(sim.trace.of("process_ended")) == 1


def test_listeners_can_await():
    async def program(app):
        async def on_assign(partitions):
            for tp, end in (await consumer.end_offsets(partitions)).items():
                consumer.seek(tp, end - 1)

        consumer = app.consumer(**GROUP)
        consumer.subscribe("in", on_assign=on_assign, on_revoke=lambda _: consumer.commit())
        while len(seen) < 4:
            seen.extend(record.value for record in await consumer.poll(500))

    sim, seen = world(records=8), []
    sim.process(program)
    sim.run(5_000)
    assert sorted(seen) == [b"r4", b"r5", b"r6", b"r7"]
    assert [each.offset for each in sim.admin().list_consumer_group_offsets("shout").values()] == [
        2
    ] * 4


def test_flush_raises_the_error_of_a_record_once():
    async def program(app):
        await app.admin().alter_configs({("topic", "out"): {"max.message.bytes": 200}})
        producer = app.producer()
        await producer.send("out", bytes(1_000))
        await app.sleep(1_000)  # it fails before the flush
        with pytest.raises(mk.KafkaError, match="MESSAGE_TOO_LARGE"):
            await producer.flush()
        future = await producer.send("out", b"small")
        await producer.flush()
        return future.offset, (await future.result()).offset

    assert outcome(program) == (0, 0)


def test_send_waits_for_buffer_memory():
    async def program(app):
        producer = app.producer(buffer_memory=4_000, batch_size=1_000)
        futures = [await producer.send("out", bytes(500)) for _ in range(50)]
        return (await futures[-1].result()).offset

    assert outcome(program) == 49


@pytest.mark.parametrize("call", ["poll", "flush", "sleep"])
def test_a_busy_loop_does_not_stop_the_clock(call):
    async def spin(app):
        consumer = app.consumer()
        consumer.assign([("in", 0)])
        calls = {"poll": consumer.poll, "flush": app.producer().flush, "sleep": app.sleep}
        while True:
            await calls[call](0)

    sim = world()
    process = sim.process(spin)
    sim.run(3)
    assert process.alive


async def drops_a_call(app):
    app.producer().send("out", b"x")


async def drops_calls_forever(app):
    while True:
        app.sleep(1)


async def iterates_over_a_call(app):
    for _ in app.consumer().poll(1):
        pass


async def uses_a_call(app):
    app.producer().send("out", b"x").result()


async def sleeps_in_asyncio(app):
    await asyncio.sleep(1)


async def yields_to_asyncio(app):
    await asyncio.sleep(0)


async def enters_a_client(app):
    with app.admin():
        pass


async def enters_a_transaction(app):
    with app.producer(transactional_id="t").transaction():
        pass


async def iterates_over_a_consumer(app):
    list(app.consumer())


def is_not_async(app):
    pass


@pytest.mark.usefixtures("expected_failures")
@pytest.mark.parametrize(
    ("program", "fix"),
    [
        (drops_a_call, "send(…) was not awaited"),
        (drops_calls_forever, "sleep(…) was not awaited"),
        (iterates_over_a_call, "poll(…) was not awaited"),
        (uses_a_call, "send(…) was not awaited"),
        (sleeps_in_asyncio, "app.sleep(ms)"),
        (yields_to_asyncio, "app.sleep(ms)"),
        (enters_a_client, "async with"),
        (enters_a_transaction, "async with"),
        (iterates_over_a_consumer, "await consumer.poll"),
        (is_not_async, "async def"),
    ],
)
@pytest.mark.parametrize("in_a_notebook", [False, True])
def test_a_mistake_names_its_fix(program, fix, in_a_notebook):
    async def cell():
        return outcome(program)

    error = asyncio.run(cell()) if in_a_notebook else outcome(program)
    assert fix in "".join(format_exception_only(error))


@pytest.mark.usefixtures("expected_failures")
def test_a_blocking_call_in_a_program_is_an_error():
    async def program(call, app):
        call()

    sim = world()
    for call in partial(sim.run, 1), sim.admin().list_topics:
        process = sim.process(partial(program, call))
        sim.run(10)
        assert "must not make a blocking call" in str(process.error)


def test_bad_arguments():
    sim = world()
    with pytest.raises(TypeError, match="without parentheses"):
        sim.process(shout(None))
    with pytest.raises(ValueError, match="already in use"):
        sim.process(shout, name="broker-1")
    with pytest.raises(ValueError, match="is running"):
        sim.process(shout).restart()


def test_nested_blocking_loops_get_one_warning():
    def loop():
        consumer = sim.consumer()
        consumer.assign([("in", 0)])
        for _ in range(20):
            consumer.poll(500)

    sim = world()
    sim.call_later(0, loop)
    with warnings.catch_warnings(action="error"):
        sim.run(1)  # one loop holds up no other client
    sim.call_later(0, loop)
    sim.call_later(10, loop)
    with pytest.warns(UserWarning, match=r"consumer-2 has stood still.*sim\.process") as caught:
        sim.run(100)
    assert [each.filename for each in caught] == [__file__]
