"""Who may write to a partition, when a record is committed, and what readers see."""

from __future__ import annotations

import pytest

from minikafka.node import MS
from minikafka.record.batch import read_header
from minikafka.record.control import ControlType, encode_end_txn_marker
from minikafka.wire.errors import KafkaError
from tests.engine.broker.talk import START, batch_of

from .bench import CONFIG, Bench, copied

IN_TRANSACTION = {"producer_id": 7, "producer_epoch": 0, "base_sequence": 0, "transactional": True}
MARKER = encode_end_txn_marker(
    ControlType.ABORT, timestamp=START // MS, producer_id=7, producer_epoch=0, coordinator_epoch=0
)


def assert_does_not_lead(b: Bench) -> None:
    with pytest.raises(KafkaError, match="NOT_LEADER_OR_FOLLOWER"):
        b.write("x")
    with pytest.raises(KafkaError, match="NOT_LEADER_OR_FOLLOWER"):
        b.fetch(2, offset=0)
    assert b.letters == ""


# --- one leader ---
@pytest.mark.parametrize("leader", [2, -1])
def test_a_deposed_leader_takes_no_records_and_wakes_the_waiting_writes(leader: int) -> None:
    b = Bench()
    b.woken.clear()
    b.change(leader=leader)
    assert_does_not_lead(b)
    assert b.partition in b.woken


@pytest.mark.parametrize("isr", [[1], [1, 2, 3]], ids=str)
def test_a_restarted_broker_does_not_lead_before_it_has_joined(isr: list[int]) -> None:
    b = Bench(isr=isr)
    b.start()
    b.change(leader=1)
    assert_does_not_lead(b)
    b.join()
    b.write("a")
    assert b.letters == "a"


def test_a_process_whose_id_was_taken_over_does_not_lead() -> None:
    b = Bench()
    b.is_replaced = True
    b.replicas.assign_all(b.now)
    assert_does_not_lead(b)


def test_a_removed_replica_does_not_lead_for_requests_that_still_hold_it() -> None:
    b = Bench()
    held = b.partition
    b.woken.clear()
    b.change(leader=2, replicas=[2, 3], isr=[2, 3])
    assert held in b.woken
    with pytest.raises(KafkaError, match="NOT_LEADER_OR_FOLLOWER"):
        held.append(batch_of(b"x"), b.now, 1)


@pytest.mark.parametrize(("epoch", "error"), [(0, "FENCED_LEADER"), (2, "UNKNOWN_LEADER")])
def test_a_request_from_another_leader_epoch_is_refused(epoch: int, error: str) -> None:
    b = Bench()
    b.change(leader=1)
    b.partition.check_leader_epoch(1)
    with pytest.raises(KafkaError, match=error):
        b.partition.check_leader_epoch(epoch)


def test_a_broker_without_a_replica_sends_clients_to_the_leader() -> None:
    with pytest.raises(KafkaError, match="NOT_LEADER_OR_FOLLOWER"):
        Bench(leader=2, replicas=[2], isr=[2]).write("x")


def test_a_batch_carries_the_epoch_of_its_leader() -> None:
    b = Bench(leader_epoch=3)
    b.change(leader=1)
    b.write("a")
    assert read_header(bytes(b.partition.log.read(0, 100).records)).partition_leader_epoch == 4


# --- committing ---
def test_consumers_see_only_what_every_in_sync_replica_has() -> None:
    b = Bench()
    b.write("abc")
    b.fetch(2, offset=3)
    assert (b.read(), b.read(is_follower=True)) == ("", "abc")
    b.fetch(3, offset=2)
    assert b.read() == b.read(read_committed=True) == "ab"


def test_a_follower_that_has_truncated_counts_with_its_shorter_log() -> None:
    b = Bench()
    b.write("ab")
    b.fetch(2, offset=2)
    b.fetch(2, offset=1)
    b.fetch(3, offset=2)
    assert b.read() == "a"


def test_a_new_leader_keeps_its_whole_log_but_commits_no_more_of_it() -> None:
    b = Bench(leader=2)
    b.respond(records=copied("abc"), high_watermark=1)
    b.change(leader=1)
    assert (b.letters, b.read()) == ("abc", "a")


@pytest.mark.parametrize("has_noticed", [True, False])
def test_fetches_from_before_another_leaders_epoch_do_not_count(has_noticed: bool) -> None:
    b = Bench()
    b.write("a")
    b.fetch(2, offset=1)
    b.decide(leader=3)  # broker 2 may truncate now
    if has_noticed:
        b.update()
    b.change(leader=1, isr=[1, 2])
    assert b.read() == ""


def test_a_replica_that_was_removed_and_added_again_counts_as_empty() -> None:
    b = Bench()
    b.write("a")
    b.fetch(3, offset=1)
    b.change(replicas=[1, 2], isr=[1, 2])
    b.change(replicas=[1, 2, 3], isr=[1, 3])
    assert b.read() == ""


def test_a_fetch_from_before_the_followers_restart_does_not_count() -> None:
    b = Bench()
    b.write("a")
    b.register(2, epoch=21)
    with pytest.raises(KafkaError, match="has restarted"):
        b.fetch(2, offset=1, broker_epoch=20)
    b.fetch(3, offset=1)
    assert b.read() == ""


