"""Finds the errors that brokers have given real clients, and that no later success has settled.

      the error of              is settled when
      a record                  its producer gets an acknowledgement for it, or for an equal one
      a coordinator's answer    the same request succeeds for that group or transactional id

An error such as PRODUCER_FENCED concerns only its receiver, so another's success does not count.
The wire does not show how a client handles an error, so nothing here says that it has given up.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from typing import Any, NamedTuple

from minikafka.node import MS, Request, Response
from minikafka.record.batch import read_header
from minikafka.simulator.account.entries import Entries
from minikafka.simulator.account.groups import APIS as MEMBER_APIS
from minikafka.simulator.account.groups import leaving_ids
from minikafka.simulator.account.history import History
from minikafka.simulator.account.sends import Send
from minikafka.simulator.account.writes import Writes
from minikafka.trace import Event
from minikafka.wire.errors import ErrorCode
from minikafka.wire.schema import Struct

COMMIT_APIS = ("OffsetCommit", "TxnOffsetCommit")
PRODUCER_APIS = ("InitProducerId", "AddPartitionsToTxn", "AddOffsetsToTxn", "EndTxn")
APIS = {"FindCoordinator", "OffsetFetch", *MEMBER_APIS, *COMMIT_APIS, *PRODUCER_APIS}
FAULTS = ("killed", "crashed", "stopped", "paused", "cut")

ROUTINE = ("MEMBER_ID_REQUIRED", "OPERATION_NOT_ATTEMPTED", "UNSTABLE_OFFSET_COMMIT")
REBALANCING = ("REBALANCE_IN_PROGRESS", "ILLEGAL_GENERATION", "STALE_MEMBER_EPOCH")
REMOVED = ("UNKNOWN_MEMBER_ID", "FENCED_MEMBER_EPOCH")
BUSY = ("COORDINATOR_LOAD_IN_PROGRESS", "CONCURRENT_TRANSACTIONS")
BUSY_US = 1_000 * MS
"""How long a healthy coordinator may ask for retries, for example while it starts."""


class Subject(NamedTuple):
    """The group or the transactional id that a request to a coordinator is about."""

    kind: str  # "group" or "transactional id"
    name: str  # empty for a producer that is only idempotent


class Refusal(NamedTuple):
    """An error with which a broker has answered a request about a group or a transaction."""

    client: str
    api: str
    subject: Subject
    error: str


def refused_sends(writes: Writes) -> set[Send]:
    """The records of real clients that a broker has refused, and not acknowledged later.

    Some clients give each attempt a new timestamp, so a later equal record may be a retry. One
    acknowledgement can settle several attempts, but only one record of each request.
    """
    refused = set()
    acknowledged: Counter[object] = Counter()
    for write in reversed(writes.all):
        if write.producer not in writes.outside:
            continue
        header = read_header(write.data)
        epoch = header.producer_epoch if header.is_transactional else None
        producer = write.producer, write.acks, header.producer_id, epoch
        seen: Counter[object] = Counter()
        for send in write.sends:
            record = producer, write.partition, send.key, send.value, send.headers
            seen[record] += 1
            if write.outcome == "acknowledged":
                acknowledged[record] += 1
            elif write.error and seen[record] > acknowledged[record]:
                refused.add(send)
    return refused


class Refusals:
    """Real clients' errors about groups and transactions that no later success has settled."""

    def __init__(self, entries: Entries) -> None:
        self._entries = entries
        self._unsettled: dict[object, Refusal] = {}
        self._since_us: dict[object, int] = {}  # the time of the first error since a success
        self._leavers: set[str] = set()  # the member ids that have asked to leave
        self._is_healthy = True  # no server has had a fault so far
        if entries.outside:
            self._read(entries.events)

    def _read(self, events: list[Event]) -> None:
        servers = set()
        requests = {}
        for moment, event in enumerate(events):
            _, node, kind, _, what = event
            if kind in FAULTS and node in servers:
                self._is_healthy = False
            elif kind == "delivered" and isinstance(what, Request):
                servers.add(node)
                is_omitted = self._entries.is_from_non_consumer(what)
                if getattr(what.body, "NAME", "") in APIS and not is_omitted:
                    requests[what.channel, what.correlation_id] = what.body
                    self._leavers.update(leaving_ids(what.body))
            elif kind == "delivered" and isinstance(what, Response):
                request = requests.pop((what.channel, what.correlation_id), None)
                if request and what.body:
                    self._on_response(moment, event, request)

    def __iter__(self) -> Iterator[Refusal]:
        """The refusals, but only one for each combination of client, subject and error."""
        different = {each._replace(api=""): each for each in self._unsettled.values()}
        return reversed(different.values())

    def _on_response(self, moment: int, event: Event, request: Any) -> None:
        """Note the errors in a response, or settle earlier errors if the request has succeeded.

        A member answers a refused heartbeat with a join, so both count as the same request.
        """
        purpose = "membership" if request.NAME in MEMBER_APIS else request.NAME
        for subject, partition, answer in _parts(self._entries.history, request, event.what.body):
            any_client = purpose, subject, partition
            this_client = any_client, event.node, _field(request, "producer_epoch")
            errors = list(_errors_in(answer))
            if not errors:
                for settled in any_client, this_client:
                    self._unsettled.pop(settled, None)
                    self._since_us.pop(settled, None)
            error = next((each for each in errors if each.name not in ROUTINE), None)
            if error is None or event.node not in self._entries.outside:
                continue
            is_shared = error.retriable or error.name in REBALANCING + REMOVED
            key = any_client if is_shared else this_client
            lasted_us = event.time - self._since_us.setdefault(key, event.time)
            if not self._is_usual(moment, request, error, lasted_us):
                self._unsettled[key] = Refusal(event.node, request.NAME, subject, error.name)

    def _is_usual(self, moment: int, request: Any, error: ErrorCode, lasted_us: int) -> bool:
        """Whether an error is part of normal operation, and so is not worth reporting."""
        if error.name in BUSY:
            return lasted_us < BUSY_US
        if request.NAME in COMMIT_APIS:
            return error.name in REBALANCING + REMOVED and self._is_committed(moment, request)
        if error.name in REMOVED:
            return request.NAME == "LeaveGroup" or _field(request, "member_id") in self._leavers
        if error.retriable:
            return self._is_healthy and lasted_us < BUSY_US
        return error.name in REBALANCING

    def _is_committed(self, moment: int, request: Any) -> bool:
        """Whether an offset commit only repeats the offsets that its group has committed."""
        partitions = self._entries.history.partitions
        return all(
            key in partitions
            and partitions[key].commits[request.group_id].at(moment) == entry.committed_offset
            for key, entry in self._entries.history.offsets_in(request).items()
        )


