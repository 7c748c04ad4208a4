"""Plays a story with every combination of some settings, over many seeds, and measures each run.

    def shop(sim, linger_ms, acks): ...          a story, as for the theatre (viz/replay.py)
    rows = sweep(shop, {"linger_ms": [0, 5, 50], "acks": [1, "all"]}, seeds=20)
    rows                                         the medians, as a table
    rows.figure("p99_ms")                        every run, and the spread
    pandas.DataFrame(rows)                       one row for each run; polars takes them too

The seed controls everything that is random, so all combinations get the same arrivals.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from concurrent.futures import Executor
from dataclasses import replace
from functools import partial
from itertools import product
from math import ceil
from statistics import median
from typing import TYPE_CHECKING, Any

from minikafka.engine.producer.producer import DeliveryFuture, Producer
from minikafka.engine.program import App, Program
from minikafka.lab.searching import Trial, has_unanswered_records
from minikafka.lab.workers import bar, fan_out, plain, progress, seeds_of
from minikafka.node import MS
from minikafka.ruleset import Rules
from minikafka.simulator.simulator import Simulator, collecting_rarely
from minikafka.viz.replay import Act, check_acts, parse_acts, play, scene_of
from minikafka.viz.theme import LIGHT

if TYPE_CHECKING:
    from plotly.graph_objects import Figure

Row = dict[str, Any]

MEASURES = {
    "sent": "records sent",
    "acknowledged": "records acknowledged",
    "records_per_s": "records acknowledged per second",
    "p50_ms": "median latency, ms",
    "p95_ms": "95th percentile of the latency, ms",
    "p99_ms": "99th percentile of the latency, ms",
    "lost": "acknowledged records lost",
    "duplicated": "records written twice",
    "unavailable_s": "seconds without a leader",
}
"""The columns after the settings and the seed, with the titles of their axes."""
IDEAS = ("write", "commit", "read", "rule", "lost")


class Rows(list[Row]):
    """A list with one dict for each run."""

    def _groups(self, names: Sequence[str]) -> dict[tuple[str, ...], list[Row]]:
        groups: dict[tuple[str, ...], list[Row]] = {}
        for row in self:
            groups.setdefault(tuple(str(row[name]) for name in names), []).append(row)
        return groups

    @property
    def _settings(self) -> list[str]:
        return [*self[0]][: [*self[0]].index("seed")] if self else []

    def __repr__(self) -> str:
        shown = [name for name in MEASURES if name not in ("sent", "acknowledged")]
        table = [[*self._settings, *shown]]
        for values, rows in self._groups(self._settings).items():
            columns = ([row[name] for row in rows if row[name] is not None] for name in shown)
            table.append(
                [*values, *(f"{round(median(each), 2):g}" if each else "-" for each in columns)]
            )
        widths = [max(map(len, column)) for column in zip(*table, strict=True)]
        lines = ("  ".join(map(str.rjust, line, widths)) for line in table)
        return "\n".join([f"{len(self)} runs; the medians over the seeds:", *lines])

    def figure(self, of: str = "p99_ms", *, title: str = "") -> Figure:
        """A box with all runs for each combination. The first setting is on the x axis."""
        from plotly.graph_objects import Box

        from minikafka.viz.plots import Chart

        if of not in MEASURES:
            raise ValueError(f"of must be one of {', '.join(MEASURES)}, not {of!r}")
        first, *others = self._settings
        boxes = [
            Box(
                x=[str(row[first]) for row in rows],
                y=[row[of] for row in rows],
                text=[f"seed {row['seed']}" for row in rows],
                name=", ".join(map("{} = {}".format, others, values)),
                marker={"color": LIGHT[IDEAS[number % len(IDEAS)]], "symbol": number % 20},
                boxpoints="all",
            )
            for number, (values, rows) in enumerate(self._groups(others).items())
        ]
        axes = {"xaxis": {"title": first, "type": "category"}}
        axes["yaxis"] = {"title": MEASURES[of], "rangemode": "tozero"}
        looks = {"boxmode": "group", "showlegend": bool(others), "height": 360}
        return Chart(boxes, layout={"title": title or f"{of} by {first}", **axes, **looks})


def sweep(
    story: Callable[..., object] | str,
    settings: Mapping[str, Iterable[Any]],
    *,
    seeds: int | Iterable[int] = 20,
    acts: Iterable[str | Act] = (),
    rules: Rules = None,
    workers: int | Executor | None = None,
) -> Rows:
    """Play `story(sim, **combination)` for each combination of `settings`, and each seed.

    `acts` are faults for every run, such as `["3 s: kill broker-1"]`. `workers` is a number of
    processes, or any `concurrent.futures.Executor`. The rows do not depend on it.
    """
    if not isinstance(settings, Mapping) or not settings:
        raise ValueError(f"settings must look like {{'linger_ms': [0, 5]}}, not {settings!r}")
    choices = {}
    for name, values in settings.items():
        if name in ("seed", *MEASURES):
            raise ValueError(f"{name} is a column of the result, so a setting needs another name")
        is_list = isinstance(values, Iterable) and not isinstance(values, str | bytes)
        choices[name] = [*map(plain, plain(values))] if is_list else []
        if not choices[name]:
            raise ValueError(f"{name} needs a list of one or more values, not {values!r}")
    combinations = [dict(zip(choices, each, strict=True)) for each in product(*choices.values())]
    trial = replace(Trial.of(story, combinations[0], rules, 0), acts=parse_acts(acts))
    runs = list(product(range(len(combinations)), seeds_of(seeds)))
    rows, measure = Rows(), partial(_measure, trial, combinations)
    with progress() as show, fan_out(measure, runs, workers, trial.functions) as results:
        for (number, seed), measured in zip(runs, results, strict=True):
            rows.append({**combinations[number], "seed": seed, **measured})
            show(bar(len(rows), len(runs), "runs"))
    return rows


@collecting_rarely()
def _measure(trial: Trial, combinations: Sequence[Row], run: tuple[int, int]) -> Row:
    settings, seed = combinations[run[0]], run[1]
    stopwatch = _Stopwatch()

    def timed(sim: Simulator) -> None:
        stopwatch.watch(sim)
        trial.story(sim, **settings)

    try:
        sim = play(timed, seed, trial.acts, rules=trial.rules)
        check_acts(trial.acts, [sim])
        if not sim.cluster_hosts():
            raise ValueError("a story must start its brokers on the simulator that it is given")
    except Exception as error:
        error.add_note(f"in the run with {settings} and seed {seed}")
        raise
    price, sends, latencies = scene_of(sim).price, stopwatch.sends, sorted(stopwatch.latencies_ms)
    seconds = (sim.now - sends[0]) / 1e6 if sends else 0
    percentiles = (
        latencies[ceil(share * len(latencies)) - 1] if latencies else None
        for share in (0.5, 0.95, 0.99)
    )
    rate = round(len(latencies) / seconds, 1) if seconds else 0.0
    if not sends and price.acknowledged:
        raise ValueError("a sweep times only the producers from sim.producer() and app.producer()")
    lost = None if has_unanswered_records(sim) else price.lost
    values = len(sends), len(latencies), rate, *percentiles, lost, price.duplicates
    return dict(zip(MEASURES, (*values, float(price.leaderless_s)), strict=True))


class _Stopwatch:
    """Times each record from `send` to its acknowledgement. The trace knows only batches."""

    def __init__(self) -> None:
        self.sends: list[int] = []
        self.latencies_ms: list[float] = []

    def watch(self, sim: Simulator) -> None:
        create, start = sim.producer, sim.process

        def producer(**configs: Any) -> Producer:
            created = create(**configs)
            created.send = partial(self._send, sim, created.send)  # type: ignore[method-assign]
            return created

        def process(
            program: Program[Any], name: str | None = None, cluster: str | None = None
        ) -> Any:
            started = start(program, name, cluster)
            started.program = partial(self._run, program)  # it is called when time advances
            return started

        sim.producer, sim.process = producer, process  # type: ignore[method-assign]

    def _run(self, program: Program[Any], app: App) -> Any:
        """This does not refer to the simulator, because a killed program is never freed."""
        create = app.producer

        async def send(untimed: Callable[..., Any], *values: Any, **named: Any) -> Any:
            stop = self._start(lambda: round(app.now_ms * MS))
            return (await untimed(*values, **named)).add_callback(stop)

        def producer(**configs: Any) -> Any:
            created: Any = create(**configs)
            untimed = created.send
            created.send = lambda *given, **named: app.call(partial(send, untimed, *given, **named))
            return created

        app.producer = producer  # type: ignore[method-assign]
        return program(app)

    def _send(
        self, sim: Simulator, send: Callable[..., DeliveryFuture], *values: Any, **named: Any
    ) -> DeliveryFuture:
        stop = self._start(lambda: sim.now)
        return send(*values, **named).add_callback(stop)

    def _start(self, now: Callable[[], int]) -> Callable[[DeliveryFuture], None]:
        def stop(future: DeliveryFuture) -> None:
            if future.error() is None:
                self.latencies_ms.append((now() - began) / MS)

        self.sends.append(began := now())
        return stop
