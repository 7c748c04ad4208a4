"""The tree of forks and the tokens, which `Theatre` and `TwoTheatres` share.

      browser                                     kernel
      {"act": "5000k3", "preview": true}   ─►     plays from a checkpoint until just after the act
      draws the fork                       ◄─     {"preview": its scene}
      {"act": "5000k3"}                    ─►     plays to the end
      adds it to the tree, and plays on    ◄─     scenes, forks

This way, the reader sees a fault without waiting for the rest of the run.
"""

from __future__ import annotations

import json
import re
from collections.abc import Callable, Sequence
from typing import Any, NamedTuple

import traitlets

from minikafka.simulator.replay.fault_phrases import FOR_MESSAGES, Act, parse_acts
from minikafka.simulator.replay.stories import check_acts, mismatch, refusal
from minikafka.simulator.simulator import Simulator
from minikafka.support.garbage import collecting_rarely
from minikafka.viz.instruments.theatre.decisions import Decision
from minikafka.viz.instruments.theatre.details import add_details
from minikafka.viz.instruments.theatre.forks import Acts, Forks
from minikafka.viz.kit.shortened_timeouts import shortened_in
from minikafka.viz.notebook.base import Instrument
from minikafka.viz.render.javascript import run, still
from minikafka.viz.render.static import MARGIN, svg, with_small_print
from minikafka.viz.replay import STORIES, Take, find, name_of, scene_of
from minikafka.viz.scene.scene import Scene

MAX_FORKS = 12
"""With more runs than this, the oldest side branches are removed. The selected run and its
ancestors always stay, so undo always works."""
VIEWS = ("auto", "plain", "brokers", "replicas", "raft")
PREVIEW_MS = 50
"""A preview continues this long after its act, so that the messages in flight arrive."""


class Fork(NamedTuple):
    """A node in the fork tree. It has a simulator and a scene for each theatre."""

    sims: Sequence[Simulator]
    scenes: Sequence[Scene]
    encoded: str  # every fork sends all scenes, and a string is much faster to send than lists

    @classmethod
    def played(cls, sides: Sequence[Forks], acts: Acts) -> Fork:
        sims = [side.play(acts) for side in sides]
        decisions = [side.decisions[acts] for side in sides]
        return cls.of(sims, [*map(detailed_scene, sims, decisions, strict=False)])

    @classmethod
    def of(cls, sims: Sequence[Simulator], scenes: Sequence[Scene]) -> Fork:
        encoded = json.dumps([each.to_json() for each in scenes], separators=(",", ":"))
        return cls(sims, scenes, encoded)


