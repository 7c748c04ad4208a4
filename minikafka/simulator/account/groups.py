"""Reads the consumer groups of a run. members.py has what is known about each.

      the coordinator says     whom it removes and why, and which members it has after a failover
      the messages say         who joins or leaves, and which client has a member id
      our own consumer says    when its program takes partitions, and when it gives them up

Any other consumer takes its partitions with SyncGroup, and gives them up with JoinGroup. If a
coordinator reports no removal, the next message that lacks the member or refuses it stands for one.
"""

from __future__ import annotations

from typing import Any

from minikafka.node import Request, Response
from minikafka.simulator.account.entries import Entries
from minikafka.simulator.account.members import Change, Group, Owner
from minikafka.simulator.history import in_order
from minikafka.wire.errors import ErrorCode, MalformedFrame
from minikafka.wire.messages.consumer_protocol import ConsumerProtocolAssignment, unpack
from minikafka.wire.topics import partitions_of

AT_THE_LATEST = "by this time at the latest"
"""The reason for a removal that only a later message shows."""
HEARTBEAT = "ConsumerGroupHeartbeat"  # KIP-848: the epoch 0 means "join", and -1 means "leave"
APIS = ("JoinGroup", "SyncGroup", "Heartbeat", "LeaveGroup", HEARTBEAT)
ROUTINE = ("the group is rebalancing", "this member is releasing")
"""A member that joins again for these reasons has not caused the rebalance."""


