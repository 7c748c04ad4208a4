"""Copies of a cluster, and the failures that are rehearsed on them."""

import json
from dataclasses import replace
from math import inf

import pytest

import minikafka as mk
from minikafka.engine.client.connections import Connections
from minikafka.lab import rehearse
from minikafka.lab.course.helpers.real_cluster import RealCluster
from minikafka.lab.experiments.rehearsal import failures, rehearse_case
from minikafka.simulator.snapshot import NodeLayout, Snapshot, TopicLayout
from minikafka.viz import Theatre
from minikafka.wire.messages.describe_cluster import DescribeClusterRequest

SOUND = Snapshot(
    [NodeLayout(10 + n, "abc"[n % 3], is_controller=n < 3) for n in range(6)],
    {"orders": TopicLayout([[10, 11, 12], [14, 15, 13]])},
    {"min.insync.replicas": "2"},
)
PLANTED = {
    "single": TopicLayout([[13]]),
    "one-rack": TopicLayout([[10, 11], [10, 13]], {"min.insync.replicas": "1"}),
    "strict": TopicLayout([[13, 14, 15]], {"min.insync.replicas": "3"}),
    "unclean": TopicLayout([[10, 11, 12]], {"unclean.leader.election.enable": "true"}),
    "__consumer_offsets": TopicLayout([[15]]),
}


@pytest.fixture(scope="module")
def planted():
    return rehearse(replace(SOUND, topics={**SOUND.topics, **PLANTED}))


def test_a_sound_cluster_pauses_until_its_clients_give_up_on_the_silent_machines():
    result = rehearse(SOUND)
    assert not result.findings
    assert len(result.cases) == 9
    pauses_s = [round(case.outcomes["orders"].no_writes_ms / 1_000) for case in result.cases]
    assert {*pauses_s} <= {9, 12, 30} and max(pauses_s) == 30  # a follower costs only its session


def test_each_planted_weakness_is_named_with_its_setting(planted):
    assert {(finding.topic, finding.setting) for finding in planted.findings} == {
        ("single", "replication.factor"),
        ("__consumer_offsets", "replication.factor"),
        ("one-rack", "broker.rack"),
        ("strict", "min.insync.replicas"),
        ("unclean", "unclean.leader.election.enable"),
    }
    assert planted["broker 13"].outcomes["single"] == (inf, inf, True)
    assert planted["broker 14"].outcomes["single"] == (0, 0, False)
    assert planted["rack-a"].outcomes["one-rack"] == (inf, inf, True)
    assert not planted["broker 10"].outcomes["one-rack"].is_weak
    no_writes_ms, no_reads_ms, loses_records = planted["broker 13"].outcomes["strict"]
    assert (no_writes_ms, no_reads_ms < inf, loses_records) == (inf, True, False)


def test_a_topic_that_refuses_writes_does_not_spoil_the_verdict_on_another():
    topics = {
        "strict": TopicLayout([[12, 10, 11]], {"min.insync.replicas": "3"}),
        "usual": TopicLayout([[10, 12, 11]]),
    }
    assert rehearse(replace(SOUND, nodes=SOUND.nodes[:3], topics=topics)).weak_topics == ["strict"]


@pytest.mark.sample(every=2)
@pytest.mark.parametrize("are_brokers", [True, False])
def test_two_of_three_controllers_in_one_rack_are_named(are_brokers):
    nodes = [
        replace(node, is_controller=are_brokers and node.id in (10, 11, 13)) for node in SOUND.nodes
    ]
    nodes += [] if are_brokers else [NodeLayout(n, "aab"[n], False, True) for n in range(3)]
    result = rehearse(replace(SOUND, nodes=nodes))
    assert [case.name for case in result.cases if case.findings] == ["rack a"]
    assert {finding.setting for finding in result.findings} == {"controller.quorum.voters"}
    assert result["rack a"].outcomes["orders"].no_writes_ms == inf


@pytest.mark.parametrize(
    ("case", "shown"), [("rack a", "one-rack-1"), ("broker 15", "consumer_offsets-0")]
)
def test_a_case_opens_in_the_theatre_with_its_worst_partition(planted, case, shown):
    theatre = planted[case].theatre()
    assert theatre._partitions == [shown] and shown in theatre.svg()
    requests = [event.what.body for event in theatre.sim.trace.of("sent")]
    written = [body.topic_data for body in requests if type(body).__name__ == "ProduceRequest"]
    indexes = {it.index for topics in written for topic in topics for it in topic.partition_data}
    assert indexes == {int(shown[-1])}  # the other partitions would only cost time
    assert len(theatre.sim.trace.of("crashed")) == len(planted[case].nodes)


