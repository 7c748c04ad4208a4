"""Every widget is accessible, loads no external resources, and runs smoothly.

To run all these tests on a widget, add it to WIDGETS with a suitable trace.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from functools import cache
from itertools import chain
from pathlib import Path
from typing import Any

import pytest

pytest.importorskip("anywidget", reason="needs the lab extra")

from minikafka.engine.admin import NewTopic
from minikafka.simulator.disk import MemoryFiles
from minikafka.simulator.simulator import Simulator
from minikafka.streams import TimeWindows
from minikafka.trace import Trace
from minikafka.viz import (
    Batching,
    Cluster,
    Compaction,
    Election,
    EventTime,
    Failover,
    Fetching,
    Groups,
    GroupView,
    LogStrip,
    Microscope,
    Offsets,
    Pipelines,
    Replication,
    SegmentBrowser,
    Segments,
    SpaceTime,
    Theatre,
    TwoTheatres,
    WireExplorer,
)
from minikafka.viz.course.widget import Outcome, Prediction, ProgressView
from tests.viz.conftest import cluster, host, told, write_alone
from tests.viz.instruments.test_compaction import prices
from tests.viz.opened import Opened


def a_request(trace: Trace) -> Any:
    """The first Produce request in a trace."""
    return next(e.what for e in trace.of("sent") if "Produce" in type(e.what.body).__name__)


SITE = Path(__file__).parents[3] / "tools/pages/site.css"
CHAPTERS = [
    {"number": "00", "title": "The game", "file": "00.ipynb", "exercises": ["00.1", "00.2"]}
]


@cache
def a_disk() -> MemoryFiles:
    """A broker's disk with two segments of a partition, the last one torn."""
    sim = Simulator(seed=7)
    broker = sim.broker()
    sim.admin().create_topics([NewTopic("orders", configs={"segment.bytes": "1048576"})])
    producer = sim.producer()
    for number in range(8):
        producer.send("orders", b"%d" % number * 200_000, key=b"bob").result()
    assert isinstance(broker.files, MemoryFiles)
    logs = [name for name in broker.files.list("orders-0") if name.endswith(".log")]
    broker.files.open(f"orders-0/{logs[-1]}").truncate(250_000)
    return broker.files


@cache
def a_failover() -> Trace:
    """Broker 3 has led, is cut off, and is killed."""
    sim, send = cluster()
    write_alone(sim, send)
    host(sim, 3).kill()
    return sim.trace or Trace()


def a_broker() -> Any:
    return Simulator(seed=7).broker()


def till(sim: Simulator, acks: int | str) -> None:
    """Five orders a second, for some seconds."""
    sim.cluster(brokers=3, broker_session_timeout_ms=3_000)
    sim.admin().create_topics([NewTopic("orders", 1, 3)])
    producer = sim.producer(acks=acks, client_id="till")
    sim.arrivals(0.005, lambda: producer.send("orders", b"tea"))
    sim.run(6_000)


WIDGETS: dict[str, Callable[[Trace], Any]] = {
    "Compaction": lambda _: Compaction(prices().trace, "prices"),
    "EventTime": lambda _: EventTime([(8, 19), (12, 13)], TimeWindows(10, grace_ms=1)),
    "GroupView": lambda _: GroupView([(500, "kill", "B"), (900, "join", "C")], seconds=8),
    "LogStrip": lambda trace: LogStrip(trace, settings="`segment.ms` = 1"),
    "Microscope": lambda _: Microscope(a={"linger_ms": 0}, b={"linger_ms": 5}, latency_ms=1),
    "Pipelines": lambda _trace: Pipelines(acts=[(9, "break", "search")], seconds=16, caption="a"),
    "SegmentBrowser": lambda _: SegmentBrowser("orders-0", files=a_disk()),
    "SpaceTime": lambda trace: SpaceTime(trace, caption="seed 7", look_for=[("A", "b.")]),
    "WireExplorer": lambda trace: WireExplorer(a_request(trace), caption="seed 7"),
    "Prediction": lambda _: Prediction(name="01.a", title="Where?", choices=["(0,1)", "`key`"]),
    "Prediction in words": lambda _: Prediction(name="01.b", title="How long does it take?"),
    "Outcome": lambda _: Outcome(name="01.a", title="Where?", actual="(0,1)", answer="(1,1)"),
    "Progress": lambda _: ProgressView(title="How far", chapters=CHAPTERS, accepted=["00.1"]),
    "WireExplorer, asking": lambda trace: WireExplorer(a_request(trace), ask=a_broker().ask),
    "LogStrip of a cluster": lambda _: LogStrip(a_failover()),
    "SpaceTime of a cluster": lambda _: SpaceTime(a_failover()),
    "Theatre": lambda _: Theatre("failover", acts=["5000k3", "7000i2"], at_ms=5_060),
    "TwoTheatres": lambda _: TwoTheatres(till, {"acks": 1}, {"acks": "all"}, acts=["4000i3"]),
    "Offsets": lambda _: Offsets(),
    "Batching": lambda _: Batching(),
    "Election": lambda _: Election(),
    "Replication": lambda _: Replication(),
    "Failover": lambda _: Failover(fault="kill"),
    "Segments": lambda _: Segments(),
    "Fetching": lambda _: Fetching(),
    "Groups": lambda _: Groups(),
    "Cluster": lambda _: Cluster(),
}


