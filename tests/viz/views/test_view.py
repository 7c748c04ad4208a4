"""What all nine views promise."""

import re
from functools import cache

import pytest

pytest.importorskip("anywidget", reason="needs the lab extra")

import minikafka as mk
from minikafka import tiny, viz
from minikafka.simulator.account.texts import text_of
from minikafka.viz.render.linker import VIZ, modules_of
from tests.viz.javascript import evaluated
from tests.viz.views.helpers import show as show
from tests.viz.views.helpers import steps_of

VIEWS = [viz.Offsets, viz.Segments, viz.Batching, viz.Fetching]
VIEWS += [viz.Groups, viz.Replication, viz.Election, viz.Failover, viz.Cluster]
each_view = pytest.mark.parametrize("view", VIEWS)


def eventful():
    sim = mk.Simulator(seed=7)
    brokers = sim.cluster(3, default_replication_factor=3)
    producer = sim.producer(client_id="<i>가게")
    consumer = sim.consumer(group_id="<b>", auto_offset_reset="earliest")
    consumer.subscribe(["menu"])
    for broker, value in zip(brokers, ["김치".encode(), b"<img src=x>", None], strict=True):
        producer.send("menu", value, key=b"\0\xff").result()
        consumer.poll(10_000)
        broker.kill()
        sim.run(1_000)
        broker.restart()
        sim.run(3_000)
    return sim


shared_run = cache(eventful)


@pytest.mark.slow
def test_drawing_a_run_does_not_change_what_it_does_next():
    drawn, untouched = eventful(), eventful()
    for view in VIEWS:
        widget = view(drawn)
        assert not widget.missing and steps_of(widget)
    for sim in drawn, untouched:
        sim.producer().send("menu", b"tea").result()
    assert [*drawn.trace.lines()] == [*untouched.trace.lines()]


@each_view
def test_an_empty_run_says_what_is_missing(view):
    widget = view(mk.Simulator())
    assert widget.text() == widget.missing != "" and repr(widget).startswith(view.__name__)
    assert widget.missing.split()[0] in widget.svg()


@each_view
def test_a_wrong_argument_is_named(view):
    with pytest.raises(ValueError, match="without trace=False"):
        view(mk.Simulator(trace=False))
    with pytest.raises(TypeError, match="draws a Simulator"):
        view(eventful)
    with pytest.raises(ValueError, match="since_ms=5 is after the end of the run"):
        view(mk.Simulator(), since_ms=5)
    with pytest.raises(ValueError, match="until_ms must be a number"):
        view(mk.Simulator(), until_ms="5 s")


@each_view
def test_an_argument_for_the_other_kind_of_run_is_refused(view):
    with pytest.raises(TypeError, match="until_ms= chooses a part of your own run"):
        view(until_ms=5)
    if view is not viz.Cluster:  # a tiny Kafka cannot grow, so it cannot play that story
        with pytest.raises(TypeError, match="kafka= changes the built-in story"):
            view(mk.Simulator(), kafka=tiny)


@pytest.mark.parametrize(
    ("data", "text"),
    [
        (None, None),
        (b"", ""),
        ("김치찌개".encode(), "김치찌개"),
        (b"a\nb", "a\\nb"),
        (b"\0\0\0\7", "0x00000007"),
        (b"\xff", "0xff"),
        (b"a very long order, number 17", "a very long o…ber 17"),
        (rb'{"\uae40\ubc25": 2}', '{"김밥": 2}'),
        (rb'["\ud83c\udf75", "\ud83c"]', r'["🍵", "\ud83c"]'),
        (rb'"\\uae40 \u202e"', r'"\\uae40 \u202e"'),
        (b'{"n": 17}', '{"n": 17}'),
        (b'{"who": "kim", "day": 2.50, "is_ok": true}', "{kim, 2.50, true}"),
        (b'{"order": {"items": ["tea"], "id": 7}}', "{tea, 7}"),
        (b'{"espresso": 1, "croissant": 2}', '{"espresso": …t": 2}'),
        (b'{"who": "kim", "day": 2, "mo', '{"who": "kim"…2, "mo'),
    ],
)
def test_the_words_for_a_value(data, text):
    assert text_of(data) == text


@pytest.mark.slow
def test_a_span_is_named():
    assert "from 0 to 6,000 ms is shown" in viz.Offsets(shared_run(), until_ms=6_000).text()


def test_after_a_run_with_nothing_to_draw_a_slider_shows_the_result(show):
    page = show(viz.Batching(shared_run()))
    picture = page.locator(".mk-picture")
    size = picture.bounding_box()
    for missing in "Nothing was sent.", "":
        page.evaluate("missing => model.update({ missing })", missing)
        assert page.locator(".mk-first").get_attribute("data-progress") == "1"
        assert picture.bounding_box() == size


# How long each sentence stays while a film plays.
SHOWN_MS = """state => {
  const film = filmOf(state), ms = {};
  for (const [from, to, takes] of scheduleOf(film)) {
    const { sentence } = momentOf(film, (from + to) / 2);
    if (takes) ms[sentence] = (ms[sentence] ?? 0) + takes;
  }
  delete ms[momentOf(film).sentence];
  return ms;
}"""


@pytest.mark.slow
@each_view
def test_a_reader_has_half_a_second_for_each_word(view):
    shown = evaluated(view.files, SHOWN_MS, **view(shared_run())._shown)
    assert shown and all(round(ms) >= 500 * len(words.split()) for words, ms in shown.items())


@pytest.mark.sample(every=2)
@each_view
@pytest.mark.parametrize("is_own", [False, True])
def test_it_fits_a_laptop(show, view, is_own):
    page = show(view(shared_run()) if is_own else view(), is_live=is_own)
    assert page.locator(".mk-widget").bounding_box()["height"] <= (560 if is_own else 440)
    assert page.locator(".mk-controls :is(button, input)").count() <= 4
    assert not page.locator(".mk-widget :is(img, i, b)").count()
    assert not page.locator(".mk-more").count()


@each_view
def test_it_needs_no_instrument(view):
    folders = {path.relative_to(VIZ).parts[0] for path in modules_of(view.files)}
    assert folders <= {"views", "kit"}


def test_a_saved_view_of_your_own_run_keeps_its_title():
    saved, _ = viz.Offsets(shared_run(), title="Billing got <a, c>")._repr_mimebundle_()
    assert ">Billing got &lt;a, c&gt;</text>" in saved["image/svg+xml"]
    assert "<b>Billing got &lt;a, c&gt;</b>" in saved["text/html"]
    assert not re.search("<(i|img src=x)>", saved["text/html"])


@pytest.mark.sample(every=3)
@pytest.mark.slow
@each_view
def test_a_host_that_reads_each_new_widget_hears_only_of_the_view(view, monkeypatch):
    """marimo does so, and refuses a widget that is made after a click."""
    heard = []

    def connect(widget):
        heard.append(widget)
        widget.get_state()

    monkeypatch.setattr("ipywidgets.Widget._widget_construction_callback", connect)
    for arguments in (), (shared_run(),):
        heard.clear()
        widget = view(*arguments)
        assert heard == [widget, widget.layout]


def test_a_view_says_that_it_counts_one_of_two_clusters():
    sim = mk.Simulator()
    for cluster, count in ("east", 2), ("west", 3):
        sim.cluster(brokers=1, name=cluster)
        with sim.producer(cluster=cluster) as producer:
            for _ in range(count):
                producer.send("orders", b"tea")
    text = viz.Offsets(sim).text()
    assert "wrote 2 records" in text and "Only the first cluster’s logs" in text
