"""Plays a story with every combination of some settings, over many seeds, and measures each run.

    def shop(sim, linger_ms, acks): ...          a story (simulator/stories.py)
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
from statistics import mean, median
from typing import TYPE_CHECKING, Any

from minikafka.engine.producer.producer import DeliveryFuture, Producer
from minikafka.engine.program import App, Program
from minikafka.extras import needs
from minikafka.lab.experiments.parallel import bar, fan_out, plain, progress, seeds_of
from minikafka.lab.experiments.searching import Trial, has_unanswered_records
from minikafka.node import MS
from minikafka.ruleset import Rules
from minikafka.simulator.acts import Act, parse_acts
from minikafka.simulator.process import closing_programs
from minikafka.simulator.simulator import Simulator, collecting_rarely
from minikafka.simulator.stories import check_acts, play
from minikafka.viz.replay import scene_of
from minikafka.viz.theme import LIGHT
from minikafka.wire.messages.produce import ProduceRequest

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
MORE = {
    "requests": "produce requests",
    "batch_records": "records in a batch, on average",
    "batch_bytes": "bytes in a batch, on average",
    "work_lost": "work that was not done",
    "work_repeated": "work that was done again",
    "work_reordered": "work that was done out of order",
}
"""Further columns. A setting may take one's name. The last three need `count_work`."""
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
        hidden = "sent", "acknowledged", "batch_bytes", *self._settings
        present = [*MEASURES, *(name for name in MORE if self and name in self[0])]
        shown = [name for name in present if name not in hidden]
        table = [[*self._settings, *shown]]
        for values, rows in self._groups(self._settings).items():
            medians = (_median(rows, name) for name in shown)
            table.append([*values, *("-" if each is None else f"{each:g}" for each in medians)])
        widths = [max(map(len, column)) for column in zip(*table, strict=True)]
        lines = ("  ".join(map(str.rjust, line, widths)) for line in table)
        return "\n".join([f"{len(self)} runs; the medians over the seeds:", *lines])

    def figure(self, of: str = "p99_ms", *, against: str = "", title: str = "") -> Figure:
        """A box with all runs for each combination. The first setting is on the x axis.

        With the column `against` on the x axis, it is a curve through the first setting's medians.
        """
        with needs("a chart", "lab"):
            from plotly.graph_objects import Box

        from minikafka.viz.plots import Chart

        titles = MEASURES | {name: text for name, text in MORE.items() if name in self[0]}
        for name, column in (("of", of), ("against", against or of)):
            if column not in titles:
                raise ValueError(f"{name} must be one of {', '.join(titles)}, not {column!r}")
        first, *others = self._settings
        if against:
            axes = {"xaxis": {"title": titles[against], "rangemode": "tozero"}}
            axes["yaxis"] = {"title": titles[of], "rangemode": "tozero"}
            looks: Row = {"showlegend": bool(others), "height": 360}
            title = title or f"{of} against {against}, for each {first}"
            return Chart(self._curves(of, against), layout={"title": title, **axes, **looks})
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
        axes["yaxis"] = {"title": titles[of], "rangemode": "tozero"}
        looks = {"boxmode": "group", "showlegend": bool(others), "height": 360}
        return Chart(boxes, layout={"title": title or f"{of} by {first}", **axes, **looks})

    def _curves(self, of: str, against: str) -> list[Any]:
        from plotly.graph_objects import Scatter

        (first, *others), curves = self._settings, []
        for number, (values, rows) in enumerate(self._groups(others).items()):
            points = Rows(rows)._groups([first])
            curve = Scatter(
                x=[_median(each, against) for each in points.values()],
                y=[_median(each, of) for each in points.values()],
                text=[value for (value,) in points],
                mode="lines+markers+text",
                textposition="top right",
                name=", ".join(map("{} = {}".format, others, values)),
                marker={"color": LIGHT[IDEAS[number % len(IDEAS)]], "symbol": number % 20},
            )
            curves.append(curve)
        return curves


def _median(rows: list[Row], column: str) -> float | None:
    values = [row[column] for row in rows if row[column] is not None]
    return round(median(values), 2) if values else None


