"""The sentences with which a view says who still waits, and why it has nothing to draw."""

from __future__ import annotations

from collections import Counter
from collections.abc import Container
from itertools import pairwise
from typing import Literal, TypedDict

from minikafka.simulator.account import account_of
from minikafka.simulator.account.clients import is_library
from minikafka.simulator.account.errors import refused_sends
from minikafka.simulator.account.kills import Kill
from minikafka.simulator.account.stall import GROUP, Stall
from minikafka.simulator.account.waits import Wait
from minikafka.support.escaping import escaped
from minikafka.viz.kit.run import Run, counted, paragraph
from minikafka.viz.kit.stall_words import stall_sentences, told_of

MOST_WAITS = 2
MOST_STRETCHES = 24
STALLED = ("record", "broker", "watermark", "rebalance", "transaction")
"""The kinds of `Wait` that a stall explains better, once it has lasted long enough to be told."""
Subject = Literal["logs", "sends", "fetches", "groups"]  # what a view is about
ADVICE = {
    "logs": "Send a record, and call the producer’s flush().",
    "sends": "Send one, and call flush().",
    "fetches": "Give one a topic, and call poll(5_000).",
    "groups": "Give a consumer a group_id, subscribe, and poll for a few seconds.",
}


class Stalled(TypedDict, total=False):
    """The line above a view's caption, which view.js draws. It is empty if nobody has stalled."""

    last: str  # for the still picture
    stretches: list[tuple[int, int, int, str, str]]
    """For a replay: from when until when a sentence holds, when its stall began, and the words
    before and after the length of the stall."""


def stalls_in(
    run: Run, goals: Container[str], group: str | None = None, client: str | None = None
) -> list[Stall]:
    """The stalls with these goals in the part of a run that the user has chosen.

    A view tells of most usual ones itself, such as a rebalance, so these count only at the end.
    """
    chosen = {(each.topic, each.index) for each in run.partitions}
    known = run.history.partitions
    groups = run.account.groups.by_name if group is not None else {}
    members = groups[group].states if group in groups else None
    return [
        stall
        for stall in run.account.stalls.between(run.since, run.until)
        if stall.goal in goals
        and (not run.is_part or stall.key in chosen or stall.key not in known)
        and (client in (None, stall.client, stall.name))
        and not (
            stall.is_usual
            and stall.shares()[0][0]
            and stall.goal != "read"
            and not stall.lasts_at(run.until)
        )
        and (
            members is None
            or stall.client in (*members, f"{GROUP}{group}")
            or stall.goal in ("write", "move")
        )
    ]


def stalled_of(stalls: list[Stall], until: int) -> Stalled:
    """The leading sentence about these stalls at the end, and in each stretch of a replay."""
    if not stalls:
        return Stalled()
    times = {time for it in stalls for time in (*(start for start, _ in it.causes), it.until)}
    longest = sorted(pairwise(sorted(times)), key=lambda span: span[0] - span[1])
    stretches = []
    for since, end in longest:
        lasting = [stall for stall in stalls if stall.since <= since < min(until, stall.until)]
        for told in told_of(lasting, since, time="\0")[:1]:
            before, _, after = told.sentence.partition("\0")
            stretches.append((since, end, told.stall.since, escaped(before), escaped(after)))
        if len(stretches) == MOST_STRETCHES:
            break
    return Stalled(last=escaped(stall_sentences(stalls, until)[0]), stretches=stretches)


def waits_in(run: Run, subject: Subject, clients: Container[str] | None = None) -> list[Wait]:
    """Who still waits at the end of a run, and for what, if that concerns a view's subject.

    A span that ends before the run does has no waits. With `clients`, the waits of other clients
    are left out.
    """
    if run.until < run.sim.now:
        return []
    left_out = _topics_left_out(run)
    stalled = {stall.client for stall in run.account.stalls.at(run.until)}
    waits = run.account.waits.at_end(run.sim)
    waits = [
        it for it in waits if it.has_ended or not (it.client in stalled and it.kind in STALLED)
    ]
    if clients is not None:
        waits = [wait for wait in waits if not wait.client or wait.client in clients]
    return [wait for wait in waits if wait.topic not in left_out and _matters(wait, subject)]


def waits_text(run: Run, subject: Subject, clients: Container[str] | None = None) -> str:
    waits = waits_in(run, subject, clients)
    sentences = [wait.sentence for wait in waits[:MOST_WAITS]]
    if others := waits[MOST_WAITS:]:
        sentences.append(f"Not listed: {counted(len(others), 'other wait')}.")
    return escaped(" ".join(sentences))


def untold_kills(kills: list[Kill], waits: list[Wait]) -> list[Kill]:
    """The kills of consumers that the sentences about these waits do not fully tell already.

    They fully tell a consumer's only kill, unless a restart has followed it.
    """
    told = {wait.kill for wait in waits[:MOST_WAITS]}
    counts = Counter(kill.node for kill in kills)
    return [
        kill for kill in kills if kill.moment not in told or kill.restart or counts[kill.node] > 1
    ]


def empty_text(run: Run, subject: Subject, fact: str) -> str:
    """The message of a view with nothing to draw: the `fact`, and then a reason or some advice."""
    reason = paragraph(_failure(run, subject), waits_text(run, subject))
    return paragraph(fact, reason or _advice(run, subject))


def _matters(wait: Wait, subject: Subject) -> bool:
    if subject == "logs" or wait.kind in ("run", "unknown", "address"):
        return True
    if wait.kind == "record" or (wait.kind == "error" and wait.group is None):
        return subject == "sends"
    if subject == "groups":
        return wait.group is not None
    return subject == "fetches"


def _topics_left_out(run: Run) -> set[str]:
    topics = {partition.topic for partition in run.history.partitions.values() if partition.logs}
    return topics - {partition.topic for partition in run.partitions}


def _failure(run: Run, subject: Subject) -> str:
    """The sentence about the first send that has failed or was dropped, or ""."""
    if subject not in ("logs", "sends"):
        return ""
    left_out = _topics_left_out(run)
    writes = run.account.writes
    refused = refused_sends(writes)
    for send, _, _ in writes.lots:
        if send.topic in left_out or (send.producer in writes.outside and send not in refused):
            continue
        error = send.write.error if send.write else send.error
        if error:
            verb = "got the error" if send in refused else "has failed with"
            return escaped(f"A send to {send.topic} {verb} {error}.")
        if send.write and send.write.outcome == "dropped":
            return f"A producer ended while it still held a record for {send.topic}."
    return ""


def _advice(run: Run, subject: Subject) -> str:
    """What the user can do to give an empty view something to draw, or "".

    Only the whole run proves that a step is missing, and only if it records all calls.
    """
    whole = account_of(run.trace)
    groups = [call.what["group_id"] for call in whole.consumer_starts]
    tries = {"fetches": groups, "groups": any(groups)}
    has_tried = tries.get(subject, whole.writes.count)
    if has_tried or whole.outside or any(map(is_library, run.sim._starts)):
        return "Choose another part." if run.is_part else ""
    return ADVICE[subject]
