"""A bug in work that a request has deferred closes its connection, and the broker goes on."""

import pytest

import minikafka as mk
from minikafka.engine.broker.delayed_fetch import DelayedFetch
from minikafka.engine.group.shard import Shard
from minikafka.engine.replica.partition import Partition


def once(monkeypatch, owner, name):
    """Make the next call of a method raise. Returns the list of the calls that did."""
    method, failed = getattr(owner, name), []

    def fail(*arguments):
        if failed:
            return method(*arguments)
        failed.append(name)
        raise ZeroDivisionError

    monkeypatch.setattr(owner, name, fail)
    return failed


@pytest.mark.parametrize(
    ("owner", "name"),
    [(Shard, "check_commit"), (DelayedFetch, "expire"), (DelayedFetch, "try_complete")],
)
def test_the_client_retries_and_succeeds(monkeypatch, owner, name):
    failed = once(monkeypatch, owner, name)
    with mk.local_broker(offsets_topic_num_partitions=1) as broker:
        with mk.Admin(broker.address) as admin:
            admin.create_topics([mk.NewTopic("t")])
        wait_ms = 20 if name == "expire" else 5_000
        with (
            mk.Producer(broker.address) as producer,
            mk.Consumer(
                broker.address,
                group_id="g",
                fetch_max_wait_ms=wait_ms,
                auto_offset_reset="earliest",
            ) as consumer,
        ):
            consumer.assign([("t", 0)])
            consumer.commit({("t", 0): 0})
            while not (failed if name == "expire" else len(broker.node.purgatory)):
                consumer.poll(10)
            producer.send("t", b"tea").result()
            assert [each.value for each in consumer.poll(60_000)] == [b"tea"]
        assert (failed, broker.failure) == ([name], None)


@pytest.mark.real_time
def test_a_produce_request_that_was_put_off_is_guarded_too(monkeypatch):
    failed = once(monkeypatch, Partition, "append")
    with mk.local_broker() as broker:
        with mk.Admin(broker.address) as admin:
            admin.create_topics([mk.NewTopic("t", 30)])
        with mk.Producer(broker.address, linger_ms=60_000) as producer:
            sent = [producer.send("t", b"tea", partition=index) for index in range(30)]
        assert [each.result().offset for each in sent] == [0] * 30
        assert (failed, broker.failure) == (["append"], None)


def test_the_simulator_shows_the_exception(monkeypatch):
    once(monkeypatch, Shard, "check_commit")
    sim = mk.Simulator(1)
    sim.broker()
    sim.admin().create_topics([mk.NewTopic("t")])
    with pytest.raises(ZeroDivisionError):
        sim.consumer(group_id="g").commit({("t", 0): 0})
