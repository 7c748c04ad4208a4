"""Contestants take turns, so that a slow minute of the machine harms all of them alike."""

from __future__ import annotations

from collections.abc import Collection, Iterator


def in_turn[T](rounds: int, contestants: Collection[T]) -> Iterator[tuple[int, T]]:
    """Each contestant in each numbered round. The order alternates, so none is always first."""
    for number in range(rounds):
        for each in contestants if number % 2 == 0 else reversed([*contestants]):
            yield number, each
