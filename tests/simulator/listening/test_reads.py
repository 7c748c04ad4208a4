"""Of a real consumer, the tables and the pictures say only what the wire shows."""

import json
import re
import subprocess
import sys
from contextlib import contextmanager
from xml.etree import ElementTree

import pytest

pytest.importorskip("anywidget", reason="needs the lab extra")
pytest.importorskip("confluent_kafka", reason="needs confluent-kafka")

from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import AdminClient

import minikafka as mk
from minikafka import viz
from minikafka.simulator.account import account_of
from minikafka.viz.views.overview.widget import Overview
from minikafka.wire.messages.consumer_protocol import (
    ConsumerProtocolAssignment,
    ConsumerProtocolSubscription,
    TopicPartitions,
    pack,
)
from minikafka.wire.messages.find_coordinator import FindCoordinatorRequest
from minikafka.wire.messages.join_group import JoinGroupRequest, JoinGroupRequestProtocol
from minikafka.wire.messages.leave_group import LeaveGroupRequest, MemberIdentity
from minikafka.wire.messages.offset_commit import OffsetCommitRequest
from minikafka.wire.messages.sync_group import SyncGroupRequest, SyncGroupRequestAssignment
from minikafka.wire.topics import with_partitions
from tests.simulator.listening.test_listener import Wire

pytestmark = pytest.mark.slow

PATIENCE_S = 60
ORDERS = [b"tea", b"cake", b"soup", b"pie"]
GUESSES = re.compile(
    r"killed|stopped|\bdead\b|died|read twice|read again|\bread \d|no answer|error"
)
CLASSIC = {"heartbeat.interval.ms": 100}
KIP_848 = {"group.protocol": "consumer"}
MEMBER = """
import json, sys
from confluent_kafka import Consumer
consumer = Consumer(json.loads(sys.argv[1]))
consumer.subscribe(["orders"])
while True:
    consumer.poll(0.05)
"""


def shop(partitions=1, orders=ORDERS):
    sim = mk.Simulator(seed=1)
    sim.broker(
        group_initial_rebalance_delay_ms=0,
        group_min_session_timeout_ms=100,
        group_consumer_session_timeout_ms=3_000,
        group_consumer_min_session_timeout_ms=100,
        group_consumer_heartbeat_interval_ms=100,
        group_consumer_min_heartbeat_interval_ms=100,
    )
    sim.admin().create_topics([mk.NewTopic("orders", partitions)])
    with sim.producer(client_id="shop") as producer:
        for number, order in enumerate(orders):
            producer.send("orders", order, partition=number % partitions)
    return sim


def configs(kafka, name, **others):
    return {
        "bootstrap.servers": kafka.bootstrap_servers,
        "client.id": name,
        "log_level": 0,
    } | others


def member(kafka, name, others=CLASSIC):
    usual = {"group.id": "billing", "auto.offset.reset": "earliest", "fetch.wait.max.ms": 50}
    return configs(kafka, name, **usual | others)


@contextmanager
def process(settings):
    """A member that is killed at the end of the block."""
    with subprocess.Popen([sys.executable, "-c", MEMBER, json.dumps(settings)]) as child:
        try:
            yield
        finally:
            child.kill()


def wait(sim, done, *consumers):
    for _ in range(PATIENCE_S * 20):
        if done():
            return
        for consumer in consumers:
            consumer.poll(0)
        sim.run(50)
    raise TimeoutError


def owners(sim):
    account = account_of(sim.trace)
    group = account.groups.by_name.get("billing")
    return sorted(group.readers_at(account.last).values()) if group else []


def has_hung_up(sim):
    """Whether the latest thing that any real client has done was to disconnect."""
    account = account_of(sim.trace)
    own = [at for at, event in enumerate(account.events) if event.node in account.outside]
    return own[-1] in account.hang_ups


def words(sim):
    """All that the four pictures say and draw."""
    views = [view(sim) for view in (Overview, viz.Offsets, viz.Groups, viz.Fetching)]
    drawn = [text for view in views for text in ElementTree.fromstring(view.svg()).itertext()]
    return " ".join([*drawn, *(view.text() for view in views)])


