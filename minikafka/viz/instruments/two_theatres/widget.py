"""Two synchronised theatres with the same story and faults, but one different setting.

    def shop(sim, acks): ...                             a story, as for the theatre, with settings
    both = TwoTheatres(shop, {"acks": 1}, {"acks": "all"}, acts=["4 s: isolate broker-3"])
    both                                                 # play, step, and break both at once
    both.prices                                          # what the faults have cost in A and in B
    TwoTheatres(both.token)                              # "shop~acks=1~acks=all.7..4000i3"

The seed determines all random choices, so records arrive at the same times in both runs. One
pair of runs shows what can happen. `twins` (viz/twins.py) shows how often it happens.

Not done: a message exists in only one of the runs, so it cannot be dropped, delayed or duplicated.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import Any

import traitlets

from minikafka.ruleset import Rules
from minikafka.simulator.replay.fault_phrases import Act, parse_acts
from minikafka.simulator.replay.stories import with_settings
from minikafka.viz.instruments.theatre.forks import Forks
from minikafka.viz.instruments.theatre.stage import Fork, Stage, scope_of
from minikafka.viz.kit.shortened_timeouts import shortened, timeouts_of
from minikafka.viz.render.linker import files_in, read
from minikafka.viz.replay import Take, find, is_token, name_of, settings_in, settings_text
from minikafka.viz.scene.scene import Price
from minikafka.viz.twins import sides_of


class TwoTheatres(Stage, files="two_theatres"):
    """Two animated clusters, A and B, that run with different settings under the same faults.

        def shop(sim, acks):
            sim.cluster(brokers=3, default_replication_factor=3)
            till = sim.producer(acks=acks)
            sim.arrivals(0.01, lambda: till.send("orders", b"tea"))
            sim.run(4_000)

        TwoTheatres(shop, {"acks": 1}, {"acks": "all"}, acts=["3 s: isolate broker-3"])

    The two clusters share one playhead.

    - `story`: a function that takes a simulator and runs a scenario, or the name of one.
    - `a`, `b`: the keyword arguments to pass to the story on each side.
    - `acts`: timed faults and repairs for both sides, such as `["4 s: kill broker-3"]`.
    - `at_ms`: where the playhead starts; by default, before the first fault. The static image shows
      this time, or by default the end of the run.
    - `rules`: replacements for functions in `minikafka.rules` on both sides, or a pair with the
      replacements for each side.
    - `quorum`: pass False to hide the controllers.
    - `view`: as for `Theatre`.

    `story` can also be the `token` of another `TwoTheatres`, which includes the settings. If the
    token's story is neither built in nor already shown by this process, use
    `TwoTheatres(story=function, token=…)`.
    """

    names: traitlets.List[str] = traitlets.List().tag(sync=True)
    quorum = traitlets.Bool(True).tag(sync=True)

    def __init__(
        self,
        story: Callable[..., object] | str,
        a: Mapping[str, Any] | None = None,
        b: Mapping[str, Any] | None = None,
        *,
        token: str | None = None,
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
        if isinstance(story, str) and "~" not in story and not is_token(story):
            story = find(story)
        if isinstance(story, str) or token is not None:
            take = Take.parse(story if isinstance(story, str) else token or "")
            if len(take.sides) != 2 or a is not None or b is not None:
                raise ValueError("pass only a two-run token, such as shop~acks=1~acks=all.7.0")
            if isinstance(story, str):
                story = find(take.story.partition("~")[0])
            a, b = settings_in(take.story)
        elif isinstance(a, Mapping) and isinstance(b, Mapping):
            take = Take(name_of(story) + settings_text(a) + settings_text(b), seed)
        else:
            raise TypeError("two theatres need two dicts of settings, such as {'acks': 1}")
        sides = sides_of(a, b, rules)
        forks = [
            Forks(with_settings(story, side.settings), take.seed, side.rules, take.network)
            for side in sides
        ]
        super().__init__(
            take._replace(acts=(*take.acts, *parse_acts(acts))),
            forks,
            Fork.played(forks, ()),
            names=[side.name for side in sides],
            scope=scope_of(story) if settings_in(take.story) == [a, b] else "nowhere",
            at_ms=take.at(at_ms or None).at_ms or 0,
            quorum=quorum,
            view=view,
            title=title,
            settings=" · ".join(filter(None, (settings, shortened(timeouts_of(story))))),
            caption=caption or f"seed {take.seed}",
        )

    @property
    def prices(self) -> tuple[Price, ...]:
        """The cost of the faults in A and in B, such as lost records and leaderless time."""
        return tuple(scene.price for scene in self._run.scenes)

    @property
    def stories(self) -> list[dict[str, Any]]:
        """The data used to draw A and B (see viz/scene/scene.py)."""
        return [scene.to_json() for scene in self._run.scenes]

    def __repr__(self) -> str:
        words = [
            f"{name}: {price.lost} of {price.acknowledged} lost"
            for name, price in zip(self.names, self.prices, strict=True)
        ]
        return f"TwoTheatres({'; '.join(words)}{self._rules_note})"

    @property
    def _still(self) -> dict[str, Any]:
        shown = {"names": self.names, "quorum": self.quorum, "view": self.view}
        return {"stories": self.stories, "time": self.at_ms * 1_000, **shown}

    @property
    def _css(self) -> str:
        return super()._css + read(files_in()["theatre.css"])  # the shared controls
