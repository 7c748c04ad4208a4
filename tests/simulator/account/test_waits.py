"""The account says who still waits at the end of a run, and for what."""

from functools import partial

import pytest

import minikafka as mk
from minikafka import tiny, viz
from minikafka.simulator.account import account_of

EARLIEST = {"auto_offset_reset": "earliest"}


def shop(**configs):
    sim = mk.Simulator(seed=7)
    sim.broker(**configs)
    sim.producer().send("orders", b"tea", partition=0).result()
    return sim


def member(sim, name="a", poll_ms=10_000, topic="orders", **configs):
    consumer = sim.consumer(client_id=name, group_id="g", **EARLIEST | configs)
    consumer.subscribe(topic)
    consumer.poll(poll_ms)
    return consumer


def said(sim):
    before = sim.now, sim._pushed, len(sim.trace), len(sim.trace.reports)
    text = " ".join(wait.sentence for wait in account_of(sim.trace).waits.at_end(sim))
    assert before == (sim.now, sim._pushed, len(sim.trace), len(sim.trace.reports))
    return text


async def reads_on(app, **configs):
    consumer = app.consumer(group_id="g", **EARLIEST | configs)
    consumer.subscribe("orders")
    while True:
        await consumer.poll(1_000)


def test_nobody_waits_who_has_read_everything_or_only_looks_up_offsets():
    sim = shop()
    consumer = member(sim)
    consumer.poll(2_000)
    sim.consumer().end_offsets([("orders", 0)])
    assert not said(sim)
    consumer.unsubscribe()
    sim.broker_hosts()[0].kill()
    assert not said(sim)


def test_each_step_before_the_first_record():
    sim = shop()
    consumer = sim.consumer(client_id="a", group_id="g", **EARLIEST)
    assert said(sim) == "a has no topic. It needs subscribe() or assign()."
    consumer.subscribe("orders")
    assert said(sim) == "a has not called poll() yet."
    consumer.poll(0)
    joining = "a is still joining group g, and makes progress only in poll()."
    assert said(sim) == joining
    consumer.poll(1_000)
    assert said(sim).endswith("a new group waits for group.initial.rebalance.delay.ms.")
    sim.run(5_000)
    assert said(sim) == joining
    consumer.poll(0)
    sim.run(100)
    assert said(sim) == "a has joined group g, but takes partitions only in poll()."
    assert consumer.poll(1_000) and not said(sim)


def test_a_consumer_is_closed_too_early():
    sim = shop()
    member(sim, poll_ms=1_000).close()
    assert said(sim) == (
        "a stopped without a record. It had not joined group g yet, "
        "because a new group waits for group.initial.rebalance.delay.ms."
    )
    member(sim, "b", poll_ms=60_000)
    assert not said(sim)


@pytest.mark.parametrize(
    ("name", "protocol", "words"),
    [
        (
            "b",
            "classic",
            "b waits for a rebalance of group g, until a calls poll() and joins again.",
        ),
        (
            "a",
            "classic",
            "a#2 waits for a rebalance of group g, until a calls poll() and joins again.",
        ),
        ("b", "consumer", "b has no partition in group g, until a calls poll() and gives one up."),
    ],
)
def test_a_member_that_does_not_poll_holds_up_the_next(name, protocol, words):
    sim = shop(num_partitions=2)
    member(sim, group_protocol=protocol)
    member(sim, name, group_protocol=protocol)
    assert said(sim).endswith(words)


def test_programs_wait_for_the_run_for_a_partition_and_for_a_dead_member():
    sim = shop()
    first = sim.process(reads_on, "a")
    assert said(sim) == "The program a has not run yet. It waits for sim.run()."
    sim.process(reads_on, "b")
    sim.run(10_000)
    assert said(sim) == "b has no partition, because group g has more members than partitions."
    first.kill()
    assert said(sim) == "b has no partition in group g, until the session of a expires."
    member(sim, "c")
    assert "c waits for a rebalance of group g, until the session of a expires." in said(sim)


def test_a_restarted_program_waits_for_its_earlier_self():
    sim = shop()
    process = sim.process(reads_on, "a")
    sim.run(10_000)
    process.kill()
    process.restart()
    sim.run(5_000)
    assert said(sim) == (
        "The new a waits for a rebalance of group g, "
        "which an earlier consumer of that name holds up."
    )


