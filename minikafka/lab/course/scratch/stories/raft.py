"""Stories for elections and Raft's commit. In most, the story itself plays the other voters.

The promises are those of the Raft paper (figures 2, 3 and 8), and of the pre-vote (KIP-996).
"""

from __future__ import annotations

from collections.abc import Container
from dataclasses import dataclass
from functools import partial
from itertools import pairwise
from typing import Any

from minikafka.lab.course.scratch import TASKS
from minikafka.lab.course.scratch.judging import Job, Run, batch, story
from minikafka.node import MS
from minikafka.tiny.partitions import KEY
from minikafka.tiny.raft import END_FILE, VOTE_FILE
from minikafka.tiny.tasks import NOBODY, Server
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.fetch import FetchRequest
from minikafka.wire.messages.vote import VoteRequest, VoteResponse
from minikafka.wire.topics import partitions_of, with_partitions

ONE_VOTE = "An epoch has one leader, so a voter has one vote in it, also after a crash."
MAJORITY = "An epoch has one leader, so that leader needs the votes of a majority in that epoch."
LATEST = "A voter keeps the latest epoch that it has heard of, and acts in no earlier one."
COMPLETE = "Each leader has all committed records."
ENDS = "While a majority is alive and connected, an election ends with a leader."
STAYS = "A leader that a majority follows is not disturbed."
FINAL = "A record is committed as soon as no later leader can replace it, and not before."


def start(run: Run, brokers: int = 3, of: int = 3) -> Any:
    """Returns broker 1's `Raft`. If it starts alone, it knows that the cluster is new."""
    run.start(brokers, [run.kafka.Replication, run.kafka.Quorum], of=of)
    host = run.hosts[1]
    if brokers == 1:
        host.kill()
        host.files.replace(VOTE_FILE, b"[0, null]")
        host.files.replace(END_FILE, b"0")
        host.restart()
        run.sim.run(10)
        run.since_ms = 10  # the picture leaves out this restart
    return host.node.metadata


def lose_power(run: Run) -> None:
    host = run.hosts[1]
    if host.alive:
        host.crash()
    host.restart()
    run.sim.run(10)


def tell(run: Run, epoch: int, leader: int) -> None:
    """Let broker 1 hear who leads an epoch."""
    with run.hosts[1].entered():
        run.hosts[1].node.metadata.learn(epoch, leader)


def elect(run: Run) -> tuple[Any, Any]:
    """Wait for a leader that all voters follow. Returns its machine and a follower's."""
    alive = {node_id: host for node_id, host in run.hosts.items() if host.alive}

    def leaders() -> set[int]:
        return {host.node.metadata.state.leader for host in alive.values()}

    def agree() -> bool:
        return len(leaders()) == 1 and leaders() <= alive.keys()

    assert run.sim.run_until(agree, 6_000), "after 6 s, the voters have not agreed on a leader"
    leader = alive[leaders().pop()]
    run.sim.run(200)
    return leader, next(host for host in alive.values() if host is not leader)


def becomes(run: Run, role: str, timeout_ms: int, times: int = 1) -> bool:
    """Wait until a voter has entered a role so many times since the story began."""

    def count() -> int:
        return [each.what["role"] for each in run.trace.of("quorum_role")].count(role)

    return run.sim.run_until(lambda: count() >= times, timeout_ms)


# --- as a voter ---
def ask(run: Run, candidate: int, epoch: int, voter: int = 1, **fields: Any) -> Job:
    """Ask for a vote, by default for a log that is far ahead."""
    fields = {"last_offset_epoch": 99, "last_offset": 99} | fields
    asked = {KEY: {"replica_id": candidate, "replica_epoch": epoch, **fields}}
    return run.send(with_partitions(VoteRequest, asked), voter)