@cache
def made(name: str) -> Any:
    return WIDGETS[name](told())


@pytest.fixture(scope="module", params=WIDGETS)
def widget(request: pytest.FixtureRequest) -> Any:
    return made(request.param)


@pytest.fixture(scope="module")
def tab(browser: Any, widget: Any, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Opened]:
    opened = Opened.of(browser, widget, tmp_path_factory.mktemp("page"))
    yield opened
    opened.close()


@pytest.fixture
def opened(tab: Opened) -> Opened:
    """The widget's page, in its initial state."""
    tab.again()
    return tab


def turn(number: int) -> Any:
    """CI gives each widget one of the six checks, and the release suite the others."""
    return pytest.mark.sample(where=lambda widget: [*WIDGETS].index(widget) % 6 == number)


@turn(4)
def test_nobody_is_kept_out(opened: Opened) -> None:
    """Checks names, roles and contrast with axe. Only contrast differs in the dark theme."""
    opened.unfold()
    assert opened.barriers() == []
    opened.page.emulate_media(color_scheme="dark")
    assert opened.barriers("color-contrast") == []


FOCUSED = """() => {
  const node = document.activeElement, style = getComputedStyle(node);
  return node.matches("button, input, select")
    ? [[...document.querySelectorAll("*")].indexOf(node), style.outlineStyle + style.boxShadow]
    : null;
}"""


@turn(1)
def test_the_keyboard_reaches_every_control_and_shows_where_it_is(opened: Opened) -> None:
    opened.unfold()
    controls = opened.page.locator(
        ".mk-widget button:visible, .mk-widget input:visible, .mk-widget select:visible"
    ).count()
    reached = set()
    for _ in range(controls + 12):
        opened.page.keyboard.press("Tab")
        if found := opened.page.evaluate(FOCUSED):
            place, outline = found
            reached.add(place)
            assert outline != "nonenone", "focus is visible"
    # Those of one group may be reached by arrow keys instead (a roving tab stop).
    roving = opened.page.locator(".mk-widget [role=radiogroup] button[tabindex='-1']").count()
    radios = opened.page.locator(".mk-widget [role=radiogroup] input[type=radio]").count()
    assert len(reached) == controls - roving - max(0, radios - 1)


@turn(2)
def test_nothing_is_cut_off(opened: Opened) -> None:
    """This also holds on a projector, and when the window narrows while the widget is open."""
    opened.unfold()
    for size in ("", "projector"):
        opened.page.evaluate("size => { document.documentElement.dataset.size = size; }", size)
        for width in (1280, 760, 420):
            opened.page.set_viewport_size({"width": width, "height": 900})
            opened.drawn()
            assert opened.page.evaluate("document.documentElement.scrollWidth") <= width, size


# Controls of one kind are made by one line of a widget: the versions of a frame, the boxes of a
# filter.
KIND = """node => node.matches("button:not([role=radio])")
  ? node.getAttribute("aria-label") ?? node.textContent.replace(/\\d+/g, "")
  : `${node.tagName} ${node.type} ${node.role}`"""


def one_of_each_kind(controls: Any) -> Iterator[Any]:
    """The usable controls. Using one may hide the next."""
    kinds = set()
    for control in controls.element_handles():
        if control.is_visible() and control.is_enabled():
            kind = control.evaluate(KIND)
            if kind not in kinds:
                kinds.add(kind)
                yield control


CLICKABLE = ".mk-widget button:visible, .mk-widget input[type=checkbox]:visible"
COUNT_CLICKS = "node => { node.clicks = 0; node.addEventListener('click', () => node.clicks++); }"


