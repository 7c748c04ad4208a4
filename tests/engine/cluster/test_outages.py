"""Operators act during an outage, and machines fail in unusual ways. No record is lost."""

import pytest

import minikafka as mk
from minikafka.engine.broker.registration import read_previous_epoch
from minikafka.engine.log.checkpoint import write_clean_shutdown
from minikafka.wire.errors import ErrorCode, KafkaError
from tests.engine.cluster.trusting import trusting_cluster


def cluster(brokers=3, controllers=1, **configs):
    """A cluster with topic t, whose only partition is on brokers 1 (its leader), 2 and 3."""
    sim = mk.Simulator(1, trace=False)
    hosts = trusting_cluster(sim, brokers, controllers, min_insync_replicas=2, **configs)
    admin = sim.admin()
    admin.create_topics([mk.NewTopic("t", 1, 3)])
    admin.reassign_partitions({("t", 0): [1, 2, 3]})
    while admin.list_reassignments():
        sim.run(100)
    admin.elect_leaders()
    return sim, hosts, admin


def partition(admin, topic="t"):
    return admin.describe_topics([topic])[topic].partitions[0]


def values(sim):
    with sim.consumer(auto_offset_reset="earliest") as consumer:
        consumer.assign([("t", 0)])
        return [record.value for _ in range(6) for record in consumer.poll(500)]


@pytest.mark.parametrize("resource", [("topic", "t"), ("broker", "")])
@pytest.mark.parametrize("min_isr", [1, 3])
def test_brokers_rejoin_after_min_isr_has_changed_without_them(resource, min_isr):
    sim, hosts, admin = cluster()
    for host in hosts[1:3]:
        host.close()
    admin.alter_configs({resource: {"min.insync.replicas": min_isr}})
    for host in hosts[1:3]:
        host.restart()
    sim.run(3_000)
    assert sorted(partition(admin).in_sync_replicas) == [1, 2, 3]


@pytest.mark.parametrize(("resource", "min_isr"), [(("topic", "t"), 1), (("broker", ""), 3)])
def test_a_partition_without_a_leader_survives_a_change_of_min_isr(resource, min_isr):
    sim, hosts, admin = cluster(brokers=4)
    sim.producer().send("t", b"kept").result()
    for host in reversed(hosts[:3]):
        host.close()
    admin.alter_configs({resource: {"min.insync.replicas": min_isr}})
    for host in reversed(hosts[:3]):
        host.restart()
    sim.run(3_000)
    assert (sorted(partition(admin).in_sync_replicas), values(sim)) == ([1, 2, 3], [b"kept"])


def test_a_leader_that_may_commit_alone_leaves_no_replica_eligible():
    sim, hosts, admin = cluster(brokers=4)
    for host in reversed(hosts[:3]):
        host.close()
    admin.alter_configs({("topic", "t"): {"min.insync.replicas": 1}})
    hosts[0].restart()
    sim.producer().send("t", b"kept").result()
    hosts[0].close()
    for host in hosts[1], hosts[0]:
        host.restart()
        sim.run(2_000)
    assert values(sim) == [b"kept"]


@pytest.mark.parametrize("resource", [("topic", "t"), ("broker", "1")])
def test_turning_eligible_replicas_on_again_trusts_no_outdated_replica(resource):
    sim, hosts, admin = cluster(brokers=4)
    for host in hosts[2], hosts[1]:
        host.close()
    admin.update_features({"eligible.leader.replicas.version": 0}, downgrade=True)
    admin.alter_configs({resource: {"min.insync.replicas": 1}})
    sim.producer().send("t", b"kept").result()
    admin.update_features({"eligible.leader.replicas.version": 1})
    sim.run(100)
    assert hosts[0].node.config.min_insync_replicas == 2
    hosts[0].close()
    for host in hosts[1], hosts[0]:
        host.restart()
        sim.run(2_000)
    assert values(sim) == [b"kept"]


@pytest.mark.parametrize("snapshot_bytes", [200, 1 << 20])
def test_a_deposed_leader_commits_nothing_when_it_learns_of_a_lower_min_isr(snapshot_bytes):
    sim, (old, second, third, _), _ = cluster(
        metadata_log_max_record_bytes_between_snapshots=snapshot_bytes
    )
    third.close()
    second.close()
    sim.producer(acks=1, enable_idempotence=False).send("t", b"uncommitted").result()
    sim.cut("broker-1", "controller-4")
    sim.cut("broker-1", "broker-2")
    second.restart()
    sim.run(12_000)
    mk.Admin("broker-2:9092", world=sim).alter_configs({("topic", "t"): {"min.insync.replicas": 1}})
    mk.Producer("broker-2:9092", world=sim).send("t", b"committed").result()
    sim.heal("broker-1", "controller-4")
    sim.run(5_000)
    replica = old.node.replicas.find("t", 0)
    assert (replica.leadership, replica.high_watermark) == (None, 0)


