"""Charts the throughput of four client libraries, from a stored `bench clients`.

                          produce                        consume
                            1k      10k   100k              10k       100k    1M
      our broker    10 B    │        │     │  ─■           │          │       │ ─■
      not compressed        │        │ ─○  │               │          │  ─○   │
                            │        │     ├△              │          │       ├△
                            │        │     │    ─◇         │          │       │  ─◇

Each library has its own marker and lane, so none covers another. The marker shows the best round,
and its line starts at the median. The scale is logarithmic, so equal ratios span equal distances at
every record size.

    make bench ARGS="clients --json build/clients.json"
    python tools/drawings/libraries.py build/clients.json      measured/clients.json, reduced
    make figures                                               figures/clients.svg and its dark twin
"""

from __future__ import annotations

import json
import sys
from itertools import groupby
from operator import itemgetter
from pathlib import Path
from typing import Any

from bench.broker import APACHE, OURS
from bench.charts import MEASURED_VERSION, LogScale, store
from bench.clients import BROKERS, WAYS, in_words, size
from bench.drivers import LIBRARIES
from minikafka.viz.render.shapes import Picture

NAME = "clients"
COLOURS = {"produce": "write", "consume": "read"}
"""The colours of our own marker. The other markers differ by shape."""

LANE, ROW, BAND_GAP, SIGN = 8.5, 40, 16, 3.5
LABELS_WIDTH, PLOT_GAP = 168, 28
TOP = 120
"""Where the plots begin, below the title, the legend and the ticks."""


def cut(results: dict[str, Any]) -> dict[str, Any]:
    """Reduce the results of `bench clients` to the values that the chart needs."""
    rows = [
        {name: row[name] for name in ("broker", "codec", "way", "length")}
        | {"records_a_second": {name: rounded(r) for name, r in row["records_a_second"].items()}}
        for row in results["rows"]
    ]
    return {
        "plan": {"rounds": results["plan"]["rounds"]},
        "machine": {"cpus": results["machine"]["cpus"]},
        "rows": rows,
    }


def unique(table: dict[str, Any], column: str) -> list[Any]:
    """The distinct values of a column, in order."""
    return list(dict.fromkeys(row[column] for row in table["rows"]))


def rounded(rate: dict[str, Any]) -> dict[str, int]:
    return {kind: round(rate[kind]) for kind in ("best", "median")}


def chart(table: dict[str, Any], width: float) -> Picture:
    """The table as a picture: a band for each broker and codec, a row for each record size."""
    picture = Picture(width, label=describe(table))
    _head(picture, table)
    scales = {way: axis(table, way, *place) for way, place in plots(width).items()}
    lengths, y = unique(table, "length"), TOP
    for (broker, codec), rows in groupby(table["rows"], itemgetter("broker", "codec")):
        _names(picture, y, broker, codec, lengths)
        for scale in scales.values():
            _background(picture, scale, y, len(lengths))
        for row in rows:
            middle = y + ROW * (lengths.index(row["length"]) + 0.5)
            _row(picture, scales[row["way"]], middle, row)
        y += ROW * len(lengths) + BAND_GAP
    picture.height = y - BAND_GAP
    for way, scale in scales.items():
        _ticks(picture, scale, way)
    return picture


def plots(width: float) -> dict[str, tuple[float, float]]:
    """The left and right edges of the produce and consume plots."""
    wide = (width - LABELS_WIDTH - PLOT_GAP * (len(WAYS) - 1)) / len(WAYS)
    lefts = [LABELS_WIDTH + (wide + PLOT_GAP) * number for number in range(len(WAYS))]
    return {way: (left, left + wide) for way, left in zip(WAYS, lefts, strict=True)}


def axis(table: dict[str, Any], way: str, left: float, right: float) -> LogScale:
    """A scale with room for every marker."""
    every = [
        rate[kind]
        for row in table["rows"]
        if row["way"] == way
        for rate in row["records_a_second"].values()
        for kind in ("best", "median")
    ]
    return LogScale(min(every) / 1.2, max(every) * 1.2, left, right)


