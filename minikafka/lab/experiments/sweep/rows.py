"""The result of a sweep: its rows, as a table and as figures."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from html import escape
from math import inf
from numbers import Real
from operator import itemgetter
from statistics import median
from textwrap import TextWrapper, fill, wrap
from typing import TYPE_CHECKING, Any

from minikafka.lab.experiments.sweep.columns import DEFINITIONS, FAILURE, TITLES, Row
from minikafka.simulator.account.tables import WIDTH, lines_of
from minikafka.support.extras import needs
from minikafka.viz.render.theme import LIGHT

if TYPE_CHECKING:
    from plotly.graph_objects import Figure

MAX_FAILURES = 5
"""A table names the failure of this many combinations."""
DAMAGE = ("lost", "duplicated", "failed", "work_lost", "work_repeated", "work_reordered")
"""These are 0 in a healthy run, so a figure of any other column names them too."""
HARMS = (
    *(*DAMAGE, "unacknowledged", "waiting", "unpolled", "read_again", "missed_arrivals"),
    *("unavailable_s", "no_quorum_s"),
)
"""Harm is rare, so its median would be 0. These columns show the worst run instead."""
NOTE_WIDTH = 58
"""The characters in a line of a figure's notes. Plotly cannot wrap text, so they fit a phone."""