@pytest.mark.parametrize("down", [[5], [5, 4]])
def test_a_move_cannot_be_cancelled_if_only_new_replicas_have_all_records(down):
    sim, hosts, admin = cluster(brokers=7)
    hosts[5].close()  # so that the move cannot finish
    admin.reassign_partitions({("t", 0): [4, 5, 6]})
    sim.run(3_000)
    for host in hosts[:3]:
        host.close()
    sim.producer().send("t", b"kept").result()
    for node_id in down:
        hosts[node_id - 1].close()
    with pytest.raises(KafkaError, match="would require an unclean leader election"):
        admin.reassign_partitions({("t", 0): None})
    for node_id in down:
        hosts[node_id - 1].restart()
    sim.run(3_000)
    assert values(sim) == [b"kept"]


def test_lowering_min_isr_commits_at_once():
    sim, hosts, admin = cluster()
    for host in hosts[1:3]:
        host.close()
    sim.producer(acks=1, enable_idempotence=False).send("t", b"waits").result()
    admin.alter_configs({("topic", "t"): {"min.insync.replicas": 1}})
    sim.run(10)
    assert hosts[0].node.replicas.find("t", 0).high_watermark == 1


@pytest.mark.parametrize("delay_ms", [0, 2, 5, 10])
def test_a_broker_finds_the_leader_after_its_old_one_was_removed(delay_ms):
    sim = mk.Simulator(1, trace=False)
    hosts = sim.cluster(2, 3)
    admin = mk.Admin("broker-1:9092", world=sim)
    admin.update_features({"kraft.version": 1})
    sim.run(1_000)
    quorum = admin.describe_quorum()
    (leader,) = (each for each in quorum.replicas if each.node_id == quorum.leader)
    admin.remove_raft_voter(leader.node_id, leader.directory_id)
    sim.run(delay_ms)
    hosts[1].kill()
    hosts[1].restart()
    sim.run(10_000)
    assert sorted(admin.describe_cluster().brokers) == [1, 2]


def test_a_new_controller_leaves_healthy_leaders_alone():
    sim, hosts, admin = cluster(controllers=0, leader_imbalance_check_interval_seconds=20)
    hung = admin.describe_quorum().leader
    healthy, third = sorted({1, 2, 3} - {hung})
    admin.reassign_partitions({("t", 0): [healthy, hung, third]})
    admin.elect_leaders()
    admin.reassign_partitions({("t", 0): [hung, healthy, third]})
    hosts[hung - 1].pause()
    image = hosts[healthy - 1].node.image
    assert not sim.run_until(lambda: image.topics["t"].partitions[0].leader != healthy, 15_000)
    hosts[hung - 1].resume()
    assert sim.run_until(lambda: image.topics["t"].partitions[0].leader == hung, 25_000)


def segments(files):
    return [f"t-0/{name}" for name in files.list("t-0") if name.endswith(".log")]


LOSSES = {
    "the directory": lambda files: files.remove("t-0"),
    "all segments": lambda files: [files.remove(each) for each in segments(files)],
    "the last segment": lambda files: files.remove(segments(files)[-1]),
    "the last records": lambda files: files.open(segments(files)[-1]).truncate(0),
    "the evidence, too": lambda files: [
        files.remove(each) for each in ("t-0", "replication-offset-checkpoint", "log-end-offsets")
    ],
    "a failed flush": None,
}


@pytest.mark.parametrize("age_ms", [0, 6_000])
@pytest.mark.parametrize("loss", LOSSES)
def test_a_replica_that_lost_its_latest_records_does_not_lead(loss, age_ms):
    sim, (leader, second, third, _), admin = cluster()
    admin.alter_configs({("topic", "t"): {"internal.segment.bytes": 500}})
    producer = sim.producer()
    for number in range(20):
        sim.run(age_ms if number == 10 else 0)
        producer.send("t", b"%d" % number).result()
    third.kill()
    sim.run(50)
    if LOSSES[loss]:
        second.kill()
        LOSSES[loss](second.files)
    else:
        second.files.fail_flush()
        second.node.timers.at(sim.now, second.node.replicas.find("t", 0).log.flush)
        second._take_turn()
        assert not second.alive
    sim.run(50)
    leader.kill()
    for host in second, leader, third:
        host.restart()
        sim.run(2_000)
    assert values(sim) == [b"%d" % number for number in range(20)]
    assert len(partition(admin).in_sync_replicas) == 3


