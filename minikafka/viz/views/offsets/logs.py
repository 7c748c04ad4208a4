"""Logs with their readers, as `Offsets` and `Groups` draw them (offsets.logs.js).

        0     1     2     3
      [tea] [cake][soup] [pie]        a row: the look of each record, the names of a few,
                    ^ audit           and the position of each reader

Both views merge what has happened into steps, and take a row of each log after each step.

A row is made of *stretches* of records that have the same history, so only the first record of each
is examined. An *edge* is an offset at which that history may differ from the previous record's.
Whatever marks records also supplies its edges. A spare edge does no harm, but a missing one does.
"""

from __future__ import annotations

import json
from collections import Counter, defaultdict
from collections.abc import Iterable
from functools import cache, cached_property
from itertools import pairwise
from typing import Any, NamedTuple, TypedDict

from minikafka.simulator.account.clients import short_names
from minikafka.simulator.account.history import ABSENT, Batch, Log, Partition
from minikafka.simulator.account.reads import Read
from minikafka.simulator.account.sends import Write
from minikafka.support.escaping import escaped
from minikafka.trace import Call
from minikafka.viz.kit.run import Run, Texts, listed, texts_of
from minikafka.viz.views.offsets.cursors import Cursors
from minikafka.viz.views.offsets.skew import kept_writes
from minikafka.viz.views.offsets.stripes import Looks, Marks, Stripe, add_marks, stripes_of
from minikafka.viz.views.offsets.unfinished import unfinished_in

MOST_PARTITIONS = 24
MOST_NAMED = 24  # the records of a longer log are too thin for their keys and values
MOST_EXACT = 120  # in a longer log, stripes.py sorts nearby records by their look
POOLS = 20  # how many stretches of such nearby records the longest log has


class Stored(NamedTuple):
    """What a log holds in one stretch."""

    offsets: range
    batch: Batch | None  # the one with the first record
    state: str  # "deleted", "compacted", "marker", "aborted", "open", or "" for a plain record


class Row(TypedDict):
    """One log at one step. Its offsets are ABSENT (-1) while the partition does not exist."""

    start: int  # the log start offset
    end: int  # the log end offset
    readable: int  # the high watermark
    stripes: list[Stripe]  # the looks of all offsets from 0 to `end`
    covered: list[Stripe]  # the further marks of records that already show one
    records: list[Texts]  # by offset; empty for a long log. A marker's value is its result


class Lane(TypedDict):
    """A partition's place in the picture, which is the same at every step."""

    topic: str
    index: int  # the partition's number
    end: int  # the largest end offset that its log reaches, which sets the scale


