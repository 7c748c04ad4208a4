"""Stories for elections and Raft's commit. In most, the story itself plays the other voters.

The promises are those of the Raft paper (figures 2, 3 and 8), and of the pre-vote (KIP-996).
"""

from __future__ import annotations

from collections.abc import Container
from dataclasses import dataclass
from functools import partial
from itertools import pairwise
from typing import Any

from minikafka import viz
from minikafka.lab.course.build_kafka import TASKS
from minikafka.lab.course.build_kafka.judging import TITLE, Job, Run, batch, stages, story
from minikafka.lab.course.helpers.diagrams import show_logs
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
GIVES_UP = "An old attempt never disturbs the leader that a voter follows now."
FIRST_RECORD = "Each new leader writes a record of its own epoch at once, and commits it."
FINAL = "A record is committed only when no later leader can replace it."


def start(run: Run, brokers: int = 3, of: int = 3) -> Any:
    """Returns broker 1's `Raft`. If it starts alone, it knows that the cluster is new."""
    run.start(brokers, [run.kafka.Replication, run.kafka.Quorum], of=of)
    host = run.hosts[1]
    if brokers == 1:
        host.kill()
        host.files.replace(VOTE_FILE, b"[0, null]")
        host.files.replace(END_FILE, b"0")
        with run.during("Broker 1 starts in epoch 0, with an empty log and without a vote."):
            host.restart()
            run.sim.run(10)
        run.since_ms = 10  # the picture leaves out this restart
        run.describe = lambda: describe(run)
    return host.node.metadata


def describe(run: Run) -> str:
    raft = run.hosts[1].node.metadata
    leader = "NOBODY" if raft.state.leader == NOBODY else raft.state.leader
    values = f"broker 1 has epoch {raft.epoch}, leader {leader} and vote {raft.voted_for}"
    events = run.trace.of("quorum_role")[-3:]
    roles = [f'"{it.what["role"]}" in epoch {it.what["epoch"]}' for it in events]
    return f"{values}. It last entered {', then '.join(roles)}" if roles else values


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

    run.picture = partial(viz.Election, run.sim, title=TITLE)
    assert run.sim.run_until(agree, 6_000), "after 6 s, the voters do not follow one live leader"
    run.picture = None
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
    job = run.wait(ask(run, candidate, epoch, voter, **fields), 100)
    assert job.outcome != "REPLICA_NOT_AVAILABLE", "after a crash, the voter cannot read VOTE_FILE"
    assert job.value is not None, f"a request for a vote gets {job.outcome}"
    told = job.part.leader_epoch
    assert told >= epoch, f"a voter is asked in epoch {epoch}, but responds with the epoch {told}"
    return job.part


CALLS = [  # the arguments of `enter`, and the vote that the voter has after it
    (("Follower", 3, 2, 2), 2),
    (("Follower", 3, 2, None), 2),
    (("Follower", 3, 3, None), 2),  # its candidate has lost
    (("Follower", 4, 3, None), None),  # the same leader has won again
    (("Prospective", 4, NOBODY, None), None),
    (("Unattached", 5, NOBODY, None), None),
    (("Follower", 5, 2, 2), 2),
    (("Prospective", 5, NOBODY, None), 2),
    (("Candidate", 6, NOBODY, 1), 1),
    (("Leader", 6, 1, None), 1),
]


def enter(run: Run, *calls: tuple[Any, ...]) -> str:
    """Call broker 1's `enter` with these arguments. Returns the first words of a verdict."""
    run.picture = None
    for call in calls:
        with run.hosts[1].entered():
            run.hosts[1].node.metadata.enter(*call)
    return "after " + " and ".join(f"`enter{call}`" for call in calls)


