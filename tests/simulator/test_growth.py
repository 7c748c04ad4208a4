"""A cluster grows with `add_broker`, and brokers that only look like one cluster get a warning."""

import pytest

import minikafka as mk
from minikafka import tiny
from minikafka.engine.broker.broker import Broker
from minikafka.engine.broker.settings.config import BrokerConfig
from minikafka.engine.config import ConfigError
from minikafka.lab import search, sweep
from minikafka.simulator.clusters import NodeLayout
from minikafka.simulator.replay.stories import play
from minikafka.simulator.snapshot import Snapshot
from minikafka.viz import Theatre

pytestmark = pytest.mark.filterwarnings("error::UserWarning")


def brokers_of(sim, **where):
    with sim.admin(**where) as admin:
        return sorted(admin.describe_cluster().brokers)


def test_a_new_broker_has_the_next_id_and_the_clusters_configs_and_does_not_vote():
    sim = mk.Simulator(seed=7)
    configs = {"num.partitions": 2, "controller.quorum.fetch.timeout.ms": 3_000}
    sim.cluster(brokers=3, racks="abc", log_retention_ms=5_000, **configs)
    new = sim.add_broker(rack="d", num_partitions=4)
    admin = sim.admin()
    assert admin.describe_cluster().racks == {1: "a", 2: "b", 3: "c", 4: "d"}
    voters = [each.node_id for each in admin.describe_quorum().replicas if each.is_voter]
    assert sorted(voters) == [1, 2, 3]
    assert (new.node.static.log_retention_ms, new.node.static.num_partitions) == (5_000, 4)
    assert new.node.quorum.config.controller_quorum_fetch_timeout_ms == 3_000
    later = sim.add_broker().node.static
    assert (later.node_id, later.num_partitions, later.broker_rack) == (5, 2, None)


def test_the_id_is_free_among_controllers_and_other_brokers():
    sim = mk.Simulator(seed=7)
    sim.cluster(brokers=2, controllers=1)
    sim.cluster(brokers=1, name="west")
    sim.server(lambda: mk.Node("own"), 4)
    assert sim.add_broker().name == "broker-5"
    assert sim.add_broker(cluster="west").name == "west-broker-2"
    assert brokers_of(sim) == [1, 2, 5]
    assert brokers_of(sim, cluster="west") == [1, 2]


def test_a_copy_of_a_real_cluster_grows():
    nodes = [NodeLayout(0), NodeLayout(11), NodeLayout(100, None, False, True)]
    sim = mk.Simulator(seed=7)
    sim.cluster_like(Snapshot(nodes, {}, {"min.insync.replicas": "2"}))
    config = sim.add_broker().node.static
    assert (config.node_id, config.min_insync_replicas) == (101, 2)
    assert not config.fast_failover_enable


@pytest.mark.parametrize(
    ("start", "arguments", "words"),
    [
        (lambda sim: None, {}, r"no cluster yet; start a cluster with sim.cluster\("),
        (mk.Simulator.broker, {}, "broker-1 is a stand-alone broker"),
        (lambda sim: tiny.cluster(sim, 1), {}, "broker-1 is a tiny broker"),
        (lambda sim: sim.cluster(1, name="west"), {"cluster": "east"}, "pass cluster='west'"),
        (lambda sim: sim.cluster(1), {"cluster": "east"}, "; leave out `cluster`$"),
        (lambda sim: sim.cluster(1), {"num_partition": 2}, "num.partitions"),
        (lambda sim: sim.cluster(1), {"node_id": 9}, "node.id cannot be set"),
    ],
)
def test_a_mistake_is_named_and_changes_nothing(start, arguments, words):
    sim = mk.Simulator(seed=7)
    start(sim)
    before = len(sim.trace), sim.now, list(sim._servers_by_address)
    with pytest.raises((ValueError, ConfigError), match=words):
        sim.add_broker(**arguments)
    assert (len(sim.trace), sim.now, list(sim._servers_by_address)) == before


def test_a_program_is_told_to_schedule_the_call():
    sim = mk.Simulator(seed=7)
    sim.cluster(1)

    async def operator(app):
        with pytest.raises(RuntimeError, match=r"sim.call_later\(0, sim.add_broker\)"):
            sim.add_broker()
        sim.call_later(0, sim.add_broker)

    sim.process(operator)
    sim.run(5_000)
    assert [host.name for host in sim.broker_hosts()] == ["broker-1", "broker-2"]


@pytest.mark.slow
@pytest.mark.parametrize("controllers", [0, 1])
@pytest.mark.parametrize("fault", ["kill", "pause", "isolate"])
def test_no_broker_is_added_without_a_quorum(fault, controllers):
    sim = mk.Simulator(seed=7)
    hosts = sim.cluster(brokers=3, controllers=controllers)
    harmed = hosts[-1:] if controllers else hosts[:2]
    for host in harmed:
        sim.isolate(host) if fault == "isolate" else getattr(host, fault)()
    with pytest.raises(mk.KafkaError, match="majority of the controllers"):
        sim.add_broker()
    assert {event.node for event in sim.trace.of("started")} == {host.name for host in hosts}
    sim.heal()
    for host in harmed:
        host.resume() if host.alive else host.restart()
    assert sim.add_broker().node_id == 4 + controllers  # it waits for the election


@pytest.mark.slow
def test_a_broker_that_cannot_register_is_taken_away_again():
    sim = mk.Simulator(seed=7)
    _, controller = sim.cluster(brokers=1, controllers=1)
    sim.call_later(0, controller.kill)
    with pytest.raises(mk.KafkaError, match="broker-3 could not register"):
        sim.add_broker()
    assert sim.address() == "broker-1:9092"
    controller.restart()
    assert sim.add_broker().name == "broker-3"


