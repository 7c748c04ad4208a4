"""The opening of a chapter: a widget that works before any cell has run.

Its cell has the tag "opening".

    a code host           runs no scripts, so it shows the still picture
    the website           shows the widget above its code (tools/pages/page.py)
    the reader's copy     has a recording of the widget, until the cell runs (notebook_copies.py)

A Markdown cell with that tag may have an animated picture, which only a code host shows.
A recording is made when the chapter is copied, so the repository does not have to store it.
"""

from __future__ import annotations

import re
from functools import cache
from typing import Any

Cell = dict[str, Any]

_PICTURE = re.compile(r"\s*!\[[^]]*\]\([^)]*\)")


def is_opening(cell: Cell) -> bool:
    return "opening" in cell["metadata"].get("tags", ())


def without_animation(cell: Cell) -> str:
    """The source of a cell, without the animated picture of an opening."""
    source = "".join(cell["source"])
    return _PICTURE.sub("", source) if is_opening(cell) else source


def add_recording(cells: list[Cell]) -> None:
    """Run the opening's code, if there is one, and add its widget to the stored output."""
    for cell in cells:
        if is_opening(cell) and cell["cell_type"] == "code":
            cell["outputs"][-1]["data"]["text/html"] = _record("".join(cell["source"]))


@cache
def _record(code: str) -> str:
    """The last line of `code` is the widget."""
    from minikafka.viz.render.page import recording

    statements, _, expression = code.rpartition("\n")
    variables: dict[str, Any] = {}
    exec(statements, variables)
    return recording(eval(expression, variables))
