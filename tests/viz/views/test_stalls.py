"""Each kind of stall has its sentence, whatever the library, and leads the views in every frame."""

import re

import pytest

import minikafka as mk
from minikafka.simulator.account import account_of
from minikafka.simulator.account.stalls import Stalls
from minikafka.viz import (
    Batching,
    Election,
    Failover,
    Fetching,
    Groups,
    Offsets,
    Overview,
    Replication,
)
from minikafka.viz.kit.stall_words import stall_sentences
from minikafka.wire.messages.produce import ProduceRequest
from minikafka.wire.topics import with_partitions
from tests.engine.log.helpers import batch
from tests.simulator.account.helpers import Library
from tests.viz.javascript import evaluated


class Shop:
    """A producer writes to orders-0 on brokers 1 and 2, and a group reads it."""

    def __init__(self, producer=(), consumer=(), replicas=(1, 2), **configs):
        self.sim = sim = mk.Simulator(seed=3)
        configs = {"brokers": 3, "controllers": 1, "offsets_topic_num_partitions": 1} | configs
        self.brokers = sim.cluster(**configs)
        self.admin = sim.admin()
        self.admin.create_topics([mk.NewTopic("orders", replicas=[[*replicas]])])
        self.producer = sim.producer(client_id="shop", **dict(producer))
        self.consumer = sim.consumer(
            client_id="billing", group_id="g", auto_offset_reset="earliest", **dict(consumer)
        )
        self.consumer.subscribe("orders")
        self.play(6)

    def play(self, seconds, value=b"tea"):
        for _ in range(seconds * 4):
            self.producer.send("orders", value)
            self.sim.run(250)
            self.consumer.poll(0)

    def said(self, goal):
        stalls = account_of(self.sim.trace).stalls.between(0, self.sim.now)
        return stall_sentences([it for it in stalls if it.goal == goal], self.sim.now)


def test_a_healthy_run_has_no_stall():
    shop = Shop()
    shop.play(20)
    assert account_of(shop.sim.trace).stalls.between(0, shop.sim.now) == []


def test_a_client_waits_for_a_paused_leader_even_after_the_failover():
    shop = Shop()
    shop.brokers[0].pause()
    shop.play(5)
    assert shop.said("write") == [
        "shop has waited 5 s to write to orders-0, because broker 1 is paused."
    ]
    shop.play(15)
    assert shop.said("write") == [
        "shop has waited 20 s to write to orders-0, "
        "because broker 1 is paused and the client has not switched to the new leader."
    ]
    shop.play(40)
    (sentence,) = shop.said("write")
    assert sentence.startswith("shop waited 3")
    assert "because broker 1 was paused" in sentence


@pytest.mark.parametrize(
    ("act", "cause"),
    [
        (lambda it: it.brokers[0].crash(), "broker 1 is down"),
        (lambda it: it.sim.isolate(it.brokers[0]), "broker 1 is cut off from the cluster"),
        (lambda it: it.sim.cut("shop", "broker-1"), "the link between shop and broker 1 is cut"),
        (lambda it: it.brokers[1].kill(), "broker 2 is down and the ISR has not shrunk yet"),
        (
            lambda it: [it.brokers[3].kill(), it.brokers[0].kill()],
            "broker 1 is down and the controllers have no majority",
        ),
    ],
)
def test_the_cause_of_a_stalled_write(act, cause):
    shop = Shop()
    act(shop)
    shop.play(6)
    assert shop.said("write") == [f"shop has waited 6 s to write to orders-0, because {cause}."]


def test_a_fault_that_holds_nobody_up_is_not_blamed():
    shop = Shop(min_insync_replicas=2, offsets_topic_replication_factor=2)
    shop.brokers[2].pause()
    shop.brokers[1].close()
    shop.play(6)
    (sentence,) = shop.said("write")
    assert sentence.endswith("because broker 2 is down and the ISR is below min.insync.replicas.")


