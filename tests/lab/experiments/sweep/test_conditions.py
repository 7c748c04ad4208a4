"""A number comes with its conditions, in the table, in the figure and in the manual."""

from functools import partial
from html import unescape

import pytest

import minikafka as mk
from minikafka.lab import sweep
from minikafka.lab.experiments.sweep.columns import FAILURE, NESTED_NOTE, THROUGHPUT_NOTE
from minikafka.lab.experiments.sweep.rows import Rows
from minikafka.viz import Theatre
from tests.lab.experiments.sweep.test_columns import RACK, measure, sell, start

MARKUP = "KeyError: '<b>$5 &amp; $6</b>'"


def burst(sim, acks="all", is_warm=True, idle_ms=0):
    sim.cluster(brokers=3, min_insync_replicas=2)
    sim.admin().create_topics([mk.NewTopic("orders", 6, replication_factor=3)])
    producer = sim.producer(acks=acks)
    for partition in range(6 if is_warm else 0):
        producer.send("orders", partition=partition)
    producer.flush()
    sim.run(idle_ms)
    began = sim.now
    for _ in range(n := 5_000):
        producer.send("orders", bytes(100))
    producer.flush()
    return {"warm_per_s": n * 1e6 / (sim.now - began)}


@pytest.mark.slow
@pytest.mark.parametrize("acks", [0, 1, "all"])
@pytest.mark.parametrize("options", [{"is_warm": False}, {}, {"idle_ms": 2_000}])
def test_a_burst_gets_the_note_even_after_a_warm_up(acks, options):
    assert THROUGHPUT_NOTE in measure(partial(burst, acks=acks, **options))["notes"]


@pytest.mark.slow
def test_an_early_outage_is_not_blamed_on_the_start():
    def story(sim):
        sim.cluster(default_replication_factor=3)
        producer = sim.producer(acks=1)
        for number in range(300):
            if number == 10:
                sim.leader_of("orders").kill()
            producer.send("orders").result()

    assert THROUGHPUT_NOTE not in measure(story)["notes"]


@pytest.mark.slow
def test_the_notes_advice_leaves_out_the_start():
    one, every = rows = sweep(burst, {"acks": [1, "all"]}, **RACK | {"workers": 2})
    assert one["records_per_s"] > 20 * every["records_per_s"] and THROUGHPUT_NOTE in str(rows)
    assert 1.5 < one["warm_per_s"] / every["warm_per_s"] < 3.5


@pytest.mark.parametrize(
    ("count", "pause_ms", "is_noted"),
    [(0, 0, False), (1, 0, True), (2, 0, True), (2, 500, False), (10, 500, False)],
)
def test_a_few_records_get_the_note_unless_they_are_paced(count, pause_ms, is_noted):
    def story(sim):
        start(sim)
        producer = sim.producer(linger_ms=0)
        for _ in range(count):
            producer.send("orders").result()
            sim.run(pause_ms)
        producer.send("orders")  # this one is never acknowledged

    assert (THROUGHPUT_NOTE in measure(story)["notes"]) == is_noted


@pytest.mark.slow
@pytest.mark.parametrize("count", [0, 1, 100])
def test_steady_arrivals_get_the_note_only_beside_a_large_burst(count):
    def story(sim):
        start(sim)
        other = sim.producer()
        for _ in range(count):
            other.send("orders")
        sell(sim, 500)

    assert (THROUGHPUT_NOTE in measure(story, seeds=10)["notes"]) == (count == 100)


def noted_rows(values=(1, "all")):
    rows = Rows(
        {FAILURE: "", "acks": acks, "size": size, "seed": seed, "lost": lost}
        for acks in values
        for size in (1, 2)
        for seed, lost in enumerate([0, 4, 0])
    )
    rows[0][FAILURE] = MARKUP
    rows.notes = NESTED_NOTE, THROUGHPUT_NOTE
    return rows


@pytest.mark.slow
def test_a_chart_of_the_storys_own_column_keeps_only_the_notes_about_the_run():
    rows = Rows([{"acks": 1, "seed": 0, "warm_per_s": 5}])
    rows.notes = NESTED_NOTE, THROUGHPUT_NOTE
    (notes,) = rows.figure("warm_per_s").layout.annotations
    assert " ".join(unescape(notes.text).replace("<br>", "").split()) == f"• {NESTED_NOTE}"


@pytest.mark.slow
@pytest.mark.parametrize("against", ["", "size", "lost"])
def test_a_figure_has_every_note_of_the_table(against):
    rows = noted_rows()
    (notes,) = rows.figure("lost", against=against).update_layout(title="Mine").layout.annotations
    shown = " ".join(unescape(notes.text.replace("<br>", " ")).split())
    lines = str(rows).splitlines()
    assert all(line.strip() in shown for line in [*lines[:2], *lines[-3:]])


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
    fork = Theatre(slow_disk, acts=["2 s: kill broker-1"], network="one rack", at_ms=2_100).sim
    assert fork.trace.of("killed") and fork.records()[-1]["latency_ms"] > 50


@pytest.mark.slow
@pytest.mark.parametrize("timeout_ms", [300, 500, 600])
def test_a_quorum_fetch_timeout_of_500_ms_or_less_causes_needless_elections(timeout_ms):
    sim = mk.Simulator()
    sim.cluster(brokers=3, controller_quorum_fetch_timeout_ms=timeout_ms)
    sim.run(5_000)
    epoch = max(host.node.quorum.epoch for host in sim.cluster_hosts())
    assert epoch > 5 if timeout_ms <= 500 else epoch == 1
