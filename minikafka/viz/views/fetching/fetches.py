"""Follows each consumer's fetches through a trace. Times are in µs.

      sent ─► since: at the broker ─► until: answered ─► back: in the consumer ─► polls

Only the engine reports why a fetch returns, so the reason comes from its time and its bytes.
"""

from __future__ import annotations

from bisect import bisect_left
from collections import defaultdict
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from minikafka.node import MS, Closed, Request, Response
from minikafka.record.batch import batches
from minikafka.simulator.history import Batch, Key, Log
from minikafka.trace import Event
from minikafka.viz.views.run import Run
from minikafka.viz.views.timing import DEATHS, starts_of
from minikafka.wire.errors import ErrorCode
from minikafka.wire.messages.fetch import FetchRequest
from minikafka.wire.types import uuid_text


class Piece(NamedTuple):
    """A batch that a fetch reads. Consumers could read it from `time` on."""

    time: int
    size_bytes: int
    records: int
    batch: Batch | None


@dataclass(eq=False)
class Fetch:
    consumer: str
    request: FetchRequest
    sent: int
    asked: dict[Key, Any]  # each partition's entry, which a session remembers between requests
    settings: dict[str, Any]  # of its consumer, if that records its calls
    broker: str = ""
    since: int = 0
    until: int | None = None
    back: int | None = None
    reason: str = "waiting"
    error: str = ""
    limits: dict[str, int] = field(default_factory=dict)  # the settings that have kept records out
    refused: int | None = None  # an offset that is out of range
    jump: dict[str, int] | None = None  # if the next fetch does not go on where this one ends
    pieces: list[Piece] = field(default_factory=list)
    polls: list[list[int]] = field(default_factory=list)  # the time, and the number of records
    replaced: int | None = None  # from then on, the consumer may no longer have its records
    ends: dict[Key, int] = field(default_factory=dict)

    @property
    def records(self) -> int:
        """The number of its records that a poll can return."""
        return sum(piece.records for piece in self.pieces)


