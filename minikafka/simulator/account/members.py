"""The members of one consumer group, and the owner of each partition, at every moment of a run.

      C is killed ─► the group removes C ─► A and B give up ─► A and B get      one *episode*

An episode begins with a cause, when the group is at rest. Its last assignment ends it. A dead
member still owns its partitions until the group removes it, but nobody reads them.

A member has the name of its client's node, and a partition has a name such as "orders-0". In
one program, another library's consumers share a node, so they count as one member, which has all
their partitions.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator
from typing import NamedTuple

from minikafka.simulator.account.history import NOT_YET, Timeline

SILENCES = ("killed", "disconnected", "silent", "cut", "paused", "unplugged")
"""The ways in which a member can end without telling its group, which must notice the silence.

A real client is "disconnected" if it has closed its connections, or "unplugged" by the listener.
A "silent" member has stopped without asking to leave.
"""
ENDS = (*SILENCES, "slow", "removed", "left")
"""All ways in which a membership can end. A "slow" member has exceeded max.poll.interval.ms."""
CAUSES = ("drop", *ENDS, "rejoin", "join", "grow", "ask")
"""The reasons for which a group rebalances, the most surprising first.

"drop" is a deleted topic, "grow" a topic with new partitions, and "ask" a member's own request.
"""


class Change(NamedTuple):
    """One step in a group's history, such as a join, an assignment or a member's end."""

    moment: int
    kind: str  # see `Group.changes` and `Group.details`
    who: str  # a member, or the topic of "drop" and "grow"
    partitions: Collection[str] = ()  # those that the member gets or loses
    why: str = ""  # such as the coordinator's reason for a removal


class Owner(NamedTuple):
    """The group member that has had a partition last, and whether it still reads it."""

    name: str = ""
    hold: str = ""  # "read"; "dead" if it owns it without reading; "" if it owns it no longer


class Group:
    """A consumer group's generations, member states and partition owners during a run."""

    def __init__(self, name: str) -> None:
        self.name = name
        self.assignor = ""  # of the classic protocol
        self.sessions_ms: dict[str, int] = {}  # the session.timeout.ms of real classic members
        self.reasons: dict[int, str] = {}  # that real members have given for leaving, by moment
        self.generation = Timeline(0)
        self.awaited = Timeline("")  # a member of the last generation that has not joined again
        self.states: dict[str, Timeline[str]] = {}  # "joining", "member", or one of ENDS
        self.is_paused: dict[str, Timeline[bool]] = {}
        """When each member's node is paused. The coordinator notices only if its session ends."""
        self.owners: dict[str, Timeline[Owner]] = {}  # by partition name
        self.changes: list[Change] = []  # of the kinds "revoke", "assign" and CAUSES
        self.details: list[Change] = []
        """Each "joining", "heartbeat", "exit" and "removal" of a member, even without an effect.

        An "old removal" concerns an earlier member id of a real client that has joined again.
        """

    def episodes(self) -> list[list[Change]]:
        """The group's changes, split into lists that each lead from a cause to the assignments."""
        episodes: list[list[Change]] = []
        for change in sorted(self.changes, key=lambda change: change.moment):
            if not episodes or (episodes[-1][-1].kind == "assign" and self._is_cause(change)):
                episodes.append([])
            episodes[-1].append(change)
        return episodes

    def rebalances(self) -> list[int]:
        """The moment of each new generation, except the first, which only forms the group."""
        return [moment for moment, _ in self.generation][1:]

    def _is_cause(self, change: Change) -> bool:
        """Whether a change causes a rebalance, and is not the late removal of an ended member."""
        if change.kind == "removed":
            return self.states[change.who].at(change.moment) == "removed"
        return change.kind in CAUSES

    def owned_by(self, who: str, moment: int, hold: str = "read") -> list[str]:
        return [name for name, owner in self.owners.items() if owner.at(moment) == (who, hold)]

    def readers_at(self, moment: int) -> dict[str, str]:
        """The member that reads each partition at this moment. Unread partitions are left out."""
        readers = {}
        for name, owner in self.owners.items():
            who, hold = owner.at(moment)
            if hold == "read":
                readers[name] = who
        return readers

    def holders(self, partition: str) -> Timeline[Owner]:
        """A partition's owners over time, where a paused owner counts as not reading ("dead")."""
        owners = self.owners[partition]
        moments = {moment for moment, _ in owners}
        moments.update(moment for each in self.is_paused.values() for moment, _ in each)
        holders = Timeline(Owner())
        for moment in sorted(moments):
            who, hold = owners.at(moment)
            if hold == "read" and self.is_paused[who].at(moment):
                hold = "dead"
            holders.set(moment, Owner(who, hold))
        return holders

    def unnoticed_pauses(self) -> Iterator[tuple[int, str]]:
        """The moment and the member's name for each pause that the group has not noticed."""
        for who, state in self.states.items():
            for moment, is_paused in self.is_paused[who]:
                if is_paused and state.at(moment) == "member":
                    yield moment, who


