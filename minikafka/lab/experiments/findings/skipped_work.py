"""Finds the missing items whose records lie below their group's commit.

      offset    0 1 2 3|4 5       | = the commit
      done      0 1   3           2 is lost, because no restart reads it; 4 and 5 may still be done

A story does not say which record an item belongs to. Usually the item is the record's value, or an
id inside it. Otherwise, the items follow the order of the sends, if there is one for each record.
If neither holds, this file finds nothing, and the work counts as unfinished.
"""

from __future__ import annotations

import re
from collections import defaultdict
from itertools import pairwise
from typing import Any, NamedTuple

from minikafka.lab.experiments.findings.late_work import GROUP_REQUESTS
from minikafka.lab.experiments.findings.traffic import events_of
from minikafka.simulator.account import account_of
from minikafka.simulator.account.fates import offsets_of
from minikafka.simulator.simulator import Simulator
from minikafka.wire.messages.fetch import FetchRequest


class _Input(NamedTuple):
    value: bytes
    is_passed: bool


def passed_by_commits(sim: Simulator, wanted: list[Any], missing: list[Any]) -> list[Any]:
    """Those of the missing items that no program will read again."""
    records = _inputs(sim)
    sources = _by_content(records, wanted)
    if not all(sources.values()):
        has_gap = sum(each.is_passed for each in records) > len(wanted) - len(missing)
        if not (has_gap and len(records) == len(wanted)):
            return []
        sources = {item: [record] for item, record in zip(wanted, records, strict=True)}
    return [item for item in missing if all(each.is_passed for each in sources[item])]


def _by_content(records: list[_Input], wanted: list[Any]) -> dict[Any, list[_Input]]:
    """The records that contain each item.

    The item 1 is also in `{"id": 7, "qty": 1}`. So if some fields hold all items, only they count.
    A field is known by its position, or by the word before it.
    """
    anywhere: dict[bytes, list[_Input]] = defaultdict(list)
    fields: dict[int | bytes, dict[bytes, list[_Input]]] = defaultdict(lambda: defaultdict(list))
    for record in records:
        words = [record.value, *re.findall(rb"[\w-]+", record.value)]
        for position, (before, word) in enumerate(pairwise([b"", *words])):
            for index in anywhere, fields[position], fields[before]:
                index[word].append(record)
    ids = {*map(_as_bytes, wanted)}
    chosen = [each for each in fields.values() if ids <= each.keys()] or [anywhere]
    return {item: [it for index in chosen for it in index[_as_bytes(item)]] for item in wanted}


def _as_bytes(item: object) -> bytes:
    return item if isinstance(item, bytes) else str(item).encode(errors="replace")


def _inputs(sim: Simulator) -> list[_Input]:
    """The records of the programs' topics. Any group may do the work, so all must pass a record."""
    assert sim.trace is not None
    groups: set[str] = set()
    topics: set[str] = set()
    for name in sim.processes:
        bodies = [getattr(each.what, "body", None) for each in events_of(sim, name, "sent")]
        own = {body.group_id for body in bodies if isinstance(body, GROUP_REQUESTS)}
        if not own and any(isinstance(body, FetchRequest) for body in bodies):
            return []  # no commit says how far this program has come
        groups |= own
        topics |= {each.what["topic"] for each in events_of(sim, name, "position")}
    account = account_of(sim.trace)
    inputs = []
    for send in account.writes.sends:
        offsets = offsets_of(send, account.last)
        if not (send.write and offsets and groups):
            continue
        commits = [send.write.partition.commits[group].last for group in groups]
        if send.topic in topics or max(commits) >= 0:
            inputs.append(_Input(bytes(send.value or b""), is_passed=offsets[-1] < min(commits)))
    return inputs