class Stage(Instrument):
    """One or two theatres, whose runs fork together."""

    scenes: traitlets.List[str] = traitlets.List().tag(sync=True)
    forks: traitlets.List[dict[str, Any]] = traitlets.List().tag(sync=True)
    fork = traitlets.Int(0).tag(sync=True)
    moment = traitlets.Int(0).tag(sync=True)
    at_ms = traitlets.Int(0, min=0).tag(sync=True)
    view = traitlets.Enum(VIEWS, "auto").tag(sync=True)
    """The kind of diagram to show. See `Theatre` for the choices."""
    request: traitlets.Dict[str, Any] = traitlets.Dict().tag(sync=True)
    """The reader's latest act, such as {"id": 1, "act": "5000k3"}, or all "acts" of a run."""
    response: traitlets.Dict[str, Any] = traitlets.Dict().tag(sync=True)
    """The id of that request, and an "error" that is empty on success."""
    scope = traitlets.Unicode().tag(sync=True)
    """Where a token can resolve the story: "anywhere", "module", "notebook" or "nowhere"."""
    replaced_rules: traitlets.List[str] = traitlets.List().tag(sync=True)
    """The names of the rules that a token needs, but does not contain."""
    problem = traitlets.Unicode().tag(sync=True)
    """The reason why no faults can be added to this run, or "" if they can."""
    asked = traitlets.Unicode().tag(sync=True)
    answered = traitlets.Unicode().tag(sync=True)

    def __init__(self, take: Take, sides: Sequence[Forks], first: Fork, **traits: Any) -> None:
        if traits["view"] not in VIEWS:
            raise ValueError(f"view must be one of {', '.join(VIEWS)}, not {traits['view']!r}")
        self._take, self._sides = take, sides
        self._runs: dict[Acts, Fork] = {(): first}  # a parent comes before its forks
        replaced = {name for sim in first.sims for name in sim.rules.replaced}
        super().__init__(replaced_rules=sorted(replaced), **traits)
        self.play(take.acts)

    @property
    def token(self) -> str:
        """A string that identifies the story, seed, faults and current time.

        To return to this moment, pass it to the widget's class or to `minikafka sim --at`. In
        another process, also pass the story with `story=` or `--story`, unless it is built in.
        """
        return str(self._take._replace(acts=self._acts, at_ms=self.at_ms or None))

    @property
    def acts(self) -> list[str]:
        """The faults and repairs in the selected run."""
        return [str(act) for act in self._acts]

    def act(self, act: Act | str) -> None:
        """Fork the selected run by adding a fault or repair, such as "5 s: kill broker-3".

        The fork omits any acts that come later in the selected run. Raises ValueError if the act is
        invalid or the run cannot fork.
        """
        self.play(self._with(act))

    def play(self, acts: Sequence[str | Act]) -> None:
        """Select the run with exactly these faults and repairs, simulating it if necessary.

        If this raises an error, the existing runs are unchanged.
        """
        chosen, runs = parse_acts(acts), dict(self._runs)
        for count in range(1, len(chosen) + 1):
            if (path := chosen[:count]) not in runs:
                self._check(path[-1], runs[path[:-1]])
                runs[path] = Fork.played(self._sides, path)
                if all(path[-1] in sim._missed_acts for sim in runs[path].sims):
                    check_acts(path[-1:], runs[path].sims[0])
        while len(runs) > max(MAX_FORKS, len(chosen) + 1):
            needed = {chosen, *(each[:-1] for each in runs)}
            del runs[removed := next(each for each in runs if each not in needed)]
            for side in self._sides:
                del side.checkpoints[removed], side.decisions[removed]
        self._runs = runs
        self._select(chosen)

    def svg(self, width: int = 720) -> str:
        """Return a static SVG of the moment at `at_ms`. The class describes its default."""
        picture = still(self.files, width=width - 2 * MARGIN, **self._still)
        return svg(with_small_print(picture, shortened_in(self.settings)))

    def text(self) -> str:
        """Return a text description of the diagram."""
        return str(run(self.files, "inWords", **self._still))

    @property
    def _still(self) -> dict[str, Any]:
        """The arguments of `still` and `inWords` in the subclass's JavaScript."""
        raise NotImplementedError

    @property
    def _rules_note(self) -> str:
        names = ", ".join(self.replaced_rules)
        return names and f"; its token needs your rules: {names}"

    @property
    def _acts(self) -> Acts:
        return list(self._runs)[self.fork]

    @property
    def _run(self) -> Fork:
        return self._runs[self._acts]

    def _with(self, act: Act | str) -> Acts:
        (new,) = parse_acts([act])
        return (*(each for each in self._acts if each.at_ms <= new.at_ms), new)

    def _check(self, act: Act, parent: Fork) -> None:
        if self.problem:
            raise ValueError(self.problem)
        if all(problems := [mismatch(sim, act) for sim in parent.sims]):
            raise ValueError(refusal(act, problems[0]))
        longest = max(parent.sims, key=lambda sim: sim.now)
        check_acts([act], longest, longest.now)
        if act.what in FOR_MESSAGES and len(parent.sims) > 1:
            raise ValueError(f"cannot {act.words}: a message exists in only one of the two runs")
        if act.what in FOR_MESSAGES and not _is_sent(parent.sims[0], act):
            raise ValueError(f"cannot {act.words}: it had not been sent by {act.at_ms} ms")

    def _preview(self, act: str) -> str:
        """The scenes of a fork at its act, with the clients and the length of the selected run."""
        acts = self._with(act)
        self._check(acts[-1], self._runs[acts[:-1]])
        sims = [side.play(acts, acts[-1].at_ms + PREVIEW_MS) for side in self._sides]
        scenes = [detailed_scene(sim) for sim in sims]
        for new, old in zip(scenes, self._run.scenes, strict=True):
            new.producers, new.consumers, new.end = old.producers, old.consumers, old.end
            new.programs = {name: new.programs.get(name, []) for name in old.programs}
        return Fork.of((), scenes).encoded

    def _select(self, selected: Acts) -> None:
        """Send the tree of runs to the browser."""
        order = list(self._runs)
        with self.hold_sync():
            self.scenes = [each.encoded for each in self._runs.values()]
            self.forks = [
                {
                    "parent": order.index(acts[:-1]) if acts else -1,
                    "at_ms": acts[-1].at_ms if acts else 0,
                    "words": _describe(acts[-1], each.scenes) if acts else "",
                    "token": [self._take.story, self._take.world, *map(str, acts)],
                }
                for acts, each in self._runs.items()
            ]
            self.fork = order.index(selected)

    @traitlets.observe("request")
    def _on_request(self, _: object = None) -> None:
        with collecting_rarely(), self.hold_sync():  # a collection would delay the response
            self.response = {"id": self.request.get("id"), "error": "", **self._respond()}

    def _respond(self) -> dict[str, str]:
        try:
            if self.request.get("preview"):
                return {"preview": self._preview(self.request["act"])}
            if "acts" in self.request:
                self.play(self.request["acts"])
            else:
                self.act(self.request["act"])
        except Exception as error:  # a fault can make the reader's own story raise anything
            return {"error": f"{type(error).__name__}: {error}"}
        return {}

    @traitlets.observe("asked")
    def _on_asked(self, _: object = None) -> None:
        """Tell the browser that a kernel is available to fork runs."""
        self.answered = "" if self.problem else self.asked


def detailed_scene(sim: Simulator, decisions: Sequence[Decision] = ()) -> Scene:
    scene = scene_of(sim)
    assert sim.trace is not None
    return add_details(scene, sim.trace, decisions)


def scope_of(story: Callable[..., object]) -> str:
    """Where a token can resolve this story. Other processes must import one in a "module"."""
    if story in STORIES.values():
        return "anywhere"
    try:
        if find(name_of(story)) is story:
            return "notebook" if story.__module__ == "__main__" else "module"
    except ValueError:  # a lambda, or a function inside a function
        pass
    return "nowhere"


def _is_sent(sim: Simulator, act: Act) -> bool:
    assert sim.trace is not None and act.message is not None
    events = sim.trace.events[act.message : act.message + 1]
    return any(event.kind == "sent" and event.time // 1_000 <= act.at_ms for event in events)


def _describe(act: Act, scenes: Sequence[Scene]) -> str:
    """Describe an act with the names that the picture uses."""
    if act.nodes:
        controllers = [name for scene in scenes for name in scene.controllers]
        names = {name.replace("controller-", "broker "): name for name in controllers}
        return re.sub(r"broker \d+", lambda m: names.get(m[0], m[0]).replace("-", " "), act.words)
    for _, _, sender, *_, title, _, _, number in scenes[0].messages:
        if number == act.message:
            return act.words.replace(f"message {number}", f"{title} from {sender}")
    return act.words
