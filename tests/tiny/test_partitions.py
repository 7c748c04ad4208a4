"""The promises of one partition: of its leader, of its followers, and of the controller."""

import json
from dataclasses import asdict, replace

import pytest

from minikafka.tiny.broker import State
from minikafka.tiny.partitions import KEY, ProposeRequest, ProposeResponse
from minikafka.wire.messages.fetch import EpochEndOffset, FetchRequest
from minikafka.wire.messages.init_producer_id import InitProducerIdRequest
from minikafka.wire.messages.list_offsets import EARLIEST, LATEST, ListOffsetsRequest
from minikafka.wire.topics import with_partitions

from .bench import REPLICATION, T0, BrokerBench, E, batch, offsets, only
from .stories import flip

CONSUMER = -1
LOG = f"t-0/{0:020}.log"


def leader(isr=(1, 2, 3), **configs):
    return BrokerBench(REPLICATION, **configs).become(isr=isr)


def follower(*epochs, committed=0):
    """It follows broker 2 in epoch 5, and has one record from each of these epochs."""
    bench = BrokerBench(REPLICATION).become(leader=2, epoch=5)
    bench.give(*(batch(offset, epoch) for offset, epoch in enumerate(epochs)), committed=committed)
    return bench


def proposal(bench):
    (state,) = json.loads(bench.asked(ProposeRequest).states)
    return State(**state)


def list_offsets(bench, timestamp):
    return bench.send(with_partitions(ListOffsetsRequest, {T0: {"timestamp": timestamp}})).entry


# --- writes ---
def test_a_write_is_acknowledged_when_the_whole_isr_has_all_its_records():
    bench = leader()
    write = bench.produce(count=2)
    bench.fetch(2, 2)
    bench.fetch(3, 1)
    assert write.body is None
    bench.fetch(3, 2)
    assert (write.entry.error_code, write.entry.base_offset) == (E.NONE, 0)


def test_a_write_that_nobody_copies_times_out():
    bench = leader()
    write = bench.produce()
    bench.run(60_000)
    assert write.entry.error_code == E.REQUEST_TIMED_OUT


@pytest.mark.parametrize(("successor", "epoch"), [(2, 1), (1, 2), (-1, 0)])
def test_a_waiting_write_fails_when_its_leadership_ends(successor, epoch):
    bench = leader()
    write = bench.produce()
    bench.become(successor, epoch)
    assert write.entry.error_code == E.NOT_LEADER_OR_FOLLOWER


def test_a_follower_takes_no_write():
    bench = follower()
    assert bench.produce(acks=1).entry.error_code == E.NOT_LEADER_OR_FOLLOWER
    assert bench.partition.log.end_offset == 0


def test_a_small_isr_refuses_acks_all_and_commits_nothing():
    bench = leader(isr=[1], min_insync_replicas=2)
    assert bench.produce().entry.error_code == E.NOT_ENOUGH_REPLICAS
    assert bench.produce(acks=1).entry.error_code == E.NONE
    assert bench.partition.log.end_offset == 1
    assert bench.fetch(CONSUMER, 0).records == b""


def test_a_batch_gets_the_leaders_offset_and_epoch():
    bench = follower(0).become(epoch=6)
    assert bench.produce(acks=1, offset=77).entry.base_offset == 1
    assert bench.fetch(2, 1).records == batch(1, epoch=6)


# --- retries ---
def numbered(bench, sequence, count=1, epoch=0, producer_id=0, acks=1):
    fields = {"producer_id": producer_id, "producer_epoch": epoch, "base_sequence": sequence}
    return bench.produce(acks, count=count, **fields)


def test_a_retry_of_each_of_the_last_five_batches_gets_its_first_offset():
    bench = leader()
    for _ in range(2):
        assert [numbered(bench, 2 * n, 2).entry.base_offset for n in range(5)] == [0, 2, 4, 6, 8]
    assert bench.partition.log.end_offset == 10


def test_a_retry_waits_for_the_commit_too():
    bench = leader(isr=[1, 2])
    numbered(bench, 0)
    retry = numbered(bench, 0, acks=-1)
    assert retry.body is None
    bench.fetch(2, 1)
    assert retry.entry.error_code == E.NONE