class Groups:
    """`by_name` has every group that a client has tried to join."""

    def __init__(self, entries: Entries) -> None:
        self.by_name: dict[str, Group] = {}
        self._history = entries.history
        self._outcomes = Outcomes(entries)
        self._requests: dict[object, Any] = {}  # by channel and correlation id
        self._members: dict[str, tuple[Group, str]] = {}  # the group and client of each member id
        self._ids: dict[tuple[Group, str], str] = {}  # the current member id of each client
        self._generations: dict[Group, list[str]] = {}  # the member ids in the latest one
        self._phases: dict[str, str] = {}  # the state of each of our own consumers
        self._processes: dict[str, str] = {}  # by node
        self._faults: dict[tuple[str, str], int] = {}  # since when a link is cut, or a node paused
        for moment, (_, node, kind, _, what) in in_order(entries.events, entries.reports):
            if isinstance(what, dict):
                self._on_event(moment, node, kind, what)
            elif kind == "sent" and isinstance(what, Response):
                self._on_response(moment, node, what)
            elif kind == "sent" and _api_of(what) in APIS:
                self._requests[what.channel, what.correlation_id] = what.body
                self._on_request(moment, node, what.body)

    def _group(self, name: str) -> Group:
        if name not in self.by_name:
            self.by_name[name] = Group(name)
        return self.by_name[name]

    # --- messages ---
    def _on_request(self, moment: int, who: str, request: Any) -> None:
        group = self._group(request.group_id)
        if request.NAME in ("Heartbeat", HEARTBEAT):
            group.details.append(Change(moment, "heartbeat", who))
        if request.NAME == "JoinGroup" or getattr(request, "member_epoch", None) == 0:
            self._on_join(moment, group, who, request)
        elif self._ids.get((group, who)) in _leaving_ids(request):
            self._leave(moment, group, who)

    def _on_join(self, moment: int, group: Group, who: str, request: Any) -> None:
        group.details.append(Change(moment, "joining", who))
        reason = getattr(request, "reason", "")
        if not group.has(who):
            group.join(moment, who)
            self._ids.pop((group, who), None)
        elif who not in self._phases:
            if not group.assignor.startswith("cooperative"):
                group.revoke(moment, who, group.owners)
        elif reason and not reason.startswith(ROUTINE):
            group.ask(moment, who)

    def _on_response(self, moment: int, coordinator: str, message: Response) -> None:
        request = self._requests.pop((message.channel, message.correlation_id), None)
        response = message.body
        if request is None or response is None or _leaving_ids(request):
            return
        group = self._group(request.group_id)
        who = message.channel.client
        if who not in group.states:
            return
        if response.error_code == ErrorCode.UNKNOWN_MEMBER_ID:
            if group.states[who].last == "member":
                self._remove(moment, coordinator, request.member_id, AT_THE_LATEST)
        elif response.error_code in (ErrorCode.NONE, ErrorCode.MEMBER_ID_REQUIRED):
            if request.NAME in ("JoinGroup", HEARTBEAT):
                self._members[response.member_id] = (group, who)
                self._ids[group, who] = response.member_id
                self._on_generation(moment, coordinator, group, response)
            elif request.NAME == "SyncGroup" and who not in self._phases:
                partitions = _partitions_in(response.assignment)
                group.revoke(moment, who, group.owners.keys() - partitions)
                kept = group.owned_by(who, moment)
                group.assign(moment, who, [name for name in partitions if name not in kept])

    def _on_generation(self, moment: int, coordinator: str, group: Group, response: Any) -> None:
        """In the classic protocol, the group's leader gets the list of all members."""
        is_classic = response.NAME != HEARTBEAT
        generation = response.generation_id if is_classic else response.member_epoch
        group.generation.set(moment, max(generation, group.generation.last))
        if is_classic and response.members:
            group.assignor = response.protocol_name
            member_ids = [member.member_id for member in response.members]
            for member_id in self._generations.get(group, ()):
                if member_id not in member_ids:
                    self._remove(moment, coordinator, member_id, AT_THE_LATEST)
            self._generations[group] = member_ids

    # --- events and reports ---
    def _on_event(self, moment: int, node: str, kind: str, what: dict[str, Any]) -> None:
        match kind:
            case "member_state":
                self._on_phase(moment, self._group(what["group"]), node, what)
            case "partitions_assigned":
                self._group(what["group"]).assign(moment, node, what["partitions"])
            case "partitions_revoked" if self._phases[node] != "REVOKING":  # so it is closing
                self._leave(moment, self._group(what["group"]), node)
            case "partitions_revoked" | "partitions_lost":
                self._group(what["group"]).revoke(moment, node, what["partitions"])
            case "member_left" if (moment, what["member"]) not in self._outcomes.void_removals:
                self._remove(moment, node, what["member"], what.get("why", "expelled"))
            case "started":
                self._processes[node] = what.get("process", node)
                self._faults.pop((node, ""), None)
            case "killed" | "crashed" | "stopped":
                self._on_exit(moment, node, kind)
            case "cut" | "paused":
                self._faults.setdefault((node, what.get("to", "")), moment)
            case "healed" | "resumed":
                self._faults.pop((node, what.get("to", "")), None)
            case "partitions_created" | "topic_deleted":
                for group in self.by_name.values():
                    self._on_topic_changed(moment, group, kind, what)

    def _on_phase(self, moment: int, group: Group, who: str, what: dict[str, Any]) -> None:
        if who not in group.states:
            group.details.append(Change(moment, "joining", who))
        self._phases[who] = what["state"]
        if what["event"] == "left":
            self._leave(moment, group, who)
        elif what["event"] == "removed":
            if self._is_refused(moment):
                group.end(moment, who, "removed")
            else:  # a static member keeps its place
                group.end(moment, who, "slow", "" if self._tells(group, who) else "static")

    def _is_refused(self, moment: int) -> bool:
        """Whether a response has made a consumer give up. Otherwise, it has polled too late."""
        events = self._history.trace.events
        body = getattr(events[events[moment].cause].what, "body", None)
        is_final = getattr(body, "NAME", "") in ("OffsetCommit", "JoinGroup")
        return is_final or getattr(body, "error_code", 0) != 0

    def _on_exit(self, moment: int, who: str, kind: str) -> None:
        """When a program ends, the simulator kills its open clients, but they have only stopped."""
        ending = (self._processes.get(who), self._history.time_of(moment))
        has_stopped = kind == "stopped" or ending in self._outcomes.exits
        for group in self.by_name.values():
            if who in group.states or who in self._phases:
                group.details.append(Change(moment, "exit", who))
                group.end(moment, who, "silent" if has_stopped else "killed")

    def _on_topic_changed(self, moment: int, group: Group, kind: str, what: dict[str, Any]) -> None:
        """Each broker reports such a change, and a late one says nothing new."""
        topic = what["topic"]
        if f"{topic}-0" not in group.owners:
            return
        if kind == "topic_deleted":
            if moment in self._history.partitions[topic, 0].deletions:
                group.changes.append(Change(moment, "drop", topic))
        elif f"{topic}-{what['partitions'] - 1}" not in group.owners:
            group.changes.append(Change(moment, "grow", topic))

    # --- how a member ends ---
    def _tells(self, group: Group, who: str) -> bool:
        return (who, self._ids.get((group, who))) in self._outcomes.leavers

    def _leave(self, moment: int, group: Group, who: str) -> None:
        group.end(moment, who, "left" if self._tells(group, who) else "silent")

    def _remove(self, moment: int, coordinator: str, member_id: str, why: str) -> None:
        if member_id not in self._members:
            return
        group, who = self._members.pop(member_id)
        has_left = why in ("left", "expelled") and (who, member_id) in self._outcomes.leavers
        group.details.append(Change(moment, "removal", who, why="left" if has_left else why))
        if not has_left:
            is_current = self._ids.get((group, who)) == member_id
            if is_current and group.has(who):
                self._note_fault(group, who, coordinator)
            group.remove(moment, who, why, is_current)

    def _note_fault(self, group: Group, who: str, coordinator: str) -> None:
        """A pause or a cut ends a member only in hindsight, when the group has removed it."""
        paused = self._faults.get((who, ""), 0)
        cut = self._cut_since(who, coordinator)
        if paused > group.latest[who]:
            group.end(paused, who, "paused")
        elif cut > group.latest[who]:
            group.end(cut, who, "cut", coordinator)
            owned = group.changes[-1].partitions
            for partition in self._history.partitions.values():
                if partition.name in owned and not self._cut_since(who, partition.leader.at(cut)):
                    group.set_owner(cut, [partition.name], Owner(who, "read"))

    def _cut_since(self, who: str, broker: str) -> int:
        """The clients of a process share their links."""
        place = self._processes.get(who, who)
        return self._faults.get((place, broker)) or self._faults.get((broker, place), 0)


