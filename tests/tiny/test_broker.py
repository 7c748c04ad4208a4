"""The tiny broker with each set of parts, and with bad input."""

import pytest

import minikafka as mk
from minikafka import tiny
from minikafka.node import Channel, Closed, Request
from minikafka.record.builder import BatchBuilder
from minikafka.tiny.tasks import Tasks
from minikafka.wire.messages.api_versions import ApiVersionsRequest
from minikafka.wire.messages.broker_heartbeat import BrokerHeartbeatRequest
from minikafka.wire.messages.create_topics import CreatableTopic, CreateTopicsRequest
from minikafka.wire.messages.fetch import FetchRequest
from minikafka.wire.messages.find_coordinator import FindCoordinatorRequest
from minikafka.wire.messages.join_group import JoinGroupRequest, JoinGroupRequestProtocol
from minikafka.wire.messages.metadata import MetadataRequest, MetadataRequestTopic
from minikafka.wire.messages.produce import ProduceRequest
from minikafka.wire.topics import partitions_of, with_partitions

E = mk.ErrorCode
COORDINATOR, REPLICATION, QUORUM, _ = tiny.PARTS


def started(brokers=1, parts=tiny.PARTS, **configs):
    sim = mk.Simulator(seed=7, bytes_on_wire=True)
    hosts = tiny.cluster(sim, brokers, parts, default_replication_factor=brokers, **configs)
    return sim, hosts


def ask(sim, request, broker=1):
    node, responses = Tasks("asker"), []

    async def task():
        responses.append(await node.ask(f"broker-{broker}:9092", request, 60_000))

    node.spawn(task())
    sim.host(node).wait(lambda: bool(responses), 60_000)
    return responses[0]


def write(sim, *values):
    producer = tiny.Producer(sim, sim.address(), "t")
    for value in values:
        producer.send(value)
    producer.close()


def read(sim, **configs):
    consumer = tiny.Consumer(sim, sim.address(), "t", auto_offset_reset="earliest", **configs)
    values = [record.value for records in consumer.poll(20_000).values() for record in records]
    assert not configs or not values or consumer.commit()
    consumer.close()
    return values


def batch(count=1, **fields):
    builder = BatchBuilder(**fields)
    for _ in range(count):
        builder.append(0, None, b"tea")
    return builder.build()


def produce(sim, records, topic="t", timeout_ms=1_000):
    data = {(topic, 0): {"records": records}}
    request = with_partitions(ProduceRequest, data, acks=-1, timeout_ms=timeout_ms)
    result = partitions_of(ask(sim, request))[topic, 0]
    return E(result.error_code) if result.error_code else result.base_offset


def test_the_broker_works_without_any_part():
    sim, (host,) = started(parts=())
    write(sim, b"a")
    host.crash()
    host.restart()
    write(sim, b"b")
    assert read(sim) == [b"a", b"b"]
    assert {each.api_key for each in ask(sim, ApiVersionsRequest()).api_keys} == {
        0,
        1,
        2,
        3,
        18,
        19,
        22,
    }


def test_a_group_resumes_without_replication():
    sim, (host,) = started(parts=[COORDINATOR])
    write(sim, b"a")
    assert read(sim, group_id="g") == [b"a"]
    host.crash()
    host.restart()
    write(sim, b"b")
    assert read(sim, group_id="g") == [b"b"]


@pytest.mark.parametrize("parts", [[REPLICATION], [REPLICATION, QUORUM]], ids=["fixed", "raft"])
def test_a_follower_leaves_and_rejoins_the_isr_without_failover(parts):
    sim, hosts = started(3, parts, replica_lag_time_max_ms=1_000)
    write(sim, b"a")
    hosts[2].kill()
    write(sim, b"b")
    assert hosts[0].node.topics["t"][0].isr == [1, 2]
    hosts[2].restart()
    sim.run(5_000)
    assert hosts[0].node.topics["t"][0].isr == [1, 2, 3]
    assert len({host.files.read(f"t-0/{0:020}.log") for host in hosts}) == 1


def test_a_silent_leader_is_replaced_after_the_session_timeout():
    sim, hosts = started(3)
    write(sim, b"a")
    hosts[0].pause()
    sim.run(6_000)
    assert hosts[1].node.topics["t"][0].leader == 1
    sim.run(7_000)
    state = hosts[1].node.topics["t"][0]
    assert (state.leader, state.isr, state.leader_epoch) == (2, [2, 3], 1)


def test_a_leader_that_is_cut_off_sends_its_clients_away():
    sim, hosts = started(3)
    write(sim, b"a")
    consumer = tiny.Consumer(sim, sim.address(), "t", auto_offset_reset="earliest")
    assert consumer.poll(5_000)[0][0].value == b"a"
    for other in hosts[1:]:
        sim.cut("broker-1", other.name)
    sim.run(15_000)
    for offset in range(1, 20):
        write(sim, b"b")
        consumer.is_stale = True  # so it asks some broker for the leader
        assert [record.offset for record in consumer.poll(20_000)[0]] == [offset]


