"""Individual quorum members: their files, the requests they reject, and a lone voter.

Elections and faults are in `test_chaos.py` and `test_quorum_scenarios.py`.
"""

from __future__ import annotations

import json
from typing import Any

import pytest

from minikafka.engine.raft.quorum_state import FILE, Election, read_election, write_election
from minikafka.engine.raft.raft import Role
from minikafka.engine.raft.replicated_log import DIRECTORY, ReplicatedLog, control_batch
from minikafka.engine.raft.snapshots import SnapshotId
from minikafka.engine.raft.voters import IN_CONFIG, Listener, Quorum, Voter, VoterHistory, VoterSet
from minikafka.node import MS
from minikafka.record.batch import batches
from minikafka.record.records import decode
from minikafka.simulator.disk import MemoryFile, MemoryFiles
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.control_records import decode_control, encode_control
from minikafka.wire.messages.fetch import FetchPartition, FetchRequest, FetchTopic, ReplicaState
from minikafka.wire.messages.metadata_records import FeatureLevelRecord
from minikafka.wire.messages.vote import PartitionData, TopicData, VoteRequest
from tests.engine.raft.raft_world import START, World, voter

# `00000000000000000000-0000000000.checkpoint`, as `kafka-storage format --standalone` of Apache
# Kafka 4.3.1 has written it: a header and the first voters, then a footer.
FORMATTED = bytes.fromhex(
    "00000000000000000000009a0000000002b77d6c58002000000002000001a29271ecbb000001a29271ecbbff"
    "ffffffffffffffffffffffffff000000032a0000000800000003160000000001a29271ec9600001e00000208"
    "000000050a000000010000820100000408000000066e00000200000007249844ccfef24f009d17bd87164c19"
    "a4020b434f4e54524f4c4c45520a3132372e302e302e3198b500000000010000000000000000000000030000"
    "003f0000000002dd573c4e002000000000000001a29271eccf000001a29271eccfffffffffffffffffffffff"
    "ffffff000000011a00000008000000040600000000"
)
DIRECTORY_ID = bytes.fromhex("249844ccfef24f009d17bd87164c19a4")
NOBODY_YET = Quorum(IN_CONFIG, 0, VoterSet())


def test_a_directory_formatted_by_apache_kafka_has_its_first_voter() -> None:
    files = MemoryFiles()
    files.make_directory(DIRECTORY)
    files.replace(f"{DIRECTORY}/{SnapshotId(0, 0).name}.checkpoint", FORMATTED)
    quorum = ReplicatedLog(files, NOBODY_YET, START).history.latest
    listener = Listener("CONTROLLER", "127.0.0.1", 39093)
    assert quorum == Quorum(-1, 1, VoterSet([Voter(7, DIRECTORY_ID, (listener,))]))


def test_control_records_are_those_of_apache_kafka() -> None:
    for position, header in batches(FORMATTED):
        for record in decode(FORMATTED, position, header):
            assert record.key is not None and record.value is not None
            message = decode_control(record.key[3], record.value)
            assert message is not None
            assert encode_control(message) == record.value
            [(at, one)] = batches(data := control_batch([message], START).build())
            assert decode(data, at, one)[0].key == record.key


def test_the_election_is_stored_as_by_apache_kafka() -> None:
    files = MemoryFiles()
    files.make_directory(DIRECTORY)
    election = Election(5, 102, 7, DIRECTORY_ID)
    write_election(files, DIRECTORY, election, Quorum(4, 1, VoterSet()))
    assert files.read(f"{DIRECTORY}/{FILE}") == (
        b'{"leaderId":102,"leaderEpoch":5,"votedId":7,"votedDirectoryId":'
        b'"JJhEzP7yTwCdF72HFkwZpA","data_version":1}'
    )
    assert read_election(files, DIRECTORY) == election
    write_election(files, DIRECTORY, election, Quorum(-1, 0, VoterSet([Voter(7), Voter(102)])))
    assert json.loads(files.read(f"{DIRECTORY}/{FILE}")) == {
        "clusterId": "",
        "leaderId": 102,
        "leaderEpoch": 5,
        "votedId": 7,
        "appliedOffset": 0,
        "currentVoters": [{"voterId": 7}, {"voterId": 102}],
        "data_version": 0,
    }
    assert read_election(files, DIRECTORY) == Election(5, 102, 7)


