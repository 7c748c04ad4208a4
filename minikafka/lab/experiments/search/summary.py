"""The text of a search that has found no harm: what it has tried and checked, and what not."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from minikafka.engine.broker.member import Member
from minikafka.lab.experiments.findings.traffic import events_of, has_records, is_commit
from minikafka.lab.experiments.findings.verdicts import Harm, failed_stops, lateness
from minikafka.lab.experiments.search.plans import FinishedRun, Plan
from minikafka.lab.experiments.search.program_faults import (
    AFTER_A_COMMIT,
    AT_A_STEP,
    BEFORE_A_COMMIT,
    SIGTERM,
    STRIKES,
    WIDE_STEP,
    Strike,
)
from minikafka.lab.experiments.search.three_partitions import fed_ends
from minikafka.simulator.programs.source_lines import Line
from minikafka.simulator.replay.fault_phrases import FOR_MESSAGES, WORDS, Act
from minikafka.simulator.simulator import Simulator

GAPS = (
    "The search tried nothing else. It starts no second copy of a consumer, and lets no database "
    "fail; docs/test-your-service.md shows how your story can."
)
NOT_EVERYTHING = "Not everything was tried. For the full list, print this result's .tried."
MAX_WARNINGS = 3
"""A verdict shows this many. The full list has the others."""


class Report(NamedTuple):
    """What one run has done. A worker sends this instead of the simulator."""

    seed: int
    strike: str
    acts: tuple[Act, ...]
    harm: Harm | None
    killed_at: list[Line]
    notes: list[str]

    @classmethod
    def of(cls, seed: int, strike: Strike, run: FinishedRun) -> Report:
        lines = [line for each in run.sim.processes.values() for line in each._killed_at if line]
        notes = warnings_of(run.sim)
        return cls(seed, strike.name, run.acts, run.harm, lines, notes)


def warnings_of(sim: Simulator) -> list[str]:
    """What has gone wrong in a run without harm."""
    return [*dict.fromkeys(filter(None, [*failed_stops(sim), lateness(sim)]))]


def describe(
    plan: Plan, sim: Simulator, reports: Sequence[Report], seeds: int, narrow: str
) -> tuple[str, str]:
    """Returns a verdict of a few lines, and the full list.

    `sim` is the run without faults. `narrow` says why no fault could have three partitions.
    """
    nodes, programs = _count(len(plan.trial.nodes), "node"), len(plan.trial.programs)
    where = f"{nodes} and {_count(programs, 'program')}" if programs else nodes
    last_ms = max([plan.last_ms, *(act.at_ms for report in reports for act in report.acts)])
    when = f"with faults from {plan.first_ms / 1_000:.1f} to {last_ms / 1_000:.1f} s"
    strikes = Counter(report.strike for report in reports)
    head = [f"Tried {_count(seeds, 'seed')} on {where}, in {_count(len(reports), 'run')} {when}."]
    lines = []
    if programs:
        lines.append("The runs, by their strike:")
    for name, sentence, _ in STRIKES:
        if programs and strikes[name]:
            lines.append(f"{strikes[name]:4} {name}: {sentence}")
    lines += [_faults(reports), *_places(reports), *_checks(plan, sim, strikes)]
    lines += _untried_with_scripts(plan, sim, narrow)
    lines.append(GAPS if programs else "The search tried nothing else.")
    cautions = [*_warnings_by_seed(reports), *_blind_spots(sim)]
    shown = cautions[:MAX_WARNINGS]
    return "\n".join([*head, *shown, NOT_EVERYTHING]), "\n".join([*head, *cautions, *lines])


def _warnings_by_seed(reports: Sequence[Report]) -> list[str]:
    """Each warning once. A hanging shutdown is first, because every deployment will meet it."""
    first_seeds: dict[str, int] = {}
    for report in reports:
        for note in report.notes:
            first_seeds.setdefault(note, report.seed)
    notes = sorted(first_seeds, key=lambda note: "grace period" not in note)
    return [f"Seed {first_seeds[note]}: {note}" for note in notes]


def _count(number: int, noun: str) -> str:
    return f"1 {noun}" if number == 1 else f"{number} {noun}s"


def _faults(reports: Sequence[Report]) -> str:
    """The faults that were placed by time."""
    counts = Counter(
        WORDS[act.what][0].format(
            one="a program" if act.program else "a node", two="another", amount=act.factor
        )
        for report in reports
        for act in report.acts
        if act.what not in ("mend", "widen", "wait", *FOR_MESSAGES) and not act.step
    )
    listed = ", ".join(f"{words} ({count})" for words, count in counts.most_common())
    return f"Faults at a set time: {listed or 'none'}."


def _places(reports: Sequence[Report]) -> Iterator[str]:
    numbers: dict[str, set[int]] = {}
    for report in reports:
        for line in report.killed_at:
            numbers.setdefault(line.file, set()).add(line.number)
    for file in sorted(filter(None, numbers)):
        yield f"Kills struck these lines of {file}: {', '.join(map(str, sorted(numbers[file])))}."


def _checks(plan: Plan, sim: Simulator, strikes: Counter[str]) -> Iterator[str]:
    assert sim.trace is not None
    checked, unchecked = ["acknowledged records", "the story's asserts"], list[str]()
    has_members = any(isinstance(host.node, Member) for host in sim.cluster_hosts())
    (checked if has_members else unchecked).append("the brokers' invariants")
    if counts := sim.trace.of("work_counted"):
        for name in ("lost", "repeated", "reordered"):
            number = sum(name in each.what["checked"] for each in counts)
            part = f" ({number} of {len(counts)} counts)" * (0 < number < len(counts))
            (checked if number else unchecked).append(f"{name} work{part}")
    else:
        unchecked.append("what consumers read and do (see count_work)")
    if sim.processes:
        unchecked.append(
            "kills between two steps" if strikes[AT_A_STEP.name] else "kills at a step"
        )
        for when, strike in ("before", BEFORE_A_COMMIT), ("after", AFTER_A_COMMIT):
            if not strikes[strike.name]:
                unchecked.append(f"kills just {when} a commit")
        has_handler = any(each._had_handler for each in sim.processes.values())
        if has_handler and not strikes[SIGTERM.name]:
            unchecked.append("SIGTERM")
    if plan.can_widen and not strikes[WIDE_STEP.name]:
        unchecked.append("three partitions")
    if any(each._has_threads for each in sim.processes.values()):
        unchecked.append("kills during work in a thread")
    yield f"Checked: {', '.join(checked)}."
    yield f"Not checked: {', '.join([*unchecked, 'lost disks'])}."


def _untried_with_scripts(plan: Plan, sim: Simulator, narrow: str) -> Iterator[str]:
    scripts = [name for name, process in sim.processes.items() if process._script]
    for name in scripts:
        if name not in plan.stoppable:
            yield f"{name} has no handler for SIGTERM, so that signal ends it as a kill does."
    if narrow and len(fed_ends(sim)) == 1:
        yield f"All records were in one partition, because {narrow}."


def _blind_spots(sim: Simulator) -> Iterator[str]:
    """The losses that no fault can reveal in this story, each with what to change."""
    assert sim.trace is not None
    if not sim.trace.of("batch_acknowledged"):
        yield "The story has no acknowledged record, so it cannot lose one."
    for name in sim.processes:
        own = events_of(sim, name, "sent", "delivered")
        arrivals = [each.time for each in own if has_records(each)]
        if arrivals and not any(is_commit(each) and each.time < arrivals[-1] for each in own):
            yield (
                f"{name} does not commit before its last records arrive, so a commit that "
                "overtakes its work may not be found. If a timer commits, shorten its interval."
            )
