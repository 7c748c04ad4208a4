"""State that must survive a leader change, besides the records in an intact log."""

import pytest

import minikafka as mk
from minikafka.engine.broker.apis.k03_metadata import described
from minikafka.engine.client.waiting import finish
from minikafka.viz import picture
from minikafka.wire.errors import ErrorCode
from minikafka.wire.messages.describe_cluster import DescribeClusterRequest
from minikafka.wire.messages.produce import PartitionProduceData, ProduceRequest, TopicProduceData
from tests.engine.cluster.trusting import trusting_cluster
from tests.engine.log.helpers import batch

T0 = ("t", 0)
FILE = "t-0/00000000000000000000.log"


def cluster(**configs):
    sim = mk.Simulator(3, trace=False)
    *brokers, controller = trusting_cluster(sim, 3, 1, min_insync_replicas=2, **configs)
    sim.admin().create_topics([mk.NewTopic("t", 1, 3)])
    with sim.producer() as producer:
        for number in range(10):
            producer.send("t", b"%d" % number).result()
    return sim, brokers, controller.node.image


def logs(brokers):
    return [each.node.replicas.partition(*T0).log for each in brokers if each.alive]


@pytest.mark.slow
@pytest.mark.parametrize("ending", ["kill", "close"])
@pytest.mark.parametrize("starts", [1, 2])
@pytest.mark.parametrize(
    "damage",
    [
        lambda files: files.remove("t-0"),
        lambda files: files.remove(FILE),
        lambda files: files.replace(FILE, files.read(FILE)[:138]),  # two whole batches
        lambda files: files.replace(FILE, files.read(FILE)[:200]),
    ],
    ids=["no directory", "no segment", "stale", "torn"],
)
def test_a_damaged_replica_that_returns_first_does_not_lead(damage, starts, ending):
    sim, brokers, _ = cluster()
    sim.run(6_000)
    for broker in brokers:
        getattr(broker, ending)()
        sim.run(500)
    damage(brokers[2].files)
    for broker in [brokers[2]] * starts + brokers[:2]:
        if broker.alive:
            broker.kill()
        broker.restart()
        sim.run(200)
    sim.run(12_000)
    assert [log.log_end_offset for log in logs(brokers)] == [10, 10, 10]


def test_a_flipped_bit_is_noticed_before_the_first_checkpoint():
    sim, brokers, _ = cluster()
    for broker in brokers:
        broker.kill()
        sim.run(100)
    brokers[2].files.rot(FILE, 200)
    for broker in reversed(brokers):
        broker.restart()
        sim.run(200)
    sim.run(3_000)
    assert [log.log_end_offset for log in logs(brokers)] == [10, 10, 10]


@pytest.mark.parametrize("dead", [0, 1])
def test_records_are_deleted_on_all_live_replicas_before_the_response(dead):
    sim, brokers, image = cluster()
    for follower in image.topics["t"].partitions[0].replicas[1 : 1 + dead]:
        brokers[follower - 1].kill()
    start = sim.now
    assert sim.admin().delete_records({T0: 8}) == {T0: 8}
    assert sim.now - start < 2_000_000
    assert [log.log_start_offset for log in logs(brokers)] == [8] * (3 - dead)


@pytest.mark.slow
@pytest.mark.parametrize("replicas", [2, 3])
def test_committed_offsets_get_their_replicas_while_brokers_are_down(replicas):
    sim, brokers, image = cluster(offsets_topic_replication_factor=replicas)
    for broker in brokers[:2]:
        broker.kill()
    sim.run(500)
    sim.admin().list_consumer_group_offsets("g")
    partitions = image.topics["__consumer_offsets"].partitions.values()
    assert {len(each.replicas) for each in partitions} == {replicas}


@pytest.mark.parametrize("controllers", [0, 1])
def test_too_few_brokers_for_committed_offsets_are_logged_once(controllers):
    sim = mk.Simulator(3)
    sim.cluster(brokers=1, controllers=controllers, offsets_topic_replication_factor=3)
    with pytest.raises(mk.KafkaError):
        sim.admin(default_api_timeout_ms=2_000).list_consumer_group_offsets("g")
    assert [each.what["reason"] for each in sim.trace if each.kind == "topic_not_created"] == [
        "__consumer_offsets cannot be created, because offsets.topic.replication.factor is 3 and "
        "the number of registered brokers is 1"
    ]


