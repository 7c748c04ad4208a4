"""A number of numpy does exactly what Python's own number does, and leaves no sign of its type."""

import json
from fractions import Fraction

import numpy as np
import pytest

import minikafka as mk
from minikafka import lab, viz
from minikafka.engine.launch.serve import local_config
from minikafka.engine.producer.config import ProducerConfig
from minikafka.ruleset import RuleSet
from minikafka.streams import JoinWindows, SessionWindows, TimeWindows
from minikafka.support.numeric import plain
from minikafka.testing import run_broker
from minikafka.viz.twins import twins
from minikafka.viz.workload.arrivals import Arrivals

INTEGERS = [np.int8, np.int16, np.int32, np.int64, np.uint8, np.uint16, np.uint32, np.uint64]


def transcript(whole, real, flag, array):
    sim = mk.Simulator(
        whole(7),
        network=mk.Link(whole(100), whole(50), real(12.5), duplicates=flag(False)),
        hardware=mk.Hardware(real(20.5), compress_bytes_per_us={"gzip": real(3.5)}),
        rules={"ready_after_ms": lambda **_: whole(0)},
    )
    hosts = sim.cluster(whole(2), whole(1), offsets_topic_num_partitions=whole(1))
    hosts[0].files.slow_down(whole(2), None)
    admin = sim.admin()
    topics = [
        mk.NewTopic(
            "a", whole(2), whole(1), {"retention.ms": array([6**9])[0], "preallocate": flag(0)}
        ),
        mk.NewTopic("b", replicas=array([[1, 2]])),
    ]
    admin.create_topics(topics)
    admin.create_partitions({"a": whole(3)})
    admin.alter_configs({("topic", "a"): {"min.insync.replicas": whole(1)}})
    admin.reassign_partitions({("b", whole(0)): array([2, 1])})
    admin.describe_log_dirs(whole(1))
    producer = sim.producer(
        acks=whole(1), enable_idempotence=flag(False), partitioner=lambda *_: whole(1)
    )
    producer.send("a", b"tea", partition=whole(1), timestamp_ms=whole(100)).result(real(5_000))
    stop = sim.arrivals(real(0.125), lambda: producer.send("a", b"cake"))
    sim.call_later(whole(50), stop)
    sim.run(whole(100))
    sim.run_until(None, whole(100))
    for fault in sim.repeat, lambda sent: sim.delay(sent, whole(3)), sim.lose:
        producer.send("a", b"milk")
        sent = max(at for at, event in enumerate(sim.trace) if event.kind == "sent")
        assert fault(array([sent])[0])
        producer.flush(real(5_000))
    producer.close(whole(100))
    consumer = sim.consumer(group_id="billing", max_poll_records=whole(3))
    partition = ("a", whole(1))
    consumer.assign([partition])
    consumer.seek(partition, whole(1), whole(0))
    results = [consumer.position(partition), consumer.poll(whole(100))]
    consumer.commit({partition: mk.OffsetAndMetadata(whole(2), "", whole(0))})
    results += [consumer.offsets_for_times({partition: whole(5)}, whole(100))]
    results += [admin.delete_records({partition: whole(1)})]
    shown = [sim.now, sim.seed, sim.hardware, topics, producer.config, results, sim.trace.calls]
    return [*sim.trace.lines(), repr(shown)]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("whole", "real"), [*zip(INTEGERS, [np.float32, np.float64] * 4, strict=True)]
)
def test_a_run_has_the_same_trace(whole, real):
    assert transcript(whole, real, np.bool_, np.array) == transcript(int, float, bool, list)


def test_the_clock_does_not_overflow():
    sim = mk.Simulator()
    sim.run(np.int32(3_000_000))
    sim.run(Fraction(1, 2))
    assert repr(sim.now) == "3000000500"


def test_a_config_takes_the_floats_of_a_data_frame_row():
    given = {"bootstrap_servers": "broker-1:9092"}
    config = ProducerConfig.of(given, linger_ms=np.float64(7), acks=np.float64(1))
    assert repr(config) == repr(ProducerConfig.of(given, linger_ms=7, acks=1))
    assert local_config({"log.retention.ms": np.float64(6e7)}) == local_config(
        {"log.retention.ms": 60_000_000}
    )


