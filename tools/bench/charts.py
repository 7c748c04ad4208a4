"""Helpers for charts of measurements: a logarithmic axis and the stored tables.

    ├────┼────┼────────┼────┼────┼────────┤      equal ratios span equal distances
    1    2    5       10   20   50      100

The tables in measured/ hold only the values that are drawn. `make figures` and the chapters draw
them without measuring again, and a test compares the results.
"""

from __future__ import annotations

import json
from math import floor, log, log10
from pathlib import Path
from typing import Any

FOLDER = Path(__file__).with_name("measured")
MEASURED_VERSION = "4.3.1"
"""The version of Apache Kafka in the stored tables. Change it when you measure them again."""


def stored(name: str) -> dict[str, Any]:
    """Load the table with this name."""
    table: dict[str, Any] = json.loads((FOLDER / f"{name}.json").read_text(encoding="utf-8"))
    return table


def store(name: str, table: dict[str, Any]) -> Path:
    path = FOLDER / f"{name}.json"
    path.write_text(json.dumps(table, indent=1) + "\n", encoding="utf-8")
    return path


class LogScale:
    """An axis from `low` at `left` to `high` at `right`, in pixels."""

    def __init__(self, low: float, high: float, left: float, right: float) -> None:
        self.low, self.high, self.left = low, high, left
        self.per_log = (right - left) / log(high / low)

    def x(self, value: float) -> float:
        return self.left + self.per_log * log(value / self.low)

    def ticks(self) -> list[float]:
        """The ticks at 1, 2 and 5 times each power of ten on the axis."""
        powers = range(floor(log10(self.low)), floor(log10(self.high)) + 1)
        every = (float(f"{first}e{power}") for power in powers for first in (1, 2, 5))
        return [tick for tick in every if self.low <= tick <= self.high]
