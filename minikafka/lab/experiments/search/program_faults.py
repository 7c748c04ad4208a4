"""The ways in which a search strikes a program. The table at the end names them.

      records ─► poll ends ─► work ─► commit begins ··· commit ends ─► poll begins
                 step 1               step 2            step 3         step 4

A kill that is placed by time never falls between the work and the commit, because no time passes
there. So a strike counts the steps (simulator/programs/process.py) after records arrive, or it goes
by a commit.

Each function plays one run. It gets the seed's first run, and returns None if it does not apply.
Each choice is recorded as an act, even the partition count, so a seed and its acts repeat a run.

A script with a handler for SIGTERM also gets that signal. An exit status or an exception after it
is no harm. three_partitions.py decides whether a story can have three partitions.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from dataclasses import replace
from functools import partial
from itertools import pairwise
from random import Random
from typing import Any, NamedTuple

from minikafka.lab.experiments.findings.late_work import RESTART_MS
from minikafka.lab.experiments.findings.traffic import Commit, is_arrival, is_commit, is_write
from minikafka.lab.experiments.search.plans import Aim, FinishedRun, Plan
from minikafka.lab.experiments.search.three_partitions import THREE_PARTITIONS
from minikafka.node import MS
from minikafka.simulator.replay.fault_phrases import Act

STEPS = [*range(1, 11), *[None] * 10]
"""Each pair of seeds tries the next of these steps. None is a random one, up to `LAST_STEP`."""
LAST_STEP = 40
TIMER_MS = 50
"""If a commit comes this long after its records, a timer may have sent it."""


def at_a_step(plan: Plan, _: object) -> FinishedRun:
    random, pair = Random(f"{plan.trial.seed}/strike"), plan.trial.seed // 2
    step = STEPS[pair % len(STEPS)] or random.randint(1, LAST_STEP)
    from_ms = random.randint(plan.first_ms, (plan.first_ms + plan.last_ms) // 2)
    program = random.choice(plan.trial.programs)
    last_quarter_ms = (plan.first_ms + 3 * plan.last_arrivals_ms.get(program, 0)) // 4
    if from_ms > last_quarter_ms:  # no more records might come
        from_ms = 0
    return plan.play_with_faults(Aim(program, from_ms, plan.last_ms, step, is_arrival))


def with_sigterm(plan: Plan, first: FinishedRun) -> FinishedRun | None:
    kill = first.aimed_act
    if not kill or kill.program not in plan.stoppable:
        return None
    return plan.play([replace(kill, what="stop"), Act(plan.last_ms, "mend", program=kill.program)])


def before_a_commit(plan: Plan, _: object) -> FinishedRun | None:
    if not (commit := _choose_commit(plan)):
        return None
    at_ms, step = commit.last_step
    return plan.play_with_faults(Aim(commit.program, at_ms, _repair_ms(plan, at_ms), step))


def after_a_commit(plan: Plan, _: object, early_ms: int = 0) -> FinishedRun | None:
    """A commit that has left is stored, even if its sender dies.

    A timer's commit does harm only if it overtakes some work. So the program is paused until that
    timer is about to fire, as by a long garbage collection, and then begins with its records.
    """
    if not (commit := _choose_commit(plan)):
        return None
    at_ms, pause = (commit.sent_us - 1) // MS, []
    if commit.arrival_ms < at_ms - early_ms:
        pause.append(Act(commit.arrival_ms, "pause", program=commit.program))
        pause.append(Act(at_ms - early_ms, "mend", program=commit.program))
    aim = Aim(commit.program, at_ms, _repair_ms(plan, at_ms), 1, is_commit)
    return plan.play_with_faults(aim, pause)._replace(commit=commit)


def with_late_records(plan: Plan, first: FinishedRun) -> FinishedRun | None:
    """A pause also makes the program's own timers due, and one may store its work just in time."""
    commit = first.commit
    if not commit or not first.aimed_act or commit.sent_us // MS - commit.arrival_ms < TIMER_MS:
        return None
    commit_ms = commit.sent_us // MS
    sent_ms, number = commit.response
    delay = Act(sent_ms, "delay", number, commit_ms - 2 - commit.arrival_ms)
    return plan.play([delay, *_restart(commit.program, commit_ms + 2)])


