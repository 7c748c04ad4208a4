"""Batching says only what a producer has done."""

import json
import re
from collections import Counter, defaultdict
from contextlib import suppress
from itertools import combinations
from random import Random

import pytest

pytest.importorskip("anywidget", reason="needs the lab extra")

from playwright.sync_api import expect

import minikafka as mk
from minikafka import tiny
from minikafka.record.batch import read_header
from minikafka.simulator.account.history import records_of
from minikafka.viz import Batching
from minikafka.wire.topics import partitions_of

from ..javascript import evaluated
from .helpers import says, steps_of
from .helpers import show as show
from .timed_runs import RandomStory, broker_down, lost_answer, messages, shop

on_both = pytest.mark.parametrize("kafka", [None, tiny], ids=["engine", "tiny"])


def labels_of(view):
    steps_of(view, 300)
    for width in 300, 810:
        shapes = evaluated(view.files, "still", **view._shown, width=width)["shapes"]
        boxes = [it["attributes"] for it in shapes if it["attributes"].get("rx") == 6]
        assert len(boxes) == len(view.scene["batches"])
        for a, b in combinations(boxes, 2):
            assert any(
                min(a[at] + a[size], b[at] + b[size]) <= max(a[at], b[at])
                for at, size in [("x", "width"), ("y", "height")]
            ), "two batches overlap"
    return steps_of(view)[-1]["labels"]


# --- the built-in story ---
@pytest.mark.parametrize(
    ("linger_ms", "batch_size", "counts"),
    [(10, 561, [3, 5, 1, 3]), (0, 561, [1] * 12), (20, 261, [2] * 6), (20, 861, [5, 4, 3])],
)
def test_batches_are_those_of_the_producer(linger_ms, batch_size, counts):
    view = Batching()
    chosen = {"linger_ms": linger_ms, "batch_size": batch_size}
    view.knobs = {"a": view.knobs["a"] | chosen}
    assert [batch["count"] for batch in view.scene["batches"]] == counts
    assert view.text().startswith(f"12 records were sent in {len(counts)} batches")


@pytest.mark.parametrize("times_ms", [[], [60], [-1], [1] * 13])
def test_times_outside_the_picture_are_refused(times_ms):
    with pytest.raises(ValueError, match="must be"):
        Batching().times_ms = times_ms


def test_a_reader_moves_a_slider_and_drags_a_record(show):
    view = Batching()
    page = show(view)
    lonely, target = (page.locator("circle[r='7']").nth(n).bounding_box() for n in (8, 0))
    page.mouse.move(lonely["x"] + 7, lonely["y"] + 7)
    page.mouse.down()
    page.mouse.move(target["x"] + 7, target["y"] + 7, steps=3)
    page.mouse.up()
    says(page, "were sent in 3 batches")
    assert view.times_ms[:3] == [1, 1, 4]
    page.keyboard.press("ArrowRight")
    page.locator(".mk-controls input").first.press("Home")
    says(page, "No record waited")
    assert view.times_ms[:3] == [1, 2, 4] and view.result.a.requests == 12


def test_without_a_kernel_sliders_work_and_dragging_says_why_not(show):
    page = show(Batching(), is_live=False)
    page.locator(".mk-controls input").first.press("Home")
    says(page, "were sent in 12 batches")
    page.locator(".mk-picture svg").press("ArrowRight")
    says(page, "This is a recording")