class Logs:
    """Knows the name, group and lag of each client of a run, and makes the rows of its logs."""

    def __init__(self, run: Run, most_named: int = MOST_NAMED) -> None:
        self.run = run
        self._most_named = most_named
        self._names = short_names(run.account)
        self.ends = {partition: run.reach(partition) for partition in run.partitions}
        """The largest end offset that each log reaches."""
        longest = max(self.ends.values(), default=0)
        self._grain = longest // POOLS if longest > MOST_EXACT else 1
        self._edges_in = cache(_edges_in)

        starts = run.history.index.calls("configure")
        self.settings = {call.node: call.what for call in starts}
        self._order = {name: place for place, name in enumerate(self.settings)}
        self._starts: dict[str, list[Call]] = defaultdict(list)  # of each consumer
        for call in run.account.consumer_starts:
            self._starts[call.node].append(call)

        readers = {name for partition in run.partitions for name in partition.positions}
        self.unrecorded = readers - self.settings.keys()  # the consumers of other libraries
        self.members = {who for each in run.account.groups.by_name.values() for who in each.states}
        self.executors = self.unrecorded - self.members  # these assign their partitions themselves
        self.cursors = Cursors(run, self.unrecorded)
        self.reads: dict[tuple[Partition, str, str], list[Read]] = defaultdict(list)
        """The reads, by (partition, group, "") if a group has polled them, and otherwise by
        (partition, "", consumer), because another library's fetch may not show its group."""
        self._groups: dict[str, set[str]] = defaultdict(set)  # of the unrecorded consumers
        self._collect_reads_and_groups()
        self.unfinished = list(unfinished_in(run.account))

    @cached_property
    def kept_writes(self) -> dict[str, list[Write]]:
        """The batches of `kept_writes`, by topic."""
        writes = defaultdict(list)
        for write in kept_writes(self.run):
            writes[write.partition.topic].append(write)
        return writes

    def _collect_reads_and_groups(self) -> None:
        for read in self.run.account.reads.all:
            if read.group and read.is_polled:
                self.reads[read.partition, read.group, ""].append(read)
            else:
                self.reads[read.partition, "", read.consumer].append(read)
            if read.group and not read.is_polled:
                self._groups[read.consumer].add(read.group)
        for group in self.run.account.groups.by_name.values():
            for member in self.unrecorded.intersection(group.states):
                self._groups[member].add(group.name)

    def name(self, client: str) -> str:
        return self._names.get(client, client)

    def order_of(self, client: str) -> int:
        """A client's place in the order of creation, as a key for sorting."""
        return self._order.get(client, 0)

    def group_of(self, client: str, moment: int, partition: Partition | None = None) -> str | None:
        """A consumer's group at a moment, or None if it has none or its group is unknown.

        A later consumer with the same name may be in another group. A script may be in several
        groups at once, and then only a partition can tell which is meant.
        """
        for call in reversed(self._starts[client]):
            if call.after <= moment:
                return call.what["group_id"] or None
        changes = self.run.account.reads.groups.get(client)  # only a real client has these
        if changes:
            latest = max((at for at in changes if at <= moment), default=min(changes))
            return changes[latest]
        groups = self._groups[client]
        if partition and len(groups) > 1:
            known = self.run.account.groups.by_name
            groups = {
                name for name in groups if name not in known or partition.name in known[name].owners
            }
        return min(groups) if len(groups) == 1 else None

    def is_in(self, group: str | None, client: str, moment: int) -> bool:
        """Whether a client that has been in this group at some time is in it at this moment."""
        count = len(self._starts[client]) or len(self.run.account.reads.groups.get(client, {}))
        return count < 2 or self.group_of(client, moment) == group

    def setting(self, client: str, name: str) -> Any:
        """A client's setting, or None if the trace does not have it."""
        return self.settings.get(client, {}).get(name)

    def note_on(self, clients: Iterable[str]) -> str:
        """The note that names the clients whose polls are not recorded, or "" if there are none."""
        names = sorted(escaped(self.name(who)) for who in self.unrecorded.intersection(clients))
        if not names:
            return ""
        who = listed(names, "clients")
        return f"The polls of {who} are not recorded, so only fetches and commits are shown."

    def verb_of(self, *clients: str) -> str:
        """The verb for consumers: "read", or "fetched" if the polls of any are not recorded."""
        return "read" if self.unrecorded.isdisjoint(clients) else "fetched"

    def lag_start(self, reader: str, partition: Partition, moment: int) -> int:
        """The offset from which a consumer's lag counts. It may be ABSENT.

        It is the next offset that the program gets. If the consumer's polls are not recorded, it is
        the group's committed offset, as in Kafka's tools.
        """
        if reader in self.unrecorded:
            return partition.commits[self.group_of(reader, moment, partition) or ""].at(moment)
        return self.cursors[partition][reader].at(moment).next

    def lag_of(self, reader: str, partition: Partition, moment: int) -> int | None:
        start = self.lag_start(reader, partition, moment)
        return None if start == ABSENT else max(0, self.end_for(reader, partition, moment) - start)

    def end_for(self, reader: str, partition: Partition, moment: int) -> int:
        """How far a consumer may read: to the high watermark, or to the last stable offset."""
        log = partition.log_at(moment)
        if reader in self.run.account.reads.read_committed:
            return log.stable_at(moment)
        return log.high_watermark.at(moment)

    def lane(self, partition: Partition) -> Lane:
        return Lane(topic=partition.topic, index=partition.index, end=self.ends[partition])

    def row(
        self, partition: Partition, moment: int, looks: Looks, marks: Marks, colours: str = ""
    ) -> Row:
        """What a picture shows of a log at a moment. See `stripes_of` for `colours`."""
        log = partition.log_at(moment)
        named = range(log.end.at(moment)) if self.ends[partition] <= self._most_named else ()
        covered = add_marks(looks, marks)
        return Row(
            start=log.start.at(moment),
            end=log.end.at(moment),
            readable=log.high_watermark.at(moment),
            stripes=stripes_of(looks, self._grain, colours),
            covered=[stripe for layer in covered for stripe in stripes_of(layer, self._grain)],
            records=[record_of(log.batch_with(offset, moment), offset) for offset in named],
        )

    def stored(self, partition: Partition, moment: int, edges: Iterable[int] = ()) -> list[Stored]:
        """What the leader's log holds at a moment, from offset 0 to its end, split at `edges`."""
        log = partition.log_at(moment)
        start = log.start.at(moment)
        end = log.end.at(moment)
        all_edges = {0, start, end, *self._edges_in(partition), *edges}
        stretches = []
        for first, following in pairwise(sorted(it for it in all_edges if 0 <= it <= end)):
            batch = log.batch_with(first, moment)
            state = "deleted" if first < start else _state_of(log, batch, moment)
            if batch and log.is_compacted(batch, first, moment):
                state = "compacted"
            stretches.append(Stored(range(first, following), batch, state))
        return stretches


