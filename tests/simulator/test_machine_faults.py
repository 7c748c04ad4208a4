"""A slow processor, a slow disk and a replaced disk, as calls and as phrases."""

import re
from collections import Counter

import pytest

import minikafka as mk
from minikafka import viz
from minikafka.lab import verify
from minikafka.simulator.replay.fault_phrases import Act
from minikafka.simulator.replay.stories import play


def latency_ms(sim, producer):
    began = sim.now
    producer.send("orders", b"tea").result()
    return (sim.now - began) / 1_000


@pytest.mark.parametrize(("part", "cost_ms"), [("processor", 0.02), ("disk", 3)])
def test_a_slow_part_delays_each_write_until_it_is_fast_again(part, cost_ms):
    """A write is one message, and a flush of the segment and its two indexes."""
    sim = mk.Simulator(seed=1, network=mk.Link(jitter_us=0))
    broker = sim.broker(log_flush_interval_messages=1)
    producer = sim.producer(linger_ms=0)
    *_, normal_ms = (latency_ms(sim, producer) for _ in range(3))
    broker.slow_down(part, 1_000)
    assert latency_ms(sim, producer) == pytest.approx(normal_ms + 999 * cost_ms, rel=0.05)
    broker.slow_down(part, 1)
    assert latency_ms(sim, producer) == pytest.approx(normal_ms, abs=0.01)


@pytest.mark.parametrize(
    ("part", "factor", "words"),
    [("cpu", 2, "'processor' or 'disk', not 'cpu'"), ([], 2, "part must be")]
    + [("disk", factor, "factor must be a number") for factor in (0.5, "2", float("nan"), 1e9)],
)
def test_a_wrong_slowdown_is_refused(part, factor, words):
    with pytest.raises(ValueError, match=words):
        mk.Simulator().broker().slow_down(part, factor)


def shop(sim, replicas=3, seconds=30):
    sim.cluster(brokers=3, controllers=1)
    sim.admin().create_topics([mk.NewTopic("orders", 1, replicas)])
    producer = sim.producer()
    for number in range(seconds):
        producer.send("orders", b"%d" % number)
        sim.run(1_000)


def fates(sim):
    return Counter(row["fate"] for row in sim.records())


def stored(sim):
    consumer = sim.consumer(auto_offset_reset="earliest", consumer_timeout_ms=2_000)
    consumer.assign([("orders", 0)])
    return [record.value for record in consumer]


def test_a_slow_broker_is_named_and_its_link_is_not_blamed():
    acts = ["5 s: slow down the processor of the leader of orders-0 by a factor of 100000"]
    sim = play(shop, 1, [*acts, "20 s: repair the former leader of orders-0"])
    text = viz.Overview(sim).text()
    assert re.search(r"the processor of broker \d was slow", text) and "link" not in text
    assert [event.what["factor"] for event in sim.trace.of("slowdown")] == [100_000, 1]


def test_a_broker_with_a_new_disk_copies_its_partition_back():
    sim = play(shop, 1, ["5.5 s: replace the disk of the leader of orders-0"])
    (partition,) = sim.admin().describe_topics(["orders"])["orders"].partitions
    assert sorted(partition.in_sync_replicas) == [1, 2, 3]
    assert fates(sim) == {"stored": 30}
    assert stored(sim) == [b"%d" % number for number in range(30)]
    logs = {host.files.read(f"orders-0/{0:020}.log") for host in sim.broker_hosts()}
    assert len(logs) == 1


@pytest.mark.parametrize("at_ms", [5_600, 10_000, 14_000, 16_000])
def test_records_that_followers_have_never_count_as_lost(at_ms):
    sim = play(shop, 1, ["5.5 s: replace the disk of the leader of orders-0"], at_ms)
    assert fates(sim)["stored"] >= 5 and not any(row["ever_lost"] for row in sim.records())


