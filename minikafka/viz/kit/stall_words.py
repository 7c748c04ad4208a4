"""Puts stalls into sentences: who has waited how long, for what, and why.

Stalls with one root cause share a sentence, which tells of the costliest of them.
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterable
from typing import NamedTuple

from minikafka.simulator.account.causes import Cause, Fact, root_of
from minikafka.simulator.account.stall import LONG_US, Stall, cost_of
from minikafka.viz.kit.reassignments import brokers_text
from minikafka.viz.kit.run import counted, duration, listed

SERVER = re.compile(r"\b(broker|controller)-(\d+)$")
GOALS = {
    "write": "{who} [has waited|waited] {time} to write to {place}",
    "presumed": "{who} [has been|was] unable to write to {place} for {time}",
    "connect": "{who} [has waited|waited] {time} to connect",
    "read": "{who} [has got|got] nothing from {place} for {time}",
    "join": "{who} [has waited|waited] {time} to join group {place}",
    "commit": "{who} [has been|was] unable to commit for {time}",
    "coordinator": "{who} [has waited|waited] {time} for the coordinator of group {place}",
    "offsets": "{who} [has waited|waited] {time} for the committed offsets of group {place}",
    "transaction": "{who} [has waited|waited] {time} for its transaction coordinator",
    "answer": "{who} [has waited|waited] {time} for an answer to {place}",
    "move": "The reassignment of {place} [has waited|waited] {time}",
}
FACTS = {
    "down": "{nodes} {be} down",
    "paused": "{nodes} {be} paused",
    "starting": "{nodes} {be} not back in service yet",
    "isolated": "{nodes} {be} cut off from the cluster",
    "cut": "the link between {nodes} [is|was] cut",
    "slow link": "the link between {nodes} [is|was] slow",
    "slow machine": "the {name} of {nodes} [is|was] slow",
    "no leader": "{name} [has|had] no leader",
    "failover": "the client [has|had] not switched to the new leader",
    "lookup": "the client [is|was] waiting for its answer to {name}",
    "error": "the broker [answers|answered] with {name}",
    "in sync": "the ISR [has|had] not shrunk yet",
    "no majority": "the controllers [have|had] no majority",
    "under min ISR": "the ISR [is|was] below min.insync.replicas",
    "slow": "{nodes} {be} slow to copy the records",
    "stale": "it [reads|read] from {nodes}, a follower that [is|was] behind",
    "throttle": "a replication throttle [slows|slowed] the copy",
    "copying": "{nodes} {be} still copying the log",
    "own pause": "it [is|was] paused",
    "linger": "its batch [is|was] held for linger.ms",
    "quota": "a quota [throttles|throttled] it",
    "missing": "that topic [does|did] not exist",
    "open transaction": "a transaction [is|was] still open",
    "new group": "a new group waits for group.initial.rebalance.delay.ms",
    "session": "the session of {nodes} [has|had] not expired yet",
    "rejoin": "{nodes} [{have}|had] not joined again",
    "rebalance": "the group [is|was] rebalancing",
}
"""The words for each kind of fact. Brackets hold the present and the past tense."""


class Told(NamedTuple):
    sentence: str
    stall: Stall  # the one that the sentence is about
    cause: Cause
    is_present: bool  # the cause still holds that client up
    longest: int  # how many µs the cause has cost one stall at most


def spoken(node: str) -> str:
    """A node's name as a sentence has it: `broker-1` becomes `broker 1`."""
    return SERVER.sub(r"\1 \2", node)


def stall_sentences(stalls: Iterable[Stall], now: int) -> list[str]:
    """A sentence for each cause of these stalls up to a time, in the order of `told_of`."""
    return [told.sentence for told in told_of(stalls, now)]


def told_of(stalls: Iterable[Stall], now: int, time: str = "") -> list[Told]:
    """What to tell of these stalls at a time: present causes first, and then the costliest.

    `time` stands in the place of each stall's length, if it is given.
    """
    by_root: dict[tuple[bool, Cause], list[tuple[Stall, Cause, int]]] = defaultdict(list)
    for stall in stalls:
        present = stall.cause_at(now) if stall.lasts_at(now) else ()
        shares = stall.shares(now)
        for cause, share in shares:
            if not present or root_of(cause) != root_of(present):
                is_present = stall.lasts_at(now) and not cause and not present
                by_root[is_present, root_of(cause)].append((stall, cause, share))
        if present:
            share = next((us for it, us in shares if root_of(it) == root_of(present)), 0)
            by_root[True, root_of(present)].append((stall, present, share))

    def rank(key: tuple[bool, Cause]) -> tuple[bool, float]:
        alike = by_root[key]
        whole = sum(min(now, stall.until) - stall.since for stall, _, _ in alike)
        part = 1 if key[0] else sum(share for _, _, share in alike) / max(1, whole)
        return key[0], part * cost_of((stall for stall, _, _ in alike), now)

    return [
        _tell(by_root[key], key[0], now, time) for key in sorted(by_root, key=rank, reverse=True)
    ]


def _tell(alike: list[tuple[Stall, Cause, int]], is_present: bool, now: int, time: str) -> Told:
    def weight(part: tuple[Stall, Cause, int]) -> float:
        return cost_of([part[0]], now if is_present else part[0].since + part[2])

    stall, cause, share = max(alike, key=weight)
    own = [each for each, _, _ in alike if (each.client, each.goal) == (stall.client, stall.goal)]
    length = min(now, stall.until) - stall.since
    are_alike = all(
        abs(each.since - stall.since) + abs(each.until - stall.until) < length / 4 for each in own
    )
    words = _in_tense(
        GOALS["presumed" if stall.is_presumed else stall.goal], stall.lasts_at(now)
    ).format(
        who=stall.name,
        time="up to " * (len(own) > 1 and not are_alike) + (time or duration(length)),
        place=listed(sorted([it.place for it in own if it.key] or [stall.place]), "partitions"),
    )
    has_others = any(root_of(it) != root_of(cause) for it, _ in stall.shares(now))
    if cause:
        part = "now " if is_present else f"{duration(share)} of it "
        facts = [_fact(fact, stall, is_present) for fact in cause]
        words += f", {part * has_others}because {listed(facts)}."
    elif has_others:
        words += f", of which {duration(share)} are unexplained."
    else:
        words += ", which is unexplained." if length >= LONG_US else "."
    if others := sorted({each.name for each, _, _ in alike} - {stall.name, ""}):
        who = listed(others) if len(others) < 3 else counted(len(others), "other client")
        words += f" {who} {'waited' if not is_present else 'wait' + 's' * (len(others) == 1)} too."
    return Told(words, stall, cause, is_present, max(share for _, _, share in alike))


def _fact(fact: Fact, stall: Stall, is_present: bool) -> str:
    are_brokers = fact.nodes and all("broker-" in it and SERVER.search(it) for it in fact.nodes)
    names = [spoken(stall.names.get(node, node)) for node in fact.nodes] or [""]
    names = [
        f"the earlier {name}" if name == stall.name and fact.kind == "session" else name
        for name in names
    ]
    is_one = len(fact.nodes) == 1
    return _in_tense(FACTS[fact.kind], is_present).format(
        nodes=brokers_text([*fact.nodes]) if are_brokers else listed(names, "members"),
        name=fact.name,
        be=_in_tense("[is|was]" if is_one else "[are|were]", is_present),
        have="has" if is_one else "have",
    )


def _in_tense(template: str, is_present: bool) -> str:
    return re.sub(r"\[(.*?)\|(.*?)]", r"\1" if is_present else r"\2", template)
