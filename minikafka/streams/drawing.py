"""Draws a topology as SVG: a frame for each sub-topology, in which records flow to the right."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from html import escape
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from minikafka.streams.topology import Node

LETTER, HEIGHT, ROW, GAP, MARGIN = 7, 40, 52, 22, 14
INK, EDGE = "#16181d", "#7d838f"


def _labels(node: Node) -> tuple[str, str]:
    if topic := node.reads or node.writes:
        return topic.name, "internal topic" if topic.is_internal else "topic"
    count = len(node.stores)
    return node.name, "" if not count else "with a store" if count == 1 else f"with {count} stores"


def _text(x: float, y: float, words: str, more: str = 'text-anchor="middle"') -> str:
    return f'<text x="{x}" y="{y}" {more}>{escape(words)}</text>'


def _part(nodes: Sequence[Node], top: int) -> tuple[list[str], int, int]:
    """The shapes of one sub-topology, and where they end on the right and at the bottom."""
    columns: dict[Node, int] = {}
    widths: Counter[int] = Counter()
    for node in nodes:
        columns[node] = max((columns[parent] + 1 for parent in node.parents), default=0)
    for node in reversed(nodes):  # move each node next to its children, so that arrows are short
        children = [columns[child] - 1 for child in nodes if node in child.parents]
        columns[node] = column = min(children, default=columns[node])
        widths[column] = max(widths[column], LETTER * max(map(len, _labels(node))) + 16)
    shapes, used = [], Counter[int]()
    boxes: dict[Node, tuple[int, int, int]] = {}
    for node, column in columns.items():
        x = 2 * MARGIN + sum(widths[before] + GAP for before in range(column))
        y, width = top + ROW * used[column], widths[column]
        used[column] += 1
        boxes[node] = x, y, width
        for left, above, its_width in (boxes[parent] for parent in node.parents):
            start, end = f"{left + its_width} {above + HEIGHT // 2}", y + HEIGHT // 2
            line = f"M{start}H{x - GAP + 8}V{end}H{x}m-6 -4l6 4l-6 4"
            shapes.append(f'<path d="{line}" fill="none" stroke="{EDGE}" stroke-width="1.3"/>')
        is_topic, (name, kind) = node.reads or node.writes, _labels(node)
        look = 'rx="2" fill="#e6e8ec"' if is_topic else 'rx="12" fill="#ffffff"'
        stroke = f'stroke="{INK}" stroke-width="2"' if node.stores else f'stroke="{EDGE}"'
        shapes.append(f'<rect x="{x}" y="{y}" width="{width}" height="{HEIGHT}" {look} {stroke}/>')
        shapes.append(_text(x + width / 2, y + (17 if kind else 24), name))
        shapes.append(_text(x + width / 2, y + 32, kind, 'text-anchor="middle" fill="#4a4f59"'))
    shapes.sort(key=lambda shape: not shape.startswith("<path"))  # arrows go behind the boxes
    return shapes, max(x + width for x, _, width in boxes.values()), top + ROW * max(used.values())


def svg(parts: Sequence[Sequence[Node]], description: str) -> str:
    shapes, width, top = [], 0, MARGIN
    for number, nodes in enumerate(parts):
        inner, right, bottom = _part(nodes, top + 30)
        size = f'width="{right}" height="{bottom - top}"'
        shapes.append(f'<rect x="{MARGIN}" y="{top}" {size} rx="6" fill="#f3f3f0"/>')
        shapes += [
            _text(2 * MARGIN, top + 20, f"sub-topology {number}", 'font-weight="640"'),
            *inner,
        ]
        width, top = max(width, right + 2 * MARGIN), bottom + MARGIN
    return (
        f'<svg xmlns="http://www.w3.org/2000/svg" width="{width}" height="{top}" '
        f'viewBox="0 0 {width} {top}" role="img" font-family="sans-serif" font-size="12" '
        f'fill="{INK}">'
        f'<title>{escape(description)}</title><rect width="{width}" height="{top}" fill="#ffffff"/>'
        f"{''.join(shapes)}</svg>"
    )
