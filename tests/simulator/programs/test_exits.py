"""What the end of a process takes with it, and who starts it again."""

import asyncio
import sqlite3
from contextlib import closing
from functools import cache, partial
from sqlite3 import connect

import pytest
from aiokafka import AIOKafkaConsumer

import minikafka as mk
from minikafka.lab import count_work, search, verify
from minikafka.lab.course.helpers import billing
from minikafka.simulator.programs.process import closing_programs

pytestmark = pytest.mark.filterwarnings("ignore::ResourceWarning")
GROUP = {"group_id": "g", "enable_auto_commit": False, "auto_offset_reset": "earliest"}


@pytest.fixture
def sim():
    sim = mk.Simulator(seed=7)
    sim.broker(group_initial_rebalance_delay_ms=0, offsets_topic_num_partitions=1)
    with closing_programs():
        yield sim


@pytest.fixture
def path(tmp_path):
    with closing(connect(tmp_path / "db")) as db:
        db.executescript("CREATE TABLE t (n); INSERT INTO t VALUES (1), (2), (3)")
    return tmp_path / "db"


def native(work):
    async def program(app):
        kept = work()
        await app.sleep(1_000)
        raise ValueError(kept)

    return program


def with_asyncio(work):
    async def task():
        kept = work()
        await asyncio.sleep(1)
        raise ValueError(kept)

    return mk.asyncio_program(lambda _: asyncio.create_task(task()))


@pytest.mark.usefixtures("expected_failures")
@pytest.mark.slow
@pytest.mark.parametrize("kind", [native, with_asyncio])
@pytest.mark.parametrize("end", ["killed", "failed"])
@pytest.mark.parametrize(
    "statements",
    [
        ["INSERT INTO t VALUES (4)"],
        ["SELECT * FROM t"],
        ["PRAGMA locking_mode = EXCLUSIVE", "INSERT INTO t VALUES (4)"],
    ],
)
def test_a_dead_program_has_no_transaction_and_no_lock(sim, path, kind, end, statements):
    process = sim.process(kind(lambda: [*map(connect(path).execute, statements)]))
    sim.run(10)
    with closing(connect(path, timeout=0)) as db:
        with pytest.raises(sqlite3.OperationalError, match="locked"):
            db.execute("BEGIN EXCLUSIVE")
        process.kill() if end == "killed" else sim.run(1_000)
        assert process.state == end
        db.execute("BEGIN EXCLUSIVE")
        assert db.execute("SELECT count(*) FROM t").fetchone() == (3,)


@pytest.mark.slow
@pytest.mark.parametrize("kind", [native, with_asyncio])
def test_a_kill_leaves_other_connections_alone_and_its_own_usable(sim, kind):
    connections = {}

    def write(name):
        connections[name] = db = connect(":memory:")
        db.execute("CREATE TABLE t (n)").execute("INSERT INTO t VALUES (1)")

    victim = sim.process(kind(partial(write, "victim")))
    sim.process(kind(partial(write, "other")))
    sim.run(10)
    write("story")
    victim.kill()
    rows = {name: db.execute("SELECT * FROM t").fetchall() for name, db in connections.items()}
    assert rows == {"victim": [], "other": [(1,)], "story": [(1,)]}


@pytest.mark.slow
@pytest.mark.parametrize("kind", [native, with_asyncio])
def test_each_kill_ends_the_transaction_of_a_connection_from_a_pool(sim, path, kind):
    pool = cache(partial(connect, path))
    process = sim.process(kind(lambda: pool().execute("INSERT INTO t VALUES (4)")))
    for _ in range(2):
        sim.run(10)
        assert pool().in_transaction
        process.kill()
        assert pool().execute("SELECT count(*) FROM t").fetchall() == [(3,)]
        process.restart()


@pytest.mark.usefixtures("expected_failures")
@pytest.mark.parametrize("kind", [native, with_asyncio])
def test_on_exit_is_called_once_for_each_end(sim, kind):
    process, states = sim.process(kind(int)), []
    process.on_exit(lambda: states.append(process.state))
    for step in process.kill, partial(process.kill_at_step, 1), int:
        sim.run(10)
        step()
        sim.run(2_000)
        process.restart()
    assert states == ["killed", "killed", "failed"]


async def offset_first(db, servers):
    async with AIOKafkaConsumer("orders", bootstrap_servers=servers, **GROUP) as consumer:
        async for order in consumer:
            db.execute("INSERT INTO bills VALUES (?, 1) ON CONFLICT DO NOTHING", [order.key])
            await consumer.commit()
            db.commit()


def shared_connection(sim):
    sim.broker(group_initial_rebalance_delay_ms=0, offsets_topic_num_partitions=1)
    sim.admin().create_topics([mk.NewTopic("orders")])
    till, orders = sim.producer(), [b"%d" % number for number in range(10)]
    with closing(connect(":memory:")) as db:
        db.execute("CREATE TABLE bills (id UNIQUE, cents)")
        sim.process(mk.asyncio_program(partial(offset_first, db))).on_exit(db.rollback)
        for order in orders:
            till.send("orders", b"tea", key=order)
            sim.run(200)
        count_work(sim, orders, lambda: [it for (it,) in db.execute("SELECT id FROM bills")])