def vote(run: Run, candidate: int, epoch: int, voter: int = 1, **fields: Any) -> Any:
    """The result of a request for a vote, which must be answered."""
    job = ask(run, candidate, epoch, voter, **fields)
    assert job.outcome != "REPLICA_NOT_AVAILABLE", "after a crash, the voter cannot read VOTE_FILE"
    assert job.value is not None, f"a request for a vote gets {job.outcome}"
    told = job.part.leader_epoch
    assert told >= epoch, f"a voter is asked in epoch {epoch}, but answers leader_epoch={told}"
    return job.part


@story("Raft.enter", promise="Each call emits an event with the new role, epoch and leader.")
def reports(run: Run) -> None:
    """A voter enters several roles, in the same epoch and in later ones."""
    run.picture = None
    raft = start(run, 1)
    roles = [("Follower", 3, 2), ("Prospective", 3, -1), ("Unattached", 4, -1), ("Follower", 4, 3)]
    for role, epoch, leader in roles:
        with run.hosts[1].entered():
            raft.enter(role, epoch, leader)
        when = f"after `enter({role!r}, {epoch}, {leader})`"
        run.expect_event("quorum_role", when, role=role, epoch=epoch, leader=leader)


@story("Raft.enter", "Raft.handle_vote", promise=ONE_VOTE)
def votes_once(run: Run) -> None:
    """Broker 1 votes for 2 in epoch 5, and loses power. Then 3 and 2 ask in 5, and 3 in 6."""
    raft = start(run, 1)
    assert vote(run, 2, 5).vote_granted, "broker 1 refuses the first candidate"
    assert raft.state.leader == 2, "broker 1 does not follow its candidate"
    tell(run, 5, leader=2)
    for _ in range(2):
        lose_power(run)
        run.sim.run(500)
        assert not vote(run, 3, 5).vote_granted, "broker 1 votes for two candidates in epoch 5"
    assert vote(run, 2, 5).vote_granted, "broker 1 does not repeat its vote for 2"
    assert vote(run, 3, 6).vote_granted, "broker 1 refuses 3 in epoch 6, where it has not voted yet"


@story("Raft.enter", "Raft.handle_vote", promise=ONE_VOTE)
def crashes_while_voting(run: Run) -> None:
    """Broker 2 asks twice in each epoch. Broker 1 crashes at each step of its disk in turn."""
    start(run, 1)
    files = run.hosts[1].files
    for steps in range(16):
        epoch = 5 + steps
        run.since_ms = run.sim.now / MS
        files.kill_after(steps)
        jobs = [ask(run, 2, epoch), ask(run, 2, epoch)]
        files.kill_after(None)
        lose_power(run)
        has_voted = any(job.value and job.part.vote_granted for job in jobs)
        assert not (vote(run, 3, epoch).vote_granted and has_voted), (
            f"broker 1 votes for 2 in epoch {epoch}, crashes, and votes for 3 too. From the "
            "response on, the disk must have that vote at every moment"
        )


@story("Raft.enter", "Raft.handle_vote", promise=LATEST)
def keeps_the_epoch(run: Run) -> None:
    """Broker 1 hears of epoch 5 in a pre-vote, and loses power. Then others ask for its vote."""
    start(run, 1)
    assert vote(run, 2, 5, pre_vote=True).vote_granted, "without a leader, it refuses a pre-vote"
    lose_power(run)
    for kind in ("pre-vote", "vote"):
        result = vote(run, 3, 4, pre_vote=kind != "vote")
        assert not result.vote_granted, f"broker 1 grants a {kind} in epoch 4, but has heard of 5"
    assert result.leader_epoch == 5, f"its response has the epoch {result.leader_epoch}, not 5"
    assert not vote(run, 9, 5).vote_granted, "it votes for broker 9, which is no voter"
    assert vote(run, 3, 5).vote_granted, "its pre-vote for 2 keeps it from voting for 3"


