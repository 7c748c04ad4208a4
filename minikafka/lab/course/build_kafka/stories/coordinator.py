"""Stories for groups. The story itself sends the members' requests."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any

from minikafka.lab.course.build_kafka.judging import Job, Run, stages, story
from minikafka.lab.course.build_kafka.stories.segments import listed
from minikafka.node import MS
from minikafka.tiny.coordinator import COMPLETING, EMPTY, PREPARING, STABLE
from minikafka.tiny.tasks import Tasks
from minikafka.wire.errors import ErrorCode
from minikafka.wire.messages import heartbeat, join_group, leave_group, offset_commit, sync_group
from minikafka.wire.messages.find_coordinator import FindCoordinatorRequest
from minikafka.wire.messages.offset_fetch import OffsetFetchRequest
from minikafka.wire.topics import with_partitions

ONE_PLAN = "Each member gets its share of the leader's one plan for this generation."
ALL_JOIN = "A generation begins when all members have joined."
ON_TIME = "A member is expelled when its session ends, and not before."
NO_SILENCE = "The wait in JoinGroup does not count as silence, although `heard_at` gets old in it."
CONSTANTS = {EMPTY: "EMPTY", PREPARING: "PREPARING", COMPLETING: "COMPLETING", STABLE: "STABLE"}


@dataclass
class Member:
    """A consumer that the story plays."""

    run: Run
    name: str
    rebalance_timeout_ms: int = 2_000
    id: str = ""
    generation: int = 0
    session_timeout_ms: int = 1_000

    def __post_init__(self) -> None:
        self.client = self.run.sim.host(Tasks(self.name))

    def send(self, request: object) -> Job:
        self.run.client = self.client  # each member has its own lane in the picture
        return self.run.send(request)

    def join(self) -> Job:
        offers = [join_group.JoinGroupRequestProtocol("range", self.name.encode())]  # see describe
        fields = "g", self.session_timeout_ms, self.rebalance_timeout_ms, self.id
        self.joining = self.send(join_group.JoinGroupRequest(*fields, protocols=offers))
        return self.joining

    def expect_generation(self, wanted: int) -> None:
        job = self.run.wait(self.joining, 10)
        if job.outcome == "UNKNOWN_MEMBER_ID":
            if (job.took_ms or 0) > self.session_timeout_ms:
                self.run.broken_promise = NO_SILENCE
            raise AssertionError(
                f"{self.name} has sent JoinGroup, but is expelled. It has waited {job.took_ms} ms "
                f"for the response, and its session timeout is {self.session_timeout_ms} ms"
            )
        assert job.outcome == "success", (
            f"generation {wanted} must begin now, but {self.name}'s JoinGroup has {job.outcome}"
        )
        self.id, self.generation = job.value.member_id, job.value.generation_id
        assert self.generation == wanted, f"the generation is {self.generation}, not {wanted}"

    def sync(self, **assignments: bytes) -> Job:
        shares = [sync_group.SyncGroupRequestAssignment(*each) for each in assignments.items()]
        fields = "g", self.generation, self.id
        return self.send(sync_group.SyncGroupRequest(*fields, assignments=shares))

    def commit(self, offset: int, wanted: str, who: str) -> None:
        """Commit an offset. It must be stored if the `wanted` error is NONE, and only then."""
        self.run.since_ms = self.run.sim.now / MS  # the picture shows only this commit
        entry = {("orders", 0): {"committed_offset": offset, "committed_metadata": "note"}}
        sender = {"member_id": self.id, "generation_id_or_member_epoch": self.generation}
        request = with_partitions(offset_commit.OffsetCommitRequest, entry, group_id="g", **sender)
        job = self.run.wait(self.send(request), 10_000)
        got = ErrorCode(job.part.error_code).name if job.value else job.outcome
        told = ["success" if each == "NONE" else each for each in (got, wanted)]
        assert got == wanted, f"the commit of {who} gets {told[0]} instead of {told[1]}"
        stored = self.send(with_partitions(OffsetFetchRequest, {("orders", 0): {}}, group_id="g"))
        if wanted == "NONE":
            assert stored.part.committed_offset == offset, f"the offset of {who} is not stored"
            assert stored.part.metadata == "note", "the commit's metadata is not stored"
        else:
            assert stored.part.committed_offset != offset, (
                f"{who} is refused, but its offset counts"
            )

    def beat(self, for_ms: int = 0) -> str:
        """Send a heartbeat every 100 ms. Returns the outcome of the last."""
        for _ in range(for_ms // 100):
            self.run.sim.call_later(0, self.beat)
            self.run.sim.run(100)
        return self.send(heartbeat.HeartbeatRequest("g", self.generation, self.id)).outcome


def group_of(run: Run) -> Any:
    coordinator = run.hosts[1].node.handlers[FindCoordinatorRequest].__self__  # in any export
    (group,) = coordinator.groups.values()
    return group


def describe(group: Any) -> str:
    state = CONSTANTS.get(group.state, repr(group.state))
    flags = [
        f"{member.has_joined} for {member.subscriptions['range'].decode()} ({name[:11]}…)"
        for name, member in group.members.items()
    ]
    members = f"`has_joined` is {listed(flags)}" if flags else "`members` is empty"
    return f"`generation` is {group.generation}, `state` is `{state}`, and {members}"


def start_alone(run: Run) -> Member:
    """The only member of generation 1."""
    run.start(1, run.kafka.PARTS[:1])
    run.wait(run.send(FindCoordinatorRequest("g")))
    run.since_ms = run.sim.now / MS
    run.describe = lambda: describe(group_of(run))
    a = Member(run, "A")
    with run.during("The group is new, and A is the first member that joins it."):
        a.join()
        a.expect_generation(1)
    return a


def add_second(run: Run, a: Member) -> Member:
    b = Member(run, "B", 3_000)
    is_stale = any(each.has_joined for each in group_of(run).members.values())
    with run.during("A is alone in generation 1. Then B joins, and 100 ms later A joins again."):
        b.join()
        run.sim.run(100)
        if b.joining.outcome == "success":
            run.broken_promise = ALL_JOIN
            stale = ". A's `has_joined` was still true from generation 1. Only you clear it"
            raise AssertionError(
                f"B's JoinGroup is answered before A has joined again{stale if is_stale else ''}"
            )
        if b.joining.took_ms is not None:
            b.expect_generation(2)  # this names the error
        a.join()
        a.expect_generation(2)
        b.expect_generation(2)
        run.sim.run(1)
    return b


def start_pair(run: Run) -> tuple[Member, Member]:
    """Two members in generation 2, before their SyncGroup. The first is the leader."""
    a = start_alone(run)
    b = add_second(run, a)
    run.since_ms = run.sim.now / MS
    return a, b


def expect_share(run: Run, job: Job, name: str, wanted: bytes | str) -> None:
    got = job.value.assignment if run.wait(job, 10).outcome == "success" else job.outcome
    told = [
        each if isinstance(each, str) else f'the share "{each.decode()}"' if each else "no share"
        for each in (got, wanted)
    ]
    assert got == wanted, f"{name}'s SyncGroup gets {told[0]} instead of {told[1]}"


@story("Group.begin_generation", promise=ALL_JOIN)
def begins(run: Run) -> None:
    """The group is new, and A is the first member that joins it."""
    start_alone(run)
    assert group_of(run).state == COMPLETING, "no plan has come, so the state must be `COMPLETING`"


@story("Group.begin_generation", promise=ALL_JOIN)
def waits_for_all(run: Run) -> None:
    """A is alone in generation 1. Then B joins, and 100 ms later A joins again."""
    a = start_alone(run)
    for member in group_of(run).members.values():
        member.has_joined = False  # the next story finds out whether the function does this
    add_second(run, a)


@story("Group.sync", promise=ONE_PLAN)
def asks_in_order(run: Run) -> None:
    """A, the leader, sends its plan. Then B asks for its share."""
    a, b = start_pair(run)
    expect_share(run, a.sync(**{a.id: b"0", b.id: b"1"}), "A", b"0")
    expect_share(run, b.sync(), "B", b"1")


@story("Group.begin_generation", "Group.sync", promise=ONE_PLAN)
def shares(run: Run) -> None:
    """A joins, then B, and then A again. B sends SyncGroup before A, the leader, sends its plan."""
    a, b = start_pair(run)
    waiting = b.sync()
    assert waiting.took_ms is None, f"B gets {waiting.outcome} before the leader has sent its plan"
    expect_share(run, a.sync(**{a.id: b"0", b.id: b"1"}), "A", b"0")
    expect_share(run, waiting, "B", b"1")


@story("Group.sync", promise=ONE_PLAN)
def keeps_the_plan(run: Run) -> None:
    """A, the leader, sends two different plans in one generation. Then B asks. In the next
    generation, B asks first, and the plan gives it everything. The last plan is empty."""
    a, b = start_pair(run)
    a.sync(**{a.id: b"0", b.id: b"1"})
    expect_share(run, a.sync(**{a.id: b"1"}), "A", b"0")
    expect_share(run, b.sync(), "B", b"1")
    b.join()
    a.join()
    a.expect_generation(3)
    b.expect_generation(3)
    waiting = b.sync()
    expect_share(run, a.sync(**{b.id: b"all"}), "A", b"")
    expect_share(run, waiting, "B", b"all")
    b.join()
    a.join()
    a.expect_generation(4)
    b.expect_generation(4)
    for name, job in ("B", b.sync()), ("A", a.sync()):
        assert run.wait(job, 10).took_ms is not None, f"the plan is empty, and {name} keeps waiting"
        expect_share(run, job, name, b"")


@story("Group.begin_generation", promise="The group waits for all, up to the longest timeout.")
def is_overdue(run: Run) -> None:
    """A and C have a rebalance timeout of 2 s, and join. B has 3 s, and only sends heartbeats."""
    a, b = start_pair(run)
    run.picture = None  # it would show only heartbeats
    c = Member(run, "C")
    for member in (c, a):
        member.join()
    b.beat(2_900)
    assert c.joining.took_ms is None, f"the group waits for B only for {c.joining.took_ms} ms"
    b.beat(100)
    c.expect_generation(3)
    assert (got := b.beat()) == "UNKNOWN_MEMBER_ID", f"B is still a member: it gets {got}"


@story("Group.begin_generation", promise="The group waits only for those who are still members.")
def loses_a_member(run: Run) -> None:
    """A joins again. While the group waits for B, B leaves."""
    a, b = start_pair(run)
    a.join()
    b.send(leave_group.LeaveGroupRequest("g", b.id))
    assert run.wait(a.joining, 10).took_ms is not None, (
        "B has left, but the group still waits for it. Does your condition read `self.members`?"
    )
    a.expect_generation(3)


@story("Group.begin_generation", promise=NO_SILENCE)
def starts_sessions(run: Run) -> None:
    """B waits for 1.9 s until A has joined too. From then on, B may be silent for 1 s."""
    a, b = start_pair(run)
    b.join()
    a.beat(1_900)
    a.join()
    b.expect_generation(3)
    run.sim.run(500)
    assert (got := b.beat()) == "success", (
        f"B's session ends too early: 500 ms later, it gets {got}"
    )


@story("Group.begin_generation", "Group.watch", promise="A group without members is empty.")
def is_empty(run: Run) -> None:
    """Both members leave. Later, C joins alone, and leaves too."""
    for member in start_pair(run):
        member.send(leave_group.LeaveGroupRequest("g", member.id))
    run.sim.run(1_500)
    group = group_of(run)
    assert group.state == EMPTY, "all members have left, but the state is not `EMPTY`"
    c = Member(run, "C")
    generation = group.generation
    c.join()
    c.expect_generation(generation + 1)
    c.send(leave_group.LeaveGroupRequest("g", c.id))
    run.sim.run(1_500)
    assert group.state == EMPTY, "the only member has left, but the state is not `EMPTY`"


@story("Group.sync", promise="A member that must join again gets an error, and changes nothing.")
def is_late(run: Run) -> None:
    """While B waits for its assignment, A joins again. In generation 3, A first sends a SyncGroup
    of generation 2, and then one that has nothing for B."""
    a, b = start_pair(run)
    waiting = b.sync()
    a.join()
    expect_share(run, waiting, "B", "REBALANCE_IN_PROGRESS")
    b.join()
    expect_share(run, a.sync(**{a.id: b"old"}), "A", "ILLEGAL_GENERATION")
    a.expect_generation(3)
    b.expect_generation(3)
    expect_share(run, a.sync(**{a.id: b"new"}), "A", b"new")
    expect_share(run, b.sync(), "B", b"")


def start_silence(run: Run) -> Member:
    """Two members, of which B has been silent for 900 ms. Returns A."""
    a, b = start_pair(run)
    b.beat(300)
    got = a.beat(900)
    assert got != "UNKNOWN_MEMBER_ID", (
        "A sends a heartbeat every 100 ms, but is expelled. A heartbeat sets `heard_at`, in "
        "microseconds, in the object that A's latest JoinGroup has put into `self.members`"
    )
    assert got == "success", f"B has been silent for only 900 ms, but A's heartbeat gets {got}"
    return a


@story("Group.watch", promise=ON_TIME)
def falls_silent(run: Run) -> None:
    """The session timeout is 1 s. A keeps sending heartbeats. B sends its last after 300 ms."""
    got = start_silence(run).beat(1_300)
    assert got == "REBALANCE_IN_PROGRESS", (
        f"B has been silent for 2.2 s, so a rebalance must begin. But A's heartbeat gets {got}"
    )


@story("Group.watch", promise=ON_TIME)
def dies(run: Run) -> None:
    """The session timeout is 1 s. A keeps sending heartbeats. B sends its last after 300 ms.
    Later, A falls silent too."""
    a = start_silence(run)
    got = a.beat(300)
    assert got == "REBALANCE_IN_PROGRESS", (
        f"B has been silent for 1.2 s, so a rebalance must begin. But A's heartbeat gets {got}"
    )
    a.join()
    a.expect_generation(3)
    run.sim.run(1_200)
    assert a.beat() == "UNKNOWN_MEMBER_ID", "later, A is silent for 1.2 s, and stays a member"
    for delay_ms in range(0, 150, 30):  # a loop that looks too rarely can be on time by luck
        run.since_ms = run.sim.now / MS
        a.id = ""
        with run.during("A joins an empty group, and falls silent. Its session timeout is 1 s."):
            response = a.join().value
            assert response, f"A's JoinGroup gets {a.joining.outcome}"
            a.expect_generation(response.generation_id)
            run.sim.run(delay_ms)
            a.beat()
            run.sim.run(1_100)
            assert a.beat() == "UNKNOWN_MEMBER_ID", (
                "A is still a member more than 100 ms after its session has timed out, so nobody "
                "reads its partitions"
            )


@story("Group.watch", promise=ON_TIME)
def asks_for_more_time(run: Run) -> None:
    """B joins again, with a session timeout of 3 s instead of 1 s. Then it is silent for 2 s."""
    a, b = start_pair(run)
    b.session_timeout_ms = 3_000
    b.join()
    a.join()
    a.expect_generation(3)
    assert a.beat(2_000) == "success", (
        "a member is expelled too early. B's new timeout is in a new object in `self.members`"
    )


@story("Group.watch", promise="A healthy member stays in the group.")
def waits_in_join(run: Run) -> None:
    """B waits for 1.5 s until A has joined too. B sends no heartbeats, neither then nor later."""
    a, b = start_pair(run)
    b.join()
    a.beat(1_500)
    a.join()
    b.expect_generation(3)
    run.sim.run(1_200)
    run.broken_promise = "After its wait, a member is watched again."
    assert b.beat() == "UNKNOWN_MEMBER_ID", "B is silent for 1.2 s after its wait, but stays"


@story("Coordinator.commit_offset", promise="Only a member that may own partitions can commit.")
def commits(run: Run) -> None:
    """A commits in each state of a rebalance. B commits with an old generation, and again after it
    has left."""
    a, b = start_pair(run)
    a.commit(1, "REBALANCE_IN_PROGRESS", "a member that waits for its partitions")
    a.sync()
    a.commit(2, "NONE", "a member of a stable group")
    b.join()
    a.commit(3, "NONE", "a member that has just finished its last records")
    a.join()
    a.expect_generation(3)
    a.sync()
    b.commit(4, "ILLEGAL_GENERATION", "a member of the generation before")
    b.send(leave_group.LeaveGroupRequest("g", b.id))
    b.commit(5, "UNKNOWN_MEMBER_ID", "a former member")


@story("Coordinator.commit_offset", promise="The next reader starts at a tool's accepted offset.")
def rewinds(run: Run) -> None:
    """A tool commits in each state of a rebalance. When all have left, A and the tool commit."""
    a, b = start_pair(run)
    tool = Member(run, "tool", generation=-1)
    too_early = "a tool, whose offset would soon be overwritten,"
    with run.during("A tool, which is no member, commits while A and B wait for their partitions."):
        tool.commit(3, "UNKNOWN_MEMBER_ID", too_early)
    a.sync()
    a.commit(4, "NONE", "a member of a stable group")
    for member in (a, b):
        tool.commit(5, "UNKNOWN_MEMBER_ID", too_early)
        member.send(leave_group.LeaveGroupRequest("g", member.id))
    a.commit(6, "UNKNOWN_MEMBER_ID", "a former member of an empty group")
    tool.commit(0, "NONE", "a tool that rewinds an empty group")


@story("Coordinator.commit_offset", promise="A commit succeeds only when it is safe in the log.")
def cannot_store(run: Run) -> None:
    """A commits twice. Before the second commit, a broker stops, so the log cannot store it."""
    run.start(3, [run.kafka.Coordinator, run.kafka.Replication])
    run.wait(run.send(FindCoordinatorRequest("g")))
    run.picture = None
    a = Member(run, "A")
    a.join()
    a.expect_generation(1)
    a.sync()
    a.commit(1, "NONE", "a member of a stable group")
    run.hosts[3].pause()
    a.commit(2, "NOT_COORDINATOR", "a member whose offset is not safe")


stages(
    "Group.watch",
    ("expel a silent member", falls_silent),
    ("be on time, also when members change", dies, asks_for_more_time, is_empty),
    ("survive a slow rebalance", waits_in_join),
)
stages(
    "Group.begin_generation",
    ("begin a generation", begins),
    ("wait for all members, in each rebalance", waits_for_all, shares),
    ("let members leave", loses_a_member, is_empty),
    ("limit the wait", is_overdue, starts_sessions),
)
stages(
    "Group.sync",
    ("pass on the leader's plan", asks_in_order),
    ("let a member wait for the plan", shares),
    ("keep one plan for each generation", keeps_the_plan),
    ("refuse a member that must join again", is_late),
)
stages(
    "Coordinator.commit_offset",
    ("store the offset", cannot_store),
    ("refuse a sender without partitions", commits),
    ("let a tool commit", rewinds),
)
