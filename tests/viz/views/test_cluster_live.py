"""The live snapshots of `Cluster` agree with the account of a run, and their cost is constant."""

import sys
from contextlib import suppress
from dataclasses import replace
from random import Random

import pytest

import minikafka as mk
from minikafka import tiny
from minikafka.viz import Cluster
from minikafka.viz.kit.run import Run
from minikafka.viz.views.cluster.live import Live
from minikafka.viz.views.cluster.past import Past
from minikafka.viz.views.cluster.selection import Selection
from tests.simulator.account import random_story
from tests.simulator.account.test_assignments import disturb, repair
from tests.waiting import wait_until

QUICK = {"offsets_topic_num_partitions": 1, "group_initial_rebalance_delay_ms": 0}


def cluster(*replicas, **configs):
    sim = mk.Simulator(seed=7)
    brokers = sim.cluster(brokers=3, **QUICK | configs)
    sim.admin().create_topics([mk.NewTopic("orders", replicas=list(replicas))])
    return sim, brokers, Live(sim, None, None)


def member(sim, name, group="billing", **configs):
    async def read(app):
        consumer = app.consumer(group_id=group, auto_offset_reset="earliest", **configs)
        consumer.subscribe("orders")
        while True:
            with suppress(mk.KafkaError):
                await consumer.poll(1_000)

    return sim.process(read, name=name)


def write(producer, count):
    for _ in range(count):
        producer.send("orders", b"tea", partition=0).result()


def readers(live):
    return [(row.reader.name, row.reader.is_active) for row in live.snapshot().rows]


def test_an_isolated_leader_diverges_and_deletes_its_records_after_the_heal():
    sim, (leader, _, _), live = cluster([1, 2, 3])
    shop = sim.producer(client_id="shop", acks=1)
    write(shop, 2)
    sim.run(100)
    sim.isolate(leader)
    write(shop, 3)
    before = live.snapshot()
    assert (before.rows[0].leader, before.rows[0].targets, before.lost) == (
        "broker-1",
        ["broker-1"],
        0,
    )
    assert before.brokers["broker-1"].fault == "cut off"

    sim.run(20_000)
    write(sim.producer(client_id="web", bootstrap_servers="broker-2:9092"), 1)
    write(shop, 1)
    during = live.snapshot()
    (row,) = during.rows
    old = row.replicas["broker-1"]
    assert (row.leader, row.producers) == ("broker-2", ["shop", "web"])
    assert row.targets == ["broker-1", "broker-2"]
    assert (old.shared, old.end, old.is_deposed, old.is_in_sync) == (2, 6, True, False)
    assert (row.replicas["broker-2"].end, during.lost) == (3, 4)

    sim.heal()
    sim.run(20_000)
    after = live.snapshot()
    old = after.rows[0].replicas["broker-1"]
    assert (old.shared, old.end, old.truncated, old.is_deposed) == (3, 3, 4, False)
    assert (after.rows[0].targets, after.lost, after.cuts) == (["broker-2"], 4, [])


def test_records_that_no_response_has_acknowledged_are_truncated_but_not_lost():
    sim, (leader, _, _), live = cluster([1, 2, 3])
    shop = sim.producer(acks="all", retries=0, enable_idempotence=False)
    write(shop, 1)
    sim.isolate(leader)
    shop.send("orders", b"cake")
    sim.run(20_000)
    sim.heal()
    sim.run(20_000)
    snapshot = live.snapshot()
    assert (snapshot.rows[0].replicas["broker-1"].truncated, snapshot.lost) == (1, 0)


def test_a_record_that_a_crash_has_lost_stays_lost_when_its_offset_is_used_again():
    sim = mk.Simulator(seed=7)
    broker = sim.broker()
    live = Live(sim, None, None)
    shop = sim.producer(enable_idempotence=False)
    write(shop, 2)
    broker.crash()
    assert live.snapshot().brokers["broker-1"].fault == "crashed"
    broker.restart()
    write(shop, 3)
    snapshot = live.snapshot()
    assert (snapshot.lost, snapshot.rows[0].high_watermark) == (2, 3)


@pytest.mark.parametrize("protocol", ["classic", "consumer"])
def test_a_dead_member_owns_its_partitions_until_its_group_removes_it(protocol):
    sim, _, live = cluster([1], [2])
    members = {name: member(sim, name, group_protocol=protocol) for name in "abc"}
    sim.run(15_000)
    snapshot = live.snapshot()
    everyone = [row.reader for row in snapshot.rows] + snapshot.idle
    colours = {each.name: each.colour for each in everyone}
    assert (sorted(colours), sorted(colours.values())) == (["a", "b", "c"], [1, 2, 3])

    first, second, third = colours
    members[first].kill()
    assert readers(live) == [(first, False), (second, True)]
    sim.run(60_000)
    assert sorted(readers(live)) == sorted([(second, True), (third, True)])
    assert all(row.reader.colour == colours[row.reader.name] for row in live.snapshot().rows)