@pytest.mark.parametrize("creates", [False, True])
def test_a_misspelled_topic(creates):
    sim = shop()
    member(sim, topic="odrers", allow_auto_create_topics=creates)
    empty = "a got nothing, because odrers-0 is empty."
    assert said(sim) == (empty if creates else "a waits for topic odrers, which does not exist.")


def test_a_missing_partition():
    sim = shop()
    sim.consumer(client_id="a").assign([("orders", 1)])
    assert said(sim) == "a waits for orders-1, which does not exist."


def test_latest_and_then_the_commit_of_that_position():
    sim = shop()
    member(sim, auto_offset_reset="latest").close()
    assert said(sim).endswith("it began at the end of the log (auto.offset.reset = latest).")
    member(sim)
    assert said(sim) == "a got nothing, because no record follows the commit of group g."
    sim.producer().send("orders", b"cake").result()
    assert not said(sim)


def test_an_open_transaction():
    sim = shop()
    producer = sim.producer(transactional_id="t")
    producer.init_transactions()
    with producer.transaction():
        producer.send("orders", b"cake").result()
        member(sim, isolation_level="read_committed")
        assert said(sim) == "a waits for the transaction at offset 1 of orders-0 to end."
    sim.run(100)
    assert not said(sim)


def test_a_broker_that_cannot_answer():
    sim = shop()
    (broker,) = sim.broker_hosts()
    member(sim)
    sim.cut("a", "broker-1")
    assert said(sim) == "a waits for broker-1, from which it is cut off."
    sim.heal()
    broker.kill()
    member(sim, "b")
    assert said(sim) == "b waits for broker-1, which is down. a waits for broker-1, which is down."
    broker.restart()
    assert "broker" not in said(sim)


def test_a_record_waits_in_the_producer_and_then_for_its_acknowledgement():
    sim = shop()
    (broker,) = sim.broker_hosts()
    producer = sim.producer(client_id="p")
    producer.send("orders", b"tea").result()
    producer.send("orders", b"cake")
    assert said(sim) == "p still holds 1 record, and waits for linger.ms or flush()."
    broker.pause()
    sim.run(100)
    assert said(sim) == "p still waits for the acknowledgement of 1 record."
    broker.resume()
    producer.flush()
    assert not said(sim)
    broker.kill()
    producer.send("orders", b"pie")
    sim.run(100)
    assert said(sim) == "p still holds 1 record, and waits for a leader."


def test_a_send_that_blocks():
    async def till(app):
        await app.producer().send("nowhere", b"tea")

    sim = mk.Simulator(seed=7)
    sim.broker(auto_create_topics_enable=False)
    process = sim.process(till, "till")
    sim.run(1_000)
    assert said(sim) == "till still holds 1 record, and waits for the topic’s metadata."
    process.kill()
    assert not said(sim)


def test_tiny_consumers():
    sim = mk.Simulator(seed=7)
    tiny.cluster(sim, brokers=1)
    sim.producer().send("orders", b"tea").result()
    tiny.Consumer(sim, sim.address(), "orders", "a", group_id="g").poll(5_000)
    assert said(sim).endswith("(auto.offset.reset = latest).")
    tiny.Consumer(sim, sim.address(), "orders", "b", group_id="g").poll(5_000)
    assert said(sim).startswith("b waits for a rebalance of group g, until a joins again.")


@pytest.mark.slow
def test_another_library(tmp_path):
    pytest.importorskip("kafka")
    path = tmp_path / "member.py"
    path.write_text("from kafka import KafkaConsumer\nlist(KafkaConsumer('orders', group_id='g'))")
    sim = shop()
    sim.process(mk.script(str(path)), name="a")
    sim.run(2_000)
    assert "group.initial.rebalance.delay.ms" in said(sim)
    sim.run(8_000)
    assert said(sim).endswith("got nothing, because it began at the end of the log.")
    sim.broker_hosts()[0].kill()
    sim.run(1_000)
    assert said(sim).endswith("waits for broker-1, which is down.")


