"""Plays one run of a search: a seed's random faults, and perhaps a kill that is aimed at a step.

Who leads, and when records arrive, is known only during the run. So the acts are written down as
they happen, and the theatre can then repeat the run from those acts alone.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial
from typing import Any, NamedTuple

from minikafka.lab.chaos.schedules import Fault, ProgramFault, invent_for
from minikafka.lab.experiments.findings.traffic import (
    Commit,
    can_be_withdrawn,
    is_commit,
    watch_commits,
)
from minikafka.lab.experiments.findings.verdicts import Harm
from minikafka.node import MS
from minikafka.simulator.programs.process import closing_programs
from minikafka.simulator.replay.fault_phrases import Act
from minikafka.simulator.replay.stories import begin
from minikafka.simulator.simulator import Simulator
from minikafka.trace import Event

AUTO_COMMIT_MS = 6_000
"""A story may end before its first automatic commit, which comes after 5 s by default."""


class Aim(NamedTuple):
    """From `from_ms` on, wait for an event, and kill the program at this step after it."""

    program: str
    from_ms: int
    repair_ms: int
    step: int
    awaits: Callable[[Event], bool] | None = None


class FinishedRun(NamedTuple):
    """A finished run. `error` is what its story has raised."""

    acts: tuple[Act, ...]
    sim: Simulator
    harm: Harm | None
    error: BaseException | None
    commit: Commit | None = None  # the one that its kill was aimed at

    @property
    def aimed_act(self) -> Act | None:
        """None if the program has never reached that step."""
        has_struck = any(each.struck_at for each in self.sim.processes.values())
        return next((act for act in self.acts if act.step and has_struck), None)


@dataclass(frozen=True)
class Plan:
    """A `Trial` (search.py), and what its run without faults has shown."""

    trial: Any
    first_ms: int
    last_ms: int
    last_arrivals_ms: Mapping[str, int]
    stoppable: tuple[str, ...]  # the scripts with a handler for SIGTERM
    can_widen: bool

    def play(self, acts: Sequence[Act]) -> FinishedRun:
        """Play exactly these acts."""
        return FinishedRun(tuple(acts), *replace(self.trial, acts=tuple(acts)).play())

    def play_with_faults(self, aim: Aim | None = None, pause: Sequence[Act] = ()) -> FinishedRun:
        trial, acts = self.trial, [*self.trial.acts]
        faults = invent_for(trial.seed, [*trial.nodes], self.first_ms, self.last_ms, trial.programs)
        if aim:  # an earlier fault would keep the records from the program
            faults = [each for each in faults if each.at_ms > (aim.from_ms + aim.repair_ms) // 2]

        def story(sim: Simulator, **settings: Any) -> None:
            player = _Player(sim, acts, awaits_start=self.first_ms > 0)
            for act in pause:
                player.add_act(act)
            if aim:
                player.add_aim(aim)
            for fault in faults:
                player.add_fault(fault)
            trial.story(sim, **settings)

        sim, harm, error = replace(trial, story=story).play()
        return FinishedRun(tuple(acts), sim, harm, error)

    @closing_programs()
    def commits(self) -> list[Commit]:
        """Play the seed without faults, to learn when its programs commit."""
        commits: list[Commit] = []

        def story(sim: Simulator, **settings: Any) -> None:
            watch_commits(sim, commits)
            self.trial.story(sim, **settings)
            if not commits:
                sim.run(AUTO_COMMIT_MS)

        replace(self.trial, story=story).play()
        return commits


class _Player:
    """Carries out faults at their time, and appends their acts to a list."""

    def __init__(self, sim: Simulator, acts: list[Act], awaits_start: bool) -> None:
        self._sim, self._acts, self._awaits_start = sim, acts, awaits_start
        self._targets: dict[Fault, int] = {}
        self._is_aiming = False

    def add_act(self, act: Act) -> None:
        self._sim.call_later(act.at_ms, partial(self._begin, act))

    def add_aim(self, aim: Aim) -> None:
        self._sim.call_later(aim.from_ms, partial(self._take_aim, aim))
        self._sim.call_later(aim.repair_ms, partial(self._end_aim, aim))

    def add_fault(self, fault: Fault) -> None:
        for at_ms, what in (fault.at_ms, fault.what), (fault.at_ms + fault.for_ms, "mend"):
            if isinstance(fault, ProgramFault):
                self.add_act(Act(at_ms, what, program=fault.target))
            else:
                self._sim.call_later(at_ms, partial(self._begin_on_node, at_ms, what, fault))

    def _begin(self, act: Act) -> None:
        if not act.program or act.program in self._sim.processes:
            self._acts.append(act)
            begin(self._sim, act)

    def _begin_on_node(self, at_ms: int, what: str, fault: Fault) -> None:
        has_started = not self._awaits_start or _starts(self._sim)  # this seed may be slower
        if what != "mend" and has_started:
            self._targets[fault] = _node_id(self._sim, fault.target)
        if fault in self._targets and str(self._targets[fault]) != fault.other:
            self._begin(Act(at_ms, what, self._targets[fault], int(fault.other or 0)))

    def _take_aim(self, aim: Aim) -> None:
        """The kill's act counts the steps from the start of its millisecond."""
        sim, program = self._sim, aim.program
        # A repair in this millisecond has let the program take these steps before any act counts.
        earlier = sim.processes[program].steps_in_this_ms if program in sim.processes else 0

        def strike(step: int) -> None:
            self._is_aiming = False
            process, now_ms = sim.processes[program], sim.now // MS
            passed = process.steps_in_this_ms - (earlier if now_ms == aim.from_ms else 0)
            self._acts.append(Act(now_ms, "kill", passed + step, program=program))
            process.kill_at_step(step)

        def on_event(_: int, event: Event) -> None:
            is_awaited = self._is_aiming and aim.awaits and aim.awaits(event)
            if is_awaited and sim.network.place(event.node) == program:
                must_let_it_leave = is_commit(event) and can_be_withdrawn(sim)
                strike(aim.step + 1 if must_let_it_leave else aim.step)

        assert sim.trace is not None
        if aim.awaits:
            self._is_aiming = True
            sim.trace.listeners.append(on_event)
        elif program in sim.processes:
            strike(aim.step)

    def _end_aim(self, aim: Aim) -> None:
        self._is_aiming = False
        self._begin(Act(aim.repair_ms, "mend", program=aim.program))


def period(sim: Simulator) -> tuple[int, int]:
    """The time for faults: from a run's first record, or else its first topic, to near its end."""
    starts = _starts(sim)
    first_ms = starts[0].time // MS if starts else 0
    if not sim.cluster_hosts() or sim.now // MS <= first_ms:
        raise ValueError("a story must start a cluster and let time pass, as with sim.run(10_000)")
    return first_ms, first_ms + (sim.now // MS - first_ms) * 9 // 10


def _starts(sim: Simulator) -> list[Event]:
    assert sim.trace is not None
    return sim.trace.of("batch_opened") or sim.trace.of("topic_created", "leads")


def _node_id(sim: Simulator, target: str) -> int:
    """For "@leader", the latest leader of a partition; for "@controller", that of the quorum."""
    if target.isdecimal():
        return int(target)
    assert sim.trace is not None
    if target == "@leader":
        events = [each for each in sim.trace.of("leads") if each.what["topic"][:2] != "__"]
    else:
        events = [each for each in sim.trace.of("quorum_role") if each.what["role"] == "Leader"]
    return int(events[-1].node.rpartition("-")[2]) if events else 1
