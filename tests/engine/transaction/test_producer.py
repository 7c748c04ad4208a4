"""Our transactional producer, in both protocols, on a simulated cluster."""

import pickle

import pytest

import minikafka as mk
from minikafka.engine.coordinator.coordinator import java_hash

T0, T1 = ("t", 0), ("t", 1)


class Shop:
    def __init__(self, version=2, seed=1, rules=None):
        self.sim = sim = mk.Simulator(seed, rules=rules, bytes_on_wire=True)
        self.hosts = sim.cluster(
            3, transaction_state_log_num_partitions=3, offsets_topic_num_partitions=1,
            group_initial_rebalance_delay_ms=0,
        )  # fmt: skip
        self.admin = sim.admin()
        self.admin.create_topics([mk.NewTopic("t", 2, 3, configs={"max.message.bytes": "1000"})])
        self.admin.update_features({"transaction.version": version}, downgrade=version < 2)
        sim.run(100)

    def producer(self, **configs):
        producer = self.sim.producer(**{"transactional_id": "tx", "linger_ms": 0, **configs})
        producer.init_transactions()
        return producer

    def read(self, isolation_level="read_committed"):
        consumer = self.sim.consumer(auto_offset_reset="earliest", isolation_level=isolation_level)
        consumer.assign([T0, T1])
        return sorted(record.value for _ in range(5) for record in consumer.poll(300))

    def coordinator(self):
        image = next(host for host in self.hosts if host.alive).node.image
        partitions = image.topics["__transaction_state"].partitions
        return self.hosts[partitions[abs(java_hash("tx")) % 3].leader - 1]

    def state(self):
        return self.sim.trace.of("transaction_state")[-1].what["state"]


@pytest.fixture(params=[1, 2])
def shop(request):
    return Shop(request.param)


def write(producer, value):
    return [producer.send("t", value, partition=index) for index in (0, 1)]


def action(call):
    with pytest.raises(mk.TransactionError) as raised:
        call()
    return raised.value.action


def test_only_committed_records_are_read(shop):
    producer = shop.producer()
    with producer.transaction():
        write(producer, b"a")
    with pytest.raises(ZeroDivisionError), producer.transaction():
        write(producer, b"b")
        producer.flush()
        raise ZeroDivisionError
    with producer.transaction():
        pass
    with producer.transaction():
        write(producer, b"c")
    producer.begin_transaction()
    write(producer, b"open")
    assert shop.read() == [b"a", b"a", b"c", b"c"]
    assert len(shop.read("read_uncommitted")) == 8
    producer.close()
    shop.sim.run(100)
    assert shop.state() in ("CompleteAbort", "Empty")


@pytest.mark.slow
@pytest.mark.parametrize("protocol", ["classic", "consumer"])
def test_offsets_count_with_their_transaction_and_only_for_a_member(shop, protocol):
    producer, consumer = shop.producer(), shop.sim.consumer(group_id="g", group_protocol=protocol)
    consumer.subscribe("t")
    consumer.poll(6_000)
    member = consumer.group_metadata()
    for offset, end in (3, producer.commit_transaction), (9, producer.abort_transaction):
        producer.begin_transaction()
        producer.send_offsets_to_transaction({T0: offset}, member)
        end()
    assert consumer.committed([T0])[T0].offset == 3
    producer.begin_transaction()
    stale = member._replace(generation_id=member.generation_id + 1)
    assert action(lambda: producer.send_offsets_to_transaction({T0: 5}, stale)) == "abort"
    assert action(producer.commit_transaction) == "abort"
    producer.abort_transaction()


def test_one_failed_record_spoils_the_transaction(shop):
    producer = shop.producer()
    with pytest.raises(mk.TransactionError, match=r"TOO_LARGE.*abort_tr"), producer.transaction():
        write(producer, b"a")[0].result()
        producer.send("t", b"x" * 2_000, partition=0)
    with producer.transaction():
        for _ in range(3):
            write(producer, b"b" * 400)  # these batches are split
    assert shop.read() == [b"b" * 400] * 6


@pytest.mark.parametrize("writes_again", [False, True])
def test_a_zombie_is_fenced(shop, writes_again):
    zombie = shop.producer()
    with pytest.raises(mk.TransactionError) as raised, zombie.transaction():
        write(zombie, b"old")
        zombie.flush()
        successor = shop.producer()
        if writes_again:
            write(zombie, b"late")
    assert (raised.value.code, raised.value.action) == (mk.ErrorCode.PRODUCER_FENCED, "give up")
    assert action(zombie.begin_transaction) == pickle.loads(pickle.dumps(raised.value)).action
    with successor.transaction():
        write(successor, b"new")
    assert shop.read() == [b"new", b"new"]


