"""The first view of the group view: consumers come and go, and partitions change hands."""

from __future__ import annotations

from typing import Any

import traitlets

from minikafka.viz.instruments.group_view.group_run import NAMES, GroupRun
from minikafka.viz.instruments.group_view.widget import GroupView
from minikafka.viz.views.first import FirstView

MOST_MEMBERS = 4
ACT_MS = 1_000
SCENES = {
    **{f"join {NAMES[count]}": count for count in range(1, MOST_MEMBERS)},
    **{f"leave {NAMES[count - 1]}": count for count in range(2, MOST_MEMBERS + 1)},
    **{f"kill {NAMES[count - 1]}": count for count in range(2, MOST_MEMBERS + 1)},
}
"""What a button can do, and how many members the group has before that."""


class Groups(FirstView, GroupView, files="groups"):
    """Up to four consumers share three partitions. Add one, stop one, or kill one.

        view = Groups()
        view.scene = "leave C"

    A `scene` is a run of ten seconds, in which the newest consumer joins, leaves or is killed. All
    scenes are stored, so the buttons need no kernel. `kafka` is a package such as `minikafka.tiny`,
    whose broker and clients then make the runs.
    """

    shown = ("scenes", "scene")
    scenes: traitlets.Dict[str, Any] = traitlets.Dict().tag(sync=True)
    scene = traitlets.Enum([*SCENES], "join C").tag(sync=True)

    def __init__(self, *, kafka: Any = None, title: str = "Who takes over a partition?") -> None:
        self._options = {"partitions": 3, "seconds": 10, "records_per_s": 6, "kafka": kafka}
        super().__init__([], protocols=["eager"], title=title, **self._options)
        scenes = {}
        for scene in SCENES:
            self._play_scene(scene)
            scenes[scene] = self.story
        self.scenes = scenes
        self._on_scene()

    def __repr__(self) -> str:
        return f"Groups({self.scene})"

    @traitlets.observe("scene")
    def _on_scene(self, _: object = None) -> None:
        """The larger widget follows, so that **more** shows the same run."""
        self._play_scene(self.scene)

    def _play_scene(self, scene: str) -> None:
        what, member = scene.split()
        self._play([GroupRun(((ACT_MS, what, member),), SCENES[scene], **self._options)])