def test_a_drag_changes_the_batches_while_it_lasts(show):
    view = Batching()
    page = show(view)
    lonely, first, last = (page.locator("circle[r='7']").nth(n).bounding_box() for n in (8, 0, 11))
    page.mouse.move(lonely["x"] + 7, lonely["y"] + 7)
    page.mouse.down()
    page.mouse.move(first["x"] + 7, first["y"] + 7, steps=20)
    expect(page.locator(".mk-picture").get_by_text("after linger.ms")).to_have_count(2)
    says(page, "were sent in 3 batches")
    page.mouse.move(last["x"] + 7, last["y"] + 7, steps=20)
    page.wait_for_function("""() => {
      const dots = [...document.querySelectorAll("circle[r='3.5']")];
      return dots[10].getAttribute("cx") === dots.at(-1).getAttribute("cx");
    }""")
    assert view.times_ms == [1, 4, 9, 18, 20, 22, 24, 26, 49, 53, 57, 57]
    assert progress_of(page) == 1


def progress_of(page):
    return float(page.locator(".mk-first").get_attribute("data-progress"))


@pytest.mark.slow
def test_close_batches_still_show_each_wait():
    view = Batching()
    view.knobs = {"a": view.knobs["a"] | {"linger_ms": 15}}
    assert all(f">{ms} ms<" in view.svg(810) for ms in (15, 12, 7))


def test_a_producer_comes_from_one_place():
    with pytest.raises(TypeError, match="not both"):
        Batching(producer=tiny.Producer, kafka=tiny)


@pytest.mark.sample(where=lambda seed: seed == 0, every=2)
@pytest.mark.slow
@on_both
@pytest.mark.parametrize("seed", range(2))
def test_random_sliders_and_drags(kafka, seed):
    view, random = Batching(kafka=kafka), Random(seed)
    for _ in range(15):
        if name := random.choice(["linger_ms", "batch_size", None, None]):
            chosen = {name: random.choice(view.stops[name])}
            view.knobs = {"a": view.knobs["a"] | chosen}
        else:
            times = random.sample(view.times_ms, 11)
            view.times_ms = sorted([*times, random.choice([*times, *range(0, 60, 5)])])
        linger_us, trace = view.knobs["a"]["linger_ms"] * 1_000, view.sim.trace
        requests = messages(trace, "sent", "ProduceRequest")
        batches = [*zip(trace.of("batch_opened"), trace.of("batch_closed"), requests, strict=True)][
            1:
        ]
        deeds, times, begun = Counter(), iter(view.times_ms), None
        waits_us = []
        for opened, closed, sent in batches:  # the first batch has only warmed the producer up
            begun = begun or opened.time - view.times_ms[0] * 1_000
            waits_us += [
                sent.time - begun - next(times) * 1_000 for _ in range(closed.what["records"])
            ]
            if closed.what["reason"] == "full":
                deeds["became full"] += 1
            elif closed.time - opened.time > linger_us:
                deeds["waited for an earlier request"] += 1
            else:
                assert closed.time - opened.time == linger_us
                deeds["waited for linger.ms" if linger_us else "left at once"] += 1
        count, reasons, wait = re.fullmatch(
            r"12 records were sent in (\d+) batches: (.*)\. (.*)\.", view.text()
        ).groups()
        said = re.findall(r"(?:each|(\d+) batch(?:es)?) ([^,]+)", reasons)
        assert {deed: int(number or count) for number, deed in said} == deeds
        assert int(count) == len(batches) and len(waits_us) == 12
        longest = "under 1" if max(waits_us) < 1_000 else round(max(waits_us) / 1_000)
        assert wait == (
            f"The longest wait was {longest} ms" if max(waits_us) else "No record waited"
        )
        drawn = {each for each in labels_of(view) if re.fullmatch(r"\d+ ms", each)}
        assert drawn <= {f"{int(us / 1_000 + 0.5)} ms" for us in waits_us}


@on_both
def test_the_story_fits_a_laptop(show, kafka):
    page = show(Batching(kafka=kafka))
    assert page.locator(".mk-widget").bounding_box()["height"] <= 440
    assert page.locator(".mk-controls :is(button, input)").count() <= 4


