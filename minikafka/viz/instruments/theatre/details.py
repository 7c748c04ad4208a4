"""The parts of a scene that explain a run: Raft's logs, the messages' fields, and the reasons.

Only a theatre needs them, so `scene(trace)` leaves them out.

The engine has no event for a commit in the quorum. A leader's commit point is taken from the fetch
responses that it sends at once, and a follower's from its next fetch.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from inspect import getdoc
from itertools import islice
from typing import Any

from minikafka.node import Request, Response
from minikafka.record.batch import batches
from minikafka.ruleset import RuleSet
from minikafka.trace import NO_CAUSE, Event, Trace, plain
from minikafka.viz.instruments.theatre.alarms import AlarmHistory
from minikafka.viz.instruments.theatre.decisions import Decision, Reasons, parameters_of
from minikafka.viz.kit.trace_index import METADATA_ID, METADATA_TOPIC, QUORUM_FETCH, Index
from minikafka.viz.scene.scene import Replica, Scene
from minikafka.wire.errors import ErrorCode
from minikafka.wire.messages.fetch import HIGH_WATERMARK_NOT_SENT
from minikafka.wire.messages.vote import VoteResponse
from minikafka.wire.schema import Struct
from minikafka.wire.types import UuidKind

MAX_FIELDS = 18
MAX_DESCRIBED_MESSAGES = 10_000


def add_details(scene: Scene, trace: Trace, decisions: Sequence[Decision] = ()) -> Scene:
    """Complete the scene of this trace."""
    _Details(scene, trace, decisions)
    scene.beats.sort(key=lambda beat: beat[0])
    scene.messages.sort(key=lambda row: row[-1])
    forms: dict[tuple[str, ...], int] = {}
    for *_, ident in scene.messages[:MAX_DESCRIBED_MESSAGES]:
        body = trace.events[ident].what.body
        fields = [*islice(_fields(body), MAX_FIELDS)] if isinstance(body, Struct) else []
        form = type(body).__name__, *(name for name, _ in fields)
        scene.fields.append([forms.setdefault(form, len(forms)), *(value for _, value in fields)])
    scene.forms = [list(form) for form in forms]
    return scene


def _fields(struct: Struct) -> Iterator[tuple[str, Any]]:
    """A message's values, also those of its parts. Ids and empty fields are left out."""
    for field in struct.FIELDS:
        value = getattr(struct, field.name)
        parts = value if isinstance(value, list | tuple) else [value]
        if value is None or value == "" or not parts or isinstance(field.kind, UuidKind):
            continue
        if isinstance(parts[0], Struct):
            if field.tag is None or value != type(parts[0])():
                yield from (each for part in parts for each in _fields(part))
        elif field.name == "error_code":
            yield field.name, ErrorCode.of(value).name
        else:
            yield field.name, value if type(value) is int else str(plain(value))[:40]