def test_a_fenced_follower_does_not_join_the_isr_again_and_again():
    sim, hosts = started(3, num_partitions=3)
    write(sim, b"a")
    controller = next(host for host in hosts if host.node.metadata.is_leader)
    sim.cut(controller.name, next(host.name for host in hosts if host is not controller))
    sim.run(15_000)
    end_offset = controller.node.metadata.log.end_offset
    sim.run(15_000)
    assert controller.node.metadata.log.end_offset == end_offset


def test_the_latest_offset_does_not_go_back_after_a_restart():
    sim, hosts = started(3)
    write(sim, b"a")
    follower = next(host for host in hosts[1:] if not host.node.metadata.is_leader)
    sim.network.set_link(follower.name, "broker-1", mk.Link(latency_us=900_000))
    hosts[0].kill()
    hosts[0].restart()
    consumer = tiny.Consumer(sim, sim.address(), "t")
    assert consumer.poll(20_000) == {} and consumer.positions == {0: 1}


def test_a_heartbeat_of_a_stranger_harms_no_later_controller():
    sim, hosts = started(3)
    controller = next(host for host in hosts if host.node.metadata.is_leader)
    ask(sim, BrokerHeartbeatRequest(4, 1), controller.node_id)
    controller.kill()
    write(sim, b"a")
    assert read(sim) == [b"a"]


def test_a_replica_outside_the_isr_is_not_elected():
    sim, hosts = started(3)
    sim.admin().create_topics([mk.NewTopic("t", 1, 2)])
    hosts[1].kill()
    write(sim, b"a")
    hosts[0].kill()
    hosts[1].restart()
    sim.run(30_000)
    assert hosts[1].node.topics["t"][0].leader == -1
    hosts[0].restart()
    assert read(sim) == [b"a"]


def test_nothing_is_written_below_min_insync_replicas():
    sim, hosts = started(3, min_insync_replicas=2)
    sim.admin().create_topics([mk.NewTopic("t", 1, 2)])
    hosts[1].kill()
    sim.run(15_000)
    assert produce(sim, batch()) is E.NOT_ENOUGH_REPLICAS
    sim.producer(enable_idempotence=False, request_timeout_ms=2_000).send("t", b"once")
    sim.run(7_000)
    hosts[1].restart()
    sim.run(5_000)
    assert read(sim) == [b"once"]


def test_a_failed_write_without_acks_closes_its_connection():
    sim, _ = started()
    write(sim, b"a")
    client, arrived = Tasks("client"), []
    request = with_partitions(ProduceRequest, {("t", 9): {"records": batch()}}, acks=0)
    client.outbox.append(Request(Channel("client", "broker-1:9092"), request, 9, 1, "client"))
    client.receive = lambda now, message: arrived.append(type(message))
    sim.host(client)
    sim.run(100)
    assert arrived[-1] is Closed


def test_a_longer_batch_is_no_retry():
    sim, _ = started()
    write(sim, b"a")
    numbers = {"producer_id": 5, "producer_epoch": 1, "base_sequence": 0}
    assert [produce(sim, batch(**numbers)), produce(sim, batch())] == [1, 2]
    assert produce(sim, batch(2, **numbers)) is E.OUT_OF_ORDER_SEQUENCE_NUMBER


def test_a_refused_value_does_not_block_its_partition():
    sim, _ = started()
    producer = tiny.Producer(sim, sim.address(), "t")
    with pytest.raises(TypeError):
        producer.send("tea")
    producer.flush()
    producer.send(b"tea")
    producer.close()
    assert read(sim) == [b"tea"]


def test_a_member_is_not_expelled_for_the_time_that_it_waited():
    sim, _ = started()
    ask(sim, FindCoordinatorRequest("g"))
    offers = [JoinGroupRequestProtocol("range", b"")]
    ask(sim, JoinGroupRequest("g", 50_000, 30_000, protocols=offers))  # it never joins again
    assert ask(sim, JoinGroupRequest("g", 10_000, 30_000, protocols=offers)).generation_id == 2


def test_the_topic_of_the_offsets_is_internal():
    sim, _ = started()
    write(sim, b"a")
    read(sim, group_id="g")
    topics = {it.name: it.is_internal for it in ask(sim, MetadataRequest(None)).topics}
    assert topics == {"t": False, "__consumer_offsets": True}


def test_a_retry_is_recognized_after_a_restart():
    sim, (host,) = started()
    write(sim, b"a")
    first, third = (batch(producer_id=5, producer_epoch=1, base_sequence=n) for n in (0, 2))
    assert produce(sim, first) == 1
    host.crash()
    host.restart()
    sim.run(2_000)
    assert [produce(sim, first), produce(sim, third)] == [1, E.OUT_OF_ORDER_SEQUENCE_NUMBER]


