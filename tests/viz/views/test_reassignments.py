"""The views call a reassignment by its name, and show none of its steps as a failure."""

import re
from random import Random

import pytest

import minikafka as mk
from minikafka.simulator.account import account_of
from minikafka.viz import Failover, LogStrip, Overview, Replication, Theatre
from minikafka.viz.kit.reassignments import reassignments_of
from minikafka.viz.kit.run import Run
from minikafka.viz.render import javascript, theme
from minikafka.viz.views.cluster.past import Past
from tests.simulator.account.test_assignments import disturb, repair

from .frames import frames_of
from .helpers import steps_of

KEY = "orders", 0
TROUBLE = "fail|out of sync|(left|leaves?) the in-sync|lost|no longer|changed several|no working"


def started(replicas, seed=7, per_ms=0.0, partitions=1):
    """Three brokers that have two orders, and a fourth one."""
    sim = mk.Simulator(seed, network=mk.Link(latency_us=15_000, jitter_us=8_000))
    sim.cluster(brokers=3)
    admin = sim.admin()
    admin.create_topics([mk.NewTopic("orders", replicas=[replicas] * partitions)])
    shop = sim.producer()
    for order in b"tea", b"cake":
        shop.send("orders", order, partition=0).result()
    if per_ms:
        sim.arrivals(per_ms, lambda: shop.send("orders", b"pie", partition=0))
    sim.add_broker()
    return sim, admin


def moved(replicas, target, ms=2_000, **options):
    sim, admin = started(replicas, **options)
    admin.reassign_partitions({KEY: target})
    sim.run(ms)
    return sim, admin


def sentences_of(sim):
    return [sentence for sentence, _ in Overview(sim).findings]


def assert_is_healthy(view, width=810):
    for frame in frames_of(view, width, every_ms=400):
        sentence = frame["sentence"].replace("No acknowledged record is lost", "")
        assert not re.search(TROUBLE, sentence)
        for shape in frame["shapes"]:
            is_message = shape["text"] and re.search("error|NOT_LEADER", shape["text"])
            is_row = shape["tag"] == "rect" and shape["width"] > width / 3
            if is_row or (shape["text"] and not is_message):
                assert "lost" not in f"{shape.get('stroke')}{shape.get('fill')}", (sentence, shape)


@pytest.mark.sample(every=3)
@pytest.mark.parametrize(
    ("replicas", "target", "words"),
    [
        ([1, 2], [3, 4], "moved {} from brokers 1 and 2 to brokers 3 and 4."),
        ([1, 2], [1, 4], "moved a replica of {} from broker 2 to broker 4."),
        ([1], [1, 2, 4], "copied {} to brokers 2 and 4."),
        ([1, 2, 3], [2, 3], "removed {} from broker 1."),
    ],
)
@pytest.mark.slow
def test_a_reassignment_is_named_and_is_no_failure(replicas, target, words):
    sim, _ = moved(replicas, target)
    holding = "and has 1 replica" if 4 in target else "but has no replica"
    assert sentences_of(sim) == [
        f"A reassignment {words.format('orders-0')}",
        f"Broker 4 was added, {holding} of these partitions.",
    ]
    view = Replication(sim)
    assert f"a reassignment {words.format('the partition')}" in view.text()
    assert "Broker 4 was added to the cluster" in view.text()
    assert_is_healthy(view)
    labels = steps_of(view)[-1]["labels"]
    assert labels.count("gave up its replica") == len({*replicas} - {*target})
    steps_of(view, width=340)


@pytest.mark.slow
def test_failover_tells_a_handover_from_a_failure():
    sim, _ = moved([1, 2], [3, 4])
    sim.broker_hosts()[0].close()
    view = Failover(sim)
    assert view.text().startswith("A reassignment moved the partition from brokers 1 and 2")
    assert "chose broker 3, because a reassignment removed broker 1" in steps_of(view)[-1]["labels"]
    assert_is_healthy(view)
    assert not Overview(sim).scene["faults"]


@pytest.mark.sample(every=2)
@pytest.mark.slow
@pytest.mark.parametrize("seed", range(2))
def test_no_moment_of_a_move_looks_like_a_failure(seed):
    sim, _ = moved([1, 2], [4, 3], ms=0, seed=seed, per_ms=0.05)
    for _ in range(30):
        sim.run(12)
        assert not any(row["ever_lost"] for row in sim.records())
        assert not re.search(TROUBLE, " ".join([*sentences_of(sim), Replication(sim).text()]))
    assert sim.leader_of("orders").node_id == 4
    assert_is_healthy(Replication(sim))