@pytest.mark.parametrize("text", [b"", b"[]", b"{}", b'{"leaderEpoch":1', b'{"leaderEpoch":"x"}'])
def test_a_voter_that_may_have_forgotten_its_vote_does_not_start(text: bytes) -> None:
    files = MemoryFiles()
    files.make_directory(DIRECTORY)
    files.replace(f"{DIRECTORY}/{FILE}", text)
    with pytest.raises(ValueError, match="quorum-state is damaged"):
        read_election(files, DIRECTORY)


def test_a_lone_voter_goes_on_in_its_epoch_until_there_are_others() -> None:
    world = World(voters=1, observers=1)
    member = world.members[1]
    for count in range(1, 4):
        world.start()
        assert member.raft is not None and member.raft.role is Role.LEADER
        assert (member.raft.epoch, member.leads) == (1, True)
        world.append(1)
        assert len(member.state) == count
        member.stop()
    assert not member.files.exists(f"{DIRECTORY}/{FILE}")
    world.start()
    world.run(100)
    answers: list[Any] = []
    world.change_voter(2, True, answers.append)
    world.run(1000)
    assert [answer.error_code for answer in answers] == [ErrorCode.NONE]
    assert read_election(member.files, DIRECTORY) == Election(1, 1, 1, member.me.directory_id)
    member.stop()
    world.start()
    world.run_until(lambda: world.leader() is not None)
    world.run_until(lambda: len({raft.epoch for raft in world.rafts()}) == 1)
    assert world.rafts()[0].epoch > 1


