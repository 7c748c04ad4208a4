"""Who owns each partition, while the members of a group come and go."""

import pytest

import minikafka as mk
from minikafka.simulator.account import account_of
from minikafka.wire.messages.consumer_protocol import (
    ConsumerProtocolAssignment,
    TopicPartitions,
    pack,
)
from minikafka.wire.messages.find_coordinator import FindCoordinatorRequest
from minikafka.wire.messages.heartbeat import HeartbeatRequest
from minikafka.wire.messages.join_group import JoinGroupRequest, JoinGroupRequestProtocol
from minikafka.wire.messages.leave_group import LeaveGroupRequest
from minikafka.wire.messages.sync_group import SyncGroupRequest, SyncGroupRequestAssignment

from .helpers import Library, one_broker, two_brokers

QUICK = {"session_timeout_ms": 500, "heartbeat_interval_ms": 150}


def group_of(sim):
    return account_of(sim.trace).groups.by_name["g"]


def owners(sim):
    """Each partition's owner, and whether it is "read" or "dead". None if it has no owner."""
    latest = [owner.last for _, owner in sorted(group_of(sim).owners.items())]
    return [owner if owner.hold else None for owner in latest]


def state(sim):
    """That of the first member."""
    first, *_ = group_of(sim).states.values()
    return first.last


def member(sim, name="a", **configs):
    consumer = sim.consumer(client_id=name, group_id="g", **configs)
    consumer.subscribe("t")
    consumer.poll(400)
    return consumer


def running_member(sim):
    async def reads_on(app):
        consumer = app.consumer(client_id="a", group_id="g", **QUICK)
        consumer.subscribe("t")
        while True:
            await consumer.poll(1_000)

    program = sim.process(reads_on, "app")
    sim.run(400)
    return program


@pytest.fixture
def sim():
    return one_broker()[0]


@pytest.mark.parametrize("protocol", ["classic", "consumer"])
def test_a_member_owns_its_partitions_until_it_closes(sim, protocol):
    consumer = member(sim, group_protocol=protocol)
    assert owners(sim) == [("a", "read")] * 2
    consumer.close()
    assert (state(sim), owners(sim)) == ("left", [None, None])


@pytest.mark.parametrize(("has_left", "count"), [(False, 3), (True, 2)])
def test_an_added_partition_lacks_an_owner_only_if_the_group_reads_its_topic(sim, has_left, count):
    consumer = member(sim)
    if has_left:
        consumer.close()
    sim.admin().create_partitions({"t": 3})
    sim.producer().send("t", b"tea", partition=2).result()
    assert len(owners(sim)) == count and owners(sim)[-1] is None


def test_the_end_of_an_old_session_takes_nothing_from_a_restarted_member(sim):
    program = running_member(sim)
    program.kill()
    program.restart()
    sim.run(1_000)
    assert (state(sim), owners(sim)) == ("member", [("app-a", "read")] * 2)


def test_a_dead_member_owns_nothing_once_an_administrator_has_removed_it(sim):
    library = Library(sim, "a")
    joined = join(library)
    sync(library, joined, [0, 1])
    library.host.kill()
    Library(sim, "admin").ask(LeaveGroupRequest("g", joined.member_id), version=2)
    assert owners(sim) == [None, None]


def test_a_member_owns_nothing_once_its_commit_is_refused():
    sim, broker = one_broker()
    consumer = member(sim)
    broker.crash()
    broker.restart()
    with pytest.raises(mk.KafkaError):
        consumer.commit()
    assert (state(sim), owners(sim)) == ("removed", [None, None])


def test_a_static_member_keeps_its_partitions_when_it_closes(sim):
    member(sim, group_instance_id="one").close()
    assert owners(sim) == [("a", "dead")] * 2


def test_nobody_owns_a_partition_between_its_revocation_and_its_assignment(sim):
    first = member(sim, **QUICK)
    second = member(sim, "b", **QUICK)
    first.poll(100)
    assert owners(sim) == [("a", "read"), None]
    second.poll(100)
    assert owners(sim) == [("a", "read"), ("b", "read")]
    assert [state for _, state in group_of(sim).states["a"]] == ["joining", "member"]


@pytest.mark.parametrize("instance_id", [None, "static"])
def test_a_member_that_polls_too_late_loses_its_partitions(sim, instance_id):
    member(sim, group_instance_id=instance_id, max_poll_interval_ms=500, **QUICK)
    sim.run(700)
    assert (state(sim), owners(sim)) == ("slow", [None, None])


def test_a_killed_member_owns_its_partitions_until_its_session_ends(sim):
    running_member(sim).kill()
    assert owners(sim) == [("app-a", "dead")] * 2
    sim.run(600)
    assert (state(sim), owners(sim)) == ("killed", [None, None])