@pytest.mark.sample(every=2)
@pytest.mark.parametrize("protocol", [CLASSIC, KIP_848], ids=["classic", "consumer"])
def test_a_killed_member_has_disconnected_and_a_closed_one_has_left(protocol):
    sim = shop(partitions=2)
    session = {"session.timeout.ms": 2_000} if protocol is CLASSIC else {}
    with sim.listen() as kafka, Consumer(member(kafka, "A", protocol)) as first:
        first.subscribe(["orders"])
        with process(member(kafka, "B", protocol | session)):
            wait(sim, lambda: owners(sim) == ["A", "B"], first)
        wait(sim, lambda: owners(sim) == ["A", "A"], first)
        killed_ms = sim.now / 1_000
        with Consumer(member(kafka, "C", protocol)) as third:
            third.subscribe(["orders"])
            wait(sim, lambda: owners(sim) == ["A", "C"] and third.assignment(), first, third)
        wait(sim, lambda: owners(sim) == ["A", "A"], first)
    killed = viz.Groups(sim, until_ms=killed_ms)
    assert "B disconnected without leaving the group. The group removed it" in killed.text()
    assert re.search(r"Partition \d had no reader for", killed.text())
    assert ("session.timeout.ms = 2 s" in killed.settings) == bool(session)
    assert re.search(r"C left, and told the group\..* had no reader for", viz.Groups(sim).text())
    assert "B disconnected" in Overview(sim).svg()
    assert "B disconnected" in viz.GroupView(sim).svg()
    assert not GUESSES.search(words(sim) + viz.GroupView(sim).svg())


def test_the_end_of_the_listener_accuses_nobody():
    sim = shop()
    with sim.listen() as kafka, process(member(kafka, "A")):
        wait(sim, lambda: len(sim.reads()) == 4)
        kafka.close()
    assert "A fetches 4 next" in words(sim)
    sim.run(100_000)
    assert "listener closed" in words(sim)
    assert not re.search("disconnected|timed out|removed|no reader", words(sim))
    assert not GUESSES.search(words(sim))
    rows = {(row["consumer"], row["group"], row["read_ms"]) for row in sim.reads()}
    assert rows == {("A", "billing", None)}


def test_our_own_consumer_takes_over_from_a_real_one():
    sim = shop()
    own = sim.consumer(group_id="billing", client_id="own", auto_offset_reset="earliest")
    settings = CLASSIC | {"enable.auto.commit": False, "session.timeout.ms": 6_000}
    with sim.listen() as kafka, process(member(kafka, "A", settings)):
        wait(sim, lambda: len(sim.reads()) == 4)
        kafka.close()
    own.subscribe(["orders"])
    assert own.poll(20_000)
    assert "The listener closed the connections of A." in viz.Groups(sim).text()
    assert not re.search("again|twice|disconnected", words(sim))


def test_a_later_consumer_with_another_group_gets_another_name():
    sim = shop()
    with sim.listen() as kafka:
        for group, count in ("billing", 1), ("audit", 3):
            with Consumer(member(kafka, "tool", CLASSIC | {"group.id": group})) as consumer:
                consumer.subscribe(["orders"])
                assert len(consumer.consume(count, PATIENCE_S)) == count
            wait(sim, lambda: has_hung_up(sim))
    readers = [(row["consumer"], row["group"]) for row in sim.reads()]
    assert readers == [("tool", "billing")] * 4 + [("tool#2", "audit")] * 4
    assert re.search(r"billing .* lag 3\n.*audit .* lag 1", viz.picture(sim))
    assert {curve["name"] for curve in Overview(sim).scene["curves"]} == {"billing", "audit"}
    assert "tool#2 (group audit) left its group" in words(sim)
    assert not GUESSES.search(words(sim))


