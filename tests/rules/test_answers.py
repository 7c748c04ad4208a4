"""Each rule's answers on both sides of each of its limits."""

import pytest

from minikafka.rules import (
    access,
    batching,
    broker,
    coordinator,
    failover,
    fetcher,
    partitions,
    raft,
    segments,
    transactions,
)
from minikafka.rules.access import Acl


# --- batching and producing ---
def test_a_key_gets_the_partition_that_other_clients_give_it():
    judge = pytest.importorskip("kafka.partitioner.default")
    for length in range(12):
        key = bytes(range(200, 200 + length))
        assert batching.murmur2(key) == judge.murmur2(key) & 0xFFFF_FFFF
        assert batching.partition_of_key(key, 7) == (judge.murmur2(key) & 0x7FFF_FFFF) % 7


@pytest.mark.parametrize("reason", ["is_full", "needs_memory", "is_flushing"])
def test_one_reason_is_enough_to_end_the_lingering(reason):
    reasons = {"is_full": False, "needs_memory": False, "is_flushing": False, reason: True}
    assert batching.ready_after_ms(5, **reasons) == 0


def test_a_request_is_filled_to_its_limit():
    assert batching.batches_in_request([6, 4, 1], max_request_size=10) == [0, 1]


@pytest.mark.parametrize(
    ("epoch", "sequence", "is_in_log", "verdict"),
    [
        (1, 0, False, "fenced"),
        (1, 4, True, "fenced"),
        (2, 0, False, "out of order"),
        (2, 4, True, "duplicate"),
        (2, 5, False, "new"),
        (2, 6, False, "out of order"),
        (3, 0, False, "new"),
        (3, 5, False, "out of order"),
    ],
)
def test_only_the_next_batch_of_the_latest_epoch_is_new(epoch, sequence, is_in_log, verdict):
    known = {"known_epoch": 2, "next_sequence": 5}
    assert broker.batch_verdict(epoch, sequence, is_in_log=is_in_log, **known) == verdict


def test_acks_all_waits_for_the_last_record():
    assert [broker.acknowledges(-1, 10, mark) for mark in (9, 10, 11)] == [False, True, True]


# --- storing and reading ---
def test_a_segment_rolls_just_beyond_each_limit():
    def rolls(batch_bytes=10, age_ms=50, is_index_full=False):
        return segments.rolls(90, batch_bytes, age_ms, is_index_full, 100, segment_ms=50)

    assert not rolls()
    assert rolls(batch_bytes=11) and rolls(age_ms=51) and rolls(is_index_full=True)


def test_retention_deletes_nothing_within_its_limits():
    def reason(retention_bytes=-1, retention_ms=-1):
        return segments.retention_reason(10, 50, 100, retention_bytes, retention_ms)

    assert reason() is reason(retention_bytes=91) is reason(retention_ms=50) is None
    assert reason(retention_bytes=90) == reason(retention_bytes=0) == "retention.bytes"
    assert reason(retention_ms=49) == reason(retention_ms=0) == "retention.ms"


def test_compaction_keeps_the_last_committed_value_of_a_key():
    def reason(latest_offset=5, is_aborted=False, is_tombstone=False, is_past_horizon=True):
        return segments.compaction_reason(
            5, latest_offset, is_aborted, is_tombstone, is_past_horizon
        )

    assert reason() is reason(latest_offset=4) is None
    assert (reason(latest_offset=6), reason(latest_offset=None)) == ("replaced", "no key")
    assert (reason(is_aborted=True), reason(is_tombstone=True)) == ("aborted", "expired")
    assert reason(is_tombstone=True, is_past_horizon=False) is None


def test_only_a_follower_reads_beyond_the_high_watermark():
    assert [fetcher.readable_end(is_follower, 8, 10) for is_follower in (False, True)] == [8, 10]


@pytest.mark.parametrize("limits", [(10, 20), (20, 10)])
def test_a_fetch_is_answered_at_the_smaller_of_its_limits(limits):
    assert [fetcher.answers_fetch(size, *limits, True) for size in (9, 10)] == [False, True]


def test_offset_zero_is_a_commit():
    assert fetcher.starting_point(0, "latest") == 0


# --- replicating ---
def committed(isr, joining=(), min_isr=1, before=0):
    return partitions.high_watermark(before, 10, {2: 6, 3: 8}, isr, joining, min_isr)


def test_a_commit_waits_for_the_isr_and_for_those_that_join_it():
    assert [committed([1]), committed([1, 3]), committed([1, 2, 3])] == [10, 8, 6]
    assert committed([1, 3], joining=[2]) == 6


def test_a_commit_needs_min_isr_replicas_or_all_of_them():
    assert committed([1, 2], min_isr=3) == committed([1], joining=[2], min_isr=2) == 0
    assert committed([1, 2], min_isr=2) == committed([1, 2, 3], min_isr=4) == 6


