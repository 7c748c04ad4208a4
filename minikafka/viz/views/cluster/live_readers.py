"""Who reads each partition of a running cluster, for live.py.

Groups are followed through their messages, which are the same for every library. A member gets its
partitions with SyncGroup or, with KIP-848, in the response to a heartbeat. It keeps them until it
gives them up, or until its coordinator removes it, so a dead member still owns them for a while.

A real client fetches ahead of its program, so its lag counts from its group's commit.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass, field
from typing import Any

from minikafka.node import Channel, Closed, Request
from minikafka.simulator.account.entries import HANG_UPS
from minikafka.simulator.account.groups import HEARTBEAT, _partitions_in, leaving_ids
from minikafka.viz.kit.colour_assignment import COLOURS
from minikafka.viz.views.cluster.snapshot import Reader, Row


@dataclass(eq=False)
class Member:
    name: str
    group: str
    colour: int
    id: str = ""
    coordinator: str = ""
    is_present: bool = True
    is_new: bool = True  # it waits for its first assignment
    is_eager: bool = True  # it gives up all its partitions before it joins again
    partitions: set[str] = field(default_factory=set)
    granted: set[str] = field(default_factory=set)  # what its coordinator lets it keep (KIP-848)


class Readers:
    """The caller keeps `faults` and `cuts` up to date."""

    def __init__(
        self, group: str | None, faults: Mapping[str, str], cuts: Collection[tuple[str, str]]
    ) -> None:
        self._group = group
        self._faults = faults
        self._cuts = cuts
        self._members: dict[str, dict[str, Member]] = defaultdict(dict)  # by group and client
        self._colours: dict[str, int] = {}  # by client
        self._owners: dict[str, dict[str, Member]] = defaultdict(dict)
        """The member that has got a partition last, by partition and group."""
        self._commits: dict[str, dict[str, int]] = defaultdict(dict)  # by partition and group
        self._shards: dict[str, object] = {}  # the part of __consumer_offsets with each group
        self._positions: dict[str, dict[str, int]] = defaultdict(dict)  # by partition and client
        self._channels: dict[str, set[Channel]] = {}  # those of each real client
        self._gone: set[str] = set()  # the real clients that have disconnected

    def of(self, partition: str) -> Reader | None:
        """A group with members comes first, then a consumer without one, then an empty group."""
        owners = self._owners[partition]
        groups = [each for each in owners if self._group in (None, each)]
        busy = [each for each in groups if self._present(each)]
        for client, offset in self._positions[partition].items():
            is_member = any(client in members for members in self._members.values())
            if self.is_alive(client) and not (busy or is_member or self._group):
                return Reader(client, "", offset, self._is_active(client), self._colour(client))
        if not groups:
            return None
        group = (busy or groups)[0]
        owner, commit = owners[group], self._commits[partition].get(group)
        if not (owner.is_present and partition in owner.partitions):
            return Reader("", group, commit, is_active=False, is_committed=commit is not None)
        position = self._positions[partition].get(owner.name)
        is_committed = commit is not None and (position is None or owner.name in self._channels)
        return self._reader(owner, commit if is_committed else position, is_committed)

    def groups_of(self, partition: str) -> list[str]:
        """The groups in which a member has this partition now."""
        owners = self._owners[partition].values()
        return sorted(it.group for it in owners if it.is_present and partition in it.partitions)

    def idle_beside(self, rows: list[Row]) -> list[Reader]:
        groups = dict.fromkeys(row.reader.group for row in rows if row.reader)
        members = [member for group in groups for member in self._present(group)]
        idle = [member for member in members if not (member.partitions or member.is_new)]
        return [self._reader(member, None) for member in idle if self.is_alive(member.name)]

    def _reader(self, member: Member, offset: int | None, is_committed: bool = False) -> Reader:
        name, is_active = member.name, self._is_active(member.name)
        is_closed = self._faults.get(name) == "stopped"
        return Reader(name, member.group, offset, is_active, member.colour, is_committed, is_closed)

    def _present(self, group: str) -> list[Member]:
        return [member for member in self._members[group].values() if member.is_present]

    def is_chosen(self, client: str) -> bool:
        """Whether a client is not known to belong only to other groups than the chosen one."""
        groups = [group for group, members in self._members.items() if client in members]
        return not (self._group and groups) or self._group in groups

    def is_alive(self, client: str) -> bool:
        return client not in self._gone and self._faults.get(client, "") in ("", "paused")

    def _is_active(self, client: str) -> bool:
        return client not in self._gone and not self._faults.get(client)

    def _colour(self, client: str, group: str = "") -> int:
        """A client keeps its first colour, which its fellow members have least often."""
        if client not in self._colours:
            near = Counter(member.colour for member in self._present(group))
            everywhere = Counter(self._colours.values())
            self._colours[client] = min(COLOURS, key=lambda it: (near[it], everywhere[it]))
        return self._colours[client]

    def forget(self, partition: str) -> None:
        for known in self._owners, self._commits, self._positions:
            known.pop(partition, None)

    def on_event(self, node: str, kind: str, what: dict[str, Any]) -> None:
        match kind:
            case "outside":
                self._channels[node] = set()
            case "position":
                self._positions[f"{what['topic']}-{what['partition']}"][node] = what["offset"]
            case "reading":  # our own consumer lists all its partitions
                for name in self._positions.keys() - map(str, what["partitions"]):
                    self._positions[name].pop(node, None)
            case "committed" if "shard" in what:  # it has no shard before it is replicated
                self._shards[what["group"]] = what["shard"]
                self._commit(what["group"], (what["topic"], what["partition"]), what["offset"])
            case "offset_applied":
                self._commit(**what)
            case "offsets_loaded":  # the commits that it lacks are lost
                for commits in self._commits.values():
                    for group in [it for it in commits if self._shards.get(it) == what["shard"]]:
                        del commits[group]
                for (group, key), offset in what["offsets"].items():
                    self._commit(group, key, offset)
            case "members_loaded":
                for member in self._members[what["group"]].values():
                    member.coordinator = node
                    member.is_present = member.id in what["members"]
            case "member_left":  # a coordinator that is cut off removes its members in vain
                for member in self._present(what["group"]):
                    member.is_present = (member.id, member.coordinator) != (what["member"], node)

    def _commit(self, group: str, key: tuple[str, int], offset: int) -> None:
        commits = self._commits["{}-{}".format(*key)]
        commits[group] = offset
        if offset < 0:
            del commits[group]

    def on_closed(self, client: str, closed: Closed) -> None:
        """A library also closes connections that get no answer, so a cut client has not gone."""
        if channels := self._channels.get(client):
            channels.discard(closed.channel)
            is_cut = any(client in ends for ends in self._cuts)
            if not channels and closed.reason in HANG_UPS and not is_cut:
                self._gone.add(client)

    def on_sent(self, client: str, channel: Channel) -> None:
        """Sending shows that a real client is there. Its request may arrive after it has gone."""
        if client in self._channels:
            self._channels[client].add(channel)
            self._gone.discard(client)

    def on_request(self, client: str, message: Request) -> None:
        request = message.body
        name = getattr(request, "NAME", "")
        member = self._members.get(getattr(request, "group_id", ""), {}).get(client)
        if member and member.id in leaving_ids(request):
            member.is_present = False
        elif member and name == "JoinGroup" and (member.is_eager or request.member_id != member.id):
            member.partitions = set()

    def on_response(
        self, client: str, broker: str, request: Any, response: Any, name_of: Callable[..., str]
    ) -> None:
        def names_in(struct: Any) -> set[str]:
            topics = struct.topic_partitions
            return {name_of(topic, index) for topic in topics for index in topic.partitions}

        api = getattr(request, "NAME", "")
        if api not in ("JoinGroup", "SyncGroup", HEARTBEAT) or response.error_code:
            return
        members = self._members[request.group_id]
        if client not in members:
            if api == "SyncGroup" or getattr(request, "protocol_type", "consumer") != "consumer":
                return  # it has not joined as a consumer
            members[client] = Member(
                client, request.group_id, self._colour(client, request.group_id)
            )
        member = members[client]
        member.id = getattr(response, "member_id", None) or request.member_id
        member.coordinator = broker
        member.is_present = getattr(request, "member_epoch", 0) != -1
        if api == "JoinGroup":
            member.is_eager = "cooperative" not in (response.protocol_name or "")
            ids = [each.member_id for each in response.members]  # only the leader is told
            for other in members.values() if ids else ():
                other.is_present = other.id in ids
        elif api == "SyncGroup":
            self._assign(member, set(_partitions_in(response.assignment)))
        else:
            owned = member.partitions if request.topic_partitions is None else names_in(request)
            member.granted = (
                names_in(response.assignment) if response.assignment else member.granted
            )
            self._assign(member, owned | member.granted)

    def _assign(self, member: Member, partitions: set[str]) -> None:
        for name in partitions - member.partitions:
            self._owners[name][member.group] = member
        member.partitions = partitions
        member.is_new = False