def test_a_coordinator_that_is_cut_off_removes_its_members_in_vain():
    sim, _, live = cluster([1, 2, 3])
    member(sim, "a", session_timeout_ms=30_000)
    sim.run(2_000)
    coordinator = sim.leader_of("__consumer_offsets")
    sim.isolate(coordinator)
    sim.cut("a", coordinator)
    sim.run(60_000)
    assert [event.node for event in sim.trace.of("member_left")] == [coordinator.name]
    assert readers(live) == [("a", True)]


def test_a_row_shows_the_chosen_group_or_the_first_with_members_or_a_consumer_without_one():
    sim, _, live = cluster([1])
    write(sim.producer(), 3)
    first = sim.consumer(client_id="a", group_id="billing", auto_offset_reset="earliest")
    first.subscribe("orders")
    assert len(first.poll(5_000)) == 3
    second = member(sim, "b", group="audit", session_timeout_ms=6_000)
    loner = sim.consumer(client_id="c", auto_offset_reset="earliest", max_poll_records=1)
    loner.assign([("orders", 0)])
    loner.poll(2_000)
    sim.run(1_000)

    def shown(live):
        (row,) = live.snapshot().rows
        return row.reader.name, row.reader.group, row.lag

    assert shown(live) == ("a", "billing", 0)
    assert shown(Live(sim, None, "audit")) == ("b", "audit", 0)
    first.close()
    assert shown(live) == ("b", "audit", 0)
    second.kill()
    sim.run(10_000)
    assert shown(live) == ("c", "", 2)
    loner.close()
    write(sim.producer(), 1)
    assert shown(live) == ("", "billing", 1)


def test_a_producer_that_has_stopped_makes_room_for_one_that_writes():
    sim, _, live = cluster([1])
    demo, shop = sim.producer(client_id="demo"), sim.producer(client_id="shop")
    for producer in demo, shop:
        write(producer, 1)
    assert live.snapshot().rows[0].producers == ["demo", "shop"]
    sim.run(6_000)
    write(shop, 1)
    assert live.snapshot().rows[0].producers == ["shop"]


def test_a_busy_topic_and_its_groups_are_not_crowded_out_and_a_killed_producer_goes():
    sim, _, live = cluster(*[[1]] * 6)
    producer = sim.producer(client_id="shop")
    for index in range(6):
        producer.send("orders", b"tea", partition=index).result()
    member(sim, "a")
    member(sim, "b", group="audit")
    sim.run(10_000)
    producer.send("shipments", b"box").result()
    selection = Selection(live.snapshot())
    assert "shipments-0" in selection.rows and "also read by" in selection.note()
    producer.host.kill()
    sim.run(10_000)
    assert not any(row.producers for row in live.snapshot().rows)


def test_topics_and_brokers_come_and_go():
    sim, brokers, live = cluster([1, 2, 3], auto_create_topics_enable=False)
    admin = sim.admin()
    write(sim.producer(), 2)
    member(sim, "a")
    sim.run(6_000)
    brokers[2].kill()
    admin.delete_topics(["orders"])
    assert live.snapshot().rows == []

    sim.add_broker()
    admin.create_topics([mk.NewTopic(name, replicas=[[4, 3]]) for name in ("orders", "bills")])
    snapshot = live.snapshot()
    assert [row.name for row in snapshot.rows] == ["bills-0", "orders-0"]
    assert [each.end for each in snapshot.rows[1].replicas.values()] == [0, 0]
    assert (snapshot.rows[1].producers, snapshot.lost) == ([], 0)
    assert snapshot.brokers["broker-4"].leaders == 2
    assert [row.name for row in Live(sim, "bills", None).snapshot().rows] == ["bills-0"]


def test_only_the_first_cluster_is_followed():
    sim = mk.Simulator(seed=7)
    live = Live(sim, None, None)
    assert (live.snapshot().brokers, live.snapshot().rows) == ({}, [])
    first, second = sim.broker(1), sim.cluster(1, name="west")[0]
    for count, broker in enumerate([first, second], 1):
        write(sim.producer(bootstrap_servers=broker.address), count)
    snapshot = live.snapshot()
    assert (list(snapshot.brokers), snapshot.rows[0].high_watermark) == (["broker-1"], 1)


def test_the_tiny_kafka():
    sim = mk.Simulator(seed=7)
    tiny.cluster(sim, 3, default_replication_factor=2)
    write(sim.producer(), 2)
    member(sim, "a")
    sim.run(10_000)
    assert_agrees(Live(sim, None, None), sim)


