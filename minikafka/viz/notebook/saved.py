"""What a notebook stores for a widget, and shows when it is opened without a kernel.

The HTML form keeps its letters readable in a narrow window: its image scrolls instead of shrinking,
and a view's sentence is text. It uses only the inline styles that JupyterLab allows in an untrusted
notebook. The SVG form is for hosts that show no HTML.
"""

from __future__ import annotations

import re
from base64 import b64encode
from html import escape
from typing import Any

from ipywidgets import Box, VBox

from minikafka.viz.notebook import boxes
from minikafka.viz.render.javascript import NoQuickJS
from minikafka.viz.render.static import themed, with_line_below

INVITATION = "Run this cell and the cells above it to play"
LEAST_SCALE = 0.92  # the smallest letters then have 10 px


def saved_forms(widget: Any, *, has_svg: bool = True) -> dict[str, Any]:
    """The picture and the text of a widget, or of a box with widgets, by MIME type."""
    invitations = {each.invitation for each in boxes.pictures_in(widget)}
    invitation = invitations.pop() if len(invitations) == 1 else INVITATION
    is_own_run = not getattr(widget, "is_built_in", True)  # its title may state a result
    try:
        html = _html_of(widget, boxes.WIDTH, has_title=is_own_run)
        html += f"<p><b>▶ {escape(invitation)}</b></p>" if invitation else ""
        forms = {"text/plain": boxes.text_of(widget)}
        if has_svg:
            drawing = boxes.with_titles([widget]) if is_own_run else boxes.svg_of(widget)
            drawing = with_line_below(drawing, invitation) if invitation else drawing
            forms["image/svg+xml"] = themed(drawing)
    except NoQuickJS as error:
        forms = {"text/plain": f"{widget!r}\n{invitation} ({error})."}
        html = f"<pre>{escape(forms['text/plain'])}</pre>"
    return forms | {"text/html": f'<div class="mk-saved tex2jax_ignore">{html}</div>'}


def image_of(drawing: str, description: str) -> str:
    """Unlike an SVG output, an image in HTML is shown in an untrusted notebook too."""
    source = f"data:image/svg+xml;base64,{b64encode(drawing.encode()).decode()}"
    width = re.search(r'<svg[^>]* width="(\d+)', drawing)
    least = f"min-width: {round(LEAST_SCALE * int(width[1]))}px" if width else ""
    image = f'<img alt="{escape(description)}" style="{least}" src="{source}">'
    return f'<div style="overflow-x: auto">{image}</div>'


def _html_of(widget: Any, width: int, *, has_title: bool) -> str:
    if isinstance(widget, Box):
        return _box_html(widget, width)
    drawing, lines = widget._saved_parts(width)
    title = f"<p><b>{escape(widget.title)}</b></p>" if has_title else ""
    image = image_of(themed(drawing), repr(widget) if lines else boxes.text_of(widget))
    return title + image + "".join(f"<p>{escape(line)}</p>" for line in lines)


def _box_html(box: Any, width: int) -> str:
    """The pictures of a row stand side by side if there is room, and otherwise in a column."""
    children = [each for each in box.children if boxes.pictures_in(each)]
    if isinstance(box, VBox):
        return "".join(_html_of(each, width, has_title=True) for each in children)
    width = max(boxes.NARROWEST, width // len(children))
    style = f"display: inline-block; vertical-align: top; max-width: 100%; width: {width}px"
    columns = (_html_of(each, width, has_title=True) for each in children)
    return "".join(f'<div style="{style}">{each}</div>' for each in columns)
