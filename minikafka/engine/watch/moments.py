"""A cluster at one moment as plain data, the last minutes of such moments, and a page's selection.

      Observer ──► moment_of ──► History ──► select ──► the page
                   everything    compressed  a few partitions and groups, the unhealthy ones first

None stands for a value that is unknown at that moment.
"""

from __future__ import annotations

import json
import re
import zlib
from collections import Counter, deque
from collections.abc import Iterable
from functools import lru_cache
from typing import Any, NamedTuple

from minikafka.engine import alarms
from minikafka.engine.watch.observer import FRESH_US, Key, Observer

Moment = dict[str, Any]

KEPT_MS = 5 * 60_000
KEPT_BYTES = 32 << 20
SILENT_VOTER_MS = 1_500
"""A healthy voter fetches from the leader at least every 500 ms."""


def moment_of(seen: Observer, now: int) -> Moment:
    """Everything that the observer knows."""
    is_known = now - seen.partitions_at < FRESH_US
    ends, starts = seen.high_watermarks.fresh(now), seen.log_starts.latest
    counts: Counter[alarms.Alarm] = Counter()
    partitions = []
    for key, found in seen.partitions.items():
        if found.leader < 0:
            ends.pop(key, None)
        min_isr = seen.min_isr.get(key[0], 0)
        adding = sum(each in found.replicas for each in seen.adding.get(key, ()))
        sizes = len(found.replicas), len(found.isr), min_isr, adding
        raised = alarms.raised_by(found.leader >= 0, *sizes)
        counts.update(raised)
        rank = alarms.OF_PARTITIONS.index(raised[0]) if raised else len(alarms.OF_PARTITIONS)
        start = starts[key][1] if key in starts else None
        partitions.append((rank, *key, *found, start, ends.get(key)))
    quorum, groups = _quorum(seen, now), _groups(seen, now, ends)
    values: dict[alarms.Alarm, int | None] = {each: seen.changes[each] for each in alarms.COUNTERS}
    values |= {each: counts[each] if is_known else None for each in alarms.OF_PARTITIONS}
    if any(topic not in seen.min_isr for topic, _ in seen.partitions):
        values[alarms.UNDER_MIN_ISR] = None
    values[alarms.ACTIVE_CONTROLLERS] = 1 if quorum["leader"] is not None else None
    values[alarms.LAG] = _total(group["lag"] for group in groups) if is_known else None
    return {
        "time_ms": now // 1_000,
        "is_known": is_known,
        "alarms": {alarm.name: values[alarm] for alarm in alarms.ALARMS},
        "quorum": quorum,
        "brokers": _brokers(seen, now, is_known),
        "partitions": partitions,
        "groups": groups,
    }


def _total(values: Iterable[int | None]) -> int | None:
    listed = list(values)
    return None if None in listed else sum(filter(None, listed))


def _quorum(seen: Observer, now: int) -> Moment:
    """The voters stay in the picture when no controller answers."""
    if not seen.quorums.latest:
        return {"leader": None, "epoch": None, "voters": []}
    at, found = max(seen.quorums.latest.values(), key=lambda answer: answer[0])
    newest = max(voter.last_fetch_timestamp for voter in found.current_voters)
    voters = [
        (voter.replica_id, newest - voter.last_fetch_timestamp < SILENT_VOTER_MS)
        for voter in found.current_voters
    ]
    leader = found.leader_id if now - at < FRESH_US else None
    return {"leader": leader, "epoch": found.leader_epoch, "voters": sorted(voters)}


def _brokers(seen: Observer, now: int, is_known: bool) -> list[Moment]:
    leads = Counter(found.leader for found in seen.partitions.values())
    holds = Counter(broker for found in seen.partitions.values() for broker in found.replicas)
    answering = seen.listings.fresh(now)
    return [
        {
            "id": broker,
            "rack": seen.racks.get(broker),
            "is_fenced": is_known and broker not in seen.listed,
            "answers": broker in answering,
            "leads": leads[broker],
            "holds": holds[broker],
        }
        for broker in sorted(seen.addresses.keys() | holds.keys())
    ]


def _padded(name: str) -> str:
    """A key that sorts "student2" before "student10"."""
    return re.sub(r"\d+", lambda number: number[0].zfill(10), name)