class Member:
    """One client's membership in a group. Its methods note each change in that `Group`.

    groups.py calls these methods in the order of the run. A *share* is the list of partitions of
    one member id, because another library's consumers may have several ids under one name.
    """

    def __init__(self, group: Group, name: str) -> None:
        self.group = group
        self.name = name
        self.state = Timeline("")
        self.id = ""  # its current member id
        self.shares: dict[str, list[str]] = {}  # by member id; only for another library
        self.granted: list[str] = []  # what the coordinator lets it keep (KIP-848)
        self.phase = ""  # such as "STABLE"; only our own consumer reports one
        self.changed = 0  # the moment of its latest change
        self._last_end = ""

    @property
    def is_present(self) -> bool:
        """Whether the client is a member of the group, or is joining it."""
        return self.state.last not in ("", *ENDS)

    def partitions(self, hold: str = "read") -> list[str]:
        return self.group.owned_by(self.name, NOT_YET, hold)

    def join(self, moment: int) -> None:
        self.id = ""
        self.shares.clear()
        self.state.set(moment, "joining")
        self.group.states[self.name] = self.state
        self._note(moment, "join")

    def rejoin(self, moment: int, member_id: str) -> None:
        """Note that a real client joins as a new member, so it gives up all its partitions."""
        self.id = member_id
        self.shares.clear()
        self.granted = []
        self._note(moment, "rejoin", self.partitions())
        self.revoke(moment, self.partitions())
        self.state.set(moment, "joining")

    def ask(self, moment: int) -> None:
        """Note that the member asks for a rebalance.

        An eager member has just given up its partitions, so the cause is put before that change.
        """
        changes = self.group.changes
        last = changes[-1]
        if last.kind == "revoke" and last.who == self.name:
            cause = Change(last.moment, "ask", self.name)
            changes.insert(-1, cause)
        else:
            self._note(moment, "ask")

    def assign(self, moment: int, partitions: list[str]) -> None:
        """Give the member these partitions, unless its membership has already ended."""
        if self.is_present:
            self.state.set(moment, "member")
            self.hold(moment, partitions, "read")
            self._note(moment, "assign", partitions)

    def revoke(self, moment: int, partitions: Collection[str]) -> None:
        owned = [name for name in self.partitions() if name in partitions]
        if owned:
            self.hold(moment, owned, "")
            self._note(moment, "revoke", owned)

    def set_share(self, moment: int, member_id: str, partitions: list[str]) -> None:
        """Set a member id's partitions, and revoke those that none of the client's ids keeps."""
        self.shares[member_id] = partitions
        kept = {name for share in self.shares.values() for name in share}
        self.revoke(moment, set(self.partitions()) - kept)

    def take_share(self, moment: int, member_id: str, partitions: list[str]) -> None:
        """Set a member id's partitions, revoke the lost ones, and assign the new ones."""
        old = set(self.partitions())
        self.set_share(moment, member_id, partitions)
        self.assign(moment, [name for name in partitions if name not in old])

    def maybe_drop_share(self, moment: int, member_id: str) -> bool:
        """Remove one of the client's member ids if another one stays. Returns whether it did."""
        if not self.is_present or member_id not in self.shares or len(self.shares) == 1:
            return False
        self.set_share(moment, member_id, [])
        del self.shares[member_id]
        self.id = next(reversed(self.shares))
        return True

    def end(self, moment: int, how: str, why: str = "") -> None:
        if self.is_present:
            owned = self.partitions()
            self.hold(moment, owned, "dead" if how in SILENCES else "")
            self.state.set(moment, how)
            self._note(moment, how, owned, why)

    def remove(self, moment: int, member_id: str, why: str) -> None:
        """Note that the coordinator removes a member id, which frees its partitions.

        A client that has come back has a newer id, so it stays a member.
        """
        held = self.partitions("dead")
        if self.state.last == "cut":
            held += self.partitions()
        self.hold(moment, held, "")
        if member_id == self.id and self.is_present:
            self.end(moment, "removed", why)
        elif self._last_end in SILENCES:
            self._note(moment, "removed", why=why)

    def hold(self, moment: int, partitions: list[str], how: str) -> None:
        for name in partitions:
            owner = self.group.owners.setdefault(name, Timeline(Owner()))
            owner.set(moment, Owner(self.name, how))

    def note_detail(self, moment: int, kind: str, why: str = "") -> None:
        detail = Change(moment, kind, self.name, why=why)
        self.group.details.append(detail)

    def _note(self, moment: int, kind: str, names: Collection[str] = (), why: str = "") -> None:
        change = Change(moment, kind, self.name, names, why)
        self.group.changes.append(change)
        self.changed = moment
        if kind in (*ENDS, "rejoin"):
            self._last_end = kind
