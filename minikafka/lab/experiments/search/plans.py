"""Plays one run of a search: a seed's random faults, and perhaps a kill that is aimed at a step.

Who leads, and when records arrive, is known only during the run. So the acts are written down as
they happen, and the theatre can then repeat the run from those acts alone.

A failover takes 9 s, and a rebalance after a crash 45 s, which is longer than many stories. Such a
story waits near its end (the act "wait"), and the seeds take turns among these schedules:

      the story          ├──────────┤
      one long fault       ─ ── ━━━━━━━━━━━━━━━━━━━━━━━━━┥       brief ones, then one on the leader
      spread out           ──────   ────────────────────────  ─────────────┤     several failovers
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial
from random import Random
from typing import Any, NamedTuple

from minikafka.lab.experiments.findings.traffic import (
    Commit,
    can_be_withdrawn,
    is_commit,
    watch_commits,
)
from minikafka.lab.experiments.findings.verdicts import Harm
from minikafka.lab.experiments.search.random_faults import Fault, ProgramFault, invent_faults
from minikafka.node import MS
from minikafka.simulator.programs.process import closing_programs
from minikafka.simulator.replay.failover import failover_ms, longest_ms
from minikafka.simulator.replay.fault_phrases import LONGEST_WAIT_MS, Act
from minikafka.simulator.replay.stories import begin
from minikafka.simulator.simulator import Simulator
from minikafka.trace import Event
from minikafka.wire.messages.consumer_group_heartbeat import ConsumerGroupHeartbeatRequest
from minikafka.wire.messages.join_group import JoinGroupRequest

AUTO_COMMIT_MS = 6_000
"""A story may end before its first automatic commit, which comes after 5 s by default."""
RECOVERY_MS = 1_000
"""A story that waits for its faults continues this long after their repair."""
REJOIN_MS = 5_000
"""After a session has expired, the other members notice at their next heartbeat, and rejoin."""
LONG_FAULTS = "isolate", "kill", None, "pause", None
"""The seeds take turns among these. None spreads random faults over a longer time."""


class Aim(NamedTuple):
    """From `from_ms` on, wait for an event, and kill the program at this step after it."""

    program: str
    from_ms: int
    repair_ms: int
    step: int
    awaits: Callable[[Event], bool] | None = None


class FinishedRun(NamedTuple):
    """A finished run, with the acts that repeat it."""

    acts: tuple[Act, ...]
    sim: Simulator
    harm: Harm | None
    commit: Commit | None = None  # the one that its kill was aimed at

    @property
    def aimed_act(self) -> Act | None:
        """None if the program has never reached that step."""
        has_struck = any(each._struck_at for each in self.sim.processes.values())
        return next((act for act in self.acts if act.step and has_struck), None)


@dataclass(frozen=True)
class Plan:
    """A `Trial` (search.py), and what its run without faults has shown."""

    trial: Any
    first_ms: int
    last_ms: int
    hold_ms: int  # how long a fault must last to cause a failover and a rebalance
    awaits_work: bool  # whether the story calls `count_work`, which waits for a rebalance itself
    last_arrivals_ms: Mapping[str, int]
    stoppable: tuple[str, ...]  # the scripts with a handler for SIGTERM
    can_widen: bool

    def play(self, acts: Sequence[Act]) -> FinishedRun:
        """Play exactly these acts."""
        return FinishedRun(tuple(acts), *replace(self.trial, acts=tuple(acts)).play()[:2])

    def play_with_faults(self, aim: Aim | None = None, pause: Sequence[Act] = ()) -> FinishedRun:
        trial, acts = self.trial, [*self.trial.acts]
        if aim:  # an earlier fault would keep the records from the program
            faults = self._random_faults(self.last_ms)
            faults = [each for each in faults if each.at_ms > (aim.from_ms + aim.repair_ms) // 2]
            end_ms = 0 if self.awaits_work else aim.from_ms + self.hold_ms
        else:
            faults = self._lasting_faults()
            end_ms = max(each.at_ms + each.for_ms for each in faults)
        wait_ms = min(end_ms + RECOVERY_MS - self.last_ms, LONGEST_WAIT_MS)
        waits = [Act(self.last_ms, "wait", wait_ms)] if end_ms > self.last_ms else []

        def story(sim: Simulator, **settings: Any) -> None:
            player = _Player(sim, acts, awaits_start=self.first_ms > 0)
            for act in pause:
                player.add_act(act)
            if aim:
                player.add_aim(aim)
            for fault in faults:
                player.add_fault(fault)
            for act in waits:
                player.add_act(act)
            trial.story(sim, **settings)

        limit_ms = trial.limit_ms + sum(act.wait_ms for act in waits)
        sim, harm, _ = replace(trial, story=story, limit_ms=limit_ms).play()
        return FinishedRun(tuple(acts), sim, harm)

    def _random_faults(self, last_ms: int) -> list[Fault]:
        trial = self.trial
        return invent_faults(trial.seed, [*trial.nodes], self.first_ms, last_ms, trial.programs)

    def _lasting_faults(self) -> list[Fault]:
        """Random faults, of which some can last for `hold_ms`."""
        seed, programs = self.trial.seed, self.trial.programs
        enough_ms = self.first_ms + min(2 * self.hold_ms, LONGEST_WAIT_MS - RECOVERY_MS)
        if self.last_ms >= enough_ms:
            return self._random_faults(self.last_ms)
        rounds, turn = divmod(seed, len(LONG_FAULTS))
        what = LONG_FAULTS[turn]
        if what is None:
            return self._random_faults(enough_ms)
        random = Random(f"{seed}/long")
        at_ms = self.first_ms + int(random.uniform(0.3, 0.8) * (self.last_ms - self.first_ms))
        target = random.choice([*programs, "@leader"])
        kind = ProgramFault if target in programs else Fault
        # Other faults end first, because a node's repair also heals its links to the target. Some
        # rounds have none, because after a kill there may be no leader to strike.
        earlier = self._random_faults(at_ms) if rounds % 4 else []
        return [*earlier, kind(at_ms, what, target, for_ms=self.hold_ms)]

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
        sim._invented_acts = acts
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
        if self._awaits_start and _starts(self._sim):  # this seed may be slower
            self._awaits_start = False
        if what != "mend" and not self._awaits_start:
            self._targets[fault] = _node_id(self._sim, fault.target)
        if fault in self._targets and str(self._targets[fault]) != fault.other:
            self._begin(Act(at_ms, what, self._targets[fault], int(fault.other or 0)))

    def _take_aim(self, aim: Aim) -> None:
        """The kill's act counts the steps from the start of its millisecond."""
        sim, program = self._sim, aim.program
        # A repair in this millisecond has let the program take these steps before any act counts.
        earlier = sim.processes[program]._steps_in_this_ms if program in sim.processes else 0

        def strike(step: int) -> None:
            self._is_aiming = False
            process, now_ms = sim.processes[program], sim.now // MS
            passed = process._steps_in_this_ms - (earlier if now_ms == aim.from_ms else 0)
            self._acts.append(Act(now_ms, "kill", passed + step, program=program))
            process._run.aim(step, stops=False)

        def on_event(_: int, event: Event) -> None:
            is_awaited = self._is_aiming and aim.awaits and aim.awaits(event)
            if is_awaited and sim.network._place(event.node) == program:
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


def hold_ms(sim: Simulator) -> int:
    """How long this run's cluster needs for a failover, and then its groups for a rebalance."""
    assert sim.trace is not None
    needed_ms = failover_ms(sim)
    bodies = [getattr(each.what, "body", None) for each in sim.trace.of("sent")]
    sessions = [body.session_timeout_ms for body in bodies if isinstance(body, JoinGroupRequest)]
    if any(isinstance(body, ConsumerGroupHeartbeatRequest) for body in bodies):
        sessions.append(longest_ms(sim, "group_consumer_session_timeout_ms", 45_000))
    if sessions:
        needed_ms += max(sessions) + REJOIN_MS
    if needed_ms + RECOVERY_MS > LONGEST_WAIT_MS and sim.now < 3 * needed_ms * MS:
        raise ValueError(
            f"a failover and a rebalance take {needed_ms // 1_000} s in this story; shorten its "
            f"session timeouts, or let it run for {3 * needed_ms // 1_000} s"
        )
    return needed_ms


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
