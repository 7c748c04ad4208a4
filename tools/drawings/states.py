"""A state machine as a picture, drawn from its table of transitions.

        ┌────────────────(3)────────────────┐
        │                                   ▼
      Empty ──(1)─► Preparing ──(2)─►  …   Dead       (1)  a member joins
        ▲               │                             (2)  all members have joined
        └──────(4)──────┘                             …

States are drawn in a row in the order of their Enum. An arrow to the next state is straight. One
that skips states passes above the row, and one that goes back passes below. Its number refers to
its reason in the list below the picture.
"""

from __future__ import annotations

from collections.abc import Mapping
from enum import Enum

from minikafka.viz.render.shapes import Picture

BOX_HEIGHT, LEVEL = 34, 24
LETTER = 6.4
"""The width of one character in a state name."""

LINE = 19
"""The line height of the list."""


def state_diagram[S: Enum](
    transitions: Mapping[tuple[S, S], str], width: float, label: str
) -> Picture:
    """Draw these transitions, each with its reason. `label` says what the picture shows."""
    states = list(type(next(iter(transitions))[0]))
    order = {state: place for place, state in enumerate(states)}
    edges = [(order[source], order[target]) for source, target in transitions]
    above = _levels([edge for edge in edges if edge[1] > edge[0] + 1])
    below = _levels([edge for edge in edges if edge[1] < edge[0]])
    widths = [len(state.value) * LETTER + 16 for state in states]
    gap = (width - sum(widths)) / (len(states) - 1)
    lefts = [sum(widths[:place]) + place * gap for place in range(len(states))]

    picture = Picture(width, label=label)
    top = 14 + LEVEL * len(set(above.values()))
    bottom = top + BOX_HEIGHT
    for state, left, box_width in zip(states, lefts, widths, strict=True):
        picture.rect(left, top, box_width, BOX_HEIGHT, rx=17, fill="rule-soft", stroke="rule")
        middle = left + box_width / 2
        picture.text(middle, top + 21, state.value, "rule-text", 12, text_anchor="middle")
    for number, edge in enumerate(edges, 1):
        if edge in above or edge in below:
            is_above = edge in above
            level = above[edge] if is_above else below[edge]
            side, away = (top, -LEVEL) if is_above else (bottom, LEVEL)
            turn = side + away * level
            start, end = (
                lefts[place] + widths[place] * _port(edge, place, edges) for place in edge
            )
            picture.line(start, side, start, turn, stroke="ink-3")
            picture.line(start, turn, end, turn, stroke="ink-3")
            picture.line(end, turn, end, side, stroke="ink-3")
            _head(picture, end, side, 0, 1 if is_above else -1)
            # Other edges cross above and below the states, so the number is placed in a gap.
            _badge(picture, lefts[max(edge)] - gap / 2, turn, number)
        else:
            start, end = lefts[edge[0]] + widths[edge[0]], lefts[edge[1]]
            picture.line(start, top + BOX_HEIGHT / 2, end, top + BOX_HEIGHT / 2, stroke="ink-3")
            _head(picture, end, top + BOX_HEIGHT / 2, 1, 0)
            _badge(picture, (start + end) / 2 - 3, top + BOX_HEIGHT / 2, number)
    y = bottom + LEVEL * len(set(below.values())) + 36
    for number, ((source, target), reason) in enumerate(transitions.items(), 1):
        _badge(picture, 9, y - 4, number)
        picture.text(26, y, f"{source.value} → {target.value}")
        picture.text(340, y, reason, "ink-2")
        y += LINE
    picture.height = y - LINE + 6
    return picture


def _levels(edges: list[tuple[int, int]]) -> dict[tuple[int, int], int]:
    """The distance of each edge from the row. Longer edges pass outside shorter ones."""
    levels: dict[tuple[int, int], int] = {}
    for edge in sorted(edges, key=lambda edge: (abs(edge[1] - edge[0]), edge)):
        taken = {
            level
            for other, level in levels.items()
            if min(other) < max(edge) and min(edge) < max(other)
        }
        levels[edge] = next(level for level in range(1, len(edges) + 1) if level not in taken)
    return levels


def _port(edge: tuple[int, int], place: int, edges: list[tuple[int, int]]) -> float:
    """Where an edge meets its state, from 0 (left) to 1 (right), so that edges do not overlap."""

    def is_above(each: tuple[int, int]) -> bool:
        return each[1] > each[0] + 1

    beside = [
        each
        for each in edges
        if place in each and each[1] != each[0] + 1 and is_above(each) == is_above(edge)
    ]
    # Left edges from short to long, then right edges from long to short. This avoids crossings.
    beside.sort(key=lambda each: (max(each) > place, -max(each), -min(each)))
    return (beside.index(edge) + 1) / (len(beside) + 1)


def _head(picture: Picture, x: float, y: float, right: int, down: int) -> None:
    """An arrowhead with its tip at (x, y)."""
    back_x, back_y = x - 7 * right, y - 7 * down
    corners = [
        (x, y),
        (back_x - 4 * down, back_y - 4 * right),
        (back_x + 4 * down, back_y + 4 * right),
    ]
    picture.polygon(corners, fill="ink-3")


def _badge(picture: Picture, x: float, y: float, number: int) -> None:
    picture.circle(x, y, 8, fill="surface", stroke="ink-3")
    picture.text(x, y + 4, str(number), "ink", 11, text_anchor="middle")
