"""Follows each consumer's fetches through a trace. Times are in µs.

      sent ─► since: at the broker ─► until: answered ─► back: in the consumer ─► polls

Only the engine reports why a fetch returns, so the reason comes from its time and its bytes.
"""

from __future__ import annotations

from bisect import bisect_left
from collections import Counter, defaultdict
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field
from functools import partial
from typing import Any, NamedTuple, TypedDict

from minikafka.node import MS, Channel, Request
from minikafka.record.batch import batches
from minikafka.simulator.account.entries import HANG_UPS
from minikafka.simulator.account.history import Batch, Key, Log
from minikafka.simulator.account.reads import (
    Read,
    entries_of,
    results_of,
)
from minikafka.trace import Event
from minikafka.viz.kit.run import Run
from minikafka.viz.kit.timing import DEATHS, starts_of
from minikafka.wire.errors import ErrorCode
from minikafka.wire.messages.fetch import FetchRequest

OVERDUE_US = 500 * MS
"""How long after fetch.max.wait.ms a fetch counts as lost, if a real client then disconnects."""
REVOCATIONS = ("partitions_revoked", "partitions_lost")

Exchange = tuple[Channel, int]  # with a correlation id
Entries = dict[Key, Any]  # what a fetch asks of each partition
Jump = TypedDict("Jump", {"time": int, "from": int, "to": int})  # from one offset to another


class Piece(NamedTuple):
    """A batch that a fetch reads. `time` is when the batch became readable for consumers."""

    time: int
    size_bytes: int
    offsets: Sequence[int]  # of the records that a poll can return
    batch: Batch | None
    label: str  # why it has no such records, if that is known


class PollCall(NamedTuple):
    """A call of poll that has returned records. `number` tells apart the calls of one µs."""

    time: int
    number: int


@dataclass(eq=False)
class Fetch:
    """One fetch of a consumer, from its request to the polls that return its records."""

    consumer: str
    request: FetchRequest
    sent: int
    asked: Entries  # a session remembers them between requests
    settings: dict[str, Any]  # of its consumer, if that records its calls
    seen_settings: tuple[int, ...]  # of a real client, as its first fetch after a start shows them
    sender: str  # a key for its consumer. It has the settings, because a name may be used again
    broker: str = ""
    since: int = 0
    until: int | None = None
    back: int | None = None
    reason: str = "waiting"
    error: str = ""
    limits: dict[str, int] = field(default_factory=dict)  # the settings that have kept records out
    left_behind: Callable[[], list[Iterator[Piece]]] = list  # those batches, for each partition
    refused: int | None = None  # an offset that is out of range
    jump: Jump | None = None  # if the next fetch does not go on where this one ends
    pieces: list[Piece] = field(default_factory=list)
    polls: Counter[PollCall] = field(default_factory=Counter)  # how many records each returns
    replaced: int | None = None  # from then on, the consumer may no longer have its records
    ends: dict[Key, int] = field(default_factory=dict)  # where each partition's batches end
    sizes: Counter[Key] = field(default_factory=Counter)  # the bytes of those batches

    @property
    def records(self) -> int:
        return sum(len(piece.offsets) for piece in self.pieces)

    def replace(self, time: int) -> None:
        """Note the first time at which the consumer may have dropped this fetch's records."""
        if self.replaced is None:
            self.replaced = time


