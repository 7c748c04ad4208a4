"""What the clients report after a fault, and the harm that their retries do, agree with Java's."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress
from statistics import median

import pytest

import minikafka as mk
from minikafka.simulator.machine import SimulatedBroker

T0 = mk.TopicPartition("t", 0)
PROTOCOLS = pytest.mark.parametrize("protocol", ["classic", "consumer"])
SILENCES = pytest.mark.parametrize("fault", ["kill", "crash", "pause"])


@pytest.fixture
def sim() -> mk.Simulator:
    sim = mk.Simulator(seed=1)
    sim.broker(group_initial_rebalance_delay_ms=0, offsets_topic_num_partitions=1)
    sim.producer().send("t", b"first").result()
    return sim


def member(sim: mk.Simulator, **configs: object) -> mk.Consumer:
    consumer = sim.consumer(group_id="g", auto_offset_reset="earliest", **configs)
    consumer.subscribe("t")
    assert consumer.poll(10_000)
    return consumer


# --- a fenced static member ---
@pytest.mark.parametrize("learns_from", ["heartbeat", "commit"])
def test_a_fenced_member_ends_the_loop_of_the_manual(sim: mk.Simulator, learns_from: str) -> None:
    old = member(sim, group_instance_id="one", enable_auto_commit=False)
    member(sim, group_instance_id="one", enable_auto_commit=False)
    if learns_from == "heartbeat":
        sim.run(4_000)
    for call in old.commit, old.poll, old.commit, old.poll:
        with pytest.raises(mk.FencedInstanceId), suppress(mk.CommitFailed, mk.RebalanceInProgress):
            call()


def test_the_commits_that_wait_behind_a_fenced_one_are_fenced_too(sim: mk.Simulator) -> None:
    old = member(sim, group_instance_id="one", enable_auto_commit=False)
    member(sim, group_instance_id="one", enable_auto_commit=False)
    errors: list[object] = []
    for _ in range(3):
        old.commit_async(callback=lambda offsets, error: errors.append(type(error)))
    old.close()
    assert errors == [mk.FencedInstanceId] * 3


def test_a_member_of_the_consumer_protocol_is_fenced_when_it_returns_too_late(
    sim: mk.Simulator,
) -> None:
    configs = {"group_protocol": "consumer", "group_instance_id": "one"}
    old = member(sim, **configs, enable_auto_commit=False)
    old.host.pause()
    sim.run(50_000)  # its session expires, which releases the id
    member(sim, **configs)
    old.host.resume()
    for call in lambda: old.poll(10_000), old.commit, old.poll:
        with pytest.raises(mk.FencedInstanceId):
            call()


# --- close ---
@PROTOCOLS
@SILENCES
def test_close_waits_no_longer_than_the_request_timeout(
    sim: mk.Simulator, protocol: str, fault: str
) -> None:
    consumer = member(sim, group_protocol=protocol, request_timeout_ms=4_000)
    getattr(sim.broker_hosts()[0], fault)()
    began = sim.now
    consumer.close()
    assert (sim.now - began) / 1_000 == pytest.approx(4_000, abs=1)


def test_the_end_of_a_program_waits_no_longer_either(sim: mk.Simulator) -> None:
    async def reader(app: mk.App) -> None:
        consumer = app.consumer(group_id="g", auto_offset_reset="earliest", request_timeout_ms=900)
        consumer.subscribe("t")
        assert await consumer.poll(10_000)
        await app.sleep(1_000)

    process = sim.process(reader)
    sim.run(900)
    sim.broker_hosts()[0].kill()
    sim.run(2_000)
    assert not process.alive and process.error is None


# --- timeouts ---
@SILENCES
@pytest.mark.parametrize("timeout_ms", [1_000, 8_000])
def test_every_timeout_names_the_broker(sim: mk.Simulator, fault: str, timeout_ms: int) -> None:
    limits = {"max_block_ms": timeout_ms, "request_timeout_ms": 5_000}
    producer = sim.producer(**limits, delivery_timeout_ms=6_000, metadata_recovery_strategy="none")
    clerk = sim.producer(**limits, transactional_id="clerk")
    consumer = member(sim, default_api_timeout_ms=timeout_ms)
    admin = sim.admin(default_api_timeout_ms=timeout_ms, request_timeout_ms=timeout_ms)
    producer.send("t", b"").result()
    admin.list_topics()
    getattr(sim.broker_hosts()[0], fault)()
    future = producer.send("t", b"")
    calls: list[Callable[[], object]] = [
        lambda: future.result(500),
        lambda: producer.flush(500),
        future.result,
        lambda: producer.send("other", b""),
        clerk.init_transactions,
        consumer.commit,
        lambda: consumer.committed([T0]),
        lambda: consumer.end_offsets([T0]),
        lambda: (consumer.seek_to_end(), consumer.position(T0)),
        admin.list_topics,
    ]
    for call in calls:
        with pytest.raises(mk.KafkaError, match=r"; (cannot reach|no response from) broker-1:9092"):
            call()


def test_a_timeout_does_not_blame_a_healthy_broker(sim: mk.Simulator) -> None:
    consumer = member(sim)
    consumer.poll(100)  # its fetch is parked
    assert str(consumer._trouble) == ""


def test_a_failure_long_ago_is_told_with_its_age() -> None:
    sim = mk.Simulator(seed=1)
    first = sim.cluster(brokers=3, controllers=1, auto_create_topics_enable=False)[0]
    sim.admin().create_topics([mk.NewTopic("t", replicas=[[1, 2]])])
    producer = sim.producer(max_block_ms=3_000)
    producer.send("t", b"").result()
    first.kill()
    producer.send("t", b"").result()
    first.restart()
    sim.run(20_000)
    with pytest.raises(mk.KafkaError, match=r"unknown.*; could not reach broker-1:9092 2\d s ago$"):
        producer.send("missing", b"")


# --- invalid records ---
def test_the_valid_records_of_a_refused_batch_can_be_told_apart_and_sent_again(
    sim: mk.Simulator,
) -> None:
    sim.admin().create_topics([mk.NewTopic("prices", configs={"cleanup.policy": "compact"})])
    producer = sim.producer(linger_ms=1_000)
    futures = {key: producer.send("prices", b"3", key) for key in (b"tea", None, b"jam")}
    producer.flush()
    codes = {key: error.code.name for key, each in futures.items() if (error := each.error())}
    valid = dict.fromkeys([b"tea", b"jam"], "OPERATION_NOT_ATTEMPTED")
    assert codes == {None: "INVALID_RECORD", **valid}
    assert [producer.send("prices", b"3", key).result().offset for key in valid] == [0, 1]


# --- duplicates ---
def three_replicas(seed: int = 0) -> tuple[mk.Simulator, list[SimulatedBroker]]:
    sim = mk.Simulator(seed=seed, network="one rack")
    brokers = sim.cluster(brokers=3, controllers=1)
    sim.admin().create_topics([mk.NewTopic("t", replicas=[[1, 2, 3]])])
    return sim, brokers


def duplicates(sim: mk.Simulator, paused: SimulatedBroker, **configs: object) -> int:
    """Five records a second are sent, while a broker hangs for 7 s."""
    producer = sim.producer(request_timeout_ms=2_000, **configs)
    sim.call_later(1_000, paused.pause)
    sim.call_later(8_000, paused.resume)
    sim.run(100)
    for _ in range(45):
        producer.send("t", b"")
        sim.run(200)
    producer.flush()
    return sim.consumer().end_offsets([T0])[T0] - 45


@pytest.mark.parametrize(
    ("paused", "in_kafka"), [(0, [2]), (2, [6, 7])], ids=["leader", "follower"]
)
def test_a_hang_duplicates_as_many_records_as_in_kafka(paused: int, in_kafka: list[int]) -> None:
    """The counts are those of Apache Kafka 4.3.1 with the Java producer."""
    runs = map(three_replicas, range(3))
    counts = [duplicates(sim, brokers[paused], enable_idempotence=False) for sim, brokers in runs]
    assert median(counts) in in_kafka


@pytest.mark.parametrize("paused", [0, 2], ids=["leader", "follower"])
def test_idempotence_also_recognises_the_requests_of_a_closed_connection(paused: int) -> None:
    sim, brokers = three_replicas()
    assert duplicates(sim, brokers[paused]) == 0


def test_a_distant_producer_has_all_its_requests_handled_before_its_reset_arrives() -> None:
    sim, brokers = three_replicas()
    producer = sim.producer(enable_idempotence=False, request_timeout_ms=2_000)
    sim.network.set_link(producer, brokers[0], mk.Link(latency_us=20_000))
    producer.send("t", b"").result()
    brokers[0].pause()
    for _ in range(5):
        producer.send("t", b"")
        sim.run(100)
    sim.run(2_000)
    brokers[0].resume()
    producer.flush()
    assert sim.consumer().end_offsets([T0])[T0] == 1 + 2 * 5


def test_a_throttled_producer_without_acks_loses_nothing_by_closing(sim: mk.Simulator) -> None:
    sim.admin().alter_quotas({"client-id": "a"}, {"producer_byte_rate": 10_000})
    with sim.producer(client_id="a", acks=0) as producer:
        for _ in range(8):
            producer.send("t", bytes(20_000))
    sim.run(60_000)
    assert sim.consumer().end_offsets([T0])[T0] == 1 + 8
