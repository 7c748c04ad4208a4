"""Replication says what its run did. The tests count in the trace themselves."""

import random
import re

import pytest

pytest.importorskip("anywidget", reason="needs the lab extra")

from playwright.sync_api import expect

import minikafka as mk
from minikafka import tiny
from minikafka.simulator.account.texts import text_of
from minikafka.viz import Replication, Theatre
from minikafka.viz.views.replica_logs.three_logs import ORDERS

from . import replicated
from .helpers import click, says, steps_of
from .helpers import show as show
from .replicated import events

either_kafka = pytest.mark.parametrize("kafka", [None, tiny], ids=["engine", "tiny"])


@pytest.mark.sample(every=2)
@pytest.mark.slow
@either_kafka
def test_the_times_of_replication_are_those_of_the_trace(kafka):
    view, draw = Replication(kafka=kafka), random.Random(6)
    for _ in range(12):
        view.delay_ms = draw.choice([20, 50, 100, 200])
        view.offset = offset = draw.randint(1, 4)
        began = events(view.sim, "batch_opened")[offset].time
        leader, *copies = [
            it for it in events(view.sim, "append") if it.what["base_offset"] == offset
        ]
        copies.sort(key=lambda event: event.node)
        rises = [it for it in events(view.sim, "high_watermark") if it.node == leader.node]
        committed = next(it for it in rises if it.what["offset"] > offset)
        happened = [*copies, committed, events(view.sim, "batch_acknowledged")[offset]]
        expected = [int((event.time - began) / 1_000 + 0.5) for event in happened]

        said = view.text()
        assert [int(ms) for ms in re.findall(r"(\d+) ms", said)] == expected
        assert re.findall(r"roker (\d)", said) == [event.node[-1] for event in copies]
        assert f"“{ORDERS[offset]}”" in said and "Only then" in said
        drawn = re.findall(r"(\d+) ms", " ".join(steps_of(view)[-1]["labels"][:-2]))
        assert set(map(int, drawn)) == set(expected)
        assert expected[2] >= 2 * view.delay_ms  # the copy, and the next fetch


@pytest.mark.slow
def test_the_high_watermark_is_drawn_after_the_copies_and_before_the_acknowledgement():
    steps = steps_of(Replication(delay_ms=200))
    discs = ["".join(sorted(filter(str.isdigit, step["labels"]))) for step in steps]
    assert discs == ["", "1", "12", "12", "122", "122", "1223", "12234", "12234"]


@pytest.mark.slow
def test_a_reader_sends_and_slows_a_follower(show):
    view = Replication()
    page = show(view)
    says(page, "Press “send an order”")
    expect(page.get_by_text("cake")).to_have_count(0)
    click(page, "send an order")
    says(page, "The shop sends “cake”")
    page.emulate_media(reduced_motion="reduce")
    click(page, "send an order")
    says(page, "fetched “pie”")
    page.get_by_role("slider", name="delay").press("End")
    expect(page.get_by_text("slow follower")).to_be_visible()
    page.get_by_role("button", name="send an order").press("Enter")
    says(page, "fetched “soup”")
    page.wait_for_function("document.querySelector('.mk-first').dataset.progress === '1'")
    assert (view.delay_ms, view.offset) == (200, 3)
    says(page, view.text())


@pytest.mark.sample(every=5)
@pytest.mark.slow
@pytest.mark.parametrize(
    ("program", "arguments", "words", "label"),
    [
        (
            replicated.copied,
            ["all"],
            "Only then came the acknowledgement, after 40 ms",
            "after 40 ms",
        ),
        (replicated.copied, [1], "did not wait: acknowledged after 20 ms", "after 20 ms"),
        (replicated.copied, [0], "asked for no acknowledgement", "sent"),
        (replicated.copied, ["all", 1], "is the only replica", "leader"),
        (replicated.copied, ["all", 5], "4 followers fetched “cake”", "broker 5"),
        (replicated.copied, ["all", 3, 200], "broker 3 after 210 ms", "slow follower"),
        (replicated.paused_follower, [False], "left the in-sync replicas.", "paused, out of sync"),
        (replicated.paused_follower, [True], "Later, broker 1 rejoined", "resumed, in sync"),
        (replicated.refused, [], "refused “cake”: too few replicas", "refused"),
        (replicated.refused, [True], "in sync. Broker 1 rejoined. A retry", "refused at first"),
        (replicated.isolated, [1], "acknowledged “cake” at once. Broker 2 left", "but lost"),
    ],
)
def test_it_draws_what_its_chapter_teaches(program, arguments, words, label):
    view = Replication(program(*arguments))
    steps_of(view, 300)
    assert words in view.text() and label in steps_of(view)[-1]["labels"]


def test_the_isr_shrinks_before_the_high_watermark_moves():
    said = " ".join(
        it["sentence"] for it in steps_of(Replication(replicated.paused_follower(True)))
    )
    assert re.findall("leaves|moves|acknowledges|joins", said) == [
        "leaves",
        "moves",
        "acknowledges",
        "joins",
    ]