@pytest.mark.slow
def test_a_new_replica_catches_up_until_its_reassignment_is_cancelled():
    sim, admin = started([1, 2])
    sim.network.set_link("broker-1", "broker-4", mk.Link(latency_us=5_000_000))
    admin.reassign_partitions({KEY: [4, 2]})
    sim.run(1_000)
    moving = "moving a replica of orders-0 from broker 1 to broker 4"
    assert sentences_of(sim)[0] == f"A reassignment is {moving}."
    assert "new, catching up" in steps_of(Replication(sim))[-1]["labels"]
    admin.reassign_partitions({KEY: None})
    sim.run(1_000)
    assert sentences_of(sim)[0] == f"The reassignment that was {moving} was cancelled."
    assert_is_healthy(Replication(sim))


@pytest.mark.slow
def test_a_dead_broker_stays_a_failure_but_is_no_replica_once_it_is_replaced():
    sim, admin = started([1, 2])
    dead = sim.broker_hosts()[1]
    dead.kill()
    admin.reassign_partitions({KEY: [1, 4]})
    sim.run(2_000)
    assert "killed, removed" in steps_of(Replication(sim))[-1]["labels"]
    assert "out of sync" not in Overview(sim).text()
    dead.restart()
    sim.run(2_000)
    labels = steps_of(Replication(sim))[-1]["labels"]
    assert (
        "gave up its replica" in labels and labels.count("cake") == 3
    )  # two logs and the producer


def test_the_overview_counts_the_reassignments_of_several_partitions():
    sim, admin = started([1], partitions=3)
    admin.reassign_partitions({("orders", index): [4] for index in range(2)})
    sim.run(1_000)
    assert sentences_of(sim) == [
        "Reassignments changed the replicas of 2 partitions.",
        "Broker 4 was added, and has 2 replicas of these partitions.",
    ]


def test_a_reassignment_that_replaces_another_one_starts_from_the_same_replicas():
    sim, admin = started([1])
    sim.broker_hosts()[3].pause()
    for target in [4], [2]:
        admin.reassign_partitions({KEY: target})
        sim.run(1_000)
    found = reassignments_of(account_of(sim.trace).history.partitions[KEY], len(sim.trace))
    assert [(each.removed, each.added, each.state) for each in found] == [
        (["broker-1"], ["broker-4"], "replaced"),
        (["broker-1"], ["broker-2"], "complete"),
    ]


def test_the_overview_says_whether_a_dead_broker_has_lost_records():
    def verdict_after(fault, *, restarts, acks="all", **how):
        sim = mk.Simulator(seed=7)
        broker = sim.broker()
        sim.producer(acks=acks).send("orders", b"tea").result()
        sim.run(100)
        getattr(broker, fault)(**how)
        if restarts:
            broker.restart()
        return [each for each in sentences_of(sim) if "lost" in each]

    assert verdict_after("kill", restarts=True) == ["No acknowledged record is lost."]
    assert verdict_after("crash", restarts=True) == ["1 acknowledged record was lost."]
    unknown = "No acknowledged record is known to be lost so far."
    assert verdict_after("crash", restarts=False) == ["1 acknowledged record was lost."]
    assert verdict_after("crash", restarts=False, torn=True) == [unknown]
    assert verdict_after("kill", restarts=True, acks=0) == []
    assert verdict_after("close", restarts=True) == []


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(3))
def test_random_runs_with_faults_and_reassignments_are_drawn(seed):
    random = Random(seed)
    sim, _ = started([1, 2], seed, per_ms=random.choice([0, 0.002]), partitions=3)
    admin = sim.admin(default_api_timeout_ms=5_000, request_timeout_ms=2_000)
    for _ in range(10):
        disturb(sim, admin, random)
    assert Overview(sim).svg()
    for view in Replication(sim), Failover(sim):
        if not view.missing:
            steps_of(view, random.choice([340, 810]))


def orders_appends(sim):
    return [event for event in sim.trace.of("append") if event.what["topic"] == "orders"]


def copying():
    """Broker 4 has just got its first records, which the leader does not know yet."""
    sim, admin = started([1, 2])
    sim.network.set_link("broker-4", "broker-1", mk.Link(latency_us=300_000))
    admin.reassign_partitions({KEY: [1, 4]})
    while not any(event.node == "broker-4" for event in orders_appends(sim)):
        sim.run(50)
    sim.run(50)
    return sim


