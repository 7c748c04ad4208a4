"""Plays a story with every combination of some settings, over many seeds, and measures each run.

    def shop(sim, linger_ms, acks): ...          a story (simulator/replay/stories.py)
    rows = sweep(shop, {"linger_ms": [0, 5, 50], "acks": [1, "all"]}, seeds=20)
    rows                                         the medians and the worst harm, as a table
    rows.figure("p99_ms")                        every run, and the spread
    pandas.DataFrame(rows)                       one row for each run; polars takes them too

The seed controls everything that is random, so all combinations get the same arrivals.
columns.py makes the row of each run, and rows.py shows them.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from concurrent.futures import Executor
from dataclasses import replace
from functools import partial
from itertools import product
from typing import Any, NamedTuple

from minikafka.lab.experiments.findings.exceptions import reporting_failures
from minikafka.lab.experiments.parallel import bar, fan_out, progress, seeds_of
from minikafka.lab.experiments.search.search import Trial
from minikafka.lab.experiments.sweep.columns import FAILURE, MEASURES, MORE, TITLES, Meter, Row
from minikafka.lab.experiments.sweep.rows import Rows as Rows
from minikafka.lab.experiments.tracebacks import with_short_traceback
from minikafka.ruleset import Rules
from minikafka.simulator.hardware import Link
from minikafka.simulator.programs.process import closing_programs
from minikafka.simulator.programs.real_sleep import SleepWatch
from minikafka.simulator.replay.failover import require_outcome
from minikafka.simulator.replay.fault_phrases import Act, parse_acts
from minikafka.simulator.replay.stories import check_acts, play
from minikafka.simulator.simulator import Simulator
from minikafka.support.garbage import collecting_rarely
from minikafka.support.numeric import plain_scalar


@with_short_traceback
def sweep(
    story: Callable[..., object] | str,
    settings: Mapping[str, Iterable[Any]],
    *,
    seeds: int | Iterable[int] = 20,
    acts: Iterable[str | Act] = (),
    rules: Rules = None,
    workers: int | Executor | None = None,
    network: Link | str | None = None,
) -> Rows:
    """Run a story with every combination of settings and seeds, and measure each run.

        def shop(sim: mk.Simulator, linger_ms):
            sim.broker()
            producer = sim.producer(linger_ms=linger_ms)
            sim.arrivals(0.05, lambda: producer.send("orders", b"tea"))
            sim.run(1_000)

        rows = sweep(shop, {"linger_ms": [0, 50]}, seeds=2, workers=1, network="one region")
        print(rows)
        rows.figure("p50_ms", against="linger_ms")

    A story is a function that takes a simulator and runs a scenario.

    - `story`: the function to run, which is called as `story(sim, **combination)`.
    - `settings`: the values to try for each of the story's keyword arguments. With `{}`, the story
      runs once for each seed.
    - `seeds`: the number of seeds to run for each combination, or the seeds themselves.
    - `acts`: timed faults for every run, such as `["3 s: kill the leader of orders-0"]`.
    - `rules`: replacements for functions in `minikafka.rules`.
    - `workers`: a number of processes, or any `concurrent.futures.Executor`. The results do not
      depend on this argument.
    - `network`: "one rack", "one region", "two regions" or a `Link`. The default is the same as
      for `Simulator`.

    Returns a list with one dict per run, which holds the run's settings, its `seed` and the columns
    below. If the story returns a dict, its items become additional columns. `rows.titles` maps the
    built-in columns to their axis titles.

    - `sent`, `acknowledged`: the number of records from all producers, including records in aborted
      transactions.
    - `failed`, `waiting`, `unacknowledged`: the records for which the producer reported an error,
      the records with no outcome by the end of the run, and the sum of the two. These reflect what
      the producer saw, regardless of what is in the log.
    - `records_per_s`: acknowledged records per second, from the end of the first producer's startup
      to the end of the story. The value depends on `mk.Hardware`, so use it only to compare runs.
    - `p50_ms`, `p95_ms`, `p99_ms`: latency percentiles, from `send` to the acknowledgement. With
      `sim.arrivals`, latency is measured from the scheduled arrival. A record that failed, or whose
      producer died, counts as `math.inf`. A record or an arrival that is still waiting counts with
      its wait so far, or as `math.inf` if that is over twice the latency of each of the last 50
      records. Acknowledged records from a producer's startup are normally excluded.
    - `lost`, `duplicated`: the number of lost records, and the number of extra copies of duplicated
      records. In `sim.records()`, their `fate` is "lost" and "written twice".
    - `unavailable_s`: the time during which a partition's leader was down, paused, cut off from its
      followers or from all clients of its topic, or had restarted and was not elected again yet.
      It does not include time when the leader had too few in-sync replicas. This column,
      `no_quorum_s` and `no_reader_s` are `math.inf` if the gap is still open when the story ends.
    - `no_quorum_s`: the time during which the controllers could commit nothing, because they had no
      running leader that reached a majority of them. The first election does not count. In this
      column and in `unavailable_s`, a leader counts as working however slow it is.
    - `requests`, `batch_records`, `batch_bytes`: the number of produce requests, and the average
      batch size in records and in bytes after compression.
    - `late_arrivals`, `missed_arrivals`: the calls from `sim.arrivals` that had to wait for an
      earlier call, and those that never started.
    - `work_lost`, `work_repeated`, `work_reordered`: the counts from `count_work`.
    - `program_failure`: how a program (an application started with `sim.process`) failed, or lost
      work without any fault. The column exists only if this happened in some run, and is "" for the
      other runs. The printed table and the figures report such failures first.

    The printed table and the curves show the median over the seeds. For the columns that count
    harm, such as `lost`, they show the worst run instead. A story that ends during a failover which
    may still lose acknowledged records raises ValueError.

    An error in a run ends the sweep. Its traceback shows the lines of your own code, and a note
    names the run's settings and seed.

    A story with consumers has eight more columns:

    - `poll_p50_ms`, `poll_p99_ms`: percentiles of the time from `send` to the first `poll` that
      returns the record, across all groups. A record that no `poll` returned counts as `math.inf`
      if it failed or was lost, not at all if it was aborted, and otherwise like a waiting record
      above.
    - `fetches`: the number of fetch requests from all consumers.
    - `peak_lag`: the highest lag of any group, summed over its partitions. Lag is measured from the
      consumer's position, not from the committed offset. Give a group seven seconds to start before
      you send the first record, or the initial backlog will dominate this column.
    - `no_reader_s`: the longest time that a partition had no consumer, for example during a
      rebalance. A member that is merely busy still counts as its consumer.
    - `unpolled`: the number of acknowledged records that no `poll` returned, for the group with the
      most. These records are still waiting, or were skipped, aborted or lost.
    - `read_again`: how often a `poll` returned a record that its group had already received, summed
      over all groups. A record that a group reads three times counts twice.
    - `rebalances`: how often a group got a new assignment after the first `send`, summed over all
      groups. A group's first assignment does not count. With the classic protocol, each generation
      counts, so a cooperative rebalance with two rounds counts twice. With
      `group_protocol="consumer"`, each assignment epoch counts.

    Every consumer is measured, even one that you use only to check the result. Use `count_work` for
    such checks instead.

    A story runs in a single thread, which affects the measurements in three ways:

    - If a `sim.arrivals` callback blocks on `send(…).result()`, it delays the following arrivals.
      In a delayed callback, `sim.now` (in µs) and the record's timestamp are later than the
      scheduled arrival, so use the latency columns rather than your own timing.
    - While one call is blocking, an earlier blocking call, such as the story's own `poll`, cannot
      return. If that adds up to more than 200 ms, apart from the lookups of new topics, the sweep
      raises ValueError. Write such clients as programs.
    - A program's record is timed from its `send`. If the record first waited in your own queue, you
      need to measure that wait yourself.

    A sweep observes aiokafka and kafka-python only through their requests. It counts a record once
    its request is sent, and `failed` and `waiting` are None. For kafka-python, latency is also
    measured from that point. For these two clients and the `minikafka.tiny` consumer, the only
    consumer columns that are measured are `fetches` and `rebalances`.
    """
    combinations = _combinations_of(settings)
    trial = replace(Trial.of(story, combinations[0], rules, 0, network), acts=parse_acts(acts))
    runs = list(product(range(len(combinations)), seeds_of(seeds)))
    measurements = []
    measure = partial(_measure, trial, combinations)
    with progress() as show, fan_out(measure, runs, workers, trial.functions) as results:
        for measurement in results:
            measurements.append(measurement)
            show(bar(len(measurements), len(runs), "runs"))
    labels = [{**combinations[number], "seed": seed} for number, seed in runs]
    return _table_of(labels, measurements)


class Measurement(NamedTuple):
    """The result of one run."""

    built_in: Row
    own: Row  # the columns that the story has returned
    notes: list[str]


def _combinations_of(settings: Mapping[str, Iterable[Any]]) -> list[Row]:
    """Every way to choose one value for each setting. Raises ValueError."""
    if not isinstance(settings, Mapping):
        raise ValueError(f"settings must look like {{'linger_ms': [0, 5]}}, not {settings!r}")
    choices = {}
    for name, values in settings.items():
        if name in ("seed", FAILURE, *MEASURES):
            raise ValueError(f"{name} is a column of the result, so a setting needs another name")
        is_list = isinstance(values, Iterable) and not isinstance(values, str | bytes)
        choices[name] = [*map(_choice, _choice(values))] if is_list else []
        if not choices[name]:
            raise ValueError(f"{name} needs a list of one or more values, not {values!r}")
    return [dict(zip(choices, each, strict=True)) for each in product(*choices.values())]


def _table_of(labels: Sequence[Row], measurements: Sequence[Measurement]) -> Rows:
    """Give all runs the same columns. `labels` has each run's settings and seed.

    If a setting or a story's own column has the name of a built-in one, it replaces that column.
    """
    built_in_names = dict.fromkeys(name for each in measurements for name in each.built_in)
    own_names = dict.fromkeys(name for each in measurements for name in each.own)
    taken = {FAILURE, *own_names, *labels[0]}
    rows = Rows()
    rows.titles = {name: TITLES[name] for name in built_in_names if name not in taken}
    rows.notes = tuple(sorted({note for each in measurements for note in each.notes}))
    for label, (built_in, own, _) in zip(labels, measurements, strict=True):
        failure = {FAILURE: built_in.get(FAILURE, "")} if FAILURE in built_in_names else {}
        measured = {name: built_in.get(name) for name in rows.titles}
        rows.append({**failure, **label, **measured, **own_names, **own})
    return rows


def _choice(value: Any) -> Any:
    value = plain_scalar(value)
    return value.tolist() if hasattr(value, "tolist") else value


@collecting_rarely()
@closing_programs()
def _measure(trial: Trial, combinations: Sequence[Row], run: tuple[int, int]) -> Measurement:
    """Play one run, which is given as the index of its combination and its seed."""
    settings, seed = combinations[run[0]], run[1]
    meters = []
    own: Row = {}

    def timed(sim: Simulator) -> None:
        meters.append(Meter(sim))
        with reporting_failures(sim), SleepWatch(sim, trial.story):
            own.update(_own_columns(trial.story(sim, **settings), settings))

    try:
        sim = play(timed, seed, trial.acts, rules=trial.rules, network=trial.network)
        check_acts(trial.acts, sim)
        if not sim.cluster_hosts():
            raise ValueError("a story must start its brokers on the simulator that it is given")
        require_outcome(sim)
        row = meters[0].read(trial.acts)
    except Exception as error:
        error.add_note(f"in the run with {settings} and seed {seed}")
        raise
    return Measurement(row, own, [*meters[0].notes])


def _own_columns(result: object, settings: Row) -> Row:
    """What a story has returned, if it is a dict. Raises ValueError."""
    own = {str(name): each for name, each in result.items()} if isinstance(result, Mapping) else {}
    for name in own:
        if name in ("seed", FAILURE, *settings, *MEASURES, *MORE):
            raise ValueError(f"{name} is a column already, so the story must return another name")
    return {name: plain_scalar(each) for name, each in own.items()}
