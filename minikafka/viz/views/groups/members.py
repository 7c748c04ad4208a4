"""The members of one consumer group, and the owner of each partition, at every moment of a run.

      C is killed ─► the group removes C ─► A and B give up ─► A and B get      one *episode*

An episode begins with a cause, when the group is at rest. Its last assignment ends it. A dead
member still owns its partitions until the group removes it, but nobody reads them.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable
from typing import Any, NamedTuple

from minikafka.node import Request
from minikafka.simulator.history import Timeline
from minikafka.trace import Event
from minikafka.viz.views.run import Run

HEARTBEAT = "ConsumerGroupHeartbeat"  # KIP-848: its epoch also says "join" or "leave"
SILENCES = ("killed", "silent", "cut", "paused")
"""The group learns of these only when it misses a member."""
ENDS = (*SILENCES, "slow", "removed", "left")
CAUSES = ("drop", *ENDS, "join", "grow", "ask")
"""Why a group changes, the most surprising first. ENDS are also a member's states."""
ROUTINE = ("the group is rebalancing", "this member is releasing")
"""A member that joins again for these reasons has not caused the rebalance."""


class Change(NamedTuple):
    moment: int
    kind: str  # one of CAUSES, "revoke", "assign" or "again"
    who: str
    partitions: tuple[str, ...] = ()
    why: str = ""


class Owner(NamedTuple):
    """A partition's latest owner. `hold` is "read", "dead", or "" when it has no owner any more."""

    name: str = ""
    hold: str = ""