# --- a reader's run ---
@on_both
def test_a_run_fits_and_stays_as_it_is(show, kafka):
    sim = RandomStory(5, kafka).sim
    before = sim.now, [*sim.trace.lines()], len(sim.trace.calls)
    view = Batching(sim)
    page = show(view)
    assert view.sim is sim
    assert page.locator(".mk-widget").bounding_box()["height"] <= 560
    assert before == (sim.now, [*sim.trace.lines()], len(sim.trace.calls))


def test_an_empty_run_and_wrong_arguments():
    view = Batching(mk.Simulator())
    assert view.text().startswith("No ") and "0 records" in repr(view)
    with pytest.raises(TypeError, match="built-in"):
        Batching(shop(), kafka=tiny)
    with pytest.raises(TypeError, match="your own run"):
        Batching(topic="orders")


@pytest.mark.slow
def test_one_record_waits_leaves_and_is_acknowledged():
    view = Batching(shop(1, 10))
    told, _ = steps_of(view)
    assert told["sentence"] == "“order 0” waits in a batch. It leaves, because linger.ms is over."
    assert {"leaves after linger.ms", "acknowledged"} <= {*told["labels"]}
    assert "to find the topic" in view.note


@pytest.mark.slow
def test_waiting_saves_requests():
    assert "in 12 batches: each left at once" in Batching(shop(linger_ms=0)).text()
    view = Batching(shop(linger_ms=20))
    assert "1 batch waited for linger.ms, and 1 batch left on a flush" in view.text()
    assert view.settings == "producer-1: linger.ms = 20, batch.size = 16384"


def test_fast_records_fill_their_batches():
    assert "10 batches became full" in Batching(shop(300, 0.1, batch_size=500)).text()


@pytest.mark.slow
def test_batches_pile_up_until_send_blocks():
    view = Batching(broker_down())
    assert {"broker-1 is down", "send() blocks: buffer.memory is full"} <= {*labels_of(view)}
    assert "12 records still wait" in view.text() and "1 send raised" in view.text()
    said = Batching(broker_down(restarts=True)).text()
    assert "15 records were sent" in said and "blocked" in said and "raised" not in said


@pytest.mark.slow
def test_batches_that_wait_for_a_dead_broker_say_so():
    view = Batching(broker_down(restarts=True))
    said = " ".join(step["sentence"] for step in steps_of(view))
    assert view.scene["total"]["reasons"]["down"] == 4 and "broker-1 was down" in view.text()
    assert "runs again. 4 batches leave, now that a leader is reachable" in said


def test_a_record_that_expires_is_not_the_one_that_was_sent():
    sim = shop(0)
    producer = sim.producer(request_timeout_ms=100, delivery_timeout_ms=300)
    producer.send("orders", b"tea").result()
    sim.broker_hosts()[0].kill()
    producer.send("orders", b"milk")
    sim.run(500)
    assert "broker-1 is down. The producer gave up on 1 unsent record" in Batching(sim).text()


@pytest.mark.slow
def test_a_burst_shows_each_value_each_wait_and_the_bytes():
    sim = shop(0)
    sim.admin().create_topics("gps")
    producer = sim.producer(linger_ms=30, batch_size=300)
    for number in range(9):
        producer.send("gps", (b"pos %d" % number).ljust(60, b"."))
        sim.run(3 if number < 6 else 45)
    rows = [f"pos {n}… · {ms} ms" for n, ms in enumerate([9, 6, 3, 9, 6, 3, 30])]
    assert {*rows, "pos 7…", "265 B", "3 batches leave after linger.ms"} <= {
        *labels_of(Batching(sim))
    }


def test_a_short_setup_is_not_blamed_for_a_long_linger():
    sim = mk.Simulator()
    tiny.cluster(sim, 1)
    tiny.Producer(sim, sim.address(), "orders", linger_ms=500).send(b"tea")
    sim.run(900)
    assert "it waited for linger.ms" in Batching(sim).text()