def _groups(seen: Observer, now: int, ends: dict[Key, int]) -> list[Moment]:
    described, commits = seen.groups.fresh(now), seen.commits.fresh(now)
    groups = []
    for name, (_, group) in sorted(seen.groups.latest.items()):
        lags = {
            key: alarms.lag(ends[key], offset) if key in ends else None
            for key, offset in commits.get(name, {}).items()
            if key in seen.partitions
        }
        clients = Counter(member.client_id for member in group.members)
        members = []
        for member in group.members:
            label = member.group_instance_id or member.client_id
            if not label or clients[label] > 1:
                label = f"{label} {member.member_id[-4:]}".strip()
            members.append((label, [(*key, lags.get(key)) for key in member.assignment]))
        owned = {key for member in group.members for key in member.assignment}
        groups.append(
            {
                "name": name,
                "state": group.state if name in described else None,
                "epoch": group.group_epoch,
                "lag": _total(lags.values()) if name in commits else None,
                "members": sorted(members, key=lambda member: _padded(member[0])),
                "unowned": [(*key, lags[key]) for key in sorted(lags.keys() - owned)],
            }
        )
    return groups


def select(moment: Moment, text: str, rows: int) -> Moment:
    """At most `rows` partitions and groups whose names contain `text`, the unhealthy ones first.

    A group also matches by the names of its partitions. Internal topics come last, and are only
    listed if they are unhealthy or the filter asks for them.
    """
    text = text.strip().lower()

    def matches(topic: str, index: int, *_: object) -> bool:
        return text in f"{topic}-{index}".lower()

    def is_wanted(group: Moment) -> bool:
        owned = (each for _, assigned in group["members"] for each in assigned)
        read = (*group["unowned"], *owned)
        return text in group["name"].lower() or any(matches(*each) for each in read)

    healthy = len(alarms.OF_PARTITIONS)
    partitions = [
        row
        for row in moment["partitions"]
        if matches(*row[1:]) and (text or row[0] < healthy or not row[1].startswith("__"))
    ]
    partitions.sort(key=lambda row: (row[0], row[1].startswith("__"), row[1], row[2]))
    groups = [group for group in moment["groups"] if is_wanted(group)]
    groups.sort(key=lambda group: (group["state"] is not None, not group["members"]))
    counts = {"partition_count": len(partitions), "group_count": len(groups)}
    return moment | counts | {"partitions": partitions[:rows], "groups": groups[:rows]}


class Kept(NamedTuple):
    """A compressed moment. `is_alarming` marks it on the time line."""

    time_ms: int
    is_alarming: bool
    data: bytes


class History:
    """The moments of the last five minutes, or as many as fit into 32 MiB."""

    def __init__(self) -> None:
        self.moments: deque[Kept] = deque()
        self.size_bytes = 0

    def add(self, moment: Moment) -> None:
        values = moment["alarms"]
        is_alarming = values[alarms.ACTIVE_CONTROLLERS.name] != 1 or any(
            values[alarm.name] for alarm in alarms.OF_PARTITIONS
        )
        kept = Kept(moment["time_ms"], is_alarming, zlib.compress(json.dumps(moment).encode(), 1))
        self.moments.append(kept)
        self.size_bytes += len(kept.data)
        while self.moments[0] is not kept and (
            self.size_bytes > KEPT_BYTES or self.moments[0].time_ms < kept.time_ms - KEPT_MS
        ):
            self.size_bytes -= len(self.moments.popleft().data)


@lru_cache(maxsize=4)  # a page asks for the same moment several times
def _selected(data: bytes, text: str, rows: int) -> Moment:
    return select(json.loads(zlib.decompress(data)), text, rows)


def view_of(moments: list[Kept], at_ms: int | None, text: str, rows: int) -> Moment:
    """What a page shows: the selection at `at_ms` or at the end, and the time line."""
    earlier = [each for each in moments if at_ms is None or each.time_ms <= at_ms]
    return _selected((earlier or moments[:1])[-1].data, text, rows) | {
        "first_ms": moments[0].time_ms,
        "last_ms": moments[-1].time_ms,
        "alarming_ms": [each.time_ms for each in moments if each.is_alarming],
        "meanings": {alarm.name: alarm.meaning for alarm in alarms.ALARMS},
    }
