"""The live snapshots of `Cluster` follow the producers and the group members of real clients."""

from contextlib import ExitStack

import pytest
from confluent_kafka import Consumer

import minikafka as mk
from minikafka.simulator.listening.lock import exclusively
from minikafka.viz.views.cluster.live import Live

from .test_listening import NAMES, PATIENCE_MS, Stage


def cluster():
    sim = mk.Simulator(seed=7)
    sim.cluster(
        brokers=3,
        offsets_topic_num_partitions=1,
        group_initial_rebalance_delay_ms=0,
        group_consumer_heartbeat_interval_ms=500,
        group_consumer_min_heartbeat_interval_ms=500,
    )
    sim.admin().create_topics([mk.NewTopic("orders", partitions=2, replication_factor=3)])
    live = Live(sim, None, None)
    return sim, lambda: exclusively(live.snapshot)


def readers(snapshot):
    return [row.reader.name for row in snapshot.rows if row.reader and row.reader.is_active]


@pytest.mark.sample(every=3)
@pytest.mark.parametrize("client", ["confluent_kafka", "kafka_python", "java"])
def test_a_producer_and_two_members(client):
    sim, snapshot = cluster()
    with ExitStack() as stack:
        stage = Stage(sim, client, stack)
        stage.start("produce", "orders")
        stage.until(lambda: any(row.high_watermark for row in snapshot().rows))
        assert {name for row in snapshot().rows for name in row.producers} == {NAMES[client]}

        with ExitStack() as stage.stack:
            for count in 1, 2:
                stage.start("consume", "orders")
                stage.until(lambda count=count: len(set(readers(snapshot()))) == count)
            assert set(readers(snapshot())) < set(stage.kafka.clients)
            assert sim.run_until(lambda: not any(row.lag for row in snapshot().rows), PATIENCE_MS)
            owners = [(row.reader.name, row.reader.group) for row in snapshot().rows]
            assert {group for _, group in owners} == {"orders"}
        assert sim.run_until(lambda: not readers(snapshot()), PATIENCE_MS)  # they are killed
        assert [(row.reader.name, row.reader.group) for row in snapshot().rows] == owners


@pytest.mark.release
@pytest.mark.parametrize(
    "protocol",
    [{}, {"partition.assignment.strategy": "cooperative-sticky"}, {"group.protocol": "consumer"}],
    ids=["eager", "cooperative", "KIP-848"],
)
def test_members_come_and_go_and_their_lag_counts_from_the_commit(protocol):
    sim, snapshot = cluster()
    for _ in range(3):
        sim.producer().send("orders", b"tea", partition=0).result()
    members = {}

    def until_it_shows_what_the_members_have(idle):
        def agrees():
            for member in members.values():
                member.poll(0.01)
            owners = {it.partition: name for name in members for it in members[name].assignment()}
            now = snapshot()
            is_spread = len(owners) == 2 and len(set(owners.values())) == len(members) - idle
            return is_spread and readers(now) == [owners[0], owners[1]] and len(now.idle) == idle

        assert sim.run_until(agrees, PATIENCE_MS), snapshot()

    with sim.listen() as kafka, ExitStack() as stack:
        configs = {"bootstrap.servers": kafka.bootstrap_servers, "group.id": "billing", **protocol}
        configs |= {"auto.offset.reset": "earliest", "enable.auto.commit": False}
        for name, idle in ("a", 0), ("b", 0), ("c", 1):
            members[name] = stack.enter_context(Consumer(configs | {"client.id": name}))
            members[name].subscribe(["orders"])
            until_it_shows_what_the_members_have(idle)
        members.pop(snapshot().rows[0].reader.name).close()
        until_it_shows_what_the_members_have(idle=0)

        reader = members[snapshot().rows[0].reader.name]
        (place,) = reader.assignment()
        place.offset = 1
        reader.commit(offsets=[place], asynchronous=False)
        assert snapshot().rows[0].lag == 2


@pytest.mark.release
def test_a_member_that_is_killed_while_its_request_travels_is_shown_as_silent():
    sim, snapshot = cluster()
    with ExitStack() as stack:
        stage = Stage(sim, "confluent_kafka", stack)
        with ExitStack() as stage.stack:
            stage.start("consume", "orders")
            stage.until(lambda: readers(snapshot()))
            (name,) = set(readers(snapshot()))
            for broker in sim.broker_hosts():
                sim.network.set_link(name, broker, mk.Link(latency_us=3_000_000))
            sim.run(1_500)
        sim.run(5_000)
        assert [(row.reader.name, row.reader.is_active) for row in snapshot().rows] == [
            (name, False)
        ] * 2