def test_a_consumer_that_seeks_has_only_fetched_and_its_name_stays_text():
    sim = shop()
    name = '<b>"주문" & ' + "x" * 80
    with sim.listen() as kafka:
        with Consumer(member(kafka, name, {"enable.auto.commit": False})) as consumer:
            consumer.assign([TopicPartition("orders", 0, 0)])
            assert len(consumer.consume(4, PATIENCE_S)) == 4
            consumer.seek(TopicPartition("orders", 0, 2))
            assert len(consumer.consume(2, PATIENCE_S)) == 2
        wait(sim, lambda: has_hung_up(sim))
    assert [row["offset"] for row in sim.reads()] == [0, 1, 2, 3, 2, 3]
    assert '<b>"주문" & xxxx…xxxxxxxxxx fetched 4 records' in viz.Offsets(sim, client=name).text()
    assert "disconnected" in words(sim)
    assert name not in words(sim)
    assert not GUESSES.search(words(sim))


def test_read_committed_gets_no_aborted_record_and_waits_for_an_open_transaction():
    sim = shop(orders=[])
    with sim.listen() as kafka, Consumer(member(kafka, "A")) as consumer:
        till = Producer(configs(kafka, "till", **{"transactional.id": "till"}))
        till.init_transactions(PATIENCE_S)
        ends = till.abort_transaction, till.commit_transaction, till.flush
        for order, end in zip(ORDERS, ends, strict=False):
            till.begin_transaction()
            till.produce("orders", order)
            till.flush(PATIENCE_S)
            end(PATIENCE_S)
        consumer.subscribe(["orders"])
        wait(sim, lambda: "A waits for the transaction" in viz.Offsets(sim).text(), consumer)
        assert [row["value"] for row in sim.reads()] == [b"cake"]


def test_a_client_that_asks_for_metadata_is_no_reader():
    sim = shop(orders=[])
    with sim.listen() as kafka:
        admin = AdminClient(configs(kafka, "admin"))
        assert "orders" in admin.list_topics(timeout=PATIENCE_S).topics
        sim.admin().delete_topics(["orders"])
    assert not sim.reads()
    assert not re.search("admin|poll", words(sim))


def ask(wire, request, version=1):
    wire.send(request, version)
    return wire.receive()


def join_alone(sim, wire, assignor="range"):
    """Join without a member id, and take the only partition. Returns the new id."""
    wait(sim, lambda: not ask(wire, FindCoordinatorRequest(key="billing")).error_code)
    protocol = JoinGroupRequestProtocol(assignor, pack(ConsumerProtocolSubscription(["orders"])))
    join = JoinGroupRequest("billing", 60_000, 200, protocol_type="consumer", protocols=[protocol])
    while (joined := ask(wire, join)).error_code:
        sim.run(50)
    share = pack(ConsumerProtocolAssignment([TopicPartitions("orders", [0])]))
    shares = [SyncGroupRequestAssignment(joined.member_id, share)]
    sync = SyncGroupRequest("billing", joined.generation_id, joined.member_id, assignments=shares)
    assert not ask(wire, sync).error_code
    return joined.member_id


@pytest.mark.parametrize("assignor", ["range", "cooperative-sticky"])
def test_a_member_that_joins_without_its_id_has_given_up_its_partitions_and_can_leave(assignor):
    sim = shop()
    with sim.listen() as kafka, Wire(kafka.bootstrap_servers, "A") as wire:
        join_alone(sim, wire, assignor)
        ask(wire, LeaveGroupRequest("billing", join_alone(sim, wire, assignor)))
    view = viz.Groups(sim)
    assert view.text().startswith(
        "A asked to join again as a new member. Partition 0 had no reader"
    )
    assert "In the end, A left, and told the group." in view.text()
    assert [span["who"] for span in view.film["times"]["lanes"][0]] == ["A", "", "A", ""]
    assert "disconnected" not in words(sim)
    assert view.text() in viz.GroupView(sim).text()