@pytest.mark.parametrize(
    ("sequence", "count", "epoch"), [(3, 1, 1), (1, 2, 1), (2, 1, 0), (1, 1, 0), (1, 1, 2)]
)
def test_a_batch_that_is_neither_the_next_nor_a_retry_is_refused(sequence, count, epoch):
    bench = leader()
    numbered(bench, 0, epoch=1)
    numbered(bench, 1, epoch=1)
    error = numbered(bench, sequence, count, epoch).entry.error_code
    assert (error, bench.partition.log.end_offset) == (E.OUT_OF_ORDER_SEQUENCE_NUMBER, 2)


def test_a_producers_second_batch_does_not_overtake_its_first():
    assert numbered(leader(), 1).entry.error_code == E.OUT_OF_ORDER_SEQUENCE_NUMBER


def test_another_producers_batch_is_no_retry():
    bench = leader()
    ids = [bench.send(InitProducerIdRequest()).body.producer_id for _ in range(2)]
    assert [numbered(bench, 0, producer_id=each).entry.base_offset for each in ids] == [0, 1]


@pytest.mark.parametrize("is_truncated", [False, True])
def test_a_new_leader_writes_a_retry_only_if_its_log_lacks_the_batch(is_truncated):
    bench = follower()
    bench.give(batch(producer_id=0, producer_epoch=0, base_sequence=0))
    if is_truncated:
        bench.give(diverging=(-1, 0))
    assert numbered(bench.become(epoch=6), 0).entry.error_code == E.NONE
    assert bench.partition.log.end_offset == 1


# --- reads ---
def test_a_consumer_learns_only_of_committed_records():
    bench = leader(isr=[1, 2])
    bench.produce()
    bench.produce()
    copied = bench.fetch(2, 1)
    assert (offsets(copied.records), copied.high_watermark) == ([1], 1)
    assert offsets(bench.fetch(CONSUMER, 0).records) == [0]
    assert [list_offsets(bench, time).offset for time in (EARLIEST, LATEST)] == [0, 1]


def test_a_new_leader_sends_no_consumer_back():
    bench = follower(0, 0, committed=1).become(epoch=6, isr=[1, 3])
    assert list_offsets(bench, LATEST).error_code == E.LEADER_NOT_AVAILABLE
    assert bench.fetch(CONSUMER, 2).error_code == E.NONE
    assert bench.fetch(CONSUMER, 3).error_code == E.OFFSET_OUT_OF_RANGE
    bench.fetch(3, 2)
    assert list_offsets(bench, LATEST).offset == 2


@pytest.mark.parametrize("epoch", [0, 2])
def test_a_fetch_for_another_epoch_commits_nothing(epoch):
    bench = leader().become(epoch=1, isr=[1, 2])
    write = bench.produce()
    assert bench.fetch(2, 1, epoch=epoch).error_code == E.FENCED_LEADER_EPOCH
    assert write.body is None


@pytest.mark.parametrize(("offset", "last_epoch"), [(2, 0), (2, 3), (1, 3)])
def test_a_fetch_after_other_records_commits_nothing(offset, last_epoch):
    bench = follower(0).become(epoch=6, isr=[1, 3])
    bench.produce()
    answer = bench.fetch(3, offset, last_epoch)
    assert (answer.diverging_epoch, answer.records) == (EpochEndOffset(0, 1), b"")
    assert bench.partition.high_watermark == 0


def test_a_leader_that_has_lost_its_own_records_makes_nobody_truncate():
    with pytest.raises(OSError, match="has lost records"):
        leader().fetch(2, 1, last_epoch=0)


@pytest.mark.parametrize("bits", [1, 2], ids=["lower", "higher"])
@pytest.mark.parametrize("position", [7, 15, 70], ids=["offset", "epoch", "value"])
def test_a_leader_passes_no_damage_on(position, bits):
    bench = leader().become(epoch=1)
    value = b"x" * 4_500  # the index then has each batch
    for _ in range(3):
        bench.produce(value=value)
    flip(bench.files, LOG, len(batch(value=value)) + position, bits)
    with pytest.raises(OSError, match="is damaged"):
        bench.fetch(2, 0)