@pytest.mark.slow
def test_a_wait_for_a_producer_id_and_a_retry_at_another_broker():
    sim = mk.Simulator(seed=4)
    brokers = sim.cluster(3)
    sim.admin().create_topics([mk.NewTopic("orders", 1, 3)])
    sim.run(100)
    producer = sim.producer()
    producer.send("orders", b"tea").result()
    view = Batching(sim)
    assert "it waited for a producer id" in view.text()
    (leader,) = [each for each in brokers if [each.name] == view.scene["brokers"]]
    leader.pause()
    sim.call_later(50, leader.kill)
    producer.send("orders", b"milk").result()
    view, other = Batching(sim), messages(sim.trace, "sent", "ProduceResponse")[-1].node
    assert other != leader.name and {other, leader.name} <= {*labels_of(view)}
    assert any(f"sent again, to {other}" in step["sentence"] for step in steps_of(view))


def test_producers_with_one_name_keep_their_own_settings():
    sim = shop(0)
    for linger_ms, count in (5, 2), (50, 1):
        sim.run(100)
        with sim.producer(client_id="till", linger_ms=linger_ms) as producer:
            for _ in range(count):
                producer.send("orders", b"tea").result()
    view = Batching(sim)
    assert "linger.ms = 5," in view.settings and "1 other producer" in view.note
    assert view.text().startswith("2 records")
    assert "linger.ms = 50," in Batching(sim, since_ms=sim.now / 1_000 - 70).settings


@pytest.mark.parametrize("closes", [False, True])
def test_unlike_producers_that_share_a_name_are_not_mixed(closes):
    sim = mk.Simulator()
    tiny.cluster(sim, 1)
    for linger_ms in 0, 40:
        producer = tiny.Producer(sim, sim.address(), "orders", linger_ms=linger_ms)
        producer.send(b"tea")
        if closes:
            producer.close()
    assert ("1 other producer" if closes else "its own client_id") in Batching(sim).text()


@pytest.mark.slow
def test_a_retry():
    view = Batching(lost_answer())
    assert {"no answer", "sent again"} <= {*labels_of(view)}
    assert "1 batch was sent again" in view.text()
    assert "again" not in Batching(view.sim, until_ms=500).text()


@pytest.mark.slow
@pytest.mark.parametrize("is_idempotent", [False, True])
def test_a_retry_is_a_duplicate_only_without_idempotence(is_idempotent):
    view = Batching(lost_answer(enable_idempotence=is_idempotent))
    assert ("written twice" in labels_of(view)) != is_idempotent
    assert ("1 record was written twice" in view.text()) != is_idempotent
    assert "twice" not in Batching(view.sim, until_ms=500).text()


@pytest.mark.slow
def test_partitions_share_a_request():
    sim = shop(partitions=3, linger_ms=10)
    assert "8 batches, in 3 requests" in Batching(sim).text()
    assert {"orders-0", "orders-1", "orders-2"} <= {*labels_of(Batching(sim))}
    assert Batching(sim, partition=1).scene["lanes"] == ["orders-1"]


@pytest.mark.slow
def test_nothing_is_acknowledged_with_acks_0_or_before_it_leaves():
    assert "acknowledged" not in labels_of(Batching(shop(acks=0)))
    assert Batching(shop(2, 0, flush=False)).text().startswith("2 records still wait")


@pytest.mark.slow
def test_a_split_batch_and_a_record_that_is_too_large():
    sim = mk.Simulator()
    sim.broker(message_max_bytes=300)
    producer = sim.producer(max_request_size=2_000)
    for size in (100, 100, 100, 100, 500, 5_000):
        with suppress(mk.KafkaError):
            producer.send("orders", b"x" * size)
    producer.flush()
    view = Batching(sim)
    assert view.scene["total"]["outcomes"] == {"acknowledged": 4, "failed": 1}
    assert "got the error MESSAGE_TOO_LARGE" in view.text()
    assert "send() raises MESSAGE_TOO_LARGE" in labels_of(view)