def test_a_new_broker_cannot_reach_what_is_isolated():
    sim = mk.Simulator(seed=7)
    sim.cluster(brokers=3, controllers=1)
    sim.isolate("broker-1")
    sim.isolate(sim.producer(client_id="shop"))
    sim.isolate("broker-2")
    sim.heal("broker-2")
    sim.cut("broker-1", "broker-2")
    sim.cut("shop", "broker-2")
    sim.add_broker()
    assert {one for one, other in sim.network._held if other == "broker-5"} == {"broker-1", "shop"}


def test_scheduled_calls_add_a_broker_each():
    sim = mk.Simulator(seed=7)
    sim.cluster(brokers=1)
    for _ in range(2):
        sim.call_later(10, sim.add_broker)
    sim.run(100)
    assert brokers_of(sim) == [1, 2, 3]


def scaling_out(sim, acks="all", **configs):
    sim.cluster(brokers=2, controllers=1, min_insync_replicas=2, **configs)
    admin = sim.admin()
    admin.create_topics([mk.NewTopic("orders", replicas=[[1, 2]])])
    shop = sim.producer(acks=acks)
    sim.arrivals(0.005, lambda: shop.send("orders", b"tea"))
    sim.run(1_000)
    new = sim.add_broker()
    admin.reassign_partitions({("orders", 0): [new.node_id, 2]})
    sim.run(3_000)
    return new


@pytest.mark.slow
def test_a_sweep_and_a_search_run_a_story_that_grows():
    rows = sweep(scaling_out, {"acks": [1, "all"]}, seeds=1, workers=1)
    assert [row["lost"] for row in rows] == [0, 0]
    assert all(row["acknowledged"] > 5 for row in rows)
    assert not search(scaling_out, seeds=12, workers=1)


@pytest.mark.slow
def test_an_act_isolates_a_broker_from_a_later_one_too_until_its_repair():
    acts = ["1500 ms: isolate broker-1"]
    assert ("broker-1", "broker-4") in play(scaling_out, 7, acts).network._held
    assert not play(scaling_out, 7, [*acts, "4000 ms: repair broker-1"]).network._held


@pytest.mark.slow
def test_the_theatre_does_not_call_a_broker_down_before_it_is_added():
    before, after = (Theatre(scaling_out, at_ms=ms).svg() for ms in (1_000, 4_000))
    assert "down" not in before and "broker 4" in after


@pytest.mark.real_time
def test_real_clients_reach_a_broker_that_was_added_beside_the_listener():
    sim = mk.Simulator(seed=7)
    sim.cluster(brokers=1)
    with sim.listen() as kafka, mk.Producer(kafka.bootstrap_servers) as producer:
        producer.send("orders", b"tea").result()
        new = sim.add_broker()
        with mk.Admin(kafka.bootstrap_servers) as admin:
            admin.reassign_partitions({("orders", 0): [new.node_id]})
        assert sim.run_until(lambda: sim.leader_of("orders") is new, 20_000)
        assert producer.send("orders", b"cake").result().offset == 1
        sim.call_later(0, sim.add_broker)
        assert sim.run_until(lambda: len(new.node.image.live_brokers()) == 3, 20_000)
    appends = [event for event in sim.trace.of("append") if event.what["topic"] == "orders"]
    assert appends[-1].node == new.name


# --- separate clusters ---
def visit(sim, **where):
    """Let several clients connect, each to the broker that it picks."""
    for _ in range(8):
        sim.producer(**where).send("orders", b"tea").result()


def own_brokers(sim):
    tiny.cluster(sim, 3)


@pytest.mark.parametrize("first", [mk.Simulator.broker, mk.Simulator.cluster, own_brokers])
def test_a_broker_beside_a_cluster_is_refused(first):
    sim = mk.Simulator(seed=7)
    first(sim)
    before = sim.address()
    with pytest.raises(ValueError, match=r"beside broker-1.*sim\.add_broker\(\).*name="):
        sim.broker(4)
    assert sim.address() == before


def test_a_cluster_beside_a_broker_needs_a_name():
    sim = mk.Simulator(seed=7)
    sim.broker(9)
    with pytest.raises(ValueError, match="beside broker-9"):
        sim.cluster()
    sim.cluster(name="west")
    visit(sim)
    assert {event.node for event in sim.trace.of("topic_created")} == {"broker-9"}


def test_the_default_address_leaves_out_a_users_servers():
    sim = mk.Simulator(seed=7)
    sim.host(mk.Node("echo"), listen="echo:1")
    sim.broker(1)
    sim.server(lambda: Broker(BrokerConfig.of(node_id=2)), 2)
    assert sim.address() == "broker-1:9092"


@pytest.mark.parametrize("sizes", [{"brokers": 1_000}, {"brokers": 10**9}, {"controllers": 198}])
def test_a_cluster_that_is_too_large_is_refused_before_it_starts(sizes):
    sim = mk.Simulator()
    with pytest.raises(ValueError, match="at most 200 brokers and controllers"):
        sim.cluster(**sizes)
    assert len(sim.trace) == 0 and len(sim.cluster()) == 3


def test_a_cluster_cannot_grow_beyond_the_limit(monkeypatch):
    monkeypatch.setattr("minikafka.simulator.clusters.MAX_NODES", 4)
    sim = mk.Simulator()
    sim.cluster()
    sim.add_broker()
    with pytest.raises(ValueError, match="at most 4 brokers and controllers in all, not 5"):
        sim.add_broker()