@pytest.mark.parametrize("fault", ["paused", "cut"])
def test_a_removed_member_has_read_nothing_since_its_latest_fault(sim, fault):
    program = running_member(sim)
    begin = program.pause if fault == "paused" else lambda: sim.cut("app", "broker-1")
    end = program.resume if fault == "paused" else sim.heal
    moments = []
    for step in begin, end, begin:
        step()
        sim.run(20)
        moments.append(account_of(sim.trace).last)
    sim.run(600)
    assert [len(group_of(sim).readers_at(moment)) for moment in moments] == [2, 2, 0]
    assert (state(sim), owners(sim)) == (fault, [None, None])


def test_a_member_that_is_cut_off_from_its_coordinator_reads_on_until_its_removal():
    sim, _, _ = two_brokers()
    sim.admin().create_topics([mk.NewTopic("__consumer_offsets", replicas=[[2]])])
    running_member(sim)
    sim.cut("app", "broker-2", both_ways=False)
    moment = account_of(sim.trace).last
    sim.run(600)
    assert group_of(sim).readers_at(moment) == {"t-0": "app-a"}
    assert (state(sim), owners(sim)) == ("cut", [None])


@pytest.mark.parametrize("session_ms", [700, 1_500], ids=["before the failover", "after it"])
def test_a_removal_by_a_coordinator_that_is_cut_off_takes_no_partition_away(session_ms):
    sim, _, _ = two_brokers()
    sim.admin().create_topics([mk.NewTopic("__consumer_offsets", replicas=[[1, 2]])])
    sim.run(600)  # until the follower fetches this topic too
    library = Library(sim, "a")
    sync(library, join(library, session_ms=session_ms), [0])
    sim.cut("broker-1", "controller-3")
    sim.cut("broker-1", "broker-2")
    sim.run(session_ms + 600)
    assert [event.node for event in sim.trace.of("member_left")] == ["broker-1"]
    assert owners(sim) == [("a", "read")]


# --- another library -------------------------------------------------------------------


def join(library, member_id="", assignor="range", session_ms=5_000):
    library.ask(FindCoordinatorRequest("g"), version=2)
    protocols = [JoinGroupRequestProtocol(assignor, b"")]
    request = JoinGroupRequest("g", session_ms, 5_000, member_id, None, "consumer", protocols)
    return library.ask(request, version=3)


def sync(library, joined, partitions):
    assignment = pack(ConsumerProtocolAssignment([TopicPartitions("t", partitions)]))
    own = SyncGroupRequestAssignment(joined.member_id, assignment)
    request = SyncGroupRequest("g", joined.generation_id, joined.member_id, assignments=[own])
    library.ask(request, version=2)


@pytest.mark.parametrize(
    ("assignor", "owner"), [("range", None), ("cooperative-sticky", ("a", "read"))]
)
def test_only_a_cooperative_member_keeps_its_partitions_while_it_joins(sim, assignor, owner):
    library = Library(sim, "a")
    joined = join(library, assignor=assignor)
    sync(library, joined, [0, 1])
    joined = join(library, joined.member_id, assignor)
    assert owners(sim) == [owner, owner]
    sync(library, joined, [1])
    assert owners(sim) == [None, ("a", "read")]


def test_another_library_owns_its_assignment_until_it_leaves(sim):
    library = Library(sim, "a")
    joined = join(library)
    sync(library, joined, [0])
    assert owners(sim) == [("a", "read"), None]
    library.ask(LeaveGroupRequest("g", joined.member_id), version=2)
    assert (state(sim), owners(sim)) == ("left", [None, None])


@pytest.mark.parametrize("sign", ["a refused heartbeat", "a generation without it"])
def test_a_member_that_its_coordinator_has_forgotten_owns_nothing(sign):
    sim, broker = one_broker()
    library = Library(sim, "a")
    joined = join(library)
    sync(library, joined, [0, 1])
    broker.crash()
    broker.restart()
    library.reconnect()
    if sign == "a refused heartbeat":
        library.ask(HeartbeatRequest("g", joined.generation_id, joined.member_id), version=2)
    else:
        join(Library(sim, "b"))
    assert (state(sim), owners(sim)) == ("removed", [None, None])


def test_a_refused_sync_takes_no_partition_away(sim):
    library = Library(sim, "a")
    joined = join(library)
    sync(library, joined, [0, 1])
    library.ask(SyncGroupRequest("g", joined.generation_id + 1, joined.member_id), version=2)
    assert owners(sim) == [("a", "read")] * 2


def test_an_assignment_for_a_dead_member_makes_it_no_reader():
    sim, broker = one_broker()
    library = Library(sim, "a")
    joined = join(library)
    broker.pause()
    sync(library, joined, [0, 1])
    library.host.crash()
    broker.resume()
    sim.run(20)
    assert state(sim) == "killed" and not any(owners(sim))