def test_a_write_waits_behind_another_partition_on_its_connection():
    shop = Shop()
    shop.admin.create_topics([mk.NewTopic("logs", replicas=[[1]])])
    shop.producer.send("logs", b"first").result()
    shop.brokers[1].pause()
    shop.play(1)
    shop.producer.send("logs", b"second")
    shop.play(3)
    (sentence,) = shop.said("write")
    assert "to write to logs-0 and orders-0, because broker 2 is paused" in sentence


def test_a_group_without_a_coordinator():
    shop = Shop()
    shop.admin.reassign_partitions({("__consumer_offsets", 0): [3]})
    shop.play(2)
    shop.brokers[2].kill()
    shop.play(20)
    (sentence,) = shop.said("coordinator")
    assert sentence.endswith("because broker 3 is down and __consumer_offsets-0 has no leader.")
    assert Overview(shop.sim).text().startswith("billing has")
    assert shop.said("write") == []


@pytest.mark.parametrize("protocol", ["classic", "consumer"])
def test_a_group_waits_for_the_session_of_a_dead_member(protocol):
    sim = mk.Simulator(seed=3)
    sim.broker(offsets_topic_num_partitions=1)
    sim.admin().create_topics([mk.NewTopic("orders", 2)])

    async def member(app):
        consumer = app.consumer(group_id="g", group_protocol=protocol)
        consumer.subscribe("orders")
        while True:
            await consumer.poll(500)

    _, bob = (sim.process(member, name=name) for name in ("Ann", "Bob"))
    sim.run(20_000)
    bob.kill()
    sim.run(60_000)
    sentence, call = Overview(sim).findings[0]
    assert re.fullmatch(
        r"Group g got nothing from orders-\d for 4\d(\.\d)? s, "
        r"because the session of Bob had not expired yet\.",
        sentence,
    )
    assert call == "Groups(sim)"
    assert Groups(sim, group="g").text().startswith(sentence)


def test_a_consumer_that_no_longer_polls_does_not_go_on_waiting():
    shop = Shop()
    shop.brokers[0].kill()
    shop.sim.run(120_000)
    stalls = account_of(shop.sim.trace).stalls.between(0, shop.sim.now)
    assert all(it.until - it.since < 12e6 for it in stalls if it.goal == "read")


def test_a_call_that_has_failed_waits_no_more():
    shop = Shop()
    shop.brokers[3].kill()
    with pytest.raises(mk.KafkaError):
        shop.admin.create_topics([mk.NewTopic("logs")])
    shop.sim.run(100_000)
    (sentence,) = shop.said("answer")
    assert re.match(r"admin-1 waited 6\d.* CreateTopics, because the controllers had no", sentence)


def test_a_new_consumer_that_reaches_no_broker():
    shop = Shop()
    late = shop.sim.consumer(client_id="late", group_id="other")
    shop.sim.isolate("late")
    late.subscribe("orders")
    late.poll(20_000)
    assert shop.said("connect") == [
        "late has waited 20 s to connect, because late is cut off from the cluster."
    ]


def test_a_paused_program_gets_nothing():
    shop = Shop()

    async def audit(app):
        consumer = app.consumer(group_id="audit")
        consumer.subscribe("orders")
        while True:
            await consumer.poll(500)

    process = shop.sim.process(audit)
    shop.play(6)
    process.pause()
    shop.play(20)
    (sentence,) = shop.said("read")
    assert re.fullmatch(
        r"audit-1 has got nothing .* for (19|20).*, because it is paused\.", sentence
    )


def test_a_new_member_waits_for_the_offsets_of_an_open_transaction():
    shop = Shop(transaction_state_log_num_partitions=1)
    producer = shop.sim.producer(transactional_id="once")
    producer.init_transactions()
    producer.begin_transaction()
    producer.send_offsets_to_transaction({("orders", 0): 3}, shop.consumer.group_metadata())
    shop.consumer.close()
    shop.consumer = shop.sim.consumer(client_id="heir", group_id="g")
    shop.consumer.subscribe("orders")
    shop.play(30)
    (sentence,) = shop.said("read")
    assert re.fullmatch(r"heir has got .* 2\d.* s, because a transaction is still open\.", sentence)


