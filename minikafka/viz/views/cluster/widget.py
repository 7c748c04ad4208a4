"""The `Cluster` view: producers, brokers with their replicas, and consumers in one picture."""

from __future__ import annotations

import threading
from dataclasses import replace
from typing import Any

import traitlets

from minikafka.node import MS
from minikafka.simulator.listening.lock import exclusively, listeners
from minikafka.simulator.simulator import Simulator
from minikafka.viz.kit.run import Missing, Run, paragraph
from minikafka.viz.kit.stall_words import GOALS
from minikafka.viz.kit.waiting import stalls_in
from minikafka.viz.views.cluster import words
from minikafka.viz.views.cluster.film import Film, Replay, scene
from minikafka.viz.views.cluster.live import Live
from minikafka.viz.views.cluster.past import Past
from minikafka.viz.views.cluster.selection import Selection
from minikafka.viz.views.cluster.snapshot import Snapshot
from minikafka.viz.views.cluster.toy import ENDING, MOST_ACTS, OPENING, Toy
from minikafka.viz.views.view import ClickedView, Part

FRAME_S = 0.5
STOPPED = "The simulator no longer listens, so the picture has stopped."


class Cluster(ClickedView, files="cluster"):
    """Shows a whole cluster, with a column per broker, a row per partition, and the clients.

        sim = mk.Simulator(seed=7)
        sim.cluster(brokers=3, num_partitions=3, default_replication_factor=2)
        sim.producer().send("orders", b"tea").result()
        Cluster(sim)

    The view draws up to six brokers and six partitions, first those with problems, and then those
    that hold the most. `topic`, `partition`, `since_ms` and `until_ms` select part of the run, and
    `group` selects the consumers.

    While the simulator is listening for real clients (see `sim.listen`), the diagram updates live
    until you call `close`. If you pass `since_ms`, `until_ms` or `partition`, it replays the run
    instead.

    Without a simulator, the view runs a built-in scenario with four buttons. To press one from
    code, call `act` with "send", "kill", "broker" or "consumer".
    """

    shown = ("film",)
    goals = tuple(GOALS)
    film: traitlets.Dict[str, Any] = traitlets.Dict().tag(sync=True)
    """The scenes that cluster.js draws: a `Film` of film.py."""
    buttons: traitlets.Dict[str, str] = traitlets.Dict().tag(sync=True)
    """The button labels in the built-in scenario, keyed by the names that `act` accepts."""
    _live: Live | None = None
    _closed: threading.Event | None = None  # ends the thread of a live view

    def __init__(
        self,
        sim: Simulator | None = None,
        *,
        topic: str | None = None,
        partition: int | None = None,
        group: str | None = None,
        since_ms: float | None = None,
        until_ms: float | None = None,
        title: str = "How does it all fit together?",
    ) -> None:
        part = Part(topic, partition, since_ms, until_ms, group)
        super().__init__(sim, part, title)

    def __repr__(self) -> str:
        return "Cluster()" if self.is_built_in else f"Cluster({self.sim!r})"

    def _read(self, run: Run) -> dict[str, Any]:
        past = Past(run, self._part.group)
        if not any(fault.at(run.last) is not None for fault in past.faults.values()):
            raise Missing("No broker has started. Call sim.cluster() or sim.broker().")
        replay = Replay(past, stalls_in(run, self.goals, self._part.group))
        return {"film": replay.film, "note": replay.note}

    # --- the built-in story ---
    def _play_story(self) -> None:
        self._toy = Toy()
        self.sim = self._toy.sim
        self._show_act("", OPENING, since=0)

    def act(self, what: str) -> None:
        """Press a button in the built-in scenario: "send", "kill", "broker" or "consumer".

        Raises ValueError for any other name, or if the view shows your own run.
        """
        if not self.is_built_in:
            raise ValueError("a view never changes your run; use its clients, and draw it again")
        if what not in self.buttons:
            raise ValueError(f"cannot do {what!r}; choose send, kill, broker or consumer")
        _, act, doing = self._toy.buttons()[what]
        if act is None:
            self._play_story()
            return
        self._toy.acts += 1
        self.sim.run(1)  # so that a span of time has only this act
        since = self.sim.now
        self._show_act(doing, paragraph(act(), ENDING * (self._toy.acts == MOST_ACTS)), since)

    def _show_act(self, doing: str, outcome: str, since: int) -> None:
        self._drawn = Run(self.sim, since_ms=since / MS)
        film = Replay(Past(self._drawn)).film
        with self.hold_sync():
            key = self.film.get("key", 0) + 1
            self.film = {**film, "doing": doing, "summary": outcome, "key": key}
            self.buttons = {name: button.words for name, button in self._toy.buttons().items()}

    # --- a simulator that listens ---
    def _draw_part(self, sim: Simulator) -> None:
        """Draw the present of a simulator that listens, or else the run so far."""
        topic, partition, since_ms, until_ms, group, _ = self._part
        is_listening = getattr(sim, "_listener", None) in listeners and sim.trace is not None
        if not is_listening or (partition, since_ms, until_ms) != (None, None, None):
            super()._draw_part(sim)
            return
        self.sim = sim
        self.invitation = "Run all cells to see the cluster live"
        self._live = Live(sim, topic, group)
        self._shown_last: Snapshot | None = None
        self._show_present()
        self.open()

    def _show_present(self) -> bool:
        """Move the picture to the present. Returns whether the simulator still listens."""
        live = self._live
        found = exclusively(
            lambda: live and self.sim._listener in listeners and (live.snapshot(), live.stalls())
        )
        if not found:
            self.note = paragraph(self.note.removesuffix(STOPPED).strip(), STOPPED)
            return False
        whole, stalls = found
        shown = self._shown_last.rows if self._shown_last else []
        selection = Selection(whole, [row.name for row in shown if row.high_watermark], stalls)
        present = selection.of(whole)
        before, self._shown_last = self._shown_last or present, present
        sentence = words.present(whole, stalls)
        is_same = replace(before, time=present.time) == present
        if is_same and (sentence, selection.note()) == (self.film.get("summary"), self.note):
            return True
        film = Film(
            opening=scene("flow", sentence, before),
            scenes=[scene("flow", "", present)],
            summary=sentence,
            key=whole.time,
            is_live=True,
        )
        with self.hold_sync():
            self.film = dict(film)
            self.note = selection.note()
        return True

    def open(self) -> None:
        super().open()
        if self._live and (not self._closed or self._closed.is_set()):
            self._closed = closed = threading.Event()

            def follow() -> None:
                while not closed.wait(FRAME_S):
                    if not self._show_present():
                        closed.set()

            threading.Thread(target=follow, name="Cluster", daemon=True).start()

    def close(self) -> None:
        """Disconnect from the browser and stop updating until the view is displayed again."""
        if self._closed:
            self._closed.set()
        super().close()
