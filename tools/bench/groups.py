"""Compares our group coordinator with Apache Kafka's, in one run.

    first record   the time from subscribing with a new group to receiving the first record
    settle         the time until N members that join together all have their partitions
    commits        committed offsets per second, with ten requests in flight

The first metric shows what a user sees, and uses our Consumer with both brokers. A client library
would dominate the other metrics, because it spends most of the time waiting between heartbeats.
Those metrics therefore use bare connections as members. Each sends its next request, including
heartbeats, as soon as it has the previous response, so the broker determines the time.
`group.initial.rebalance.delay.ms` is 0 on both brokers, because each new group would otherwise wait
3 s.

Rounds, order and ratios work as in `broker.py`.
"""

from __future__ import annotations

import select
import time
from collections.abc import Callable, Generator
from contextlib import ExitStack
from dataclasses import dataclass
from typing import Any

from bench import broker
from bench.bare_connection import TIMEOUT_S, Line
from bench.child_process import apart
from bench.many_connections import RECEIVE_BYTES, exchange
from bench.servers import Server, side_by_side, topic
from bench.turns import in_turn
from minikafka.engine.group.coordinator import TOPIC as OFFSETS_TOPIC
from minikafka.engine.group.coordinator import java_hash
from minikafka.wire.errors import ErrorCode
from minikafka.wire.messages.find_coordinator import FindCoordinatorRequest
from minikafka.wire.messages.heartbeat import HeartbeatRequest
from minikafka.wire.messages.join_group import (
    JoinGroupRequest,
    JoinGroupRequestProtocol,
    JoinGroupResponse,
    JoinGroupResponseMember,
)
from minikafka.wire.messages.offset_commit import (
    OffsetCommitRequest,
    OffsetCommitRequestPartition,
    OffsetCommitRequestTopic,
)
from minikafka.wire.messages.sync_group import SyncGroupRequest, SyncGroupRequestAssignment
from minikafka.wire.primitives import UVARINT
from minikafka.wire.schema import Message, decode

Figures = dict[str, float]
MEASURES = {
    "first_ms": "first subscribe to first record, ms",
    "next_ms": "the same for later groups, ms",
    "settle_1_ms": "1 member settles, ms",
    "settle_10_ms": "10 members settle, ms",
    "settle_100_ms": "100 members settle, ms",
    "groups_100_ms": "100 groups of 3 members settle, ms",
    "commits_s": "commits/s",
    "rss_idle_mb": "memory when idle, with groups, MB",
}
TOPIC = "groups"
OFFSETS_PARTITIONS = 50
COMMITS = 5_000
IN_FLIGHT = 10
SUBSCRIPTION = b"\0\0" + b"\0\0\0\1" + b"\0\6groups" + b"\xff\xff\xff\xff"
"""Version 0, one topic, no user data."""
ASSIGNMENT = bytes(6) + b"\xff\xff\xff\xff"
"""An assignment without partitions, because these members do not consume."""
JOIN_VERSION = 7
ANY_ID = "<member id>"
BODY_AT = 9
"""A response body starts after the size, the correlation id and the tagged fields."""
ERROR_CODE, NO_ERROR = slice(BODY_AT + 4, BODY_AT + 6), bytes(2)
"""In SyncGroup and Heartbeat responses, the error code follows the throttle time."""


@dataclass(frozen=True, slots=True)
class Plan:
    rounds: int = 5
    beside_apache: bool = True

    @property
    def step_count(self) -> int:
        """How many times `advance` is called."""
        return (self.rounds + 1) * (2 if self.beside_apache else 1)


def run(plan: Plan, advance: Callable[[], object]) -> dict[str, Any]:
    """Returns results like those of `broker.run`. Raises Unavailable without Java or Maven."""
    rounds: dict[str, list[Figures]] = {}
    once: dict[str, Figures] = {}
    with side_by_side(plan.beside_apache) as servers, ExitStack() as stack:
        for name, server in servers.items():
            stack.enter_context(topic(server, TOPIC))
            first_ms = apart(first_record, server.address, "first")
            once[name] = {"first_ms": first_ms, "rss_idle_mb": server.rss_bytes() / 1e6}
        for number, name in in_turn(plan.rounds + 1, servers):
            rounds.setdefault(name, []).append(one_round(servers[name], f"round-{number}"))
            advance()
    kept = {name: figures[1:] for name, figures in rounds.items()}
    return broker.summary(plan, kept, once, MEASURES)


