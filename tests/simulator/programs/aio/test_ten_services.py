"""Ten small services, written as people write them. The search blames five, and clears five.

All have the clients' default settings. `db` stands for a database that takes 5 ms for a write.
"""

import asyncio
from functools import partial
from itertools import batched

import pytest
from aiokafka import AIOKafkaConsumer

import minikafka as mk
from minikafka.lab import count_work, search
from minikafka.lab.experiments.search.search import judge

pytestmark = [pytest.mark.slow, pytest.mark.filterwarnings("ignore::ResourceWarning")]

GROUP = {"group_id": "billing", "auto_offset_reset": "earliest"}
BY_HAND = GROUP | {"enable_auto_commit": False}


async def insert(db, value):
    await asyncio.sleep(0.005)
    db.append(value)


async def upsert(db, value):
    await asyncio.sleep(0.005)
    if value not in db:
        db.append(value)


async def commits_automatically(db, servers):
    async with AIOKafkaConsumer("orders", bootstrap_servers=servers, **GROUP) as orders:
        async for order in orders:
            await upsert(db, order.value)


async def hands_over_to_a_worker(db, servers):
    async def work():
        while True:
            await upsert(db, await queue.get())

    queue = asyncio.Queue()
    orders = AIOKafkaConsumer("orders", bootstrap_servers=servers, **BY_HAND)
    async with orders, asyncio.TaskGroup() as tasks:
        tasks.create_task(work())
        async for order in orders:
            await queue.put(order.value)
            await orders.commit()


async def commits_first(db, servers):
    async with AIOKafkaConsumer("orders", bootstrap_servers=servers, **BY_HAND) as orders:
        async for order in orders:
            await orders.commit()
            await upsert(db, order.value)


async def inserts_and_commits(db, servers):
    async with AIOKafkaConsumer("orders", bootstrap_servers=servers, **BY_HAND) as orders:
        async for order in orders:
            await insert(db, order.value)
            await orders.commit()


async def remembers_in_memory(db, app):
    orders, seen = app.consumer(**GROUP), set()
    orders.subscribe("orders")
    while True:
        for order in await orders.poll(500):
            if order.value not in seen:
                seen.add(order.value)
                db.append(order.value)


async def upserts_and_commits(db, servers):
    async with AIOKafkaConsumer("orders", bootstrap_servers=servers, **BY_HAND) as orders:
        async for order in orders:
            await upsert(db, order.value)
            await orders.commit()


async def commits_each_batch(db, servers):
    async with AIOKafkaConsumer("orders", bootstrap_servers=servers, **BY_HAND) as orders:
        while True:
            if batch := await orders.getmany(timeout_ms=500):
                values = [order.value for some in batch.values() for order in some]
                await asyncio.gather(*(upsert(db, value) for value in values))
                await orders.commit()


async def works_without_an_await(db, servers):
    async with AIOKafkaConsumer("orders", bootstrap_servers=servers, **GROUP) as orders:
        async for order in orders:
            if order.value not in db:
                db.append(order.value)


async def commits_in_poll(db, app):
    orders = app.consumer(**GROUP)
    orders.subscribe("orders")
    while True:
        for order in await orders.poll(500):
            await app.sleep(5)
            if order.value not in db:
                db.append(order.value)


async def keeps_its_offset_in_the_database(db, app):
    orders = app.consumer()
    orders.assign([("orders", 0)])
    orders.seek(("orders", 0), len(db))
    while True:
        for order in await orders.poll(500):
            await app.sleep(5)
            db.append(order.value)


WRONG = {
    commits_automatically: "lost work",
    hands_over_to_a_worker: "lost work",
    commits_first: "lost work",
    inserts_and_commits: "repeated work",
    remembers_in_memory: "repeated work",
}
RIGHT = (
    upserts_and_commits,
    commits_each_batch,
    works_without_an_await,
    commits_in_poll,
    keeps_its_offset_in_the_database,
)
OURS = remembers_in_memory, commits_in_poll, keeps_its_offset_in_the_database
STALE_TWICE = (
    "5.887 s: kill broker-3",
    *("6.517 s: power off broker-1", "6.52 s: repair broker-3", "6.54 s: isolate program billing"),
    *("6.626 s: repair program billing", "6.644 s: repair broker-1"),
)


def shop(sim, service, brokers, flush_after=1):
    """The brokers must flush, or a power failure can lose records whatever the service does."""
    configs = {"offsets_topic_num_partitions": 1, "log_flush_interval_messages": flush_after}
    if brokers == 1:
        sim.broker(**configs)
    else:
        sim.cluster(brokers, min_insync_replicas=2, **configs)
    sim.admin().create_topics([mk.NewTopic("orders", replication_factor=brokers)])
    db, till = [], sim.producer()
    program = partial(service, db)
    program = program if service in OURS else mk.asyncio_program(program)
    mk.supervise(sim, sim.process(program, "billing"))
    orders = [b"order-%d" % number for number in range(30)]
    for order in orders:
        till.send("orders", order)
        sim.run(200)
    count_work(sim, orders, db)


@pytest.mark.release
@pytest.mark.parametrize("brokers", [1, 3])
@pytest.mark.parametrize("service", WRONG)
def test_twenty_seeds_find_the_harm(service, brokers):
    found = search(shop, {"service": service, "brokers": brokers}, seeds=20, workers=1)
    print(found)
    assert found and found.harm.kind == WRONG[service]
    assert found.harm.words.startswith("b'order-")
    assert "The program billing was killed" in found.harm.details


@pytest.mark.release
def test_metadata_that_is_stale_twice_only_delays_the_work():
    """The preferred leader returns just after aiokafka has refreshed its metadata."""
    settings = {"service": commits_each_batch, "brokers": 3, "flush_after": 1_000}
    found = judge(shop, settings, seed=8, acts=STALE_TWICE)
    assert not found and "metadata_max_age_ms" in repr(found)


@pytest.mark.release
@pytest.mark.parametrize("brokers", [1, 3])
@pytest.mark.parametrize("service", RIGHT)
@pytest.mark.search("seeds", [range(10)])
def test_a_right_service_is_cleared(service, brokers, seeds):
    for batch in batched(seeds, 10, strict=False):
        found = search(shop, {"service": service, "brokers": brokers}, seeds=batch, workers=1)
        assert not found, found
