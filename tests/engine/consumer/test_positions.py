"""A consumer goes on at the right record after a commit, a seek or a truncation (KIP-320)."""

import pytest

import minikafka as mk
from minikafka.engine.consumer.offsets import NoOffsetForPartition
from minikafka.wire.messages.fetch import FetchRequest
from minikafka.wire.messages.offset_fetch import OffsetFetchRequest
from minikafka.wire.messages.offset_for_leader_epoch import OffsetForLeaderEpochRequest
from tests.engine.consumer.reading import T0, T1, batch, fetched, ready
from tests.engine.consumer.test_fetcher import asked_offset, epoch_end, led_by_another

AFTER_TEA = mk.OffsetAndMetadata(1, leader_epoch=0)


def with_tea():
    sim = mk.Simulator(seed=7)
    sim.broker(
        num_partitions=2, offsets_topic_num_partitions=1, transaction_state_log_num_partitions=1
    )
    sim.producer().send("t", b"tea", partition=0).result()
    return sim


def reader(sim, reset="earliest"):
    consumer = sim.consumer(group_id="g", enable_auto_commit=False, auto_offset_reset=reset)
    consumer.assign([T0])
    return consumer


def polled(consumer):
    return [record.value for record in consumer.poll(1_000)]


# --- the leader epoch of a committed offset --------------------------------------------


def test_a_group_skips_nothing_when_its_committed_record_has_been_replaced():
    sim = mk.Simulator(seed=7)
    first, second, _ = sim.cluster(brokers=2, controllers=1, unclean_leader_election_enable=True)
    topics = [
        mk.NewTopic("t", replicas=[[1, 2]]),
        mk.NewTopic("__consumer_offsets", replicas=[[2]]),
    ]
    sim.admin().create_topics(topics)
    sim.run(100)
    second.close()
    sim.producer().send("t", b"lost").result()
    consumer = reader(sim)
    consumer.seek(T0, 0)  # its coordinator is down
    assert polled(consumer) == [b"lost"]
    first.close()
    second.restart()
    consumer.commit()
    sim.producer().send("t", b"new").result()
    assert polled(reader(sim)) == [b"new"]


def test_an_offset_that_the_program_commits_keeps_its_epoch():
    sim = with_tea()
    reader(sim).commit({T0: AFTER_TEA})
    assert sim.admin().list_consumer_group_offsets("g") == {T0: AFTER_TEA}


def test_an_offset_in_a_transaction_keeps_its_epoch():
    sim = with_tea()
    producer = sim.producer(transactional_id="till")
    producer.init_transactions()
    producer.begin_transaction()
    producer.send_offsets_to_transaction({T0: AFTER_TEA}, reader(sim).group_metadata())
    producer.commit_transaction()
    sim.run(100)
    assert sim.admin().list_consumer_group_offsets("g") == {T0: AFTER_TEA}


@pytest.mark.parametrize("version", [7, 10])
def test_an_offset_that_an_administrator_sets_keeps_its_epoch(version):
    sim = with_tea()
    sim.broker_hosts()[0].node.serve(OffsetFetchRequest, 1, version)
    sim.admin().alter_consumer_group_offsets("g", {T0: AFTER_TEA})
    assert reader(sim).committed([T0]) == {T0: AFTER_TEA}


# --- other positions -------------------------------------------------------------------


def test_a_group_goes_on_after_its_committed_record():
    sim = with_tea()
    reader(sim).commit({T0: AFTER_TEA})
    sim.producer().send("t", b"jam", partition=0).result()
    assert polled(reader(sim)) == [b"jam"]


@pytest.mark.parametrize(("epoch", "end"), [(0, 7), (2, 0)])
def test_a_truncation_to_epoch_0_or_offset_0_does_not_reset_the_position(epoch, end):
    bench = led_by_another(auto_offset_reset="latest")
    request = bench.take_one(OffsetForLeaderEpochRequest)
    bench.answer(request, epoch_end(request, epoch, end))
    bench.connect()
    assert asked_offset(bench.take_one(FetchRequest)) == end
    assert bench.node.state(T0).epoch == epoch


def test_a_late_answer_about_a_truncation_does_not_undo_a_seek():
    bench = led_by_another()
    request = bench.take_one(OffsetForLeaderEpochRequest)
    bench.seek(T0, 9)
    bench.answer(request, epoch_end(request, 2, 7))
    assert bench.node.state(T0).position == 9


def test_a_seek_to_the_beginning_overrides_auto_offset_reset():
    consumer = with_tea().consumer(auto_offset_reset="latest")
    consumer.assign([T0])
    consumer.seek_to_beginning([T0])
    assert polled(consumer) == [b"tea"]


def test_without_a_commit_or_a_policy_the_consumer_guesses_no_position():
    with pytest.raises(NoOffsetForPartition):
        polled(reader(with_tea(), reset="none"))


def test_a_lookup_by_time_tells_offset_0_from_no_record():
    found = with_tea().consumer().offsets_for_times({T0: 0, T1: 0})
    assert (found[T0].offset, found[T1]) == (0, None)


def test_records_from_a_former_leader_are_fetched_again() -> None:
    b = ready(T0, metadata_max_age_ms=1_000)
    request = b.take_one(FetchRequest)
    b.answer(request, fetched(request, {0: batch(0, 10, epoch=0)}))
    assert len(b.values(4)) == 4
    b.cluster.epochs["t", 0] = 1
    b.wait(1_500)
    b.connect()
    assert b.values() == []
    assert b.node.partitions[T0].position == 4
    assert b.take_one(OffsetForLeaderEpochRequest)