@pytest.mark.parametrize(
    "bad", [np.True_, np.float32("nan"), np.float64(1.5), np.timedelta64(5, "ns"), np.arange(1, 2)]
)
def test_other_values_are_not_whole_numbers(bad):
    sim = mk.Simulator()
    sim.broker()
    with pytest.raises(mk.ConfigError, match="64-bit integer"):
        sim.producer(linger_ms=bad)
    with pytest.raises(TypeError, match="must be an int"):
        mk.NewTopic("orders", bad)
    with pytest.raises(mk.RuleError):
        RuleSet({"partition_of_key": lambda **_: bad}).partition_of_key(b"", 9)


def test_a_container_without_numpy_is_not_copied():
    given = {"seen": [1, 2.5, (memoryview(b"tea"), None)]}
    assert plain(given) is given


def test_a_rule_may_return_arrays():
    def split(partition_count, member_count):
        return np.array_split(np.arange(partition_count), member_count)

    rule = RuleSet({"range_assignment": split}).range_assignment
    assert repr(rule(partition_count=3, member_count=2)) == "[[0, 1], [2]]"


@pytest.mark.parametrize("kind", [TimeWindows, SessionWindows, JoinWindows, Arrivals, mk.Link])
def test_a_value_prints_the_same(kind):
    assert repr(kind(np.uint8(200), np.uint8(100))) == repr(kind(200, 100))


def shop(sim, wait_ms=5):
    sim.cluster(1)
    sim.producer().send("orders", b"tea").result()
    sim.run(wait_ms * 10)
    if wait_ms == 100:
        raise AssertionError("too slow")


@pytest.mark.slow
def test_experiments_report_the_same():
    def report(whole):
        found = lab.search(shop, {"wait_ms": whole(100)}, seeds=[whole(3)])
        harmless = lab.search(shop, seeds=whole(1), workers=whole(1))
        pair = twins(shop, {"wait_ms": whole(50)}, {}, seeds=whole(1))
        return repr((found, found.pytest(), harmless, pair))

    assert report(np.int8) == report(int)


@pytest.mark.parametrize(
    "make",
    [
        lambda n: viz.Theatre(shop, seed=n(3), at_ms=n(20), network=mk.Link(n(100))),
        lambda n: viz.TwoTheatres(shop, {"wait_ms": n(50)}, {"wait_ms": n(1)}, seed=n(3)),
        lambda n: viz.Pipelines(sources=n(2)),
    ],
)
def test_a_widget_has_the_same_state(make):
    def state(whole):
        return json.dumps(make(whole).get_state() | {"layout": None, "_own_id": None})

    assert state(np.int8) == state(int)


def test_an_answer_gets_the_same_verdict():
    assert lab.check("14.3", np.int64(1)).why == lab.check("14.3", 1).why


@pytest.mark.real_time
def test_numbers_reach_the_process_of_a_test_broker():
    with run_broker(num_partitions=np.float32(2)) as broker:
        broker.delay_response("Metadata", np.float32(1), times=np.int8(1))
        with mk.Producer(broker.bootstrap_servers) as producer:
            assert producer.partitions_for(broker.topic(np.int64(3))) == [0, 1, 2]


@pytest.mark.slow
def test_a_trait_is_converted_when_it_is_set():
    view = viz.Failover()
    view.acks = np.int8(1)
    assert type(view.acks) is int


@pytest.mark.slow
def test_the_whole_floats_of_a_row_are_the_same_seed_and_counts():
    def run(seed, count):
        sim = mk.Simulator(seed)
        sim.cluster(brokers=count, num_partitions=count)
        sim.admin().create_topics([mk.NewTopic("orders", count, 1, {"retention.ms": count})])
        return [*sim.trace.lines()]

    assert run(*np.array([7.0, 2.0])) == run(7.0, 2) == run(7, 2)


def test_a_story_gets_its_arrays_and_fractions_as_they_are():
    def story(sim, share, nested):
        assert type(share) is Fraction and isinstance(nested["sizes"], np.ndarray)
        shop(sim)

    settings = {"share": Fraction(1, 3), "nested": {"sizes": np.arange(1)}}
    lab.verify(story, settings)
    lab.sweep(story, {name: [each] for name, each in settings.items()}, seeds=1, workers=1)
    twins(story, settings, settings, seeds=1)