def test_a_copy_of_a_copy_is_equal_and_was_taken_with_requests_that_read(tmp_path):
    real = mk.Simulator()
    real.cluster_like(replace(SOUND, topics=PLANTED))
    before = len(real.trace)
    snapshot = Snapshot.of(real.admin(client_id="rehearse"))
    sent = {
        e.what.body.NAME
        for e in real.trace.events[before:]
        if (e.node, e.kind) == ("rehearse", "sent")
    }
    assert sent == {
        "ApiVersions",
        "Metadata",
        "DescribeCluster",
        "DescribeQuorum",
        "DescribeConfigs",
        "ListPartitionReassignments",
    }
    assert snapshot.nodes == SOUND.nodes
    for name, topic in PLANTED.items():
        assert snapshot.topics[name].replicas == topic.replicas
        wanted = {"min.insync.replicas": "2"} | topic.configs
        wanted |= {"cleanup.policy": "compact"} if name == "__consumer_offsets" else {}
        assert snapshot.topics[name].configs == wanted

    snapshot.save(tmp_path / "s.json")
    (tmp_path / "saved.json").write_text((tmp_path / "s.json").read_text(), encoding="utf-16")
    sim = mk.Simulator()
    sim.cluster_like(tmp_path / "saved.json")
    again = Snapshot.of(sim.admin())
    assert (again.nodes, again.configs) == (snapshot.nodes, snapshot.configs)
    for name, topic in snapshot.topics.items():  # its brokers now set their defaults explicitly
        configs = {"unclean.leader.election.enable": "false"} | topic.configs
        assert again.topics[name] == TopicLayout(topic.replicas, configs)


def test_the_theatre_breaks_a_story_on_a_copy():
    def story(sim):
        sim.cluster_like(SOUND)
        sim.producer().send("orders", b"tea")
        sim.run(3_000)

    assert Theatre(story, acts=["2 s: kill broker-14"]).sim.trace.of("killed")


def test_a_slow_election_is_a_pause_and_no_weakness():
    nodes = [NodeLayout(id, is_controller=True) for id in (0, 7, 2**31 - 1)]
    ids = [node.id for node in nodes]
    topics = {"a": TopicLayout([ids[n:] + ids[:n] for n in range(3)])}
    slow = {"controller.quorum.election.timeout.ms": "30000"}
    result = rehearse(Snapshot(nodes, topics, slow))
    assert not result.findings
    assert max(case.outcomes["a"].no_writes_ms for case in result.cases) > 30_000


def test_the_partitions_of_a_topic_may_differ_in_their_number_of_replicas():
    replicas = [[10, 11, 12], [13], [15, 14]]
    uneven = replace(SOUND, topics={"_.": TopicLayout(replicas)})
    sim = mk.Simulator()
    sim.cluster_like(uneven)
    sim.run(500)
    partitions = sim.admin().describe_topics(["_."])["_."].partitions
    assert [list(each.replicas) for each in partitions] == replicas
    assert [len(each.in_sync_replicas) for each in partitions] == [3, 1, 2]
    assert rehearse_case(uneven, "broker 13").theatre()._partitions == ["topic-1"]


def test_a_partition_that_is_being_moved_is_copied_with_its_target():
    real = mk.Simulator(trace=False)
    hosts, admin = real.cluster(4), real.admin()
    admin.create_topics([mk.NewTopic("a", replicas=[[1], [2]])])
    hosts[3].close()
    admin.reassign_partitions({("a", 0): [4]})
    real.run(1_000)
    snapshot = Snapshot.of(admin)
    assert snapshot.topics["a"].replicas == [[4], [2]]
    assert "1 partitions are being moved" in "\n".join(snapshot.not_copied)


def test_a_broker_that_is_down_keeps_its_rack():
    real = mk.Simulator(trace=False)
    real.cluster_like(SOUND).hosts[4].kill()
    real.run(15_000)
    assert failures(Snapshot.of(real.admin()))["rack b"] == (11, 14)


@pytest.mark.real_time
def test_a_cluster_that_cannot_list_fenced_brokers_is_copied_too(monkeypatch):
    def learn(connections, connection, now, response):
        for api in response.api_keys:
            if api.api_key == DescribeClusterRequest.API_KEY:
                api.max_version = 1
        original(connections, connection, now, response)

    original = Connections._learn_versions
    monkeypatch.setattr(Connections, "_learn_versions", learn)
    with mk.local_broker(broker_rack="a") as broker:
        assert [node.rack for node in Snapshot.of(broker.address).nodes] == ["a"]


@pytest.mark.real_time
def test_the_chapters_cluster_starts_with_all_brokers_and_ends_with_its_variable():
    cluster = RealCluster()
    processes = [node.process for node in cluster._cluster.nodes.values()]
    with mk.Admin(cluster.address) as admin:
        admin.create_topics([mk.NewTopic("a", replicas=[[1], [2], [3]])])  # none may be fenced
    del cluster
    assert None not in [process.poll() for process in processes]