def test_fetches_of_an_earlier_epoch_do_not_count():
    bench = leader()
    bench.produce()
    bench.fetch(2, 1)
    bench.become(epoch=2, isr=[1, 2])
    assert bench.partition.high_watermark == 0


# --- the ISR ---
def test_commits_wait_for_a_follower_that_the_controller_may_have_added():
    bench = leader(isr=[1])
    bench.fetch(2, 0)
    assert proposal(bench).isr == [1, 2]
    write = bench.produce()
    bench.run(10_000)  # no proposal gets an answer, and the follower falls silent
    assert write.body is None
    assert proposal(bench).isr == [1]
    bench.become(isr=[1], version=1)
    assert write.entry.error_code == E.NONE


def test_commits_wait_for_a_lagging_follower_until_the_controller_has_removed_it():
    bench = leader(replica_lag_time_max_ms=500).become(version=4)
    write = bench.produce()
    bench.fetch(2, 1)
    assert proposal(bench) == State(*T0, 1, [1, 2, 3], [1, 2], 0, partition_epoch=5)
    bench.answer(ProposeRequest, ProposeResponse(E.INVALID_UPDATE_VERSION))
    bench.fetch(2, 1)
    assert write.body is None
    bench.become(isr=[1, 2], version=5)
    assert write.entry.error_code == E.NONE


@pytest.mark.parametrize("behind", [0, 1])
def test_a_follower_that_keeps_up_with_a_busy_log_stays(behind):
    bench = leader(replica_lag_time_max_ms=600)
    for end in range(1, 8):
        bench.produce()
        bench.run(200)
        bench.fetch(2, end - behind)
        bench.fetch(3, 0)
    assert proposal(bench).isr == [1, 2]


def test_a_follower_that_leaves_a_small_isr_stays_eligible():
    bench = leader(isr=[1, 2], replica_lag_time_max_ms=500, min_insync_replicas=2)
    assert (proposal(bench).isr, proposal(bench).eligible) == ([1], [2])


@pytest.mark.parametrize("is_inherited", [False, True])
def test_a_follower_joins_only_with_every_record_that_may_be_committed(is_inherited):
    if is_inherited:
        bench = follower(0).become(epoch=6, isr=[1, 3])
    else:
        bench = leader(isr=[1, 3])
        bench.produce()
        bench.fetch(3, 1)
    bench.fetch(2, 0)
    bench.run(500)
    assert not bench.open(ProposeRequest)
    bench.fetch(2, 1)
    assert proposal(bench).isr == [1, 2, 3]


def test_a_removed_follower_joins_only_after_a_new_fetch():
    bench = leader()
    bench.fetch(2, 0)
    bench.become(isr=[1, 3], version=1).run(500)
    assert not bench.open(ProposeRequest)


def test_a_leader_that_is_deposed_at_once_commits_nothing():
    bench = follower(0)
    bench.node.apply("partition", asdict(State(*T0, 1, [1, 2, 3], [1], leader_epoch=6)))
    bench.become(leader=-1, epoch=7, isr=[1])
    assert bench.partition.high_watermark == 0


def test_a_deposed_leader_proposes_nothing():
    bench = leader(replica_lag_time_max_ms=500).become(leader=2, epoch=1)
    bench.run(1_000)
    assert not bench.open(ProposeRequest)


# --- following ---
def test_a_follower_keeps_its_log_and_tells_a_new_leader_how_it_ends():
    asked = only(follower(0, 3).become(leader=3, epoch=6).asked(FetchRequest, to=3))
    assert (asked.fetch_offset, asked.last_fetched_epoch, asked.current_leader_epoch) == (2, 3, 6)


@pytest.mark.parametrize("successor", [-1, 1, 2, 3])
def test_a_response_from_an_old_epoch_does_not_reach_the_log(successor):
    bench = follower().become(successor, epoch=6)
    bench.give(batch(0, epoch=5))
    assert bench.partition.log.end_offset == 0
    assert len(bench.open(FetchRequest)) == (successor > 1)