def test_a_cell_runs_twice_but_a_restarted_program_has_simply_read_everything():
    sim = shop()
    member(sim).close()
    member(sim).close()
    assert said(sim) == "The new a got nothing, because no record followed the commit of group g."
    sim.producer().send("orders", b"cake").result()
    process = sim.process(reads_on, "b")
    sim.run(15_000)
    process.kill()
    process.restart()
    sim.run(60_000)
    assert not said(sim)


def test_a_closed_consumer_keeps_its_reason_whatever_happens_later():
    sim = shop()
    member(sim).close()
    member(sim, "b").close()
    sim.producer().send("orders", b"cake").result()
    sim.broker_hosts()[0].kill()
    assert said(sim) == "b got nothing, because no record followed the commit of group g."
    member(sim, "c").close()
    sim.broker_hosts()[0].restart()
    assert "c stopped without a record. It was waiting for broker-1, which was down." in said(sim)


def test_only_the_latest_subscription_counts():
    sim = shop()
    consumer = member(sim, topic="odrers")
    consumer.subscribe("orders")
    consumer.poll(0)
    assert said(sim) == "a is still joining group g."
    consumer.unsubscribe()
    sim.process(reads_on, "b")
    consumer.subscribe(pattern="pay.*")
    consumer.poll(60_000)
    assert said(sim) == "a has a pattern that matches no topic."


def test_a_consumer_says_why_it_does_not_fetch():
    sim = shop()
    consumer = member(sim, poll_ms=1_000, auto_offset_reset="none", max_poll_interval_ms=6_000)
    sim.run(3_000)
    consumer.poll(0)
    sim.run(10_000)
    assert said(sim) == "a has left group g, because it did not poll within max.poll.interval.ms."
    with pytest.raises(mk.KafkaError):
        consumer.poll(5_000)
    assert said(sim) == "a has no position in orders-0 (auto.offset.reset = none)."
    consumer.pause(("orders", 0))
    consumer.seek(("orders", 0), 0)
    assert said(sim) == "a has paused orders-0."
    consumer.resume(("orders", 0))
    assert not said(sim)


def test_a_program_that_polls_is_not_told_to_poll():
    sim = shop()
    sim.process(reads_on, "a")
    sim.run(7_000)
    member(sim, "b", poll_ms=1_000)
    assert said(sim) == "b waits for a rebalance of group g, until a joins again."
    sim.run(3_000)
    sim.cut("b", "broker-1")
    sim.run(50_000)
    assert said(sim) == "b waits for broker-1, from which it is cut off."


def test_the_consumer_protocol_waits_for_heartbeats_and_for_an_old_session():
    sim = shop(num_partitions=2)
    first = sim.process(partial(reads_on, group_protocol="consumer"), "a")
    sim.run(1_000)
    member(sim, "b", poll_ms=500, group_protocol="consumer")
    assert said(sim).endswith("yet, because partitions move only with the members’ heartbeats.")
    first.kill()
    first.restart()
    sim.run(1_000)
    assert "b has no partition in group g, until the session of the old a expires." in said(sim)


def test_unstable_offsets_and_aborted_records():
    sim = shop()
    first = member(sim)
    producer = sim.producer(transactional_id="t")
    producer.init_transactions()
    producer.begin_transaction()
    producer.send("orders", b"cake").result()
    producer.send_offsets_to_transaction({("orders", 0): 1}, first.group_metadata())
    first.close()
    second = member(sim, "b", isolation_level="read_committed")
    assert said(sim) == "b waits for an open transaction with offsets of group g to end."
    producer.abort_transaction()
    second.poll(5_000)
    assert said(sim).endswith("because read_committed skips the aborted records in orders-0.")


def test_a_record_above_the_high_watermark_and_one_on_its_way():
    sim = mk.Simulator(seed=7)
    sim.cluster(brokers=3, controllers=1)
    sim.admin().create_topics([mk.NewTopic("orders", replication_factor=3)])
    member(sim)
    sim.cut("broker-1", "broker-2")
    producer = sim.producer(client_id="p", acks=0)
    producer.send("orders", b"tea")
    sim.run(100)
    assert said(sim) == "a waits for the high watermark of orders-0 to pass offset 0."
    sim.cut("p", "broker-1")
    producer.send("orders", b"cake").result()
    assert said(sim).endswith("p has sent 1 record that no broker has written yet.")


