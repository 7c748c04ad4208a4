"""`with producer.transaction(consumer)` commits output and positions together, or neither."""

from __future__ import annotations

import pytest

import minikafka as mk

READING = {"auto_offset_reset": "earliest", "isolation_level": "read_committed"}


class Copier:
    """A program that has just read the only record of its input."""

    def __init__(self, sim: mk.Simulator) -> None:
        self.sim = sim
        sim.producer().send("in", b"a").result()
        self.producer = sim.producer(transactional_id="x", max_block_ms=1_000)
        self.consumer = sim.consumer(group_id="g", enable_auto_commit=False, **READING)
        self.consumer.subscribe("in")
        assert len(self.consumer.poll(5_000)) == 1

    def copy(self, then=lambda: None) -> None:
        with self.producer.transaction(self.consumer):
            self.producer.send("out", b"A").result()
            then()

    def cut(self) -> None:
        self.sim.cut(self.producer.name, "broker-1")

    def assert_copied_once(self) -> None:
        reader = self.sim.consumer(**READING)
        reader.assign([("out", 0)])
        assert [record.value for record in reader.poll(1_000)] == [b"A"]
        assert self.consumer.poll(600) == []
        self.consumer.seek_to_committed()
        assert self.consumer.poll(600) == []

    def assert_can_repeat(self) -> None:
        self.sim.heal()
        self.sim.run(500)  # a call that has timed out ends meanwhile
        assert [record.value for record in self.consumer.poll(5_000)] == [b"a"]
        self.copy()
        self.assert_copied_once()


@pytest.fixture
def copier(sim: mk.Simulator) -> Copier:
    return Copier(sim)


def test_a_block_commits_the_output_with_the_positions(copier: Copier) -> None:
    copier.copy()
    copier.assert_copied_once()


@pytest.mark.parametrize("kind", [ValueError, KeyboardInterrupt])
def test_an_exception_aborts_and_the_input_is_read_again(copier: Copier, kind: type) -> None:
    def fail() -> None:
        raise kind

    with pytest.raises(kind):
        copier.copy(then=fail)
    copier.assert_can_repeat()


def test_the_input_is_read_again_if_the_block_cannot_begin(copier: Copier) -> None:
    copier.cut()
    with pytest.raises(mk.TransactionError, match="init_transactions"):
        copier.copy()
    copier.assert_can_repeat()


def test_positions_that_time_out_abort_the_transaction(copier: Copier) -> None:
    with pytest.raises(mk.TransactionError, match="Call abort_transaction"):
        copier.copy(then=copier.cut)
    copier.assert_can_repeat()


def test_a_consumer_that_has_given_up_partitions_cannot_commit(copier: Copier) -> None:
    def rebalance() -> None:
        copier.consumer.enforce_rebalance()
        copier.consumer.poll(5_000)

    with pytest.raises(mk.TransactionError, match="given up partitions"):
        copier.copy(then=rebalance)
    copier.assert_can_repeat()


def test_a_fenced_producer_commits_nothing_and_the_input_is_read_again(copier: Copier) -> None:
    successor = copier.sim.producer(transactional_id="x")
    with pytest.raises(mk.TransactionError, match="cannot continue"):
        copier.copy(then=successor.init_transactions)
    copier.producer = successor
    copier.assert_can_repeat()


def test_a_commit_that_times_out_is_left_to_the_program(sim: mk.Simulator) -> None:
    producer = sim.producer(transactional_id="x", max_block_ms=1_000)
    with pytest.raises(mk.TransactionError, match="call the same method"), producer.transaction():
        future = producer.send("out", b"A")
        sim.cut(producer.name, "broker-1")
    sim.heal()
    with pytest.raises(ValueError, match="has not returned yet"), producer.transaction():
        pass
    producer.commit_transaction()
    assert future.offset == 0


def test_a_refused_commit_raises(sim: mk.Simulator) -> None:
    producer = sim.producer(transactional_id="x")
    with pytest.raises(mk.TransactionError, match="cannot continue"), producer.transaction():
        producer.send("out", b"A").result()
        sim.producer(transactional_id="x").init_transactions()


def test_a_consumer_that_commits_by_itself_is_refused(sim: mk.Simulator) -> None:
    with pytest.raises(ValueError, match="enable_auto_commit"):
        sim.producer(transactional_id="x").transaction(sim.consumer(group_id="g"))
