"""The instruments show the facts of the account."""

import pytest

pytest.importorskip("anywidget", reason="needs the lab extra")

import minikafka as mk
from minikafka import tiny, viz
from minikafka.viz.instruments.space_time.messages import journeys
from minikafka.viz.kit.log_events import tell
from minikafka.viz.replay import scene_of


def one_broker():
    sim = mk.Simulator(seed=7)
    broker = sim.broker()
    sim.admin().create_topics([mk.NewTopic("orders")])
    return sim, broker


@pytest.mark.slow
def test_a_leader_that_is_elected_again_ends_the_outage_and_the_loss():
    sim = mk.Simulator(seed=1)
    _, second, _ = sim.cluster(brokers=2, controllers=1, unclean_leader_election_enable=True)
    sim.admin().create_topics([mk.NewTopic("orders", replicas=[[1, 2]])])
    producer = sim.producer(acks=1)
    producer.send("orders", b"tea").result()
    sim.run(1_000)
    sim.cut("broker-1", "broker-2")
    sim.cut("broker-1", "controller-3")
    producer.send("orders", b"cake").result()
    sim.run(12_000)
    second.kill()
    killed = sim.now
    sim.run(50)
    sim.heal()
    sim.run(15_000)
    scene = scene_of(sim)
    beats = {text: time for time, _, text in scene.beats}
    back = beats["1 lost record is back in the leader's log"]
    assert beats["1 acknowledged record is lost for now"] < killed < back < sim.now
    assert scene.leaderless[-1] == [killed, back]
    assert scene.price.lost == 0
    assert "no leader" not in viz.Theatre(sim, at_ms=sim.now // 1_000).text()


def test_a_tiny_broker_that_restarts_with_an_empty_log_has_lost_its_records():
    sim = mk.Simulator(seed=7)
    (broker,) = tiny.cluster(sim, 1, ())
    sim.producer().send("orders", b"tea").result()
    files = broker.node.files
    broker.kill()
    files.rot(f"orders-0/{0:020}.log", 65)
    broker.restart()
    sim.run(1_000)
    assert [row["fate"] for row in sim.records()] == ["lost"]
    assert scene_of(sim).replicas[0].log_end[-1][1] == 0
    assert "is recovered up to 0" in tell(sim.trace).moments.text[-1]


def test_an_open_batch_is_counted_without_its_request_or_its_timestamps():
    sim, _ = one_broker()
    producer = sim.producer(client_id="shop", linger_ms=1_000)
    rows = []
    for count in 1, 2, 3:
        producer.send("orders", b"tea", timestamp_ms=5)
        rows.append([sim.now, count])
        sim.run(1.5)
    assert scene_of(sim).filling == {"shop orders-0": rows}


@pytest.mark.slow
def test_a_marker_or_an_aborted_record_does_not_wait_for_a_reader():
    sim, _ = one_broker()
    consumer = sim.consumer(isolation_level="read_committed")
    consumer.assign([("orders", 0)])
    consumer.poll(100)
    producer = sim.producer(transactional_id="shop")
    producer.init_transactions()
    producer.begin_transaction()
    producer.send("orders", b"tea").result()
    producer.abort_transaction()
    sim.run(1_000)
    assert scene_of(sim).price.unread_s == 0


def test_a_tiny_consumer_is_drawn_in_its_group():
    sim, _ = one_broker()
    consumer = tiny.Consumer(sim, sim.address(), "orders", "reader", group_id="billing")
    for _ in range(12):
        consumer.poll()
        sim.run(500)
    assert scene_of(sim).groups["reader"][-1][1:] == [1, ["orders-0"], "billing"]


def test_each_retry_is_caused_by_the_failure_of_its_own_batch():
    sim, broker = one_broker()
    producer = sim.producer(linger_ms=0)
    producer.send("orders", b"tea").result()
    broker.pause()
    for value in b"cake", b"soup":
        producer.send("orders", value)
        sim.run(5)
    broker.kill()
    broker.restart()
    producer.flush()
    story = journeys(sim.trace)
    requests = [each for each in story.messages if each.title == "Produce"]
    causes = [sim.trace.events[story.causes[each.events[0]]] for each in requests[-2:]]
    assert causes == sim.trace.of("batch_retried")