@pytest.mark.release
def test_a_search_finds_the_loss_behind_a_shared_connection():
    assert search(shared_connection, seeds=range(1, 20, 2), workers=1).harm.kind == "lost work"


@pytest.mark.slow
def test_chapter_15_forgets_a_bill_that_was_not_committed():
    async def service(db, servers):
        async with AIOKafkaConsumer("orders", bootstrap_servers=servers, **GROUP) as consumer:
            async for order in consumer:
                db.execute(
                    "INSERT INTO bills VALUES (json_extract(?, '$.id'), 1)", [order.value.decode()]
                )
                await consumer.commit()
                await asyncio.sleep(0.199)
                db.commit()

    report = billing.run_service(
        service, ["3.33 s: kill program billing", "5 s: repair program billing"]
    )
    assert report.bill_count == 19 and report.harm.kind == "lost work"


def failing(error):
    async def program(app):
        raise error

    return program


@pytest.mark.usefixtures("expected_failures")
@pytest.mark.parametrize(
    ("error", "starts"), [(ValueError(), 4), (mk.KafkaError(mk.ErrorCode.MESSAGE_TOO_LARGE), 31)]
)
def test_a_supervisor_gives_up(sim, error, starts):
    alone = sim.process(failing(error), "alone")
    errors = mk.supervise(sim, sim.process(failing(error)))
    sim.run(60_000)
    assert errors == [error] * starts and sim._starts[alone.name] == 1


def test_a_supervisor_leaves_a_killed_process_to_the_story(sim):
    process = sim.process(native(int))
    mk.supervise(sim, process)
    process.kill()
    sim.run(5_000)
    assert process.state == "killed"


@pytest.mark.release
def test_a_start_during_a_long_outage_is_no_harm_with_a_supervisor():
    async def bill(billed, servers):
        consumer = AIOKafkaConsumer("orders", bootstrap_servers=servers, **GROUP)
        try:
            await consumer.start()
            async for order in consumer:
                billed.append(order.value)
        finally:
            await consumer.stop()

    def shop(sim, is_supervised):
        sim.broker(group_initial_rebalance_delay_ms=0, offsets_topic_num_partitions=1)
        sim.producer().send("orders", b"tea").result()
        sim.run(5_000)
        process = sim.process(mk.asyncio_program(partial(bill, billed := [])))
        if is_supervised:
            mk.supervise(sim, process)
        sim.run(50_000)
        count_work(sim, [b"tea"], billed)

    acts = "4 s: kill broker-1", "50 s: repair broker-1"
    verify(shop, {"is_supervised": True}, acts=acts)
    with pytest.raises(AssertionError, match="KafkaConnectionError"):
        verify(shop, {"is_supervised": False}, acts=acts)


@pytest.mark.slow
def test_a_story_may_end_before_a_supervisor_has_restarted_its_program():
    def shop(sim, run_ms):
        sim.broker()
        mk.supervise(sim, sim.process(failing(mk.KafkaError(mk.ErrorCode.NETWORK_EXCEPTION))))
        sim.run(run_ms)

    def healthy(sim):
        async def main(servers):
            async with AIOKafkaConsumer(bootstrap_servers=servers):
                await asyncio.sleep(10)

        sim.broker()
        sim.run(1_000)
        mk.supervise(sim, sim.process(mk.asyncio_program(main)))
        sim.run(2_500)

    verify(healthy, acts=["0.5 s: kill broker-1", "3.2 s: repair broker-1"])
    verify(shop, {"run_ms": 500})
    with pytest.raises(AssertionError, match="fails with KafkaError"):  # again and again
        verify(shop, {"run_ms": 2_500})


def test_stop_cancels_a_program_whose_consumer_then_leaves_its_group(sim):
    ended = []

    async def program(app):
        consumer = app.consumer(**GROUP)
        consumer.subscribe("orders")
        try:
            while True:
                await consumer.poll(1_000)
        except asyncio.CancelledError:
            ended.append("cancelled")
            raise

    process = sim.process(program)
    sim.run(2_000)
    assert sim.admin().describe_consumer_groups("g")["g"].members
    process.stop()
    sim.run(1_000)
    assert ended == ["cancelled"] and not sim.admin().describe_consumer_groups("g")["g"].members


def test_sigterm_is_no_cancellation():
    ended = []

    async def program(app):
        try:
            await app.sleep(60_000)
        except asyncio.CancelledError:
            ended.append("cancelled")
            raise

    def story(sim):
        sim.broker()
        process = sim.process(program, "billing")
        sim.run(2_000)
        assert not process.alive and not ended

    verify(story, acts=["1 s: send SIGTERM to program billing"])
