"""`leader_of`, `active_controller` and `isolate`, and faults that are given objects."""

from itertools import product

import pytest

import minikafka as mk
from minikafka import lab, tiny
from minikafka.trace import to_json

pytestmark = pytest.mark.filterwarnings("error")

KAFKAS = {
    "engine": lambda sim: sim.cluster(),
    "dedicated controllers": lambda sim: sim.cluster(controllers=3),
    "tiny": tiny.cluster,
}
every_kafka = pytest.mark.parametrize("kafka", KAFKAS)


def shop(kafka="engine", seed=7, **options):
    sim = mk.Simulator(seed, **options)
    KAFKAS[kafka](sim)
    sim.admin().create_topics([mk.NewTopic("orders", 3, replication_factor=3)])
    return sim


def described_leaders(sim):
    partitions = sim.admin().describe_topics(["orders"])["orders"].partitions
    return [each.leader for each in partitions]


def leaders(sim):
    return [sim.leader_of("orders", index).node_id for index in range(3)]


def links(name, others):
    return {*product([name], others), *product(others, [name])}


async def idle(app):
    await app.sleep(60_000)


@every_kafka
@pytest.mark.parametrize("network", [None, "two regions"])
def test_the_leaders_are_known_right_after_the_topic_is_created(kafka, network):
    sim = shop(kafka, trace=False, network=network)
    before = sim.now, sim._pushed
    found = leaders(sim)
    sim.active_controller()
    assert (sim.now, sim._pushed) == before
    sim.run(1_000)
    assert found == described_leaders(sim) and sorted(found) == [1, 2, 3]


@every_kafka
@pytest.mark.parametrize("fault", ["kill", "pause", "isolate"])
def test_a_leader_with_a_fault_is_returned_until_it_is_replaced(kafka, fault):
    sim = shop(kafka)
    leader = sim.leader_of("orders")
    sim.isolate(leader) if fault == "isolate" else getattr(leader, fault)()
    assert sim.leader_of("orders") is leader
    sim.run(20_000)
    assert sim.leader_of("orders") is not leader


@every_kafka
def test_the_leaders_are_still_known_when_all_nodes_have_just_restarted(kafka):
    sim = shop(kafka)
    before = leaders(sim)
    for host in 2 * sim.cluster_hosts():
        host.crash()
        host.restart()
    assert leaders(sim) == before


def test_a_decision_that_is_not_committed_does_not_count():
    sim = shop("dedicated controllers")
    controller, leader = sim.active_controller(), sim.leader_of("orders")
    for host in sim.cluster_hosts()[3:]:
        if host is not controller:
            host.pause()
    sim.call_later(0, leader.close)
    sim.run(500)
    planned = controller.node.controller.image.topics["orders"].partitions[0]
    assert planned.leader != leader.node_id and sim.leader_of("orders") is leader


def test_a_new_disk_forgets_the_leaders():
    sim = mk.Simulator()
    broker = sim.broker()
    sim.producer().send("orders", b"tea").result()
    broker.kill()
    for name in broker.files.list():
        broker.files.remove(name)
    broker.restart()
    with pytest.raises(ValueError, match="no topic"):
        sim.leader_of("orders")


@every_kafka
def test_the_active_controller_is_alive_and_has_the_highest_epoch(kafka):
    sim = shop(kafka)
    first = sim.active_controller()
    won = [each.node for each in sim.trace.of("quorum_role") if each.what["role"] == "Leader"]
    assert first.name == won[-1]
    first.pause()
    assert sim.active_controller() is first
    sim.run(10_000)
    second = sim.active_controller()
    assert second is not first
    first.kill()
    second.kill()
    with pytest.raises(ValueError, match="no active controller"):
        sim.active_controller()


def test_each_cluster_has_its_own_leaders_and_links():
    sim = shop()
    west = sim.cluster(brokers=2, controllers=1, name="west")
    sim.admin(cluster="west").create_topics([mk.NewTopic("orders", replicas=[[2]])])
    assert sim.leader_of("orders", cluster="west") is west[1]
    assert sim.active_controller(cluster="west") is west[2]
    assert sim.leader_of("orders") not in west and sim.active_controller() not in west
    sim.isolate(west[1])
    assert {*sim.network._held} == links("west-broker-2", ["west-broker-1", "west-controller-3"])
    sim.heal(west[1])
    sim.isolate(sim.process(idle, "a"))
    brokers = [host.name for host in sim.broker_hosts() + west[:2]]
    assert {*sim.network._held} == links("a", brokers)


def test_a_stand_alone_broker_leads_everything():
    sim = mk.Simulator()
    one = sim.broker()
    assert sim.active_controller() is one
    with pytest.raises(ValueError, match="no other server"):
        sim.isolate(one)
    sim.admin().create_topics([mk.NewTopic("orders")])
    assert sim.leader_of("orders") is one


