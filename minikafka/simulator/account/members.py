"""The members of one consumer group, and the owner of each partition, at every moment of a run.

      C is killed ─► the group removes C ─► A and B give up ─► A and B get      one *episode*

An episode begins with a cause, when the group is at rest. Its last assignment ends it. A dead
member still owns its partitions until the group removes it, but nobody reads them.

A member has the name of its client's node, and a partition has a name such as "orders-0".
"""

from __future__ import annotations

from collections.abc import Collection
from typing import NamedTuple

from minikafka.simulator.history import NOT_YET, Timeline

SILENCES = ("killed", "silent", "cut", "paused")
"""The group learns of these only when it misses a member."""
ENDS = (*SILENCES, "slow", "removed", "left")
CAUSES = ("drop", *ENDS, "join", "grow", "ask")
"""Why a group changes, the most surprising first."""


class Change(NamedTuple):
    moment: int
    kind: str
    who: str  # a member, or the topic of "drop" and "grow"
    partitions: Collection[str] = ()
    why: str = ""


class Owner(NamedTuple):
    """A partition's latest owner. `hold` is "read", "dead", or "" when it has no owner any more."""

    name: str = ""
    hold: str = ""


class Group:
    """groups.py calls the methods that change a group, in the order of the run."""

    def __init__(self, name: str) -> None:
        self.name = name
        self.assignor = ""  # of the classic protocol
        self.generation = Timeline(0)
        self.states: dict[str, Timeline[str]] = {}  # "joining", "member", or one of ENDS
        self.owners: dict[str, Timeline[Owner]] = {}
        self.changes: list[Change] = []  # of the kinds "revoke", "assign" and CAUSES
        self.details: list[Change] = []
        """Every "joining", "heartbeat", "exit" and "removal", even if it changes nothing."""
        self.latest: dict[str, int] = {}  # the moment of each member's latest change
        self._ends: dict[str, str] = {}  # how each member has ended most recently

    def episodes(self) -> list[list[Change]]:
        episodes: list[list[Change]] = []
        for change in sorted(self.changes, key=lambda change: change.moment):
            if not episodes or (episodes[-1][-1].kind == "assign" and self._is_cause(change)):
                episodes.append([])
            episodes[-1].append(change)
        return episodes

    def _is_cause(self, change: Change) -> bool:
        """The removal of a member that has ended before is only a consequence."""
        if change.kind == "removed":
            return self.states[change.who].at(change.moment) == "removed"
        return change.kind in CAUSES

    def owned_by(self, who: str, moment: int, hold: str = "read") -> list[str]:
        return [name for name, owner in self.owners.items() if owner.at(moment) == (who, hold)]

    def has(self, who: str) -> bool:
        """Whether this client is a member or wants to join, after the latest change."""
        return who in self.states and self.states[who].last not in ENDS

    # --- changes ---
    def join(self, moment: int, who: str) -> None:
        self.states.setdefault(who, Timeline("")).set(moment, "joining")
        self._note(Change(moment, "join", who))

    def ask(self, moment: int, who: str) -> None:
        """A member asks for a rebalance. An eager one has given up its partitions just before."""
        last = self.changes[-1]
        if last.kind == "revoke" and last.who == who:
            self.changes.insert(-1, Change(last.moment, "ask", who))
        else:
            self._note(Change(moment, "ask", who))

    def assign(self, moment: int, who: str, partitions: list[str]) -> None:
        """An assignment is void if it arrives after the member's end."""
        if self.has(who):
            self.states[who].set(moment, "member")
            self.set_owner(moment, partitions, Owner(who, "read"))
            self._note(Change(moment, "assign", who, partitions))

    def revoke(self, moment: int, who: str, partitions: Collection[str]) -> None:
        owned = [name for name in self.owned_by(who, moment) if name in partitions]
        if owned:
            self.set_owner(moment, owned, Owner(who))
            self._note(Change(moment, "revoke", who, owned))

    def end(self, moment: int, who: str, how: str, why: str = "") -> None:
        if self.has(who):
            hold = "dead" if how in SILENCES else ""
            owned = self.owned_by(who, NOT_YET)
            self.set_owner(moment, owned, Owner(who, hold))
            self.states[who].set(moment, how)
            self._note(Change(moment, how, who, owned, why))

    def remove(self, moment: int, who: str, why: str, is_current: bool) -> None:
        """The coordinator removes a member id. A client that has come back has a newer one."""
        held = self.owned_by(who, moment, "dead")
        if self.states[who].last == "cut":
            held += self.owned_by(who, moment)
        self.set_owner(moment, held, Owner(who))
        if is_current and self.has(who):
            self.end(moment, who, "removed", why)
        elif self._ends.get(who) in SILENCES:
            self._note(Change(moment, "removed", who, why=why))

    def set_owner(self, moment: int, partitions: list[str], owner: Owner) -> None:
        for name in partitions:
            self.owners.setdefault(name, Timeline(Owner())).set(moment, owner)

    def _note(self, change: Change) -> None:
        self.changes.append(change)
        self.latest[change.who] = change.moment
        if change.kind in ENDS:
            self._ends[change.who] = change.kind
