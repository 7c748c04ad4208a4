"""Puts the harm of a run into words.

'bob-2' was never done.
The program billing was killed after its commit, at line 12: `await store(order)`.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any, NamedTuple

from minikafka.lab.experiments.strikes import has_records, is_commit, is_write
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


def blind_spots(sim: Simulator) -> Iterator[str]:
    """The losses that no fault can reveal in this story, each with what to change."""
    assert sim.trace is not None
    events = sim.trace.of("sent", "delivered") if sim.processes else []
    for name in sim.processes:
        own = [each for each in events if sim.network.place(each.node) == name]
        if any(map(is_write, own)) and not sim.trace.of("work_counted"):
            yield (
                f"Only the acknowledged records of {name} count, so a missing flush is not found. "
                "To find it, end the story with count_work(sim, values, topic)."
            )
        arrivals = [each.time for each in own if has_records(each)]
        if arrivals and not any(is_commit(each) and each.time < arrivals[-1] for each in own):
            yield (
                f"{name} does not commit before its last records arrive, so a commit that "
                "overtakes its work may not be found. If a timer commits, shorten its interval."
            )


def kills(sim: Simulator, harm: Harm) -> Iterator[str]:
    """A sentence for each kill of a program: where it was, and how that relates to its commits."""
    assert sim.trace is not None
    events = sim.trace.of("sent", "delivered", "dropped", "process_killed") if sim.processes else []
    for name, process in sim.processes.items():
        own = [each for each in events if sim.network.place(each.node) == name]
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
                yield f"The program {name} was killed{when} at line {line.number}: `{line.text}`."
            has_committed = False


def crashes(sim: Simulator, harm: Harm) -> Iterator[str]:
    """A sentence for the first failure of each program. No act shows it, but it can harm work."""
    assert sim.trace is not None
    events = sim.trace.of("process_failed") if harm.kind in WORK else []
    for name in sim.processes:
        own = [each for each in events if each.node == name and each.time <= harm.at_ms * MS]
        if own:
            at_s = own[0].time / MS / 1_000
            yield f"The program {name} failed at {at_s:.1f} s with {own[0].what['error']}."
