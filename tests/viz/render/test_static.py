"""Static pictures: golden ones, and nothing in them that a sanitizer would strip."""

from __future__ import annotations

import os
import xml.etree.ElementTree as ElementTree
from pathlib import Path

import pytest

pytest.importorskip("anywidget", reason="needs the lab extra")

from minikafka.trace import Trace
from minikafka.viz import LogStrip
from minikafka.viz.render.static import still_svg
from minikafka.viz.render.theme import DARK, LIGHT
from tests.viz.javascript import evaluated

GOLDEN = Path(__file__).parent / "golden"
SVG = "{http://www.w3.org/2000/svg}"
ALLOWED = {"svg", "title", "rect", "line", "circle", "path", "text"}
REFUSED = {"style", "class", "id", "clip-path", "mask", "filter", "href", "marker-end"}


@pytest.fixture(scope="module")
def strip(trace: Trace) -> LogStrip:
    return LogStrip(trace)


def test_golden(strip: LogStrip) -> None:
    """MINIKAFKA_REWRITE=1 redraws the picture. Review it before you commit."""
    path, svg = GOLDEN / "log_strip.svg", strip.svg()
    if os.environ.get("MINIKAFKA_REWRITE") == "1":
        path.write_text(svg, encoding="utf-8")
    assert svg == path.read_text(encoding="utf-8")


@pytest.mark.slow
def test_only_what_sanitizers_let_through(strip: LogStrip) -> None:
    count = evaluated(strip.files, "({ state }) => filmOf(state).steps.length", state=strip._shown)
    for step in range(0, count - 1, 3):
        svg = still_svg(strip.files, position=step + 0.5, **strip._shown)
        for element in ElementTree.fromstring(svg).iter():
            assert element.tag.removeprefix(SVG) in ALLOWED
            assert not REFUSED & set(element.attrib)
            for value in element.attrib.values():
                assert "url(" not in value
                assert "var(" not in value


def test_an_opaque_ground_sizes_and_the_picture_in_words(strip: LogStrip) -> None:
    root = ElementTree.fromstring(strip.svg(720))
    assert (root.get("width"), root.get("role")) == ("720", "img")
    assert root.get("viewBox", "").endswith(f"720 {root.get('height')}")
    title, ground = root[0], root[1]
    assert title.text == strip.summary
    assert (ground.get("fill"), ground.get("width")) == (LIGHT["surface"], "720")


def test_dark(strip: LogStrip) -> None:
    svg = still_svg(strip.files, tokens=DARK, **strip._shown)
    assert DARK["surface"] in svg
    assert LIGHT["lost"] in strip.svg() and LIGHT["lost"] not in svg
