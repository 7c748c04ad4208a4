"""The chart of the first example in docs/experiments.md.

Plotly needs a browser to write SVG, so this runs the example, and draws the curve of its figure.
"""

from __future__ import annotations

import re
from pathlib import Path
from typing import Any

from drawings.readme import view_of
from minikafka.viz.render.shapes import Picture

PAGE = Path(__file__).parents[2] / "docs/experiments.md"
HEIGHT, LEFT, TOP, BOTTOM = 250, 30, 30, 210
X_TICKS, Y_TICKS = range(0, 2_501, 500), range(0, 31, 10)


def chart(width: float) -> Picture:
    code, *_ = re.findall(r"(?s)```python\n(.*?)\n```", PAGE.read_text(encoding="utf-8"))
    figure: Any = view_of(code)
    (curve,) = figure.data
    picture = Picture(width, HEIGHT, figure.layout.title.text)

    def place(requests: float, latency_ms: float) -> tuple[float, float]:
        assert requests <= X_TICKS[-1] and latency_ms <= Y_TICKS[-1], "add a tick"
        x = LEFT + (width - 2 * LEFT) * requests / X_TICKS[-1]
        return x, BOTTOM - (BOTTOM - TOP) * latency_ms / Y_TICKS[-1]

    for tick in Y_TICKS:
        x, y = place(0, tick)
        picture.line(x, y, *place(X_TICKS[-1], tick), stroke="line")
        picture.text(x - 8, y + 4, str(tick), "ink-3", text_anchor="end")
    for tick in X_TICKS:
        picture.text(place(tick, 0)[0], BOTTOM + 18, f"{tick:,}", "ink-3", text_anchor="middle")
    picture.text(0, 12, figure.layout.yaxis.title.text, "ink-2")
    x_title = figure.layout.xaxis.title.text
    picture.text(width / 2, HEIGHT - 2, x_title, "ink-2", text_anchor="middle")
    points = [*map(place, curve.x, curve.y, strict=False)]
    picture.polyline(points, stroke="write", stroke_width=2)
    for (x, y), linger_ms in zip(points, curve.text, strict=True):
        picture.circle(x, y, 4, fill="write")
        picture.text(x + 8, y - 8, f"linger.ms={linger_ms}")
    return picture