class Outcomes:
    """The facts that only a later part of the run shows.

    A coordinator that is cut off removes all its members, but that has no effect if its successor
    loads them. A consumer that closes gives up its partitions before it asks to leave.
    """

    def __init__(self, entries: Entries) -> None:
        self.void_removals: set[tuple[int, str]] = set()  # moments and member ids
        self.leavers: set[tuple[str, str]] = set()  # clients and member ids
        self.exits: set[tuple[str, int]] = set()  # the programs that have ended, and their times
        coordinators: dict[str, str] = {}  # by member id
        removals: dict[str, int] = {}
        for moment, (time, node, kind, _, what) in in_order(entries.events, entries.reports):
            match kind:
                case "sent" if _api_of(what) in APIS:
                    self.leavers.update((node, each) for each in _leaving_ids(what.body))
                case "process_ended" | "process_failed":
                    self.exits.add((node, time))
                case "member_joined":
                    coordinators[what["member"]] = node
                    removals.pop(what["member"], None)
                case "member_left" if coordinators.get(what["member"], node) == node:
                    removals[what["member"]] = moment
                case "member_left":
                    self.void_removals.add((moment, what["member"]))
                case "members_loaded":
                    for member_id in what["members"]:
                        coordinators[member_id] = node
                        if member_id in removals:
                            self.void_removals.add((removals[member_id], member_id))


def _api_of(message: object) -> str:
    return getattr(message.body, "NAME", "") if isinstance(message, Request) else ""


def _leaving_ids(request: Any) -> list[str]:
    """The member ids that a request takes out of their group."""
    if request.NAME == "LeaveGroup":
        return [member.member_id for member in request.members] or [request.member_id]
    return [request.member_id] if getattr(request, "member_epoch", None) == -1 else []


def _partitions_in(assignment: bytes) -> list[str]:
    try:
        keys = partitions_of(unpack(ConsumerProtocolAssignment, assignment))
    except MalformedFrame:  # a group may share other things than partitions
        return []
    return [f"{topic}-{index}" for topic, index in keys]
