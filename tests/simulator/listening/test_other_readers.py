"""Real programs that keep their own offsets, that use topic ids, or that are no consumers."""

import re

import pytest

pytest.importorskip("anywidget", reason="needs the lab extra")
pytest.importorskip("confluent_kafka", reason="needs confluent-kafka")

from confluent_kafka import Consumer, TopicPartition

from minikafka import viz
from minikafka.simulator.account import account_of
from minikafka.wire.messages import offset_commit, offset_fetch
from minikafka.wire.messages.fetch import FetchRequest
from minikafka.wire.messages.find_coordinator import FindCoordinatorRequest
from minikafka.wire.messages.heartbeat import HeartbeatRequest
from minikafka.wire.messages.join_group import JoinGroupRequest, JoinGroupRequestProtocol
from minikafka.wire.messages.metadata import MetadataRequest
from minikafka.wire.messages.sync_group import SyncGroupRequest
from minikafka.wire.topics import with_partitions

from .test_listener import Wire
from .test_reads import PATIENCE_S, ask, configs, join_alone, shop, wait, words

pytestmark = pytest.mark.slow


def fetch(wire, offset):
    entry = {"fetch_offset": offset, "partition_max_bytes": 1 << 20}
    return ask(wire, with_partitions(FetchRequest, {("orders", 0): entry}), version=4)


def write(sim, count):
    with sim.producer(client_id="shop") as producer:
        for _ in range(count):
            producer.send("orders", b"tea").result()


def skipped(sim):
    """How many records the overview and `Offsets` call skipped. They must agree."""
    told = re.findall(r"skipped (\d+)", viz.Overview(sim).text())
    assert told == re.findall(r"(\d+) (?:records? )?skipped", viz.Offsets(sim).svg())[:1]
    return sum(map(int, told))


def assigned(kafka, name, group, offset):
    reader = Consumer(configs(kafka, name, **{"group.id": group, "enable.auto.commit": False}))
    reader.assign([TopicPartition("orders", 0, offset)])
    return reader


@pytest.mark.parametrize("name", ["first", "second"])
@pytest.mark.parametrize(("checkpoint", "unread"), [(3, 0), (4, 0), (6, 2)])
def test_a_reader_that_resumes_skips_only_what_nobody_has_fetched(name, checkpoint, unread):
    sim = shop()
    with sim.listen() as kafka:
        with assigned(kafka, "first", "query-1", 0) as reader:
            assert reader.poll(PATIENCE_S).offset() == 0
            reader.commit(asynchronous=False)
        write(sim, 4)
        with assigned(kafka, name, "query-2", checkpoint) as reader:
            assert reader.poll(PATIENCE_S).offset() == checkpoint
            reader.commit(asynchronous=False)
    assert skipped(sim) == unread


def test_a_reader_that_has_asked_for_its_lag_resumes_at_the_end():
    sim = shop()
    with sim.listen() as kafka:
        with Wire(kafka.bootstrap_servers, "first") as wire:
            fetch(wire, 0)
        with Consumer(configs(kafka, "second", **{"group.id": "query"})) as reader:
            assert reader.get_watermark_offsets(TopicPartition("orders", 0)) == (0, 4)
            reader.assign([TopicPartition("orders", 0, 4)])
            write(sim, 1)
            assert reader.poll(PATIENCE_S).offset() == 4
    assert not skipped(sim)


def test_a_group_that_jumps_skips_what_only_another_group_has_read():
    sim = shop()
    for group, offset, count in ("billing", 0, 1), ("audit", 0, 4), ("billing", 3, 1):
        with sim.consumer(group_id=group, max_poll_records=count) as reader:
            reader.assign([("orders", 0)])
            reader.seek(("orders", 0), offset)
            assert len(reader.poll(1_000)) == count
    assert skipped(sim) == 2


@pytest.mark.parametrize("is_committed", [False, True], ids=["latest", "commit"])
def test_a_reset_or_a_commit_skips_records_that_another_reader_has_fetched(is_committed):
    sim = shop()
    if is_committed:
        sim.admin().alter_consumer_group_offsets("billing", {("orders", 0): 4})
    with sim.listen() as kafka:
        with Wire(kafka.bootstrap_servers, "audit") as wire:
            fetch(wire, 0)
        latest = {"group.id": "billing", "auto.offset.reset": "latest"}
        with Consumer(configs(kafka, "till", **latest)) as reader:
            reader.assign([TopicPartition("orders", 0)])
            wait(sim, lambda: any(event.node == "till" for event in sim.trace.of("position")))
    assert skipped(sim) == 4