class _Details:
    def __init__(self, scene: Scene, trace: Trace, decisions: Sequence[Decision]) -> None:
        self._scene, self._events, self._index = scene, trace.events, Index(trace)
        self._reasons = Reasons(trace, decisions)
        self._logs = {
            node: Replica(node, METADATA_TOPIC, log_end=[[0, 0]]) for node in scene.quorum
        }
        self._roles: dict[str, str] = {}
        self._alarms = AlarmHistory()
        scene.alarms = self._alarms.rows
        scene.raft = list(self._logs.values())
        for ident, event in enumerate(trace):
            if event.kind == "sent":
                self._on_sent(ident, event)
            elif isinstance(event.what, dict):
                self._on_event(ident, event, event.what)

    def _on_event(self, ident: int, event: Event, what: dict[str, Any]) -> None:
        topic, log = what.get("topic") or "", self._logs.get(event.node)
        if not topic.startswith("__"):
            self._explain(event, self._reasons.of(ident, event))
        if log is None:
            return
        if event.kind == "quorum_role":
            role = "leads" if what["role"] == "Leader" else "follows"
            log.role.append([event.time, role, what["epoch"]])
            change = self._roles.get(event.node), what["role"]
            if change == ("Follower", "Prospective") and event.cause != NO_CAUSE:  # not an act
                self._explain(event, self._reasons.own(ident, "max_silence_ms", at_once=False))
            self._roles[event.node] = what["role"]
        elif (event.kind, topic) == ("high_watermark", METADATA_TOPIC):
            _set(log.high_watermark, event.time, what["offset"])
        elif event.kind == "quorum_truncated" or (event.kind, topic) == (
            "truncate",
            METADATA_TOPIC,
        ):
            _set(log.log_end, event.time, what["offset"])
            words = f"{event.node} truncates its metadata log to offset {what['offset']}"
            self._scene.beats.append([event.time, "lost", words])
        elif (event.kind, topic) == ("append", METADATA_TOPIC):
            end = what["last_offset"] + 1
            log.appends.append([event.time, what["base_offset"], end, what["leader_epoch"]])
            _set(log.log_end, event.time, end)
            if len(self._logs) == 1:  # a lone voter commits what it writes
                _set(log.high_watermark, event.time, end)

    def _on_sent(self, ident: int, event: Event) -> None:
        message, log = event.what, self._logs.get(event.node)
        if log is None or not isinstance(message, Request | Response):
            return
        body: Any = message.body
        if isinstance(body, VoteResponse):
            for each in self._reasons.own(ident, "grants_vote", "grants_pre_vote"):
                verb = "grants" if each.result else "refuses"
                noun = "vote" if each.rule == "grants_vote" else "pre-vote"
                words = f"{event.node} {verb} {message.channel.client} its {noun}"
                self._scene.beats.append([event.time, "rule", words])
                self._explain(event, [each])
        elif self._index.kind_of(message) != QUORUM_FETCH:
            return
        elif isinstance(message, Request):
            part = body.topics[0].partitions[0]
            _set(log.log_end, event.time, part.fetch_offset)
            if part.high_watermark != HIGH_WATERMARK_NOT_SENT:
                _set(log.high_watermark, event.time, max(0, part.high_watermark))
        elif body.responses:
            part = body.responses[0].partitions[0]
            self._add_records(ident, event, part.records)
            if body.responses[0].topic_id == METADATA_ID:  # otherwise its records are not Kafka's
                self._alarms.on_fetched(event.time, part.records, part.high_watermark)
            is_known = part.high_watermark > 0
            if is_known and _set(log.high_watermark, event.time, part.high_watermark):
                self._explain(event, self._reasons.own(ident, "committed_offset", at_once=False))

    def _add_records(self, ident: int, event: Event, records: Any) -> None:
        """Show a fetch response in the quorum as a message, if it delivers records."""
        count = sum(header.record_count for _, header in batches(records or b""))
        arrival = self._events[self._index.arrivals.get(ident, ident)]
        if count and arrival.kind == "delivered":
            way, title = (event.node, arrival.node), f"{count} record{'s' * (count != 1)}"
            row = [event.time, arrival.time, *way, "commit", True, title, "", QUORUM_FETCH, ident]
            self._scene.messages.append(row)

    def _explain(self, event: Event, decisions: Sequence[Decision]) -> None:
        for _, _, node, rule, given, result, replacement in decisions:
            if rule not in self._scene.rules:
                purpose = (getdoc(getattr(RuleSet, rule)) or "").partition("\n")[0]
                self._scene.rules[rule] = [purpose, *parameters_of(rule)]
            values = map(repr, (result, *given))
            self._scene.reasons.append([event.time, node, rule, replacement, *values])


def _set(column: list[list[int]], time: int, value: int) -> bool:
    """Add a value to a column. Returns whether it differs from the last one."""
    is_new = value != (column[-1][1] if column else 0)
    if is_new:
        column.append([time, value])
    return is_new
