"""`Theatre`: a story that the reader can break."""

from collections.abc import Sequence

from minikafka.ruleset import Rules, RuleSet
from minikafka.simulator.hardware import Link
from minikafka.simulator.replay.fault_phrases import Act, parse_acts
from minikafka.simulator.replay.stories import Story
from minikafka.simulator.simulator import Simulator
from minikafka.trace import Trace, trace_of
from minikafka.viz.kit.price import Price, price_of
from minikafka.viz.kit.run import Run, simulator_of
from minikafka.viz.kit.shortened_timeouts import shortened, timeouts_of
from minikafka.viz.theatre.copied_line import call_of
from minikafka.viz.theatre.performance import Performance, Script
from minikafka.viz.theatre.stage import Stage
from minikafka.viz.theatre.stories import find


class Theatre(Stage):
    """Replays a story, and lets you inject faults at any moment.

        Theatre("failover", acts=["5 s: kill broker-3"])

    Click a node, a link or a program, and choose a fault or a repair. The story then runs again
    with that act, which replaces any later ones. If the story ends before the act's consequences
    have played out, the simulation goes on. With default timeouts, it ends 17 to 50 s after the
    act.

    - `story`: a story (a function that takes a simulator and runs a scenario), or the name of a
      built-in one: "failover", "kafka_failover" or "election". A simulator that has already run
      can be replayed, but not broken.
    - `seed`: the seed of each run.
    - `acts`: timed faults and repairs, such as `["5 s: kill broker-3"]`.
    - `at_ms`: the moment at which the replay opens, and which the static image shows. The default
      is the end of the run.
    - `rules`: replacements for functions in `minikafka.rules`.
    - `network`: "one rack", "one region", "two regions" or a `Link`. The default is the same as
      for `Simulator`.
    - `partitions`: one or two partitions to show, such as `["orders-2"]`.
    - `view`: the view to begin with. "raft" is `Election`, "replicas" is `Failover`, and "brokers",
      "plain" or "auto" is `Cluster`.
    - `aftermath`: pass False to end the run with these `acts` where the story ends or raises, as a
      search does.

    The menu does not offer a client outside a program (see `sim.process`). If an act makes the
    story raise an exception, a note below the diagram names it.
    """

    def __init__(
        self,
        story: Story | Simulator | Trace | str,
        *,
        seed: int = 7,
        acts: Sequence[str | Act] = (),
        at_ms: float | None = None,
        rules: Rules = None,
        network: Link | str | None = None,
        partitions: Sequence[str] = (),
        view: str = "auto",
        aftermath: bool = True,
        title: str = "A cluster. Break it.",
        settings: str = "",
        caption: str = "",
    ) -> None:
        story = find(story) if isinstance(story, str) else story
        if isinstance(story, Simulator | Trace):
            for name, value in ("rules", rules), ("network", network):
                if value is not None:
                    raise TypeError(f"a finished run keeps its {name}; pass {name}= to Simulator")
            scripts, first = [], Performance(simulator_of(story))
        elif callable(story):
            scripts = [Script(story, seed, rules, network, None if aftermath else parse_acts(acts))]
            first = scripts[0].perform(())
        else:
            raise TypeError(f"a theatre needs a story, its name or a simulator, not {story!r}")

        known = [each.name for each in Run(first.sim).partitions] if partitions else []
        if len(partitions) > 2 or any(name not in known for name in partitions):
            raise ValueError(f"partitions must be one or two of {known}, not {partitions!r}")
        self._partitions = [*partitions]
        options = {
            "rules": RuleSet.of(rules).replaced or None,
            "network": network,
            "partitions": self._partitions or None,
        }
        self._shortened = shortened(timeouts_of(story))
        super().__init__(
            scripts,
            acts,
            finished=None if scripts else first,
            view=view,
            at_ms=at_ms,
            call=call_of("Theatre", story, seed=seed, **options) if scripts else "",
            title=title,
            settings=settings,
            caption=caption,
        )

    @property
    def sim(self) -> Simulator:
        """The simulator at the end of the displayed run."""
        return self._sims[0]

    @property
    def price(self) -> Price:
        """The cost of the faults in the displayed run, such as lost records and leaderless time."""
        return price_of(trace_of(self.sim))

    def __repr__(self) -> str:
        return f"{self.call}, acts={self.acts})" if self.call else f"Theatre({self.sim!r})"
