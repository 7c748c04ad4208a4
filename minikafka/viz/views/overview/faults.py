"""A run's faults: servers and programs that were down or paused, cut links, and disconnections."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator
from itertools import pairwise
from typing import NamedTuple

from minikafka.simulator.account.clients import short_names
from minikafka.viz.kit.link_changes import together
from minikafka.viz.kit.run import Run
from minikafka.viz.kit.stall_words import SERVER, spoken
from minikafka.viz.kit.trace_index import METADATA_TOPIC

WORDS = {
    "killed": "killed",
    "crashed": "crashed",
    "stopped": "stopped",
    "paused": "paused",
    "process_killed": "killed",
    "process_paused": "paused",
    "process_failed": "failed",
}
RETURNS = ("started", "resumed", "process_started", "process_resumed")


class Fault(NamedTuple):
    since: int  # in µs since the run began, like `until`
    until: int
    words: str  # its label, such as "broker 1 killed"


def faults_of(run: Run) -> list[Fault]:
    return sorted([*_outages(run), *_slowdowns(run), *_cuts(run), *_disconnections(run)])


def _disconnections(run: Run) -> Iterator[Fault]:
    """The times in which a real client was disconnected without having left its group."""
    time_of = run.history.time_of
    names = short_names(run.account)
    for group in run.account.groups.by_name.values():
        for who, states in group.states.items():
            for (moment, state), (end, _) in pairwise([*states, (run.last, "")]):
                if state == "disconnected":
                    until = run.until if end == run.last else time_of(end)
                    yield Fault(time_of(moment), until, f"{names.get(who, who)} disconnected")


def _outages(run: Run) -> Iterator[Fault]:
    """The times in which a node or a program was down or paused.

    A program's clients are not listed separately. A client that is closed is no fault, and neither
    is a broker that stops after it has given up all its replicas.
    """
    current: dict[str, Fault] = {}
    in_programs = set()
    for moment, (time, node, kind, _, what) in run.events_so_far(*WORDS, *RETURNS):
        if kind == "started" and what.get("process"):
            in_programs.add(node)
        is_in_program = node in in_programs and not kind.startswith("process_")
        if is_in_program or moment in run.account.idle_kills:
            continue
        if node in current:
            yield current.pop(node)._replace(until=time)
        if kind in WORDS and (kind != "stopped" or _is_missed(run, node, moment)):
            words = "lost its disk" if what.get("disk_replaced") else WORDS[kind]
            current[node] = Fault(time, run.until, f"{spoken(node)} {words}")
    yield from current.values()


def _slowdowns(run: Run) -> Iterator[Fault]:
    """The times in which a server's disk or processor was slow."""
    current: dict[str, Fault] = {}
    for _, (time, node, _, _, what) in run.events_so_far("slowdown"):
        words = f"slow {what['part']} on {spoken(node)}"
        if words in current:
            yield current.pop(words)._replace(until=time)
        if what["factor"] > 1:
            current[words] = Fault(time, run.until, words)
    yield from current.values()


def _is_missed(run: Run, node: str, moment: int) -> bool:
    """Whether a node that stops is a server, and is not a broker that has been emptied first."""
    if not SERVER.search(node):
        return False
    partitions = run.history.all_partitions()
    timelines = [each.assigned for each in partitions if each.topic != METADATA_TOPIC]
    has_held = any(node in names for each in timelines for at, names in each if at <= moment)
    return not has_held or any(node in each.at(moment) for each in timelines)


def _cuts(run: Run) -> Iterator[Fault]:
    """The times in which links were cut. Links that are cut and healed together are one fault."""
    known = {event.node for _, event in run.events("started", "process_started")}
    current: dict[tuple[str, str], int] = {}
    spans: dict[tuple[int, int], set[frozenset[str]]] = defaultdict(set)
    for _, (time, node, kind, _, what) in together(run.trace, run.events_so_far("cut", "healed")):
        link = node, what["to"]
        if not known.issuperset(link):  # a mistyped name cuts nothing
            continue
        if kind == "cut":
            current.setdefault(link, time)
        elif link in current:
            spans[current.pop(link), time].add(frozenset(link))
    for link, since in current.items():
        spans[since, run.until].add(frozenset(link))

    for (since, until), links in spans.items():
        match sorted(map(spoken, frozenset.intersection(*links))):
            case [one, other]:
                yield Fault(since, until, f"link cut: {one} and {other}")
            case [one]:
                yield Fault(since, until, f"{len(links)} links of {one} cut")
            case _:
                yield Fault(since, until, f"{len(links)} links cut")