def sweep(
    story: Callable[..., object] | str,
    settings: Mapping[str, Iterable[Any]],
    *,
    seeds: int | Iterable[int] = 20,
    acts: Iterable[str | Act] = (),
    rules: Rules = None,
    workers: int | Executor | None = None,
    network: str | None = None,
) -> Rows:
    """Play `story(sim, **combination)` for each combination of `settings`, and each seed.

        def shop(sim, linger_ms):
            sim.broker()
            till = sim.producer(linger_ms=linger_ms)
            sim.arrivals(0.05, lambda: till.send("orders", b"tea"))
            sim.run(1_000)

        print(sweep(shop, {"linger_ms": [0, 50]}, seeds=2, workers=1))

    `acts` are faults for every run, such as `["3 s: kill broker-1"]`. `workers` is a number of
    processes, or any `concurrent.futures.Executor`. The rows do not depend on it. `network` is
    "one rack", "one region" or "two regions"; the default is the theatre's.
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
    trial = replace(Trial.of(story, combinations[0], rules, 0, network), acts=parse_acts(acts))
    runs = list(product(range(len(combinations)), seeds_of(seeds)))
    rows, measure = Rows(), partial(_measure, trial, combinations)
    with progress() as show, fan_out(measure, runs, workers, trial.functions) as results:
        for (number, seed), measured in zip(runs, results, strict=True):
            rows.append({**combinations[number], "seed": seed, **measured} | combinations[number])
            show(bar(len(rows), len(runs), "runs"))
    return rows


@collecting_rarely()
@closing_programs()
def _measure(trial: Trial, combinations: Sequence[Row], run: tuple[int, int]) -> Row:
    settings, seed = combinations[run[0]], run[1]
    stopwatch = _Stopwatch()

    def timed(sim: Simulator) -> None:
        stopwatch.watch(sim)
        trial.story(sim, **settings)

    try:
        sim = play(timed, seed, trial.acts, rules=trial.rules, network=trial.network)
        check_acts(trial.acts, [sim])
        if not sim.cluster_hosts():
            raise ValueError("a story must start its brokers on the simulator that it is given")
    except Exception as error:
        error.add_note(f"in the run with {settings} and seed {seed}")
        raise
    stopwatch.read(sim)
    price, sends, latencies = scene_of(sim).price, stopwatch.sends, sorted(stopwatch.latencies_ms)
    seconds = (sim.now - sends[0]) / 1e6 if sends else 0
    percentiles = (
        latencies[ceil(share * len(latencies)) - 1] if latencies else None
        for share in (0.5, 0.95, 0.99)
    )
    rate = round(len(latencies) / seconds, 1) if seconds else 0.0
    if not sends and price.acknowledged:
        raise ValueError(
            "a sweep times only the producers from sim.producer(), app.producer() and aiokafka"
        )
    lost = None if has_unanswered_records(sim) else price.lost
    values = len(sends), len(latencies), rate, *percentiles, lost, price.duplicates
    return dict(zip(MEASURES, (*values, float(price.leaderless_s)), strict=True)) | _more(sim)


def _more(sim: Simulator) -> Row:
    assert sim.trace is not None
    bodies = (getattr(each.what, "body", None) for each in sim.trace.of("sent"))
    row: Row = {"requests": sum(isinstance(body, ProduceRequest) for body in bodies)}
    batches = [each.what for each in sim.trace.of("batch_closed")]
    for column, field in (("batch_records", "records"), ("batch_bytes", "size_bytes")):
        row[column] = round(mean(each[field] for each in batches), 1) if batches else None
    counts = sim.trace.of("work_counted")
    for name in ("lost", "repeated", "reordered") if counts else ():
        is_counted = name != "reordered" or all(name in each.what["checked"] for each in counts)
        row[f"work_{name}"] = sum(each.what[name] for each in counts) if is_counted else None
    return row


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

    def read(self, sim: Simulator) -> None:
        """Add the records of asyncio programs. Their timestamps say when they were sent."""
        assert sim.trace is not None
        for time, _, kind, _, what in sim.trace.of("batch_closed", "batch_acknowledged"):
            times_ms = what.get("timestamps", ())
            if kind == "batch_closed":
                self.sends += (each * MS for each in times_ms)
            else:
                self.latencies_ms += (time / MS - each for each in times_ms)
        self.sends.sort()

    def _run(self, program: Program[Any], app: App) -> Any:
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
