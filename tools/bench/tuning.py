"""Checks whether the best settings in the simulator are also the best on a real broker.

    goal       10,000 records per second, p99 under 20 ms, as few requests as possible
    search     every batch.size × linger.ms in the simulator, with the fitted model
    choose     the best setting that meets the limit
    measure    that setting, its neighbours in linger.ms, and Kafka's defaults, in turn

The choice holds if it meets the limit on the real broker, and no neighbour that also meets it is
more than 10 % better. The simulator does not model stalls (other programs, the garbage collector,
late timers), which can only increase latency. The search therefore keeps a margin of HEADROOM below
a latency limit. A limit on requests gets no margin, because stalls barely affect the request count.
Both rules come from a real run: with a 20 % margin on every limit, the choice for the last goal
waited 1 ms longer than necessary.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from statistics import median
from typing import Any

from bench import calibrate
from bench.broker import machine, machine_text, short
from bench.child_process import apart
from bench.servers import Server, side_by_side, topic
from bench.stage import TOPIC, Load, Machines, Simulated, Sockets, Stage, perform
from bench.trade import Plan as Plan

BATCH_SIZES = 1_024, 2_048, 4_096, 8_192, 16_384, 32_768
LINGER_MS = 0, 1, 2, 3, 4, 5, 7, 10, 13, 16, 20, 30, 50
DEFAULTS = 16_384, 5
HEADROOM = 0.15
CLOSE = 1.1
MEASURES = {"p50_ms": "median, ms", "p99_ms": "p99, ms", "requests": "requests/s"}

Setting = tuple[int, int]
"""batch.size and linger.ms."""
Figures = dict[str, float]


@dataclass(frozen=True, slots=True)
class Goal:
    """Minimise the `objective` metric while the `limited` metric is at most `limit`."""

    name: str
    per_s: int
    limited: str
    limit: float
    objective: str

    def load(self) -> Load:
        return Load(count=self.per_s * 3 // 2, per_s=self.per_s)

    def is_met(self, figures: Figures, headroom: float = 0.0) -> bool:
        return figures[self.limited] <= self.limit * (1 - headroom)


GOALS = [
    Goal("10,000 records/s, p99 under 20 ms, fewest requests", 10_000, "p99_ms", 20, "requests"),
    Goal("2,000 records/s, median under 4 ms, fewest requests", 2_000, "p50_ms", 4, "requests"),
    Goal("5,000 records/s, under 500 requests/s, lowest median", 5_000, "requests", 500, "p50_ms"),
]


def play(stage: Stage, setting: Setting, goal: Goal) -> Figures:
    batch_size, linger_ms = setting
    load = goal.load()
    outcome = perform(stage, {"batch_size": batch_size, "linger_ms": linger_ms}, load)
    assert outcome.p50_ms is not None and outcome.p99_ms is not None
    requests = outcome.requests * goal.per_s / load.count
    return {"p50_ms": outcome.p50_ms, "p99_ms": outcome.p99_ms, "requests": requests}


def search(machines: Machines, goal: Goal) -> tuple[Setting, dict[Setting, Figures]]:
    """Return the best setting in the simulator, and the simulated results of all settings.

    Ties go to the smallest batch.size, then the shortest linger.ms. Raises RuntimeError if no
    setting meets the limit.
    """
    every = [(batch_size, linger_ms) for batch_size in BATCH_SIZES for linger_ms in LINGER_MS]
    found = {setting: play(Simulated(machines), setting, goal) for setting in every}
    headroom = 0.0 if goal.limited == "requests" else HEADROOM
    feasible = [s for s in every if goal.is_met(found[s], headroom)]
    if not feasible:
        raise RuntimeError(f"no setting meets this goal: {goal.name}")
    return min(feasible, key=lambda setting: found[setting][goal.objective]), found


def contenders(chosen: Setting) -> list[Setting]:
    """The settings to measure: the choice, a shorter and a longer linger.ms, Kafka's defaults."""
    batch_size, linger_ms = chosen
    at = LINGER_MS.index(linger_ms)
    near = [(batch_size, each) for each in LINGER_MS[max(0, at - 1) : at + 2]]
    return list(dict.fromkeys([chosen, *near, DEFAULTS]))


def one_round(address: str, goals: list[list[Setting]]) -> list[list[Figures]]:
    """Measure the contenders for each goal on a real broker. Called through `apart`."""
    stage = Sockets(address)
    return [
        [play(stage, (batch_size, linger_ms), goal) for batch_size, linger_ms in settings]
        for goal, settings in zip(GOALS, goals, strict=True)
    ]


def run(plan: Plan, advance: Callable[[], object]) -> dict[str, Any]:
    """Fit, search and measure. Raises Unavailable if Java or Maven is needed but missing."""
    with side_by_side(plan.beside_apache) as servers:
        brokers = {name: try_out(server, plan, advance) for name, server in servers.items()}
    return {"plan": {"rounds": plan.rounds}, "machine": machine(), "brokers": brokers}


def try_out(server: Server, plan: Plan, advance: Callable[[], object]) -> list[dict[str, Any]]:
    """Test every goal on one broker."""
    address = server.address
    with topic(server, TOPIC):
        apart(calibrate.warm, address)
        probes = [apart(calibrate.measure, address) for _ in range(plan.rounds)]
        machines, _ = calibrate.fit(calibrate.medians(probes))
        found = [search(machines, goal) for goal in GOALS]
        candidates = [contenders(chosen) for chosen, _ in found]
        advance()
        rounds = []
        for _ in range(plan.rounds):
            rounds.append(apart(one_round, address, candidates))
            advance()
    return [
        judged(goal, found[i][1], candidates[i], [each[i] for each in rounds])
        for i, goal in enumerate(GOALS)
    ]


def judged(
    goal: Goal,
    predicted: dict[Setting, Figures],
    settings: list[Setting],
    rounds: list[list[Figures]],
) -> dict[str, Any]:
    """Compare predictions with measurements, and decide whether the choice (row 0) held."""
    rows: list[dict[str, Any]] = []
    for i, setting in enumerate(settings):
        played = [each[i] for each in rounds]
        measured = {m: median(figures[m] for figures in played) for m in MEASURES}
        row = {"batch_size": setting[0], "linger_ms": setting[1], "rounds": played}
        rows.append(row | {"predicted": predicted[setting], "measured": measured})
    feasible = [row for row in rows if goal.is_met(row["measured"])]
    held = rows[0] in feasible
    if held:
        best = min(row["measured"][goal.objective] for row in feasible)
        held = rows[0]["measured"][goal.objective] <= CLOSE * best
    return {"goal": goal.name, "held": held, "rows": rows}


def report(results: dict[str, Any]) -> str:
    """A table of predicted → measured results for each broker and goal, with the choice first."""
    lines = []
    for name, goals in results["brokers"].items():
        for goal in goals:
            lines += [
                "",
                f"== {name}: {goal['goal']}: {'held' if goal['held'] else 'did not hold'}",
            ]
            heads = "".join(f"{title:>22}" for title in MEASURES.values())
            lines.append(f"{'batch.size':>10}{'linger.ms':>11}{heads}")
            for row in goal["rows"]:
                setting = f"{row['batch_size']:>10,}{row['linger_ms']:>11}"
                lines.append(
                    setting + "".join(f"{_cell(row, measure):>22}" for measure in MEASURES)
                )
    return "\n".join([*lines[1:], machine_text(results)])


def _cell(row: dict[str, Any], measure: str) -> str:
    return f"{short(row['predicted'][measure])} → {short(row['measured'][measure])}"