def offer_logs(run: Run, logs: dict[tuple[int, int], str], is_granted: bool) -> None:
    """Broker 1 has the log (2, 3). Each of these logs asks it, and has a reason for the answer."""
    raft = start(run, 1)
    with run.hosts[1].entered():
        raft.log.append(batch(3, epoch=2))
    wrongly = "refuses" if is_granted else "grants"
    for epoch, (log, why) in enumerate(logs.items(), start=5):
        run.since_ms = run.sim.now / MS
        for kind in ("pre-vote", "vote"):
            fields = {"last_offset_epoch": log[0], "last_offset": log[1]}
            result = vote(run, 2, epoch, pre_vote=kind != "vote", **fields)
            assert bool(result.vote_granted) == is_granted, (
                f"broker 1's log ends at offset 3, in epoch 2. It {wrongly} a {kind} to one that "
                f"ends at offset {log[1]}, in epoch {log[0]}. {why}"
            )


@story("Raft.handle_vote", promise=COMPLETE)
def refuses_a_log_that_is_behind(run: Run) -> None:
    """A candidate has a shorter log. Another has a longer one, with an earlier last epoch."""
    logs = {
        (2, 2): "That candidate lacks a record, which may be committed",
        (1, 9): "That log is longer, but lacks the records of epoch 2, which may be committed",
    }
    offer_logs(run, logs, is_granted=False)


@story("Raft.handle_vote", promise=ENDS)
def grants_a_log_that_is_not_behind(run: Run) -> None:
    """Candidates have an equal log, a longer one, and a shorter one with a later last epoch."""
    logs = {
        (2, 3): "If equal logs refuse each other, the election never ends",
        (2, 4): "That log has all of broker 1's records",
        (3, 1): "That voter refuses broker 1 too. If the third is dead, the election never ends",
    }
    offer_logs(run, logs, is_granted=True)


@story("Raft.enter", "Raft.handle_vote", promise=STAYS)
def knows_a_leader(run: Run) -> None:
    """Broker 1 has not voted in epoch 5, but has just heard that 2 leads. Then 3 asks."""
    start(run, 1)
    tell(run, 5, leader=2)
    assert not vote(run, 3, 5).vote_granted, "broker 1 votes although the epoch has a leader"
    assert not vote(run, 3, 5, pre_vote=True).vote_granted, (
        "it has just begun to follow 2, but grants a pre-vote as if its leader were silent"
    )


@story("Raft.handle_vote", promise=ENDS)
def keeps_its_timer(run: Run) -> None:
    """Broker 1's leader is dead. Broker 3 asks again and again, and is refused."""
    raft = start(run, 1)
    tell(run, 5, leader=2)
    for _ in range(10):
        vote(run, 3, 4)
        knows_leader = raft.state.leader == 2
        if vote(run, 3, 5).vote_granted and knows_leader:
            run.broken_promise = "A voter that knows the leader of an epoch gives no vote in it."
            raise AssertionError("broker 1 votes for 3 in epoch 5, which the silent 2 has won")
        vote(run, 3, 5, pre_vote=True, last_offset_epoch=-2)
        run.sim.run(300)
    assert becomes(run, "Prospective", 0), (
        "after 3 s, broker 1 has not stood for election. A refusal must not restart its timer, "
        "which `enter` and `heard_at` do. Otherwise the election never ends"
    )


@story("Raft.handle_vote", promise=ENDS)
def outlives_its_leader(run: Run) -> None:
    """Broker 1 has voted for 2, which has been silent for 2 s. Then 3 asks for a pre-vote."""
    start(run, 1)
    vote(run, 2, 5)
    run.sim.run(2_000)
    assert vote(run, 3, 5, pre_vote=True).vote_granted, (
        "broker 1 refuses the pre-vote, although it no longer hears its leader"
    )


@story("Raft.handle_vote", promise=STAYS)
def meets_a_rival(run: Run) -> None:
    """A follower and the leader are asked for votes in the leader's epoch."""
    start(run)
    leader, follower = elect(run)
    run.picture = None
    epoch = leader.node.metadata.epoch
    rival = 6 - leader.node_id - follower.node_id
    for name, host, named in (("follower", follower, NOBODY), ("leader", leader, leader.node_id)):
        for is_pre_vote in (True, False):
            result = vote(run, rival, epoch, host.node_id, pre_vote=is_pre_vote)
            assert not result.vote_granted, f"the {name} supports a rival in the current epoch"
            assert result.leader_id == named, (
                f"the {name} answers leader_id={result.leader_id}, not {named}. Only a leader "
                "names a leader: itself"
            )


