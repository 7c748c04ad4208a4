"""Puts the harm of a run into words.

'bob-2' was never done.
The program billing was killed after its commit, at line 12: `await store(order)` in shop.py.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any, NamedTuple

from minikafka.lab.experiments.catching_up import failed_login, has_group, skips
from minikafka.lab.experiments.traffic import events_of, has_records, is_commit, is_write
from minikafka.lab.experiments.work import PATIENCE_MS
from minikafka.node import MS
from minikafka.simulator.simulator import Simulator

WORK = {
    "lost work": "never done",
    "unfinished work": "still not done after {waited_s} s",
    "repeated work": "done more than once",
    "reordered work": "done after a later item",
    "unexpected work": "done, but not wanted",
}


class Harm(NamedTuple):
    """Something that went wrong in a run."""

    at_ms: float
    kind: str
    words: str
    details: str = ""  # the text of a broken invariant, and where a program was killed

    @property
    def brief(self) -> str:
        if self.kind in WORK:  # work is counted long after its harm, so the time says nothing
            return f"{self.words}."
        return f"At {self.at_ms / 1_000:.2f} s, {self.words}."

    def __str__(self) -> str:
        return f"{self.brief}\n{self.details}".rstrip()


def harms_of_work(sim: Simulator) -> Iterator[Harm]:
    """A harm for each `count_work` that has found a difference."""
    assert sim.trace is not None
    for time, _, _, _, count in sim.trace.of("work_counted"):
        kinds = {name: f"{name} work" for name in count["checked"] if count[name]}
        cause = ""
        if "lost" in kinds and not count["is_final"]:
            kinds["lost"] = "unfinished work"
            cause = count["cause"]
        if kinds:
            words = "; ".join(_fate(count, name, kind) for name, kind in kinds.items())
            yield Harm(time / MS, next(iter(kinds.values())), words, cause)


def _fate(count: Mapping[str, Any], name: str, kind: str) -> str:
    others = count["items"][name] - 1
    subject = count["examples"][name]
    subject += f" and {others} other item{'s' * (others > 1)} were" if others else " was"
    return f"{subject} {WORK[kind].format(waited_s=count['waited_s'])}"


def lateness(sim: Simulator) -> str:
    """A note if the programs have needed very long for their work, and otherwise nothing."""
    assert sim.trace is not None
    causes = [each.what["cause"] for each in sim.trace.of("work_overdue")]
    if not causes:
        return ""
    return f"Some work was done, but over {PATIENCE_MS // 1_000} s late. {max(causes)}".strip()


def failed_stops(sim: Simulator) -> Iterator[str]:
    """An error after SIGTERM is no harm, but it leaves the rest of the shutdown untested."""
    assert sim.trace is not None
    for event in sim.trace.of("process_ended"):
        if "error" in event.what:
            yield f"After SIGTERM, {event.node} ended with {event.what['error']}."


def explained(sim: Simulator, harm: Harm) -> Harm:
    """The harm, with a sentence for each of its likely causes."""
    assert sim.trace is not None
    sentences = [harm.details, *_stops(sim, harm), *_kills(sim, harm), *failed_stops(sim)]
    if harm.kind in ("lost work", "unfinished work", "assertion"):
        sentences += [*skips(sim).values(), *_deaths(sim)]
    if harm.kind in ("repeated work", "unfinished work") and not skips(sim):
        sentences += _without_group(sim)
    sentences += [*_crashes(sim, harm), failed_login(sim)]
    for event in sim.trace.of("topic_widened"):
        sentences.append(
            f"The topic had {event.what['partitions']} partitions in this run. "
            "If yours always has one, create it in the story."
        )
    return harm._replace(details="\n".join(dict.fromkeys(filter(None, sentences))))


def _kills(sim: Simulator, harm: Harm) -> Iterator[str]:
    """A sentence for each kill of a program: where it was, and how that relates to its commits."""
    for name, process in sim.processes.items():
        own = events_of(sim, name, "sent", "delivered", "dropped", "process_killed")
        commits_at_all = any(map(is_commit, own))
        lines, has_committed = iter(process.killed_at), False
        for event in own:
            has_committed = is_commit(event) or (has_committed and not has_records(event))
            if event.kind == "dropped" and is_write(event) and harm.kind == "lost work":
                yield f"A write of {name} was dropped. Check that it flushes before each commit."
            if event.kind != "process_killed" or event.time > harm.at_ms * MS:
                continue
            when = ""
            if harm.kind == "lost work" and has_committed:
                when = " after its commit,"
            elif harm.kind == "repeated work" and commits_at_all:
                when = " before its next commit,"
            if line := next(lines):
                yield f"The program {name} was killed{when} at {line}."
            has_committed = False


def _stops(sim: Simulator, harm: Harm) -> Iterator[str]:
    for name, process in sim.processes.items():
        lines, is_stopping = iter(process.stopped_at), False
        kinds = "sent", "process_started", "process_stopping", "process_killed"
        for event in events_of(sim, name, *kinds):
            if event.kind == "process_stopping":
                line, is_stopping = next(lines), True
                yield f"The program {name} got SIGTERM" + (f" at {line}." if line else ".")
            elif event.kind == "process_started":
                is_stopping = False
            elif is_stopping and is_commit(event) and harm.kind == "lost work":
                yield "It then sent a commit. It must finish its work before it commits or closes."
            elif is_stopping and event.kind == "process_killed":
                yield "It did not end by itself."


def _deaths(sim: Simulator) -> Iterator[str]:
    """The first error that has ended a thread of a script, or else the last of a task or a job."""
    for name, process in sim.processes.items():
        threads = [each for each in process.deaths if each[1] == "thread"]
        others = [each for each in process.deaths if each[1] in ("task", "job")]
        if not process.script or events_of(sim, name, "process_failed"):
            others = []
        for time, kind, error in threads[:1] or others[-1:]:
            yield f"A {kind} of {name} died at {time / 1e6:.1f} s with {error}."


def _without_group(sim: Simulator) -> Iterator[str]:
    for name in sim.processes:
        if events_of(sim, name, "position") and not has_group(sim, name):
            yield f"{name} reads without a group_id, so Kafka does not store its position."


def _crashes(sim: Simulator, harm: Harm) -> Iterator[str]:
    """A sentence for the first failure of each program. No act shows it, but it can harm work."""
    assert sim.trace is not None
    events = sim.trace.of("process_failed") if harm.kind in WORK else []
    for name in sim.processes:
        own = [each for each in events if each.node == name and each.time <= harm.at_ms * MS]
        if own:
            at_s = own[0].time / MS / 1_000
            yield f"The program {name} failed at {at_s:.1f} s with {own[0].what['error']}."
