"""Stories for groups. The story itself sends the members' requests."""

from __future__ import annotations

from dataclasses import dataclass

from minikafka.lab.course.build_kafka.judging import Job, Run, stages, story
from minikafka.node import MS
from minikafka.tiny.coordinator import EMPTY
from minikafka.tiny.tasks import Tasks
from minikafka.wire.errors import ErrorCode
from minikafka.wire.messages import heartbeat, join_group, leave_group, offset_commit, sync_group
from minikafka.wire.messages.find_coordinator import FindCoordinatorRequest
from minikafka.wire.messages.offset_fetch import OffsetFetchRequest
from minikafka.wire.topics import with_partitions

ONE_PLAN = "Each member gets its share of the leader's one plan for this generation."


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
        offers = [join_group.JoinGroupRequestProtocol("range", b"")]
        fields = "g", self.session_timeout_ms, self.rebalance_timeout_ms, self.id
        self.joining = self.send(join_group.JoinGroupRequest(*fields, protocols=offers))
        return self.joining

    def expect_generation(self, wanted: int) -> None:
        job = self.run.wait(self.joining, 10)
        assert job.outcome != "UNKNOWN_MEMBER_ID", (
            f"{self.name} has sent JoinGroup, but is expelled. Why has it been silent?"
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


def start_pair(run: Run) -> tuple[Member, Member]:
    """Two members in generation 2, before their SyncGroup. The first is the leader."""
    run.start(1, run.kafka.PARTS[:1])
    run.wait(run.send(FindCoordinatorRequest("g")))
    run.since_ms = run.sim.now / MS
    a, b = Member(run, "a"), Member(run, "b", 3_000)
    with run.during("The group is new, and a is the first member that joins it."):
        a.join()
        a.expect_generation(1)
    with run.during("a is alone in generation 1. Then b joins, and 100 ms later a joins again."):
        b.join()
        run.sim.run(100)
        assert b.joining.took_ms is None, "b's join is answered before a has joined again"
        a.join()
        a.expect_generation(2)
        b.expect_generation(2)
        run.sim.run(1)
    run.since_ms = run.sim.now / MS
    return a, b


def expect_share(run: Run, job: Job, name: str, wanted: bytes | str) -> None:
    got = job.value.assignment if run.wait(job, 10).outcome == "success" else job.outcome
    told = [
        each if isinstance(each, str) else f'the share "{each.decode()}"' if each else "no share"
        for each in (got, wanted)
    ]
    assert got == wanted, f"{name}'s SyncGroup gets {told[0]} instead of {told[1]}"


@story("Group.begin_generation", "Group.sync", promise=ONE_PLAN)
def shares(run: Run) -> None:
    """a joins, then b, and then a again. b sends SyncGroup before a, the leader, sends its plan."""
    a, b = start_pair(run)
    waiting = b.sync()
    assert waiting.took_ms is None, f"b gets {waiting.outcome} before the leader has sent its plan"
    expect_share(run, a.sync(**{a.id: b"0", b.id: b"1"}), "a", b"0")
    expect_share(run, waiting, "b", b"1")


@story("Group.sync", promise=ONE_PLAN)
def keeps_the_plan(run: Run) -> None:
    """a, the leader, sends two different plans in one generation. Then b asks. In the next
    generation, b asks first, and the plan gives it everything. The last plan is empty."""
    a, b = start_pair(run)
    a.sync(**{a.id: b"0", b.id: b"1"})
    expect_share(run, a.sync(**{a.id: b"1"}), "a", b"0")
    expect_share(run, b.sync(), "b", b"1")
    b.join()
    a.join()
    a.expect_generation(3)
    b.expect_generation(3)
    waiting = b.sync()
    expect_share(run, a.sync(**{b.id: b"all"}), "a", b"")
    expect_share(run, waiting, "b", b"all")
    b.join()
    a.join()
    a.expect_generation(4)
    b.expect_generation(4)
    for name, job in ("b", b.sync()), ("a", a.sync()):
        assert run.wait(job, 10).took_ms is not None, f"the plan is empty, and {name} keeps waiting"
        expect_share(run, job, name, b"")


@story("Group.begin_generation", promise="The group waits for all, up to the longest timeout.")
def is_overdue(run: Run) -> None:
    """a and c have a rebalance timeout of 2 s, and join. b has 3 s, and only sends heartbeats."""
    a, b = start_pair(run)
    run.picture = None  # it would show only heartbeats
    c = Member(run, "c")
    for member in (c, a):
        member.join()
    b.beat(2_900)
    assert c.joining.took_ms is None, f"the group waits for b only for {c.joining.took_ms} ms"
    b.beat(100)
    c.expect_generation(3)
    assert (got := b.beat()) == "UNKNOWN_MEMBER_ID", f"b is still a member: it gets {got}"


@story("Group.begin_generation", promise="The group waits only for those who are still members.")
def loses_a_member(run: Run) -> None:
    """a joins again. While the group waits for b, b leaves."""
    a, b = start_pair(run)
    a.join()
    b.send(leave_group.LeaveGroupRequest("g", b.id))
    assert run.wait(a.joining, 10).took_ms is not None, (
        "b has left, but the group still waits for it. Does your condition read `self.members`?"
    )
    a.expect_generation(3)


@story("Group.begin_generation", promise="The wait in JoinGroup does not count as silence.")
def starts_sessions(run: Run) -> None:
    """b waits for 1.9 s until a has joined too. From then on, b may be silent for 1 s."""
    a, b = start_pair(run)
    b.join()
    a.beat(1_900)
    a.join()
    b.expect_generation(3)
    run.sim.run(500)
    assert (got := b.beat()) == "success", (
        f"b's session ends too early: 500 ms later, it gets {got}"
    )


@story("Group.begin_generation", "Group.watch", promise="A group without members is empty.")
def is_empty(run: Run) -> None:
    """Both members leave. Later, c joins alone, and leaves too."""
    for member in start_pair(run):
        member.send(leave_group.LeaveGroupRequest("g", member.id))
    run.sim.run(1_500)
    coordinator = run.hosts[1].node.handlers[FindCoordinatorRequest].__self__  # in old exports too
    (group,) = coordinator.groups.values()
    assert group.state == EMPTY, f"all members have left, but the state is {group.state}"
    c = Member(run, "c")
    generation = group.generation
    c.join()
    c.expect_generation(generation + 1)
    c.send(leave_group.LeaveGroupRequest("g", c.id))
    run.sim.run(1_500)
    assert group.state == EMPTY, f"the only member has left, but the state is {group.state}"


@story("Group.sync", promise="A member that must join again gets an error, and changes nothing.")
def is_late(run: Run) -> None:
    """While b waits for its assignment, a joins again. In generation 3, a first sends a SyncGroup
    of generation 2, and then one that has nothing for b."""
    a, b = start_pair(run)
    waiting = b.sync()
    a.join()
    expect_share(run, waiting, "b", "REBALANCE_IN_PROGRESS")
    b.join()
    expect_share(run, a.sync(**{a.id: b"old"}), "a", "ILLEGAL_GENERATION")
    a.expect_generation(3)
    b.expect_generation(3)
    expect_share(run, a.sync(**{a.id: b"new"}), "a", b"new")
    expect_share(run, b.sync(), "b", b"")


@story("Group.watch", promise="A member is expelled when its session ends, and not before.")
def dies(run: Run) -> None:
    """a and b wait in JoinGroup, and form a group. The session timeout is 1 s. a keeps sending
    heartbeats. b sends its last one after 300 ms. Later, a falls silent too."""
    a, b = start_pair(run)
    b.beat(300)
    got = a.beat(900)
    assert got != "UNKNOWN_MEMBER_ID", (
        "a sends heartbeats, but is expelled. Each join replaces its object in `self.members`. Do "
        "you read the `heard_at` of the current one, and in microseconds?"
    )
    assert got == "success", f"b has been silent for only 900 ms, but a's heartbeat gets {got}"
    got = a.beat(300)
    assert got == "REBALANCE_IN_PROGRESS", (
        f"b has been silent for 1.2 s, so a rebalance must begin. But a's heartbeat gets {got}"
    )
    a.join()
    a.expect_generation(3)
    run.sim.run(1_200)
    assert a.beat() == "UNKNOWN_MEMBER_ID", "later, a is silent for 1.2 s, and stays a member"
    for delay_ms in range(0, 150, 30):  # a loop that looks too rarely can be on time by luck
        run.since_ms = run.sim.now / MS
        a.id = ""
        with run.during("a joins an empty group, and falls silent. Its session timeout is 1 s."):
            response = a.join().value
            assert response, f"a's JoinGroup gets {a.joining.outcome}"
            a.expect_generation(response.generation_id)
            run.sim.run(delay_ms)
            a.beat()
            run.sim.run(1_100)
            assert a.beat() == "UNKNOWN_MEMBER_ID", (
                "a is still a member more than 100 ms after its session has timed out, so nobody "
                "reads its partitions"
            )


@story("Group.watch", promise="A member is expelled when its session ends, and not before.")
def asks_for_more_time(run: Run) -> None:
    """b joins again, with a session timeout of 3 s instead of 1 s. Then it is silent for 2 s."""
    a, b = start_pair(run)
    b.session_timeout_ms = 3_000
    b.join()
    a.join()
    a.expect_generation(3)
    assert a.beat(2_000) == "success", (
        "a member is expelled too early. Do you read `session_timeout_ms` again after each sleep?"
    )


@story("Group.watch", promise="A healthy member stays in the group.")
def waits_in_join(run: Run) -> None:
    """b waits for 1.5 s until a has joined too. b sends no heartbeats, neither then nor later."""
    a, b = start_pair(run)
    b.join()
    a.beat(1_500)
    a.join()
    b.expect_generation(3)
    run.sim.run(1_200)
    run.broken_promise = "After its wait, a member is watched again."
    assert b.beat() == "UNKNOWN_MEMBER_ID", "b is silent for 1.2 s after its wait, but stays"


@story("Coordinator.commit_offset", promise="Only a member that may own partitions can commit.")
def commits(run: Run) -> None:
    """a commits in each state of a rebalance. b commits with an old generation, and again after it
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
    """A tool commits in each state of a rebalance. When all have left, a and the tool commit."""
    a, b = start_pair(run)
    tool = Member(run, "tool", generation=-1)
    too_early = "a tool, whose offset would soon be overwritten,"
    with run.during("A tool, which is no member, commits while a and b wait for their partitions."):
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
    """a commits twice. Before the second commit, a broker stops, so the log cannot store it."""
    run.start(3, [run.kafka.Coordinator, run.kafka.Replication])
    run.wait(run.send(FindCoordinatorRequest("g")))
    run.picture = None
    a = Member(run, "a")
    a.join()
    a.expect_generation(1)
    a.sync()
    a.commit(1, "NONE", "a member of a stable group")
    run.hosts[3].pause()
    a.commit(2, "NOT_COORDINATOR", "a member whose offset is not safe")


stages(
    "Group.watch",
    ("expel a silent member", dies, asks_for_more_time, is_empty),
    ("survive a slow rebalance", waits_in_join),
)
stages(
    "Group.begin_generation",
    ("wait for all members", shares, loses_a_member, is_empty),
    ("limit the wait", is_overdue, starts_sessions),
)
stages(
    "Group.sync",
    ("pass on the leader's plan", shares),
    ("keep one plan for each generation", keeps_the_plan),
    ("refuse a member that must join again", is_late),
)
stages(
    "Coordinator.commit_offset",
    ("store the offset", cannot_store),
    ("refuse a sender without partitions", commits),
    ("let a tool commit", rewinds),
)
