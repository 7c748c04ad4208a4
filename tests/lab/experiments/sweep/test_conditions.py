"""A number comes with its conditions, in the table, in the figure and in the manual."""

from functools import partial
from html import unescape

import pytest

import minikafka as mk
from minikafka.lab import sweep
from minikafka.lab.experiments.sweep.columns import FAILURE, LOOP_NOTE, WITH_START
from minikafka.lab.experiments.sweep.rows import Rows
from minikafka.viz import Theatre
from tests.lab.experiments.sweep.test_columns import RACK, measure, start

MARKUP = "KeyError: '<b>$5 &amp; $6</b>'"


def burst(sim, acks="all", is_warm=True):
    sim.cluster(brokers=3, min_insync_replicas=2)
    sim.admin().create_topics([mk.NewTopic("orders", 6, replication_factor=3)])
    producer = sim.producer(acks=acks)
    for partition in range(6 if is_warm else 0):
        producer.send("orders", partition=partition)
    producer.flush()
    began = sim.now
    for _ in range(n := 5_000):
        producer.send("orders", bytes(100))
    producer.flush()
    return {"warm_per_s": n * 1e6 / (sim.now - began)}


@pytest.mark.slow
@pytest.mark.parametrize("acks", [1, "all"])
def test_the_throughput_of_a_burst_leaves_out_the_start(acks):
    cold, warm = sweep(partial(burst, acks=acks), {"is_warm": [False, True]}, **RACK)
    for row in cold, warm:  # the burst takes only a few round trips, and each adds one or two
        assert 0.6 < row["records_per_s"] / warm["warm_per_s"] < 1.1


@pytest.mark.parametrize("linger_ms", [0, 700])
@pytest.mark.parametrize("batch_size", [16_384, 100_000, 1_000_000])
def test_large_batches_do_not_lower_the_throughput(batch_size, linger_ms):
    def story(sim):
        sim.broker()
        producer = sim.producer(batch_size=batch_size, linger_ms=linger_ms)
        for _ in range(1_000):
            producer.send("orders", bytes(100))
        sim.run(1_000)

    assert measure(story)["records_per_s"] == pytest.approx(1_000, rel=0.02)


def test_the_backlog_of_the_start_does_not_raise_a_steady_throughput():
    def story(sim):
        sim.broker()
        producer = sim.producer()
        for _ in range(500):
            producer.send("orders")
            sim.run(1)

    assert measure(story)["records_per_s"] == pytest.approx(1_000, rel=0.02)


def test_an_outage_during_the_start_lowers_the_throughput():
    def story(sim):
        broker = sim.broker()
        broker.pause()
        sim.call_later(1_000, broker.resume)
        producer = sim.producer()
        for _ in range(100):
            producer.send("orders")
        sim.run(2_000 - sim.now / 1_000)

    assert measure(story)["records_per_s"] == 50


@pytest.mark.parametrize("acks", [0, 1])
def test_a_refused_record_has_no_throughput_and_an_infinite_latency(acks):
    def story(sim):
        start(sim, message_max_bytes=1_000)
        sim.producer(acks=acks).send("orders", bytes(2_000))
        sim.run(1_000)

    row = measure(story)
    assert (row["records_per_s"], row["p50_ms"]) == (0, float("inf"))


def noted_rows(values=(1, "all")):
    rows = Rows(
        {FAILURE: "", "acks": acks, "size": size, "seed": seed, "lost": lost}
        for acks in values
        for size in (1, 2)
        for seed, lost in enumerate([0, 4, 0])
    )
    rows[0][FAILURE] = MARKUP
    rows.notes = LOOP_NOTE, WITH_START
    return rows


@pytest.mark.slow
def test_a_chart_of_the_storys_own_column_keeps_only_the_notes_about_the_run():
    rows = Rows([{"acks": 1, "seed": 0, "warm_per_s": 5}])
    rows.notes = LOOP_NOTE, WITH_START
    (notes,) = rows.figure("warm_per_s").layout.annotations
    assert " ".join(unescape(notes.text).replace("<br>", "").split()) == f"• {LOOP_NOTE}"


@pytest.mark.slow
@pytest.mark.parametrize("against", ["", "size", "lost"])
def test_a_figure_has_the_tables_notes_except_those_on_other_columns(against):
    rows = noted_rows()
    (notes,) = rows.figure("lost", against=against).update_layout(title="Mine").layout.annotations
    shown = " ".join(unescape(notes.text.replace("<br>", " ")).split())
    lines = str(rows).splitlines()
    assert all(line.strip() in shown for line in [*lines[:2], LOOP_NOTE])
    assert lines[-1] == WITH_START and "percentiles" not in shown


@pytest.mark.sample(every=4)
@pytest.mark.slow
@pytest.mark.parametrize("width", [360, 900])
@pytest.mark.parametrize("values", [(1, "all"), [f"cooperative-sticky-{n}" for n in range(6)]])
def test_the_notes_fit_below_the_chart_as_plain_text(browser, width, values):
    figure = noted_rows(values).figure("lost").update_layout(title="Mine", width=width)
    with browser.new_page() as page:
        page.set_content(figure.to_html())
        assert MARKUP in " ".join(page.locator(".annotation-text").text_content().split())
        measuring = "all => all.map(each => each.getBoundingClientRect().toJSON())"
        (notes,), (whole, *_), others = (
            page.locator(selector).evaluate_all(measuring)
            for selector in (".annotation-text", ".main-svg", ".xtick, .xtitle, .legend")
        )
    assert max(each["bottom"] for each in others) < notes["top"] < notes["bottom"] < whole["bottom"]
    assert whole["left"] <= notes["left"] < notes["right"] <= whole["right"]


def slow_disk(sim, is_first=True):
    hardware = mk.Hardware(flush_us=50_000)
    if is_first:
        sim.hardware = hardware
    start(sim, log_flush_interval_messages=1)
    sim.hardware = hardware
    producer = sim.producer()
    for _ in range(3):
        producer.send("orders").result()
    sim.run(2_000)


@pytest.mark.slow
def test_a_story_sets_the_hardware_before_it_creates_its_machines():
    first, late = sweep(slow_disk, {"is_first": [True, False]}, **RACK)
    assert late["p50_ms"] < 50 < first["p50_ms"]
    sim = Theatre(slow_disk, acts=["2 s: kill broker-1"], network="one rack", at_ms=2_100).sim
    assert sim.trace.of("killed") and sim.records()[-1]["latency_ms"] > 50


@pytest.mark.slow
@pytest.mark.parametrize("timeout_ms", [300, 500, 600])
def test_a_quorum_fetch_timeout_of_500_ms_or_less_causes_needless_elections(timeout_ms):
    sim = mk.Simulator()
    sim.cluster(brokers=3, controller_quorum_fetch_timeout_ms=timeout_ms)
    sim.run(5_000)
    epoch = max(host.node.quorum.epoch for host in sim.cluster_hosts())
    assert epoch > 5 if timeout_ms <= 500 else epoch == 1
