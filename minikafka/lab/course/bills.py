"""The picture of a run in chapter 15: a row for each order, from its arrival to its bill."""

from __future__ import annotations

from collections.abc import Sequence
from math import ceil
from typing import NamedTuple

from minikafka.viz.shapes import Picture

LEFT, RIGHT, WIDTH, TOP, ROW = 50, 570, 700, 56, 13  # in pixels


class Order(NamedTuple):
    """The times are in seconds. `trouble` says what is wrong with its bills, if anything is."""

    name: str
    sent: float
    until: float | None  # None if it still waits
    bills: list[float]
    receipts: list[float]
    note: str
    trouble: str


class Trouble(NamedTuple):
    """A fault of the service or its database. A kill or a crash has no length."""

    since: float
    until: float
    words: str


def picture_of(
    label: str, title: str, orders: Sequence[Order], troubles: Sequence[Trouble]
) -> Picture:
    times = [time for it in orders for time in (it.sent, it.until or it.sent, *it.receipts)]
    first, last = int(min(times)), ceil(max(times + [it.until for it in troubles]))
    bottom = TOP + ROW * len(orders)
    picture = Picture(WIDTH, bottom + 38, label)

    def x_of(time: float) -> float:
        return LEFT + (RIGHT - LEFT) * (max(time, first) - first) / (last - first)

    picture.text(0, 12, title, size=13, bold=1)
    free = 0.0
    for since, until, words in sorted(troubles):
        x = x_of(since)
        picture.rect(x, TOP - 6, x_of(until) - x, bottom - TOP + 6, fill="lost-soft")
        picture.line(x, TOP - 6, x, bottom, stroke="lost", stroke_width=1.5)
        if until > since:  # it has a row of its own, so that a kill keeps its label
            picture.text(x - 3, TOP - 23, words, "lost-text")
        elif x >= free:
            picture.text(x - 3, TOP - 10, words, "lost-text")
            free = x + 7 * len(words)
    picture.line(LEFT, bottom + 2, RIGHT, bottom + 2, stroke="edge")
    for second in range(first, last + 1, ceil((last - first) / 8)):
        picture.text(x_of(second), bottom + 16, f"{second} s", "ink-3", 11, text_anchor="middle")
    for row, order in enumerate(orders):
        y, start = TOP + ROW * (row + 0.5), x_of(order.sent)
        picture.text(0, y + 4, order.name, size=11, bold=bool(order.trouble))
        end = RIGHT if order.until is None else x_of(order.until)
        picture.line(start, y, end, y, stroke="edge", stroke_width=2)
        picture.line(start, y - 4, start, y + 4, stroke="write", stroke_width=2)
        for time in order.bills:
            picture.circle(x_of(time), y, 3.5, fill="commit")
        for time in order.receipts:
            _draw_receipt(picture, x_of(time), y)
        x = max([end, *map(x_of, order.receipts)]) + 14
        if order.trouble:
            picture.text(x, y + 4, order.trouble, "lost-text", 11, bold=1)
        else:
            picture.text(x, y + 4, order.note, "ink", 11)
    y = bottom + 31
    picture.line(LEFT, y - 4, LEFT, y + 4, stroke="write", stroke_width=2)
    picture.line(LEFT + 150, y, LEFT + 170, y, stroke="edge", stroke_width=2)
    picture.circle(LEFT + 250, y, 3.5, fill="commit")
    for x, words in (8, "the order is sent"), (176, "it waits"), (260, "a bill is written"):
        picture.text(LEFT + x, y + 4, words, "ink-2")
    if any(order.receipts for order in orders):
        _draw_receipt(picture, LEFT + 380, y)
        picture.text(LEFT + 392, y + 4, "a receipt is sent", "ink-2")
    return picture


def _draw_receipt(picture: Picture, x: float, y: float) -> None:
    picture.rect(x - 5, y - 5, 10, 10, fill="none", stroke="ink")