def cluster_steps(sim):
    """The steps of a theatre's replay in the view `Cluster`."""
    state = javascript.run("theatre", "stateOf", **Theatre(sim)._shown)
    return javascript.run("cluster", "filmOf", **state)["steps"]


def red_texts(svg):
    reds = "|".join(theme.LIGHT[token] for token in ("lost", "lost-text"))
    return re.findall(rf'<text[^>]*fill="(?:{reds})"[^>]*>([^<]*)', svg)


@pytest.mark.slow
def test_the_instruments_do_not_call_a_new_replica_out_of_sync():
    sim = copying()
    theatre, strip = Theatre(sim, at_ms=sim.now // 1_000), LogStrip(sim)
    assert "reassignment" in theatre.text()
    assert "new, not in sync yet" in strip.text()
    for widget in theatre, strip:
        assert "out of sync" not in widget.svg() + widget.text()
        assert not red_texts(widget.svg())


@pytest.mark.slow
@pytest.mark.parametrize(("target", "leaders"), [([1, 4], []), ([4, 2], ["4"])])
def test_the_theatre_announces_a_new_leader_but_not_a_new_epoch(target, leaders):
    sim, _ = moved([1, 2], target, ms=1_000)
    told = " ".join(step.get("sentence", "") for step in cluster_steps(sim))
    assert re.findall(r"roker (\d) now leads", told) == leaders


@pytest.mark.slow
@pytest.mark.parametrize("seed", [0, 1, 7])
def test_the_theatre_ends_with_the_leader_that_the_admin_names(seed):
    random = Random(seed)
    sim, _ = started([1, 2], seed, partitions=3)
    admin = sim.admin(default_api_timeout_ms=5_000, request_timeout_ms=2_000)
    for _ in range(10):
        disturb(sim, admin, random)
    repair(sim, sim.cluster_hosts())
    sim.run(45_000)
    rows = Past(Run(sim)).snapshot(len(sim.trace) - 1).rows
    partitions = admin.describe_topics(["orders"])["orders"].partitions
    assert [row.leader for row in rows] == [f"broker-{each.leader}" for each in partitions]


def test_the_theatre_tells_a_whole_move_without_a_failure():
    sim, _ = moved([1, 2], [1, 4])
    steps = cluster_steps(sim)
    told = " ".join(step.get("sentence", "") for step in steps)
    assert "reassignment" in told and not re.search("out of sync|in sync again", told)
    theatre = Theatre(sim)
    for step in steps:
        theatre.at_ms = step["time"] // 1_000 + 1
        assert not red_texts(theatre.svg()), step


@pytest.mark.sample(every=3)
@pytest.mark.slow
@pytest.mark.parametrize("is_replaced", [False, True])
@pytest.mark.parametrize("behind", [2, 3], ids=["old", "new"])
def test_a_replica_that_falls_behind_during_a_reassignment_is_out_of_sync(behind, is_replaced):
    sim, admin = started([1, 2])
    sim.broker_hosts()[3].pause()  # so the reassignment cannot end
    admin.reassign_partitions({KEY: [1, 2, 3, 4]})
    sim.run(1_000)
    if is_replaced:
        sim.add_broker().pause()
        admin.reassign_partitions({KEY: [1, 2, 3, 5]})
    sim.network.set_link("broker-1", f"broker-{behind}", mk.Link(latency_us=100_000_000))
    sim.run(60_000)
    assert f"In 1 partition, broker {behind} is out of sync." in sentences_of(sim)
    assert "out of sync" in steps_of(Replication(sim))[-1]["labels"]
    assert "out of sync" in red_texts(Theatre(sim, at_ms=sim.now // 1_000).svg())
    assert re.search(f"broker-{behind} .* out of sync", LogStrip(sim).text())


@pytest.mark.slow
@pytest.mark.parametrize(("replicas", "target"), [([1, 2], [4, 3]), ([1], [4])])
def test_a_retry_after_a_handover_mentions_the_first_try(replicas, target):
    sim, admin = started(replicas)
    shop = sim.producer()
    shop.send("orders", b"jam").result()
    admin.reassign_partitions({KEY: target})
    sim.run(1_000)
    shop.send("orders", b"pie").result()
    sentences = [step["sentence"] for step in steps_of(Replication(sim))]
    assert [each for each in sentences if "sends" in each] == [
        "After trying broker 1, the producer sends “pie” to broker 4."
    ]