def test_a_broker_without_a_replica_cannot_fetch_as_a_follower() -> None:
    with pytest.raises(KafkaError, match="has no replica"):
        Bench().fetch(4, offset=0)


def test_too_few_in_sync_replicas_refuse_acks_all_and_commit_nothing() -> None:
    b = Bench(min_isr=2, isr=[1, 2])
    b.write("a")
    b.change(isr=[1])
    with pytest.raises(KafkaError, match="NOT_ENOUGH_REPLICAS"):
        b.write("x")
    b.write("b", acks=1)
    assert (b.letters, b.read()) == ("ab", "")


@pytest.mark.parametrize("replicas", [[1], [1, 2]], ids=str)
def test_all_replicas_are_always_enough(replicas: list[int]) -> None:
    b = Bench(min_isr=3, replicas=replicas, isr=replicas)
    b.write("a")
    b.fetch(*replicas[1:], offset=1)
    assert b.read() == "a"


def test_a_new_replica_raises_the_number_that_must_be_in_sync() -> None:
    b = Bench(min_isr=2, replicas=[1], isr=[1])
    b.change(replicas=[1, 2])
    with pytest.raises(KafkaError, match="NOT_ENOUGH_REPLICAS"):
        b.write("x")


def test_a_commit_wakes_the_waiting_writes() -> None:
    b = Bench()
    b.write("a")
    b.fetch(2, 3, offset=0)
    b.woken.clear()
    b.fetch(2, 3, offset=1)
    assert b.woken == [b.partition]


def test_a_new_config_commits_nothing_on_a_follower() -> None:
    b = Bench(leader=2)
    b.respond(records=copied("a"))
    b.replicas.configure(CONFIG, ["t"])
    assert b.read() == ""


def test_a_restarted_broker_uses_the_topics_current_minimum() -> None:
    b = Bench(min_isr=2, isr=[1])
    b.start()
    b.join()
    with pytest.raises(KafkaError, match="NOT_ENOUGH_REPLICAS"):
        b.write("x")


@pytest.mark.parametrize(("is_deposed", "committed"), [(False, "a"), (True, "")])
def test_a_lower_minimum_commits_only_if_the_leader_stays(is_deposed: bool, committed: str) -> None:
    b = Bench(min_isr=2, isr=[1])
    b.write("a", acks=1)
    if is_deposed:
        b.decide(leader=2, isr=[2])
    b.set_config("min.insync.replicas", 1)
    b.replicas.configure(CONFIG, ["t"])
    assert b.read() == committed


def test_retention_spares_records_that_are_not_committed() -> None:
    b = Bench()
    b.write("a")
    b.wait(b.partition.log.config.retention_ms + 1)
    assert b.letters == "a"


# --- transactions ---
def test_a_transaction_is_hidden_until_its_marker_is_committed() -> None:
    b = Bench()
    b.write("a")
    b.write("b", **IN_TRANSACTION)
    b.fetch(2, 3, offset=2)
    assert (b.read(), b.read(read_committed=True)) == ("ab", "a")
    b.partition.append(MARKER, b.now, 1, from_client=False)
    assert b.read(read_committed=True) == "a"
    b.fetch(2, 3, offset=3)
    assert b.partition.last_stable_offset == 3


def test_a_follower_too_hides_a_transaction_until_its_marker_is_committed() -> None:
    b = Bench()
    b.write("a", **IN_TRANSACTION)
    b.partition.append(MARKER, b.now, 1, from_client=False)
    b.change(leader=2)
    b.respond(high_watermark=1)
    assert (b.read(), b.read(read_committed=True)) == ("a", "")


def test_a_retried_batch_is_written_once() -> None:
    b = Bench()
    b.write("aa", producer_id=7, producer_epoch=0, base_sequence=0)
    assert b.letters == "a"


# --- diverging logs ---
@pytest.mark.parametrize(
    ("offset", "epoch", "answer"),
    [
        (2, 0, None),
        (3, 0, (0, 2)),
        (2, 1, (0, 2)),
        (3, 2, None),
        (4, 2, (2, 3)),
        (4, 3, (2, 3)),
        (0, -1, None),
    ],
)
def test_a_leader_tells_a_reader_where_their_logs_diverge(
    offset: int, epoch: int, answer: object
) -> None:
    b = Bench(leader=2, leader_epoch=3)
    b.respond(records=copied("ab") + copied("c", 2, epoch=2))
    b.change(leader=1)
    assert b.partition.diverging_epoch(offset, epoch) == answer


@pytest.mark.parametrize(("offset", "epoch"), [(2, 9), (1, 0)])
def test_a_log_that_the_leader_cannot_compare_is_out_of_range(offset: int, epoch: int) -> None:
    b = Bench(isr=[1])
    b.write("abc")
    b.partition.log.advance_log_start_offset(2)
    assert b.partition.diverging_epoch(2, 0) is None
    with pytest.raises(KafkaError, match="OFFSET_OUT_OF_RANGE"):
        b.partition.diverging_epoch(offset, epoch)
