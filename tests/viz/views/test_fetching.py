"""Fetching says only what a consumer and its broker have done."""

import json
import re
from collections import Counter
from random import Random

import pytest

pytest.importorskip("anywidget", reason="needs the lab extra")


import minikafka as mk
from minikafka import tiny
from minikafka.simulator.account.history import records_of
from minikafka.viz import Batching, Fetching
from minikafka.viz.views.fetching.widget import STOPS
from minikafka.wire.topics import partitions_of

from .helpers import click, says, steps_of
from .helpers import show as show
from .timed_runs import RandomStory, billing, messages, shop

on_both = pytest.mark.parametrize("kafka", [None, tiny], ids=["engine", "tiny"])


def labels_of(view):
    steps_of(view, 300)
    return steps_of(view)[-1]["labels"]


def bar_labels(view):
    bars = [bar for fetch in view.scene["fetches"] for bar in fetch["bars"]]
    return {bar["label"] for bar in bars if not bar["count"]}


# --- the built-in story ---
@pytest.mark.sample(every=2)
@pytest.mark.slow
@on_both
def test_fetching_counts_the_fetches_of_the_trace(kafka):
    view = Fetching(kafka=kafka)
    pairs = [(a, b) for a in STOPS["fetch_min_bytes"] for b in STOPS["fetch_max_wait_ms"]]
    for least, wait_ms in Random(1).sample(pairs, len(pairs)):
        chosen = dict(zip(STOPS, (least, wait_ms), strict=True))
        view.knobs = {"a": view.knobs["a"] | chosen}
        trace, counts, waits, sizes = view.sim.trace, Counter(), [], set()
        appends = [e.time for e in trace.of("append") if e.what["topic"] == "records"][1:]
        asked = messages(trace, "delivered", "FetchRequest")
        for request, response in zip(asked, messages(trace, "sent", "FetchResponse"), strict=False):
            if len(waits) == 12:
                break
            size = sum(len(it.records or b"") for it in partitions_of(response.what.body).values())
            is_over = response.time - request.time >= wait_ms * 1_000
            assert is_over or size >= least
            counts["waited for" if is_over else "had enough"] += 1
            sizes.add(size)
            counts["came back empty"] += size == 0
            waits += [response.time - at for at in appends[len(waits) :][: size // 200]]
        said = view.text()
        found = re.findall(r"(\d+) (waited for|had enough|came back empty)", said)
        assert {words: int(count) for count, words in found} == +counts
        assert f"12 records with {counts['waited for'] + counts['had enough']} fetches" in said
        assert said.endswith(f"was {round(max(waits) / 1_000) or 'under 1'} ms.")
        piles = re.findall(r">([\d,]+) B<", view.svg(810))
        assert {int(each.replace(",", "")) for each in piles} <= sizes
        assert labels_of(view) and not view.note


def test_without_a_kernel_a_reader_moves_the_sliders_of_a_fetch(show):
    page = show(Fetching(), is_live=False)
    page.locator(".mk-controls input").first.press("Home")
    says(page, "12 had enough bytes")
    page.locator(".mk-controls input").last.click(position={"x": 2, "y": 5})
    says(page, "came back empty")


def test_the_story_opens_with_all_its_records(show):
    page = show(Fetching())
    says(page, "12 records with 4 fetches")
    assert page.locator("circle[r='7']").count() == 12
    click(page, "replay")
    says(page, "The fetch has too few bytes, so it waits.")


@on_both
def test_the_story_fits_a_laptop(show, kafka):
    page = show(Fetching(kafka=kafka))
    assert page.locator(".mk-widget").bounding_box()["height"] <= 440
    assert page.locator(".mk-controls :is(button, input)").count() <= 4


# --- a reader's run ---
@on_both
def test_a_run_fits_and_stays_as_it_is(show, kafka):
    sim = RandomStory(5, kafka).sim
    before = sim.now, [*sim.trace.lines()], len(sim.trace.calls)
    view = Fetching(sim)
    page = show(view)
    assert view.sim is sim
    assert page.locator(".mk-widget").bounding_box()["height"] <= 560
    assert before == (sim.now, [*sim.trace.lines()], len(sim.trace.calls))


def test_an_empty_run_and_wrong_arguments():
    view = Fetching(mk.Simulator())
    assert view.text().startswith("No ") and "0 records" in repr(view)
    with pytest.raises(TypeError, match="built-in"):
        Fetching(shop(), kafka=tiny)
    with pytest.raises(TypeError, match="your own run"):
        Fetching(topic="orders")


@pytest.mark.slow
def test_a_wait_for_bytes():
    view = Fetching(billing(new=6, fetch_min_bytes=250, polls=2))
    assert "1 had enough bytes, and 1 waited for fetch.max.wait.ms" in view.text()
    assert {"enough: 250 B", "292 B", "returns after 500 ms (fetch.max.wait.ms)"} <= {
        *labels_of(view)
    }
    assert "still waits, with 146 of 250 bytes" in Fetching(view.sim, until_ms=150).text()


@pytest.mark.slow
@pytest.mark.parametrize("limit", ["max_partition_fetch_bytes", "fetch_max_bytes"])
def test_a_limit_of_bytes(limit):
    view = Fetching(billing(8, **{limit: 250}))
    assert "2 reached the byte limit" in view.text()
    assert f"2 fetches return full ({limit.replace('_', '.')})" in labels_of(view)
    assert f"{limit.replace('_', '.')} = 250" in view.settings


@pytest.mark.slow
def test_records_wait_in_the_consumer_for_poll():
    view = Fetching(billing(8, work_ms=20, max_poll_records=3))
    assert "waited up to 40 ms for poll()" in view.text() and "poll.records = 3" in view.settings
    assert {"5 wait for poll()", "2 wait for poll()", "takes 2"} <= {*labels_of(view)}


@pytest.mark.slow
def test_fetches_that_follow_at_once_each_show_their_records():
    view = Fetching(billing(6, work_ms=50, max_partition_fetch_bytes=150))
    assert {f"order {number}" for number in range(6)} <= {*labels_of(view)}


def test_a_span_says_nothing_about_the_time_before_it():
    sim = billing(new=6, fetch_min_bytes=250, polls=2)
    assert "No fetch has come back in this time" in Fetching(sim, since_ms=300, until_ms=400).text()


def test_a_seek_and_a_later_consumer_with_the_same_name():
    sim = shop(6)
    for most, offsets in (500, [0, 4]), (1, [5]):
        with sim.consumer(client_id="billing", max_poll_records=most) as consumer:
            consumer.assign([("orders", 0)])
            for offset in offsets:
                consumer.seek(("orders", 0), offset)
                consumer.poll(2_000)
    view = Fetching(sim)
    assert "got 8 records" in view.text() and "jumped from offset 6 to 4" in view.text()
    assert "1 other consumer" in view.note and not re.search("poll|reset", view.settings)


@pytest.mark.slow
def test_a_reset():
    view = Fetching(billing(3, seek=99, polls=1))
    assert "Offset 99 was out of range, so it moved to 0" in view.text()
    assert "moves from offset 99 to 0" in labels_of(view)
    view = Fetching(billing(3, auto_offset_reset="latest"))
    assert "began at offset 3" in view.text() and "auto.offset.reset = latest" in view.settings
    assert "auto.offset.reset" not in Fetching(billing(3, seek=1)).settings


@pytest.mark.slow
def test_aborted_records_do_not_wait_for_poll():
    sim = mk.Simulator()
    sim.cluster(3)
    producer = sim.producer(transactional_id="till")
    producer.init_transactions()
    for end in (producer.abort_transaction, producer.commit_transaction) * 2:
        producer.begin_transaction()
        producer.send("orders", b"tea").result()
        end()
    configs = {"isolation_level": "read_committed", "auto_offset_reset": "earliest"}
    with sim.consumer(group_id="billing", consumer_timeout_ms=6_000, **configs) as consumer:
        consumer.subscribe("orders")
        assert len([*consumer]) == 2
    view = Fetching(sim)
    assert "got 2 records" in view.text() and labels_of(view)
    assert bar_labels(view) == {"aborted", "abort marker", "commit marker"}
    assert not re.search("poll|no answer|early", view.text())
    assert Batching(sim).text().startswith("4 records were sent in 4 batches")


def test_a_consumer_that_records_no_calls():
    sim = billing(8, work_ms=20, max_poll_records=3)
    sim.trace.call_entries.clear()
    said = Fetching(sim).text()
    assert "fetched 8 records" in said and "does not record its polls" in said
    assert "poll()" not in said


@pytest.mark.slow
def test_a_large_run_is_counted_whole_and_drawn_in_part():
    sim = shop(10_000, 0.02, partitions=12)
    configs = {"auto_offset_reset": "earliest", "max_partition_fetch_bytes": 500}
    consumer = sim.consumer(consumer_timeout_ms=100, **configs)
    consumer.assign([("orders", index) for index in range(12)])
    assert len([*consumer]) == 10_000
    view = Fetching(sim)
    assert "got 10,000 records" in view.text() and "Enlarged: 8 fetches" in view.note
    assert not view.scene["total"]["unpolled"]
    assert len(json.dumps(view.scene)) < 30_000 and labels_of(view)


@pytest.mark.sample(every=3)
@pytest.mark.slow
@on_both
@pytest.mark.parametrize("seed", range(6))
def test_random_stories(kafka, seed):
    story = RandomStory(seed, kafka)
    view, trace = Fetching(story.sim), story.sim.trace
    asked = messages(trace, "delivered", "FetchRequest")
    asked = {e.what.correlation_id: e for e in asked if e.what.channel.client == "billing"}
    assert bool(view.missing) == (not asked)
    if view.missing:
        return
    total, reasons, count = view.scene["total"], Counter(), 0
    for event in messages(trace, "delivered", "FetchResponse"):
        sent, body = trace.events[event.cause], event.what.body
        if event.node != "billing" or sent.node not in view.scene["brokers"]:
            continue
        parts = partitions_of(body).values()
        data = b"".join(each.records or b"" for each in parts)
        count += sum(len(records_of(each.records)) for each in parts)
        waited_ms = (sent.time - asked[event.what.correlation_id].time) / 1_000
        if not (body.error_code or any(each.error_code for each in parts)):
            reasons["time"] += waited_ms >= story.fetching["fetch_max_wait_ms"]
            reasons["empty"] += not data
        reasons["all"] += 1
    if view.scene["has_other_brokers"] and len(view.scene["brokers"]) > 1:
        assert total["fetches"] <= reasons["all"] and labels_of(view)
        return
    assert total["reasons"].get("time", 0) == reasons["time"] and total["empty"] == reasons["empty"]
    assert "early" not in total["reasons"] and "jumped" not in view.text()
    if reasons["all"]:
        assert re.search(rf"got {count} record.* with {reasons['all']} fetch", view.text())
    if not view.scene["has_other_brokers"]:
        assert total["unpolled"] == count - len(story.polled)
    assert labels_of(view)


def failover(fault, partitions=1, count=1):
    """Broker 2 takes over partition 0 from broker 1. Each gets `count` records for it."""
    sim = mk.Simulator(seed=1)
    leader, *others = sim.cluster(brokers=3, controllers=1)
    replicas = [[1, 2, 3], [2, 3, 1], [3, 1, 2]][:partitions]
    sim.admin().create_topics([mk.NewTopic("orders", replicas=replicas)])
    till = sim.producer()
    consumer = sim.consumer(auto_offset_reset="earliest")
    consumer.assign([("orders", index) for index in range(partitions)])

    def sell():
        for index in [*range(partitions)] * count:
            till.send("orders", b"tea", partition=index).result()
            assert consumer.poll(40_000)
        consumer.poll(100)

    sell()
    if fault == "cut":
        for name in "consumer-1", "producer-1", *(host.name for host in others):
            sim.cut(leader.name, name)
    elif fault == "reassign":
        sim.admin().reassign_partitions({("orders", 0): [2, 3]})
        consumer.poll(1_500)
    else:
        getattr(leader, fault)()
    sell()
    return sim


@pytest.mark.sample(every=4)
@pytest.mark.slow
@pytest.mark.parametrize("partitions", [1, 3])
@pytest.mark.parametrize("fault", ["kill", "pause", "cut", "close", "reassign"])
def test_it_follows_a_consumer_to_the_new_leader(fault, partitions):
    sim = failover(fault, partitions)
    for view in Fetching(sim), Fetching(sim, topic="orders", partition=0):
        assert "It fetched from broker-1, and then from broker-2." in view.text()
        assert "broker-1 → broker-2" in labels_of(view) and "began" not in view.text()
        assert partitions > 1 or "got 2 records" in view.text()
    assert not view.note


@pytest.mark.slow
def test_the_advice_leads_to_the_fetches_that_are_left_out():
    sim = failover("kill", partitions=3)
    assert 'topic="orders", partition=1 draws those for orders-1.' in Fetching(sim).note
    view = Fetching(sim, topic="orders", partition=1)
    assert view.scene["brokers"] == ["broker-2"] and not view.note


@pytest.mark.slow
def test_a_large_run_enlarges_the_change_of_the_leader():
    view = Fetching(failover("kill", count=30))
    assert {"60 records in 60 fetches", "broker-1 → broker-2"} <= {*labels_of(view)}


@pytest.mark.slow
def test_a_batch_that_compaction_has_emptied_is_not_called_aborted():
    sim = mk.Simulator(seed=13)
    sim.broker()
    configs = {"cleanup.policy": "compact", "segment.ms": 1_000, "min.cleanable.dirty.ratio": 0.1}
    sim.admin().create_topics([mk.NewTopic("users", configs=configs)])
    producer = sim.producer()
    for key in b"ann", b"bob", b"ann", b"cy", b"bob", b"ann", b"dee":
        producer.send("users", b"Seoul", key=key)
        sim.run(6_000)
    sim.run(30_000)
    consumer = sim.consumer(auto_offset_reset="earliest")
    consumer.assign([("users", 0)])
    while consumer.poll(2_000):
        pass
    assert bar_labels(Fetching(sim)) == {"emptied by compaction"}


def test_an_open_transaction_has_no_bytes_for_a_read_committed_fetch():
    sim = mk.Simulator(seed=4)
    sim.broker()
    producer = sim.producer(transactional_id="t")
    producer.init_transactions()
    producer.begin_transaction()
    producer.send("orders", b"tea").result()
    consumer = sim.consumer(auto_offset_reset="earliest", isolation_level="read_committed")
    consumer.assign([("orders", 0)])
    assert not consumer.poll(200)
    assert "A fetch still waits, with 0 of 1 byte." in Fetching(sim).text()


@pytest.mark.slow
def test_narrow_empty_fetches_share_a_label():
    sim = mk.Simulator(seed=4)
    sim.broker()
    producer, consumer = sim.producer(), sim.consumer(auto_offset_reset="earliest")
    consumer.assign([("orders", 0)])
    for value in b"tea", b"cake":
        producer.send("orders", value).result()
        assert consumer.poll(1_000) and not consumer.poll(8_000)
    assert "15 fetches return empty after 500 ms" in labels_of(Fetching(sim))


def test_fetches_from_an_empty_log_of_the_tiny_kafka_are_drawn():
    sim = mk.Simulator(seed=7)
    tiny.cluster(sim, brokers=1, parts=[])
    tiny.Consumer(sim, sim.address(), "orders").poll(1_200)
    view = Fetching(sim)
    assert not view.missing and "2 fetches" in view.text()


def test_it_says_why_a_consumer_gets_nothing():
    sim = shop(3)
    assert Fetching(sim).text().endswith("Give one a topic, and call poll(5_000).")
    consumer = sim.consumer(client_id="billing")
    consumer.assign([("orders", 1)])
    assert Fetching(sim).missing.endswith("run. billing waits for orders-1, which does not exist.")
    consumer.assign([("orders", 0)])
    consumer.poll(1_000)
    assert Fetching(sim).text().endswith("end of the log (auto.offset.reset = latest).")


def test_client_chooses_a_consumer():
    sim = billing(3)
    audit = sim.consumer(client_id="audit")
    assert Fetching(sim, client="audit").missing.startswith("audit has not fetched")
    audit.assign([("orders", 0)])
    audit.poll(600)
    assert Fetching(sim).note.endswith('Left out: client="audit".')
    assert "got 0 records" in Fetching(sim, client="audit").text()
    assert "audit got nothing" in Fetching(sim).text()
    assert "audit got nothing" not in Fetching(sim, client="billing").text()
    with pytest.raises(ValueError, match="it has audit, billing"):
        Fetching(sim, client="producer-1")
    with pytest.raises(TypeError, match="your own run"):
        Fetching(client="audit")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("wait_ms", "count", "label"),
    [(500, 3, "3 fetches"), (50, 35, "35 fetches"), (20, 87, "0 records in 87 fetches · 87 empty")],
)
def test_every_fetch_is_drawn_however_short_its_wait(wait_ms, count, label):
    view = Fetching(billing(fetch_max_wait_ms=wait_ms))
    assert len(messages(view.sim.trace, "delivered", "FetchResponse")) == count
    strip = view.scene["strip"]
    assert len(strip["piles"] if strip else view.scene["fetches"]) == count
    assert label in labels_of(view)


def test_a_long_axis_counts_seconds():
    assert "time, s" in labels_of(Fetching(billing(polls=10)))


@pytest.mark.slow
def test_ten_times_as_many_fetches_make_higher_piles():
    views = [Fetching(billing(polls=15, fetch_max_wait_ms=ms)) for ms in (100, 10)]
    assert [view.scene["strip"]["piles"][0]["idle"] for view in views] == [1, 9]


@pytest.mark.slow
def test_the_fetched_records_are_not_called_the_size_of_the_log():
    labels = labels_of(Fetching(billing(40, polls=1, max_partition_fetch_bytes=250)))
    assert {"records", "already in the log", "got 3"} <= {*labels}


@pytest.mark.slow
def test_a_fetch_that_still_waits_is_told_even_if_it_is_not_enlarged():
    view = Fetching(billing(new=70, polls=30, fetch_min_bytes=200, fetch_max_wait_ms=60_000))
    assert "A fetch still waits, with 74 of 200 bytes." in view.text()
    assert "longest wait" not in view.text()
    labels = labels_of(view)
    assert "new 4" in labels and "new 5" not in labels  # the dashed line crosses its bar


def test_each_batch_has_a_dot_even_if_it_shares_a_bar():
    view = Fetching(billing(new=22, fetch_min_bytes=1_610, fetch_max_wait_ms=10_000))
    assert len(view.scene["dots"]) == 22


@pytest.mark.slow
@pytest.mark.parametrize(("poll_ms", "heading"), [(250, "3 fetches"), (8_050, "fetches")])
def test_a_fetch_at_a_paused_broker_is_drawn(poll_ms, heading):
    sim = shop(1)
    (broker,) = sim.broker_hosts()
    consumer = sim.consumer(fetch_max_wait_ms=100)
    consumer.assign([("orders", 0)])
    consumer.poll(poll_ms)
    broker.pause()
    consumer.poll(2_000)
    assert {heading, "broker-1 is paused"} <= {*labels_of(Fetching(sim))}
    broker.resume()
    consumer.poll(2_000)
    view = Fetching(sim)
    assert "broker-1 is paused for 2 s" in labels_of(view) and "paused for 2 s" in view.text()


@pytest.mark.slow
def test_many_bytes_have_a_fitting_unit():
    assert "enough: 1.0 MB" in labels_of(Fetching(billing(1, fetch_min_bytes=1_000_000)))


def test_records_that_were_fetched_again_are_not_said_to_be_unreturned():
    sim = mk.Simulator(seed=1)
    sim.broker()
    with sim.producer() as producer:
        for value in b"tea", b"cake", b"soup":
            producer.send("orders", value)
    consumer = sim.consumer(auto_offset_reset="earliest", max_poll_records=2)
    consumer.assign([("orders", 0)])
    consumer.poll(1_000)
    assert "poll() has not returned 1 record." in Fetching(sim).text()
    consumer.seek(("orders", 0), 1)
    assert len(consumer.poll(1_000)) == 2
    assert "poll() had not returned 1 record until a later fetch." in Fetching(sim).text()
