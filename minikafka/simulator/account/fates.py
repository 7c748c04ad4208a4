"""Decides each record's *fate*: what has become of it. These words are defined only here.

      stored          the leader's log has it once
      written twice   the leader's log has it more than once, because its producer has retried
      lost            it was acknowledged or abandoned, and the leader's log does not have it
      aborted         it was written in a transaction that has been aborted
      deleted         retention, compaction or an administrator has removed it
      waiting         its producer still waits for the outcome
      failed          its producer has reported an error, and the leader's log does not have it
      dropped         its producer has died without an outcome, and the log does not have it

A fate describes the end of the run. A lost record comes back if a later leader still has it, so
`first_lost` answers another question: has any leader ever lacked it?

A record that a power failure has erased from every replica is lost at once, even if no broker has
restarted. After a torn power failure it is "waiting", because only the recovery shows what is left.

With acks=0, a record counts as acknowledged when its request has left. It can be lost before it
reaches any log: when its connection breaks, or when its broker is down or no longer leads.

A record is *abandoned* if its program has ended normally while a producer still had it. Nobody has
been told of a failure then, and nobody will send it again.
"""

from __future__ import annotations

from bisect import bisect_right, insort
from collections import defaultdict
from operator import itemgetter
from typing import NamedTuple

from minikafka.node import Channel
from minikafka.simulator.account.entries import Entries
from minikafka.simulator.account.history import NOT_YET, Batch, Log, Partition, cluster_of
from minikafka.simulator.account.sends import Send, Write
from minikafka.trace import Event

RESULTS = {"commit": "committed", "abort": "aborted", "": "open"}


class Loss(NamedTuple):
    """A change of the number of lost records, because a batch is lost or has come back."""

    moment: int
    write: Write
    records: int  # negative if the batch has come back


def fate_of(send: Send, last: int) -> str | None:
    """What has become of a record by the moment `last`, such as "stored" or "lost".

    None if the trace does not show it, as when another library may have retried or given up.
    """
    write = send.write
    if write is None:
        if send.error:
            return "failed"
        return "waiting" if send.returned_us is None else "dropped"
    return _fate_of(write, is_removed=not offsets_of(send, last))


def fates_of(write: Write, copies: list[int]) -> list[str | None]:
    """The fate of each of a batch's records, given the result of `copies_of`."""
    if all(copies):
        return [_fate_of(write, is_removed=False)] * len(copies)
    present, removed = _fate_of(write, is_removed=False), _fate_of(write, is_removed=True)
    return [present if count else removed for count in copies]


def _fate_of(write: Write, *, is_removed: bool) -> str | None:
    if write.transaction == "aborted":
        return "aborted"
    if write.lost is not None or write.is_left_behind:
        return "lost"
    if write.outcome == "waiting" and not write.is_written_twice:
        return "waiting"
    if write.is_outdated and write.outcome == "acknowledged":
        return "deleted"
    if not write.kept:
        if write.outcome != "acknowledged":
            return write.outcome
        return "waiting" if write.partition.logs else None  # on its way, or for its transaction
    if is_removed:
        return "deleted"
    return "written twice" if write.is_written_twice else "stored"


def copies_of(write: Write, last: int) -> list[int]:
    """How many times the leader's log has each of a batch's records at the moment `last`."""
    first = len(_offsets_at(write, 0, last))
    # Only compaction removes a record, and leaves those before it.
    is_alike = first == len(write.kept) or first == len(_offsets_at(write, write.count - 1, last))
    if is_alike and not write.partition.log_at(last).compacted:
        return [first] * write.count
    return [len(_offsets_at(write, index, last)) for index in range(write.count)]


def offsets_of(send: Send, last: int) -> list[int]:
    """The offsets at which the leader's log has a record at the moment `last`."""
    return _offsets_at(send.write, send.index, last) if send.write else []


def _offsets_at(write: Write, index: int, last: int) -> list[int]:
    partition = write.partition
    log = partition.log_at(last)
    offsets = []
    for batch in write.kept:
        offset = write.offsets_in(batch).start + index
        is_compacted = log.is_compacted(batch, offset, last)
        has_topic = _end_of_topic(partition, batch.written, last) == last
        if has_topic and offset >= log.start.at(last) and not is_compacted:
            offsets.append(offset)
    return offsets


