"""`TwoTheatres`: the same story and faults with two settings, on one clock.

The seed determines all random choices, so records arrive at the same times in both runs. One
pair of runs shows what can happen. `twins` (viz/twins.py) shows how often it happens.
"""

from collections.abc import Callable, Mapping, Sequence

from minikafka.ruleset import Rules
from minikafka.simulator.replay.fault_phrases import Act
from minikafka.simulator.replay.stories import with_settings
from minikafka.trace import trace_of
from minikafka.viz.kit.price import Price, price_of
from minikafka.viz.kit.run import paragraph
from minikafka.viz.kit.shortened_timeouts import shortened, timeouts_of
from minikafka.viz.theatre.copied_line import call_of
from minikafka.viz.theatre.performance import Script
from minikafka.viz.theatre.stage import DRAWN_BY, Stage
from minikafka.viz.theatre.stories import find
from minikafka.viz.twins import sides_of


class TwoTheatres(Stage):
    """Replays a story with two settings, A and B, and lets you inject the same faults into both.

        def shop(sim, acks):
            sim.cluster(brokers=3, default_replication_factor=3)
            till = sim.producer(acks=acks)
            sim.arrivals(0.01, lambda: till.send("orders", b"tea"))
            sim.run(4_000)

        TwoTheatres(shop, {"acks": 1}, {"acks": "all"}, acts=["3 s: isolate broker-3"])

    - `story`: a function that takes a simulator and runs a scenario, or the name of a built-in one.
    - `a`, `b`: the keyword arguments to pass to the story on each side.
    - `rules`: replacements for functions in `minikafka.rules` on both sides, or a pair with the
      replacements for each side.
    - `quorum`: pass False to leave out the view of the controllers' elections.
    - `seed`, `acts`, `at_ms` and `view`: as for `Theatre`. An act cannot name a single message,
      because a message exists in only one of the runs.
    """

    def __init__(
        self,
        story: Callable[..., object] | str,
        a: Mapping[str, object],
        b: Mapping[str, object],
        *,
        seed: int = 7,
        acts: Sequence[str | Act] = (),
        at_ms: float = 0,
        rules: Rules | tuple[Rules, Rules] = None,
        quorum: bool = True,
        view: str = "auto",
        title: str = "The same faults with two settings",
        settings: str = "",
        caption: str = "",
    ) -> None:
        story = find(story) if isinstance(story, str) else story
        if not (isinstance(a, Mapping) and isinstance(b, Mapping)):
            raise TypeError("two theatres need two dicts of settings, such as {'acks': 1}")
        sides = sides_of(a, b, rules)
        replaced = tuple(side.rules.replaced for side in sides)
        options = {
            "rules": replaced if any(replaced) else None,
            "quorum": None if quorum else False,
        }
        self._views = [name for name in DRAWN_BY if quorum or name != "raft" or name == view]
        super().__init__(
            [Script(with_settings(story, it.settings), seed, it.rules, None) for it in sides],
            acts,
            view=view,
            at_ms=at_ms or None,
            names=[f"{letter} ({side.name})" for letter, side in zip("AB", sides, strict=True)],
            call=call_of("TwoTheatres", story, a, b, seed=seed, **options),
            title=title,
            settings=paragraph(settings, shortened(timeouts_of(story))),
            caption=caption,
        )

    @property
    def prices(self) -> tuple[Price, ...]:
        """The cost of the faults in A and in B, such as lost records and leaderless time."""
        return tuple(price_of(trace_of(sim)) for sim in self._sims)

    def __repr__(self) -> str:
        words = [
            f"{name}: {price.lost} of {price.acknowledged} lost"
            for name, price in zip(self.names, self.prices, strict=True)
        ]
        return f"TwoTheatres({'; '.join(words)})"