def test_brokers_lead_again_after_all_disks_were_replaced_in_turn():
    sim, brokers, image = cluster()
    for broker in brokers:
        broker.close()
        broker.files = type(broker.files)(sim.hardware)
        broker.restart()
        sim.run(12_000)
    assert sorted(image.topics["t"].partitions[0].isr) == [1, 2, 3]
    assert sim.producer().send("t", b"more").result().offset == 10


def test_fenced_brokers_are_described_on_request():
    sim, brokers, _ = cluster()
    brokers[2].kill()
    sim.run(500)
    for include, fenced in (False, {}), (True, {3: True}):
        body = DescribeClusterRequest(include_fenced_brokers=include)
        listed = finish(sim.admin()._call(1, body, lambda response: response.brokers))
        assert {each.broker_id: each.is_fenced for each in listed} == {1: False, 2: False, **fenced}


def test_an_impossible_election_fails_at_once():
    sim, brokers, image = cluster()
    brokers[image.topics["t"].partitions[0].leader - 1].kill()
    sim.run(500)
    with pytest.raises(mk.KafkaError) as raised:
        sim.admin().elect_leaders()
    assert raised.value.code.name == "PREFERRED_LEADER_NOT_AVAILABLE"


def test_a_node_ends_if_it_cannot_apply_the_metadata(monkeypatch):
    sim, brokers, _ = cluster()
    monkeypatch.setattr(brokers[0].node.replicas, "update", lambda *_: 1 / 0)
    with pytest.raises(ZeroDivisionError):  # which the driver for sockets survives
        sim.admin().create_topics([mk.NewTopic("u")])
        sim.run(1_000)
    with pytest.raises(RuntimeError, match="the metadata log cannot be applied"):
        brokers[0].node.poll(sim.now + 1_000)


def test_a_repeated_move_can_be_cancelled_and_a_finished_one_leaves_the_picture():
    sim = mk.Simulator(3)
    brokers, admin = sim.cluster(brokers=2, controllers=1), sim.admin()
    admin.create_topics([mk.NewTopic("t", 1, 1)])
    old = admin.describe_topics(["t"])["t"].partitions[0].leader
    new = 3 - old
    sim.producer().send("t", b"v").result()
    sim.cut("broker-1", "broker-2")
    for replicas in [new], [new], None:
        admin.reassign_partitions({T0: replicas})
    assert brokers[2].node.image.topics["t"].partitions[0].replicas == (old,)
    sim.heal()
    admin.reassign_partitions({T0: [new]})
    sim.run(3_000)
    assert f"broker-{new}" in picture(sim)
    assert f"broker-{old}" not in picture(sim)


def test_a_partition_without_a_leader_has_an_error_in_the_metadata():
    sim, brokers, image = cluster()
    for broker in brokers:
        broker.kill()
    sim.run(500)
    (partition,) = described(image, image.topics["t"]).partitions
    assert (partition.leader_id, partition.error_code.name) == (-1, "LEADER_NOT_AVAILABLE")


@pytest.mark.parametrize("is_known", [True, False])
def test_batches_behind_a_refused_one_get_its_error_once(is_known):
    sim, brokers, image = cluster(log_message_timestamp_after_max_ms=10**15)
    leader, *followers = image.topics["t"].partitions[0].replicas
    admin = sim.admin()

    def produce(sequence):
        data = PartitionProduceData(0, batch(producer=(77, 0, sequence)))
        topic = TopicProduceData("t", image.topics["t"].topic_id, [data])
        body = ProduceRequest(acks=-1, timeout_ms=5_000, topic_data=[topic])
        response = finish(admin._call(leader, body, lambda response: response))
        return ErrorCode(response.responses[0].partition_responses[0].error_code).name

    if is_known:
        assert produce(0) == "NONE"
    for each in followers:
        brokers[each - 1].kill()
    sim.run(500)
    assert produce(1) == "NOT_ENOUGH_REPLICAS"
    brokers[followers[0] - 1].restart()
    sim.run(2_000)
    assert [produce(2), produce(3)] == ["NOT_ENOUGH_REPLICAS"] * 2
    if is_known:
        assert produce(2) == "OUT_OF_ORDER_SEQUENCE_NUMBER"
    assert [produce(1), produce(2)] == ["NONE"] * 2