def test_a_mistake_is_explained_and_changes_nothing():
    sim = shop()
    sim.admin().create_topics([mk.NewTopic("single", replicas=[[3]])])
    sim.leader_of("single").kill()
    sim.run(15_000)
    custom = mk.Simulator()
    foreign = custom.server(lambda: mk.Node("mine"))
    mistakes = {
        "the topics are orders, single": lambda: sim.leader_of("order"),
        r"write leader_of\('orders', 1\)": lambda: sim.leader_of("orders-1"),
        "0 to 2, but not 3": lambda: sim.leader_of("orders", 3),
        "a partition's number": lambda: sim.leader_of("orders", "0"),
        r"single-0 has no leader now.*\[3\]": lambda: sim.leader_of("single"),
        "no such cluster": lambda: sim.active_controller(cluster="east"),
        "no broker yet": lambda: mk.Simulator().leader_of("orders"),
        "only the engine's brokers and tiny ones": custom.active_controller,
        "another simulator": lambda: sim.cut("broker-2", foreign),
        "such as 'broker-1'": lambda: sim.isolate(1),
        "there is no node 'broker1'": lambda: sim.isolate("broker1"),
    }
    for words, call in mistakes.items():
        with pytest.raises((ValueError, TypeError, UserWarning), match=words):
            call()
    assert not sim.network._held


def test_clients_reach_an_isolated_leader_but_an_isolated_client_waits():
    sim = shop()
    producer = sim.producer(acks=1)
    producer.send("orders", b"tea", partition=0).result()
    sim.isolate(sim.leader_of("orders"))
    assert producer.send("orders", b"jam", partition=0).result(100).offset == 1
    sim.isolate(producer)
    cake = producer.send("orders", b"cake", partition=0)
    assert not sim.run_until(cake.done, 500)
    sim.heal()
    assert cake.result(100).offset == 2


def test_objects_and_names_give_the_same_trace():
    def trace(use):
        sim = shop()
        one, two, _ = sim.broker_hosts()
        producer, process = sim.producer(), sim.process(idle)
        sim.network.set_link(use(producer), use(one), mk.Link(latency_us=9_000))
        sim.cut(use(process), use(two), both_ways=False)
        sim.isolate(use(two))
        producer.send("orders", b"tea")
        sim.run(500)
        sim.heal(use(one), use(two))
        sim.run(500)
        return [to_json(*each) for each in enumerate(sim.trace)]

    assert trace(lambda it: it) == trace(lambda it: it.name)


def test_an_object_means_exactly_that_consumer_and_its_id_means_all(caplog):
    sim = mk.Simulator()
    broker = sim.broker()
    first, second = (sim.consumer(client_id="billing") for _ in range(2))
    sim.isolate(second)
    assert {*sim.network._held} == links("billing#2", ["broker-1"])
    sim.heal(second)
    sim.isolate(first)
    sim.cut(broker, first.host)
    sim.network.set_link(first, "broker-1", mk.Link(loss=1))
    sim.consumer(client_id="billing")
    assert {*sim.network._held} == links("billing", ["broker-1"]) and not caplog.records
    sim.isolate("billing")
    assert {one for one, _ in sim.network._held} == {
        "broker-1",
        "billing",
        "billing#2",
        "billing#3",
    }


def test_a_tiny_client_can_be_isolated():
    sim = shop("tiny")
    sim.isolate(tiny.Producer(sim, sim.address(), "orders", "till"))
    assert {*sim.network._held} == links("till", ["broker-1", "broker-2", "broker-3"])


@pytest.mark.slow
def test_a_search_reports_a_story_that_ends_for_lack_of_a_controller():
    def story(sim):
        sim.cluster()
        for _ in range(20):
            sim.run(500)
            sim.active_controller()

    found = lab.search(story, seeds=10, workers=1)
    assert found.acts and "The rest of the story did not run" in found.harm.details


@pytest.mark.real_time
@pytest.mark.parametrize("kafka", ["engine", "tiny"])
def test_they_work_beside_a_listener(kafka):
    sim = shop(kafka)
    with sim.listen() as port, mk.Producer(port.bootstrap_servers, client_id="till") as till:
        till.send("orders", b"tea", partition=0).result()
        sim.isolate(till)
        cake = till.send("orders", b"cake", partition=0)
        sim.run(500)
        assert not cake.done()
        sim.heal(till)
        assert cake.result().offset == 1
        assert leaders(sim) == described_leaders(sim)
        first = sim.active_controller()
        first.pause()
        assert sim.run_until(lambda: sim.active_controller() is not first, 30_000)
        first.resume()


@pytest.mark.slow
@pytest.mark.parametrize(
    ("brokers", "act", "problem"),
    [
        (3, "1 s: kill broker-4", "too early"),
        (3, "1 s: kill program late", "too early"),
        (0, "1 s: isolate broker-1", "no other server"),
    ],
)
def test_an_act_without_an_effect_is_refused(brokers, act, problem):
    def story(sim):
        sim.cluster(brokers) if brokers else sim.broker()
        sim.producer().send("orders", b"tea").result()
        sim.run(2_000)
        if brokers:
            sim.add_broker()
        sim.process(idle, "late")
        sim.run(1_000)

    with pytest.raises(ValueError, match=problem):
        lab.verify(story, acts=[act])