def test_a_commit_is_never_taken_back():
    assert committed([1, 2], before=7) == 7
    assert raft.committed_offset(7, [9, 6, 6], epoch_start_offset=0) == 7


def test_a_follower_stays_in_sync_while_it_has_the_same_end_or_little_lag():
    assert [partitions.stays_in_sync(end, 10, 31, 30) for end in (9, 10, 11)] == [
        False,
        True,
        False,
    ]
    assert partitions.stays_in_sync(9, 10, 30, 30)


@pytest.mark.parametrize("limits", [(8, 0), (0, 8)])
def test_a_follower_joins_with_all_that_may_be_committed(limits):
    assert [partitions.joins_isr(end, *limits) for end in (7, 8, 9)] == [False, True, True]


def test_a_log_has_diverged_by_one_record_or_by_an_unknown_epoch():
    assert [partitions.has_diverged(end, 1, 1, 5) for end in (4, 5, 6)] == [False, False, True]
    assert partitions.has_diverged(4, last_fetched_epoch=2, epoch=1, end_offset=5)


def test_the_leaders_end_counts_only_for_the_same_epoch():
    assert [partitions.truncation_offset(2, 5, 2, end) for end in (4, 6)] == [4, 5]
    assert [partitions.truncation_offset(2, 5, 1, end) for end in (4, 6)] == [4, 6]


# --- the quorum and failover ---
@pytest.mark.parametrize(
    ("log", "grants"), [((1, 9), False), ((2, 4), False), ((2, 5), True), ((3, 1), True)]
)
def test_a_log_that_is_behind_gets_no_vote(log, grants):
    assert raft.grants_vote(2, log, (2, 5), voted_for=None, knows_leader=False) is grants
    assert raft.grants_pre_vote(log, (2, 5), hears_leader=False) is grants


def test_an_epoch_has_one_vote_and_none_once_it_has_a_leader():
    log = (2, 5)
    assert [raft.grants_vote(2, log, log, vote, False) for vote in (0, 2, 3)] == [
        False,
        True,
        False,
    ]
    assert not raft.grants_vote(2, log, log, voted_for=None, knows_leader=True)


@pytest.mark.parametrize(("voters", "majority"), [(1, 1), (2, 2), (3, 2), (4, 3), (5, 3)])
def test_a_majority_is_more_than_half(voters, majority):
    for count in range(voters + 1):
        rest, is_majority = voters - count, count >= majority
        for is_pre_vote in False, True:
            assert raft.wins_election(count, rest, voters, is_pre_vote) is is_majority
            assert raft.wins_election(count, 0, voters, is_pre_vote) is (is_majority or None)
        assert raft.committed_offset(0, [5] * rest + [6] * count, 5) == (6 if is_majority else 0)
        assert raft.resigns_in_ms([99] * rest + [1] * count, 10) == (14 if is_majority else 0)


def test_a_replica_is_eligible_until_commits_resume_or_it_loses_data():
    assert failover.eligible_replicas([3], [1, 2], [1], min_isr=2, lost_data=None) == [2, 3]
    assert failover.eligible_replicas([3], [1, 2], [1], min_isr=2, lost_data=2) == [3]
    assert failover.eligible_replicas([3], [1], [1, 2], min_isr=2, lost_data=None) == []


def test_a_leader_is_complete_unless_no_replica_is():
    def leader(alive=(1, 2, 3, 4), isr=(), eligible=(), allows_unclean=False):
        return failover.next_leader([1, 2, 3, 4], alive, isr, eligible, 2, allows_unclean)

    assert [leader(isr=[4], eligible=[3]), leader(eligible=[3]), leader()] == [4, 3, 2]
    assert leader([1, 2, 3], isr=[4], eligible=[3]) is None
    assert leader([1, 2], eligible=[3]) is leader([1]) is None
    assert [leader(alive, [4], allows_unclean=True) for alive in ([1, 4], [1], [])] == [4, 1, None]


# --- groups ---
def test_a_rebalance_waits_for_all_members_until_it_is_overdue():
    assert [coordinator.completes_join(3, count, False, False) for count in (2, 3)] == [False, True]
    assert coordinator.completes_join(3, 2, expects_others=True, is_overdue=True)


def test_a_member_is_expelled_at_the_end_of_its_session():
    assert [coordinator.expels_in_ms(ms, 10, False) for ms in (9, 10, 11)] == [1, 0, 0]


