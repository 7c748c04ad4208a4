"""The `Groups` view: consumers join and leave a group, and its partitions get new owners."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

import traitlets

from minikafka.node import MS
from minikafka.simulator.simulator import Simulator
from minikafka.support.escaping import escaped
from minikafka.viz.kit.run import Run
from minikafka.viz.kit.waiting import waits_in
from minikafka.viz.views.groups.costs import GroupCost, cost_of
from minikafka.viz.views.groups.scenario import WARM_UP_MS, WORK_MS, GroupRun
from minikafka.viz.views.groups.story import Story
from minikafka.viz.views.view import ONLY_BUILT_IN, Part, StoryView

ACT_MS = 2_500
SCENES = {
    "join B": 1,
    "join C": 2,
    "join D": 3,
    "leave B": 2,
    "leave C": 3,
    "leave D": 4,
    "kill B": 2,
    "kill C": 3,
    "kill D": 4,
}
"""The scenes of the built-in story, each with the number of members at its beginning."""


class Groups(StoryView, files="groups"):
    """Shows which group member consumes each partition, and where a new owner resumes.

        view = Groups()
        view.scene = "leave C"

    `Groups(sim)` draws the consumer group with the most changes in your own run, and explains its
    latest rebalance. `group`, `topic`, `partition`, `since_ms` and `until_ms` select another part
    of the run. `client` selects one member and the partitions that it has owned.

    Without a simulator, the view runs a built-in scenario. Set `scene` to choose a ten-second run
    in which the newest consumer joins, leaves or is killed. All scenes are precomputed, so the
    buttons work without a notebook kernel. Pass a package such as `minikafka.tiny` as `kafka` to
    use its broker and clients in these scenes.
    """

    shown = ("film", "scene")
    goals = ("read", "join", "commit", "offsets", "coordinator")
    film: traitlets.Dict[str, Any] = traitlets.Dict().tag(sync=True)
    """What groups.js draws: the group's name, partitions and steps (`Film` in story.py)."""
    films: traitlets.Dict[str, Any] = traitlets.Dict().tag(sync=True)
    """The `film` of each built-in scene, by the scene's name."""
    scene = traitlets.Enum([*SCENES], "join C").tag(sync=True)

    def __init__(
        self,
        sim: Simulator | None = None,
        *,
        topic: str | None = None,
        partition: int | None = None,
        group: str | None = None,
        client: str | None = None,
        since_ms: float | None = None,
        until_ms: float | None = None,
        kafka: Any = None,
        title: str = "Who takes over a partition?",
    ) -> None:
        part = Part(topic, partition, since_ms, until_ms, group, client)
        super().__init__(sim, part, title, kafka=kafka)

    def _play_story(self, kafka: Any) -> None:
        self._scripts = {scene: _script(scene, kafka) for scene in SCENES}
        self.settings = self._scripts[self.scene].timeouts(["eager"])
        films = {}
        for scene in SCENES:
            self._play_scene(scene)
            films[scene] = self.film
        self.films = films
        self._on_scene()

    @property
    def costs(self) -> dict[str, GroupCost]:
        """What the rebalances have cost, by the group's id. The built-in key is "eager"."""
        if self.missing:
            return {}
        group = self.film["group"]
        return {"eager" if self.is_built_in else group: cost_of(self._drawn, group)}

    def __repr__(self) -> str:
        return f"Groups({self.scene if self.is_built_in else escaped(self.film.get('group', ''))})"

    @traitlets.validate("scene")
    def _check_scene(self, proposal: Any) -> Any:
        if not self.is_built_in:
            raise traitlets.TraitError(f"scene {ONLY_BUILT_IN}")
        return proposal.value

    @traitlets.observe("scene")
    def _on_scene(self, _: object = None) -> None:
        self._play_scene(self.scene)

    def _play_scene(self, scene: str) -> None:
        self.sim = self._scripts[scene].play("eager")
        self._draw(Run(self.sim, since_ms=WARM_UP_MS))

    def _read(self, run: Run) -> dict[str, Any]:
        if self.is_built_in:
            return {"film": Story(run, waits=[]).film}
        story = Story(run, waits_in(run, "groups"), self._part.group, self._part.client)
        return {"film": story.film, "note": story.note, "settings": story.say.settings()}


def _script(scene: str, kafka: Any) -> GroupRun:
    """The script of a built-in scene such as "kill B".

    A member is killed while it works on a record, so it has not committed that record.
    """
    what, member = scene.split()
    run = GroupRun((), SCENES[scene], partitions=3, seconds=10, records_per_s=1, kafka=kafka)
    at_ms = ACT_MS
    if what == "kill":
        rehearsal = replace(run, seconds=ACT_MS // 1_000 + 1)
        for event in rehearsal.play("eager").trace or ():
            if event.kind == "processed" and event.node == member:
                at_ms = event.time // MS - WARM_UP_MS - WORK_MS // 2
    return replace(run, acts=((at_ms, what, member),))