def report(results: dict[str, Any]) -> str:
    """The results as a table: the best round, with the median in parentheses."""
    return broker.report(results, MEASURES)


def one_round(server: Server, prefix: str) -> Figures:
    """Take all measurements on one broker, each with its own groups."""
    figures = {"next_ms": apart(next_record, server.address, f"{prefix}-reader")}
    for measure, group_count, member_count in (
        ("settle_1_ms", 1, 1),
        ("settle_10_ms", 1, 10),
        ("settle_100_ms", 1, 100),
        ("groups_100_ms", 100, 3),
    ):
        group = f"{prefix}-{measure}"
        figures[measure] = apart(settled, server.address, group, group_count, member_count)
    return figures | {"commits_s": apart(commits, server.address, f"{prefix}-commits", COMMITS)}


# --- a program -------------------------------------------------------------------------------
def first_record(address: str, group: str) -> float:
    """How long a new group waits for its first record, in ms."""
    from minikafka import Consumer, Producer

    with Producer(address) as producer:
        producer.send(TOPIC, b"one").result()
    consumer = Consumer(address, group_id=group, auto_offset_reset="earliest")
    started = time.perf_counter()
    consumer.subscribe([TOPIC])
    while not consumer.poll(1_000):
        pass
    taken_ms = 1000 * (time.perf_counter() - started)
    consumer.close()
    return taken_ms


def next_record(address: str, group: str) -> float:
    """Like `first_record`, but for a program's second group, when all modules are loaded."""
    first_record(address, f"{group}-before")
    return first_record(address, group)


# --- bare members ----------------------------------------------------------------------------
class Member:
    """A connection that joins a group; `generation` is the last one that gave it an assignment.

    Its requests are encoded before timing starts. The member fills in only the generation and its
    id, because encoding whole requests would take as long as the broker needs to handle them.
    """

    def __init__(self, address: str, group: str) -> None:
        self.line = Line(address)
        self.group = group
        self.generation = -1
        self._received = b""
        self._steps = self._run_protocol()
        self._first = next(self._steps)

    def start(self) -> None:
        self.line.sock.sendall(self._first)

    def receive(self) -> None:
        """Read the available bytes, and send the next request once a response is complete."""
        data = self.line.sock.recv(RECEIVE_BYTES)
        if not data:
            raise ConnectionError("the broker closed the connection")
        frame = self._received + data
        if len(frame) < 4 + int.from_bytes(frame[:4]):
            self._received = frame
        else:
            self._received = b""
            self.line.sock.sendall(self._steps.send(frame))

    def _run_protocol(self) -> Generator[bytes, bytes]:
        """Yields request frames, and receives response frames."""
        join = self._template(self._join(), JOIN_VERSION)
        sync = self._template(self._sync([]), 5)
        beat = self._template(HeartbeatRequest(group_id=self.group, member_id=ANY_ID), 4)
        member_id = ""
        while True:
            joined = decode(JoinGroupResponse, JOIN_VERSION, (yield join(0, member_id)), BODY_AT)
            generation, member_id = joined.generation_id, joined.member_id
            if joined.error_code:
                require(joined.error_code, ErrorCode.MEMBER_ID_REQUIRED)
                continue
            request = self._template(self._sync(joined.members), 5) if joined.members else sync
            code = (yield request(generation, member_id))[ERROR_CODE]
            if code == NO_ERROR:
                self.generation = generation
            while code == NO_ERROR:
                code = (yield beat(generation, member_id))[ERROR_CODE]
            require(int.from_bytes(code, signed=True), ErrorCode.REBALANCE_IN_PROGRESS)

    def _template(self, body: Message, version: int) -> Callable[[int, str], bytes]:
        """A function that returns the frame of `body` for a generation and a member id."""
        before, after = self.line.frame(body, version)[4:].split(ANY_ID.encode())
        has_generation = not isinstance(body, JoinGroupRequest)
        before = before[: -5 if has_generation else -1]  # the id's length takes one byte

        def frame(generation: int, member_id: str) -> bytes:
            number, name = generation.to_bytes(4) if has_generation else b"", member_id.encode()
            data = b"".join((before, number, UVARINT[len(name) + 1], name, after))
            return len(data).to_bytes(4) + data

        return frame

    def _join(self) -> JoinGroupRequest:
        return JoinGroupRequest(
            group_id=self.group,
            session_timeout_ms=30_000,
            rebalance_timeout_ms=30_000,
            member_id=ANY_ID,
            protocol_type="consumer",
            protocols=[JoinGroupRequestProtocol("range", SUBSCRIPTION)],
        )

    def _sync(self, members: list[JoinGroupResponseMember]) -> SyncGroupRequest:
        """Only the leader's request has `members`."""
        return SyncGroupRequest(
            group_id=self.group,
            member_id=ANY_ID,
            protocol_type="consumer",
            protocol_name="range",
            assignments=[SyncGroupRequestAssignment(m.member_id, ASSIGNMENT) for m in members],
        )


