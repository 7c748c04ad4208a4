"""`Trace.calls` has what a program has sent and polled."""

import pytest

import minikafka as mk
from minikafka import tiny


def calls(sim, kind, *names):
    return [tuple(it.what[name] for name in names) for it in sim.trace.calls if it.kind == kind]


@pytest.fixture
def sim():
    sim = mk.Simulator(seed=7)
    sim.broker(num_partitions=2)
    return sim


def test_a_send_has_its_partition_and_the_time_of_its_call(sim):
    producer = sim.producer()
    producer.send("t", b"tea", b"al", partition=1)
    producer.send("t", None, partition=0)
    sends = calls(sim, "send", "partition", "key", "value", "began")
    assert sends == [(1, b"al", b"tea", 0), (0, None, None, sim.now)]
    assert calls(sim, "send_blocked", "reason") == [("metadata",)]
    assert sim.trace.events[sim.trace.calls[-1].after].kind == "batch_opened"


def test_a_send_blocks_and_fails(sim):
    producer = sim.producer(batch_size=200, buffer_memory=200, max_block_ms=50)
    sim.admin().create_topics("t")
    producer.send("t", b"a" * 100, partition=0)
    sim.broker_hosts()[0].pause()
    began = sim.now
    for value in b"b" * 100, b"c" * 1_000:
        with pytest.raises(mk.KafkaError):
            producer.send("t", value, partition=0)
    assert calls(sim, "send_blocked", "reason", "began")[1:] == [("memory", began)]
    failures = [("REQUEST_TIMED_OUT", began), ("MESSAGE_TOO_LARGE", began + 50_000)]
    assert calls(sim, "send_failed", "error", "began") == failures
    assert len(calls(sim, "send")) == 1


def test_polls_and_loops_record_only_what_the_program_gets(sim):
    with sim.producer() as producer:
        for index in 0, 0, 1, 1, 1:
            producer.send("t", b"tea", partition=index)
    consumer = sim.consumer(auto_offset_reset="earliest", max_poll_records=3)
    consumer.assign([("t", 0), ("t", 1)])
    consumer.poll(1_000)
    next(iter(consumer))
    polls = calls(sim, "poll", "partition", "first_offset", "last_offset", "records")
    assert polls == [(0, 0, 1, 2), (1, 0, 0, 1), (1, 1, 1, 1)]


def test_a_programs_calls_have_the_names_of_its_events(sim):
    async def echo(app):
        await app.producer(client_id="out").send("t", b"tea", partition=0)
        consumer = app.consumer(auto_offset_reset="earliest")
        consumer.assign([("t", 0)])
        await consumer.poll(1_000)

    sim.process(echo)
    sim.run(1_000)
    assert calls(sim, "send", "began") == [(0,)] and calls(sim, "poll", "records") == [(1,)]
    assert {call.node for call in sim.trace.calls} <= {event.node for event in sim.trace}


@pytest.mark.parametrize("trace", [True, False])
def test_tiny_clients(trace):
    sim = mk.Simulator(trace=trace)
    tiny.cluster(sim, 1)
    began = sim.now
    producer = tiny.Producer(sim, sim.address(), "t", linger_ms=0, acks=1)
    producer.send(b"tea", key=b"al")
    assert tiny.Consumer(sim, sim.address(), "t", auto_offset_reset="earliest").poll(1_000)
    assert ("send" in vars(producer)) == trace
    if trace:
        settings, send, _, poll = sim.trace.calls
        assert settings.what["linger_ms"] == 0 and poll.what["records"] == 1
        assert [*send.what.values()] == ["t", 0, b"al", b"tea", began, None, send.after + 1]
        assert sim.trace.events[send.after + 1].kind == "batch_opened"


@pytest.mark.parametrize("choose", [staticmethod(lambda key: 0), classmethod(lambda cls, key: 0)])
def test_a_subclass_that_serializes_and_chooses_its_partition(choose):
    class Texts(tiny.Producer):
        partition_for = choose

        def send(self, key, order):
            super().send(str(order).encode(), key)

    sim = mk.Simulator()
    tiny.cluster(sim, 1)
    producer = Texts(sim, sim.address(), "t")
    producer.send(b"al", "tea")
    producer.send(None, order=7)
    assert calls(sim, "send", "partition", "key", "value") == [(0, b"al", b"tea"), (0, None, b"7")]


def test_settings_have_no_secrets(sim):
    jaas = 'PlainLoginModule required username="al" password="hunter2";'
    login = {"security_protocol": "SASL_PLAINTEXT", "sasl_mechanism": "PLAIN"}
    for client in sim.producer, sim.consumer:
        client(sasl_jaas_config=jaas, **login)
    assert len(calls(sim, "configure", "client_id")) == 2
    assert "hunter2" not in repr(sim.trace.calls) and "ssl_" not in repr(sim.trace.calls)


def test_the_calls_are_plain_tuples_that_two_equal_runs_share():
    def run():
        sim = mk.Simulator(seed=7)
        sim.broker()
        producer, consumer = sim.producer(), sim.consumer(auto_offset_reset="earliest")
        for value in b"a", b"b", b"c":
            producer.send("t", value)
            assert sim.trace.calls[-1][4]["value"] == value
        producer.flush()
        consumer.assign([("t", 0)])
        consumer.poll(1_000)
        return sim.trace.calls

    calls = run()
    assert calls == run() and all(isinstance(call, tuple) for call in calls)
    assert calls[-1].what["offsets"] == [0, 1, 2]