class Rows(list[Row]):
    """The result of `sweep`: a list with one dict per run.

    Printing it shows a table of the medians across seeds, except that a column which counts harm
    shows its worst run. `notes` holds remarks on how to interpret the numbers.
    """

    notes: tuple[str, ...] = ()
    titles = TITLES

    def _groups(self, names: Sequence[str]) -> dict[tuple[str, ...], list[Row]]:
        groups: dict[tuple[str, ...], list[Row]] = {}
        for row in self:
            groups.setdefault(tuple(str(row[name]) for name in names), []).append(row)
        return groups

    @property
    def _settings(self) -> list[str]:
        names = [*self[0]][: [*self[0]].index("seed")] if self else []
        return [name for name in names if name != FAILURE]

    @property
    def _failed(self) -> Rows:
        return Rows(row for row in self if row.get(FAILURE))

    @property
    def _results(self) -> list[str]:
        """The columns after the seed, if they hold numbers."""
        names = [*self[0]][[*self[0]].index("seed") + 1 :] if self else []
        return [it for it in names if all(isinstance(row.get(it), Real | None) for row in self)]

    def __repr__(self) -> str:
        groups = self._groups(self._settings)
        columns, same = [], []
        if self._failed:
            counts = (f"{len(Rows(rows)._failed)} of {len(rows)}" for rows in groups.values())
            columns.append([FAILURE, *counts])
        for name in self._results:
            values = [_summary(rows, name) for rows in groups.values()]
            texts = ["-" if each is None else f"{each:.10g}" for each in values]
            if len(groups) == 1 or len({*texts}) > 1:
                columns.append([name, *texts])
            else:
                same.append(f"{name}={texts[0]}")
        title = f"{len(self)} runs; the medians over the seeds, but the worst run for harm:"
        lines = [*self._failures(), title]
        lines += lines_of([*zip(self._settings, *groups, strict=True)], columns)
        if same:
            lines.append(fill(f"The same in every row: {', '.join(same)}.", WIDTH))
        if harms := [name for name in self._results if name in HARMS]:
            lines.append(fill(f"The columns that count harm: {', '.join(harms)}.", WIDTH))
        return "\n".join([*lines, *self.notes])

    @property
    def _alarm(self) -> str:
        return f"A program has failed in {len(self._failed)} of {len(self)} runs"

    def _failures(self) -> Iterator[str]:
        """The lines above the table: the first failure of each combination."""
        if not (groups := [*self._failed._groups(self._settings).values()]):
            return
        yield f"{self._alarm}, so the numbers of those runs can mislead."
        for row, *_ in groups[:MAX_FAILURES]:
            yield f"  {self._name_of(row)}: {row[FAILURE]}"
        if len(groups) > MAX_FAILURES:
            yield f"  The others are in the column {FAILURE} of each row."
        yield ""

    def _damage(self, drawn: Sequence[str]) -> Iterator[str]:
        """A line for each harm that a figure of other columns would hide."""
        for name in (each for each in DAMAGE if each in self._results and each not in drawn):
            if harmed := [row for row in self if row[name]]:
                worst = max(harmed, key=itemgetter(name))
                count = f"{name} is above 0 in {len(harmed)} of {len(self)} runs"
                yield f"{count}, and {worst[name]} with {self._name_of(worst)}."

    def _name_of(self, row: Row) -> str:
        return ", ".join(f"{name}={row[name]}" for name in [*self._settings, "seed"])

    def _ceiling(self, column: str) -> float:
        """Where a figure draws an infinite value, which plotly would leave out."""
        finite = [row[column] for row in self if row.get(column) not in (None, inf)]
        return 1.5 * max([0, *finite]) or 1.0

    def figure(self, of: str = "p99_ms", *, against: str = "", title: str = "") -> Figure:
        """Plot the column `of` as a plotly figure.

        By default, the figure has one box plot for each combination of settings, with the first
        setting on the x axis.

        With `against`, it shows a curve through the medians instead, with error bars that span all
        seeds. `against` selects the x axis, and is either a setting or another column. If it is a
        column, the curve has one point for each value of the first setting, with error bars along
        both axes.

        For a column that counts harm, such as `lost`, the curve goes through the worst runs. An
        infinite value, such as the latency of failed records, is drawn on a line marked "∞".

        If a program failed, the title says so and a cross marks each affected run.

        The notes from the printed table appear below the chart, and are included in its
        `layout.height`. Notes that only define other columns are omitted.
        """
        with needs("a chart", "lab"):
            from minikafka.viz.render.plots import marker_of, runs_box, runs_chart, runs_layout

        titles = {name: self.titles.get(name, name) for name in self._results}
        titles |= {
            name: f"{titles[name]} (worst run)" for name in HARMS if against and name in titles
        }
        settings = self._settings or ["seed"]
        if of not in titles:
            raise self._error(f"of must be one of {', '.join(titles)}, not {of!r}")
        if against not in ("", *titles, *settings):
            names = ", ".join([*titles, *settings])
            raise self._error(f"against must be one of {names}, not {against!r}")
        first = against if against in settings else settings[0]
        others = [name for name in settings if name != first]
        layout = runs_layout(f"{of} by {first}", first, titles[of])
        layout["showlegend"] = bool(others)
        if against in titles:
            layout["title"] = f"{of} against {against}, for each {first}"
            layout["xaxis"] = {"title": titles[against], "rangemode": "tozero"}
        elif against:
            layout["xaxis"] |= _axis([row[against] for row in self])
        traces, crosses = [], []
        ceilings = {name: self._ceiling(name) for name in (of, against) if name in titles}
        for number, (values, rows) in enumerate(self._groups(others).items()):
            runs = Rows(rows)
            drawn = Rows(
                row | {it: _capped(row[it], ceilings[it]) for it in ceilings} for row in rows
            )
            if against:
                trace = runs._curve(first, of, against, ceilings, number)
            else:
                trace = runs_box(drawn, first, of)
            trace.name = ", ".join(map("{} = {}".format, others, values, strict=False))
            trace.marker = marker_of(number)
            traces.append(trace)
            if self._failed:
                trace.offsetgroup = str(number)  # puts the crosses on their own box
                failed = drawn._failed
                crosses.append(failed._crosses(against or first, of, layout["xaxis"], str(number)))
        layout["title"] = title or layout["title"]
        if crosses:
            layout |= self._alarming_title(layout)
            layout["scattermode"] = "overlay" if against else "group"
            layout["scattergap"] = 0.3  # as between boxes
        ours = {of, against} & self.titles.keys()
        notes = [*filter(None, self._failures()), *self._damage([of, against])]
        notes += [it for it in self.notes if it not in DEFINITIONS or ours & {*DEFINITIONS[it]}]
        if notes:
            is_category = layout["xaxis"].get("type") == "category"
            labels = {str(row[first]) for row in self if is_category}
            layout |= _footnotes(notes, layout, _axis_height(labels))
        for name, axis in (of, "y"), (against, "x"):
            if name in ceilings and any(row[name] == inf for row in self):
                layout.setdefault("shapes", []).append(_infinity(axis, ceilings[name]))
        seeds = len({row["seed"] for row in self})
        return runs_chart(traces + crosses, layout, seeds, "error bar" if against else "box plot")

    def _error(self, text: str) -> ValueError:
        """A column may be missing because its program has failed."""
        return ValueError("\n".join([*self._failures(), text]))

    def _alarming_title(self, layout: Row) -> Row:
        """The layout for a title that begins with the first failure."""
        first = self._failed[0][FAILURE].partition(" It fails at ")[0]
        cause = [_as_text(it) for it in wrap(first, 85, max_lines=3)]
        lines = [f"<b>{self._alarm} (✖)</b>"]
        lines += [f'<span style="font-size:12px">{line}</span>' for line in cause]
        place = {"y": 1, "yanchor": "top", "pad": {"t": 28}}
        extra = 23 * len(lines)
        return {
            "title": {"text": "<br>".join([*lines, layout["title"]]), **place},
            "margin": {"t": layout["margin"]["t"] + extra},
            "height": layout["height"] + extra,
        }

    def _crosses(self, along: str, of: str, axis: Row, group: str) -> Any:
        from plotly.graph_objects import Scatter

        is_category = axis.get("type") == "category"
        return Scatter(
            x=[str(row[along]) if is_category else row[along] for row in self],
            y=[row[of] for row in self],
            text=[f"seed {row['seed']}" for row in self],
            name="a program has failed",
            mode="markers",
            marker={"symbol": "x", "size": 12, "color": LIGHT["lost"]},
            offsetgroup=group,
            showlegend=False,
        )

    def _curve(self, setting: str, of: str, against: str, ceilings: Row, number: int) -> Any:
        from plotly.graph_objects import Scatter

        points = [*self._groups([setting]).values()]
        labels = [str(rows[0][setting]) for rows in points]
        curve = Scatter(x=labels, mode="lines+markers")
        if against != setting:
            curve.update(mode="lines+markers+text", text=labels, textposition="top right")
            curve.x, curve.error_x = _spread(points, against, ceilings[against], number)
        elif _are_numbers([row[setting] for row in self]):
            points.sort(key=lambda rows: rows[0][setting])
            curve.x = [rows[0][setting] for rows in points]
        curve.y, curve.error_y = _spread(points, of, ceilings[of], number)
        return curve