class Fetches:
    """Collects in `found` every consumer's fetches that reach a broker before the span ends."""

    def __init__(self, run: Run) -> None:
        self.found: list[Fetch] = []
        self._history = run.history
        self._account = run.account
        self._starts = starts_of(run, "max_poll_records")
        self._open: dict[Exchange, Fetch] = {}
        self._sessions: dict[tuple[str, str], Entries] = defaultdict(dict)
        self._latest: dict[str, dict[Key, Fetch]] = defaultdict(dict)  # by consumer
        self._held: dict[str, dict[Key, Fetch]] = defaultdict(dict)  # the latest with records
        self._arrived: dict[int | None, Fetch] = {}  # by the moment of each response
        self._seen_settings: dict[str, tuple[int, ...]] = {}
        self._senders: dict[object, str] = {}  # for each start of a consumer

        for moment, event in run.events_so_far("Fetch", "closed", *DEATHS, *REVOCATIONS):
            self._on_event(moment, event)
            if moment in run.account.hang_ups:
                self._seen_settings.pop(event.node, None)
        for fetch in self._open.values():
            self._add_waiting_records(fetch, run.last)
            fetch.reason = "waiting"
        self._count_polls(run.account.reads.polls)

    def _count_polls(self, entries: list[list[Read]]) -> None:
        """Note in each fetch which polls return its records.

        The trace does not mark where a poll ends: it has an entry for each partition, or for each
        record of a loop. The entries of one µs belong to one poll until they reach its limit.
        """
        latest: dict[str, PollCall] = {}  # by consumer
        taken: Counter[PollCall] = Counter()
        for number, reads in enumerate(entries):
            first = reads[0]
            if not first.is_polled or not (fetch := self._arrived.get(first.fetched)):
                continue
            poll = latest.get(first.consumer)
            most = fetch.settings.get("max_poll_records")
            if not poll or poll.time != first.time_us or taken[poll] == most:
                poll = latest[first.consumer] = PollCall(first.time_us, number)
            count = sum(len(read.offsets) for read in reads)
            taken[poll] += count
            fetch.polls[poll] += count

    def _on_event(self, moment: int, event: Event) -> None:
        _, node, kind, _, what = event
        if kind in DEATHS:
            self._on_death(moment, node)
        elif kind == "closed" and node == what.channel.client:
            for channel, number in list(self._open):
                if channel is what.channel:
                    fetch = self._open[channel, number]
                    self._give_up((channel, number), moment, self._why_closed(fetch, event))
        elif kind in REVOCATIONS:
            self._on_revoked(event)
        elif kind == "sent" and isinstance(what, Request):
            self._on_request(moment, event)
        elif kind in ("sent", "delivered"):
            self._on_message(moment, event)

    def _why_closed(self, fetch: Fetch, event: Event) -> str:
        """The label for why a fetch has ended, after its consumer has closed the connection.

        It is "lost", unless a real client has disconnected before the answer was overdue.
        """
        is_due = event.time - fetch.sent > fetch.request.max_wait_ms * MS + OVERDUE_US
        if event.node not in self._account.outside or is_due:
            return "lost"
        return HANG_UPS.get(event.what.reason, "lost")

    def _on_message(self, moment: int, event: Event) -> None:
        exchange = (event.what.channel, event.what.correlation_id)
        fetch = self._open.get(exchange)
        if fetch is None:
            return
        if isinstance(event.what, Request):
            fetch.broker = event.node
            fetch.since = event.time
            self.found.append(fetch)
        elif event.kind == "sent":
            self._on_answer(fetch, moment, event)
        else:
            fetch.back = event.time
            self._arrived[moment] = self._open.pop(exchange)
            self._held[event.node] |= dict.fromkeys(fetch.ends, fetch)

    def _on_death(self, moment: int, node: str) -> None:
        for exchange, fetch in list(self._open.items()):
            if node == fetch.consumer:
                is_outside = node in self._account.outside  # it has only closed its session
                self._give_up(exchange, moment, "disconnected" if is_outside else "closed")
            elif node == fetch.broker and fetch.until is None:
                self._give_up(exchange, moment, "lost")
        self._latest.pop(node, None)
        for fetch in self._held[node].values():
            fetch.replace(self._history.time_of(moment))

    def _give_up(self, exchange: Exchange, moment: int, reason: str) -> None:
        fetch = self._open.pop(exchange)
        self._add_waiting_records(fetch, moment)
        fetch.until = fetch.until or self._history.time_of(moment)
        fetch.reason = reason

    def _on_revoked(self, event: Event) -> None:
        """Note that a consumer drops the fetched records of the partitions that it gives up."""
        for fetch in [*self._open.values(), *self._held[event.node].values()]:
            names = {f"{topic}-{index}" for topic, index in fetch.ends or fetch.asked}
            if fetch.consumer == event.node and names.intersection(event.what["partitions"]):
                fetch.replace(event.time)

    def _on_request(self, moment: int, event: Event) -> None:
        time, consumer, _, _, request = event
        body = request.body
        if body.session_id and body.session_epoch < 0:  # the consumer is closing
            self._on_death(moment, consumer)
            return

        starts = self._starts.get(consumer, [])
        count = bisect_left(starts, moment, key=lambda call: call.after)
        settings = starts[count - 1].what if count else {}
        if consumer in self._account.outside:
            seen = body.min_bytes, body.max_wait_ms, body.isolation_level
            self._seen_settings.setdefault(consumer, seen)

        asked = self._asked_by(request)
        seen_settings = self._seen_settings.get(consumer, ())
        start = consumer, count, seen_settings
        if start not in self._senders:
            self._senders[start] = f"{consumer} {settings} {seen_settings}"
        fetch = Fetch(consumer, body, time, asked, settings, seen_settings, self._senders[start])
        self._open[request.channel, request.correlation_id] = fetch
        self._update_earlier(fetch)

    def _update_earlier(self, fetch: Fetch) -> None:
        """Note in a consumer's earlier fetches what a new fetch reveals.

        The consumer may have dropped their records, or may have jumped to another offset.
        """
        latest = self._latest[fetch.consumer]
        for key, entry in fetch.asked.items():
            held = self._held[fetch.consumer].get(key)
            if held and held.replaced is None and held.ends.keys() <= fetch.asked.keys():
                held.replace(fetch.sent)
            before = latest.get(key)
            latest[key] = fetch
            if before and before.back:
                end = before.ends.get(key, before.asked[key].fetch_offset)
                # Another library may fetch records again, although its program sees no jump.
                is_seek = before.refused is None and bool(fetch.settings)
                if end != entry.fetch_offset and (is_seek or before.refused == end):
                    before.jump = {"time": fetch.sent, "from": end, "to": entry.fetch_offset}

    def _asked_by(self, request: Request) -> Entries:
        """What a fetch asks of each partition, including those that its session remembers.

        In a session, a request names only the partitions that have changed (KIP-227).
        """
        body = request.body
        session = self._sessions[request.channel.client, request.channel.server]
        if body.session_epoch <= 0:
            session.clear()
        for topic in body.forgotten_topics_data:
            for index in topic.partitions:
                session.pop((self._history.name_of(topic), index), None)
        session.update(entries_of(self._history, body))
        return dict(session)

    def _on_answer(self, fetch: Fetch, moment: int, event: Event) -> None:
        request = fetch.request
        response = event.what.body
        results = dict(results_of(self._history, response))
        size_bytes = sum(len(result.records or b"") for result in results.values())
        code = response.error_code
        for key, result in results.items():
            code = code or result.error_code
            if result.error_code == ErrorCode.OFFSET_OUT_OF_RANGE:
                fetch.refused = fetch.asked[key].fetch_offset
            elif result.records and key in fetch.asked:
                self._add_records(fetch, key, result, moment)

        if size_bytes:
            self._add_limits(fetch, results, moment, request.max_bytes - size_bytes)
        fetch.until = event.time
        if code:
            fetch.error = ErrorCode.of(code).name
            fetch.reason = "error" if fetch.refused is None else "range"
        elif event.time - fetch.since >= request.max_wait_ms * MS > 0:
            fetch.reason = "time"
        elif fetch.limits:
            fetch.reason = "limit"
        elif size_bytes >= request.min_bytes:
            fetch.reason = "bytes"
        else:
            fetch.reason = "early" if request.max_wait_ms else "time"

    def _add_records(self, fetch: Fetch, key: Key, result: Any, moment: int) -> None:
        log = self._log(fetch, key)
        position = fetch.asked[key].fetch_offset
        for _, header in batches(result.records):
            batch = log.batch_with(header.base_offset, moment)
            time = self._readable_at(log, batch, moment) if batch else fetch.since
            offsets: Sequence[int] = range(max(position, header.base_offset), header.next_offset)
            is_aborted = batch and log.marker_of(batch, moment) == "abort"
            if header.is_control or (is_aborted and fetch.request.isolation_level):
                offsets = ()
            elif batch and header.record_count < header.next_offset - header.base_offset:
                offsets = [each for each in offsets if not log.is_compacted(batch, each, moment)]
            label = self._label(fetch, batch) if header.record_count else "emptied by compaction"
            fetch.pieces.append(Piece(time, header.size_bytes, offsets, batch, label))
            fetch.ends[key] = header.next_offset
            fetch.sizes[key] += header.size_bytes

    def _add_limits(self, fetch: Fetch, results: dict[Key, Any], moment: int, room: int) -> None:
        """Note the limits that have kept a batch out of a response with `room` bytes to spare.

        A limit may also keep out a whole partition, which the response then need not mention.
        """
        spans = {}
        for key, entry in fetch.asked.items():
            result = results.get(key)
            end = _readable_end(fetch, result) if result else self._end_at(fetch, key, moment)
            start = fetch.ends.get(key, entry.fetch_offset)
            if start >= end or (result and result.error_code):
                continue
            spans[key] = range(start, end)
            following = self._log(fetch, key).batch_with(start, moment)
            if following and fetch.sizes[key] + following.size_bytes > entry.partition_max_bytes:
                fetch.limits["max_partition_fetch_bytes"] = entry.partition_max_bytes
            elif following and following.size_bytes > room:
                fetch.limits["fetch_max_bytes"] = fetch.request.max_bytes
        if fetch.limits:
            fetch.left_behind = partial(self._left_behind, fetch, spans, moment)

    def _end_at(self, fetch: Fetch, key: Key, moment: int) -> int:
        """The offset up to which a fetch may read a partition, according to its log."""
        log = self._log(fetch, key)
        if fetch.request.isolation_level:
            return log.stable_at(moment)
        return log.high_watermark.at(moment)

    def _add_waiting_records(self, fetch: Fetch, moment: int) -> None:
        """Give an unanswered fetch the batches that its broker could have sent at this moment."""
        if fetch.until is not None:
            return
        for key, entry in fetch.asked.items():
            span = range(entry.fetch_offset, self._end_at(fetch, key, moment))
            fetch.pieces += self._pieces_in(fetch, key, span, moment)

    def _left_behind(
        self, fetch: Fetch, spans: dict[Key, range], moment: int
    ) -> list[Iterator[Piece]]:
        """Each partition's batches that a response lacks, first those that follow its own."""
        keys = sorted(spans, key=lambda key: key not in fetch.ends)
        return [self._pieces_in(fetch, key, spans[key], moment) for key in keys]

    def _pieces_in(self, fetch: Fetch, key: Key, span: range, moment: int) -> Iterator[Piece]:
        """Yield the batches that a log has at these offsets, as this fetch would read them."""
        log = self._log(fetch, key)
        offset = span.start
        while offset < span.stop and (batch := log.batch_with(offset, moment)):
            time = self._readable_at(log, batch, moment)
            label = self._label(fetch, batch)
            kept: Sequence[int] = () if label else range(offset, batch.end)
            if log.compacted:
                kept = [each for each in kept if log.compacted.get(each, moment) >= moment]
            if kept or label:
                yield Piece(time, batch.size_bytes, kept, batch, label)
            offset = batch.end

    def _label(self, fetch: Fetch, batch: Batch | None) -> str:
        if batch and batch.marker:
            return f"{batch.marker} marker"
        if not batch or not fetch.request.isolation_level:
            return ""
        write = self._account.writes.by_batch.get(batch)
        return "aborted" if write and write.transaction == "aborted" else ""

    def _readable_at(self, log: Log, batch: Batch, moment: int) -> int:
        """The time at which the high watermark has passed a batch."""
        passed = bisect_left(range(moment), batch.end, batch.written, key=log.high_watermark.at)
        return self._history.time_of(passed)

    def _log(self, fetch: Fetch, key: Key) -> Log:
        partition = self._history.partitions.get(key)
        return partition.logs[fetch.broker] if partition else Log()


def _readable_end(fetch: Fetch, result: Any) -> int:
    """The offset up to which a fetch may read a partition, according to its response."""
    end: int = result.last_stable_offset if fetch.request.isolation_level else result.high_watermark
    return end
