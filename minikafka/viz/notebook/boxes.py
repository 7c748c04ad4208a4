"""The still picture of widgets in a box of ipywidgets, such as two views in an `HBox`."""

from __future__ import annotations

import re
from typing import Any

from ipywidgets import Box, VBox

from minikafka.viz.render.shapes import Picture
from minikafka.viz.render.static import MARGIN, document, element
from minikafka.viz.render.theme import LIGHT

WIDTH = 720
NARROWEST = 420
TITLE_PX = 20
NO_STILL = "mk-no-still"
"""The class of a box that its saved picture does not match (one_of_two.css)."""


def pictures_in(widget: Any) -> list[Any]:
    """The widgets that have a still picture, in a box and in its boxes."""
    if isinstance(widget, Box):
        return [each for child in widget.children for each in pictures_in(child)]
    return [widget] if getattr(widget, "_has_still", False) else []


def hide_still_on_change(widget: Any) -> None:
    """An outdated still picture must not return while the new children of a box load."""
    if isinstance(widget, Box):
        widget.observe(lambda _: widget.add_class(NO_STILL), "children")
        for child in widget.children:
            hide_still_on_change(child)


def text_of(widget: Any) -> str:
    return "\n".join(f"{each!r}\n{each.text()}".rstrip() for each in pictures_in(widget))


def svg_of(widget: Any, width: int = WIDTH) -> str:
    """A widget's picture, or those of a box with their titles, in a row or a column."""
    if not isinstance(widget, Box):
        return str(widget.svg(width))
    children = [each for each in widget.children if pictures_in(each)]
    return with_titles(children, width, is_row=not isinstance(widget, VBox))


def with_titles(children: list[Any], width: int = WIDTH, *, is_row: bool = False) -> str:
    whole = Picture(0, 0, "\n".join(map(text_of, children)))
    groups = []
    x = y = 0.0
    for child in children:
        drawing = svg_of(child, max(NARROWEST, width // len(children)) if is_row else width)
        found = re.search(r'width="(\S+)" height="(\S+)".*?</title>(.*)</svg>', drawing, re.DOTALL)
        assert found is not None, "not written by `document`"
        whole.text(x, y + 8, getattr(child, "title", ""), bold=1)
        groups.append(f'<g transform="translate({x} {y + TITLE_PX})">{found[3]}</g>')
        right = x + float(found[1])
        bottom = y + float(found[2]) + TITLE_PX
        whole.width = max(whole.width, right - 2 * MARGIN)
        whole.height = max(whole.height, bottom - 2 * MARGIN)
        x, y = (right, y) if is_row else (x, bottom)
    return document(whole, [*groups, *(element(each, LIGHT) for each in whole.shapes)], LIGHT)
