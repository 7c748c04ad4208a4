"""The fate of a record whose request, response or transaction marker goes astray."""

import pytest

import minikafka as mk
from minikafka import tiny
from minikafka.simulator.account import account_of
from minikafka.wire.messages.init_producer_id import InitProducerIdRequest

from .helpers import Library, fates, one_broker, two_brokers

RETRYING = {"enable_idempotence": False, "request_timeout_ms": 200}


def connected(sim, **configs):
    """A producer whose first record is stored."""
    producer = sim.producer(client_id="shop", linger_ms=0, **configs)
    if "transactional_id" in configs:
        producer.init_transactions()
        producer.begin_transaction()
    producer.send("t", b"first", partition=0).result()
    sim.run(20)
    return producer


def send(sim, producer):
    producer.send("t", b"tea", partition=0)
    sim.run(20)


def last_write(sim):
    return account_of(sim.trace).writes.all[-1]


def losses(sim):
    return [loss.records for loss in account_of(sim.trace).writes.losses]


def test_a_blocked_send_waits_until_its_program_dies():
    async def shop(app):
        await app.producer().send("t", b"tea")

    sim, broker = one_broker()
    broker.pause()
    program = sim.process(shop)
    sim.run(100)
    assert fates(sim) == ["waiting"]
    program.kill()
    assert fates(sim) == ["dropped"]


def test_an_account_up_to_a_time_has_exactly_the_sends_until_then():
    sim, _ = one_broker()
    producer = connected(sim)
    then = sim.now
    send(sim, producer)
    send(sim, producer)
    assert fates(sim, until=then) == ["stored", "waiting"]


# --- retries ---------------------------------------------------------------------------


def test_a_retry_after_a_lost_response_is_written_twice():
    sim, _ = one_broker()
    producer = connected(sim, **RETRYING)
    sim.cut("broker-1", "shop", both_ways=False)
    send(sim, producer)
    sim.run(200)
    assert fates(sim) == ["stored", "waiting"]
    sim.heal()
    producer.flush()
    assert fates(sim) == ["stored", "written twice"]
    assert fates(sim, until=sim.trace.of("append")[-1].time) == ["stored", "written twice"]
    assert [batch.base for batch in last_write(sim).repeats] == [last_write(sim).offset] == [2]


def test_a_retry_is_no_duplicate_if_a_crash_has_taken_the_first_copy():
    sim, broker = one_broker()
    producer = connected(sim, **RETRYING)
    sim.cut("broker-1", "shop", both_ways=False)
    send(sim, producer)
    broker.crash()
    sim.run(200)
    sim.heal()
    broker.restart()
    producer.flush()
    assert fates(sim) == ["lost", "stored"]
    assert len(last_write(sim).appends) == 2 and not last_write(sim).repeats


# --- losses ----------------------------------------------------------------------------


def test_a_record_that_survives_a_kill_is_lost_once_in_two_crashes():
    sim, broker = one_broker()
    connected(sim)
    for fault in broker.kill, broker.crash, broker.crash:
        fault()
        broker.restart()
        sim.run(100)
    assert (fates(sim), losses(sim)) == (["lost"], [1])


def test_a_record_that_a_deposed_leader_acknowledges_is_lost_until_it_leads_again():
    sim, _, second = two_brokers()
    producer = connected(sim, acks=1)
    sim.cut("broker-1", "controller-3")
    sim.run(1_500)
    send(sim, producer)
    sim.run(300)
    assert fates(sim) == ["stored", "lost"]
    assert last_write(sim).lost == last_write(sim).ended
    second.kill()
    sim.heal()
    sim.run(2_000)
    assert (fates(sim), losses(sim)) == (["stored", "stored"], [1, -1])


def test_with_acks_0_a_record_still_arrives_after_its_producer_has_closed():
    sim, _ = one_broker()
    producer = connected(sim, acks=0)
    sim.cut("shop", "broker-1")
    send(sim, producer)
    producer.close()
    sim.run(20)
    assert fates(sim) == ["stored", "waiting"]
    sim.heal()
    sim.run(1_000)
    assert (fates(sim), losses(sim)) == (["stored", "stored"], [])


def test_with_acks_0_a_broken_connection_loses_only_what_has_not_arrived():
    sim, broker = one_broker()
    producer = connected(sim, acks=0)
    broker.pause()
    send(sim, producer)
    broker.kill()
    sim.run(20)
    assert fates(sim) == ["stored", "lost"]


def test_with_acks_0_a_refused_record_is_lost_before_its_producer_can_know():
    sim, _ = one_broker(message_max_bytes=200)
    producer = connected(sim, acks=0)
    sim.cut("broker-1", "shop", both_ways=False)
    producer.send("t", bytes(300), partition=0)
    sim.run(20)
    assert fates(sim) == ["stored", "lost"]


