"""The history of one consumer group, as its picture needs it: who owned which partition, and when.

      orders-0   A────────────┤ ░░ A──────────────────────────      ░ no owner
      orders-1   B────────────┤ ░░ C───────✕▒▒▒▒▒▒▒▒▒░░ A─────      ▒ the owner is dead
                              revoked      killed    its session ends

A partition is *unread* while it has no live owner. Ownership begins when the member has taken the
partition. It ends when the member gives it up, or when the coordinator removes the member, even if
the member does not know that yet.

Everything that changes is a list of steps `(ms, value…)`. A step holds until the next one.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from dataclasses import dataclass, field
from itertools import pairwise
from typing import Any, NamedTuple

from minikafka.node import MS
from minikafka.simulator.account import account_of
from minikafka.simulator.account.history import Partition, Timeline
from minikafka.simulator.account.members import Change
from minikafka.simulator.account.reads import repeats_in
from minikafka.trace import Trace
from minikafka.viz.shared.colour_assignment import Colours

LONG_POLL_GAP_MS = 500
"""Shorter gaps between polls are not shown."""
HANG_UPS = {"disconnected": "{} disconnects", "unplugged": "the listener closes, which cuts {} off"}


class GroupCost(NamedTuple):
    """The cost of a group's membership changes."""

    unread_s: float  # summed over all partitions
    revoked: int  # how often a member gave up a partition
    repeated: int  # how often a record was processed again
    lag: int  # records beyond the committed offsets at the end of the run


@dataclass(slots=True)
class PartitionHistory:
    """`owners` has steps (ms, member, state). With a member, the state is "read", "slow" or "dead".
    Without one, it says why: "new", "revoked" or "lost"."""

    owners: list[tuple[int, str, str]]
    lag: list[tuple[int, int]]

    def unread_ms(self, end_ms: int) -> int:
        return sum(
            until - since
            for (since, _, state), (until, _, _) in pairwise([*self.owners, (end_ms, "", "")])
            if state not in ("read", "slow")
        )


@dataclass(slots=True)
class MemberHistory:
    """`states`: "joining", "member", "removed" (but running), "dead" (but a member), "gone".

    A real client is "disconnected" instead of "dead", here and in `PartitionHistory`.
    """

    states: list[tuple[int, str]] = field(default_factory=list)
    deaths: list[tuple[int, str]] = field(default_factory=list)  # "killed" or "stopped"
    heartbeats: list[int] = field(default_factory=list)
    poll_gaps: list[tuple[int, int]] = field(default_factory=list)  # start, end
    polled_at: int | None = None
    pace: Timeline[str] = field(default_factory=lambda: Timeline("read"))  # or "slow"

    @property
    def state(self) -> str:
        return self.states[-1][1] if self.states else ""

    def enter(self, state: str, now: int) -> None:
        if state != self.state:
            self.states.append((now, state))

    def end_poll_gap(self, now: int) -> None:
        if self.polled_at is not None and now - self.polled_at >= LONG_POLL_GAP_MS:
            self.poll_gaps.append((self.polled_at, now))
        self.polled_at = None