class Fetches:
    """`found` has the consumers' fetches that have reached a broker by the end of the span."""

    def __init__(self, run: Run) -> None:
        self.found: list[Fetch] = []
        self._run = run
        self._open: dict[Any, Fetch] = {}  # by channel and correlation id
        self._sessions: dict[tuple[str, str], dict[Key, Any]] = {}
        self._unread: dict[tuple[str, Key], list[Fetch]] = defaultdict(list)
        self._latest: dict[str, dict[Key, Fetch]] = defaultdict(dict)  # by consumer
        self._starts = starts_of(run, "max_poll_records")
        for moment, event in enumerate(run.trace.events[: run.last + 1]):
            self._on_event(moment, event)
        for fetch in self._open.values():
            if fetch.broker and fetch.until is None:
                self._add_waiting_records(fetch, run.last)
            fetch.reason = "waiting"
        self._add_polls()

    def _on_event(self, moment: int, event: Event) -> None:
        time, node, kind, _, what = event
        if kind in DEATHS or (isinstance(what, Closed) and node == what.channel.client):
            self._on_end(moment, event)
        elif kind in ("partitions_revoked", "partitions_lost"):
            self._on_revoked(event)
        elif kind == "sent" and isinstance(what.body, FetchRequest):
            self._on_request(moment, event, what.body)
        elif kind in ("sent", "delivered") and isinstance(what, Request | Response):
            fetch = self._open.get((what.channel, what.correlation_id))
            if fetch and isinstance(what, Request) and not fetch.broker:
                fetch.broker = node
                fetch.since = time
                self.found.append(fetch)
            elif fetch and kind == "sent" and not fetch.ends:
                self._on_answer(fetch, moment, event)
            elif fetch and kind == "delivered" and isinstance(what, Response):
                fetch.back = time
                del self._open[what.channel, what.correlation_id]
                for key in fetch.ends:
                    self._unread[node, key].append(fetch)

    def _on_end(self, moment: int, event: Event) -> None:
        """A node has died, or a client has lost a connection."""
        dead = event.node if event.kind in DEATHS else None
        for place, fetch in [*self._open.items()]:
            is_over = dead == fetch.consumer or (dead == fetch.broker and fetch.until is None)
            if is_over or place[0] is getattr(event.what, "channel", None):
                if fetch.broker and fetch.until is None:
                    self._add_waiting_records(fetch, moment)
                    fetch.until = event.time
                fetch.reason = "closed" if dead == fetch.consumer else "lost"
                del self._open[place]
        if dead:
            self._latest.pop(dead, None)
        for (consumer, _), fetches in self._unread.items():
            if consumer == dead and fetches:
                fetches[-1].replaced = fetches[-1].replaced or event.time

    def _on_revoked(self, event: Event) -> None:
        """A consumer drops the records of the partitions that it gives up."""
        latest = [fetches[-1] for fetches in self._unread.values() if fetches]
        for fetch in [*self._open.values(), *latest]:
            names = {f"{topic}-{index}" for topic, index in fetch.ends or fetch.asked}
            if fetch.consumer == event.node and not names.isdisjoint(event.what["partitions"]):
                fetch.replaced = fetch.replaced or event.time

    def _on_request(self, moment: int, event: Event, body: FetchRequest) -> None:
        if max(body.replica_id, body.replica_state.replica_id) >= 0:
            return
        if body.session_id and body.session_epoch < 0:  # the consumer is closing
            self._on_end(moment, event._replace(kind="stopped"))
            return
        session = event.node, event.what.channel.server
        asked = dict(self._sessions.get(session, {})) if body.session_epoch > 0 else {}
        for forgotten in body.forgotten_topics_data:
            for index in forgotten.partitions:
                asked.pop((self._name(forgotten), index), None)
        for topic in body.topics:
            asked |= {(self._name(topic), each.partition): each for each in topic.partitions}
        self._sessions[session] = asked
        place = event.what.channel, event.what.correlation_id
        given = [it.what for it in self._starts.get(event.node, ()) if it.after < moment] or [{}]
        self._open[place] = Fetch(event.node, body, event.time, asked, given[-1])
        for key, entry in asked.items():
            for old in self._unread[event.node, key][-1:]:
                if old.ends.keys() <= asked.keys():
                    old.replaced = old.replaced or event.time
            if (before := self._latest[event.node].get(key)) and before.back:
                end = before.ends.get(key, before.asked[key].fetch_offset)
                if end != entry.fetch_offset and before.refused in (None, end):
                    before.jump = {"time": event.time, "from": end, "to": entry.fetch_offset}
            self._latest[event.node][key] = self._open[place]

    def _on_answer(self, fetch: Fetch, moment: int, event: Event) -> None:
        request, response = fetch.request, event.what.body
        results = {
            (self._name(topic), each.partition_index): each
            for topic in response.responses
            for each in topic.partitions
        }
        size_bytes = sum(len(each.records or b"") for each in results.values())
        code = response.error_code
        for key, result in results.items():
            code = code or result.error_code
            if result.error_code == ErrorCode.OFFSET_OUT_OF_RANGE:
                fetch.refused = fetch.asked[key].fetch_offset
            elif result.records and key in fetch.asked:
                self._add_records(fetch, key, result, moment, request.max_bytes - size_bytes)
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

    def _add_records(self, fetch: Fetch, key: Key, result: Any, moment: int, room: int) -> None:
        log, entry = self._log(fetch, key), fetch.asked[key]
        used_bytes = 0
        aborted = {(it.producer_id, it.first_offset) for it in result.aborted_transactions or ()}
        for _, header in batches(result.records):
            batch = log.batch_with(header.base_offset, moment)
            count = min(header.record_count, max(0, header.next_offset - entry.fetch_offset))
            time = self._readable_at(log, batch, moment) if batch else fetch.since
            own = {
                it for it in aborted if it[0] == header.producer_id and it[1] <= header.base_offset
            }
            if header.is_control:
                aborted -= own
            if header.is_control or own:  # no poll returns these
                count = 0
            fetch.pieces.append(Piece(time, header.size_bytes, count, batch))
            fetch.ends[key] = header.next_offset
            used_bytes += header.size_bytes
        following = log.batch_with(fetch.ends.get(key, -1), moment)
        end = result.last_stable_offset if fetch.request.isolation_level else result.high_watermark
        if following and following.end <= end:
            if used_bytes + following.size_bytes > entry.partition_max_bytes:
                fetch.limits["max_partition_fetch_bytes"] = entry.partition_max_bytes
            elif following.size_bytes > room:
                fetch.limits["fetch_max_bytes"] = fetch.request.max_bytes

    def _add_waiting_records(self, fetch: Fetch, moment: int) -> None:
        for key, entry in fetch.asked.items():
            log, offset = self._log(fetch, key), entry.fetch_offset
            is_strict = fetch.request.isolation_level
            end = log.stable_at(moment) if is_strict else log.high_watermark.at(moment)
            while offset < end and (batch := log.batch_with(offset, moment)):
                time = self._readable_at(log, batch, moment)
                count = 0 if batch.marker else batch.end - offset
                fetch.pieces.append(Piece(time, batch.size_bytes, count, batch))
                offset = batch.end

    def _add_polls(self) -> None:
        """A poll's records come from the latest response that had them."""
        for time, node, kind, _, what in self._run.trace.calls:
            if kind != "poll" or time > self._run.until:
                continue
            key = what["topic"], what["partition"]
            fetches = self._unread[node, key]
            count = bisect_left(fetches, time + 1, key=lambda fetch: fetch.back or 0)
            for fetch in reversed(fetches[max(0, count - 3) : count]):
                if fetch.asked[key].fetch_offset <= what["last_offset"] < fetch.ends[key]:
                    if not fetch.polls or fetch.polls[-1][0] < time:
                        fetch.polls.append([time, 0])
                    fetch.polls[-1][1] += what["records"]
                    break

    def _readable_at(self, log: Log, batch: Batch, moment: int) -> int:
        passed = bisect_left(range(moment), batch.end, batch.written, key=log.high_watermark.at)
        return self._run.history.time_of(passed)

    def _log(self, fetch: Fetch, key: Key) -> Log:
        partition = self._run.history.partitions.get(key)
        return (partition.logs.get(fetch.broker) if partition else None) or Log()

    def _name(self, topic: Any) -> str:
        return str(topic.topic or self._run.history.topics.get(uuid_text(topic.topic_id)))