def test_with_acks_0_a_record_on_its_way_is_lost_when_another_broker_leads():
    sim, first, _ = two_brokers()
    producer = connected(sim, acks=0)
    first.pause()
    send(sim, producer)
    sim.run(1_500)
    assert fates(sim) == ["stored", "lost"]


def test_with_acks_0_a_record_on_its_way_is_not_lost_while_nobody_leads():
    sim, first, second = two_brokers()
    second.close()
    producer = connected(sim, acks=0)
    first.pause()
    sim.run(1_500)
    send(sim, producer)
    assert fates(sim) == ["stored", "waiting"]


def test_a_producer_that_gives_up_takes_back_no_acknowledgement():
    sim, _ = one_broker(message_max_bytes=200)
    producer = tiny.Producer(sim, sim.address(), "t")
    for value in b"tea", bytes(300):
        producer.send(value)
        sim.run(100)
    outcomes = [write.outcome for write in account_of(sim.trace).writes.all]
    assert outcomes == ["acknowledged", "failed"]


def test_a_record_of_a_deleted_topic_is_not_lost_when_a_new_topic_takes_its_name():
    sim, broker = one_broker()
    producer = connected(sim)
    sim.cut("broker-1", "shop", both_ways=False)  # so the acknowledgement comes after the deletion
    send(sim, producer)
    sim.admin().delete_topics(["t"])
    sim.producer().send("t", b"new").result()
    sim.heal()
    producer.flush()
    broker.kill()
    broker.restart()
    sim.run(100)
    assert (fates(sim), losses(sim)) == (["deleted", "deleted", "stored"], [])


# --- transactions ----------------------------------------------------------------------


@pytest.mark.parametrize(("ending", "fate"), [("commit", "lost"), ("abort", "aborted")])
def test_only_a_committed_transaction_can_lose_a_record(ending, fate):
    sim, broker = one_broker()
    producer = connected(sim, transactional_id="till")
    getattr(producer, f"{ending}_transaction")()
    broker.crash()
    broker.restart()
    sim.run(100)
    assert fates(sim) == [fate]
    assert bool(losses(sim)) == (fate == "lost")


def test_a_fenced_transaction_stays_aborted_when_its_marker_is_lost():
    sim, broker = one_broker()
    connected(sim, transactional_id="till")
    sim.producer(transactional_id="till").init_transactions()
    broker.crash()
    broker.restart()
    sim.run(100)
    assert fates(sim) == ["aborted"]


@pytest.mark.parametrize(("ending", "result"), [("commit", "committed"), ("abort", "aborted")])
def test_a_transaction_has_ended_before_its_marker_is_written(ending, result):
    sim, first, _ = two_brokers()
    sim.admin().create_topics([mk.NewTopic("__transaction_state", replicas=[[2]])])
    producer = connected(sim, transactional_id="till")
    first.pause()
    getattr(producer, f"{ending}_transaction")()
    assert last_write(sim).transaction == result and not sim.trace.of("marker")


def test_a_commit_that_the_coordinator_refuses_commits_nothing():
    sim, _, _ = two_brokers()
    sim.admin().create_topics([mk.NewTopic("__transaction_state", replicas=[[2]])])
    producer = connected(sim, transactional_id="till")
    sim.cut("broker-1", "broker-2")
    Library(sim, broker=2).ask(InitProducerIdRequest("till", 1_000), version=2)
    with pytest.raises(mk.KafkaError):
        producer.commit_transaction()
    assert last_write(sim).transaction != "committed"


def test_a_write_to_a_deposed_leader_belongs_to_the_transaction_that_has_sent_it():
    sim, _, _ = two_brokers()
    sim.admin().create_topics([mk.NewTopic("__transaction_state", replicas=[[2]])])
    producer = connected(sim, transactional_id="till")
    sim.cut("shop", "broker-1")
    sim.cut("broker-1", "controller-3")
    send(sim, producer)
    sim.run(1_500)
    Library(sim, broker=2).ask(InitProducerIdRequest("till", 1_000), version=2)  # this aborts
    sim.heal("shop")
    sim.run(500)
    assert fates(sim) == ["aborted", "aborted"]


@pytest.mark.parametrize(("torn", "fate"), [(False, "lost"), (True, "waiting")])
def test_a_power_failure_takes_the_unflushed_records_before_any_restart(torn, fate):
    sim, broker = one_broker(log_flush_interval_messages=2)
    producer = sim.producer()
    for _ in range(3):
        producer.send("t", b"tea", partition=0).result()
    broker.crash(torn=torn)
    assert fates(sim) == ["stored", "stored", fate]
    assert [row["copies"] for row in sim.records()] == [1, 1, 0]
    broker.restart()
    sim.run(1_000)
    assert fates(sim) == ["stored", "stored", "lost"]


def test_a_record_is_stored_until_its_last_replica_loses_power():
    sim, first, second = two_brokers()
    sim.producer().send("t", b"tea").result()
    first.crash()
    second.kill()
    assert fates(sim) == ["stored"]
    second.crash()
    assert fates(sim) == ["lost"]