def settled(address: str, group: str, group_count: int, member_count: int) -> float:
    """Like `settle`, after a warm-up with one member."""
    settle(address, f"{group}-before", 1, 1)
    return settle(address, group, group_count, member_count)


def settle(address: str, group: str, group_count: int, member_count: int) -> float:
    """The time for all members of all groups to reach the same generation, in ms."""
    names = [f"{group}-{number}" for number in range(group_count)]
    members = [Member(address, name) for name in names for _ in range(member_count)]
    for name in names:
        await_coordinator(members[0].line, name)
    by_number = {member.line.sock.fileno(): member for member in members}
    with select.epoll() as poller:
        for number, member in by_number.items():
            member.line.sock.settimeout(None)  # a timeout doubles the system calls
            poller.register(number, select.EPOLLIN)
        started = time.perf_counter()
        for member in members:
            member.start()
        while not are_settled(members, member_count):
            ready = poller.poll(TIMEOUT_S)
            if not ready:
                raise TimeoutError(f"no response within {TIMEOUT_S} s")
            for number, _ in ready:
                by_number[number].receive()
        return 1000 * (time.perf_counter() - started)


def are_settled(members: list[Member], member_count: int) -> bool:
    """Whether each group shares a generation. The members of a group are adjacent in the list."""
    return all(
        0 < members[index].generation == members[index - index % member_count].generation
        for index in reversed(range(len(members)))  # the last members usually settle last
    )


def commits(address: str, group: str, count: int) -> float:
    """Offset commits per second, with one offset per request."""
    partition = OffsetCommitRequestPartition(partition_index=0, committed_offset=1)
    wanted = OffsetCommitRequestTopic(name=TOPIC, partitions=[partition])
    body = OffsetCommitRequest(group_id=group, topics=[wanted])
    with ExitStack() as stack:
        lines = [stack.enter_context(Line(address)) for _ in range(IN_FLIGHT)]
        await_coordinator(lines[0], group)
        response, response_bytes = lines[0].ask(body, 8)
        require(response.body.topics[0].partitions[0].error_code, ErrorCode.NONE)
        index = abs(java_hash(group)) % OFFSETS_PARTITIONS
        before = lines[0].end_offset(OFFSETS_TOPIC, index)
        frame, started = lines[0].frame(body, 8), time.perf_counter()
        exchange([line.sock for line in lines], frame, response_bytes, IN_FLIGHT, count)
        taken_s = time.perf_counter() - started
        stored = lines[0].end_offset(OFFSETS_TOPIC, index) - before
    if stored < count:
        raise RuntimeError(f"{count} commits were sent, but only {stored} were stored")
    return count / taken_s


def await_coordinator(line: Line, group: str) -> None:
    """Wait until the broker is ready to coordinate this group."""
    while True:
        response, _ = line.ask(FindCoordinatorRequest(key=group), 3)
        beat = HeartbeatRequest(group_id=group, generation_id=0, member_id="")
        if response.body.error_code == ErrorCode.NONE:
            ready, _ = line.ask(beat, 4)
            if ready.body.error_code == ErrorCode.UNKNOWN_MEMBER_ID:
                return
        time.sleep(0.01)


def require(code: int, expected: ErrorCode) -> None:
    if code != expected:
        raise RuntimeError(f"the broker returned {ErrorCode.of(code).name}")