class Fates:
    """Decides whether each producer's batch is kept, lost, duplicated or aborted.

    It fills in the last fields of each `Write`, and lists the losses.
    """

    def __init__(self, entries: Entries) -> None:
        self.losses: list[Loss] = []
        self._entries = entries
        self._broken: dict[Channel, int] = {}  # when each connection broke
        self._down_since: dict[str, int] = {}  # for the machines that have no power in the end
        self._endings: dict[tuple[str, int], list[tuple[int, str]]] = defaultdict(list)
        """The moments and results of confirmed EndTxn requests, by cluster and producer id."""
        self._markers: dict[tuple[Partition, int], list[tuple[int, str]]] = defaultdict(list)

    def end_transaction(
        self, moment: int, broker: str, producer_id: int, *, is_commit: bool
    ) -> None:
        """Note the end of a transaction that its coordinator has confirmed. Markers come later."""
        endings = self._endings[cluster_of(broker), producer_id]
        insort(endings, (moment, "commit" if is_commit else "abort"))

    def on_marker(self, moment: int, event: Event) -> None:
        partition = self._entries.history.partition_of(event.what, event.node)
        if event.node == partition.leader.at(moment):
            markers = self._markers[partition, event.what["producer_id"]]
            markers.append((moment, event.what["result"]))

    def on_crashed(self, moment: int, event: Event) -> None:
        """A machine without power closes no connection, so only its restart would break them."""
        self._down_since.setdefault(event.node, moment)

    def on_started(self, moment: int, event: Event) -> None:
        self._down_since.pop(event.node, None)

    def note_closing(self, moment: int, event: Event) -> None:
        """Note the moment at which a connection broke, because requests on it may be lost.

        A client's own closing does not count, because what it has sent before still arrives.
        """
        channel = event.what.channel
        is_reset = event.what.reason in ("connection reset", "connection refused")
        if is_reset or event.node != channel.client:
            self._broken.setdefault(channel, moment)

    def decide(self, partition: Partition, writes: list[Write]) -> None:
        """Decide what has become of the batches that were sent to one partition.

        A new topic may have the name of a deleted one, so each topic is followed to its own end.
        """
        promises: dict[int, list[tuple[int, Write]]] = defaultdict(list)
        for write in writes:
            latest = write.ended or write.opened
            if write.appends:
                latest = write.appends[-1].written
            end = _end_of_topic(partition, latest, self._entries.last)
            write.kept = _copies_in(partition.log_at(end), write.appends, end)
            write.transaction = self._transaction_of(write, end)
            if end == self._entries.last and partition.log_at(end).power_failure.at(end):
                write.kept = [each for each in write.kept if _is_on_a_disk(partition, each, end)]
            if not write.is_binding:
                continue
            write.repeats = _repeats_of(write)
            if write.abandoned is not None and not write.kept:
                is_under_way = write.attempts and not (write.appends or write.attempts[-1].error)
                write.is_left_behind = not is_under_way or self._end_of_request(write) <= end
            if write.outcome != "acknowledged" or write.is_outdated or not partition.logs:
                continue
            if write.acks == 0 and not write.appends:
                if (lost := self._end_of_request(write)) <= self._entries.last:
                    self._lose(write, lost)
            else:
                promised = write.ended or 0
                if write.acks == 0:  # it counts as acknowledged before it is appended
                    promised = max(promised, latest)
                promises[end].append((min(promised, end), write))
        for end, promised_writes in promises.items():
            self._follow_promises(partition, promised_writes, end)

    def _transaction_of(self, write: Write, end: int) -> str:
        """The state of a batch's transaction: "open", "committed", "aborted", or "" for none."""
        if not write.appends:
            return ""
        batch = (write.kept or write.appends)[-1]
        if batch.transaction is None:
            return ""
        if write.kept and (marker := write.partition.log_at(end).marker_of(batch, end)):
            return RESULTS[marker]

        # The log does not tell, so the producer's next marker or EndTxn decides.
        since = batch.written
        if batch.epoch < write.partition.epoch.at(since):  # a newer leader may have ended it
            since = max(batch.sent, write.partition.epoch.since(since))
        later = [(NOT_YET, "")]
        markers = self._markers[write.partition, batch.transaction]
        cluster = cluster_of(write.attempts[0].broker)
        for endings in markers, self._endings[cluster, batch.transaction]:
            place = bisect_right(endings, since, key=itemgetter(0))
            later += endings[place : place + 1]
        return RESULTS[min(later)[1]]

    def _follow_promises(
        self, partition: Partition, promises: list[tuple[int, Write]], end: int
    ) -> None:
        """Find the acknowledged batches that the leader lacks, and note when they are lost.

        Each is looked for at its acknowledgement, under each new leader, and at the moment `end`.
        """
        checks = [(moment, None) for moment in [*partition.takeovers, end] if moment <= end]
        promised: list[Write] = []
        inventories: dict[Log, Inventory] = defaultdict(Inventory)
        lost: list[Write] = []
        for moment, write in sorted([*promises, *checks], key=itemgetter(0)):
            log = partition.log_at(moment)
            if write is not None:
                promised.append(write)
                if not _copies_in(log, write.appends, moment):
                    lost.append(write)
                    self._lose(write, moment)
                continue
            for each in lost:
                if _copies_in(log, each.appends, moment):
                    each.lost = None
                    self.losses.append(Loss(moment, each, -each.count))
            lost = inventories[log].missing(promised, log, moment).copy()
            for each in lost:
                self._lose(each, moment)
        for moment, write in promises:
            if not write.kept and write.lost is None:
                self._follow_power_failures(write, moment, end)

    def _follow_power_failures(self, write: Write, promised: int, end: int) -> None:
        """Note the loss of a batch whose replicas have all lost power before they flushed it."""
        logs = write.partition.logs.values()
        failures = [log.power_failure for log in logs if _copies_in(log, write.appends, end)]
        if all(each.at(end) == "plain" for each in failures):
            self._lose(write, max([promised, *(each.since(end) for each in failures)]))

    def _end_of_request(self, write: Write) -> int:
        """Since when a batch that no log has, and that nobody will retry, can no longer arrive.

        That is when its connection breaks, its broker is down, or another broker leads.
        """
        attempt = write.attempts[-1]
        partition = write.partition
        acknowledged = write.ended or attempt.left
        channel = self._entries.events[attempt.left].what.channel
        lost = min(
            self._broken.get(channel, NOT_YET), self._down_since.get(attempt.broker, NOT_YET)
        )
        later = partition.takeovers[bisect_right(partition.takeovers, acknowledged) :]
        for moment in [acknowledged, *later]:
            if partition.leader.at(moment) not in (attempt.broker, ""):
                lost = min(lost, moment)
                break
        return max(lost, acknowledged)

    def _lose(self, write: Write, moment: int) -> None:
        if write.lost is None:
            write.lost = moment
            write.first_lost = write.first_lost or moment
            self.losses.append(Loss(moment, write, write.count))