def test_a_lone_voter_has_committed_and_flushed_when_append_returns(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    world = World(voters=1)
    world.start()
    flushed = []
    flush = MemoryFile.flush
    monkeypatch.setattr(MemoryFile, "flush", lambda file: (flushed.append(file.path), flush(file)))
    world.append(1, 3)
    assert world.acknowledged == ["0", "1", "2"]
    assert [path for path in flushed if path.endswith(".log")] == [f"{DIRECTORY}/{0:020}.log"]
    world.members[1].stop()
    world.start()
    assert world.members[1].state == ["0", "1", "2"]


def test_a_snapshot_is_due_when_the_log_has_grown() -> None:
    world = World(voters=1, metadata_log_max_record_bytes_between_snapshots=1000)
    world.start()
    [raft] = world.rafts()
    assert not raft.is_snapshot_due
    world.append(1, 100)
    assert raft.is_snapshot_due
    assert world.snapshot(1)
    assert not world.snapshot(1)  # nothing is new
    world.run(10)
    assert not raft.is_snapshot_due


def test_only_the_leader_appends() -> None:
    world = World()
    world.start()
    world.run(3000)
    follower = next(raft for raft in world.rafts() if raft.role is Role.FOLLOWER)
    with pytest.raises(KafkaError, match=f"NOT_CONTROLLER: node {follower.leader_id} leads"):
        follower.append([FeatureLevelRecord("a", 1)], world.now)


def fetch(epoch: int, offset: int = 0, last_epoch: int = 0, **more: Any) -> FetchRequest:
    partition = FetchPartition(
        current_leader_epoch=epoch, fetch_offset=offset, last_fetched_epoch=last_epoch
    )
    topics = [FetchTopic("__cluster_metadata", bytes(15) + b"\1", [partition])]
    return FetchRequest(replica_state=ReplicaState(9, -1), topics=topics, **more)


# Observed with Apache Kafka 4.3.1, but for the last two.
@pytest.mark.parametrize(
    ("request_", "error"),
    [
        (fetch(1), "NONE"),
        (fetch(0), "FENCED_LEADER_EPOCH"),
        (fetch(2), "UNKNOWN_LEADER_EPOCH"),
        (fetch(1, last_epoch=-1), "INVALID_REQUEST"),
        (fetch(1, cluster_id="another"), "INCONSISTENT_CLUSTER_ID"),
        (fetch(1, last_epoch=2), "INVALID_REQUEST"),
        (fetch(1, offset=-1), "INVALID_REQUEST"),
    ],
)
def test_a_leader_refuses_what_it_cannot_answer(request_: FetchRequest, error: str) -> None:
    world = World(voters=1)
    world.start()
    answers: list[Any] = []
    raft = world.rafts()[0]
    raft.handle(request_, world.now, lambda now, answer: answers.append(answer))
    [answer] = answers
    if answer.responses:
        [partition] = answer.responses[0].partitions
        assert ErrorCode(partition.error_code).name == error
        assert (partition.current_leader.leader_id, partition.current_leader.leader_epoch) == (1, 1)
        assert [(each.node_id, each.port) for each in answer.node_endpoints] == [(1, 9001)]
    else:
        assert ErrorCode(answer.error_code).name == error


def test_a_fetch_waits_for_records_or_its_time() -> None:
    world = World(voters=1)
    world.start()
    raft, answers = world.rafts()[0], []
    request = fetch(1, raft.log_end_offset, 1, max_wait_ms=500)
    request.topics[0].partitions[0].high_watermark = raft.high_watermark

    def reply(now: int, answer: Any) -> None:
        answers.append(((now - START) // MS, len(answer.responses[0].partitions[0].records) > 0))

    raft.handle(request, world.now, reply)
    world.run(600)
    raft.handle(request, world.now, reply)
    world.run(100)
    world.append(1)
    assert answers == [(500, False), (700, True)]


def test_a_vote_for_another_node_at_this_address_is_refused() -> None:
    world = World()
    world.start(1)
    raft, answers = world.rafts()[0], []
    data = PartitionData(0, 5, 2, voter(2).directory_id, b"another disk....", 0, 0)
    request = VoteRequest("c", 1, [TopicData("__cluster_metadata", [data])])
    raft.handle(request, world.now, lambda now, answer: answers.append(answer))
    [result] = answers[0].topics[0].partitions
    assert (result.error_code, result.vote_granted) == (ErrorCode.INVALID_VOTER_KEY, False)


def test_a_voter_with_a_new_disk_does_not_count_as_the_old_one() -> None:
    """It has forgotten its promises, so the other voter cannot commit with it."""
    world = World(voters=2)
    world.start()
    world.run_until(lambda: world.leader() is not None)
    leader = world.leader()
    assert leader is not None
    other = 3 - leader.me.node_id
    world.run(1000)
    world.members[other].stop()
    world.members[other] = type(world.members[other])(world, other, disk=2)
    world.start(other)
    before = leader.high_watermark
    world.append(leader.me.node_id)
    world.run(1000)
    assert world.members[other].raft is not None
    assert world.members[other].raft.log_end_offset == leader.log_end_offset  # it may read
    assert leader.high_watermark == before


def test_an_observer_votes_when_it_has_not_heard_from_the_leader_for_a_while() -> None:
    """It may be a voter without knowing it, if only the candidate's log records the change."""
    world = World(voters=1, observers=1)
    world.start()
    world.run(1000)
    leader, observer = world.rafts()
    world.change_voter(2, True, lambda answer: None)
    world.cut([1], [2])
    while len(leader.voters) == 1:
        world.run(0.1)
    world.members[1].stop()
    world.cuts.clear()
    world.start(1)
    assert [len(raft.voters) for raft in (world.rafts()[0], observer)] == [2, 1]
    world.run_until(lambda: all(len(raft.voters) == 2 for raft in world.rafts()), 10_000)


def test_the_leader_describes_the_quorum() -> None:
    world = World(voters=3, observers=1)
    world.start()
    world.run(4000)
    leader = world.leader()
    assert leader is not None
    [topic] = leader.describe(world.now).topics
    [data] = topic.partitions
    assert (data.leader_id, data.leader_epoch, data.high_watermark) == (leader.me.node_id, 1, 3)
    assert [(each.replica_id, each.log_end_offset) for each in data.current_voters] == [
        (1, 3), (2, 3), (3, 3)
    ]  # fmt: skip
    assert [each.replica_id for each in data.observers] == [4]
    now_ms = world.now // MS
    assert all(now_ms - each.last_caught_up_timestamp <= 600 for each in data.current_voters)
    follower = next(raft for raft in world.rafts() if raft.role is Role.FOLLOWER)
    [data] = follower.describe(world.now).topics[0].partitions
    assert data.error_code == ErrorCode.NOT_LEADER_OR_FOLLOWER


@pytest.mark.parametrize(
    ("kraft_version", "node_id", "is_added", "error"),
    [
        (0, 4, True, "UNSUPPORTED_VERSION"),  # the voters are in the configs
        (1, 1, True, "DUPLICATE_VOTER"),
        (1, 4, False, "VOTER_NOT_FOUND"),
        (1, 5, True, "REQUEST_TIMED_OUT"),  # it is not there
    ],
)
def test_changes_of_voters_that_are_refused(
    kraft_version: int, node_id: int, is_added: bool, error: str
) -> None:
    world = World(voters=3, observers=2, kraft_version=kraft_version)
    world.start(1, 2, 3, 4)
    world.run(4000)
    answers: list[Any] = []
    world.change_voter(node_id, is_added, answers.append)
    world.run(3000)
    assert [ErrorCode(answer.error_code).name for answer in answers] == [error]


def test_voters_can_change_when_kraft_version_is_raised() -> None:
    world = World(voters=3, observers=1, kraft_version=0)
    world.start(1, 2)
    world.run(4000)
    leader = world.leader()
    assert leader is not None
    with pytest.raises(KafkaError, match="controller 3 has not fetched from this leader yet"):
        leader.upgrade(world.now)
    world.start()
    world.run(4000)
    leader.upgrade(world.now)
    world.run(2000)
    answers: list[Any] = []
    world.change_voter(4, True, answers.append)
    world.run(2000)
    assert [answer.error_code for answer in answers] == [ErrorCode.NONE]
    world.members[1].stop()
    world.start()
    for raft in world.rafts():
        assert (raft.kraft_version, [*raft.voters.by_id]) == (1, [1, 2, 3, 4])


def test_a_voter_tells_its_new_address() -> None:
    world = World()
    world.start()
    world.run(4000)
    leader = world.leader()
    assert leader is not None
    other = next(each for each in world.members.values() if each.me != leader.me)
    other.stop()
    other.me = other.me._replace(listeners=(Listener("CONTROLLER", "127.0.0.1", 7777),))
    other.start()
    world.run(4000)
    assert leader.address_of(other.me.node_id) == ("127.0.0.1", 7777)
    assert all(raft.voters.by_id[other.me.node_id] == other.me for raft in world.rafts())


def test_voters_follow_the_log() -> None:
    history = VoterHistory(Quorum(IN_CONFIG, 1, VoterSet([Voter(1), Voter(2)])))
    history.add(Quorum(4, 1, VoterSet([Voter(1)])))
    assert len(history.latest.voters) == 1
    assert (history.may_vote(Voter(2), 4), history.may_vote(Voter(2), 5)) == (True, False)
    assert history.before(4).offset == IN_CONFIG
    history.truncate(4)
    assert len(history.latest.voters) == 2