class GroupHistory:
    """The history of a group (by default, the first) from `begin_ms` on, which becomes time 0.

    Raises ValueError if no member of the group was ever assigned a partition.
    """

    def __init__(self, trace: Trace, group: str | None = None, begin_ms: int = 0) -> None:
        account = account_of(trace)
        known = account.groups.by_name.values()
        found = [each for each in known if each.owners and each.name == (group or each.name)]
        if not found:
            which = f"group {group!r}" if group else "a group"
            raise ValueError(f"no member of {which} was assigned a partition in this run")
        self._group = found[0]
        self._events = trace.events
        self._outside = account.outside
        self._colours = Colours(trace)
        self._begin_ms = begin_ms
        self.group = self._group.name
        self.end_ms = round(trace.now / MS) - begin_ms
        self.generations = [(0, 0)]
        self.generations += [(self._ms(at), number) for at, number in self._group.generation]
        self.members: dict[str, MemberHistory] = defaultdict(MemberHistory)
        self.events: list[tuple[int, str, str]] = []  # ms, colour, sentence
        for change in sorted(self._group.changes + self._group.details, key=lambda each: each[0]):
            self._on_change(change)
        reads = [read for read in account.reads.all if read.group == self.group]
        self._read_twice = sum(
            len(repeats_in(read for read in reads if read.partition is partition))
            for partition in account.history.partitions.values()
        )
        self._processed: Counter[tuple[int, int]] = Counter()
        for moment, (_, node, kind, _, fields) in enumerate(trace):
            if node in self.members:
                self._on_work(moment, self.members[node], kind, fields)
        self.partitions = {
            partition.name: PartitionHistory(self._owners(partition), self._lags(partition))
            for _, partition in sorted(account.history.partitions.items())
            if partition.name in self._group.owners
        }
        for member in self.members.values():
            member.end_poll_gap(self.end_ms)

    @property
    def cost(self) -> GroupCost:
        every = self.partitions.values()
        return GroupCost(
            unread_s=round(sum(each.unread_ms(self.end_ms) for each in every) / 1_000, 1),
            revoked=sum(
                at > 0 and how == "revoked" for each in every for at, _, how in each.owners
            ),
            repeated=self._processed.total() - len(self._processed),
            lag=sum(each.lag[-1][1] for each in every),
        )

    def to_json(self) -> dict[str, Any]:
        return {
            "partitions": [
                {"name": name, "owners": each.owners, "lag": each.lag}
                for name, each in self.partitions.items()
            ],
            "members": [
                {
                    "name": name,
                    "colour": self._colours.of_reader(name),
                    "states": each.states,
                    "deaths": each.deaths,
                    "heartbeats": each.heartbeats,
                    "pollGaps": each.poll_gaps,
                }
                for name, each in self.members.items()
            ],
            "generations": self.generations,
            "rebalances": [at for at in map(self._ms, self._group.rebalances()) if at > 0],
            "events": [event for event in self.events if event[0] > 0],
            "readTwice": self._read_twice,
            "cost": self.cost._asdict(),
        }

    def _ms(self, moment: int) -> int:
        return max(0, round(self._events[moment].time / MS) - self._begin_ms)

    def _on_change(self, change: Change) -> None:
        moment, kind, name, partitions, why = change
        if kind != "joining" and name not in self.members:
            return
        member = self.members[name]
        now = self._ms(moment)
        match kind:
            case "joining":
                member.enter("joining", now)
            case "heartbeat":
                member.heartbeats.append(now)
                if why == "join":  # with KIP-848, it need not wait for the others
                    member.enter("member", now)
            case "assign":
                member.enter("member", now)
                if partitions:
                    self.events.append((now, "read", f"{name} gets {', '.join(partitions)}"))
            case "revoke" | "left" if partitions:
                self.events.append((now, "rule", f"{name} gives up {', '.join(partitions)}"))
            case "slow" if partitions and why != "static":
                self.events.append((now, "lost", f"{name} fails to poll in time and leaves"))
            case "exit":
                silence = "disconnected" if why else "dead"
                if why:
                    self.events.append((now, "rule", HANG_UPS[why].format(name)))
                else:
                    member.deaths.append((now, self._death_of(name, moment)))
                member.enter("gone" if member.state == "removed" else silence, now)
            case "old removal":
                self.events.append((now, "lost", f"the group removes the old {name} ({why})"))
            case "removal":
                has_ended = member.state in ("dead", "disconnected", "gone")
                member.enter("gone" if has_ended else "removed", now)
                if why != "left":
                    self.events.append((now, "lost", f"the group removes {name} ({why})"))

    def _death_of(self, name: str, moment: int) -> str:
        """A member has no state if it ends before the coordinator has heard of it."""
        is_silent = name in self._group.states and self._group.states[name].at(moment) == "silent"
        return "stopped" if is_silent or self._events[moment].kind == "stopped" else "killed"

    def _on_work(self, moment: int, member: MemberHistory, kind: str, fields: Any) -> None:
        """The programs of group_run.py record their polls and their work."""
        match kind:
            case "pace_changed":
                member.pace.set(moment, "slow" if fields["is_slow"] else "read")
            case "killed" | "crashed" | "stopped":
                member.end_poll_gap(self._ms(moment))
            case "polled":
                member.end_poll_gap(self._ms(moment))
                member.polled_at = self._ms(moment)
            case "processed":
                self._processed[fields["partition"], fields["offset"]] += 1

    def _owners(self, partition: Partition) -> list[tuple[int, str, str]]:
        """A member that is only paused or cut off is not drawn as dead."""
        steps = [(0, "", "new")]
        owners = self._group.owners[partition.name]
        for moment in _moments(owners, *(member.pace for member in self.members.values())):
            name, hold = owners.at(moment)
            state = self._group.states[name].at(moment) if name else ""
            if hold == "dead" and state not in ("paused", "cut"):
                step = (name, "disconnected" if name in self._outside else "dead")
            elif hold:
                step = (name, self.members[name].pace.at(moment))
            else:
                step = ("", "revoked" if state in ("member", "left") else "lost")
            if (hold or steps[-1][1]) and step != steps[-1][1:]:
                steps.append((self._ms(moment), *step))
        return steps

    def _lags(self, partition: Partition) -> list[tuple[int, int]]:
        steps = [(0, 0)]
        commits = partition.commits[self.group]
        for moment in _moments(commits, *(log.high_watermark for log in partition.logs.values())):
            end_offset = partition.log_at(moment).high_watermark.at(moment)
            lag = max(0, end_offset - max(0, commits.at(moment)))
            if lag != steps[-1][1]:
                steps.append((self._ms(moment), lag))
        return steps


def _moments(*timelines: Timeline[Any]) -> list[int]:
    """When any of these changes."""
    return sorted({moment for timeline in timelines for moment, _ in timeline})
