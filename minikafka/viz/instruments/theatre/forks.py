"""Plays a story or a recorded program with different acts, each time from the nearest checkpoint.

      no acts            ├────◆────◆────◆────◆────┤         ◆ a checkpoint (checkpoint.py)
      5000k3                       └─k──◆────◆────┤
      5000k3, 9000m3                         └─m──┤

A fork has the same trace as a run from time 0 with the same acts (`replay.play`).

Python cannot copy a function in the middle of a call, so a story starts again from time 0. The
built-in stories say how long they run after their last statement (`then_runs`), and have
checkpoints in that time. A recorded program is a list of calls, so it has checkpoints during every
`sim.run(…)` and between all other calls. A coroutine cannot be copied either, so there are none
after `sim.process(…)`.
"""

from __future__ import annotations

import logging
import sys
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from functools import partial
from itertools import zip_longest
from math import ceil
from types import FunctionType
from typing import Any

from minikafka.node import MS, Request
from minikafka.ruleset import Rules, RuleSet
from minikafka.simulator.hardware import Link
from minikafka.simulator.programs.deaths import is_kafka_error
from minikafka.simulator.replay.checkpoint import CannotCopy, Checkpoint
from minikafka.simulator.replay.fault_phrases import Act
from minikafka.simulator.replay.playback import Playback, ms_of
from minikafka.simulator.replay.recording import Call
from minikafka.simulator.replay.stories import Reached, Story, begin, stop
from minikafka.simulator.simulator import Simulator
from minikafka.trace import Event, Trace
from minikafka.viz.instruments.theatre.decisions import Decision, Witness
from minikafka.viz.replay import ENDINGS, end_of

CHECKPOINT_EVENTS = 1_000
"""The interval between checkpoints. In a long run, it grows to a tenth of the events so far."""
CHECKPOINT_BYTES = 100_000
"""A larger checkpoint lengthens the interval in proportion, so copies stay cheaper than the run."""
OVERTIME_MS = 15_000
"""A fork of a recorded program ends this long after the original, even if a call still blocks."""

Acts = tuple[Act, ...]


class CannotFork(ValueError):
    """This simulator's run cannot be replayed."""

    def __init__(self, why: str) -> None:
        super().__init__(f"This run cannot fork, because {why}; use Theatre(story) to break it.")


class _World(Simulator):
    """A simulator and its program's remaining work."""

    trace: Trace
    playback: Playback
    decision_count = 0  # at the latest checkpoint
    next_call = 0
    is_finished = False
    _must_repeat = True
    runs_until: int | None = None
    planned_end: tuple[int, int] | None = None  # of a story in `ENDINGS`, and its aftermath

    def schedule(self, at_ms: int, rank: int, call: Any) -> None:
        """Schedule a call before all other events at that time, as `replay.play` does at time 0."""
        pushed, self._pushed = self._pushed, rank - sys.maxsize
        self.call_later(ms_of(at_ms * MS - self.now), call)
        self._pushed = pushed


