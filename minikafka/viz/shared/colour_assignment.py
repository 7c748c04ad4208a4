"""Who has which colour. The whole run decides, so that all its pictures agree.

A colour is a number from 1 to `COUNT`, for the tokens `who-1` and so on in render/theme.py. 0 is
grey.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from functools import cached_property
from statistics import median_high

from minikafka.simulator.account import account_of
from minikafka.simulator.account.history import NOT_YET
from minikafka.trace import Trace
from minikafka.viz.render.theme import WHO

COUNT = len(WHO)
COLOURS = range(1, COUNT + 1)
FREQUENT = 2
"""Among many keys, only one with this many times the median number of records gets a colour."""


class Colours:
    """Each kind has its own numbering, so a picture colours only one kind in one place."""

    def __init__(self, trace: Trace) -> None:
        self._account = account_of(trace)

    def of_key(self, key: bytes | None) -> int:
        """Two keys never share a colour, because a thin record has no room for its key."""
        return 0 if key is None else self._keys.get(bytes(key), 0)

    def of_reader(self, node: str) -> int:
        """The members of a group differ, unless more are alive together than there are colours."""
        return self._readers.get(node, 0)

    def of_transaction(self, producer_id: int | None) -> int:
        """All transactions of one transactional.id share a colour, which no other id has."""
        return self._transactions.get(self.transactional_ids.get(producer_id, ""), 0)

    @cached_property
    def transactional_ids(self) -> dict[int | None, str]:
        """The name that belongs to each producer id."""
        states = (each.what for each in self._account.events if each.kind == "transaction_state")
        return {state["producer_id"]: state["transactional_id"] for state in states}

    @cached_property
    def _transactions(self) -> dict[str, int]:
        names = dict.fromkeys(self.transactional_ids.values())
        return dict(zip(names, COLOURS, strict=False))

    @cached_property
    def _keys(self) -> dict[bytes, int]:
        """Each topic chooses its keys. The first keys keep their colours while they are chosen."""
        topics: dict[str, Counter[bytes]] = defaultdict(Counter)
        places: dict[bytes, int] = {}
        for send in self._account.writes.sends:
            if send.key is not None:
                key = bytes(send.key)
                topics[send.topic][key] += 1
                places.setdefault(key, len(places) + 1)
        chosen = []
        for counts in topics.values():
            least = FREQUENT * median_high(counts.values()) if len(counts) > COUNT else 0
            chosen += [key for key, count in counts.most_common(COUNT) if count >= least]
        colours = {key: places[key] for key in chosen if places[key] in COLOURS}
        later = sorted(chosen - colours.keys(), key=lambda key: places[key])
        free = [each for each in COLOURS if each not in colours.values()]
        return colours | dict(zip(later, free, strict=False))

    @cached_property
    def _readers(self) -> dict[str, int]:
        account = self._account
        groups = {}
        for call in account.calls:
            if "group_id" in call.what:
                groups[call.node] = call.what["group_id"]
        for group in account.groups.by_name.values():
            groups.update(dict.fromkeys(group.states, group.name))
        for read in account.reads.all:  # the consumers of other libraries
            groups.setdefault(read.consumer, read.group)
        starts: dict[str, int] = {}
        ends = dict.fromkeys(groups, NOT_YET)
        for moment, (_, node, kind, _, _) in enumerate(account.events):
            if kind in ("started", "killed", "crashed", "stopped"):
                starts.setdefault(node, moment)
                ends[node] = NOT_YET if kind == "started" else moment
        colours: dict[str, int] = {}

        def clashes(node: str, colour: int) -> tuple[int, ...]:
            holders = [each for each in colours if colours[each] == colour]
            in_group = [each for each in holders if groups[each] == groups[node]]
            alive = sum(ends[each] > starts.get(node, 0) for each in in_group)
            return alive, len(in_group), len(holders)

        for node in groups:
            colours[node] = min(COLOURS, key=lambda colour: clashes(node, colour))
        return colours
