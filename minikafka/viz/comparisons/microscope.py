"""`Microscope`: the views `Batching` and `Fetching` for two settings, on one time axis."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any

from minikafka.node import MS
from minikafka.ruleset import Rules
from minikafka.viz.comparisons.comparison import Comparison, Panel
from minikafka.viz.kit.run import counted, duration
from minikafka.viz.kit.timing import TimedView
from minikafka.viz.views.batching.widget import Batching
from minikafka.viz.views.fetching.widget import Fetching
from minikafka.viz.workload.arrivals import Arrivals
from minikafka.viz.workload.measurements import Compared, Measured, measure
from minikafka.viz.workload.trial import DEFAULTS, FETCHING, MACHINES, Trial, run_trial, settings_of

MOST_ARRIVALS = 10_000
MOST_DRAWN = 80  # records; the diagram of a larger run ends when the next one arrives


class Microscope(Comparison):
    """Shows how a setting affects each record, from `send` to `poll`.

        view = Microscope(a={"linger_ms": 0}, b={"linger_ms": 20}, latency_ms=2)
        view.result.a.requests
        view.result.a.acknowledged.p99

    The widget runs the configurations `a` and `b` with the same records, and draws the producer
    and the consumer of each on one time axis. If only the consumers differ, one producer stands for
    both. `b` is optional. Other keyword arguments apply to both configurations.

    - Producer settings: `linger_ms`, `batch_size`, `acks`, `compression_type`, `buffer_memory` and
      `max_in_flight_requests_per_connection`.
    - Consumer settings: `fetch_min_bytes`, `fetch_max_wait_ms` and `max_poll_records`.
    - The machines: `latency_ms` and `mb_per_s` of the network, `fsync_ms` of the disk, and
      `handle_us`, the consumer's work per record.

    By default, about 50 records of 400 bytes arrive at random within 100 ms. To change that, pass
    `arrivals`, an `Arrivals` from `minikafka.viz.workload.arrivals`.
    """

    result: Compared
    """The measurements of the two runs, as `result.a` and `result.b`."""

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
        caption: str = "",
        **both: Any,
    ) -> None:
        arrivals = arrivals or Arrivals()
        if (count := arrivals.expected_count) > MOST_ARRIVALS:
            raise ValueError(
                f"cannot draw about {count:,.0f} records; the limit is {MOST_ARRIVALS:,}. "
                "Choose a shorter window_ms or a lower per_ms for the arrivals"
            )
        sides = [settings_of({**both, **own}) for own in (a, b) if own is not None]
        trials = [run_trial(side, arrivals, seed, rules) for side in sides]
        super().__init__(title=title, caption=caption)

        results = [*map(measure, trials)]
        self.result = Compared(*results)
        differing = [name for name in DEFAULTS if sides[0][name] != sides[-1][name]]
        common = [name for name in DEFAULTS if sides[0][name] == sides[-1][name] != DEFAULTS[name]]
        labelled = {"": trials[0]}
        if b is not None:
            own = [_settings_text(side, differing) or "the same settings" for side in sides]
            labelled = {f"A ({own[0]})": trials[0], f"B ({own[1]})": trials[1]}
        has_one_producer = {*differing} <= {*FETCHING, "handle_us"}
        producers = _panels(Batching, "Producer", {"": trials[0]} if has_one_producer else labelled)
        self.panels = _on_one_axis([*producers, *_panels(Fetching, "Consumer", labelled)])
        self.settings = settings or _settings_text(sides[0], common)
        self.summary = _summary(self.result)
        if results[0].records > MOST_DRAWN:
            self.note = f"Only the first {MOST_DRAWN} records are drawn. The numbers count all."

    def __repr__(self) -> str:
        sides = {"A": self.result.a, "B": self.result.b}
        requests = [f"{letter} {side.requests} requests" for letter, side in sides.items() if side]
        return f"Microscope({self.result.a.records} records: {', '.join(requests)})"


def _settings_text(settings: Mapping[str, Any], names: list[str]) -> str:
    """Kafka's settings get their dotted names. Those of the machines are not Kafka's."""
    return ", ".join(
        f"{name if name in MACHINES else name.replace('_', '.')}={settings[name]}" for name in names
    )


def _panels(kind: type[TimedView], role: str, trials: dict[str, Trial]) -> Iterator[Panel]:
    for label, trial in trials.items():
        undrawn = trial.arrived[MOST_DRAWN:]
        state = kind._read_trial(trial, until_ms=(undrawn[0] - 1) / MS if undrawn else None)
        name = f"{role} {label}".strip()
        yield Panel(name=name, files=kind.files.stem, state=state, origin=trial.begun)


def _on_one_axis(panels: list[Panel]) -> list[Panel]:
    """Make each time axis as long as the longest."""
    scenes = [panel["state"]["scene"] for panel in panels if "scene" in panel["state"]]
    length = max((scene["until"] - scene["since"] for scene in scenes), default=0)
    for scene in scenes:
        scene["until"] = scene["since"] + length
    return panels


def _summary(result: Compared) -> str:
    if not result.a.records:
        return "No record arrives."
    cost, wait = _cost_text(result.a), duration(result.a.polled.p50 * MS)
    if result.b is None:
        return f"The run needs {cost}. The median record reaches poll() after {wait}."
    return (
        f"A needs {cost}, and B needs {_cost_text(result.b)}. The median record reaches poll() "
        f"after {wait} in A, and after {duration(result.b.polled.p50 * MS)} in B."
    )


def _cost_text(result: Measured) -> str:
    fetches = sum(result.fetches_because.values())  # those that have returned, as in the diagram
    return f"{counted(result.requests, 'produce request')} and {counted(fetches, 'fetch')}"