def test_the_summary_of_several_rebalances_agrees_with_itself_and_with_the_legend():
    sim = shop()
    with sim.listen() as kafka:
        with Wire(kafka.bootstrap_servers, "A") as wire:
            join_alone(sim, wire)
            ask(wire, LeaveGroupRequest("billing", join_alone(sim, wire)))
        with Wire(kafka.bootstrap_servers, "B") as wire:
            ask(wire, LeaveGroupRequest("billing", join_alone(sim, wire)))
    sim.run(100_000)
    text = viz.Groups(sim).text()
    assert re.match(r"A asked .* no reader for .* Later, A left.* no reader for .* B got", text)
    assert "changed hands" not in text
    assert "The longest time without a reader was" in text


def fetch_twice(commits=False, **changes):
    """A gets all records and closes. Then it starts again, from the beginning of the log."""
    sim = shop()
    with sim.listen() as kafka:
        for settings in {}, changes:
            settings = CLASSIC | {"enable.auto.commit": False} | settings
            with Consumer(member(kafka, "A", settings)) as consumer:
                first = [TopicPartition("orders", 0, 0)]
                consumer.subscribe(
                    ["orders"], on_assign=lambda it, _, first=first: it.assign(first)
                )
                assert len(consumer.consume(4, PATIENCE_S)) == 4
                if commits:
                    consumer.commit(offsets=[TopicPartition("orders", 0, 3)], asynchronous=False)
            wait(sim, lambda: has_hung_up(sim))
    return sim


@pytest.mark.parametrize(("commits", "count"), [(False, "4"), (True, "1")])
def test_a_later_member_fetches_the_uncommitted_records_again(commits, count):
    sim = fetch_twice(commits)
    assert f"A later member fetched {count} uncommitted record" in viz.Groups(sim).text()
    assert "may not have read" in viz.Groups(sim).text()
    assert not GUESSES.search(words(sim))
    view = viz.Fetching(sim)
    assert view.scene["total"]["reasons"]["bytes"] == 2
    assert "Left out" not in view.text()


def test_fetching_says_how_to_see_a_start_with_other_settings():
    sim = fetch_twice(**{"fetch.wait.max.ms": 70})
    since = re.search(r"with other settings, from (\d+) ms on", viz.Fetching(sim).text())
    assert "other consumer" not in viz.Fetching(sim).text()
    assert "fetch.max.wait.ms = 70" in viz.Fetching(sim, since_ms=int(since[1])).settings


def test_a_leave_is_told_although_the_group_still_waits_for_a_killed_member():
    sim = shop(partitions=2)
    with sim.listen() as kafka, Consumer(member(kafka, "A")) as first:
        first.subscribe(["orders"])
        with process(member(kafka, "B")):
            wait(sim, lambda: owners(sim) == ["A", "B"], first)
        wait(sim, lambda: owners(sim) == ["A"], first)
    assert re.search("B disconnected .* In the end, A left", viz.Groups(sim).text())


@pytest.mark.parametrize("reason", ["static", "<b>{0} was & " + "x" * 500], ids=["short", "long"])
def test_groups_quotes_the_reason_for_a_leave_as_text(reason):
    sim = shop()
    with sim.listen() as kafka, Wire(kafka.bootstrap_servers, "A") as wire:
        leaver = MemberIdentity(join_alone(sim, wire), reason=reason)
        ask(wire, LeaveGroupRequest("billing", members=[leaver]), version=5)
    text = viz.Groups(sim).text()
    assert text.count(f"A left, and told the group. A gave the reason “{reason[:99]}") == 1
    assert "x" * 100 not in words(sim)


def test_later_leaves_do_not_hide_an_earlier_reason():
    sim = shop()
    with sim.listen() as kafka:
        for name, reason in zip("AABC", ["too slow", *["closed"] * 3], strict=True):
            with Wire(kafka.bootstrap_servers, name) as wire:
                leaver = MemberIdentity(join_alone(sim, wire), reason=reason)
                ask(wire, LeaveGroupRequest("billing", members=[leaver]), version=5)
            sim.run(100)
    assert viz.Groups(sim).text().count("reason “too slow”.") == 1