@pytest.mark.slow
def test_a_refused_write_is_committed_only_after_a_follower_has_returned():
    *steps, last = steps_of(Replication(replicated.refused(recovers=True)))
    said = " ".join(it["sentence"] for it in steps)
    verbs = ["killed", "leave", "refuses", "restarts", "joins", "moves"]
    assert re.findall("|".join(verbs), said) == verbs
    assert "A retry was acknowledged" in last["sentence"]


def test_a_fault_after_the_acknowledgement_is_told_after_it():
    sim, _, leader, *_ = replicated.started()
    leader.kill()
    sim.run(14_000)
    assert "acknowledgement, after 40 ms. Later, broker 2 left" in Replication(sim).text()


@pytest.mark.slow
def test_a_wait_for_a_follower_has_its_time_and_its_settings():
    sim, till, _, follower, _ = replicated.started()
    follower.pause()
    till.send("orders", b"cake").result()
    view = Replication(sim)
    waited = events(sim, "isr_changed")[0].time - events(sim, "batch_opened")[1].time
    assert f"broker 1 left the ISR after {waited / 1e6:.1f} s" in steps_of(view)[-1]["labels"]
    assert "lag.time.max.ms = 30 s, broker.session.timeout.ms = 9 s" in view.settings


@pytest.mark.slow
def test_a_replica_that_moves_is_not_out_of_sync():
    sim, old, new = replicated.moved()
    first, *_, last = steps_of(Replication(sim))
    assert f"a replica of the partition from broker {old} to broker {new}" in last["sentence"]
    for step, absent, role in (first, new, "no replica yet"), (last, old, "gave up its replica"):
        assert step["labels"][step["labels"].index(f"broker {absent}") + 1] == role


@pytest.mark.slow
def test_a_large_run_is_shown_to_scale():
    sim = mk.Simulator(seed=1)
    sim.cluster(3, default_replication_factor=3, num_partitions=12)
    producer = sim.producer()
    for number in range(10_000):
        producer.send("orders", b"order %d" % number, partition=number % 12)
    producer.flush()
    view = Replication(sim)
    assert "11 other partitions" in view.note
    assert view.text().startswith("The high watermark is now 834, with 3 of 3 replicas in sync.")
    assert "834 acknowledged" in steps_of(view)[-1]["labels"]
    assert len(str(view.runs)) < 10_000
    assert Replication(sim, partition=7).settings == "orders-7, acks = all"


@pytest.mark.sample(every=8)
@pytest.mark.slow
@pytest.mark.parametrize("seed", [*range(10, 18), 211])
def test_a_random_run(seed):
    sim, _, futures = replicated.random_run(seed)
    view = Replication(sim)
    steps_of(view, 300)
    *steps, last = steps_of(view)
    kinds = {" fetches ": "append", "moves:": "high_watermark", "(ISR)": "isr_changed leads"}
    kinds |= {"acknowledges": "batch_acknowledged", "takes over": "leads", "deletes": "truncate"}
    for step in steps:
        for kind in [kind for words, kind in kinds.items() if words in step["sentence"]]:
            assert int(step["time"]) in [each.time for each in events(sim, *kind.split())]
    drawn = view.runs[""]
    (_, value), *_ = drawn["writes"][drawn["focus"]]["records"]
    (future,) = [it for name, it in futures.items() if text_of(name.encode()) == value]
    if re.search("came the acknowledgement|acknowledged after", last["sentence"]):
        assert future.done() and not future.error()
    if "has no acknowledgement" in last["sentence"]:
        assert not future.done() or future.error()
    assert not ("acks = all" in view.settings and "did not wait" in last["sentence"])


@pytest.mark.slow
def test_a_short_run_has_all_its_records():
    sim, *_ = replicated.started()
    shop = sim.producer(client_id="shop", linger_ms=5)
    for value in b"a", None, b"c", b"d", None:
        shop.send("orders", value, key=b"k")
    shop.flush()
    sim.run(1_000)
    view = Replication(sim)
    labels = steps_of(view)[-1]["labels"]
    assert labels.count("d") == 4 and labels.count("tea") == 3


@pytest.mark.slow
def test_a_follower_names_a_tombstone_by_its_offset():
    sim, till, *_ = replicated.started()
    for value in b"cake", b"pie", None:
        till.send("orders", value, key=b"k").result()
    sim.run(1_000)
    assert "I have offset 3. More?" in steps_of(Replication(sim))[-1]["labels"]


def test_a_refused_write_is_named_when_later_ones_succeed():
    configs = {"retries": 0, "enable_idempotence": False}
    sim, till, _, *followers = replicated.started(topic={"min.insync.replicas": 2}, **configs)
    for each in followers:
        each.kill()
    sim.run(14_000)
    till.send("orders", b"cake")
    sim.run(1_000)
    followers[0].restart()
    sim.run(12_000)
    till.send("orders", b"pie").result()
    assert "The producer gave up on “cake”. Later, broker" in Replication(sim).text()


