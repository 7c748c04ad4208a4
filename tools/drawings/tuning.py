"""Charts how settings tuned in the simulator perform on real brokers, from a stored benchmark.

  requests per second             │limit
             ○╌■ 4 ms           │            ○ predicted   ■ measured    ◉ chosen
                    ○╌■ 5 ms ◉  │
                              ○╌┼■ 7 ms      lower is better; right of the line is over the limit
        └──────── median, ms ───┴────

make bench ARGS="tuning --json build/tuning.json"
python tools/drawings/tuning.py build/tuning.json      measured/tuning.json, reduced
make figures                                           figures/tuning.svg and its dark twin
"""

from __future__ import annotations

import json
import sys
from pathlib import Path
from typing import Any

from bench.charts import LogScale, store
from bench.trade_chart import NAMES, measured_mark, predicted_mark
from bench.tuning import DEFAULTS, GOALS, MEASURES
from minikafka.viz.render.shapes import Picture

NAME = "tuning"
TOP, ROW, HEAD, FOOT = 74, 276, 62, 48
LEFT, RIGHT = 44, 18
KINDS = "predicted", "measured"
VERDICTS = {True: "confirmed", False: "not confirmed"}


def cut(results: dict[str, Any]) -> dict[str, Any]:
    """Reduce the results of `bench tuning` to the values that the chart needs."""

    def figures(given: dict[str, float]) -> dict[str, float]:
        return {measure: float(f"{given[measure]:.4g}") for measure in MEASURES}

    brokers = {
        name: [
            goal
            | {
                "rows": [
                    {name: row[name] for name in ("batch_size", "linger_ms")}
                    | {kind: figures(row[kind]) for kind in KINDS}
                    for row in goal["rows"]
                ]
            }
            for goal in goals
        ]
        for name, goals in results["brokers"].items()
    }
    machine = {"cpus": results["machine"]["cpus"]}
    return {"plan": results["plan"], "machine": machine, "brokers": brokers}


def chart(table: dict[str, Any], width: float) -> Picture:
    """The table as a picture: a row of plots for each broker, a plot for each goal."""
    brokers = table["brokers"]
    picture = Picture(width, TOP + ROW * len(brokers), in_words(table))
    picture.text(0, 15, "Do settings tuned in the simulator work on real brokers?", size=17, bold=1)
    rounds, cpus = table["plan"]["rounds"], table["machine"]["cpus"]
    setting = (
        "the best batch.size and linger.ms that the simulator finds, its neighbours, and Kafka’s"
    )
    picture.text(0, 36, f"{setting} defaults; {cpus} CPUs", "ink-2")
    measured_mark(picture, 6, 54)
    picture.text(18, 58, f"measured, median of {rounds} rounds", "ink-2")
    predicted_mark(picture, 232, 54)
    picture.text(244, 58, "predicted", "ink-2")
    _chosen_mark(picture, 338, 54)
    picture.text(354, 58, "chosen in the simulator", "ink-2")
    picture.line(530, 46, 530, 62, stroke="lost", stroke_width=2)
    picture.text(538, 58, "the limit", "ink-2")
    picture.text(620, 58, "labels: linger.ms", "ink-2")
    wide = width / len(GOALS)
    for row, (name, goals) in enumerate(brokers.items()):
        top = TOP + row * ROW
        picture.text(0, top + 15, NAMES[name], size=14, bold=1)
        for column, result in enumerate(goals):
            every = [other[column] for other in brokers.values()]
            _plot(picture, result, every, column, (column * wide, top, wide))
    return picture


def _plot(
    picture: Picture,
    result: dict[str, Any],
    every: list[dict[str, Any]],
    column: int,
    place: tuple[float, float, float],
) -> None:
    """One goal on one broker. x is the constrained metric, and y is the optimised one."""
    goal, (left, top, wide) = GOALS[column], place
    first, last, bottom = left + LEFT, left + wide - RIGHT, top + ROW - FOOT
    across = _scale(every, goal.limited, first, last)
    up = _scale(every, goal.objective, bottom, top + HEAD)
    head, tail = result["goal"].split(", ", 1)
    picture.text(first - 8, top + 32, head, size=12)
    picture.text(first - 8, top + 47, tail, "ink-2")
    picture.text(last, top + 32, VERDICTS[result["held"]], text_anchor="end")
    for tick in up.ticks():
        picture.line(first, up.x(tick), last, up.x(tick), stroke="line")
        picture.text(first - 6, up.x(tick) + 4, f"{tick:g}", "ink-3", 11, text_anchor="end")
    for tick in sorted({*across.ticks(), goal.limit}):
        picture.text(across.x(tick), bottom + 15, f"{tick:g}", "ink-3", 11, text_anchor="middle")
    names = f"x: {MEASURES[goal.limited]} · y: {MEASURES[goal.objective]}"
    picture.text((first + last) / 2, bottom + 31, names, "ink-3", 11, text_anchor="middle")
    x = across.x(goal.limit)
    picture.line(x, top + HEAD - 6, x, bottom, stroke="lost", stroke_width=2)
    for i, row in enumerate(result["rows"]):
        before, after = (
            (across.x(row[kind][goal.limited]), up.x(row[kind][goal.objective])) for kind in KINDS
        )
        picture.line(*before, *after, stroke="edge")
        predicted_mark(picture, *before)
        measured_mark(picture, *after)
        if i == 0:
            _chosen_mark(picture, *after)
        if (row["batch_size"], row["linger_ms"]) == DEFAULTS:
            below = max(before[1], after[1]) + 21
            picture.text(
                min(after[0], x - 28), below, "defaults", "ink-2", 11, text_anchor="middle"
            )
        else:  # above the mark, and on its side of the limit
            label_x = after[0] + 6 if after[0] > x else min(after[0], x - 18)
            picture.text(label_x, after[1] - 11, str(row["linger_ms"]), "ink-2", 11)


def _chosen_mark(picture: Picture, x: float, y: float) -> None:
    picture.rect(x - 8, y - 8, 16, 16, fill="none", stroke="ink", stroke_width=1.5)


def _scale(every: list[dict[str, Any]], measure: str, left: float, right: float) -> LogScale:
    """Cover the results of all brokers, so that their plots can be compared."""
    values = [row[k][measure] for result in every for row in result["rows"] for k in KINDS]
    return LogScale(min(values) / 1.2, max(values) * 1.35, left, right)


def in_words(table: dict[str, Any]) -> str:
    """The chart's text alternative."""
    sentences = []
    for name, goals in table["brokers"].items():
        for result in goals:
            chosen = result["rows"][0]
            setting = f"batch.size {chosen['batch_size']}, linger.ms {chosen['linger_ms']}"
            held = VERDICTS[result["held"]]
            sentences.append(f"{NAMES[name]}: {result['goal']}: {setting} {held}")
    return "; ".join(sentences)


if __name__ == "__main__":
    print(store(NAME, cut(json.loads(Path(sys.argv[1]).read_text(encoding="utf-8")))))