def test_a_group_without_visible_fetches_has_missed_nothing():
    sim = shop()
    with sim.listen() as kafka, Wire(kafka.bootstrap_servers, "A") as wire:
        commit = with_partitions(
            OffsetCommitRequest,
            {("orders", 0): {"committed_offset": 4}},
            group_id="billing",
            generation_id_or_member_epoch=1,
            member_id=join_alone(sim, wire),
        )
        assert not ask(wire, commit, version=2).topics[0].partitions[0].error_code
    assert not re.search("missed|skipped", words(sim))


@pytest.mark.release
def test_each_picture_says_that_a_group_has_no_coordinator():
    sim = mk.Simulator(seed=7)
    brokers = sim.cluster(brokers=3, offsets_topic_replication_factor=1)
    sim.admin().create_topics([mk.NewTopic("orders", replicas=[[1, 2, 3]])])
    find = FindCoordinatorRequest(key="billing")
    with sim.listen() as kafka:
        with Wire(kafka.bootstrap_servers, "A") as wire:
            wait(sim, lambda: not ask(wire, find).error_code)
            brokers[ask(wire, find).node_id - 1].kill()
        with Wire(kafka.bootstrap_servers, "A") as wire:
            wait(sim, lambda: ask(wire, find).error_code)
    said = "A sent FindCoordinator for group billing, and got the error COORDINATOR_NOT_AVAILABLE."
    for view in Overview, viz.Offsets, viz.Groups, viz.Fetching:
        assert view(sim).text().count(said) == 1


@pytest.mark.parametrize("partition", [None, 0, 1], ids=["commit", "record", "new partition"])
def test_one_producer_of_a_node_fences_the_other(partition):
    sim = shop(partitions=2, orders=[])
    with sim.listen() as kafka:
        settings = configs(kafka, "till", **{"transactional.id": "till"})
        old = Producer(settings)
        new = Producer(settings)
        for till in old, new:
            till.init_transactions(PATIENCE_S)
            till.begin_transaction()
            till.produce("orders", b"tea", partition=0)
            till.flush(PATIENCE_S)
        assert "error" not in Overview(sim).text()
        if partition is not None:
            old.produce("orders", b"cake", partition=partition)
        with pytest.raises((KafkaException, SystemError)):
            old.commit_transaction(PATIENCE_S)
        new.produce("orders", b"cake", partition=partition or 0)
        new.commit_transaction(PATIENCE_S)
    assert re.match("till .*the error (PRODUCER_FENCED|INVALID_PRODUCER_E)", Overview(sim).text())
    fates = [row["fate"] for row in sim.records() if not row["error"]]
    assert fates == ["aborted", "stored", "stored"]


def test_two_members_of_one_program_have_their_own_partitions_and_share_a_cut():
    sim = shop(partitions=2)

    def readers():
        partitions = account_of(sim.trace).history.partitions
        return sorted(who for number in (0, 1) for who in partitions["orders", number].positions)

    with sim.listen() as kafka:
        with Consumer(member(kafka, "A")) as first, Consumer(member(kafka, "A")) as second:
            first.subscribe(["orders"])
            second.subscribe(["orders"])
            wait(sim, lambda: owners(sim) == ["A", "A#2"], first, second)
            wait(sim, lambda: len({*readers()}) == 2, first, second)
            sim.cut("A#2", "broker-1")
            sim.run(20)
            text = viz.Offsets(sim).text()
            assert owners(sim) == ["A", "A#2"]
            sim.heal()
        assert "error" not in words(sim)
    assert "A#2 waits for broker-1, from which it is cut off." in text
    assert {event.node for event in sim.trace.of("cut")} == {"A", "broker-1"}


def test_a_closed_consumer_does_not_wait_although_its_node_is_still_connected():
    sim = shop()
    with sim.listen() as kafka, Wire(kafka.bootstrap_servers, "A") as wire:
        assert wire.works()
        with Consumer(member(kafka, "A", {"enable.auto.commit": False})) as consumer:
            consumer.assign([TopicPartition("orders", 0, 0)])
            assert len(consumer.consume(4, PATIENCE_S)) == 4
        sim.run(500)
        sim.cut("A", "broker-1")
        assert "A waits" not in words(sim)