def test_a_sole_replica_that_has_just_been_copied_notices_the_loss_of_its_log():
    sim, (leader, second, third, _), admin = cluster()
    admin.reassign_partitions({("t", 0): [1]})
    sim.run(6_000)
    sim.producer().send("t", b"kept").result()
    admin.reassign_partitions({("t", 0): [1, 2, 3]})
    sim.run(1_500)
    for host in third, second, leader:
        host.kill()
        sim.run(50)
    leader.files.remove("t-0")
    for host in leader, second, third:
        host.restart()
        sim.run(2_000)
    assert values(sim) == [b"kept"]


@pytest.mark.parametrize("operations", range(12))
def test_a_kill_during_the_next_start_does_not_hide_a_lost_log(operations):
    sim, (leader, second, third, _), _ = cluster()
    sim.producer().send("t", b"kept").result()
    for host in third, second, leader:
        host.kill()
        sim.run(50)
    second.files.remove("t-0")
    second.files.kill_after(operations)
    second.restart()
    sim.run(500)
    second.files.kill_after(None)
    for host in second, leader, third:
        if not host.alive:
            host.restart()
        sim.run(2_000)
    assert values(sim) == [b"kept"]


@pytest.mark.parametrize("operations", range(0, 20, 3))
def test_a_kill_during_a_start_commits_nothing(operations):
    sim, (leader, second, _, _), admin = cluster()
    admin.create_topics([mk.NewTopic("deleted", 1, 3)])
    sim.run(6_000)
    second.pause()
    sim.producer(acks=1, enable_idempotence=False).send("t", b"uncommitted").result()
    leader.kill()
    mk.Admin("broker-3:9092", world=sim).delete_topics(["deleted"])
    leader.files.kill_after(operations)
    leader.restart()
    sim.run_until(lambda: not leader.alive or leader.node.is_open)
    assert b"t 0 1" not in leader.files.read("replication-offset-checkpoint")


def test_a_replaced_broker_neither_acknowledges_nor_leads_nor_returns():
    sim, (one, old, _, _), admin = cluster()
    producer = mk.Producer("broker-1:9092", world=sim)
    producer.send("t", b"first").result()
    old.pause()
    sim.run(12_000)
    new = sim._servers.start_member("new-2", old.node.static, old.node.membership)
    sim.run(2_000)
    old.resume()
    sim.run(2_000)
    sim.cut("new-2", "broker-1")
    future = producer.send("t", b"second")
    sim.run(2_000)
    assert not future.done()
    sim.heal()
    one.kill()
    assert future.result().offset == 1
    assert partition(admin).leader == 2
    assert old.node.replicas.find("t", 0).leadership is None
    new.kill()
    sim.run(20_000)
    assert sorted(admin.describe_cluster().brokers) == [3]


def test_a_partition_without_a_leader_recovers_after_eligible_replicas_are_turned_off():
    sim, hosts, admin = cluster(brokers=4)
    sim.producer().send("t", b"kept").result()
    admin.reassign_partitions({("t", 0): [3, 2, 1]})
    for host in reversed(hosts[:3]):
        host.close()
    admin.update_features({"eligible.leader.replicas.version": 0}, downgrade=True)
    hosts[2].restart()  # the first replica, which left the ISR while it was large enough
    sim.run(2_000)
    assert partition(admin).leader not in (1, 2, 3)
    hosts[1].restart()
    sim.run(2_000)
    assert (partition(admin).leader, values(sim)) == (2, [b"kept"])


def test_the_last_leader_returns_after_eligible_replicas_are_turned_on():
    sim, hosts, admin = cluster(brokers=4)
    sim.producer().send("t", b"kept").result()
    admin.update_features({"eligible.leader.replicas.version": 0}, downgrade=True)
    for host in reversed(hosts[:3]):
        host.close()
    admin.update_features({"eligible.leader.replicas.version": 1})
    hosts[0].files.remove("boot.id")  # so it cannot show that it has all its records
    hosts[1].restart()
    sim.run(2_000)
    assert partition(admin).leader == -1
    hosts[0].restart()
    sim.run(2_000)
    assert (partition(admin).leader, values(sim)) == (1, [b"kept"])


def test_a_broker_stays_eligible_after_a_clean_shutdown_by_apache_kafka():
    sim, hosts, admin = cluster(brokers=4)
    for host in reversed(hosts[:3]):
        host.close()
    files = hosts[1].files
    epoch = read_previous_epoch(files)
    files.remove("boot.id")
    write_clean_shutdown(files, epoch)
    hosts[1].restart()
    sim.run(2_000)
    assert partition(admin).leader == 2


