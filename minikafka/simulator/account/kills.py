"""When consumers were killed, alone or with their programs, and when they started again."""

from __future__ import annotations

from collections import Counter, defaultdict
from typing import Any, NamedTuple

from minikafka.simulator.account.entries import Entries
from minikafka.simulator.account.history import in_order

KILLS = {"killed": "was killed", "crashed": "lost power"}


class Kill(NamedTuple):
    moment: int
    node: str
    how: str  # a value of KILLS
    victim: str  # the node's program if that was killed, and otherwise the node
    began: int  # the victim's moment, which all nodes of a program share
    group: str | None = None  # that the node had been given last, if that is known
    has_struck: bool = True  # false if its program had closed the node, or had not made it yet
    restart: int | None = None  # the moment at which the program or such a consumer starts again


def kills_in(entries: Entries) -> list[Kill]:
    """A program's kill counts for each of its nodes. One that ends or fails was not killed."""
    settings = _settings_by_start(entries)
    kills: dict[tuple[str, int], Kill] = {}  # by node and `began`
    dead: dict[tuple[str, str], list[tuple[str, int]]] = defaultdict(list)  # not yet restarted
    ends: dict[tuple[str | None, int], int] = {}  # the moments of programs' ends, by their times
    running: Counter[str] = Counter()  # several clients may have one name
    groups: dict[str, str | None] = {}  # of the nodes that may be consumers
    for moment, (time, node, kind, _, _) in enumerate(entries.events):
        restarted = []
        if kind == "started":
            if not running[node]:
                groups.pop(node, None)
            running[node] += 1
            if "group_id" in (given := settings.get(moment, {"group_id": None})):
                groups[node] = given["group_id"]
                restarted = dead.pop(("node", node), [])
        elif kind == "process_started":
            ends.pop((node, time), None)
            restarted = dead.pop(("program", node), [])
        elif kind in ("process_killed", "process_ended", "process_failed"):
            ends[node, time] = moment
            for own, program in entries.programs.items() if kind == "process_killed" else ():
                if program == node:
                    kill = Kill(moment, own, KILLS["killed"], node, moment, groups.get(own), False)
                    kills[own, moment] = kill
                    dead["program", node].append((own, moment))
        elif kind in (*KILLS, "stopped") and running[node]:
            running[node] -= 1
            end = ends.get((entries.programs[node], time))
            if end is None and kind in KILLS and node in groups:
                kills[node, moment] = Kill(moment, node, KILLS[kind], node, moment, groups[node])
                dead["node", node] = [(node, moment)]
            elif end is not None and (node, end) in kills:
                kills[node, end] = kills[node, end]._replace(moment=moment, has_struck=True)
        for key in restarted:
            kills[key] = kills[key]._replace(restart=moment)
    return sorted(kills.values(), key=lambda kill: kill.moment)


def strikes_in(entries: Entries) -> dict[int, str]:
    """The moments at which a running node was killed, each with its value of KILLS."""
    return {kill.moment: kill.how for kill in kills_in(entries) if kill.has_struck}


def _settings_by_start(entries: Entries) -> dict[int, dict[str, Any]]:
    """The settings of the clients that record them, by the moments of their starts."""
    starts = {}
    settings = {}
    calls = [call for call in entries.calls if call.kind == "configure"]
    for moment, (_, node, kind, _, what) in in_order(entries.events, calls):
        if kind == "started":
            starts[node] = moment
        elif kind == "configure" and node in starts:
            settings[starts[node]] = what
    return settings
