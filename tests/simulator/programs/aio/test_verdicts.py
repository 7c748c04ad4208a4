"""A verdict says only what its run did: late work is not lost, and a kill has its place."""

import asyncio
from functools import partial

import pytest
from aiokafka import AIOKafkaConsumer

import minikafka as mk
from minikafka.lab import count_work, feed, search
from minikafka.lab.experiments.search.search import judge

pytestmark = pytest.mark.filterwarnings("ignore::ResourceWarning")
GROUP = {"group_id": "billing", "auto_offset_reset": "earliest"}
ORDERS = ["ann-1", "bob-2", "cho-3"]


async def billing(db, app, wait_ms=5, skips="", commits_first=False):
    orders = app.consumer(**GROUP, enable_auto_commit=False, fetch_max_wait_ms=5_000)
    orders.assign([("orders", 0)])
    while True:
        if not (records := await orders.poll(5_000)):
            continue
        if commits_first:
            await orders.commit()
        for name in (record.value.decode() for record in records):
            await app.sleep(wait_ms if name == "bob-2" else 5)
            db += [name] * (name != skips)
        if not commits_first:
            await orders.commit()


def shop(sim, **options):
    sim.broker(offsets_topic_num_partitions=1, log_flush_interval_messages=1)
    sim.admin().create_topics([mk.NewTopic("orders")])
    db, till = [], sim.producer(transactional_id="till")  # its markers are no unread records
    sim.process(partial(billing, db, **options), "billing")
    till.init_transactions()
    for name in ORDERS:
        with till.transaction():
            till.send("orders", name.encode())
        sim.run(1_000)
    count_work(sim, ORDERS, db)


@pytest.mark.slow
def test_an_item_that_the_group_has_passed_was_never_done():
    found = judge(shop, {"skips": "bob-2"})
    assert (found.harm.kind, str(found.harm)) == ("lost work", "'bob-2' was never done.")
    assert found.harm.at_ms < 100_000


def test_late_work_is_no_harm_but_gets_a_note():
    found = judge(shop, {"wait_ms": 200_000})
    assert not found and "Some work was done, but over 90 s late." in repr(found)


@pytest.mark.slow
def test_another_group_says_nothing_about_a_consumer_without_one():
    async def slow(db, app):
        orders = app.consumer(auto_offset_reset="earliest")
        orders.assign([("orders", 0)])
        while True:
            for order in await orders.poll(5_000):
                await app.sleep(150_000)
                db.append(order.value)

    def story(sim):
        sim.broker(offsets_topic_num_partitions=1)
        sim.admin().create_topics([mk.NewTopic("orders")])
        db = []
        sim.process(partial(slow, db), "slow")
        sim.process(partial(billing, []), "billing")
        sim.producer().send("orders", b"tea")
        count_work(sim, [b"tea"], db)

    found = judge(story)
    assert not found and "over 90 s late" in repr(found)


@pytest.mark.slow
def test_work_that_may_still_come_is_not_called_lost():
    harm = judge(shop, {"wait_ms": 10**9}).harm
    assert harm.kind == "unfinished work"
    assert harm.brief.startswith("'bob-2' and 1 other item were still not done after 32")


@pytest.mark.slow
def test_a_program_that_is_about_to_restart_has_not_lost_its_work():
    async def forgetful(app):
        orders = app.consumer(**GROUP, enable_auto_commit=False)
        orders.assign([("orders", 0)])
        await orders.poll(5_000)

    found = judge(lambda sim: feed(sim, forgetful, "orders", [b"tea"], done=[]))
    assert found.harm.kind == "unfinished work"


@pytest.mark.slow
def test_a_partition_without_a_commit_may_still_be_read():
    async def one_by_one(db, app):
        orders = app.consumer(**GROUP, enable_auto_commit=False)
        for partition in 0, 1:
            orders.assign([("orders", partition)])
            db += [record.value for record in await orders.poll(5_000)]
            await orders.commit()
            await app.sleep(120_000)

    def two_partitions(sim):
        sim.broker(offsets_topic_num_partitions=1)
        sim.admin().create_topics([mk.NewTopic("orders", 2)])
        for partition, order in enumerate([b"tea", b"rice"]):
            sim.producer().send("orders", order, partition=partition).result()
        sim.process(partial(one_by_one, db := []))
        count_work(sim, [b"tea", b"rice"], db)

    found = judge(two_partitions)
    assert not found and "over 90 s late" in repr(found)


@pytest.mark.slow
def test_a_program_that_stays_down_is_named_as_the_cause():
    harm = judge(shop, acts=["1 s: kill program billing"]).harm
    assert harm.kind == "unfinished work" and "The program billing is not running." in str(harm)


@pytest.mark.slow
def test_a_kill_after_a_commit_is_found_and_its_line_is_named():
    found = search(shop, {"commits_first": True}, seeds=[4], workers=1)
    line = billing.__code__.co_firstlineno + 7
    assert found.harm.kind == "lost work" and found.harm.details == (
        f"The program billing was killed after its commit, at line {line}: `await orders.commit()`"
        " in aio/test_verdicts.py."
    )


@pytest.mark.slow
def test_a_kill_before_a_commit_repeats_the_work():
    found = search(shop, seeds=[10], workers=1)
    assert found.harm.kind == "repeated work"
    assert "killed before its next commit, at line" in found.harm.details


@pytest.mark.slow
def test_a_search_says_which_commits_it_has_not_struck_at():
    tried = search(shop, seeds=[2], workers=1).tried
    assert "1 kill just after a commit" in tried
    assert "kills just before a commit" in tried.partition("Not checked:")[2]


async def with_default_configs(db, servers):
    async with AIOKafkaConsumer("orders", bootstrap_servers=servers, **GROUP) as orders:
        async for order in orders:
            await asyncio.sleep(0)
            db.append(order.value)


def stale_leader(sim):
    """The leader changes while the consumer joins its group."""
    *_, first = sim.cluster(3, offsets_topic_num_partitions=1)
    sim.admin().create_topics([mk.NewTopic("orders", replicas=[[3, 1, 2]])])
    sim.producer().send("orders", b"tea").result()
    db = []
    sim.process(mk.asyncio_program(partial(with_default_configs, db)))
    sim.run(1_500)
    first.kill()
    sim.run(500)
    first.restart()
    count_work(sim, [b"tea"], db)


@pytest.mark.release
def test_stale_metadata_is_named_as_the_cause_of_late_work():
    found = judge(stale_leader)
    assert not found and "over 90 s late" in repr(found) and "metadata_max_age_ms" in repr(found)
