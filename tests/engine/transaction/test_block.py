"""`with producer.transaction():` after timeouts, interrupts and bad arguments."""

import pytest

import minikafka as mk
from minikafka.testing import run_broker


@pytest.fixture
def sim():
    return mk.Simulator(1, bytes_on_wire=True)


@pytest.fixture
def broker(sim):
    broker = sim.broker()
    sim.admin().create_topics([mk.NewTopic("t", 1, 1)])
    return broker


@pytest.fixture
def producer(sim, broker):
    return sim.producer(transactional_id="tx", max_block_ms=2_000)


def check_continues(sim, producer):
    """The next block commits, and nothing else is visible."""
    with producer.transaction():
        producer.send("t", b"next")
    consumer = sim.consumer(auto_offset_reset="earliest", isolation_level="read_committed")
    consumer.assign([("t", 0)])
    assert [record.value for record in consumer.poll(2_000)] == [b"next"]


def test_the_next_block_finishes_an_init_that_has_timed_out(sim, broker, producer):
    broker.pause()
    with pytest.raises(mk.TransactionError) as raised, producer.transaction():
        pass
    assert raised.value.action == "retry"
    broker.resume()
    sim.run(5_000)
    check_continues(sim, producer)


@pytest.mark.parametrize("kind", [KeyboardInterrupt, SystemExit, ZeroDivisionError])
def test_an_abort_that_times_out_does_not_hide_the_exception(sim, broker, producer, kind):
    with pytest.raises(kind), producer.transaction():
        producer.send("t", b"aborted").result()
        broker.pause()
        raise kind
    broker.resume()
    check_continues(sim, producer)


def test_an_abort_that_is_fenced_does_not_hide_ctrl_c(sim, producer):
    with pytest.raises(KeyboardInterrupt), producer.transaction():
        producer.send("t", b"aborted").result()
        sim.producer(transactional_id="tx").init_transactions()
        raise KeyboardInterrupt


@pytest.mark.real_time
def test_ctrl_c_shortens_the_wait_for_an_abort_on_sockets(monkeypatch):
    limits_ms = []

    async def time_out(done, timeout_ms):
        limits_ms.append(timeout_ms)

    with (
        run_broker() as running,
        mk.Producer(running.bootstrap_servers, transactional_id="tx") as producer,
    ):
        with pytest.raises(KeyboardInterrupt), producer.transaction():
            producer.send("t", b"a").result()
            monkeypatch.setattr(producer, "_wait", time_out)
            raise KeyboardInterrupt
        monkeypatch.undo()
        with producer.transaction():
            producer.send("t", b"b")
    assert limits_ms == [3_000]


def test_a_timeout_names_the_call_and_the_error_that_it_was_retrying(sim, producer):
    member = sim.consumer(group_id="g").group_metadata()
    cause = "send_offsets_to_transaction has no result.*UNKNOWN_TOPIC_OR_PARTITION"
    with pytest.raises(mk.TransactionError, match=cause), producer.transaction():
        producer.send_offsets_to_transaction({("misspelt", 0): 1}, member)
    check_continues(sim, producer)


def test_two_overlapping_calls_that_send_offsets_both_return(sim, producer):
    first, second = (sim.consumer(group_id=name) for name in "gh")

    def send(consumer):
        producer.send_offsets_to_transaction({("t", 0): 1}, consumer.group_metadata())

    with producer.transaction():
        sim.call_later(0, lambda: send(second))  # as another thread would
        send(first)
    assert [each.committed([("t", 0)])["t", 0].offset for each in (first, second)] == [1, 1]


def test_text_that_no_request_can_hold_is_refused_at_once(sim, producer):
    consumer = sim.consumer(group_id="g")
    offsets = {("t", 0): mk.OffsetAndMetadata(1, "é" * 20_000)}
    with pytest.raises(ValueError, match="the metadata of t-0"), producer.transaction():
        producer.send_offsets_to_transaction(offsets, consumer.group_metadata())
    check_continues(sim, producer)
    with pytest.raises(ValueError, match="the metadata of t-0"):
        consumer.commit(offsets)
    consumer.commit({("t", 0): 1})
    for name in "é" * 20_000, "\ud800":
        with pytest.raises(mk.ConfigError, match=r"transactional\.id"):
            sim.producer(transactional_id=name)


def test_a_missing_await_is_named_before_its_consequence(sim, broker):
    async def program(app):
        producer = app.producer(transactional_id="tx")
        producer.init_transactions()
        producer.begin_transaction()

    sim.process(program)
    with pytest.raises(RuntimeError, match=r"init_transactions\(…\) was not awaited"):
        sim.run(1_000)


@pytest.mark.parametrize("commits", [False, True])
def test_a_program_that_forgets_to_commit_gets_a_warning(sim, broker, caplog, commits):
    async def program(app):
        producer = app.producer(transactional_id="tx")
        await producer.init_transactions()
        producer.begin_transaction()
        await producer.send("t", b"a")
        await (producer.commit_transaction() if commits else producer.flush())

    process = sim.process(program)
    sim.run(2_000)
    assert process.state == "ended"
    assert ("without commit_transaction" in caplog.text) != commits
