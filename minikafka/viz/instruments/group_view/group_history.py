"""The history of one consumer group, read from a trace: who owned which partition, and when.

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

from minikafka.node import MS, Request, Response
from minikafka.trace import Event, Trace
from minikafka.viz.tiny_runs import group_events

HEARTBEATS = ("Heartbeat", "ConsumerGroupHeartbeat")
LONG_POLL_GAP_MS = 500
"""Shorter gaps between polls are not shown."""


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

    owners: list[tuple[int, str, str]] = field(default_factory=lambda: [(0, "", "new")])
    lag: list[tuple[int, int]] = field(default_factory=lambda: [(0, 0)])
    end_offset: int = 0
    committed: int = 0

    def unread_ms(self, end_ms: int) -> int:
        return sum(
            until - since
            for (since, _, state), (until, _, _) in pairwise([*self.owners, (end_ms, "", "")])
            if state not in ("read", "slow")
        )


@dataclass(slots=True)
class MemberHistory:
    """`states`: "joining", "member", "removed" (but running), "dead" (but a member), "gone"."""

    states: list[tuple[int, str]] = field(default_factory=list)
    heartbeats: list[int] = field(default_factory=list)
    poll_gaps: list[tuple[int, int]] = field(default_factory=list)  # start, end
    polled_at: int | None = None
    is_slow: bool = False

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
        events = [event for _, event in group_events(trace)]
        assigned = [event.what for event in events if event.kind == "partitions_assigned"]
        self.group = group or next((each["group"] for each in assigned), "")
        names = {
            tp for each in assigned if each["group"] == self.group for tp in each["partitions"]
        }
        if not names:
            which = f"group {group!r}" if group else "a group"
            raise ValueError(f"no member of {which} was assigned a partition in this run")
        self.partitions = {name: PartitionHistory() for name in sorted(names, key=_in_order)}
        self.members: dict[str, MemberHistory] = defaultdict(MemberHistory)
        self.generations = [(0, 0)]
        self.events: list[tuple[int, str, str]] = []  # ms, colour, sentence
        self.end_ms = round(trace.now / MS) - begin_ms
        self._names: dict[str, str] = {}  # node names, by member id
        self._processed: Counter[tuple[int, int]] = Counter()
        for event in events:
            now = max(0, round(event.time / MS) - begin_ms)
            if event.kind == "sent":
                self._on_message(event.what, now)
            elif isinstance(event.what, dict) and event.what.get("group", self.group) == self.group:
                if event.node in self.members or event.kind == "member_state":
                    self._on_member_event(event, now)
                else:
                    self._on_broker_event(event, now)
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
                    "states": each.states,
                    "heartbeats": each.heartbeats,
                    "pollGaps": each.poll_gaps,
                }
                for name, each in self.members.items()
            ],
            "generations": self.generations,
            "events": [event for event in self.events if event[0] > 0],
            "cost": self.cost._asdict(),
        }

    def _on_message(self, message: Request | Response, now: int) -> None:
        body, name = message.body, message.channel.client
        if type(message) is Response:
            generation = getattr(body, "generation_id", getattr(body, "member_epoch", 0))
            if name in self.members and generation > self.generations[-1][1]:
                self.generations.append((now, generation))
        elif body.NAME in ("JoinGroup", *HEARTBEATS) and body.group_id == self.group:
            self._names[body.member_id] = name
            member = self.members[name]
            if body.NAME == "JoinGroup":
                member.enter("joining", now)
                return
            member.heartbeats.append(now)
            if getattr(body, "member_epoch", None) == 0:  # KIP-848: this heartbeat joins
                member.enter("member", now)

    def _on_member_event(self, event: Event, now: int) -> None:
        name, fields = event.node, event.what
        member = self.members[name]
        match event.kind:
            case "member_state" if not member.states:
                member.enter("joining", now)
            case "partitions_assigned":
                member.enter("member", now)
                state = "slow" if member.is_slow else "read"
                self._set_owner(fields["partitions"], now, name, state)
                self._note(now, "read", f"{name} gets", fields["partitions"])
            case "partitions_revoked":
                owned = [tp for tp in self._owned_by(name) if tp in fields["partitions"]]
                self._set_owner(owned, now, "", "revoked")
                self._note(now, "rule", f"{name} gives up", owned)
            case "partitions_lost":
                self._set_owner(self._owned_by(name), now, "", "lost")
            case "pace_changed":
                member.is_slow = fields["is_slow"]
                state = "slow" if member.is_slow else "read"
                self._set_owner(self._owned_by(name), now, name, state)
            case "killed" | "crashed" | "stopped":
                member.enter("gone" if member.state == "removed" else "dead", now)
                member.end_poll_gap(now)
                self._set_owner(self._owned_by(name), now, name, "dead")
            case "polled":
                member.end_poll_gap(now)
                member.polled_at = now
            case "processed":
                self._processed[fields["partition"], fields["offset"]] += 1

    def _on_broker_event(self, event: Event, now: int) -> None:
        fields = event.what
        if event.kind == "member_left" and (name := self._names.get(fields["member"])):
            member, owned = self.members[name], self._owned_by(name)
            member.enter("gone" if member.state in ("dead", "gone") else "removed", now)
            self._set_owner(owned, now, "", "lost")
            if fields["why"] != "left":
                self.events.append((now, "lost", f"the group removes {name} ({fields['why']})"))
            elif owned:  # a member that closes gives up its partitions first
                self.events.append((now, "lost", f"{name} fails to poll in time and leaves"))
        elif event.kind in ("high_watermark", "committed"):
            partition = self.partitions.get(f"{fields.get('topic')}-{fields.get('partition')}")
            if partition is None:
                return
            if event.kind == "committed":
                partition.committed = fields["offset"]
            else:
                partition.end_offset = max(partition.end_offset, fields["offset"])
            lag = max(0, partition.end_offset - partition.committed)
            if lag != partition.lag[-1][1]:
                partition.lag.append((now, lag))

    def _owned_by(self, member: str) -> list[str]:
        return [name for name, each in self.partitions.items() if each.owners[-1][1] == member]

    def _set_owner(self, partitions: list[str], now: int, member: str, state: str) -> None:
        for name in partitions:
            self.partitions[name].owners.append((now, member, state))

    def _note(self, now: int, colour: str, words: str, partitions: list[str]) -> None:
        if partitions:
            self.events.append((now, colour, f"{words} {', '.join(partitions)}"))


def _in_order(partition: str) -> tuple[str, int]:
    topic, _, index = partition.rpartition("-")
    return topic, int(index)