# --- as a candidate ---
@dataclass(frozen=True, slots=True)
class Voter:
    """A voter that the story plays. It grants each pre-vote, and its vote in these `epochs`."""

    epochs: Container[int] = range(99)
    after_ms: int = 0


def stand(run: Run, *voters: Voter | None) -> list[int]:
    """Start broker 1 among these voters; None is dead. The list fills with its real epochs."""
    epochs = []

    async def answer(server: Server, voter: Voter, request: VoteRequest) -> VoteResponse:
        asked = partitions_of(request)[KEY]
        if not asked.pre_vote:
            epochs.append(asked.replica_epoch)
        await server.sleep(voter.after_ms)
        grants = asked.pre_vote or asked.replica_epoch in voter.epochs
        return with_partitions(VoteResponse, {KEY: {"vote_granted": grants, "leader_id": NOBODY}})

    async def refuse(request: FetchRequest) -> None:
        raise KafkaError(ErrorCode.NOT_LEADER_OR_FOLLOWER)

    start(run, 1, of=1 + len(voters))
    for node_id, voter in enumerate(voters, start=2):
        if voter:
            server = Server(node_id, [])
            server.route(VoteRequest, partial(answer, server, voter))
            server.route(FetchRequest, refuse)
            run.sim.host(server, listen=f"broker-{node_id}:9092")
    return epochs


def leads(run: Run, timeout_ms: int) -> bool:
    return run.sim.run_until(lambda: run.hosts[1].node.metadata.is_leader, timeout_ms)


@story("Raft.campaign", "Raft.ask_for_votes", promise=f"{MAJORITY} {ENDS}")
def wins(run: Run) -> None:
    """Of three voters, one is dead. The other votes for broker 1 at once."""
    epochs = stand(run, None, Voter())
    assert leads(run, 600), "two of three voters are for broker 1, but it does not lead at once"
    if not epochs:
        run.picture = None  # it would have no message
    assert epochs, (
        "broker 1 leads before any other voter has been asked for a real vote. It needs a majority "
        "of *all* voters, not only of those that have answered so far"
    )
    assert epochs[0] == 1, f"its first request for real votes has the epoch {epochs[0]}, not 1"
    epoch = run.hosts[1].node.metadata.epoch
    assert epoch == 1, f"broker 1 has won epoch 1, but leads epoch {epoch}"


@story("Raft.campaign", "Raft.ask_for_votes", promise=MAJORITY)
def has_half(run: Run) -> None:
    """Of four voters, all grant their pre-votes, but two refuse their votes."""
    stand(run, Voter(), Voter(epochs=()), Voter(epochs=()))
    assert not leads(run, 1_500), "broker 1 leads with 2 of 4 votes. A rival can have the other 2"


@story("Raft.campaign", promise=STAYS)
def loses(run: Run) -> None:
    """Both other voters grant their pre-votes, but refuse their votes."""
    stand(run, Voter(epochs=()), Voter(epochs=()))
    run.sim.run(3_000)
    roles = [each.what["role"] for each in run.trace.of("quorum_role")]
    assert ("Candidate", "Candidate") not in pairwise(roles), (
        'broker 1 loses, and begins the next epoch without a new pre-vote as "Prospective". One '
        "call is one attempt, and it begins with that role"
    )


@story("Raft.enter", "Raft.campaign", promise=ONE_VOTE)
def crashes_while_standing(run: Run) -> None:
    """Broker 1 loses power when it has asked for votes, and again when 3 has won. Then 2 asks."""
    epochs = stand(run, Voter(epochs=()), Voter(epochs=()))
    assert run.sim.run_until(lambda: bool(epochs), 1_000), "broker 1 never asks for real votes"
    lose_power(run)
    tell(run, 1, leader=3)
    lose_power(run)
    assert not vote(run, 2, 1).vote_granted, (
        "broker 1 stands in epoch 1, but votes for 2 in it. Its own vote was not on its disk"
    )


