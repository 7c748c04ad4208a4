"""Two settings with the same arrivals and faults, over many seeds: how often is a record lost?

    def sale(sim, acks): ...                     a story, as for the theatre, with settings
    both = twins(sale, {"acks": 1}, {"acks": "all"}, seeds=20)
    both.a.lost                                  how many records each run lost
    both.figure()                                a box for each setting, as in a sweep's chart
    both.figure(of="leaderless_s")               the same for the time without a leader

One run shows that something can happen. Many runs show how often. The seed controls everything that
is random, so both settings get the same records at the same times, and the same faults.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass
from functools import partial
from math import inf
from statistics import fmean
from typing import TYPE_CHECKING, Any, NamedTuple

from minikafka.ruleset import Rules, RuleSet
from minikafka.simulator.account import account_of
from minikafka.simulator.account.outages import Outages
from minikafka.simulator.account.totals import ACKS_0_NOTE, Tally
from minikafka.simulator.hardware import Link
from minikafka.simulator.replay.failover import open_failovers
from minikafka.simulator.replay.fault_phrases import Act, parse_acts
from minikafka.simulator.replay.stories import check_acts, play
from minikafka.simulator.simulator import Simulator
from minikafka.support.extras import needs
from minikafka.support.numeric import plain_argument
from minikafka.trace import trace_of
from minikafka.viz.kit.price import Price, price_of

if TYPE_CHECKING:
    from plotly.graph_objects import Figure

MEASURES = {
    "lost": ("How many acknowledged records are lost?", "records lost"),
    "duplicates": ("How many records are written twice?", "records written twice"),
    "leaderless_s": ("How long is a partition without a leader?", "seconds without a leader"),
    "unread_s": ("How long does a record stay unread?", "seconds until a record is read"),
}
"""The fields of `Price` that a figure can show, with its title and the unit of its axis."""


@dataclass(frozen=True, slots=True)
class Twin:
    """One setting, and the cost of each of its runs."""

    name: str
    runs: tuple[Price, ...]

    @property
    def lost(self) -> list[int]:
        return [run.lost for run in self.runs]

    def __str__(self) -> str:
        losing = sum(each > 0 for each in self.lost)
        acknowledged = sum(run.acknowledged for run in self.runs)
        leaderless_s = fmean(run.leaderless_s for run in self.runs)
        words = f"{leaderless_s:.2f} s without a leader on average"
        if leaderless_s == inf:
            count = sum(run.leaderless_s == inf for run in self.runs)
            words = f"{count} of {len(self.runs)} runs end without a leader"
        if acknowledged:
            records = f"{sum(self.lost)} of {acknowledged} acknowledged"
            words = f"{losing} of {len(self.runs)} runs lose records ({records}); {words}"
        if duplicates := sum(run.duplicates for run in self.runs):
            words += f"; {duplicates} written twice"
        return f"{self.name}: {words}"


@dataclass(frozen=True, slots=True)
class Twins:
    """Both settings, over the same seeds. `notes` name what the result may depend on."""

    a: Twin
    b: Twin
    seeds: tuple[int, ...]
    notes: tuple[str, ...] = ()

    def __str__(self) -> str:
        return "\n".join([str(self.a), str(self.b), *self.notes])

    def figure(self, title: str = "", *, of: str = "lost") -> Figure:
        """A box plot of the metric `of` for each setting, with a point for each seed."""
        with needs("a chart", "lab"):
            from minikafka.viz.render.plots import runs_box, runs_chart, runs_layout

        if of not in MEASURES:
            raise ValueError(f"of must be one of {', '.join(MEASURES)}, not {of!r}")
        question, unit = MEASURES[of]
        rows = [
            {"setting": f"{side}: {twin.name}", "seed": seed, of: getattr(run, of)}
            for side, twin in (("A", self.a), ("B", self.b))
            for seed, run in zip(self.seeds, twin.runs, strict=True)
        ]
        layout = runs_layout(title or question, "setting", unit)
        return runs_chart([runs_box(rows, "setting", of)], layout, len(self.seeds), "box plot")


def twins(
    story: Callable[..., object],
    a: Mapping[str, Any],
    b: Mapping[str, Any],
    *,
    seeds: int | Iterable[int] = 20,
    acts: Iterable[str | Act] = (),
    rules: Rules | tuple[Rules, Rules] = None,
    network: Link | str | None = None,
) -> Twins:
    """Play a story with the settings `a` and with `b`, once for each seed.

    `acts` are the faults, such as `["3 s: kill broker-1"]`, if the story has none of its own.
    `rules` replaces rules on both sides, or is a pair with the rules for each side. `network` is
    "one rack", "one region", "two regions" or a `Link`; the default is the same as for `Simulator`.

    Raises ValueError if a run ends during a failover, whose length and losses are not known yet.
    """
    a, b, seeds = map(plain_argument, (a, b, seeds))
    chosen = tuple(range(seeds) if isinstance(seeds, int) else seeds)
    if not chosen:
        raise ValueError("seeds must be at least 1")
    faults, sides = parse_acts(acts), sides_of(a, b, rules)
    prices = []
    notes = set[str]()
    for seed in chosen:
        sims = [
            play(partial(story, **each.settings), seed, faults, rules=each.rules, network=network)
            for each in sides
        ]
        for sim in sims:
            check_acts(faults, sim)
            _check_end(sim)
        prices.append([*map(_final_price, sims)])
        notes.update(ACKS_0_NOTE for sim in sims if Tally(trace_of(sim)).has_acks_0)
    of_a, of_b = zip(*prices, strict=True)
    return Twins(Twin(sides[0].name, of_a), Twin(sides[1].name, of_b), chosen, tuple(sorted(notes)))


def _final_price(sim: Simulator) -> Price:
    """The length of an outage that is not over is unknown."""
    is_open = Outages(account_of(trace_of(sim)).history).is_open
    price = price_of(trace_of(sim))
    return price._replace(leaderless_s=inf) if is_open else price


def _check_end(sim: Simulator) -> None:
    """Raise ValueError if a partition has no leader, and may still get one.

    Unlike `require_outcome`, it also refuses a failover that can lose nothing, because the result
    includes the time without a leader.
    """
    for partition, left_s in open_failovers(sim):
        raise ValueError(
            f"the story ends during the failover of {partition.name}, so its length and "
            f"its losses are not known; let it run {left_s} s longer"
        )


class Side(NamedTuple):
    """One side of a comparison. Its name says how it differs from the other side."""

    name: str
    settings: Mapping[str, Any]
    rules: RuleSet


def sides_of(
    a: Mapping[str, Any], b: Mapping[str, Any], rules: Rules | tuple[Rules, Rules]
) -> tuple[Side, Side]:
    pair = rules if isinstance(rules, tuple) and len(rules) == 2 else (rules, rules)
    of_a, of_b = map(RuleSet.of, pair)
    one, two = {**a, **of_a.replaced}, {**b, **of_b.replaced}
    return Side(differences(one, two), a, of_a), Side(differences(two, one), b, of_b)


def differences(settings: Mapping[str, Any], others: Mapping[str, Any]) -> str:
    """The settings that differ from `others`, such as "acks = 1"."""
    differs = {name: each for name, each in settings.items() if others.get(name, ...) != each}
    words = ", ".join(f"{key} = {getattr(each, '__name__', each)}" for key, each in differs.items())
    return words or ("the same" if settings == others else "the default")
