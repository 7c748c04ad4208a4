"""When consumers were killed, and the sentences that say so.

A kill is the usual reason why records are read twice, but a seek or a rebalance does that too. So
the sentences state the kill, and never what it has caused.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Callable, Collection
from typing import NamedTuple

from minikafka.simulator.account import Account

KILLS = {"killed": "was killed", "crashed": "lost power"}
STOPPED = "stopped"
MOST_NAMES = 2


class Kill(NamedTuple):
    moment: int
    node: str
    how: str  # a value of KILLS
    restart: int | None = None  # the moment at which a client of that name starts again


def kills_in(account: Account) -> dict[int, Kill]:
    """By their moments. The clients of a program that ends or fails have only stopped."""
    kills: dict[int, Kill] = {}
    latest: dict[str, int] = {}
    failures = set()
    running: Counter[str] = Counter()  # several clients may have one name
    for moment, (time, node, kind, _, _) in enumerate(account.events):
        if kind == "process_failed":
            failures.add((node, time))
        elif kind == "started":
            running[node] += 1
            if death := latest.pop(node, None):
                kills[death] = kills[death]._replace(restart=moment)
        elif kind in (*KILLS, "stopped") and running[node]:
            running[node] -= 1
            has_failed = (account.programs.get(node), time) in failures
            if moment in account.deaths[node] and not has_failed:
                kills[moment] = Kill(moment, node, KILLS[kind])
                latest[node] = moment
    return kills


def kills_to_tell(account: Account, consumers: Collection[str], before: int) -> list[Kill]:
    """The kills of these consumers after the moment `before`.

    A consumer's last earlier kill counts too, if records that it had read are read again later.
    """
    kills = [kill for kill in kills_in(account).values() if kill.node in consumers]
    earlier = {kill.node: kill for kill in kills if kill.moment <= before}
    had_read = defaultdict(set)
    repeated = set()
    for read in account.reads.all if earlier else ():
        record = read.group or read.consumer, read.partition, read.offset
        kill = earlier.get(read.consumer)
        if kill and read.moment < kill.moment:
            had_read[record].add(kill)
        elif read.moment > before:
            repeated |= had_read[record]
    return [kill for kill in kills if kill.moment > before or kill in repeated]


def kills_text(kills: list[Kill], name_of: Callable[[str], str], before: int) -> str:
    """Such as "billing was killed twice, and restarted each time." """
    by_node = defaultdict(list)
    for kill in kills:
        by_node[kill.moment <= before, kill.node].append(kill)
    nodes = {kill.node for kill in kills}
    if len(nodes) > MOST_NAMES:
        hows = " or ".join(dict.fromkeys(kill.how.replace("was", "were") for kill in kills))
        return f"{len(nodes)} consumers {hows}."
    sentences = []
    for (is_earlier, node), own in by_node.items():
        sentence = f"{name_of(node)} {counted_kills(own)}{_restarts(own)}."
        sentences.append(f"Before this time, {sentence}" if is_earlier else sentence)
    return " ".join(sentences)


def counted_kills(kills: list[Kill]) -> str:
    """Such as "was killed twice and lost power once"."""
    hows = [kill.how for kill in kills]
    if len(hows) == 1:
        return hows[0]
    return " and ".join(f"{how} {_times(hows.count(how))}" for how in dict.fromkeys(hows))


def _restarts(kills: list[Kill]) -> str:
    count = sum(kill.restart is not None for kill in kills)
    if not count:
        return ""
    if len(kills) == 1:
        return " and restarted"
    return f", and restarted {'each time' if count == len(kills) else _times(count)}"


def _times(count: int) -> str:
    return {1: "once", 2: "twice"}.get(count, f"{count} times")