@pytest.mark.parametrize("at_ms", [5_600, None])
def test_the_only_replica_loses_its_records_with_its_disk(at_ms):
    acts = ["5.5 s: replace the disk of the leader of orders-0"]
    sim = play(lambda sim: shop(sim, replicas=1), 1, acts, at_ms)
    rows = sim.records()
    lost = [row["value"] for row in rows if row["fate"] == "lost"]
    assert lost == [row["value"] for row in rows if (row["acknowledged_ms"] or 9e9) < 5_500] != []
    if at_ms is None:
        assert stored(sim) == [row["value"] for row in rows if row["fate"] == "stored"] != []


def test_most_controllers_must_keep_their_metadata():
    with pytest.raises(ValueError, match="controller 4: it is a controller, and only 0 of 1"):
        verify(shop, acts=["5 s: replace the disk of controller-4"])
    sim = mk.Simulator(seed=1)
    first, *others = sim.cluster(brokers=3)
    sim.admin().create_topics([mk.NewTopic("orders", 1, 3)])
    sim.producer().send("orders", b"tea").result()
    for other in others:
        first.replace_disk()
        with pytest.raises(ValueError, match="only 1 of 3"):
            other.replace_disk()
        assert other.alive
        sim.run(20_000)
        first = other
    first.replace_disk()
    sim.run(20_000)
    assert stored(sim) == [b"tea"]


@pytest.mark.parametrize("controllers", [0, 3])
def test_a_phrase_finds_the_active_controller(controllers):
    def story(sim):
        sim.cluster(brokers=3, controllers=controllers)
        sim.run(4_900 - sim.now / 1_000)
        leader = sim.active_controller()
        sim.run(5_000)
        assert [host for host in sim.cluster_hosts() if not host.alive] == [leader]
        sim.run(1_000)
        assert leader.alive and sim.active_controller() is not leader

    play(story, 1, ["5 s: kill the active controller", "10 s: repair the former active controller"])


def test_a_stand_alone_broker_starts_empty_and_one_that_is_down_stays_down():
    sim = mk.Simulator(seed=1)
    broker = sim.broker()
    sim.producer().send("orders", b"tea").result()
    broker.kill()
    broker.replace_disk()
    assert not broker.alive
    broker.restart()
    assert not sim.admin().list_topics() and fates(sim) == {"lost": 1}
    assert sim.producer().send("orders", b"cake").result().offset == 0
    assert [row["fate"] for row in sim.records()] == ["lost", "stored"]


@pytest.mark.parametrize(
    "phrase",
    [
        "5 s: slow down the disk of broker-2 by a factor of 100",
        "5 s: slow down the processor of the leader of orders-0 by a factor of 7",
        "5 s: replace the disk of broker-2",
        "5 s: kill the active controller",
        "5 s: repair the former active controller",
        "5 s: replace the disk of the leader of orders-0",
    ],
)
def test_a_phrase_survives_its_token(phrase):
    assert Act.parse(str(Act.parse(phrase))).spelled == phrase


@pytest.mark.parametrize(
    ("phrase", "words"),
    [
        ("5 s: slow down the disk of broker-2", "nearest is 'slow down the disk of broker-1 by a"),
        ("5 s: slow down the disk of broker-2 by a factor of 0", "the factor must be 1 to"),
        ("5000f2", "the factor must be 1 to"),
    ],
)
def test_a_slowdown_needs_its_factor(phrase, words):
    with pytest.raises(ValueError, match=words):
        Act.parse(phrase)


def test_the_views_tell_a_replaced_disk_from_a_power_failure():
    sim = mk.Simulator(seed=1)
    broker, _ = sim.cluster(brokers=1, controllers=1)
    sim.producer().send("orders", b"tea").result()
    broker.kill()
    broker.replace_disk()
    assert "has lost its disk, and has no files" in viz.Segments(sim).text()
    assert "has an empty disk" in viz.Failover(sim).text()
    broker.restart()
    sim.run(15_000)
    assert "lost its disk" in viz.Failover(sim).text()
    assert "offset 0" not in viz.Segments(sim).text()


@pytest.mark.parametrize(
    "act", ["replace the disk of broker-1", "slow down the disk of broker-1 by a factor of 1000"]
)
def test_the_theatre_names_the_fault(act):
    assert act in viz.Theatre(lambda sim: shop(sim, seconds=8), acts=[f"5 s: {act}"]).text()
