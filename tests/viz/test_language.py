"""The visual language page matches what the code draws: tokens, symbols and characters."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

pytest.importorskip("quickjs", reason="needs the lab extra")

from drawings import language

from minikafka.viz.render import theme
from minikafka.viz.render.linker import KIT

from .widths import text_width

PAGE = Path(theme.__file__).parent.with_name("LANGUAGE.md").read_text(encoding="utf-8")


def test_its_tokens_are_those_of_the_theme() -> None:
    found = re.findall(r"^\| `([a-z0-9-]+)` \| `(#\w+)` \| `(#\w+)` \|", PAGE, re.MULTILINE)
    assert {name: light for name, light, _ in found} == theme.LIGHT
    assert {name: dark for name, _, dark in found} == theme.DARK


def test_every_sign_is_drawn_in_the_picture() -> None:
    """language.js uses everything in glyphs.js, so the page shows the whole language."""
    glyphs = (KIT / "glyphs.js").read_text(encoding="utf-8")
    figure = language.SOURCE.read_text(encoding="utf-8")
    signs = set(re.findall(r"^(?:export )?function (\w+)\(p,", glyphs, re.MULTILINE)) - {"callOuts"}
    drawn = signs - {"arrowHead", "heartbeat"}  # these are parts of a line and of a broker
    assert {sign for sign in drawn if f"{sign}(p" not in figure} == set()


@pytest.mark.parametrize("width", [420, 690, 832, 1130])
def test_no_words_leave_their_cell(width: int) -> None:
    picture = language.picture(width)
    rects = [shape.attributes for shape in picture.shapes if shape.tag == "rect"]
    cells = [rect for rect in rects if float(rect["height"]) > 100]
    inside = {float(cell["x"]) + float(cell["width"]) for cell in cells}
    for shape in picture.shapes:
        if shape.tag != "text" or "text-anchor" in shape.attributes:
            continue
        x, y = float(shape.attributes["x"]), float(shape.attributes["y"])
        right = min(edge for edge in inside if edge > x)
        bold = "font-weight" in shape.attributes
        assert x + text_width(shape.text, float(shape.attributes["font-size"]), bold) <= right
        top = max(float(cell["y"]) for cell in cells if float(cell["y"]) < y)
        assert y < top + 124, shape.text