class Inventory:
    """Tracks which acknowledged batches one log has, and which it lacks.

    A log loses only its end, so few batches need to be looked for again.
    """

    def __init__(self) -> None:
        self._found: list[tuple[Batch, Write]] = []  # by offset
        self._missing: list[Write] = []

    def missing(self, promised: list[Write], log: Log, moment: int) -> list[Write]:
        """The acknowledged batches that the log lacks. `promised` may only grow between calls."""
        known = len(self._found) + len(self._missing)
        doubtful = self._missing + promised[known:]
        while self._found and not _has(log, self._found[-1][0], moment):
            doubtful.append(self._found.pop()[1])
        self._missing = []
        for write in doubtful:
            if copies := _copies_in(log, write.appends, moment):
                insort(self._found, (copies[0], write), key=lambda pair: pair[0].base)
            else:
                self._missing.append(write)
        return self._missing


def _end_of_topic(partition: Partition, moment: int, last: int) -> int:
    """The last moment before a partition's topic is next deleted, or `last` if it is not."""
    for deleted in partition.deletions:
        if moment < deleted <= last:
            return deleted - 1
    return last


def _repeats_of(write: Write) -> list[Batch]:
    repeats = []
    for place, batch in enumerate(write.appends[1:], start=1):
        log = write.partition.log_at(batch.written)
        has_earlier = _copies_in(log, write.appends[:place], batch.written)
        if has_earlier and _has(log, batch, batch.written):
            repeats.append(batch)
    return repeats


def _copies_in(log: Log, batches: list[Batch], moment: int) -> list[Batch]:
    return [batch for batch in batches if _has(log, batch, moment)]


def _is_on_a_disk(partition: Partition, batch: Batch, moment: int) -> bool:
    """Whether a replica has a batch that no power failure can have erased since."""
    logs = (log for log in partition.logs.values() if _has(log, batch, moment))
    return any(not it.power_failure.at(moment) or batch.end <= it.flushed.at(moment) for it in logs)


def _has(log: Log, batch: Batch, moment: int) -> bool:
    """Whether a log has this batch, or had it until retention, compaction or DeleteRecords."""
    return log.batch_with(batch.base, moment) is batch