def test_executors_that_take_turns_skip_nothing():
    sim = shop()
    with sim.listen() as kafka:
        address = kafka.bootstrap_servers
        with Wire(address, "one") as one, Wire(address, "two") as two:
            for wire, offset in (one, 0), (two, 4), (one, 8), (two, 12):
                fetch(wire, offset)
                write(sim, 4)
    assert not skipped(sim)
    assert "one and two read without joining a group" in viz.Groups(sim).text()


def test_a_later_reader_does_not_undo_a_skip():
    sim = shop()
    with sim.listen() as kafka:
        for name, offset in ("till", 3), ("kcat", 0):
            with Wire(kafka.bootstrap_servers, name) as wire:
                fetch(wire, offset)
    assert skipped(sim) == 3


def test_groups_names_a_reader_beside_the_members():
    sim = shop()
    with sim.listen() as kafka:
        address = kafka.bootstrap_servers
        with Wire(address, "driver") as driver, Wire(address, "executor") as executor:
            join_alone(sim, driver)
            fetch(executor, 0)
    assert "executor reads without joining a group" in viz.Groups(sim).note
    assert "without joining" not in viz.Groups(sim, client="driver").note


def test_a_member_that_is_no_consumer_is_left_out():
    sim = shop()
    protocols = [JoinGroupRequestProtocol("v0", b"{}")]
    join = JoinGroupRequest("election", 60_000, 200, protocol_type="sr", protocols=protocols)
    with sim.listen() as kafka, Wire(kafka.bootstrap_servers, "registry") as wire:
        live = viz.Cluster(sim)
        wait(sim, lambda: not ask(wire, FindCoordinatorRequest(key="election")).error_code)
        while (joined := ask(wire, join)).error_code:
            sim.run(50)
        member = "election", joined.generation_id, joined.member_id
        assert not ask(wire, SyncGroupRequest(*member)).error_code
        assert not ask(wire, HeartbeatRequest(*member)).error_code
        assert not re.search("registry|election", words(sim))
        fetch(wire, 0)  # a registry also reads its topic, with the same client id
        wait(sim, lambda: "registry" in live.svg())
    assert not account_of(sim.trace).groups.by_name
    assert "registry reads without joining a group" in viz.Groups(sim).text()
    assert "election" not in words(sim) + viz.Cluster(sim).svg()


def topic_id(wire):
    topics = ask(wire, MetadataRequest(topics=None), version=12).topics
    return next(topic.topic_id for topic in topics if topic.name == "orders")


def test_reads_have_their_group_if_offset_fetch_has_topic_ids():
    sim = shop()
    sim.admin().alter_consumer_group_offsets("billing", {("orders", 0): 0})
    with sim.listen() as kafka, Wire(kafka.bootstrap_servers, "A") as wire:
        topic = offset_fetch.OffsetFetchRequestTopics("", topic_id(wire), [0])
        group = offset_fetch.OffsetFetchRequestGroup("billing", topics=[topic])
        ask(wire, offset_fetch.OffsetFetchRequest(groups=[group]), version=10)
        fetch(wire, 0)
    assert [row["group"] for row in sim.reads()] == ["billing"] * 4


@pytest.mark.parametrize(("offset", "is_told"), [(2, False), (3, True)])
def test_a_refused_commit_with_topic_ids_matters_only_if_it_is_new(offset, is_told):
    sim = shop()
    sim.admin().alter_consumer_group_offsets("billing", {("orders", 0): 2})
    with sim.listen() as kafka, Wire(kafka.bootstrap_servers, "A") as wire:
        entry = offset_commit.OffsetCommitRequestPartition(0, offset)
        topic = offset_commit.OffsetCommitRequestTopic("", topic_id(wire), [entry])
        commit = offset_commit.OffsetCommitRequest("billing", 1, "expelled", topics=[topic])
        assert ask(wire, commit, version=10).topics[0].partitions[0].error_code
    assert ("got the error UNKNOWN_MEMBER_ID" in viz.Overview(sim).text()) == is_told