@story("Raft.enter", "Raft.campaign", promise=ONE_VOTE)
def cannot_commit(run: Run) -> None:
    """Broker 1 is elected, but nobody fetches. Its first record times out, and it resigns."""
    stand(run, Voter(), Voter())
    assert leads(run, 1_000), "all voters are for broker 1, but it does not lead"
    raft = run.hosts[1].node.metadata
    assert run.sim.run_until(lambda: not raft.is_leader, 4_000), "broker 1 never resigns"
    assert not vote(run, 2, 1).vote_granted, "broker 1 has led epoch 1, but votes for 2 in it"


@story("Raft.ask_for_votes", promise=ENDS)
def wins_late(run: Run) -> None:
    """Of five voters, two refuse at once. Two vote for broker 1 after 700 ms."""
    stand(run, Voter(epochs=()), Voter(epochs=()), Voter(after_ms=700), Voter(after_ms=700))
    assert leads(run, 1_300), "broker 1 gives up, although the missing votes can still elect it"


@story("Raft.ask_for_votes", promise=f"{MAJORITY} {ENDS}")
def hears_too_few(run: Run) -> None:
    """Of five voters, three are dead."""
    stand(run, Voter(), None, None, None)
    assert not becomes(run, "Candidate", 2_000), "2 of 5 voters count as a majority"
    assert becomes(run, "Prospective", 0, times=2), (
        "broker 1 still waits for the dead voters, so this election never ends"
    )


@story("Raft.ask_for_votes", promise=MAJORITY)
def gets_stale_votes(run: Run) -> None:
    """Of five voters, two vote for broker 1 in epoch 1, one of them too late. A third does in 2."""
    stand(run, Voter(epochs=[1]), Voter(epochs=[1], after_ms=1_500), Voter(epochs=[2]), None)
    has_stolen = leads(run, 3_000) and run.hosts[1].node.metadata.epoch > 1
    assert not has_stolen, "broker 1 counts a vote of epoch 1 in a later epoch"


@story("Raft.campaign", "Raft.ask_for_votes", promise=MAJORITY)
def is_overtaken(run: Run) -> None:
    """Broker 1 stands in epoch 1. While 2's vote is on its way, it votes for 3 in epoch 2."""
    epochs = stand(run, Voter(after_ms=100), None)
    run.sim.run_until(lambda: bool(epochs), 1_000)
    vote(run, 3, 2)
    assert not leads(run, 1_000), (
        "broker 1 leads with the votes of epoch 1, although it has voted for 3 in epoch 2 while it "
        "waited. Now epoch 2 can have two leaders"
    )


@story("Raft.ask_for_votes", promise=STAYS)
def finds_the_leader(run: Run) -> None:
    """While a pre-vote is on its way to broker 1, it hears that 3 leads its epoch."""
    stand(run, Voter(after_ms=100), None)
    becomes(run, "Prospective", 1_000)
    tell(run, 0, leader=3)
    assert not becomes(run, "Candidate", 1_000), (
        "broker 1 has become a follower while it waited, but begins a new epoch. A role can change "
        "within one epoch too"
    )


@story("Raft.campaign", promise=STAYS)
def is_cut_off(run: Run) -> None:
    """A follower is cut off for 4 s."""
    start(run)
    leader, follower = elect(run)
    epoch = leader.node.metadata.epoch
    for host in run.hosts.values():
        if host is not follower:
            run.sim.cut(host.name, follower.name)
    run.sim.run(4_000)
    got = follower.node.metadata.epoch
    assert got == epoch, f"it counts its epoch up from {epoch} to {got}, which deposes the leader"