def _parts(
    history: History, request: Any, response: Any
) -> Iterator[tuple[Subject, object, Struct]]:
    """The parts of a response that succeed or fail separately, with subject and partition.

    An offset commit has one for each partition. In any other response, the partition is None.
    """
    for subject, answer in _answers(request, response):
        if request.NAME not in COMMIT_APIS:
            yield subject, None, answer
            continue
        for key, entry in history.offsets_in(response).items():
            yield subject, key, entry


def _answers(request: Any, response: Any) -> list[tuple[Subject, Struct]]:
    """Each group or transactional id that a request asks about, with its part of the response."""
    if request.NAME == "FindCoordinator":
        kind = "transactional id" if request.key_type else "group"
        answers = [(Subject(kind, each.key), each) for each in response.coordinators]
        return answers or [(Subject(kind, request.key), response)]
    if request.NAME == "OffsetFetch" and response.groups:
        return [(Subject("group", each.group_id), each) for each in response.groups]
    if request.NAME in PRODUCER_APIS:
        return [(Subject("transactional id", _field(request, "transactional_id") or ""), response)]
    return [(Subject("group", request.group_id), response)]


def _field(request: Struct, name: str) -> Any:
    """The value of a request's field, or None. AddPartitionsToTxn's names have a prefix."""
    return getattr(request, name, getattr(request, f"v3_and_below_{name}", None))


def _errors_in(answer: Struct) -> Iterator[ErrorCode]:
    for field in answer.FIELDS:
        value = getattr(answer, field.name)
        if field.name.endswith("error_code") and value:
            yield ErrorCode.of(value)
        for part in value if isinstance(value, list) else ():
            if isinstance(part, Struct):
                yield from _errors_in(part)