class Forks:
    """The runs of one story, or of the recorded program of one simulator."""

    def __init__(
        self,
        source: Story | Simulator,
        seed: int,
        rules: Rules = None,
        network: Link | str | None = None,
    ) -> None:
        """Raises CannotFork."""
        self._source, self._seed, self._witness = source, seed, Witness()
        self._network = network
        given = source.rules if isinstance(source, Simulator) else RuleSet.of(rules)
        self._rules = RuleSet(given.replaced, self._witness.watch)
        self.decisions: dict[Acts, list[Decision]] = {}
        """The calls of the rules in each run."""
        self._calls: Sequence[Call] = ()
        self._end = 0  # a recorded program's end time; forks run at least this long
        self.checkpoints: dict[Acts, list[Checkpoint[_World]]] = {}
        """The checkpoints of each run, from its last act on."""
        if isinstance(source, Simulator):
            if rules is not None:
                raise TypeError("a simulator keeps its own rules; pass rules= to Simulator instead")
            if source._recording.problem:
                raise CannotFork(source._recording.problem)
            self._calls = tuple(source._recording.calls)
            self._end = source.now
            _check_same(source, self.play(()))

    def play(self, acts: Acts, at_ms: int | None = None) -> Simulator:
        """Play to the end, or to `at_ms`. The acts must be sorted by time."""
        world, done = self._start(acts, at_ms)
        world._failures.is_judged = True  # the picture shows a failure
        decisions = [] if done is None else self.decisions[acts[:done]][: world.decision_count]
        self._witness.trace, self._witness.decisions = world.trace, decisions
        for rank, act in list(enumerate(acts))[done or 0 :]:
            world.schedule(act.at_ms, rank, partial(begin, world, act))
        if at_ms is not None:
            world.schedule(at_ms, len(acts), stop)
        checkpoints: list[Checkpoint[_World]] = []
        interval = CHECKPOINT_EVENTS
        with suppress(Reached), _without_tracebacks():
            if done is None and callable(self._source):
                with world._watching_sleep(self._source):
                    _open(self._source, world)
            while self._advance(world, interval):
                is_after_acts = not acts or world.now > acts[-1].at_ms * MS
                if at_ms is None and is_after_acts and not world.processes:
                    world.decision_count = len(decisions)
                    try:
                        checkpoints.append(Checkpoint(world, world.trace))
                        size_bytes = checkpoints[-1].size_bytes
                        interval = CHECKPOINT_EVENTS * ceil(size_bytes / CHECKPOINT_BYTES)
                    except CannotCopy:  # a failed attempt can cost as much as a copy
                        interval *= 2
        if at_ms is None:
            self.checkpoints[acts], self.decisions[acts] = checkpoints, decisions
        self._witness.trace = None
        world.is_finished = True  # the reader may use the simulator from here on
        world._must_repeat = world._failures.is_judged = False
        return world

    def _start(self, acts: Acts, at_ms: int | None) -> tuple[_World, int | None]:
        """The latest usable checkpoint and the number of acts in it, or a new world and None."""
        for done in reversed(range(len(acts))):
            before_ms = acts[done].at_ms if at_ms is None else min(at_ms, acts[done].at_ms)
            for checkpoint in reversed(self.checkpoints.get(acts[:done], ())):
                if checkpoint.time < before_ms * MS:
                    return checkpoint.restore(), done
        if not isinstance(self._source, Simulator):
            return _World(self._seed, network=self._network, rules=self._rules), None
        world = _World(self._seed, **{**self._source._recording.options, "rules": self._rules})
        world.playback = Playback(self._source, world)
        world.call_later(self._end // MS + OVERTIME_MS, partial(_stop_if_unfinished, world))
        return world, None

    def _advance(self, world: _World, interval: int) -> bool:
        """Continue until the next checkpoint is due. Returns False at the end of the run."""
        events = world.trace.events
        due = len(events) + max(interval, len(events) // 10)
        while len(events) < due:
            if world.runs_until is not None:
                left = world.runs_until - world.now
                if left < 0 or not world.run_until(lambda: len(events) >= due, ms_of(left)):
                    world.runs_until = None
            elif world.next_call < len(self._calls):
                call = self._calls[world.next_call]
                world.next_call += 1
                if call.function.__name__ == "run" and call.took_us:
                    _, ms = *call.arguments, *call.keywords.values()
                    world.runs_until = world.now + int(min(call.took_us, ms * MS))
                else:
                    world.playback.repeat([call])
            elif world.now < self._end:
                world.runs_until = self._end
            elif world.planned_end and world.now < (end := end_of(world, *world.planned_end)):
                world.runs_until = end
            else:
                return False
        return True


@contextmanager
def _without_tracebacks() -> Iterator[None]:
    """A fault can make any call of a program fail. The picture shows that, so it is not logged."""

    def is_bug(record: logging.LogRecord) -> bool:
        return not (record.exc_info and is_kafka_error(record.exc_info[1]))

    logging.getLogger("minikafka.client").addFilter(is_bug)
    try:
        yield
    finally:
        logging.getLogger("minikafka.client").removeFilter(is_bug)


def _open(story: Story, world: _World) -> None:
    """Play a story as far as it cannot be copied."""
    if isinstance(story, FunctionType) and story in ENDINGS:
        opening, ms, aftermath_ms = ENDINGS[story]
        opening(world)
        world.planned_end = world.now + ms * MS, aftermath_ms
    else:
        story(world)


def _stop_if_unfinished(world: _World) -> None:
    if not world.is_finished:
        stop()


def _check_same(original: Simulator, repeated: Simulator) -> None:
    """Raise CannotFork if the recording is missing something that the program did."""
    for one, two in zip_longest(original.trace or (), repeated.trace or ()):
        if one is None or two is None or not _is_same(one, two):
            at_ms = min(event.time for event in (one, two) if event) // MS
            raise CannotFork(
                f"by {at_ms:,} ms its program did something that is not recorded, such as changing "
                "a node or a sent object, sending from a delivery callback, or keeping state in a "
                "partitioner or serializer"
            )


def _is_same(one: Event, two: Event) -> bool:
    """Compare requests too: they contain the program's records, partitions and offsets."""
    if type(one.what) is type(two.what) is Request and one.what.body != two.what.body:
        return False
    return one[:4] == two[:4]
