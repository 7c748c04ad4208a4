"""Puts the harm of a run into words.

'bob-2' was never done.
The program billing was killed after its commit, at line 12: `await store(order)` in shop.py.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any, NamedTuple

from minikafka.lab.experiments.findings.count_work import PATIENCE_MS
from minikafka.lab.experiments.findings.late_work import failed_login, has_group, skips
from minikafka.lab.experiments.findings.traffic import events_of, has_records, is_commit, is_write
from minikafka.node import MS
from minikafka.simulator.programs.process import GRACE_MS
from minikafka.simulator.replay.stories import fed_topics
from minikafka.simulator.simulator import Simulator

WORK = {
    "lost work": "never done",
    "unfinished work": "still not done after {waited_s} s",
    "repeated work": "done more than once",
    "reordered work": "done after a later item",
    "unexpected work": "done, but not wanted",
}
SLOW_STOP_MS = 5_000
"""If a story ends during a grace period, a shutdown that has taken this long gets a warning."""


class Harm(NamedTuple):
    """Something that went wrong in a run, such as a lost record or a failed assertion."""

    at_ms: float
    kind: str
    words: str
    details: str = ""  # the text of a broken invariant, and where a program was killed

    @property
    def brief(self) -> str:
        if self.kind in WORK:  # work is counted long after its harm, so the time says nothing
            return f"{self.words}."
        stop = "" if self.words.endswith("?") else "."
        return f"At {self.at_ms / 1_000:.2f} s, {self.words}{stop}"

    def __str__(self) -> str:
        return f"{self.brief}\n{self.details}".rstrip()


def harms_of_work(sim: Simulator) -> Iterator[Harm]:
    """A harm for each `count_work` that has found a difference."""
    assert sim.trace is not None
    for time, _, _, _, count in sim.trace.of("work_counted"):
        kinds = {name: f"{name} work" for name in count["checked"] if count[name]}
        cause = ""
        if "lost" in kinds and not count["is_final"]:
            cause = count["cause"]
            if "passed" in count:
                del kinds["lost"]
                parts = {"passed": "lost work", "unread": "unfinished work"}
                kinds = {name: kind for name, kind in parts.items() if count[name]} | kinds
            else:
                kinds["lost"] = "unfinished work"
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
    """A sentence for each shutdown that has hung or raised. That alone is no harm."""
    assert sim.trace is not None
    grace = f"grace period of {GRACE_MS // 1_000} s"
    for stop in sim.trace.of("process_stopping"):
        ends = events_of(sim, stop.node, "process_killed", "process_ended")
        end = next((each.time for each in ends if each.time >= stop.time), None)
        words = f"After {stop.what['signal']}, {stop.node} was still running"
        if end is None and sim.now >= stop.time + SLOW_STOP_MS * MS:
            yield f"{words} when the story ended, so it may outlast its {grace}."
        elif end is not None and end >= stop.time + GRACE_MS * MS:
            yield f"{words} at the end of its {grace}, so it was killed."
    for event in sim.trace.of("process_ended"):
        if "error" in event.what:
            signal = events_of(sim, event.node, "process_stopping")[-1].what["signal"]
            yield f"After {signal}, {event.node} ended with {event.what['error']}."


def explained(sim: Simulator, harm: Harm) -> Harm:
    """The harm, with a sentence for each of its likely causes."""
    assert sim.trace is not None
    sentences = [harm.details, *_stops(sim, harm), *_kills(sim, harm), *failed_stops(sim)]
    if harm.kind in ("lost work", "unfinished work", "assertion"):
        sentences += [*skips(sim).values(), *_deaths(sim)]
    if harm.kind in ("repeated work", "unfinished work") and not skips(sim):
        sentences += _without_group(sim)
    sentences += [*_crashes(sim, harm), failed_login(sim), _unclean_stops(sim, harm)]
    for event in sim.trace.of("topic_widened"):
        sentences.append(f"The topic had {event.what['partitions']} partitions in this run.")
        sentences.append(_how_to_keep_one(sim))
    return harm._replace(details="\n".join(dict.fromkeys(filter(None, sentences))))


def _unclean_stops(sim: Simulator, harm: Harm) -> str:
    """A sentence if the loss may be one that no client can prevent (docs/design.md)."""
    assert sim.trace is not None
    brokers = {host.name for host in sim.broker_hosts()}
    without_power, killed = (
        brokers & {each.node for each in sim.trace.of(kind)} for kind in ("crashed", "killed")
    )
    if harm.kind != "lost" or not without_power or not killed - without_power:
        return ""
    return (
        "One broker lost power, and another was killed. Apache Kafka can lose records in that case "
        "too. To rule out this cause, start the cluster with log_flush_interval_messages=1."
    )


def _how_to_keep_one(sim: Simulator) -> str:
    """The advice for a test that must not get three partitions."""
    topics = ", ".join(f'mk.NewTopic("{name}", 1)' for name in dict.fromkeys(fed_topics(sim)))
    return (
        "If your topic always has one partition, or your test relies on unique offsets or on one "
        f"order, call sim.admin().create_topics([{topics}]) before feed. "
        "If the story has no broker, first call sim.broker(log_flush_interval_messages=1)."
    )


def _kills(sim: Simulator, harm: Harm) -> Iterator[str]:
    """A sentence for each kill of a program: where it was, and how that relates to its commits."""
    for name, process in sim.processes.items():
        own = events_of(sim, name, "sent", "delivered", "dropped", "process_killed")
        commits_at_all = any(map(is_commit, own))
        lines, has_committed = iter(process._killed_at), False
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
        lines, is_stopping = iter(process._stopped_at), False
        kinds = "sent", "process_started", "process_stopping"
        for event in events_of(sim, name, *kinds):
            if event.kind == "process_stopping":
                line, is_stopping = next(lines), True
                where = f" at {line}" if line else ""
                yield f"The program {name} got {event.what['signal']}{where}."
            elif event.kind == "process_started":
                is_stopping = False
            elif is_stopping and is_commit(event) and harm.kind == "lost work":
                yield "It then sent a commit. It must finish its work before it commits or closes."


def _deaths(sim: Simulator) -> Iterator[str]:
    """The first error that has ended a thread, or else the last of a task, a job or a child."""
    for name, process in sim.processes.items():
        threads = [each for each in process._deaths if each.kind == "thread"]
        others = [each for each in process._deaths if process._script or each.is_unhandled()]
        if events_of(sim, name, "process_failed"):
            others = []
        for death in threads[:1] or others[-1:]:
            article = "The" if death.kind == "main thread" else "A"
            yield f"{article} {death.kind} of {name} died at {death.time / 1e6:.1f} s with {death}."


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