def test_a_slow_follower():
    shop = Shop()
    shop.sim.network.set_link("broker-2", "broker-1", mk.Link(latency_us=700_000))
    shop.play(5)
    assert all(
        it.endswith("slow to copy the records.") and "broker 2" in it for it in shop.said("write")
    )
    assert shop.said("write")


def test_a_consumer_reads_from_a_stale_follower():
    selector = "org.apache.kafka.common.replica.RackAwareReplicaSelector"
    shop = Shop(
        {"acks": 1}, {"client_rack": "b"}, racks=["a", "b", "c"], replica_selector_class=selector
    )
    shop.sim.cut("broker-1", "broker-2")
    shop.play(60)
    for _ in range(10):  # also while it has no fetch in flight
        shop.sim.run(100)
        sentence = shop.said("read")[0]
        assert sentence.endswith("is cut and it reads from broker 2, a follower that is behind.")


def test_a_move_waits_for_a_throttle_and_then_for_a_dead_broker():
    shop = Shop(producer={"acks": 1})
    shop.play(5, value=bytes(200_000))
    shop.admin.alter_configs({
        ("topic", "orders"): {"leader.replication.throttled.replicas": "*"},
        ("broker", "1"): {"leader.replication.throttled.rate": 10_000},
    })  # fmt: skip
    shop.admin.reassign_partitions({("orders", 0): [1, 3]})
    shop.play(10)
    assert shop.said("move") == [
        "The reassignment of orders-0 has waited 10 s, "
        "because a replication throttle slows the copy."
    ]
    shop.brokers[2].kill()
    shop.play(5)
    assert shop.said("move")[0].endswith("has waited 15 s, now because broker 3 is down.")


def test_another_library_stalls_until_it_hangs_up():
    shop = Shop()
    shop.producer.close()
    shop.brokers[1].pause()
    library = Library(shop.sim)
    records = {("orders", 0): {"records": batch(timestamp=0)}}
    library.ask(with_partitions(ProduceRequest, records, acks=-1, timeout_ms=30_000), version=9)
    shop.sim.run(3_000)
    assert shop.said("write")[0].startswith("library has waited 3 s to write to orders-0, because")
    library.reconnect("closed")
    shop.sim.run(4_000)
    assert shop.said("write")[0].startswith("library waited ")


def test_reading_on_in_steps_finds_the_same_stalls():
    shop = Shop()
    live = Stalls(shop.sim.trace)
    for act in shop.brokers[0].pause, shop.brokers[0].resume, shop.brokers[1].kill:
        act()
        for _ in range(12):
            shop.play(1)
            live.read_on(shop.sim.now)

    def outline(stalls):
        found = stalls.between(0, shop.sim.now)
        return sorted((it.client, it.goal, it.since, it.until, it.shares()[0][0]) for it in found)

    assert outline(live) == outline(account_of(shop.sim.trace).stalls) != []


LINES = """({ state }) => {
  const film = filmOf(state), count = 8 * (film.steps.length - 1);
  const moments = Array.from({ length: count }, (_, i) => momentOf(film, i / 8));
  return moments.map(moment => [moment.time, stalledAt(state.stalled, moment), moment.sentence]);
}"""


@pytest.mark.parametrize(
    "view", [Batching, Fetching, Offsets, Groups, Replication, Failover, Election]
)
def test_a_view_leads_with_the_stall_in_each_frame_that_has_one(view):
    shop = Shop(controllers=0)
    began = shop.sim.now
    shop.brokers[0].pause()
    shop.play(8)
    shop.brokers[0].resume()
    ended = shop.sim.now
    shop.play(8)
    drawn = view(shop.sim)
    assert "because broker 1 was paused" in drawn.text().split(". ")[0]

    lines = evaluated(drawn.files, LINES, state=drawn._shown)
    during = [line + caption for time, line, caption in lines if began + 1e6 < time < ended]
    assert all(re.search("broker 1 (is|was) paused", line) for line in during)
    assert not any(line for time, line, _ in lines if not began < time < ended + 2e6)
    assert during or view in (Fetching, Election)  # these enlarge another part of the run