def test_a_response_with_an_error_commits_nothing():
    bench = follower(0)
    bench.give(committed=1, error=E.FENCED_LEADER_EPOCH)
    assert bench.partition.high_watermark == 0


@pytest.mark.parametrize(
    ("diverging", "kept"), [((1, 1), 1), ((1, 3), 2), ((2, 3), 2), ((-1, 0), 0)]
)
def test_a_follower_drops_what_the_leader_lacks_and_commits_nothing_yet(diverging, kept):
    bench = follower(1, 1, 3, 3)
    bench.give(diverging=diverging, committed=9)
    assert (bench.give().fetch_offset, bench.partition.high_watermark) == (kept, 0)


def test_a_follower_commits_what_it_has_and_the_leader_has_committed():
    bench = follower(0, 0, committed=1)
    assert bench.partition.high_watermark == 1
    for committed in 9, 0:
        bench.give(committed=committed)
        assert bench.partition.high_watermark == 2
    bench.give(diverging=(0, 1))
    assert bench.partition.high_watermark == 1


def test_a_restart_keeps_each_copied_record_also_after_a_truncation():
    bench = follower(1, 1, 3)
    bench.give(diverging=(1, 1))
    bench.give(batch(1, epoch=4), batch(2, epoch=4))
    bench.restart()
    assert bench.become(leader=2, epoch=5).give().fetch_offset == 3


@pytest.mark.parametrize("epochs", [(0, 0, 4), (0, 2, 4), (0, 2, 2)])
def test_a_restart_cuts_the_log_where_an_epoch_is_damaged(epochs):
    bench = follower(*epochs)
    flip(bench.files, LOG, len(batch()) + 15, 2)
    bench.restart()
    assert bench.become(leader=2, epoch=5).give().fetch_offset == 1


def test_a_restart_replaces_a_lost_copy_of_the_epochs():
    bench = follower(0, 0)
    bench.files.remove(bench.partition.epochs_file)
    bench.restart()
    bench.become(leader=2, epoch=5)
    flip(bench.files, LOG, len(batch()) + 15, 2)
    bench.restart()
    assert bench.become(leader=2, epoch=5).give().fetch_offset == 1


# --- the controller ---
FIRST = State(*T0, leader=2, replicas=[2, 3], isr=[2, 3])


def propose(bench, **changes):
    return bench.send(ProposeRequest(json.dumps([asdict(replace(FIRST, **changes))]).encode()))


@pytest.mark.parametrize("version", [0, 1, 3])
def test_the_controller_accepts_only_the_next_state(version):
    bench = BrokerBench(REPLICATION)
    propose(bench)
    assert propose(bench, isr=[3], partition_epoch=1).body.error_code == E.NONE
    assert propose(bench, isr=[2], partition_epoch=version).body.error_code != E.NONE
    assert bench.node.topics["t"][0].isr == [3]


def test_the_controller_judges_a_proposal_after_the_earlier_ones_are_committed():
    bench = BrokerBench(REPLICATION, key=KEY).become(isr=[1, 2])
    first, second = propose(bench), propose(bench, leader=3)
    assert first.body is None and "t" not in bench.node.topics
    bench.fetch(2, 1)
    assert (first.body.error_code, second.body.error_code) == (E.NONE, E.TOPIC_ALREADY_EXISTS)


def test_a_controller_that_cannot_commit_makes_no_second_decision():
    bench = BrokerBench(REPLICATION, key=KEY).become(isr=[1, 2])
    propose(bench)
    second = propose(bench, leader=3)
    bench.run(2_000)
    assert (second.body.error_code, bench.partition.log.end_offset) == (E.NOT_CONTROLLER, 1)


def test_only_the_controller_decides():
    bench = BrokerBench(REPLICATION, key=KEY, node_id=2)
    assert propose(bench).body.error_code == E.NOT_CONTROLLER
    assert bench.partition.log.end_offset == 0