@story("Raft.enter", promise="Each call takes effect, even if the leader stays the same.")
def reports(run: Run) -> None:
    """A voter enters several roles, in the same epoch and in later ones."""
    stand(run, Voter(), Voter())
    raft = run.hosts[1].node.metadata
    for call, _ in CALLS:
        role, epoch, leader, _ = call
        began = raft.broker.now
        when = f"the voter's leader was {raft.state.leader}. Then, {enter(run, call)}"
        run.expect_event("quorum_role", when, role=role, epoch=epoch, leader=leader)
        assert raft.epoch == epoch, f"{when}, `self.epoch` is {raft.epoch}"
        got = (raft.state.leader, raft.state.leader_epoch)
        assert got == (leader, epoch), f"{when}, the state has leader {got[0]} and epoch {got[1]}"
        if role == "Follower":
            assert began <= raft.heard_at <= raft.broker.now, f"{when}, `heard_at` is not `now`"
            assert run.count("Fetch", 250, "broker-1"), f"{when}, the voter does not fetch"


@story("Raft.enter", promise="`vote=None` is no new vote. Only a later epoch clears the old vote.")
def remembers(run: Run) -> None:
    """A voter enters several roles, with a new vote and without."""
    raft = start(run, 1)
    for (before, _), (call, wanted) in pairwise(CALLS):
        when = enter(run, before, call)
        assert raft.voted_for == wanted, f"{when}, `voted_for` is {raft.voted_for}, not {wanted}"


@story("Raft.enter", promise="The epoch and the vote survive a crash.")
def stores(run: Run) -> None:
    """A voter enters two roles, and loses power. This repeats with other roles."""
    start(run, 1)
    for (before, _), (call, voted_for) in pairwise(CALLS):
        when = enter(run, before, call)
        lose_power(run)
        raft = run.hosts[1].node.metadata
        got = [raft.epoch, raft.voted_for]
        wanted = [call[1], voted_for]
        assert got == wanted, f"{when}, a restart has the epoch and the vote {got}, not {wanted}"


@story("Raft.handle_vote", promise=ENDS)
def grants(run: Run) -> None:
    """Broker 1 is in epoch 0, and has not voted. Broker 2 asks for its vote in epoch 5."""
    start(run, 1)
    assert vote(run, 2, 5).vote_granted, "broker 1 refuses the first candidate"


@story("Raft.handle_vote", promise=LATEST)
def refuses_the_past(run: Run) -> None:
    """Broker 1 has heard of epoch 5. Then 2 asks in epoch 4, and in epoch 5."""
    start(run, 1)
    tell(run, 5, leader=NOBODY)
    assert not vote(run, 2, 4).vote_granted, "broker 1 votes in epoch 4, but has heard of 5"
    assert vote(run, 2, 5).vote_granted, "broker 1 refuses 2 in epoch 5, which is the latest"


@story("Raft.handle_vote", promise=f"Only a voter can be a candidate. {LATEST}")
def meets_a_stranger(run: Run) -> None:
    """Broker 9, which is no voter, asks in epoch 5. Then 2 asks, and is silent for 2 s. Then 9
    asks for a pre-vote."""
    raft = start(run, 1)
    try:
        assert not vote(run, 9, 5).vote_granted, "broker 1 votes for broker 9, which is no voter"
    finally:  # fetching from it raises a KeyError, which says less
        assert raft.state.leader != 9, "broker 1 follows broker 9, which is no voter"
    assert vote(run, 2, 5).vote_granted, "broker 1 refuses 2, although it has not voted in epoch 5"
    run.sim.run(2_000)
    assert not vote(run, 9, 5, pre_vote=True).vote_granted, (
        "broker 1 grants a pre-vote to broker 9, which is no voter. So 9 can begin an epoch that "
        "it cannot win, and interrupt the voters' own election"
    )