@turn(3)
def test_space_never_undoes_what_was_just_clicked(opened: Opened) -> None:
    """A clicked button does not keep the focus; one that is reached with the keyboard does."""
    opened.stop_clock()  # Space starts the playback, and painting it would slow down every click
    opened.unfold()
    for control in one_of_each_kind(opened.page.locator(CLICKABLE)):
        control.evaluate(COUNT_CLICKS)
        control.click()
        opened.page.keyboard.press("Space")
        assert control.evaluate("node => node.clicks") == 1, control.get_attribute("aria-label")
        if control.is_visible() and control.is_enabled():
            control.focus()
            opened.page.keyboard.press("Space")
            assert control.evaluate("node => node.clicks") == 2
            opened.drawn()
            assert opened.page.evaluate(
                "document.activeElement.matches('.mk-widget, .mk-widget *')"
            )


IN_A_NOTEBOOK = """() => {
  const cell = document.querySelector("#widget");
  cell.className = "jp-Cell";
  cell.tabIndex = 0;
  globalThis.heard = [];
  document.addEventListener("keydown", event => {
    if (!["Shift", "Control"].includes(event.key))
      heard.push([event.key, cell === document.activeElement, event.defaultPrevented]);
  });
}"""


@turn(0)
def test_a_notebook_hears_its_own_keys_and_no_others(opened: Opened) -> None:
    """The keys that run or leave the focused cell work from every control of a widget."""
    opened.unfold()
    opened.page.evaluate(IN_A_NOTEBOOK)
    controls = "button:visible, input:visible, select:visible, [tabindex='0']:visible"
    inner = one_of_each_kind(opened.widget.locator(controls))
    for control in chain([opened.widget.element_handle()], inner):
        for key in ("Shift+Enter", "Control+Enter", "Escape", "d", "ArrowDown"):
            if not control.is_visible():
                continue  # Escape has closed what it stood in
            control.focus()
            opened.page.keyboard.press(key)
            heard = opened.page.evaluate("heard.splice(0)")
            name = key.rpartition("+")[2]
            assert [(key, hasFocus) for key, hasFocus, _ in heard] == (
                [(name, True)] if name in ("Enter", "Escape") else []
            ), key
            assert name != "Enter" or not heard[0][2], (
                "JupyterLab ignores an event that was handled"
            )


# How everything in a widget looks, as far as a style sheet decides it and not the room there is.
LOOKS = """names => [...document.querySelectorAll(".mk-widget, .mk-widget *")].map(node => {
  if (node.parentNode.closest("svg")) return [];
  const style = getComputedStyle(node), values = names.map(name => style.getPropertyValue(name));
  return [`${node.tagName} ${node.getAttribute("class")}`, ...values];
}).filter(found => found.length)"""
LOOKED_AT = [
    "display", "margin-top", "margin-left", "padding-top", "padding-left", "border-top-width",
    "border-left-width", "border-top-left-radius", "border-top-color", "color", "background-color",
    "font-size", "font-weight", "line-height", "letter-spacing", "text-transform", "max-height",
]  # fmt: skip
SAME_ROOM = """
  body { padding: 24px 20px !important; box-sizing: content-box !important; }
  main { padding: 0 !important; display: block !important; box-sizing: content-box !important; }
"""
ADDED = """([before, after]) => {
  for (const [text, add] of [[before, "prepend"], [after, "append"]]) {
    const style = document.createElement("style");
    style.textContent = text;
    document.head[add](style);
  }
}"""


def looks(opened: Opened) -> list[list[str]]:
    found = []
    for width in (420, 1280):
        opened.page.set_viewport_size({"width": width, "height": 900})
        opened.drawn()
        found += opened.page.evaluate(LOOKS, LOOKED_AT)
    return found


@turn(5)
def test_other_style_sheets_of_a_page_change_nothing(opened: Opened) -> None:
    """Covers the style sheets of the site and of all widgets, which may load in any order."""
    alone = looks(opened)
    every = "".join({type(made(name)): made(name)._css for name in WIDGETS}.values())
    opened.page.evaluate(ADDED, [SITE.read_text(encoding="utf-8"), every])
    opened.page.add_style_tag(content=SAME_ROOM)
    together = looks(opened)
    assert [pair for pair in zip(alone, together, strict=True) if pair[0] != pair[1]] == []


@pytest.mark.slow
def test_without_a_browser_there_is_a_picture_and_text(widget: Any) -> None:
    bundle, _ = widget._repr_mimebundle_()
    assert bundle["image/svg+xml"].startswith("<svg ")
    assert f">{widget.invitation}</text>" in bundle["image/svg+xml"]
    assert bundle["text/plain"].startswith(repr(widget)) and repr(widget).endswith(")")
    assert "object at 0x" not in bundle["text/plain"]