def test_a_commit_after_the_transactions_timeout_ends_the_producer():
    shop = Shop()
    producer = shop.producer(transaction_timeout_ms=1_000)
    with pytest.raises(mk.TransactionError, match="close it"), producer.transaction():
        write(producer, b"slow")
        shop.sim.run(12_000)
    assert action(producer.begin_transaction) == "give up"
    assert shop.read() == []


def test_a_producer_that_sends_after_the_transactions_timeout_can_abort_and_continue():
    shop = Shop()
    producer = shop.producer(transaction_timeout_ms=1_000)
    with pytest.raises(mk.TransactionError, match="abort_tr"), producer.transaction():
        write(producer, b"slow")
        shop.sim.run(12_000)
        producer.send("t", b"late")
    with producer.transaction():
        write(producer, b"quick")
    assert shop.read() == [b"quick", b"quick"]


@pytest.mark.parametrize(
    ("topic", "value", "partition"),
    [("t", b"x" * 2_000_000, 0), ("t", b"x", 9), ("no spaces", b"x", 0)],
    ids=["too large", "max.block.ms", "invalid topic"],
)
def test_a_transaction_cannot_commit_without_a_refused_record(shop, topic, value, partition):
    producer = shop.producer(max_block_ms=1_000, linger_ms=5_000)
    producer.begin_transaction()
    producer.send("t", b"debit", partition=0)
    with pytest.raises(mk.KafkaError):
        producer.send(topic, value, partition=partition)
    assert action(lambda: producer.send("t", b"more", partition=0)) == "abort"
    assert action(producer.commit_transaction) == "abort"
    producer.abort_transaction()
    with producer.transaction():
        producer.send("t", b"next")
    assert shop.read() == [b"next"]


def test_a_commit_that_times_out_must_be_repeated(shop):
    producer = shop.producer(max_block_ms=1_000)
    producer.begin_transaction()
    write(producer, b"a")
    producer.flush()
    shop.sim.cut(producer.name, shop.coordinator().name)
    assert action(producer.commit_transaction) == "retry"
    shop.sim.heal()
    shop.sim.run(1_000)
    with pytest.raises(ValueError, match="commit_transaction has not returned"):
        producer.abort_transaction()
    producer.commit_transaction()
    assert shop.read() == [b"a", b"a"]


@pytest.mark.slow
@pytest.mark.sample(where=lambda delay_ms: delay_ms == 0)
@pytest.mark.parametrize("result", ["Commit", "Abort"])
@pytest.mark.parametrize("state", ["Ongoing", "Prepare", "Complete"])
@pytest.mark.parametrize("delay_ms", [0, 1])
def test_the_coordinator_may_die_in_any_state(shop, state, result, delay_ms):
    producer, victim = shop.producer(), shop.coordinator()

    def on_event(ident, event):
        if event.kind == "transaction_state" and event.what["state"].startswith(state):
            shop.sim.trace.listeners.clear()
            shop.sim.call_later(delay_ms, victim.kill)

    shop.sim.trace.listeners.append(on_event)
    producer.begin_transaction()
    write(producer, b"a")
    producer.flush()
    getattr(producer, f"{result.lower()}_transaction")()
    with producer.transaction():
        write(producer, b"b")
    assert shop.read() == [b"a", b"a"] * (result == "Commit") + [b"b", b"b"]
    assert not victim.alive


def test_calls_in_the_wrong_order_name_the_right_one():
    sim = mk.Simulator()
    sim.broker()
    producer = sim.producer(transactional_id="tx")
    for call, advice in (
        (sim.producer().init_transactions, "transactional_id="),
        (producer.begin_transaction, "call init_transactions"),
        (lambda: producer.send("t", b"a"), "call begin_transaction"),
        (producer.commit_transaction, "call begin_transaction"),
        (producer.abort_transaction, "needs an open transaction"),
        (lambda: sim.producer(transactional_id="tx", acks=1), "requires acks = all"),
        (lambda: sim.producer(transactional_id=""), "must not be empty"),
    ):
        with pytest.raises(ValueError, match=advice):
            call()
    patient = sim.producer(transactional_id="tx", transaction_timeout_ms=1 << 30)
    assert action(patient.init_transactions) == "give up"