@pytest.mark.parametrize("protocol", ["classic", "consumer"])
def test_groups_are_read_from_the_committed_state_while_replication_stalls(protocol):
    sim, hosts, admin = cluster(offsets_topic_num_partitions=1, group_initial_rebalance_delay_ms=0)
    member = sim.consumer(group_id="g", group_protocol=protocol, enable_auto_commit=False)
    member.subscribe("t")
    while not member.assignment():
        member.poll(100)
    member.commit({("t", 0): 1})
    other = sim.consumer(group_id="uncommitted", enable_auto_commit=False)
    other.committed([("t", 0)])
    before = admin.describe_consumer_groups(["g"]), admin.list_consumer_groups()
    leader = partition(admin, "__consumer_offsets").leader
    followers = [host for host in hosts[:3] if host is not hosts[leader - 1]]
    for host in followers:
        host.pause()
    member.commit_async({("t", 0): 2})
    other.commit_async({("t", 0): 2})
    sim.run(100)
    for host in followers:
        host.kill()
    sim.run(1_000)
    began = sim.now
    admin = mk.Admin(f"broker-{leader}:9092", world=sim)
    assert (admin.describe_consumer_groups(["g"]), admin.list_consumer_groups()) == before
    assert admin.list_consumer_group_offsets("g")["t", 0].offset == 1
    assert sim.now - began < 1_000_000


@pytest.mark.parametrize("protocol", ["classic", "consumer"])
def test_a_loaded_group_equals_the_group_that_was_written(protocol):
    sim = mk.Simulator(1, trace=False)
    broker = sim.broker(offsets_topic_num_partitions=1, group_initial_rebalance_delay_ms=0)
    admin = sim.admin()
    admin.create_topics([mk.NewTopic("a"), mk.NewTopic("b")])
    consumer = sim.consumer(group_id="g", group_protocol=protocol)
    for topics in ["a"], ["a", "b"]:
        consumer.subscribe(topics)
        while len(consumer.assignment()) < len(topics):
            consumer.poll(100)
    consumer.poll(1_000)

    def state():
        group = broker.node.groups.shard("g").groups["g"]
        stored = group.generation_record(0, {}) if protocol == "classic" else group.describe()
        return stored, group.subscribed(["a", "b"]), admin.describe_consumer_groups(["g"])

    before = state()
    broker.close()
    broker.restart()
    sim.run(10)
    assert state() == before
    with pytest.raises(KafkaError) as refusal:
        admin.delete_consumer_group_offsets("g", [("b", 0)])
    assert refusal.value.code == ErrorCode.GROUP_SUBSCRIBED_TO_TOPIC


def test_admin_changes_voters_features_and_registrations():
    sim, hosts, admin = cluster(brokers=4, controllers=3)

    def voters():
        return [each.node_id for each in admin.describe_quorum().replicas if each.is_voter]

    directory_id = hosts[6].node.identity.directory_id
    assert admin.describe_features()["kraft.version"] == 0
    with pytest.raises(KafkaError, match=r"voter 7: voters are fixed at kraft\.version 0"):
        admin.remove_raft_voter(7, directory_id)
    admin.update_features({"kraft.version": 1})
    sim.run(1_000)
    assert admin.describe_features()["kraft.version"] == 1
    with pytest.raises(KafkaError, match="Can't downgrade"):
        admin.update_features({"group.version": 0})
    admin.remove_raft_voter(7, directory_id)
    sim.run(3_000)
    assert voters() == [5, 6]
    admin.add_raft_voter(7, directory_id, ["CONTROLLER://controller-7:9093"])
    assert voters() == [5, 6, 7]
    hosts[3].close()
    admin.unregister_broker(4)
    with pytest.raises(KafkaError, match="broker 4: Broker ID 4 is not currently registered"):
        admin.unregister_broker(4)
    with pytest.raises(ValueError, match=r"directory\.id in meta\.properties"):
        admin.remove_raft_voter(7, "seven")
    with pytest.raises(ValueError, match="CONTROLLER://host:9093"):
        admin.add_raft_voter(7, directory_id, "controller-7:9093")


@pytest.mark.parametrize("protocol", ["classic", "consumer"])
def test_a_removed_members_pending_commit_does_not_move_the_group_back(protocol):
    sim = mk.Simulator(1, trace=False)
    sim.broker(group_initial_rebalance_delay_ms=0)
    admin, errors = sim.admin(), []
    admin.create_topics([mk.NewTopic("t")])
    member = sim.consumer(
        group_id="g", group_protocol=protocol, enable_auto_commit=False, max_poll_interval_ms=5_000
    )
    member.subscribe("t")
    while not member.assignment():
        member.poll(100)
    sim.cut(member.name, "broker-1")
    sim.run(1)
    member.commit_async({("t", 0): 0})  # the next one waits behind it
    member.commit_async({("t", 0): 1}, lambda offsets, error: errors.append(error))
    sim.run(50_000)
    admin.alter_consumer_group_offsets("g", {("t", 0): 5})
    sim.heal()
    sim.run(5_000)
    member.poll(1_000)
    assert admin.list_consumer_group_offsets("g")["t", 0].offset == 5
    assert [type(each).__name__ for each in errors] == ["CommitFailed"]