@story("Raft.enter", "Raft.handle_vote", promise=ONE_VOTE)
def votes_once(run: Run) -> None:
    """In epoch 5, broker 2 asks twice, 1 loses power, and 3 and 2 ask. Then 3 asks in epoch 6."""
    raft = start(run, 1)
    assert vote(run, 2, 5).vote_granted, "broker 1 refuses the first candidate"
    assert raft.state.leader == 2, "broker 1 does not follow its candidate"
    assert raft.voted_for == 2, f"broker 1 votes for 2, but its `voted_for` is {raft.voted_for}"
    assert vote(run, 2, 5).vote_granted, "broker 2 missed the first answer, and gets a no"
    tell(run, 5, leader=2)
    for _ in range(2):
        lose_power(run)
        run.sim.run(500)
        assert not vote(run, 3, 5).vote_granted, "broker 1 votes for two candidates in epoch 5"
    assert vote(run, 2, 5).vote_granted, "broker 2 missed the first answer, and gets a no"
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
    run.broken_promise = ENDS
    assert vote(run, 3, 5).vote_granted, (
        "broker 1 refuses 3 in epoch 5, where it gave only a pre-vote"
    )


OFFERS = [  # a candidate's log, whether a voter with the log [1, 2, 2] accepts it, and why
    ([1, 2], False, "The candidate lacks a record, which may be committed"),
    ([1, 1, 1, 1], False, "The candidate lacks the records of epoch 2, which may be committed"),
    ([1, 2, 2], True, "An equal log is not behind"),
    ([1, 2, 2, 2], True, "The candidate has all of broker 1's records"),
    ([1, 3], True, "A log with a later last epoch is not behind, even if it is shorter"),
]


def offer_logs(run: Run, kind: str) -> None:
    raft = start(run, 1)
    with run.hosts[1].entered():
        raft.log.append(batch(1, epoch=1))
        raft.log.append(batch(2, offset=1, epoch=2))
    for epoch, (log, is_granted, why) in enumerate(OFFERS, start=5):
        logs = {"broker 1": [1, 2, 2], "candidate": log}
        run.picture = partial(show_logs, f"A candidate asks broker 1 for a {kind}", logs)
        fields = {"last_offset_epoch": log[-1], "last_offset": len(log)}
        result = vote(run, 2, epoch, pre_vote=kind != "vote", **fields)
        wrongly = "refuses" if is_granted else "grants"
        assert bool(result.vote_granted) == is_granted, (
            f"broker 1's log ends at offset 3, in epoch 2. The candidate's log ends at offset "
            f"{len(log)}, in epoch {log[-1]}. Broker 1 {wrongly} the {kind}. {why}"
        )


@story("Raft.handle_vote", promise=f"{COMPLETE} Of any two logs, one can win.")
def compares_logs(run: Run) -> None:
    """Candidates with five different logs ask for a vote, each in a new epoch."""
    offer_logs(run, "vote")


@story("Raft.handle_vote", promise="A pre-vote compares the logs as a real vote does.")
def previews_logs(run: Run) -> None:
    """Candidates with five different logs ask for a pre-vote, each in a new epoch."""
    offer_logs(run, "pre-vote")


@story("Raft.handle_vote", promise="The winner of an epoch keeps its followers.")
def comes_too_late(run: Run) -> None:
    """Broker 1 has not voted in epoch 5, but knows that 2 leads. 3 asks, also when 2 is silent."""
    raft = start(run, 1)
    tell(run, 5, leader=2)
    assert not vote(run, 3, 5).vote_granted, "broker 1 votes although the epoch has a leader"
    raft.heard_at -= 2_000 * MS
    assert not vote(run, 3, 5).vote_granted, "it votes in epoch 5, which the silent 2 has won"
    assert vote(run, 3, 6).vote_granted, "broker 1 refuses 3 in epoch 6, which has no leader yet"
    assert vote(run, 3, 6).vote_granted, "broker 1 follows 3, but does not repeat its vote for 3"


