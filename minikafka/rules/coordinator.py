"""Groups: who is a member, who reads which partition, and whose progress counts.

      a joins ─┐                         ┌─► a reads 0, 1 ── heartbeats, commits
      b joins ─┼─► generation 7 begins ──┼─► b reads 2    ── heartbeats, commits
      c joins ─┘                         └─► c reads 3    ── silent: expelled, and 8 begins

The members of a group share its partitions, so that **each partition has one reader at a time.** A
broker, the *coordinator*, keeps the list of members. Every change is a *rebalance*, and ends in a
new *generation*. The consumer protocol (KIP-848) gives each member an epoch instead. These rules
call both a generation.
"""

from __future__ import annotations

from collections.abc import Sequence


def completes_join(
    member_count: int, joined_count: int, expects_others: bool, is_overdue: bool
) -> bool:
    """Whether a classic group stops waiting, and begins a generation with those who have joined.

    In a rebalance, every member must join again. The group waits for all, but only until the
    rebalance timeout. Then it `is_overdue`, and expels the others, except static members.

    >>> completes_join(member_count=3, joined_count=2, expects_others=False, is_overdue=False)
    False

    Consumers often start together, so a new group `expects_others` as long as they keep arriving
    (KIP-134). A group also expects a client that has just been given a member id (KIP-394).

    >>> completes_join(member_count=1, joined_count=1, expects_others=True, is_overdue=False)
    False

    Without it: a group that does not wait hands out partitions that their old owners still read.
    In Kafka: `ClassicGroup.hasAllMembersJoined` and `GroupMetadataManager.maybeCompleteJoinPhase`.
    """
    return is_overdue or (joined_count == member_count and not expects_others)


def expels_in_ms(silence_ms: float, session_timeout_ms: int, is_waiting: bool) -> float:
    """How much longer a member may be silent. At 0, the group expels it and rebalances.

    The coordinator cannot tell a dead consumer from a slow one, so a timeout decides. It asks after
    each heartbeat, and again when that time has passed.

    >>> expels_in_ms(silence_ms=40_000, session_timeout_ms=45_000, is_waiting=False)
    5000

    A member that `is_waiting` for a response to its JoinGroup or SyncGroup is not to blame.

    >>> expels_in_ms(silence_ms=45_000, session_timeout_ms=45_000, is_waiting=True)
    45000

    Without it: a crashed consumer keeps its partitions, and nobody reads them.
    In Kafka: `GroupMetadataManager.expireClassicGroupMemberHeartbeat` and
    `scheduleConsumerGroupSessionTimeout`.
    """
    return session_timeout_ms if is_waiting else max(0, session_timeout_ms - silence_ms)


def commit_error(
    group_state: str, generation: int, current_generation: int | None, owned_since: Sequence[int]
) -> str | None:
    """Why the coordinator refuses an offset commit, as the name of an error; None accepts it.

    The commit names the `generation` that its sender knows, or -1. If the sender is not a member,
    it has no `current_generation`. It may then commit only while the group is empty. (A commit in a
    transaction is exempt if it names neither a member nor a generation.)

    >>> commit_error("Stable", generation=7, current_generation=None, owned_since=[])
    'UNKNOWN_MEMBER_ID'

    An older generation is valid if the member has owned each committed partition since then. The
    coordinator of a classic group does not know that, so it passes the current generation.

    >>> commit_error("Stable", generation=7, current_generation=8, owned_since=[5, 8])
    'ILLEGAL_GENERATION'

    Without it: a consumer that wakes up after it was expelled overwrites its successor's progress.
    In Kafka: `ClassicGroup.validateOffsetCommit` and `ConsumerGroup.validateOffsetCommit`.
    """
    if generation < 0 and group_state == "Empty":
        return None  # a consumer that chooses its own partitions, or a tool that resets offsets
    if current_generation is None:
        return "UNKNOWN_MEMBER_ID"
    if generation != current_generation:
        for since in owned_since:
            if not since <= generation < current_generation:
                return "ILLEGAL_GENERATION"
    if group_state == "CompletingRebalance":
        return "REBALANCE_IN_PROGRESS"  # the generation has begun, but has no assignment yet
    return None


def range_assignment(partition_count: int, member_count: int) -> Sequence[Sequence[int]]:
    """The partitions of one topic for each of its subscribers: the assignor `range`.

    Each member gets neighbouring partitions, and the first members get one more if the numbers do
    not divide. In a classic group, one of the consumers runs this. Otherwise the coordinator does.

    >>> range_assignment(partition_count=5, member_count=3)
    [range(0, 2), range(2, 4), range(4, 5)]

    Topics of equal size with the same subscribers are divided alike. One member therefore sees all
    records of a key, and can join the topics.

    Without it: a partition with two readers is processed twice, and one with none is never read.
    In Kafka: `RangeAssignor.assign`. The clients and the coordinator each have such a class.
    """
    share, extra = divmod(partition_count, member_count)
    starts = [member * share + min(member, extra) for member in range(member_count + 1)]
    return [range(starts[member], starts[member + 1]) for member in range(member_count)]