class Members:
    """Reads the events of `group_events`."""

    def __init__(self, run: Run, group: str, events: list[tuple[int, Event]]) -> None:
        self.run = run
        self.group = group
        self.states: dict[str, Timeline[str]] = defaultdict(lambda: Timeline(""))
        self.owners: dict[str, Timeline[Owner]] = defaultdict(lambda: Timeline(Owner()))
        self.changes: list[Change] = []
        self.assignor = ""  # of the classic protocol
        self._names: dict[str, str] = {}  # by member id
        self._ids: dict[str, str] = {}  # the current one, by name
        self._phases: dict[str, str] = {}  # the state of each of the engine's consumers
        self._faults: dict[tuple[str, str], int] = {}  # since when a link is cut, or a node paused
        self._static: set[str] = set()  # those with a group.instance.id
        self._leavers = {it.node for _, it in events if it.kind == "sent" and _leaves(it.what)}
        for moment, (_, node, kind, _, what) in events:
            if kind == "sent":
                self._on_message(moment, what)
            elif isinstance(what, dict) and what.get("group", group) == group:
                self._on_event(moment, node, kind, what)
        self.changes.sort(key=lambda each: each.moment)

    def episodes(self) -> list[list[Change]]:
        found: list[list[Change]] = []
        for change in self.changes:
            is_at_rest = not found or found[-1][-1].kind == "assign"
            is_late = (
                change.kind == "removed" and self.states[change.who].at(change.moment) != "removed"
            )
            if not found or (is_at_rest and change.kind in CAUSES and not is_late):
                found.append([])
            found[-1].append(change)
        return found

    def owned_by(self, name: str, moment: int) -> list[str]:
        return [it for it, owner in self.owners.items() if owner.at(moment) == (name, "read")]

    def _on_message(self, moment: int, message: Any) -> None:
        body, name = message.body, message.channel.client
        if isinstance(message, Request) and getattr(body, "group_id", "") == self.group:
            if getattr(body, "group_instance_id", None) or getattr(body, "instance_id", None):
                self._static.add(name)
            joins = body.NAME == "JoinGroup" or (body.NAME == HEARTBEAT and body.member_epoch == 0)
            if joins and self.states[name].last not in ("joining", "member"):
                self.changes.append(Change(moment, "join", name))
                self.states[name].set(moment, "joining")
            elif joins and (why := getattr(body, "reason", "")) and not why.startswith(ROUTINE):
                last = self.changes[-1]
                if (last.kind, last.who) == ("revoke", name):  # an eager member does that first
                    self.changes.insert(-1, Change(last.moment, "ask", name))
                else:
                    self.changes.append(Change(moment, "ask", name))
            elif _leaves(message) and self._phases.get(name) == "LOST":
                self._end(moment, name, "slow")
        if name in self.states and getattr(body, "member_id", None):
            self._names[body.member_id] = name
            self._ids[name] = body.member_id
            self.assignor = getattr(body, "protocol_name", "") or self.assignor

    def _on_event(self, moment: int, name: str, kind: str, what: dict[str, Any]) -> None:
        leaving = "left" if name in self._leavers else "silent"
        match kind:
            case "member_state":
                self._phases[name] = what["state"]
                if what["event"] == "left":
                    self._end(moment, name, leaving)
                elif what["event"] == "removed" and self._has_given_up(moment, name):
                    self._end(moment, name, "slow", "static")
            case "partitions_created" if f"{what['topic']}-0" in self.owners:
                if f"{what['topic']}-{what['partitions'] - 1}" not in self.owners:
                    self.changes.append(Change(moment, "grow", what["topic"]))
            case "topic_deleted" if f"{what['topic']}-0" in self.owners:  # each broker reports it
                if (moment, "") in self.run.history.partitions[what["topic"], 0].leader:
                    self.changes.append(Change(moment, "drop", what["topic"]))
            case "partitions_assigned":
                self.states[name].set(moment, "member")
                self._set(moment, what["partitions"], Owner(name, "read"))
                self.changes.append(Change(moment, "assign", name, (*what["partitions"],)))
            case "partitions_revoked" if self._phases.get(name, "REVOKING") != "REVOKING":
                self._end(moment, name, leaving)  # no rebalance has asked for that
            case "partitions_revoked" | "partitions_lost":
                if owned := [it for it in self.owned_by(name, moment) if it in what["partitions"]]:
                    self._set(moment, owned, Owner(name))
                    self.changes.append(Change(moment, "revoke", name, (*owned,)))
            case "killed" | "crashed" | "stopped":
                self._end(moment, name, "silent" if kind == "stopped" else "killed")
            case "cut" | "paused":
                self._faults.setdefault((name, what.get("to", "")), moment)
            case "healed" | "resumed":
                self._faults.pop((name, what.get("to", "")), None)
            case "member_left" if what["why"] != "left" and what["member"] in self._names:
                self._note_fault(self._names[what["member"]], coordinator=name)
                self._remove(moment, what["member"], what["why"])

    def _has_given_up(self, moment: int, name: str) -> bool:
        """A static member that polls too late sends no request, and no response has removed it."""
        events = self.run.trace.events
        body = getattr(events[events[moment].cause].what, "body", None)
        is_told = getattr(body, "error_code", 0) or getattr(body, "NAME", "") == "OffsetCommit"
        return name in self._static and not is_told

    def _note_fault(self, name: str, coordinator: str) -> None:
        """A pause or a cut belongs to the story only once the group has removed the member."""
        latest = max((each.moment for each in self.changes if each.who == name), default=0)
        if (since := self._faults.get((name, ""), 0)) > latest:
            self._end(since, name, "paused")
        elif (since := self._cut_since(name, coordinator)) > latest:
            leaders = {it.name: it.leader.at(since) for it in self.run.history.partitions.values()}
            reached = [
                it for it in self.owned_by(name, since) if not self._cut_since(name, leaders[it])
            ]
            self._end(since, name, "cut", coordinator)
            self._set(since, reached, Owner(name, "read"))

    def _cut_since(self, name: str, broker: str) -> int:
        place = self.run.sim.network.place(name)
        return self._faults.get((place, broker)) or self._faults.get((broker, place), 0)

    def _remove(self, moment: int, member_id: str, why: str) -> None:
        """A process that has restarted has its old name, but a new member id."""
        name = self._names[member_id]
        held = [it for it, owner in self.owners.items() if owner.last == (name, "dead")]
        if self.states[name].last == "cut":
            held += self.owned_by(name, moment)
        self._set(moment, held, Owner(name))
        ends = [it.kind for it in self.changes if it.who == name and it.kind in ENDS]
        if ends and ends[-1] in SILENCES:
            self.changes.append(Change(moment, "removed", name, why=why))
        elif self._ids[name] == member_id and (why, ends[-1:]) != ("replaced", ["slow"]):
            self._end(moment, name, "removed", why)

    def _end(self, moment: int, name: str, how: str, why: str = "") -> None:
        if name in self.states and self.states[name].last not in ("", *ENDS):
            hold = "dead" if how in SILENCES else ""
            self._set(moment, self.owned_by(name, moment), Owner(name, hold))
            self.states[name].set(moment, how)
            self.changes.append(Change(moment, how, name, why=why))

    def _set(self, moment: int, partitions: Iterable[str], owner: Owner) -> None:
        for name in partitions:
            self.owners[name].set(moment, owner)


def _leaves(message: Any) -> bool:
    name = message.body.NAME if isinstance(message, Request) else ""
    return name == "LeaveGroup" or (name == HEARTBEAT and message.body.member_epoch == -1)