@pytest.mark.slow
def test_a_killed_program_loses_its_open_batch():
    async def till(app):
        await app.producer(linger_ms=500).send("orders", b"tea")
        await app.sleep(1_000)

    sim = mk.Simulator()
    sim.broker()
    process = sim.process(till)
    sim.run(300)
    process.kill()
    process.restart()
    sim.run(2_000)
    view = Batching(sim)
    assert view.scene["total"]["outcomes"] == {"dropped": 1, "acknowledged": 1}
    assert "the producer dies" in labels_of(view)


def test_a_tiny_producer_flushes():
    sim = mk.Simulator()
    tiny.cluster(sim, 1)
    producer = tiny.Producer(sim, sim.address(), "orders", linger_ms=50)
    producer.send(b"tea")
    producer.flush()
    assert "left on a flush" in Batching(sim).text()


@pytest.mark.slow
@pytest.mark.parametrize("linger_ms", [1, 50])
def test_a_batch_is_not_late_or_early_if_its_linger_ms_is_unknown(linger_ms):
    sim = mk.Simulator(seed=4)
    sim.broker()
    producer = tiny.Producer(sim, sim.address(), "orders", linger_ms=20, acks=1)
    producer.linger_ms = linger_ms
    producer.send(b"tea")
    sim.run(100)
    assert "it left for an unknown reason" in Batching(sim).text()


@pytest.mark.slow
def test_a_tiny_batch_that_waits_for_a_response_is_not_late():
    sim = mk.Simulator(seed=4, network=mk.Link(latency_us=4_000))
    sim.broker()
    producer = tiny.Producer(sim, sim.address(), "orders", linger_ms=0, acks=1)
    for pause_ms in 100, 3, 100:
        producer.send(b"tea")
        sim.run(pause_ms)
    assert "1 batch waited for an earlier request" in Batching(sim).text()


@pytest.mark.slow
def test_a_batch_that_travels_alone_has_not_left_with_another():
    class Hasty(tiny.Producer):
        def ready_at(self, batch):
            return batch.opened_at

    sim = mk.Simulator(seed=4)
    sim.broker()
    Hasty(sim, sim.address(), "orders", linger_ms=50, acks=1).send(b"tea")
    sim.run(100)
    assert "it left for an unknown reason" in Batching(sim).text()


@pytest.mark.slow
def test_a_producer_that_records_no_calls(monkeypatch):
    monkeypatch.setattr(tiny.batching, "record_calls", lambda client: None)
    assert "does not record its sends" in Batching(RandomStory(5, True).sim).text()
    assert Batching(kafka=tiny).text() == Batching().text()


@pytest.mark.slow
def test_a_large_run_is_counted_whole_and_drawn_in_part():
    view = Batching(shop(10_000, 0.02, partitions=12))
    assert view.text().startswith("10,000 records") and "4 of 12 partitions" in view.note
    assert len(json.dumps(view.scene)) < 20_000 and labels_of(view)


