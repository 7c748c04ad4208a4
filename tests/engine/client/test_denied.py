"""A client that lacks a permission says so at once, and names the resource."""

from contextlib import contextmanager

import pytest

import minikafka as mk
from tests.engine.broker.secured import AUTHORIZER, acl, grant

PROTOCOLS = pytest.mark.parametrize("protocol", ["classic", "consumer"])
ORDERS = ("orders", 0)


class Shop:
    """A broker with one record in the topic orders. Everything is allowed until it is denied."""

    def __init__(self):
        self.sim = mk.Simulator(5)
        self.host = self.sim.broker(
            authorizer_class_name=AUTHORIZER,
            allow_everyone_if_no_acl_found=True,
            group_initial_rebalance_delay_ms=0,
        )
        self.sim.admin().create_topics([mk.NewTopic("orders"), mk.NewTopic("other")])
        self.sim.producer().send("orders", b"tea").result()
        grant(self.host, *(acl("*", f"ALL {kind} *") for kind in KINDS), acl("*", "ALL CLUSTER"))

    def deny(self, *sentences):
        grant(self.host, *(acl("ANONYMOUS", f"DENY {each}") for each in sentences))

    def consumer(self, protocol):
        return self.sim.consumer(
            group_id="cooks", group_protocol=protocol, auto_offset_reset="earliest"
        )

    @contextmanager
    def refuses(self, kind, name, within_ms=1_000):
        began = self.sim.now
        with pytest.raises(mk.KafkaError, match=name) as caught:
            yield
        assert caught.value.code.name == f"{kind}_AUTHORIZATION_FAILED"
        assert self.sim.now - began <= within_ms * 1_000

    def assert_quiet(self):
        """No client repeats a denied request in a tight loop."""
        before = self.sim._delivered
        self.sim.run(10_000)
        assert self.sim._delivered - before < 400


KINDS = "TOPIC", "GROUP", "TRANSACTIONAL_ID"


@pytest.fixture
def shop():
    shop = Shop()
    yield shop
    shop.assert_quiet()


@pytest.mark.parametrize("operation", ["ALL", "WRITE"])
def test_a_producer_names_the_topic_and_can_still_write_to_others(shop, operation):
    shop.deny(f"{operation} TOPIC orders")
    producer = shop.sim.producer()
    with shop.refuses("TOPIC", "orders"):
        producer.send("orders", b"x").result()
    assert producer.send("other", b"x").result().offset == 0


def test_a_running_producer_that_loses_a_topic(shop):
    producer = shop.sim.producer(metadata_max_age_ms=1_000)
    producer.send("orders", b"x").result()
    shop.deny("ALL TOPIC orders")
    for pause_ms in 0, 2_000, 0:
        shop.sim.run(pause_ms)
        with shop.refuses("TOPIC", "orders"):
            producer.send("orders", b"x").result()


def test_a_batch_that_waits_fails_when_the_metadata_denies_its_topic(shop):
    producer = shop.sim.producer(metadata_max_age_ms=100, linger_ms=500)
    future = producer.send("orders", b"x")
    shop.deny("ALL TOPIC orders")
    with shop.refuses("TOPIC", "orders"):
        future.result()


def test_an_idempotent_producer_that_may_write_nowhere(shop):
    shop.deny("WRITE TOPIC *", "IDEMPOTENT_WRITE CLUSTER")
    with shop.refuses("CLUSTER", "WRITE on a topic"):
        shop.sim.producer().send("orders", b"x").result()


@pytest.mark.parametrize("operation", ["ALL", "WRITE"])
def test_a_transactional_id(shop, operation):
    shop.deny(f"{operation} TRANSACTIONAL_ID till")
    with shop.refuses("TRANSACTIONAL_ID", "till"):
        shop.sim.producer(transactional_id="till").init_transactions()


@pytest.mark.parametrize("is_old", [False, True])
@pytest.mark.parametrize(
    "denied",
    [
        *("WRITE TOPIC other", "READ TOPIC orders", "READ GROUP cooks", "ALL GROUP cooks"),
        "WRITE TRANSACTIONAL_ID till",
    ],
)
def test_a_transaction(shop, denied, is_old):
    if is_old:
        shop.host.node.image.features["transaction.version"] = 1
    producer, member = shop.sim.producer(transactional_id="till"), shop.consumer("classic")
    producer.init_transactions()
    shop.deny(denied)
    _, kind, name = denied.split()
    with shop.refuses(kind, name):
        producer.begin_transaction()
        producer.send("other", b"x").result()
        producer.send_offsets_to_transaction({ORDERS: 1}, member.group_metadata())
    if kind != "TRANSACTIONAL_ID":
        producer.abort_transaction()


@PROTOCOLS
@pytest.mark.parametrize(
    "denied", ["ALL TOPIC orders", "READ TOPIC orders", "ALL GROUP cooks", "READ GROUP cooks"]
)
def test_a_consumer_that_subscribes(shop, protocol, denied):
    shop.deny(denied)
    consumer = shop.consumer(protocol)
    consumer.subscribe(["orders"])
    for _ in range(2):
        with shop.refuses(*denied.split()[1:], within_ms=6_000):
            consumer.poll(60_000)
    began = shop.sim.now
    consumer.close()
    assert shop.sim.now - began < 1_000_000


@PROTOCOLS
@pytest.mark.parametrize("denied", ["ALL TOPIC orders", "ALL GROUP cooks"])
def test_a_member_that_loses_a_permission(shop, protocol, denied):
    consumer = shop.consumer(protocol)
    consumer.subscribe(["orders"])
    assert consumer.poll(10_000)
    shop.deny(denied)
    with shop.refuses(*denied.split()[1:]):
        consumer.commit()
    with shop.refuses(*denied.split()[1:], within_ms=6_000):
        consumer.poll(60_000)


CALLS = {
    "poll": lambda consumer: consumer.poll(60_000),
    "position": lambda consumer: consumer.position(ORDERS),
    "committed": lambda consumer: consumer.committed([ORDERS]),
    "commit": lambda consumer: consumer.commit({ORDERS: 1}),
    "end_offsets": lambda consumer: consumer.end_offsets([ORDERS]),
    "partitions_for": lambda consumer: consumer.partitions_for("orders"),
}


@PROTOCOLS
@pytest.mark.parametrize(
    ("denied", "call"),
    [("TOPIC orders", call) for call in CALLS] + [("GROUP cooks", call) for call in [*CALLS][:4]],
)
def test_a_consumer_that_assigns(shop, protocol, denied, call):
    shop.deny(f"ALL {denied}")
    consumer = shop.consumer(protocol)
    consumer.assign([ORDERS])
    with shop.refuses(*denied.split()):
        CALLS[call](consumer)


@PROTOCOLS
def test_a_pattern_matches_only_the_topics_that_the_consumer_may_see(shop, protocol):
    shop.deny("ALL TOPIC other")
    consumer = shop.consumer(protocol)
    consumer.subscribe(pattern="o.*")
    assert [record.value for record in consumer.poll(20_000)] == [b"tea"]
    assert list(consumer.assignment()) == [ORDERS]


def test_the_coordinator_matches_a_pattern_again_when_the_acls_change(shop):
    consumer = shop.consumer("consumer")
    consumer.subscribe(pattern=mk.SubscriptionPattern("o.*"))
    consumer.poll(20_000)
    assert len(consumer.assignment()) == 2
    shop.deny("DESCRIBE TOPIC other")
    consumer.poll(20_000)
    assert list(consumer.assignment()) == [ORDERS]