# --- as the leader ---
def lead(run: Run, voters: int, epochs: list[int]) -> Any:
    """Broker 1 writes a record in each of these epochs, and leads the last. Returns its `Raft`."""
    raft = start(run, 1, of=voters)
    run.picture = None
    for epoch in epochs:
        with run.hosts[1].entered():
            raft.enter("Leader", epoch, leader=1)
        run.begin(raft.store(("leader", 1)), 1)
        run.sim.run(1)
    return raft


def expect_commit(run: Run, ends: list[int], wanted: int, why: str) -> None:
    """The followers report these end offsets."""
    raft = run.hosts[1].node.metadata
    with run.hosts[1].entered():
        for follower, end in zip(raft.followers.values(), ends, strict=True):
            raft.on_fetch(follower, end)
    assert raft.high_watermark == wanted, (
        f"the leader's log ends at {raft.log.end_offset}, and those of its followers at "
        f"{', '.join(map(str, ends))}. The high watermark is {raft.high_watermark}, not {wanted}. "
        f"{why}"
    )
    assert not wanted or run.trace.of("high_watermark"), "only `self.commit` applies the records"


@story("Raft.advance", promise=FINAL)
def commits(run: Run) -> None:
    """The leader of four voters has three records. Its followers copy them one by one."""
    lead(run, voters=4, epochs=[1, 1, 1])
    expect_commit(run, [0, 0, 0], 0, "Only the leader has these records")
    expect_commit(run, [0, 3, 0], 0, "Two of four voters are no majority")
    expect_commit(run, [1, 3, 0], 1, "With the leader, three of four voters have one record")
    expect_commit(run, [1, 3, 2], 2, "With the leader, three of four voters have two records")


@story("Raft.advance", promise=FINAL)
def figure_8(run: Run) -> None:
    """Five voters. The leader of epoch 3 has two records of epoch 1, and then one of its own."""
    lead(run, voters=5, epochs=[1, 1, 3])
    why = (
        "A majority has only the records of epoch 1. If broker 5 has one of epoch 2, it can still "
        "win an election, and replace them (figure 8 of the Raft paper)"
    )
    expect_commit(run, [2, 2, 0, 0], 0, why)
    expect_commit(run, [3, 2, 2, 0], 0, why)
    expect_commit(run, [3, 2, 3, 0], 3, "A majority has the record of epoch 3, and all before it")


# --- in a whole cluster ---
@story("Raft.ask_for_votes", "Raft.advance", promise=ENDS)
def is_alone(run: Run) -> None:
    """The cluster has only one voter."""
    raft = start(run, 1, of=1)
    run.picture = None
    assert leads(run, 600), "broker 1 is a majority by itself, but does not lead at once"
    assert raft.high_watermark, "broker 1 is a majority by itself, but commits nothing"


@story(*(name for name in TASKS.values() if name.startswith("Raft.")), promise=f"{ENDS} {STAYS}")
def elects(run: Run) -> None:
    """Three voters start, and nothing fails for 5 s. Then the leader is killed."""
    start(run)
    leader, _ = elect(run)
    own = leader.node.metadata
    assert own.high_watermark, "the leader has not committed a record of its own epoch"
    epoch = own.epoch
    run.sim.run(5_000)
    assert own.is_leader and own.epoch == epoch, "a healthy leader is replaced"
    leader.kill()
    successor = elect(run)[0].node.metadata
    later = successor.state.leader_epoch
    assert later > epoch, f"the first leader had the epoch {epoch}, and the next has {later}"
    if successor.log.last_epoch != later:
        run.broken_promise = FINAL
        raise AssertionError("the second leader writes no record of its own epoch. Each one must")
    roles = {(it.what.get("role"), it.what.get("epoch")) for it in run.trace.of("quorum_role")}
    wanted = {"Prospective": epoch, "Candidate": later, "Leader": later, "Follower": later}
    for role, at in wanted.items():
        assert (role, at) in roles, f"no `quorum_role` event has role={role!r} and epoch={at}"