def test_the_name_of_a_rack_cannot_control_the_terminal():
    snapshot = Snapshot([NodeLayout(1, "\x1b[2J", is_controller=True)], {})
    assert "\x1b" not in repr(rehearse(snapshot))


@pytest.mark.slow
def test_a_broker_that_is_already_down_is_a_weakness(tmp_path):
    real = mk.Simulator()
    hosts = real.cluster(3, min_insync_replicas=2)
    real.admin().create_topics([mk.NewTopic("orders", 1, 3)])
    assert not rehearse(real.admin()).findings
    hosts[2].close()
    real.run(1_000)
    Snapshot.of(real.admin()).save(tmp_path / "shop.json")
    [finding] = rehearse(tmp_path / "shop.json").findings
    assert finding.setting == "brokers [3] are down"


def test_what_cannot_be_copied_is_named():
    real = mk.Simulator()
    hosts = real.cluster(3, controllers=1)
    real.admin().create_topics([mk.NewTopic("a", 3, 3), mk.NewTopic("b")])
    hosts[2].kill()
    real.run(11_000)
    notes = "\n".join(mk.Simulator().cluster_like(real.admin(), topics=["a"]).not_copied)
    for part in (
        "brokers [3] are down",
        "controllers [4]",
        "3 partitions are under",
        "1 other",
    ):
        assert part in notes


@pytest.mark.parametrize(
    ("change", "why"),
    [
        (lambda s: s.pop("nodes"), "it lacks 'nodes'"),
        (lambda s: s.update(version=2), "version is not 1"),
        (lambda s: s["nodes"][0].update(id="x"), "needs an id"),
        (lambda s: s["nodes"][0].update(rak="a"), "rak"),
        (lambda s: s["topics"]["orders"].update(replicas=[[10, 10]]), "replicas of orders-0"),
        (lambda s: s["topics"]["orders"].update(replicas=[[10.0]]), "replicas of orders-0"),
        (lambda s: s["topics"].update({"my orders": {"replicas": [[10]]}}), "topic names may"),
        (lambda s: s.update(not_copied=None), "not_copied must be a list"),
        (lambda s: s["topics"]["orders"].update(replicas=[[7]]), "replicas of orders-0"),
        (lambda s: s["topics"]["orders"].update(replicas=[[10]] * 2_001), "--topics"),
        (lambda s: s["topics"]["orders"].update(configs={"flush.ms": "soon"}), "flush.ms"),
        (lambda s: s["configs"].update({"min.insync.replica": "1"}), "did you mean"),
        (lambda s: s["configs"].update({"min.insync.replicas": "0"}), "at least 1"),
    ],
)
def test_a_bad_snapshot_is_refused_with_the_cause(call, tmp_path, change, why):
    SOUND.save(path := tmp_path / "s.json")
    fields = json.loads(path.read_text())
    change(fields)
    path.write_text(json.dumps(fields))
    done = call("rehearse", str(path))
    assert (done.code, done.output) == (2, "")
    assert why in done.errors


@pytest.mark.real_time
def test_the_command_reads_a_real_broker_and_its_snapshot_works_without_it(
    call, tmp_path, monkeypatch
):
    path = str(tmp_path / "shop.json")
    with mk.local_broker() as broker, mk.Admin(broker.address) as admin:
        admin.create_topics([mk.NewTopic("orders", 2)])
        live = call("rehearse", "-b", broker.address)
        assert call("rehearse", "-b", broker.address, "--save", path).code == 0
        assert call("rehearse", "-b", broker.address, "--topics", "order").code == 2
    assert live.code == 1
    assert "The times are those of Java clients with the default request.timeout.ms." in live.output
    assert "replication.factor: orders-0 has only one replica" in live.output
    assert call("rehearse", path) == live
    [row] = map(json.loads, call("rehearse", path, "--json").output.splitlines())
    assert row["topics"]["orders"] == {
        "no_writes_ms": None,
        "no_reads_ms": None,
        "loses_records": True,
    }

    opened = []
    monkeypatch.setattr("click.launch", opened.append)
    monkeypatch.setattr("tempfile.tempdir", str(tmp_path))
    call("rehearse", path, "--open", "broker-1")
    [page] = tmp_path.glob("*.html")
    assert opened == [page.as_uri()]
    assert "broker 1 loses power" in page.read_text(encoding="utf-8")


def test_spaces_around_a_rack_do_not_make_another_rack():
    racks = ["north hall", " north hall ", "south"]
    nodes = [NodeLayout(n, rack, is_controller=n == 2) for n, rack in enumerate(racks)]
    snapshot = Snapshot(nodes, {"orders": TopicLayout([[0, 1]])})
    assert failures(snapshot)["rack north hall"] == (0, 1)
    assert rehearse(snapshot)["rack north hall"].outcomes["orders"].no_reads_ms == inf
