"""Plays a story with every combination of some settings, over many seeds, and measures each run.

    def shop(sim, linger_ms, acks): ...          a story (simulator/replay/stories.py)
    rows = sweep(shop, {"linger_ms": [0, 5, 50], "acks": [1, "all"]}, seeds=20)
    rows                                         the medians, as a table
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
from typing import Any

from minikafka.lab.experiments.findings.exceptions import reporting_failures
from minikafka.lab.experiments.parallel import bar, fan_out, progress, seeds_of
from minikafka.lab.experiments.search.search import Trial
from minikafka.lab.experiments.sweep.columns import FAILURE, MEASURES, MORE, TITLES, Meter, Row
from minikafka.lab.experiments.sweep.columns import UNFINISHED_NOTE as UNFINISHED_NOTE
from minikafka.lab.experiments.sweep.rows import HARMS as HARMS
from minikafka.lab.experiments.sweep.rows import IDEAS as IDEAS
from minikafka.lab.experiments.sweep.rows import Rows as Rows
from minikafka.ruleset import Rules
from minikafka.simulator.hardware import Link
from minikafka.simulator.programs.process import closing_programs
from minikafka.simulator.replay.fault_phrases import Act, parse_acts
from minikafka.simulator.replay.stories import check_acts, notes_on, play
from minikafka.simulator.simulator import Simulator
from minikafka.support.garbage import collecting_rarely
from minikafka.support.numeric import plain_scalar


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
    """Play `story(sim, **combination)` for each combination of `settings`, and each seed.

        def shop(sim: mk.Simulator, linger_ms):
            sim.broker()
            producer = sim.producer(linger_ms=linger_ms)
            sim.arrivals(0.05, lambda: producer.send("orders", b"tea"))
            sim.run(1_000)

        rows = sweep(shop, {"linger_ms": [0, 50]}, seeds=2, workers=1, network="one region")
        print(rows)
        rows.figure("p50_ms", against="linger_ms")

    Pass a `network` to measure times: "one rack", "one region", "two regions" or a `Link`. Without
    one, a message takes 15 to 23 ms, which suits an animation, but can reverse a comparison.

    Each run is a dict with its settings, its `seed`, and these columns. If the story returns a
    dict, its items become further columns. `rows.titles` has the titles of their axes.

    - `sent`, `acknowledged`: the records of all producers, even if their transaction aborts.
    - `failed`, `waiting`, `unacknowledged`: the records whose producer has reported an error, those
      without an outcome at the end, and their sum. Unlike fates, these do not depend on the log.
    - `records_per_s`: acknowledged records per second, from the first `send` to the story's end, so
      including a producer's start and any warm-up. It depends on `mk.Hardware`, so use only ratios.
    - `p50_ms`, `p95_ms`, `p99_ms`: percentiles of the time from `send`, or from its user's arrival,
      to the acknowledgement. They leave out the start of each producer.
    - `lost`, `duplicated`: the records whose fate is "lost", and the extra copies of those that are
      "written twice".
    - `unavailable_s`: the time during which a partition's leader was down, paused or isolated. A
      leader that lacks in-sync replicas does not count.
    - `requests`, `batch_records`, `batch_bytes`: the number of produce requests, and the average
      size of a batch in them. Its bytes are counted after compression.
    - `late_arrivals`, `missed_arrivals`: the users of `sim.arrivals` who had to wait for an earlier
      one, and those whose call never began.
    - `work_lost`, `work_repeated`, `work_reordered`: the counts of `count_work`.
    - `program_failure`: how a program has failed, or has lost work without any fault. If one has,
      the table and the figures begin with that, and the column is "" for the other runs.

    A story with consumers gets six more columns:

    - `poll_p50_ms`, `poll_p99_ms`: percentiles of the time from `send` to the first `poll` that
      returns the record, for all groups together.
    - `fetches`: the number of fetch requests of all consumers.
    - `peak_lag`: the highest lag of a group, summed over its partitions. It counts from the
      position, not from the committed offset. Give a group seven seconds to start before the first
      record, or the records that wait for it decide this column.
    - `no_reader_s`: the longest time that a partition had no reader, as during a rebalance. A
      member that is only busy still counts as a reader.
    - `unpolled`: the acknowledged records that no poll has returned, in the group that has the
      most. They still wait, or were skipped, aborted or lost.

    `acts` are faults for every run, such as `["3 s: kill the leader of orders-0"]`. A killed broker
    is replaced at once, unless the story sets `fast.failover.enable` to false.

    `workers` is a number of processes, or any `concurrent.futures.Executor`. The rows do not depend
    on it.

    A story has one thread, and that has three consequences:

    - A call of `sim.arrivals` that waits for `send(…).result()` holds back the next users. Inside a
      late call, `sim.now` (in µs) and the record's timestamp are later than the arrival, so use the
      table's latencies instead of your own.
    - While a call blocks, no earlier blocking call can return, such as the story's own `poll`. A
      note warns of this.
    - A program's record is timed from its `send`. If it has waited in a queue of yours before,
      measure that yourself.

    A sweep sees only the requests of aiokafka and kafka-python. It counts a record once its request
    has left, and has no `failed` or `waiting`. The latency of kafka-python begins only then. Of the
    consumers' columns, these clients and the tiny consumer get only `fetches`.

    A consumer that only checks the result is measured too, so use `count_work` for that.
    """
    if not isinstance(settings, Mapping) or not settings:
        raise ValueError(f"settings must look like {{'linger_ms': [0, 5]}}, not {settings!r}")
    choices = {}
    for name, values in settings.items():
        if name in ("seed", FAILURE, *MEASURES):
            raise ValueError(f"{name} is a column of the result, so a setting needs another name")
        is_list = isinstance(values, Iterable) and not isinstance(values, str | bytes)
        choices[name] = [*map(_choice, _choice(values))] if is_list else []
        if not choices[name]:
            raise ValueError(f"{name} needs a list of one or more values, not {values!r}")
    combinations = [dict(zip(choices, each, strict=True)) for each in product(*choices.values())]
    trial = replace(Trial.of(story, combinations[0], rules, 0, network), acts=parse_acts(acts))
    runs = list(product(range(len(combinations)), seeds_of(seeds)))
    measured = []
    measure = partial(_measure, trial, combinations)
    with progress() as show, fan_out(measure, runs, workers, trial.functions) as results:
        for result in results:
            measured.append(result)
            show(bar(len(measured), len(runs), "runs"))
    # Runs may have different columns. The user's own names replace ours in all of them.
    own_names = dict.fromkeys(name for _, own, _ in measured for name in own)
    taken = {FAILURE, *own_names, *choices}
    has_failures = any(FAILURE in row for row, _, _ in measured)
    rows = Rows()
    rows.titles = {
        name: TITLES[name] for row, _, _ in measured for name in row if name not in taken
    }
    for (number, seed), (row, own, _) in zip(runs, measured, strict=True):
        ours = {name: row.get(name) for name in rows.titles}
        lead = {FAILURE: row.get(FAILURE, "")} if has_failures else {}
        rows.append({**lead, **combinations[number], "seed": seed, **ours, **own_names, **own})
    rows.notes = tuple(sorted({note for _, _, notes in measured for note in notes}))
    return rows


def _choice(value: Any) -> Any:
    value = plain_scalar(value)
    return value.tolist() if hasattr(value, "tolist") else value


@collecting_rarely()
@closing_programs()
def _measure(
    trial: Trial, combinations: Sequence[Row], run: tuple[int, int]
) -> tuple[Row, Row, list[str]]:
    """The columns of one run, the story's own columns, and the notes about them."""
    settings, seed = combinations[run[0]], run[1]
    meters = []
    own: Row = {}

    def timed(sim: Simulator) -> None:
        meters.append(Meter(sim))
        with reporting_failures(sim):
            own.update(_own_columns(trial.story(sim, **settings), settings))

    try:
        sim = play(timed, seed, trial.acts, rules=trial.rules, network=trial.network)
        check_acts(trial.acts, [sim])
        if not sim.cluster_hosts():
            raise ValueError("a story must start its brokers on the simulator that it is given")
    except Exception as error:
        error.add_note(f"in the run with {settings} and seed {seed}")
        raise
    row = meters[0].read(trial.acts)
    return row, own, [*meters[0].notes, *notes_on(sim, trial.network)]


def _own_columns(result: object, settings: Row) -> Row:
    """What a story has returned, if it is a dict. Raises ValueError."""
    own = {str(name): each for name, each in result.items()} if isinstance(result, Mapping) else {}
    for name in own:
        if name in ("seed", FAILURE, *settings, *MEASURES, *MORE):
            raise ValueError(f"{name} is a column already, so the story must return another name")
    return {name: plain_scalar(each) for name, each in own.items()}
