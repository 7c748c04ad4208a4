"""A question, and below it the pictures and values that answer it.

course.css hides them until the reader answers or skips, so opening a card needs no kernel. A saved
notebook has the question as text, and the rest in a fold.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from html import escape
from typing import Any

from ipywidgets import HTML, DOMWidget, VBox

from minikafka.viz.course.widget import Question
from minikafka.viz.notebook import cells
from minikafka.viz.notebook.base import publish
from minikafka.viz.notebook.saved import image_of, saved_forms


class Card(VBox):  # type: ignore[misc]
    """`shown` has views, boxes of views, and any other values."""

    def __init__(self, question: Question, shown: Sequence[object]) -> None:
        self.question, self._shown = question, shown
        super().__init__([question, *map(_as_widget, shown)], _dom_classes=["mk-card"])
        cells.use(self)

    def __repr__(self) -> str:
        return f"Card({self.question.name})\n{self.question.text()}"

    def _repr_html_(self) -> str:
        question = self.question
        choices = "".join(f"<li>{_with_code(each)}</li>" for each in question.choices)
        paragraphs = filter(None, [*question.why.split("\n\n"), question.caption])
        lines = [
            f"<blockquote><p><b>Predict:</b> {_with_code(question.title)}</p><ul>{choices}</ul>",
            "<details><summary>The answer, and why</summary>",
            f"<p><b>The answer: {_with_code(question.actual)}.</b></p>",
            *(f"<p>{_with_code(each)}</p>" for each in paragraphs),
            *map(_saved, self._shown, self.children[1:], strict=False),
        ]
        return '<div class="mk-saved">' + "\n".join(lines) + "</details></blockquote></div>"

    def _ipython_display_(self) -> None:
        saved = {"text/plain": repr(self), "text/html": self._repr_html_()}
        publish(self._repr_mimebundle_() | saved, {})


def _as_widget(value: Any) -> Any:
    if isinstance(value, DOMWidget):
        return value
    html = getattr(value, "_repr_html_", str)() or _svg_of(value)
    html = html or f"<pre>{escape(str(value))}</pre>"
    return HTML(f'<div class="mk-value">{html}</div>')


def _saved(value: object, widget: Any) -> str:
    if not isinstance(widget, HTML):
        return str(saved_forms(widget, has_svg=False)["text/html"])
    if drawing := _svg_of(value):
        return image_of(drawing, str(value))
    return str(widget.value)


def _svg_of(value: object) -> str:
    return str(getattr(value, "_repr_svg_", str)() or "")


def _with_code(text: str) -> str:
    return re.sub("`(.*?)`", r"<code>\1</code>", escape(text, quote=False), flags=re.DOTALL)
