"""The picture of a run in chapter 15: a row for each order, from its arrival to its bill."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from math import ceil
from typing import NamedTuple

from minikafka.viz.render.shapes import Picture

LEFT, RIGHT, WIDTH, TITLE, ROW = 50, 570, 700, 30, 13  # in pixels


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


Scale = Callable[[float], float]
"""Gives the x of a time."""


def picture_of(
    label: str, title: str, orders: Sequence[Order], troubles: Sequence[Trouble]
) -> Picture:
    times = [time for it in orders for time in (it.sent, it.until or it.sent, *it.receipts)]
    first = int(min(times))
    last = ceil(max(times + [it.until for it in troubles]))

    def x_of(time: float) -> float:
        return LEFT + (RIGHT - LEFT) * (max(time, first) - first) / (last - first)

    rows = _labels_of(troubles, x_of)
    top = TITLE + ROW * len(rows)
    bottom = top + ROW * len(orders)
    picture = Picture(WIDTH, bottom + 38, label)
    picture.text(0, 12, title, size=13, bold=1)
    for since, until, _ in sorted(troubles):
        _draw_trouble(picture, x_of(since), x_of(until), top - 6, bottom)
    for row, labels in enumerate(rows):
        for x, words in labels:
            picture.text(x - 3, top - 10 - ROW * row, words, "lost-text")
    picture.line(LEFT, bottom + 2, RIGHT, bottom + 2, stroke="edge")
    for second in range(first, last + 1, ceil((last - first) / 8)):
        picture.text(x_of(second), bottom + 16, f"{second} s", "ink-3", 11, text_anchor="middle")
    for row, order in enumerate(orders):
        _draw_order(picture, order, x_of, y=top + ROW * (row + 0.5))
    _draw_legend(picture, bottom + 31, has_receipts=any(it.receipts for it in orders))
    return picture


def _labels_of(troubles: Sequence[Trouble], x_of: Scale) -> list[list[tuple[float, str]]]:
    """Rows of labels, from the lowest up. Close faults with the same words share a label."""
    rows: list[list[tuple[float, str]]] = [[], []]
    for since, until, words in sorted(troubles):
        x = x_of(since)
        row = 1 if until > since else 0  # an outage leaves the lowest row to the kills in it
        while (other := _label_at(x, rows[row])) and other != words:
            row += 1
            if row == len(rows):
                rows.append([])
        if other is None:
            rows[row].append((x, words))
    return rows


def _label_at(x: float, row: list[tuple[float, str]]) -> str | None:
    for left, words in row:
        if x < left + 7 * len(words):
            return words
    return None


def _draw_trouble(picture: Picture, left: float, right: float, top: int, bottom: int) -> None:
    picture.rect(left, top, right - left, bottom - top, fill="lost-soft")
    picture.line(left, top, left, bottom, stroke="lost", stroke_width=1.5)


def _draw_order(picture: Picture, order: Order, x_of: Scale, y: float) -> None:
    start = x_of(order.sent)
    end = RIGHT if order.until is None else x_of(order.until)
    picture.text(0, y + 4, order.name, size=11, bold=bool(order.trouble))
    picture.line(start, y, end, y, stroke="edge", stroke_width=2)
    _draw_send(picture, start, y)
    for time in order.bills:
        _draw_bill(picture, x_of(time), y)
    for time in order.receipts:
        _draw_receipt(picture, x_of(time), y)
    x = max([end, *map(x_of, order.receipts)]) + 14
    if order.trouble:
        picture.text(x, y + 4, order.trouble, "lost-text", 11, bold=1)
    else:
        picture.text(x, y + 4, order.note, "ink", 11)


def _draw_legend(picture: Picture, y: float, has_receipts: bool) -> None:
    _draw_send(picture, LEFT, y)
    picture.line(LEFT + 150, y, LEFT + 170, y, stroke="edge", stroke_width=2)
    _draw_bill(picture, LEFT + 250, y)
    for x, words in (8, "the order is sent"), (176, "it waits"), (260, "a bill is written"):
        picture.text(LEFT + x, y + 4, words, "ink-2")
    if has_receipts:
        _draw_receipt(picture, LEFT + 380, y)
        picture.text(LEFT + 392, y + 4, "a receipt is sent", "ink-2")


def _draw_send(picture: Picture, x: float, y: float) -> None:
    picture.line(x, y - 4, x, y + 4, stroke="write", stroke_width=2)


def _draw_bill(picture: Picture, x: float, y: float) -> None:
    picture.circle(x, y, 3.5, fill="commit")


def _draw_receipt(picture: Picture, x: float, y: float) -> None:
    picture.rect(x - 5, y - 5, 10, 10, fill="none", stroke="ink")