@pytest.mark.parametrize(
    ("state", "generation", "current", "owned_since", "error"),
    [
        ("Empty", -1, None, [], None),
        ("Empty", 0, None, [], "UNKNOWN_MEMBER_ID"),
        ("Stable", -1, None, [], "UNKNOWN_MEMBER_ID"),
        ("Stable", 8, 8, [8], None),
        ("Stable", 7, 8, [5, 7], None),
        ("Stable", 6, 8, [5, 7], "ILLEGAL_GENERATION"),
        ("Stable", 9, 8, [8], "ILLEGAL_GENERATION"),
        ("PreparingRebalance", 8, 8, [8], None),
        ("CompletingRebalance", 8, 8, [8], "REBALANCE_IN_PROGRESS"),
    ],
)
def test_only_the_owner_of_a_partition_commits(state, generation, current, owned_since, error):
    assert coordinator.commit_error(state, generation, current, owned_since) == error


@pytest.mark.parametrize("members", range(1, 8))
def test_each_partition_has_one_owner(members):
    shares = coordinator.range_assignment(5, members)
    assert len(shares) == members and [it for share in shares for it in share] == [0, 1, 2, 3, 4]


# --- transactions ---
def allowed(state, version):
    events = "init", "add", "commit", "abort", "marked", "expire"
    after = {it: transactions.next_transaction_state(state, it, version) for it in events}
    return {event: following for event, following in after.items() if following}


@pytest.mark.parametrize("version", [1, 2])
def test_a_transaction_ends_only_by_a_decision_that_never_changes(version):
    decisions = {"commit": "PrepareCommit", "abort": "PrepareAbort"}
    assert allowed("Ongoing", version) == {"add": "Ongoing", **decisions}
    assert allowed("PrepareCommit", version) == {"marked": "CompleteCommit"}
    assert allowed("PrepareAbort", version) == {"marked": "CompleteAbort"}


@pytest.mark.parametrize("state", ["Empty", "CompleteCommit", "CompleteAbort"])
def test_nothing_is_committed_between_transactions(state):
    assert allowed(state, 1) == {"init": "Empty", "add": "Ongoing", "expire": "Dead"}
    assert allowed(state, 2) == allowed(state, 1) | {"abort": "PrepareAbort"}


def test_an_epoch_ends_at_a_fence_and_since_version_2_with_each_transaction():
    events = ["init", "fence", "commit", "abort"]
    assert [it for it in events if transactions.raises_epoch(it, 1)] == ["init", "fence"]
    assert [it for it in events if transactions.raises_epoch(it, 2)] == events


def test_a_transaction_gets_its_whole_timeout():
    assert [transactions.transaction_timed_out(ms, 10) for ms in (10, 11)] == [False, True]


def test_an_old_marker_ends_no_later_transaction():
    def error(epoch, coordinator_epoch=3, is_open=True, version=2):
        return transactions.marker_error(epoch, 5, coordinator_epoch, 3, is_open, version)

    assert error(6) is error(6, 4) is error(5, is_open=False) is error(5, version=1) is None
    assert error(5) == error(4, is_open=False) == error(4, version=1) == "INVALID_PRODUCER_EPOCH"
    assert error(6, coordinator_epoch=2) == "TRANSACTION_COORDINATOR_FENCED"


@pytest.mark.parametrize(("undecided", "stable"), [([], 8), ([9], 8), ([7, 5], 5), ([1], 2)])
def test_a_reader_stops_at_the_oldest_undecided_or_uncommitted_record(undecided, stable):
    assert transactions.last_stable_offset(8, 2, undecided) == stable


# --- access ---
ALLOW = Acl("ALLOW", "User:bob", "READ", "shop")
DENY = ALLOW._replace(permission="DENY")


def allows(*acls, operation="READ", super_users=(), by_default=False):
    return access.is_allowed("User:bob", "here", operation, "shop", acls, super_users, by_default)


@pytest.mark.parametrize(
    ("fields", "applies"),
    [
        ({"principal": "User:*", "operation": "ALL", "name": "*"}, True),
        ({"host": "here"}, True),
        ({"name": "sh", "pattern": "PREFIXED"}, True),
        ({"name": "*", "pattern": "PREFIXED"}, False),
        ({"name": "sh"}, False),
        ({"host": "there"}, False),
        ({"principal": "User:eve"}, False),
        ({"operation": "WRITE"}, False),
    ],
)
def test_an_acl_applies_only_if_each_field_matches(fields, applies):
    assert allows(ALLOW._replace(**fields)) is applies
    assert allows(ALLOW, DENY._replace(**fields)) is not applies


def test_only_an_allow_implies_another_operation():
    assert allows(ALLOW, DENY, operation="DESCRIBE") and not allows(DENY, operation="DESCRIBE")


def test_the_default_holds_only_without_acls_and_a_super_user_needs_none():
    assert allows(by_default=True) and not allows()
    assert not allows(ALLOW._replace(principal="User:eve"), by_default=True)
    assert allows(DENY, super_users=["User:bob"])
