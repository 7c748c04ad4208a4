"""The shared frame: widgets fit a screen after "more", sections fold, and pictures turn dark."""

from __future__ import annotations

import re
from functools import cache
from pathlib import Path
from typing import Any

import pytest

pytest.importorskip("anywidget", reason="needs the lab extra")

from minikafka import Simulator, viz
from minikafka.viz.render import plots, theme
from tests.viz.conftest import told
from tests.viz.instruments.test_compaction import prices
from tests.viz.opened import Opened
from tests.viz.render.test_theme import GROUNDS

SCRIPTS = Path(__file__).parents[3] / "notebooks/src"
KINDS = ("SpaceTime", "WireExplorer")
CHAPTERS = sorted(
    path.name[:2]
    for path in SCRIPTS.glob("[0-9]*.py")
    if any(f"{kind}(" in path.read_text(encoding="utf-8") for kind in KINDS)
)
# A laptop (or a full HD projector at 150 %), a 1280 px projector at 150 %, and the projector size.
SCREENS = ((1280, "", 600), (853, "", 600), (1920, "projector", 600 * 1.45))
HEIGHT = """() => {
  const box = selector => document.querySelector(selector)?.getBoundingClientRect();
  const last = box(".mk-bar") ?? box(".mk-with-map .mk-counts") ?? box(".mk-now");
  return last.bottom - box(".mk-picture, .mk-bytes").top;
}"""


@cache
def widgets_of(chapter: str) -> list[Any]:
    """Run a chapter's script up to its last widget."""
    (script,) = SCRIPTS.glob(f"{chapter}_*.py")
    cells = re.split(r"(?m)^(?=# %%)", script.read_text(encoding="utf-8"))
    last = max(i for i, cell in enumerate(cells) if any(f"{kind}(" in cell for kind in KINDS))
    made: list[Any] = []
    names: dict[str, Any] = {}
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("MINIKAFKA_PROGRESS", "")
        patch.setattr("logging.disable", lambda level=0: None)
        patch.setattr("ipywidgets.Widget._widget_construction_callback", made.append)
        exec("".join(cells[: last + 1]), names)
    return [widget for widget in made if type(widget).__name__ in KINDS]


def assert_fits(opened: Opened) -> None:
    for width, size, limit in SCREENS:
        opened.page.evaluate("size => { document.documentElement.dataset.size = size; }", size)
        opened.page.set_viewport_size({"width": width, "height": 1200})  # so the bar does not stick
        opened.drawn()
        opened.drawn()
        title = opened.widget.get_attribute("aria-label")
        assert 150 < opened.page.evaluate(HEIGHT) <= limit, (title, width)
    opened.close()


@pytest.mark.sample(where=lambda chapter: chapter == "02")
@pytest.mark.parametrize("chapter", CHAPTERS)
def test_picture_and_play_bar_fit_a_screen(
    browser: Any, chapter: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    assert widgets_of(chapter)
    for widget in widgets_of(chapter):
        if isinstance(widget, viz.WireExplorer):
            widget.revealed = True
        assert_fits(Opened.of(browser, widget, tmp_path))


def test_the_play_bar_of_a_tall_picture_stays_in_the_window(browser: Any, tmp_path: Path) -> None:
    sim = Simulator(seed=7)
    sim.broker()
    for _ in range(14):
        sim.producer().send("orders", b"tea").result()
    opened = Opened.of(browser, viz.SpaceTime(sim), tmp_path)
    opened.page.set_viewport_size({"width": 1280, "height": 500})
    picture, bar = (opened.page.locator(name).bounding_box() for name in (".mk-picture", ".mk-bar"))
    assert bar["y"] + bar["height"] <= 501 < picture["height"]
    opened.close()


def test_high_contrast_shows_which_button_is_selected(browser: Any, tmp_path: Path) -> None:
    opened = Opened.of(browser, viz.Failover(), tmp_path, forced_colors="active")
    background = "node => getComputedStyle(node).backgroundColor"
    selected, other = (opened.page.get_by_role("radio", checked=it).first for it in (True, False))
    assert selected.evaluate(background) != other.evaluate(background)
    opened.close()


def test_legend_and_call_outs_fold(browser: Any, tmp_path: Path) -> None:
    opened = Opened.of(browser, viz.Compaction(prices(), "prices"), tmp_path)
    legend, discs = (opened.page.locator(name) for name in (".mk-legend", "circle[r='8.5']"))
    assert discs.count() and not legend.is_visible()
    opened.page.locator("summary", has_text="Legend").press("Space")
    assert legend.is_visible()
    assert opened.page.get_by_role("button", name="Play").count() == 1, "Space did not play"
    opened.page.locator("summary", has_text="Look for").click()
    discs.first.wait_for(state="detached")
    opened.close()


@pytest.mark.release
def test_still_pictures_and_charts_follow_the_theme(browser: Any) -> None:
    from plotly.graph_objects import Bar, Figure
    from plotly.offline import get_plotlyjs

    still = viz.LogStrip(told())._repr_mimebundle_()[0]["image/svg+xml"]
    page = browser.new_page()
    page.set_content(f"<style>{plots.css()}</style><main>{still}<p id=ours><p id=other></main>")
    page.add_script_tag(content=get_plotlyjs())
    for name, kind in (("ours", plots.Chart), ("other", Figure)):
        page.evaluate(f"Plotly.newPlot('{name}', {kind([Bar(y=[1])]).to_json()}).then(() => 0)")
    move = """host => {
      document.body.insertAdjacentHTML("beforeend", `<div class="${host}"></div>`);
      document.body.lastChild.append(document.querySelector("main"));
    }"""
    style = "([selector, name]) => getComputedStyle(document.querySelector(selector))[name]"
    for system in ("light", "dark"):
        page.emulate_media(color_scheme=system)
        for host, scheme in GROUNDS.items():
            page.evaluate(move, host)
            tokens = theme.DARK if (scheme or system) == "dark" else theme.LIGHT
            for selector, name, colour in [
                (".mk-still rect", "fill", tokens["surface"]),
                ("#ours .main-svg", "backgroundColor", tokens["surface"]),
                ("#ours .point path", "fill", tokens["write"]),
                ("#other .main-svg", "backgroundColor", "#FFFFFF"),
            ]:
                wanted = "rgb({}, {}, {})".format(*bytes.fromhex(colour[1:]))
                assert page.evaluate(style, [selector, name]) == wanted, (system, host, selector)
    page.close()