def _spread(points: list[list[Row]], column: str, top: float, number: int) -> tuple[list[Any], Row]:
    """A curve's values along one axis, and the error bars that span each point's runs.

    The bars of earlier curves are wider, so that a later curve does not hide them.
    """
    middles, above, below = [], [], []
    for rows in points:
        values = [_capped(row[column], top) for row in rows if row[column] is not None] or [0]
        middles.append(middle := _capped(_summary(rows, column), top))
        above.append(round(max(0, max(values) - (middle or 0)), 6))
        below.append(round(max(0, (middle or 0) - min(values)), 6))
    width = max(2, 8 - 3 * number)
    return middles, {"array": above, "arrayminus": below, "symmetric": False, "width": width}


def _capped(value: Any, ceiling: float) -> Any:
    return ceiling if value == inf else value


def _infinity(axis: str, at: float) -> Row:
    """The line across a figure on which the infinite values of one axis lie."""
    other = "x" if axis == "y" else "y"
    line = {"type": "line", "line": {"color": LIGHT["lost"], "dash": "dot", "width": 1}}
    label = {
        "text": "∞ (not by the end)",
        "textposition": "start",
        "font": {"color": LIGHT["lost"]},
    }
    ends = {f"{axis}0": at, f"{axis}1": at, f"{other}0": 0, f"{other}1": 1, f"{other}ref": "paper"}
    return {**line, "label": label, **ends}


def _footnotes(notes: list[str], layout: Row, axis_height: int) -> Row:
    """The layout for notes below the x axis. The figure grows, so the chart keeps its size."""
    wrapper = TextWrapper(NOTE_WIDTH, "• ", "  ", break_on_hyphens=False)
    lines = [_as_text(line) for note in notes for line in wrapper.wrap(note.strip())]
    annotation = {
        "text": "<br>".join(lines),
        "font": {"size": 11, "color": LIGHT["ink-2"]},
        "bgcolor": LIGHT["surface"],  # covers the end of a very long label
        "align": "left",
        "showarrow": False,
    }
    annotation |= {"xref": "paper", "x": 0, "xanchor": "left", "xshift": -48}
    annotation |= {"yref": "paper", "y": 0, "yanchor": "top", "yshift": -axis_height}
    bottom = axis_height + 15 * len(lines) + 8
    return {
        "annotations": [annotation],
        "margin": {**layout["margin"], "b": bottom},
        "height": layout["height"] + bottom - 44,  # the template's margin is 44
    }


def _axis_height(labels: set[str]) -> int:
    """The pixels that an x axis may need. In a narrow figure, plotly rotates its labels."""
    longest = min(max(map(len, labels), default=0), 40)
    return max(64, 40 + 7 * longest)


def _as_text(line: str) -> str:
    """A line in which plotly finds neither tags nor a formula."""
    return escape(line, quote=False).replace("$", "&#36;")


def _are_numbers(values: list[Any]) -> bool:
    return all(type(each) in (int, float) for each in values)


def _axis(values: list[Any]) -> Row:
    """A setting's axis. It is logarithmic for values such as 1, 100 and 10,000."""
    if not _are_numbers(values):
        return {"type": "category"}
    if 0 < 100 * min(values) <= max(values):
        return {"type": "log", "tickvals": sorted({*values}), "tickformat": ","}
    return {"type": "linear"}


def _summary(rows: list[Row], column: str) -> float | None:
    """The worst run if a column counts harm, and otherwise the median."""
    values = [row[column] for row in rows if row.get(column) is not None]
    if not values:
        return None
    middle: float = max(values) if column in HARMS else median(values)
    return round(middle, 2) if abs(middle) >= 0.1 else float(f"{middle:.2g}")