def test_a_tiny_broker_lacks_a_partition_and_a_tiny_consumer_is_new():
    sim = mk.Simulator(seed=7)
    tiny.cluster(sim, brokers=1)
    sim.producer().send("orders", b"tea").result()
    consumer = sim.consumer(client_id="a")
    consumer.assign([("orders", 4)])
    consumer.poll(1_000)
    assert said(sim) == "a waits for orders-4, which does not exist."
    tiny.Consumer(sim, sim.address(), "orders", "b").poll()
    assert said(sim).startswith("b has not had the time to fetch yet.")


@pytest.mark.parametrize("is_killed", [False, True])
def test_a_consumer_does_not_stay_new_while_time_passes_without_events(is_killed):
    sim = mk.Simulator(seed=7)
    tiny.cluster(sim, brokers=1)
    sim.producer().send("orders", b"tea").result()
    sim.broker_hosts()[0].pause()
    consumer = tiny.Consumer(sim, sim.address(), "orders", "b")
    consumer.poll(50)
    assert said(sim) == "b has not had the time to fetch yet."
    event_count = len(sim.trace)
    consumer.poll(2_000)
    assert len(sim.trace) == event_count
    if is_killed:
        consumer.host.kill()
    assert not said(sim)
    assert "time to fetch" not in viz.Offsets(sim).text()


def test_a_view_begins_with_the_newest_consumer_and_counts_the_rest():
    sim = shop()
    for name in "abc":
        sim.consumer(client_id=name)
    waits = account_of(sim.trace).waits
    text = viz.Fetching(sim).text()
    assert text.startswith("No consumer has fetched in this run. c has no topic.")
    assert text.endswith("Not listed: 1 other wait.")
    assert account_of(sim.trace).waits is waits


@pytest.mark.parametrize("view", [viz.Offsets, viz.Replication, viz.Failover, viz.Segments])
def test_an_empty_view_does_not_advise_what_was_done(view):
    sim = mk.Simulator(seed=7)
    sim.broker()
    sim.run(100)
    assert view(sim).text().endswith("flush().")
    with pytest.raises(mk.KafkaError):
        sim.producer().send("orders", bytes(2_000_000)).result()
    assert view(sim).text().endswith("A send to orders has failed with MESSAGE_TOO_LARGE.")
    assert view(sim, until_ms=50).text().endswith("Choose another part.")


def test_groups_keeps_to_the_chosen_part():
    sim = shop()
    member(sim, topic="other")
    for view in viz.Groups(sim, topic="orders"), viz.Groups(sim, until_ms=1_000):
        assert view.text() == "No group member has a partition yet. Choose another part."


@pytest.mark.slow
@pytest.mark.parametrize(
    ("code", "view", "ending"),
    [
        ("KafkaConsumer('orders', group_id='g')", viz.Groups, "has a partition yet."),
        ("read('order')", viz.Fetching, "asked for topic order, which did not exist."),
        ("read('orders', 'g', 1_000)", viz.Groups, "group.initial.rebalance.delay.ms."),
        ("read('orders'); read('orders')", viz.Offsets, "a-asyncio fetched 1 record."),
    ],
)
def test_the_views_do_not_guess_about_another_library(tmp_path, code, view, ending):
    pytest.importorskip("kafka")
    path = tmp_path / "reader.py"
    path.write_text(f"""
from kafka import KafkaConsumer
def read(topic, group=None, ms=2_000):
    c = KafkaConsumer(topic, group_id=group, consumer_timeout_ms=ms, auto_offset_reset="earliest")
    list(c)
    c.close()
{code}""")
    sim = mk.Simulator(seed=7)
    sim.broker(auto_create_topics_enable=False)
    sim.admin().create_topics([mk.NewTopic("orders")])
    sim.producer().send("orders", b"tea").result()
    sim.process(mk.script(str(path)), name="a")
    sim.run(10_000)
    drawn = view(sim)
    assert drawn.text().endswith(f"{ending} {drawn.note}".strip())