def _head(picture: Picture, table: dict[str, Any]) -> None:
    """Title, benchmark setup and legend."""
    picture.text(0, 15, "How many records per second does each library move?", size=17, bold=1)
    versions = {OURS: "our broker", APACHE: f"Apache Kafka {MEASURED_VERSION}"}
    brokers = " and ".join(versions[name] for name in unique(table, "broker"))
    setting = f"Python writes and reads one topic, acks=all; {brokers} in one run"
    picture.text(0, 38, f"{setting} on {table['machine']['cpus']} CPUs", "ink-2")
    x = 0.0
    for library in LIBRARIES:
        _sign(picture, library, x + SIGN, 60, "ink-2")
        picture.text(
            x + 16, 64, library, "ink" if library == OURS else "ink-2", bold=library == OURS
        )
        x += 16 + 7.2 * len(library) + 22
    picture.line(x, 60, x + 18, 60, stroke="ink-2", stroke_width=1.5)
    picture.text(
        x + 26, 64, f"from the median to the best of {table['plan']['rounds']} rounds", "ink-2"
    )


def _ticks(picture: Picture, scale: LogScale, way: str) -> None:
    """The name of a plot, and its powers of ten."""
    picture.text(scale.left, TOP - 30, f"{way}, records per second", "ink", bold=1)
    for tick in scale.ticks():
        if f"{tick:g}".startswith("1"):
            label = f"{tick / 1e6:g}M" if tick >= 1e6 else f"{tick / 1e3:g}k"
            picture.text(scale.x(tick), TOP - 9, label, "ink-3", 11, text_anchor="middle")


def _names(picture: Picture, y: float, broker: str, codec: str, lengths: list[int]) -> None:
    """Label a band and its record sizes."""
    picture.text(0, y + ROW / 2 + 4, BROKERS[broker], bold=1)
    picture.text(0, y + ROW / 2 + 20, in_words(codec), "ink-2")
    for number, length in enumerate(lengths):
        middle = y + ROW * (number + 0.5) + 4
        picture.text(LABELS_WIDTH - 14, middle, size(length), "ink-2", text_anchor="end")


def _background(picture: Picture, scale: LogScale, y: float, count: int) -> None:
    """Draw lines at 1, 2 and 5 times each power of ten, and shade every other row."""
    right = scale.x(scale.high)
    for number in range(0, count, 2):
        picture.rect(scale.left, y + ROW * number, right - scale.left, ROW, fill="raised")
    for tick in scale.ticks():
        picture.line(scale.x(tick), y, scale.x(tick), y + ROW * count, stroke="line")


def _row(picture: Picture, scale: LogScale, middle: float, row: dict[str, Any]) -> None:
    """Draw the four markers of a row."""
    for number, (library, rate) in enumerate(row["records_a_second"].items()):
        y = middle + LANE * (number - (len(LIBRARIES) - 1) / 2)
        colour = COLOURS[row["way"]] if library == OURS else "ink-2"
        best, median = scale.x(rate["best"]), scale.x(rate["median"])
        picture.line(median, y, best, y, stroke=colour, stroke_width=1.5)
        _sign(picture, library, best, y, colour)


def _sign(picture: Picture, library: str, x: float, y: float, colour: str) -> None:
    """Draw a library's marker. Ours is solid."""
    r = SIGN
    hollow: dict[str, float | str] = {"fill": "surface", "stroke": colour, "stroke_width": 1.5}
    match library:
        case "minikafka":
            picture.rect(x - r, y - r, 2 * r, 2 * r, fill=colour)
        case "kafka-python":
            picture.circle(x, y, r - 0.75, **hollow)
        case "aiokafka":
            picture.polygon([(x - r, y + r - 1), (x, y - r), (x + r, y + r - 1)], **hollow)
        case "confluent-kafka":
            picture.polygon([(x - r, y), (x, y - r), (x + r, y), (x, y + r)], **hollow)


def describe(table: dict[str, Any]) -> str:
    """The chart's text alternative, in thousands of records per second."""
    sentences = []
    for row in table["rows"]:
        rates = (f"{n} {r['best'] / 1000:.3g}" for n, r in row["records_a_second"].items())
        where = f"{BROKERS[row['broker']]}, {in_words(row['codec'])}, {size(row['length'])}"
        sentences.append(f"{row['way']}, {where}: {', '.join(rates)}")
    return f"Thousands of records per second, in the best round. {'; '.join(sentences)}"


if __name__ == "__main__":
    results = json.loads(Path(sys.argv[1]).read_text(encoding="utf-8"))
    print(store(NAME, cut(results)))