def _edges_in(partition: Partition) -> set[int]:
    """The offsets at which a partition's logs fork, or have a gap, a transaction or a cleaning."""
    edges: set[int] = set()
    all_batches: set[Batch] = set()
    for log in partition.logs.values():
        batches = {copy.batch for copy in log.copies}
        all_batches |= batches
        edges |= {batch.base for batch in batches} ^ {batch.end for batch in batches}
        edges |= edges_of((moment, offset) for offset, moment in log.compacted.items())
    bases = Counter((batch.base, batch.transaction, batch.marker) for batch in all_batches)
    ends = Counter((batch.end, batch.transaction, batch.marker) for batch in all_batches)
    # Elsewhere, exactly one batch ends, and exactly one of the same transaction follows it.
    edges.update(key[0] for key in bases | ends if not bases[key] == ends[key] == 1)
    return edges


def edges_of(facts: Iterable[tuple[object, int]]) -> set[int]:
    """Given facts and their offsets, where each series of offsets with one fact begins and ends."""
    own = set(facts)
    return {offset for _, offset in own ^ {(fact, offset + 1) for fact, offset in own}}


def _state_of(log: Log, batch: Batch | None, moment: int) -> str:
    if batch is None:
        return "deleted"
    if batch.marker:
        return "marker"
    if batch.transaction is None:
        return ""
    return {"": "open", "abort": "aborted", "commit": ""}[log.marker_of(batch, moment)]


def choices_text(argument: str, names: Iterable[str]) -> str:
    """A note such as `Left out: group="audit".` It names the arguments that draw the rest."""
    choices = [f"{argument}={json.dumps(name, ensure_ascii=False)}" for name in sorted(set(names))]
    if len(choices) > 3:
        choices[2:] = [f"{len(choices) - 2} more"]
    return f"Left out: {listed(choices)}." if choices else ""


def record_of(batch: Batch | None, offset: int) -> Texts:
    """The key and the value at an offset, as short texts. A marker's value is its result."""
    if batch and batch.marker:
        return [None, batch.marker]
    if not batch or not batch.records:
        return [None, "?"]
    return texts_of(batch.records[offset - batch.base])
