"""Who has which colour. The whole run decides, so that all its pictures agree.

A colour is a number from 1 to `COUNT`, for the tokens `who-1` and so on in render/theme.py. 0 is
grey.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from functools import cached_property
from statistics import median_high

from minikafka.simulator.account import account_of
from minikafka.simulator.account.entries import EXITS
from minikafka.simulator.account.history import NOT_YET
from minikafka.simulator.account.sends import Send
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
        return 0 if key is None else self.keys.get(bytes(key), 0)

    def of_reader(self, node: str) -> int:
        """The members of a group differ, unless more are alive together than there are colours."""
        return self._readers.get(node, 0)

    def of_transaction(self, producer_id: int | None) -> int:
        """All transactions of one transactional.id share a colour, which no other id has."""
        return self._transactions.get(self.transactional_ids.get(producer_id, ""), 0)

    @cached_property
    def transactional_ids(self) -> dict[int | None, str]:
        """The name that belongs to each producer id."""
        states = (each.what for _, each in self._account.events_of("transaction_state"))
        return {state["producer_id"]: state["transactional_id"] for state in states}

    @cached_property
    def _transactions(self) -> dict[str, int]:
        names = dict.fromkeys(self.transactional_ids.values())
        return dict(zip(names, COLOURS, strict=False))

    @cached_property
    def keys(self) -> dict[bytes, int]:
        """The colour of each key that has one.

        Each topic chooses its keys. The first keys keep their colours while they are chosen.
        """
        candidates = self._frequent_keys()
        places: dict[bytes, int] = {}
        topics: dict[str, Counter[bytes]] = defaultdict(Counter)
        for send in self._sends_until(set(candidates)):
            if send.key is not None:
                places.setdefault(send.key, len(places) + 1)
                if count := candidates.get((send.topic, send.key)):
                    topics[send.topic][send.key] = count
        chosen = [key for counts in topics.values() for key, _ in counts.most_common(COUNT)]
        colours = {key: places[key] for key in chosen if places[key] in COLOURS}
        later = sorted(chosen - colours.keys(), key=lambda key: places[key])
        free = [each for each in COLOURS if each not in colours.values()]
        return colours | dict(zip(later, free, strict=False))

    def _frequent_keys(self) -> dict[tuple[str, bytes | None], int]:
        """How many records each topic has of the keys that may get a colour."""
        writes = self._account.writes
        topics: dict[str, Counter[bytes | None]] = defaultdict(Counter)
        for write in writes.all:
            topics[write.partition.topic].update(write.keys)
        for send in writes.unbatched:
            topics[send.topic][send.key] += 1
        frequent: dict[tuple[str, bytes | None], int] = {}
        for topic, counts in topics.items():
            del counts[None]
            sizes = sorted(counts.values())
            least = max(FREQUENT * median_high(sizes), sizes[-COUNT]) if len(sizes) > COUNT else 0
            if sizes and sizes[-1] >= least:
                frequent |= {(topic, key): n for key, n in counts.items() if n >= least}
        return frequent

    def _sends_until(self, keys: set[tuple[str, bytes | None]]) -> list[Send]:
        """The run's first records, at least until each of these keys has been sent to its topic."""
        writes = self._account.writes
        sends = [*writes.unbatched]
        last = max((send.moment for send in sends if (send.topic, send.key) in keys), default=-1)
        for write in writes.all:
            if not keys and write.first.moment > last:
                break
            sends += write.sends
            if new := keys.intersection((send.topic, send.key) for send in write.sends):
                keys -= new
                last = max(last, write.sends[-1].moment)
        return writes.in_order(sends)

    @cached_property
    def _readers(self) -> dict[str, int]:
        account = self._account
        groups = {call.node: call.what["group_id"] for call in account.consumer_starts}
        for group in account.groups.by_name.values():
            groups.update(dict.fromkeys(group.states, group.name))
        for read in account.reads.all:  # the consumers of other libraries
            groups.setdefault(read.consumer, read.group)
        starts: dict[str, int] = {}
        ends = dict.fromkeys(groups, NOT_YET)
        for moment, (_, node, kind, _, _) in account.events_of("started", *EXITS):
            starts.setdefault(node, moment)
            ends[node] = NOT_YET if kind == "started" else moment
        colours: dict[str, int] = {}
        uses: Counter[int] = Counter()
        holders: dict[tuple[str | None, int], list[str]] = defaultdict(list)  # by group and colour

        def clashes(node: str, colour: int) -> tuple[int, ...]:
            in_group = holders[groups[node], colour]
            alive = sum(ends[each] > starts.get(node, 0) for each in in_group)
            return alive, len(in_group), uses[colour]

        for node, name in groups.items():
            colours[node] = min(COLOURS, key=lambda colour: clashes(node, colour))
            uses[colours[node]] += 1
            holders[name, colours[node]].append(node)
        return colours