@story("Raft.enter", "Raft.handle_vote", promise=STAYS)
def knows_a_leader(run: Run) -> None:
    """Broker 1 has not voted in epoch 5, but has just heard that 2 leads. Then 3 asks."""
    start(run, 1)
    tell(run, 5, leader=2)
    assert not vote(run, 3, 5, pre_vote=True).vote_granted, (
        "it has just begun to follow 2, but grants a pre-vote as if its leader were silent"
    )


@story("Raft.handle_vote", promise=LATEST)
def is_left_behind(run: Run) -> None:
    """Broker 1 follows 2 in epoch 5. Broker 3 asks for a pre-vote in epoch 6. It cannot go back, so
    it has no leader until the others move on."""
    start(run, 1)
    tell(run, 5, leader=2)
    vote(run, 3, 6, pre_vote=True)  # this checks the epoch of the response


@story("Raft.handle_vote", promise=ENDS)
def keeps_its_timer(run: Run) -> None:
    """Broker 1's leader is dead. Broker 3 asks again and again, with an old epoch or log."""
    start(run, 1)
    tell(run, 5, leader=2)
    for _ in range(10):
        vote(run, 3, 4)
        vote(run, 3, 5, last_offset_epoch=-2)
        vote(run, 3, 5, pre_vote=True, last_offset_epoch=-2)
        run.sim.run(300)
    assert becomes(run, "Prospective", 0), (
        "after 3 s, broker 1 has not stood for election. A refusal must not restart its timer, "
        "as `enter` does"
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
    run.picture = None  # the votes come too close together to be read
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
    if not leads(run, 600):
        for event in run.trace.of("quorum_role"):
            role, leader = event.what["role"], event.what["leader"]
            assert role != "Leader" or leader == 1, 'broker 1 enters "Leader" without `leader=1`'
        raise AssertionError("two of three voters are for broker 1, but it does not lead in 600 ms")
    assert epochs, "broker 1 leads before any other voter has been asked for a real vote"
    assert epochs[0] == 1, f"its first request for real votes has the epoch {epochs[0]}, not 1"
    epoch = run.hosts[1].node.metadata.epoch
    assert epoch == 1, f"broker 1 has won epoch 1, but leads epoch {epoch}"


@story("Raft.ask_for_votes", promise=MAJORITY)
def has_no_support(run: Run) -> None:
    """Of three voters, one is dead. The other grants its pre-vote, but refuses its vote."""
    stand(run, None, Voter(epochs=()))
    assert not leads(run, 600), "broker 1 leads, but only 1 of 3 voters is for it"


@story("Raft.campaign", "Raft.ask_for_votes", promise=MAJORITY)
def has_half(run: Run) -> None:
    """Of four voters, all grant their pre-votes, but two refuse their votes."""
    stand(run, Voter(), Voter(epochs=()), Voter(epochs=()))
    assert not leads(run, 1_500), "broker 1 leads, but only 2 of 4 voters are for it"


@story("Raft.campaign", promise=STAYS)
def loses(run: Run) -> None:
    """Both other voters grant their pre-votes, but refuse their votes."""
    stand(run, Voter(epochs=()), Voter(epochs=()))
    run.sim.run(3_000)
    roles = [each.what["role"] for each in run.trace.of("quorum_role")]
    assert ("Candidate", "Candidate") not in pairwise(roles), (
        'broker 1 enters "Candidate" twice, and not "Prospective" in between. One call is one '
        "attempt, and each attempt begins with a pre-vote"
    )


@story("Raft.enter", "Raft.campaign", promise=ONE_VOTE)
def crashes_while_standing(run: Run) -> None:
    """Broker 1 loses power when it has asked for votes, and again when 3 has won. Then 2 asks."""
    epochs = stand(run, Voter(epochs=()), Voter(epochs=()))
    assert run.sim.run_until(lambda: bool(epochs), 1_000), "broker 1 asks for no real vote in 1 s"
    lose_power(run)
    tell(run, 1, leader=3)
    lose_power(run)
    assert not vote(run, 2, 1).vote_granted, (
        "broker 1 stands in epoch 1, but votes for 2 in it. Its own vote must survive a crash"
    )


@story("Raft.enter", "Raft.campaign", "Raft.handle_vote", promise=ONE_VOTE)
def cannot_commit(run: Run) -> None:
    """Broker 1 is elected, but nobody fetches. Its first record times out, and it resigns."""
    stand(run, Voter(), Voter())
    assert leads(run, 1_000), "all voters are for broker 1, but it does not lead within 1 s"
    raft = run.hosts[1].node.metadata
    assert run.sim.run_until(lambda: not raft.is_leader, 4_000), "broker 1 still leads after 4 s"
    assert not vote(run, 2, 1).vote_granted, "broker 1 has led epoch 1, but votes for 2 in it"


@story("Raft.ask_for_votes", promise=ENDS)
def wins_late(run: Run) -> None:
    """Of five voters, two refuse at once. Two vote for broker 1 after 700 ms."""
    stand(run, Voter(epochs=()), Voter(epochs=()), Voter(after_ms=700), Voter(after_ms=700))
    assert leads(run, 1_300), "3 of 5 voters are for broker 1, but it does not lead within 1.3 s"


@story("Raft.ask_for_votes", promise=f"{MAJORITY} {ENDS}")
def hears_too_few(run: Run) -> None:
    """Of five voters, three are dead."""
    stand(run, Voter(), None, None, None)
    assert not becomes(run, "Candidate", 2_000), "your function returns True with 2 of 5 voters"
    assert becomes(run, "Prospective", 0, times=2), (
        "after 2 s, broker 1 has not begun a second attempt. Wait at most `ELECTION_TIMEOUT_MS`"
    )


@story("Raft.ask_for_votes", promise=MAJORITY)
def gets_stale_votes(run: Run) -> None:
    """Of five voters, two vote for broker 1 in epoch 1, one of them too late. A third does in 2."""
    stand(run, Voter(epochs=[1]), Voter(epochs=[1], after_ms=1_500), Voter(epochs=[2]), None)
    has_stolen = leads(run, 3_000) and run.hosts[1].node.metadata.epoch > 1
    assert not has_stolen, "broker 1 leads a later epoch, but had a majority only in epoch 1"


def expect_to_follow(run: Run, what: str) -> None:
    """Broker 1 has begun to follow 3 while it waited for votes. The verdict names its next role."""
    first = len(run.trace.of("quorum_role"))
    raft = run.hosts[1].node.metadata
    run.sim.run_until(lambda: raft.state.leader != 3, 1_000)
    for event in run.trace.of("quorum_role")[first:]:
        assert event.what["leader"] == 3, (
            f"while it waits, broker 1 {what}. Then it stops following 3, and enters "
            f'"{event.what["role"]}" in epoch {event.what["epoch"]}'
        )


@story("Raft.campaign", "Raft.ask_for_votes", promise=GIVES_UP)
def is_overtaken(run: Run) -> None:
    """Broker 1 stands in epoch 1. While 2's vote is on its way, it votes for 3 in epoch 2."""
    epochs = stand(run, Voter(after_ms=100), None)
    assert run.sim.run_until(lambda: bool(epochs), 1_000), "broker 1 asks for no real vote in 1 s"
    assert vote(run, 3, 2).vote_granted, "broker 1 has left epoch 1 before 2's vote could arrive"
    expect_to_follow(run, "votes for 3 in epoch 2")


@story("Raft.campaign", "Raft.ask_for_votes", promise=GIVES_UP)
def finds_the_leader(run: Run) -> None:
    """While a pre-vote is on its way to broker 1, it hears that 3 leads its epoch."""
    stand(run, Voter(after_ms=100), None)
    assert becomes(run, "Prospective", 1_000), 'broker 1 does not enter "Prospective" within 1 s'
    epoch = run.hosts[1].node.metadata.epoch
    tell(run, epoch, leader=3)
    expect_to_follow(run, f"hears that 3 leads epoch {epoch}")


@story("Raft.ask_for_votes", promise=MAJORITY)
def hears_a_later_epoch(run: Run) -> None:
    """While 2's vote for epoch 1 is on its way, broker 1 hears of epoch 2, which has no leader."""
    epochs = stand(run, Voter(epochs=[1], after_ms=100), None)
    assert run.sim.run_until(lambda: bool(epochs), 1_000), "broker 1 asks for no real vote in 1 s"
    tell(run, 2, leader=NOBODY)
    assert not leads(run, 500), "broker 1 leads epoch 2, in which nobody has voted for it"


@story("Raft.campaign", promise=ONE_VOTE)
def keeps_its_vote(run: Run) -> None:
    """Broker 1 has voted for 2 in epoch 5. Then it hears nothing, and asks for pre-votes."""
    stand(run, None, None)
    vote(run, 2, 5)
    run.sim.run(3_000)
    got = run.hosts[1].node.metadata.voted_for
    assert got == 2, f"broker 1's vote is now {got}. Asking for pre-votes must not change it"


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
    assert got == epoch, f"nobody hears the follower, but its epoch goes from {epoch} to {got}"


# --- as the leader ---
def lead(run: Run, voters: int, epochs: list[int]) -> Any:
    """Broker 1 writes a record in each of these epochs, and leads the last. Returns its `Raft`."""
    raft = start(run, 1, of=voters)
    run.picture = None
    run.describe = lambda: ""
    for epoch in epochs:
        with run.during(f"Broker 1 begins to lead epoch {epoch}. No follower has fetched yet."):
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
    logs = {"leader": raft}
    for node_id, end in enumerate(ends, start=2):
        logs[f"broker {node_id}"] = [raft.log.epoch_at(offset) for offset in range(end)]
    run.picture = partial(show_logs, "What each follower has of the leader's log", logs)
    assert raft.high_watermark == wanted, (
        f"the leader's log ends at {raft.log.end_offset}, and those of its followers at "
        f"{', '.join(map(str, ends))}. The high watermark must be {wanted}, but is "
        f"{raft.high_watermark}. {why}"
    )
    assert not wanted or run.trace.of("high_watermark"), "only `self.commit` applies the records"


@story("Raft.advance", promise="The leader commits its own records when a majority has them.")
def has_three_voters(run: Run) -> None:
    """The leader of three voters has three records. Its followers copy them one by one."""
    lead(run, voters=3, epochs=[1, 1, 1])
    expect_commit(run, [0, 0], 0, "Only the leader has these records")
    expect_commit(run, [0, 1], 1, "With the leader, two of three voters have one record")
    expect_commit(run, [3, 1], 3, "With the leader, two of three voters have all records")


@story("Raft.advance", promise="The leader commits its own records when a majority has them.")
def commits(run: Run) -> None:
    """The leader of four voters has three records. Its followers copy them one by one."""
    raft = lead(run, voters=4, epochs=[1, 1, 1])
    assert not raft.high_watermark, "the leader commits while each follower's `end_offset` is -1"
    expect_commit(run, [0, 0, 0], 0, "Only the leader has these records")
    expect_commit(run, [0, 3, 0], 0, "Two of four voters are no majority")
    expect_commit(run, [1, 3, 0], 1, "With the leader, three of four voters have one record")
    expect_commit(run, [1, 3, 2], 2, "With the leader, three of four voters have two records")


@story("Raft.advance", promise=FINAL)
def figure_8(run: Run) -> None:
    """Five voters. The leader of epoch 4 has two older records, and then one of its own."""
    lead(run, voters=5, epochs=[1, 2, 4])
    why = (
        "The older records have the epochs 1 and 2. If broker 5 has one of epoch 3 instead, it "
        "can still win an election, and replace them"
    )
    expect_commit(run, [2, 2, 0, 0], 0, why)
    expect_commit(run, [3, 2, 2, 0], 0, why)
    expect_commit(run, [3, 2, 3, 0], 3, "A majority has the record of epoch 4, and all before it")


# --- in a whole cluster ---
@story("Raft.ask_for_votes", "Raft.advance", promise=ENDS)
def is_alone(run: Run) -> None:
    """The cluster has only one voter."""
    raft = start(run, 1, of=1)
    run.picture = None
    assert leads(run, 600), "broker 1 is a majority by itself, but does not lead within 600 ms"
    assert raft.high_watermark, "broker 1 is a majority by itself, but commits nothing"


@story(*(name for name in TASKS.values() if name.startswith("Raft.")), promise=f"{ENDS} {STAYS}")
def elects(run: Run) -> None:
    """Three voters start, and nothing fails for 5 s. Then the leader is killed."""
    start(run)
    leader, _ = elect(run)
    own = leader.node.metadata
    if not own.high_watermark:
        run.broken_promise = FIRST_RECORD
        raise AssertionError("200 ms after the election, the leader has committed no record")
    epoch = own.epoch
    run.sim.run(5_000)
    assert own.is_leader and own.epoch == epoch, f"the healthy leader stops leading epoch {epoch}"
    leader.kill()
    successor = elect(run)[0].node.metadata
    later = successor.state.leader_epoch
    assert later > epoch, f"the first leader had the epoch {epoch}, and the next has {later}"
    if successor.log.last_epoch != later:
        run.broken_promise = FIRST_RECORD
        raise AssertionError("the second leader writes no record of its own epoch. Each one must")
    roles = {(it.what.get("role"), it.what.get("epoch")) for it in run.trace.of("quorum_role")}
    wanted = {"Prospective": epoch, "Candidate": later, "Leader": later, "Follower": later}
    for role, at in wanted.items():
        assert (role, at) in roles, f"no `quorum_role` event has role={role!r} and epoch={at}"
    run.picture = lambda: viz.Election(run.sim)


COUNTING = (has_half, wins_late, hears_too_few, gets_stale_votes, is_alone)
PRE_VOTES = (keeps_the_epoch, previews_logs, knows_a_leader, keeps_its_timer, outlives_its_leader)
CRASHES = (stores, votes_once, crashes_while_voting, keeps_the_epoch, crashes_while_standing)
stages(
    "Raft.ask_for_votes",
    ("wait for a majority", wins, has_no_support),
    ("count any number of voters, within the timeout", *COUNTING),
    ("survive a rival", is_overtaken, finds_the_leader, hears_a_later_epoch, elects),
)
stages(
    "Raft.campaign",
    ("win an epoch", wins, has_half),
    ("vote for nobody else in it", crashes_while_standing),
    ("fail without harm", is_overtaken, is_cut_off, loses, finds_the_leader, keeps_its_vote),
    ("write a first record", cannot_commit, elects),
)
stages(
    "Raft.handle_vote",
    ("grant a vote", grants),
    ("vote for one candidate in an epoch", votes_once, crashes_while_voting, cannot_commit),
    ("keep the latest epoch", refuses_the_past),
    ("refuse a log that is behind", compares_logs),
    ("respect a known leader", comes_too_late),
    ("answer pre-votes", *PRE_VOTES, is_left_behind, meets_a_rival, elects),
    ("refuse a node that is no voter", meets_a_stranger),
)
stages(
    "Raft.advance",
    ("commit what a majority has", has_three_voters),
    ("count any number of voters", commits, is_alone),
    ("survive the next election", figure_8, elects),
)
stages(
    "Raft.enter",
    ("take the role", reports, knows_a_leader),
    ("remember the vote", remembers, cannot_commit),
    ("survive a crash", *CRASHES, elects),
)