def plain(snapshot):
    """Without what may differ: the time, and the colours, which a replay knows in advance."""
    for reader in *snapshot.idle, *(row.reader for row in snapshot.rows if row.reader):
        reader.colour = 0
    return replace(snapshot, time=0, idle=sorted(snapshot.idle, key=lambda each: each.name))


def assert_agrees(live, sim, **other):
    past = Past(Run(sim)).snapshot(len(sim.trace) - 1)
    present = live.snapshot()
    for row, whole in zip(present.rows, past.rows, strict=True):  # it omits quiet producers
        assert set(row.producers) <= set(whole.producers)
        if set(row.producers) != set(whole.producers):
            row.has_silent_producers = whole.has_silent_producers
        row.producers, row.is_busy = whole.producers, False
    assert plain(present) == replace(plain(past), **other)


@pytest.mark.sample(every=5)
@pytest.mark.slow
@pytest.mark.parametrize("seed", range(8))
@pytest.mark.parametrize("kind", ["Story", "Retention", "Transactions", "TinyBrokers"])
def test_random_faults_end_as_in_the_account(kind, seed):
    story = getattr(random_story, kind)(seed, ends_healthy=seed % 2 == 0)
    unknown = {"lost": 0} if story.acks == 0 else {}
    assert_agrees(Live(story.sim, None, None), story.sim, **unknown)


@pytest.mark.sample(every=4)
@pytest.mark.slow
@pytest.mark.parametrize("seed", range(6))
def test_random_growth_and_reassignments_end_as_in_the_account(seed):
    random = Random(seed)
    sim, _, live = cluster([1, 2], [2, 3], [3, 1], controllers=random.choice([0, 1]))
    admin = sim.admin(default_api_timeout_ms=5_000, request_timeout_ms=2_000)
    shop = sim.producer(acks=random.choice([1, "all"]))
    sim.arrivals(0.002, lambda: shop.send("orders", b"tea", partition=random.randrange(3)))
    for name in "ab":
        member(sim, name, group_protocol=random.choice(["classic", "consumer"]))
    for _ in range(12):
        disturb(sim, admin, random)
        live.snapshot()
    repair(sim, sim.cluster_hosts())
    sim.run(60_000)
    assert_agrees(live, sim)


def lines_run_by(function):
    count = 0

    def note(frame, kind, argument):
        nonlocal count
        count += 1
        return note

    earlier = sys.gettrace()
    sys.settrace(note)
    try:
        function()
    finally:
        sys.settrace(earlier)
    return count


@pytest.mark.sample(every=2)
@pytest.mark.slow
@pytest.mark.parametrize("is_losing", [False, True])
def test_the_work_of_a_snapshot_does_not_grow_with_the_run(is_losing):
    sim, brokers, live = cluster([1, 2, 3])
    shop = sim.producer(acks=1, linger_ms=0)
    member(sim, "a")
    write(shop, 1)
    if is_losing:
        sim.isolate(brokers[0])
    sim.run(20_000)

    def work_after(records):
        write(shop, records)
        live.snapshot()
        sim.trace.events[:] = [None] * len(sim.trace)  # so that nobody can read them again
        work = 0
        for _ in range(10):
            write(shop, 5)
            sim.run(500)
            work += lines_run_by(live.snapshot)
        return work

    early, late = work_after(10), work_after(3_000)
    assert late < 1.1 * early
    assert live.snapshot().lost == is_losing * 3_110


@pytest.mark.real_time
def test_a_present_wait_leads_the_live_caption_before_an_old_loss():
    sim, (first, second, _, _), _ = cluster([1, 2, 3], controllers=1)
    shop = sim.producer(client_id="shop", acks=1)
    write(shop, 1)
    sim.isolate(first)
    write(shop, 2)
    sim.run(15_000)
    sim.heal()
    sim.run(20_000)
    write(shop, 1)
    second.pause()
    shop.send("orders", b"cake")
    sim.run(15_000)
    with sim.listen():
        view = Cluster(sim)
        view.close()
    wait, state = view.film["summary"].split(". ")
    assert wait.startswith("shop has waited 1") and "because broker 2 is paused" in wait
    assert state == "2 acknowledged records are lost."


@pytest.mark.real_time
def test_the_view_follows_a_simulator_while_it_listens_and_says_when_it_stops():
    sim, brokers, _ = cluster([1, 2, 3])
    with sim.listen():
        view = Cluster(sim)
        film = view.film
        sim.run(1_200)
        assert view.film is film  # nothing has changed, so nothing is sent
        sim.isolate(brokers[2])
        wait_until(view.text, lambda text: "Broker 3 is cut off" in text, within_s=60)
        view.close()
        sim.heal()
        sim.run(1_200)
        assert "Broker 3 is cut off" in view.text()
        view.open()
        wait_until(view.text, lambda text: "cut off" not in text, within_s=60)
    wait_until(view.text, lambda text: "no longer listens" in text, within_s=60)
    view.close()
