"""The timing microscope as a widget: two configurations under the same arrivals.

    view = Microscope(a={"linger_ms": 0}, b={"linger_ms": 20}, latency_ms=2)
    view                        # as a cell's last line: play, zoom, point at a batch, move a slider
    view.result.b.requests      # 8; all the numbers shown beside the picture (timeline.py)
    view.result.a.acknowledged.p99

`a` and `b` hold the settings that differ, and `b` is optional. Other keyword arguments apply to
both. Settings have Kafka's names in snake case. `latency_ms`, `mb_per_s`, `fsync_ms` and
`handle_us` describe the machines.

When the reader releases a slider, the kernel runs the simulation again. For pages without a kernel,
the widget stores a grid of runs for two settings: FETCHING if the widget is about fetch settings,
otherwise BATCHING. To keep sliders fast, a high arrival rate shortens the run to about MAX_RECORDS
records.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import product
from typing import Any

import traitlets

from minikafka.engine.config import ConfigError
from minikafka.ruleset import Rules
from minikafka.viz.instruments.microscope.timeline import (
    Arrivals,
    Measured,
    Run,
    Settings,
    look,
    settings_of,
)
from minikafka.viz.render.javascript import run, still
from minikafka.viz.render.shapes import Picture
from minikafka.viz.render.static import MARGIN, svg
from minikafka.viz.widgets.base import Played
from minikafka.wire.errors import KafkaError

MAX_RECORDS = 200
MAX_ARRIVALS = 10_000
"""More are refused, because the stored grid repeats the run dozens of times."""

STOPS: dict[str, Sequence[Any]] = {
    "linger_ms": (0, 1, 2, 5, 10, 20, 50),
    "batch_size": (1_024, 4_096, 16_384, 65_536),
    "per_ms": (0.1, 0.2, 0.5, 1, 2, 5, 10),
    "record_bytes": (10, 100, 400, 1_000, 4_000),
    "compression_type": ("none", "gzip", "snappy", "lz4", "zstd"),
    "acks": ("0", "1", "all"),
    "max_in_flight_requests_per_connection": (1, 2, 3, 5),
    "buffer_memory": (16_384, 65_536, 262_144, 33_554_432),
    "fetch_min_bytes": (1, 1_000, 5_000, 20_000),
    "fetch_max_wait_ms": (5, 20, 50, 100, 500),
    "handle_us": (20, 200, 2_000),
    "latency_ms": (0.05, 0.2, 1, 2, 5, 20),
    "mb_per_s": (1, 10, 125, 1_250),
    "fsync_ms": (0, 0.1, 1, 5),
}
"""Each slider's stops. A widget adds the values that it was given. Any other setting gets a slider
if A and B differ in it."""

BATCHING = ("linger_ms", "batch_size")
FETCHING = ("fetch_min_bytes", "fetch_max_wait_ms")
ARRIVING = ("per_ms", "record_bytes")


@dataclass(frozen=True, slots=True)
class Compared:
    """The results of both configurations. `b` is None if there is only one."""

    a: Measured
    b: Measured | None


class Microscope(Played, files="microscope"):
    """Shows how a setting affects each record, from `send` to `poll`.

        Microscope(a={"linger_ms": 0}, b={"linger_ms": 20})

    The widget runs the configurations `a` and `b` with the same records. Up to three sliders are
    always visible: first the settings that differ between `a` and `b`, with one slider per side,
    and then the settings that you list in `sliders`. The rest are under "More settings".

    `look_for` replaces the "Look for" hints about the initial run. Each hint is a tuple of its
    opening words, the remaining text, and the part of the diagram that it points to, such as
    "records", "a", "a.wire", "a.broker", "a.consumer", "a.numbers" or "b".

    The widget has these attributes:

    - `knobs`: the current settings.
    - `differ`: the names of the settings that differ between `a` and `b`.
    - `selected`: the selected batch, such as `["a", 3]`, or an empty list.
    """

    knobs: traitlets.Dict[str, Any] = traitlets.Dict().tag(sync=True)
    differ: traitlets.List[str] = traitlets.List().tag(sync=True)
    sliders: traitlets.List[str] = traitlets.List().tag(sync=True)
    stops: traitlets.Dict[str, Any] = traitlets.Dict().tag(sync=True)
    stored: traitlets.Dict[str, Any] = traitlets.Dict().tag(sync=True)
    selected: traitlets.List[Any] = traitlets.List().tag(sync=True)
    trouble = traitlets.Unicode().tag(sync=True)
    asked = traitlets.Unicode().tag(sync=True)
    answered = traitlets.Unicode().tag(sync=True)
    _producer: Any = None  # see `Batching`
    _kafka: Any = None  # see `Fetching`
    _read: Any = None  # see `TimedView`
    _lesson = ""  # "batching" or "fetching", if that view is in front

    def __init__(
        self,
        a: Mapping[str, Any],
        b: Mapping[str, Any] | None = None,
        *,
        arrivals: Arrivals | None = None,
        seed: int = 7,
        rules: Rules = None,
        title: str = "What do you gain by waiting?",
        settings: str = "",
        look_for: Sequence[tuple[str, str] | tuple[str, str, str]] = (),
        caption: str = "",
        sliders: Sequence[str] = (),
        **both: Any,
    ) -> None:
        given = {"a": a} if b is None else {"a": a, "b": b}
        sides = {side: settings_of({**both, **own}) for side, own in given.items()}
        self._arrivals = arrivals or Arrivals()
        if (count := self._arrivals.expected_count) > MAX_ARRIVALS:
            raise ValueError(
                f"cannot draw about {count:,.0f} records; the limit is {MAX_ARRIVALS:,}. "
                "Choose a shorter window_ms or a lower per_ms for the arrivals"
            )
        self._seed, self._rules = seed, rules
        self.runs: dict[str, Run] = {}
        self._last_run: tuple[dict[str, Settings], Arrivals] = {}, self._arrivals
        arriving = {name: getattr(self._arrivals, name) for name in ARRIVING}
        first, last = sides["a"], sides.get("b", sides["a"])
        differ = [name for name in first if first[name] != last[name]]
        stops = _stops(first, last, arriving)
        if unknown := [name for name in sliders if name not in stops]:
            raise ValueError(f"there is no slider {unknown[0]!r}; choose from {', '.join(stops)}")
        self._stored_names = FETCHING if {*differ, *sliders} & {*FETCHING} else BATCHING
        super().__init__(
            differ=differ,
            sliders=list(sliders or self._stored_names),
            stops=stops,
            title=title,
            settings=settings,
            look_for=[list(item) for item in look_for],
            caption=caption or f"seed {seed}",
        )
        self._look(sides, self._arrivals)
        self.knobs = {**sides, "arrivals": arriving}

    # --- runs --------------------------------------------------------------------------------
    @traitlets.observe("knobs")
    def _on_knobs(self, _: object = None) -> None:
        """A reader has moved a slider."""
        sides = {side: knobs for side, knobs in self.knobs.items() if side != "arrivals"}
        arrivals = self._changed_arrivals(self.knobs["arrivals"])
        if (sides, arrivals) == self._last_run:
            return
        self.trouble = ""
        try:
            self._look(sides, arrivals)
        except (ConfigError, KafkaError, ValueError) as error:
            self.knobs = dict(self.story["knobs"])
            self.trouble = str(error)

    def _changed_arrivals(self, values: Mapping[str, Any]) -> Arrivals:
        """The arrivals for the sliders' values, limited so that the run is quick."""
        wanted = replace(self._arrivals, **values)
        if wanted == self._arrivals:
            return wanted
        return replace(wanted, window_ms=min(wanted.window_ms, MAX_RECORDS / wanted.per_ms))

    def _run(self, settings: Settings, arrivals: Arrivals) -> Run:
        return look(
            settings, arrivals, self._seed, self._rules, self._producer, self._kafka, self._read
        )

    def _look(self, sides: Mapping[str, Settings], arrivals: Arrivals) -> None:
        """Run the sides whose settings changed, and keep the others."""
        kept = self.runs if arrivals == self._last_run[1] else {}

        def run_of(side: str, settings: Settings) -> Run:
            is_same = side in kept and kept[side].settings == settings
            return kept[side] if is_same else self._run(settings, arrivals)

        self.runs = {side: run_of(side, settings) for side, settings in sides.items()}
        self._last_run = dict(sides), arrivals
        self.story = {
            "knobs": {**sides, "arrivals": {name: getattr(arrivals, name) for name in ARRIVING}},
            "differ": list(self.differ),
            "lesson": self._lesson,
            "arrivals": self.runs["a"].arrivals,
            "window_ms": arrivals.window_ms,
            "burst": [arrivals.burst, *arrivals.burst_ms],
            **{side: run.to_json() for side, run in self.runs.items()},
        }

    @traitlets.observe("asked")
    def _confirm_kernel(self, _: object = None) -> None:
        """Tell the browser that a kernel is running."""
        self.answered = self.asked

    def store(self) -> None:
        """Precompute all combinations of the two sliders that work without a notebook kernel."""
        sides, arrivals = self._last_run
        if self.stored.get("knobs") == self.story["knobs"]:
            return
        names = list(self._stored_names)
        cells: dict[str, dict[str, int]] = {}
        places: dict[str, int] = {}
        runs: list[Run] = []
        for side, settings in sides.items():
            cells[side] = {}
            for values in product(*(self.stops[name] for name in names)):
                chosen = {**settings, **dict(zip(names, values, strict=True))}
                if chosen["batch_size"] > settings["buffer_memory"]:
                    continue
                key = repr(chosen)
                if key not in places:
                    if not (runs and _is_same(runs[-1], chosen)):
                        runs.append(self._run(chosen, arrivals))
                    places[key] = len(runs) - 1
                cells[side]["/".join(map(str, values))] = places[key]
        as_json = [run.to_json() for run in runs]
        self.stored = {
            "knobs": self.story["knobs"],
            "names": names,
            "cells": cells,
            "runs": as_json,
        }

    def get_state(self, key: Any = None, drop_defaults: bool = False) -> Any:
        """Return the state for ipywidgets, calling `store` first if the whole widget is saved."""
        if key is None and self.comm is not None:  # the widget is being saved, not created
            self.store()
        return super().get_state(key, drop_defaults)

    # --- Python interface -- --------------------------------------------------------------------
    @property
    def result(self) -> Compared:
        """The measurements shown beside the diagram, as `result.a` and `result.b`."""
        b = self.runs.get("b")
        return Compared(self.runs["a"].measured(), b.measured() if b else None)

    def __repr__(self) -> str:
        values = [
            f"{side.upper()} {run.measured().requests} requests" for side, run in self.runs.items()
        ]
        return f"Microscope({len(self.runs['a'].arrivals)} records: {', '.join(values)})"

    def svg(self, width: int = 720) -> str:
        """Return a static SVG of the arrivals, both runs, their histograms and the settings."""
        return svg(self._still(width))

    def _still(self, width: int) -> Picture:
        return still(
            "microscope",
            story=self.story,
            width=width - 2 * MARGIN,
            selected=self.selected,
            numbered=[item[2] if len(item) > 2 else "" for item in self.look_for],
        )

    def text(self) -> str:
        """Return a paragraph about each configuration, and a summary of their differences."""
        text: str = run("microscope", "inWords", story=self.story)
        return text

    def _repr_mimebundle_(self, **options: Any) -> tuple[dict[str, Any], dict[str, Any]]:
        self.store()
        return super()._repr_mimebundle_(**options)


def _is_same(run: Run, settings: Settings) -> bool:
    """Whether a larger `batch.size` changes nothing: no batch was full, and memory did not run
    out."""
    larger = settings["batch_size"]
    return (
        {**run.settings, "batch_size": larger} == settings
        and larger > run.settings["batch_size"]
        and not any(batch.why == "full" for batch in run.batches)
        and len(run.batches) * larger <= settings["buffer_memory"]
    )


def _stops(a: Settings, b: Settings, arriving: Mapping[str, Any]) -> dict[str, list[Any]]:
    """The sliders' stops, with the values that are in use."""
    found = {}
    for name in [*STOPS, *(name for name in a if name not in STOPS and a[name] != b[name])]:
        stops = STOPS.get(name, ())
        used = [arriving[name]] if name in arriving else [a[name], b[name]]
        every = list(dict.fromkeys([*stops, *used]))
        found[name] = every if isinstance(every[0], str) else sorted(every)
    return found
