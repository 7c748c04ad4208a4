"""Two settings with the same arrivals and faults, over many seeds: how often is a record lost?

      runs that lose at least n records

      100 % ┤                            A  acks = 1
            │▒▒▒▒▒▒▒▒▒▒▒                 B  acks = all
            │●━━━●━━━●▒▒▒▒               ▒  the 95 % confidence interval
            │▒▒▒▒▒▒▒▒●━━━●
        0 % ┤■╌╌╌■╌╌╌■╌╌╌■╌╌ n
             1   2   3   4

    def sale(sim, acks): ...                     a story, as for the theatre, with settings
    both = twins(sale, {"acks": 1}, {"acks": "all"}, seeds=20)
    both.a.lost                                  how many records each run lost
    both.figure()                                the picture above
    both.figure(of="leaderless_s")               the same for the time without a leader

One run shows that something can happen. Many runs show how often. The seed controls everything that
is random, so both settings get the same records at the same times, and the same faults.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass
from functools import partial
from math import ceil, sqrt
from statistics import fmean
from typing import TYPE_CHECKING, Any, NamedTuple

from minikafka.node import MS
from minikafka.ruleset import Rules, RuleSet
from minikafka.simulator.account import account_of
from minikafka.simulator.account.outages import Outages
from minikafka.simulator.account.totals import ACKS_0_NOTE
from minikafka.simulator.hardware import Link
from minikafka.simulator.replay.failover import failover_ms
from minikafka.simulator.replay.fault_phrases import Act, parse_acts
from minikafka.simulator.replay.stories import check_acts, play
from minikafka.simulator.simulator import Simulator
from minikafka.support.extras import needs
from minikafka.support.numeric import plain_argument
from minikafka.viz.render.theme import LIGHT
from minikafka.viz.replay import scene_of
from minikafka.viz.scene.scene import Price

if TYPE_CHECKING:
    from plotly.graph_objects import Figure

Z_95 = 1.96
"""The z-score of a 95 % confidence interval."""


MEASURES = {
    "lost": ("How often are acknowledged records lost?", "lost records"),
    "duplicates": ("How often are records written twice?", "duplicates"),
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

    def share(self, least: float, of: str = "lost") -> float:
        """The share of runs in which the metric `of` is at least `least`."""
        return fmean(getattr(run, of) >= least for run in self.runs)

    def spread(self, least: float, of: str = "lost") -> tuple[float, float]:
        """The 95 % confidence interval of that share (Wilson's interval)."""
        count, share = len(self.runs), self.share(least, of)
        weight = Z_95**2 / count
        middle = share + weight / 2
        reach = Z_95 * sqrt(share * (1 - share) / count + weight / (4 * count))
        low, high = (middle - reach) / (1 + weight), (middle + reach) / (1 + weight)
        return max(0.0, low), min(1.0, high)

    def __str__(self) -> str:
        losing = sum(each > 0 for each in self.lost)
        acknowledged = sum(run.acknowledged for run in self.runs)
        leaderless_s = fmean(run.leaderless_s for run in self.runs)
        words = f"{leaderless_s:.2f} s without a leader on average"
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
    notes: tuple[str, ...] = ()

    def __str__(self) -> str:
        return "\n".join([str(self.a), str(self.b), *self.notes])

    def figure(self, title: str = "", *, of: str = "lost") -> Figure:
        """The share of runs in which a metric is at least n, with its confidence interval."""
        with needs("a chart", "lab"):
            from plotly.graph_objects import Scatter

        from minikafka.viz.render.plots import Chart

        if of not in MEASURES:
            raise ValueError(f"of must be one of {', '.join(MEASURES)}, not {of!r}")
        question, unit = MEASURES[of]
        most = max(getattr(run, of) for run in (*self.a.runs, *self.b.runs))
        if of.endswith("_s"):
            counts = [round((most or 1) * step / 24, 3) for step in range(1, 26)]
        else:
            counts = list(range(1, max(most, 4) + 2))
        bands, lines = [], []
        looks = ("write", "solid", "circle"), ("commit", "dash", "square")
        for twin, (idea, dash, symbol) in zip((self.a, self.b), looks, strict=True):
            low, high = zip(*(twin.spread(count, of) for count in counts), strict=True)
            edge = [round(100 * share, 1) for share in (*high, *reversed(low))]
            bands.append(Scatter(
                x=[*counts, *reversed(counts)], y=edge, fill="toself", opacity=0.6, mode="lines",
                fillcolor=LIGHT[f"{idea}-soft"], line={"width": 0}, hoverinfo="skip",
                showlegend=False,
            ))  # fmt: skip
            lines.append(Scatter(
                x=counts, y=[round(100 * twin.share(count, of), 1) for count in counts],
                name=twin.name, mode="lines+markers", marker={"symbol": symbol, "size": 8},
                line={"color": LIGHT[idea], "dash": dash},
            ))  # fmt: skip
        return Chart([*bands, *lines], layout={
            "title": title or question, "height": 340,
            "xaxis": {"title": f"n {unit}", "dtick": 1 if len(counts) < 12 else None},
            "yaxis": {"title": "runs with at least n, %", "range": [-3, 103]},
        })  # fmt: skip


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
        check_acts(faults, sims)
        for sim in sims:
            _check_end(sim)
        scenes = [scene_of(sim) for sim in sims]
        prices.append([scene.price for scene in scenes])
        notes.update(ACKS_0_NOTE for scene in scenes if scene.counted == "sent")
    of_a, of_b = zip(*prices, strict=True)
    return Twins(Twin(sides[0].name, of_a), Twin(sides[1].name, of_b), tuple(sorted(notes)))


def _check_end(sim: Simulator) -> None:
    """Raise ValueError if a partition has no leader, and may still get one."""
    assert sim.trace is not None
    account = account_of(sim.trace)
    outages = Outages(account.history)
    for partition, intervals in outages.by_partition.items():
        if intervals and outages.lacks_leader(partition, account.last):
            left_ms = failover_ms(sim) - (sim.now - intervals[-1][0]) / MS
            if left_ms > 0:
                raise ValueError(
                    f"the story ends during the failover of {partition.name}, so its length and "
                    f"its losses are not known; let it run {ceil(left_ms / 1_000)} s longer"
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