def test_a_partition_whose_first_leader_is_paused_has_nothing_to_draw():
    sim = mk.Simulator(seed=1)
    brokers = tiny.cluster(sim, 3, num_partitions=3, default_replication_factor=3)
    till = sim.producer()
    for index in range(3):  # a record leaves only over an open connection
        till.send("first", b"tea", partition=index).result()
    leading = [it.node for it in sim.trace.of("quorum_role") if it.what["role"] == "Leader"][-1]
    next(host for host in brokers if host.name != leading).pause()
    for index in range(3):
        till.send("orders", b"cake", partition=index)
    sim.run(20)
    texts = [Replication(sim, topic="orders", partition=index).missing for index in range(3)]
    assert sum(text.startswith("No broker has led orders-") for text in texts) == 1


@pytest.mark.slow
def test_the_built_in_story_says_what_committed_means():
    assert "committed: readers may see it" in steps_of(Replication())[0]["labels"]


@pytest.mark.slow
def test_without_an_acknowledgement_the_numbers_have_no_gap():
    labels = steps_of(Replication(replicated.copied(acks=0)))[-1]["labels"]
    assert sorted(filter(str.isdigit, labels)) == ["1", "2", "2", "3"]


@pytest.mark.slow
def test_an_early_write_is_not_drawn_over_later_logs():
    labels = steps_of(Replication(replicated.paused_follower(True)))[-1]["labels"]
    assert labels.count("pie") == 4 and "after 8.4 s" in labels
    assert "high watermark" in labels and not any(map(str.isdigit, labels))


@pytest.mark.slow
def test_too_few_replicas_are_compared_with_the_minimum():
    labels = steps_of(Replication(replicated.refused()))[-1]["labels"]
    assert "high watermark: only 1 in sync, but min.insync.replicas is 2" in labels


def test_a_long_run_without_a_leader_is_not_said_to_be_in_sync():
    sim, till, leader, *_ = replicated.started()
    replicated.sell(sim, till, 20)
    leader.kill()
    assert Replication(sim).text().startswith("Broker 2 has failed, and nobody has taken over.")


@pytest.mark.slow
def test_no_copy_is_drawn_into_a_follower_that_has_died_since():
    sim, _, _, follower, _ = replicated.started()
    follower.kill()
    sim.run(20_000)
    labels = steps_of(Replication(sim))[-1]["labels"]
    assert labels.count("copies") == 1 and not any(map(str.isdigit, labels))


@pytest.mark.slow
@pytest.mark.parametrize(("before", "after", "ends"), [(2, 100, ["103"]), (100, 1, ["0"])])
def test_the_number_below_the_high_watermark_is_its_own(before, after, ends):
    sim, till, _, follower, _ = replicated.started(acks=1)
    replicated.sell(sim, till, before)
    follower.pause()
    replicated.sell(sim, till, after)
    labels = steps_of(Replication(sim), 300)[-1]["labels"]
    axis = labels[labels.index(f"offset {before + 1}") :]
    assert [each for each in axis if each.isdigit()] == ends


@pytest.mark.slow
def test_a_follower_that_is_down_while_its_topic_is_replaced_loses_nothing():
    sim = mk.Simulator(seed=7)
    *_, follower = sim.cluster(brokers=3)
    admin = sim.admin()
    topics = [mk.NewTopic("shop", replicas=[[1, 2, 3]])]
    admin.create_topics(topics)
    sim.producer().send("shop", b"old").result()
    follower.kill()
    admin.delete_topics(["shop"])
    sim.run(1_000)
    assert "shop-0" not in Theatre(sim).svg()
    admin.create_topics(topics)
    sim.producer().send("shop", b"new").result()
    assert ">old<" not in Replication(sim).svg()
    follower.restart()
    sim.run(5_000)
    scene = Replication(sim).runs[""]
    assert not scene["deletions"]
    assert max(end for _, end in scene["ends"]["broker-3"]) == 1


def test_a_slow_link_to_the_leader_does_not_make_the_followers_look_slow():
    sim = mk.Simulator(seed=7)
    sim.cluster(brokers=3)
    sim.admin().create_topics([mk.NewTopic("orders", replicas=[[1, 2, 3]])])
    shop = sim.producer(client_id="shop")
    shop.send("orders", b"tea").result()
    sim.network.set_link("shop", "broker-1", mk.Link(latency_us=200_000))
    shop.send("orders", b"cake").result()
    view = Replication(sim)
    assert view.text().startswith("“cake” reached the leader’s log only after 200 ms. Broker 2")
    labels = steps_of(view)[-1]["labels"]
    assert "sends; written" in labels and "after 200 ms" in labels
    assert len([it for it in labels if re.fullmatch(r"(fetched )?0\.\d ms later", it)]) == 2