def without_last_write(plan: Plan, first: FinishedRun) -> FinishedRun | None:
    """The write is delayed until the commit has left. A program that flushes has not committed."""
    kill, sim = first.aimed_act, first.sim
    if not kill:
        return None
    writes = [
        (event.time // MS, number)
        for number, event in enumerate(sim.trace or ())
        if event.kind == "sent" and is_write(event)
        if sim.network._place(event.node) == kill.program
    ]
    if not writes:
        return None
    end_ms = kill.at_ms + 1
    acts = [act for act in first.acts[: first.acts.index(kill)] if act.program]  # its pause
    if earlier := [each for each in writes if each[0] < end_ms]:
        sent_ms, number = earlier[-1]
        acts += [Act(sent_ms, "delay", number, end_ms - sent_ms), Act(end_ms, "lose", number)]
    acts += _restart(kill.program, end_ms)
    return plan.play(sorted(acts, key=lambda act: act.at_ms))


def with_three_partitions(strike: Strike, plan: Plan, _: object) -> FinishedRun | None:
    if not plan.can_widen:
        return None
    wide = replace(plan, trial=replace(plan.trial, acts=(THREE_PARTITIONS,)))
    run = strike.play(wide, None)
    return run if run and (run.aimed_act or run.harm) else None


def _choose_commit(plan: Plan) -> Commit | None:
    commits = plan.commits()
    if THREE_PARTITIONS in plan.trial.acts:  # a commit in the middle of a poll is the likely fault
        commits = [one for one, two in pairwise(commits) if one.response == two.response] or commits
    return Random(f"{plan.trial.seed}/commit").choice(commits) if commits else None


def _repair_ms(plan: Plan, kill_ms: int) -> int:
    return max(kill_ms + RESTART_MS, (kill_ms + plan.last_ms) // 2)


def _restart(program: str, at_ms: int) -> list[Act]:
    return [Act(at_ms, "kill", program=program), Act(at_ms + RESTART_MS, "mend", program=program)]


class Strike(NamedTuple):
    """The verdict shows its name and its sentence."""

    name: str
    sentence: str
    play: Callable[[Plan, Any], FinishedRun | None]


STRIKES = (
    RANDOM := Strike(
        "random faults",
        "Programs or nodes fail at random times.",
        lambda plan, _: plan.play_with_faults(),
    ),
    AT_A_STEP := Strike(
        "kill at a step",
        "The program dies at one of its calls, soon after records arrive.",
        at_a_step,
    ),
    SIGTERM := Strike(
        "SIGTERM at a step",
        "The script's handler runs at such a call. If it has not ended 30 s later, it is killed.",
        with_sigterm,
    ),
    BEFORE_A_COMMIT := Strike(
        "kill just before a commit",
        "The program dies before it has sent a commit.",
        before_a_commit,
    ),
    AFTER_A_COMMIT := Strike(
        "kill just after a commit",
        "The program dies as soon as it has sent a commit.",
        after_a_commit,
    ),
    LOST_WRITE := Strike(
        "kill with a lost write",
        "The program dies at a commit, and its last write to Kafka never arrives.",
        without_last_write,
    ),
    LATE_RECORDS := Strike(
        "kill with late records",
        "Records arrive just before a commit, and the program dies just after it.",
        with_late_records,
    ),
    WIDE_STEP := Strike(
        "kill with three partitions",
        "The script reads three partitions, and dies at a step or a commit.",
        partial(with_three_partitions, AT_A_STEP),
    ),
)
WIDE_COMMIT = WIDE_STEP._replace(play=partial(with_three_partitions, AFTER_A_COMMIT))
AFTER_AN_EARLY_COMMIT = AFTER_A_COMMIT._replace(play=partial(after_a_commit, early_ms=1))
"""kafka-python's timer can be due 1 ms before it fires."""

TURNS = {
    0: [RANDOM],
    1: [AT_A_STEP, SIGTERM],
    2: [AFTER_A_COMMIT, LOST_WRITE, LATE_RECORDS],
    3: [AT_A_STEP, SIGTERM],
    4: [RANDOM, WIDE_COMMIT],
    5: [AT_A_STEP, SIGTERM],
    6: [AFTER_AN_EARLY_COMMIT, LOST_WRITE, LATE_RECORDS],
    7: [AT_A_STEP, SIGTERM, WIDE_STEP],
    8: [RANDOM, WIDE_COMMIT],
    9: [AT_A_STEP, SIGTERM],
    10: [BEFORE_A_COMMIT],
    11: [AT_A_STEP, SIGTERM, WIDE_STEP],
}
"""What each seed tries. Seed 12 begins at the top again."""


def runs_of(plan: Plan) -> Iterator[tuple[Strike, FinishedRun]]:
    """The runs of a plan's seed. If its first strike does not apply, it gets random faults."""
    strike, *others = TURNS[plan.trial.seed % len(TURNS)]
    first = strike.play(plan, None) if plan.trial.programs else None
    if first is None:
        yield RANDOM, plan.play_with_faults()
        return
    yield strike if first.aimed_act else RANDOM, first
    for strike in others:
        if run := strike.play(plan, first):
            yield strike, run