@pytest.mark.parametrize(
    ("records", "error"),
    [
        (batch()[:-2] + b"!\0", E.CORRUPT_MESSAGE),
        (batch()[:-1], E.CORRUPT_MESSAGE),
        (b"", E.CORRUPT_MESSAGE),
        (None, E.CORRUPT_MESSAGE),
        (batch() * 2, E.INVALID_RECORD),
        (batch(control=True), E.INVALID_RECORD),
        (batch(transactional=True), E.INVALID_RECORD),
    ],
    ids=["crc", "short", "empty", "null", "two", "control", "transactional"],
)
def test_a_bad_batch_is_refused(records, error):
    sim, _ = started()
    write(sim, b"a")
    assert [produce(sim, records), produce(sim, batch())] == [error, 1]


@pytest.mark.parametrize("topic", ["__cluster_metadata", "__consumer_offsets"])
def test_a_client_cannot_write_to_an_internal_log(topic):
    assert produce(started()[0], batch(), topic) is E.INVALID_TOPIC_EXCEPTION


@pytest.mark.parametrize("parts", [(), tiny.PARTS], ids=["alone", "whole"])
@pytest.mark.parametrize("name", ["../x", "..", "", "a b", "a" * 250, "둘"])
def test_a_bad_name_is_refused(name, parts):
    sim, (host,) = started(parts=parts)
    created = ask(sim, CreateTopicsRequest([CreatableTopic(name, 1, 1)]))
    asked = [MetadataRequestTopic(name=name)]
    described = [ask(sim, MetadataRequest(asked, may_create)) for may_create in (True, False)]
    errors = [each.topics[0].error_code for each in (created, *described)]
    assert errors == [E.INVALID_TOPIC_EXCEPTION] * 3
    assert produce(sim, batch(), name) is E.UNKNOWN_TOPIC_OR_PARTITION
    assert host.files.list() == ["__cluster_metadata-0"]


@pytest.mark.parametrize(
    ("topic", "error"),
    [
        (mk.NewTopic("t"), E.TOPIC_ALREADY_EXISTS),
        (mk.NewTopic("__consumer_offsets"), E.INVALID_REQUEST),
        (mk.NewTopic("u", 101), E.INVALID_PARTITIONS),
        (mk.NewTopic("u", 1, 2), E.INVALID_REPLICATION_FACTOR),
        (mk.NewTopic("u", configs={"retention.ms": "1"}), E.INVALID_REQUEST),
    ],
)
def test_a_topic_that_cannot_be_is_refused(topic, error):
    sim, _ = started()
    write(sim, b"a")
    with pytest.raises(mk.KafkaError, match=error.name):
        sim.admin().create_topics([topic])


def test_the_largest_topic_can_be_created():
    sim, hosts = started(3)
    sim.admin().create_topics([mk.NewTopic("a" * 249, 100, 3)])
    sim.run(1_000)
    assert [len(host.node.partitions) for host in hosts] == [101] * 3


def test_a_fetch_waits_for_its_bytes_or_its_time():
    sim, _ = started()
    write(sim, b"a")

    def fetch(offset, **options):
        asked, began = {("t", 0): {"fetch_offset": offset, "partition_max_bytes": 999}}, sim.now
        request = with_partitions(FetchRequest, asked, max_wait_ms=500, **options)
        result = partitions_of(ask(sim, request))["t", 0]
        return result.error_code, bool(result.records), round((sim.now - began) / 100_000)

    assert fetch(0, min_bytes=1) == (E.NONE, True, 0)
    assert fetch(0, min_bytes=999) == (E.NONE, True, 5)
    assert fetch(1, min_bytes=1) == (E.NONE, False, 5)
    assert fetch(2, min_bytes=1) == (E.OFFSET_OUT_OF_RANGE, False, 0)
    sim.call_later(200, lambda: write(sim, b"b"))
    assert fetch(1, min_bytes=1) == (E.NONE, True, 2)


def test_a_learner_can_replace_any_function(monkeypatch):
    monkeypatch.setattr("minikafka.tiny.broker.Partition.find_duplicate", lambda self, new: None)
    sim, _ = started()
    write(sim, b"a")
    again = batch(producer_id=5, producer_epoch=1, base_sequence=0)
    assert [produce(sim, again), produce(sim, again)] == [1, 2]


def test_a_new_topic_gets_a_live_leader_also_if_watch_decides_nothing():
    """A learner's `watch` may call `decide` only when a broker has fallen silent."""
    sim, hosts = started(3)
    sim.run(1_000)
    hosts[0].kill()
    sim.run(20_000)
    for host in hosts[1:]:
        (watch,) = (task for task in host.node.waiting if task.__qualname__ == "Failover.watch")
        del host.node.waiting[watch]
    write(sim, b"a")
    assert read(sim) == [b"a"]