@pytest.mark.sample(every=3)
@pytest.mark.slow
@on_both
@pytest.mark.parametrize("seed", range(6))
def test_random_stories(kafka, seed):
    story = RandomStory(seed, kafka)
    view, trace = Batching(story.sim), story.sim.trace
    total = view.scene["total"]
    requests = messages(trace, "sent", "ProduceRequest")
    assert total["requests"] == len(requests)
    stamps = defaultdict(set)  # a record that has waited for metadata has the time of its call
    for call in trace.calls:
        stamps[call.time] |= {call.time // 1_000, call.what.get("began", call.time) // 1_000}
    assert sum(total["outcomes"].values()) == len(story.sent)
    for outcome in ("acknowledged", "failed"):
        count = sum(event.what["records"] for event in trace.of(f"batch_{outcome}"))
        assert total["outcomes"].get(outcome, 0) == count
    for batch in view.scene["batches"]:
        index = int(view.scene["lanes"][batch["lane"]].rpartition("-")[2])
        for attempt in batch["tries"]:
            (topic,) = trace.events[attempt["request"]].what.body.topic_data
            (data,) = [each.records for each in topic.partition_data if each.index == index]
            header = read_header(data)
            assert header.record_count == batch["count"]
            assert header.base_timestamp in stamps[batch["times"][0]]
    if requests and len(trace.of("producer_id")) < 2:  # a new epoch gives a retry new bytes
        parts = [it.records for e in requests for it in partitions_of(e.what.body).values()]
        tries = Counter(map(id, parts))
        count = sum({id(data): len(records_of(data)) for data in parts}.values())
        assert re.search(rf"\b{count} records? w\w+ sent in {len(tries)} batch", view.text())
        assert total["retried"] == sum(each > 1 for each in tries.values())
    assert labels_of(view)


@pytest.mark.slow
def test_an_acknowledgement_is_told_before_the_crash_that_follows_it_at_once():
    first, second, *_, last = steps_of(Batching(broker_down(restarts=True)))
    assert "acknowledged" in first["labels"] and "down" not in str(first["labels"])
    assert second["sentence"] == "broker-1 is down."
    assert "broker-1 was down for 500 ms." in last["sentence"]


def test_client_chooses_a_producer_by_its_name_or_its_id():
    async def till(app):
        await app.producer(client_id="cash").send("orders", b"tea")
        await app.sleep(1_000)

    sim = shop()
    sim.process(till, name="till")
    sim.producer(client_id="idle")
    sim.run(100)
    assert Batching(sim).note.endswith('Left out: client="till".')
    for name in "till", "cash":
        assert Batching(sim, client=name).text().startswith("1 record was sent")
    assert Batching(sim, client="idle").missing == "This producer has not sent a record."
    with pytest.raises(ValueError, match="it has idle, producer-1, till"):
        Batching(sim, client="tll")
    with pytest.raises(TypeError, match="your own run"):
        Batching(client="till")


@pytest.mark.slow
@pytest.mark.parametrize(("most", "words"), [(5, "5 requests are"), (1, "1 request is")])
def test_a_batch_waits_for_the_requests_in_flight(most, words):
    sim = mk.Simulator(seed=4, network=mk.Link(latency_us=10_000))
    sim.broker()
    producer = sim.producer(linger_ms=0, max_in_flight_requests_per_connection=most)
    producer.partitions_for("orders")
    sim.run(500)
    for _ in range(12):
        producer.send("orders", b"tea")
        sim.run(1)
    assert f"waits: {words} in flight" in labels_of(Batching(sim))
    sim.run(100)
    view = Batching(sim)
    assert view.scene["total"]["reasons"] == {"once": most, "flight": 1}
    assert {f"waits: {words} in flight", "20 ms until the acknowledgement"} <= {*labels_of(view)}


@pytest.mark.slow
@pytest.mark.parametrize("count", [6, 60])
def test_a_long_wait_for_the_acknowledgement_is_drawn_with_the_paused_follower(count):
    sim = mk.Simulator(seed=4)
    _, follower, _ = sim.cluster(2, controllers=1)
    sim.admin().create_topics([mk.NewTopic("orders", replicas=[[1, 2]])])
    sim.run(200)
    producer = sim.producer()
    for number in range(count):
        if number == count // 2:
            follower.pause()
            sim.call_later(2_000, follower.resume)
        producer.send("orders", b"tea").result()
    view = Batching(sim)
    assert "A request waited up to 2 s for its acknowledgement." in view.text()
    assert {"2 s until the acknowledgement", "broker-2 is paused for 2 s"} <= {*labels_of(view)}


@pytest.mark.slow
def test_several_keys_have_colours_and_names():
    view = Batching(shop(3, partitions=2))
    assert view.scene["keys"] == {"1": "k0", "2": "k1", "3": "k2"}
    assert {"k0", "k1", "k2"} <= {*labels_of(view)}
    for count in 1, 12:
        assert not Batching(shop(count, partitions=2)).scene["keys"]


@pytest.mark.slow
def test_each_of_many_batches_has_a_brick():
    view = Batching(shop(100))
    assert [pile["busy"] for pile in view.scene["strip"]["piles"]] == [1] * 50
    assert "100 records in 50 batches" in labels_of(view)
    assert not Batching(shop()).scene["strip"]


def distant_shop(count, gap_ms=0, **configs):
    sim = mk.Simulator(seed=3, network=mk.Link(latency_us=20_000))
    sim.broker()
    producer = sim.producer(**configs)
    producer.partitions_for("orders")
    sim.run(1_000)
    for _ in range(count):
        producer.send("orders", b"x" * 500)
        sim.run(gap_ms)
    return sim, producer


@pytest.mark.slow
def test_a_full_batch_that_has_waited_counts_for_both():
    sim, producer = distant_shop(600)
    assert "waits: 5 requests are in flight" in labels_of(Batching(sim))
    producer.flush()
    view = Batching(sim)
    assert "18 batches became full, and 14 batches waited for an earlier request" in view.text()
    assert [pile["busy"] for pile in view.scene["strip"]["piles"]] == [5, 5, 5, 4]


@pytest.mark.slow
def test_a_batch_that_never_leaves_has_its_time_its_count_and_all_its_dots():
    sim, producer = distant_shop(20, 50)
    sim.broker_hosts()[0].pause()
    for _ in range(50):
        producer.send("orders", b"tea")
        sim.run(20)
    sim.run(10_000)
    view = Batching(sim)
    assert {"12 s", "45 records · up to 10.9 s"} <= {*labels_of(view)}
    assert len(view.scene["dots"]) == sum(batch["count"] for batch in view.scene["batches"])


def test_a_request_does_not_continue_the_bar_that_it_has_waited_for():
    sim, producer = distant_shop(12, 1, linger_ms=0)
    producer.flush()
    view = Batching(sim)
    shapes = evaluated(view.files, "still", **view._shown, width=810)["shapes"]
    grey = [it["attributes"] for it in shapes if it["attributes"].get("stroke") == "line"]
    assert len({line["y1"] for line in grey}) == 6


@pytest.mark.slow
def test_a_caption_does_not_count_batches_that_share_requests():
    assert "batches leave after linger.ms" in labels_of(Batching(shop(60, 1, 3, linger_ms=20)))


@pytest.mark.slow
@pytest.mark.parametrize("count", [5, 8, 13, 25])
def test_a_narrow_axis_has_two_ticks(count):
    labels = steps_of(Batching(shop(count)), 300)[-1]["labels"]
    assert sum(label.isdigit() for label in labels) >= 2


def test_no_arrow_crosses_the_label_of_a_wait():
    view = Batching(broker_down(restarts=True))
    shapes = evaluated(view.files, "still", **view._shown, width=810)["shapes"]
    looks = [shape["attributes"] for shape in shapes]
    arrows = [it for it in looks if it.get("stroke") == "write" and it.get("x1", 0) == it.get("x2")]
    labels = [it for it in looks if it.get("fill") == "ink" and "start" in it.values()]
    assert arrows and labels
    for label in labels:
        for arrow in arrows:
            assert not (
                0 < arrow["x1"] - label["x"] < 25 and arrow["y1"] < label["y"] < arrow["y2"]
            )


def test_the_sentence_counts_the_batches_that_got_an_error():
    sim = mk.Simulator()
    sim.broker(message_max_bytes=300)
    producer = sim.producer()
    for _ in range(2):
        with suppress(mk.KafkaError):
            producer.send("orders", b"x" * 500).result()
    assert "2 batches got the error MESSAGE_TOO_LARGE." in Batching(sim).text()
