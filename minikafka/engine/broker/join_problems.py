"""Warns the operator about problems that keep a node from joining its cluster.

      WARN  broker join_problem why="cannot reach controller 3 at kafka-3:9093 (controller.…)"

A node retries automatically, so none of these problems stops it. A problem that lasts less than 3
seconds is not logged, because the other nodes may still be starting. Longer ones are logged once,
and again if they recur.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from minikafka.engine.broker.settings.cluster_file import SERVERS, VOTERS
from minikafka.engine.peers import Answered
from minikafka.node import MS
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.fetch import FetchResponse
from minikafka.wire.schema import Message, RequestFor, Struct

if TYPE_CHECKING:
    from minikafka.engine.broker.member import Member

WARN_AFTER_MS = 3_000
UNREACHABLE = (ErrorCode.BROKER_NOT_AVAILABLE, ErrorCode.REQUEST_TIMED_OUT)
OTHER_ID = "give this node a different id and directory"
NOT_ALLOWED = "denies this node CLUSTER_ACTION; add its principal to super.users on all controllers"


class JoinProblems:
    """Wraps the `Peers` of a member's quorum, and watches the outcome of each request.

    It tracks one problem per subject. A subject is another node's id, or the registration.
    """

    def __init__(self, member: Member) -> None:
        self.member = member
        self._since: dict[int | str, tuple[int, str]] = {}  # when it began (µs), and why
        self._reported: dict[int | str, str] = {}

    def send[R: Message](
        self,
        now: int,
        node_id: int,
        body: RequestFor[R],
        then: Answered[R],
        lane: str,
        timeout_ms: int,
    ) -> None:
        def on_response(now: int, response: R | KafkaError) -> None:
            self._on_response(now, node_id, response)
            then(now, response)

        self.member.quorum_peers.send(now, node_id, body, on_response, lane, timeout_ms)

    def _on_response(self, now: int, node_id: int, response: Struct | KafkaError) -> None:
        why, code = "", getattr(response, "error_code", None)
        if isinstance(response, KafkaError):
            if response.code not in UNREACHABLE:
                return
            setting = VOTERS if self.member.membership.voters else SERVERS
            why = f"cannot reach {self._name(node_id)} ({setting})"
        elif code == ErrorCode.INCONSISTENT_CLUSTER_ID:
            why = f"{self._name(node_id)} is in a different cluster from this node (cluster.id = "
            why += f"{self.member.cluster_id} in meta.properties)"
        elif code == ErrorCode.CLUSTER_AUTHORIZATION_FAILED:
            why = f"{self._name(node_id)} {NOT_ALLOWED}"
        elif type(response) is FetchResponse and self._has_our_id(response):
            own = self.member.static.node_id
            why = f"node.id = {own}: the active controller has this id, too; {OTHER_ID}"
        self._note(now, node_id, why)

    def _name(self, node_id: int) -> str:
        name = f"controller {node_id}" if node_id >= 0 else "a controller"
        return f"{name} at {self.member.controller_address(node_id)}"

    def _has_our_id(self, response: FetchResponse) -> bool:
        """Whether this node is not a voter, but has the same id as the quorum's leader."""
        return not self.member.quorum.is_voter and any(
            partition.current_leader.leader_id == self.member.static.node_id
            for topic in response.responses
            for partition in topic.partitions
        )

    def _has_restarted(self) -> bool:
        """Whether the registered broker with this id has this node's directory or addresses."""
        assert self.member.registration is not None
        own = self.member.registration.request
        known = self.member.image.brokers.get(own.broker_id)
        if known is None:
            return False
        return known.log_dirs == own.log_dirs or known.end_points == own.listeners

    def on_registration(self, now: int, code: int) -> None:
        """Handle the response to this broker's registration or heartbeat."""
        node_id, cluster_id = self.member.static.node_id, self.member.cluster_id
        match code:
            case ErrorCode.NONE:
                why = ""
            case ErrorCode.DUPLICATE_BROKER_REGISTRATION if self._has_restarted():
                other = self.member.broker_address(node_id)
                why = f"node.id = {node_id}: waiting until this broker's earlier process at {other}"
                why += " has been silent for broker.session.timeout.ms; if this wait does not end,"
                why += " that process is still running"
            case ErrorCode.DUPLICATE_BROKER_REGISTRATION:
                other = self.member.broker_address(node_id)
                why = f"node.id = {node_id}: another broker has this id, at {other}; {OTHER_ID}"
            case ErrorCode.STALE_BROKER_EPOCH if self.member.is_replaced:
                other = self.member.broker_address(node_id)
                why = f"node.id = {node_id}: the broker at {other} has replaced this process"
            case ErrorCode.INCONSISTENT_CLUSTER_ID:
                why = f"cluster.id = {cluster_id} in meta.properties: the controllers belong to "
                why += "another cluster; use another directory, or specify different controllers"
            case ErrorCode.CLUSTER_AUTHORIZATION_FAILED:
                why = f"the controller {NOT_ALLOWED}"
            case ErrorCode.INVALID_REGISTRATION:
                why = "directory.id in meta.properties: another broker has this id, so this "
                why += "directory is a copy; use an empty one"
            case _:
                why = f"the controller refused to register this broker: {ErrorCode.of(code).name}"
        self._note(now, "registration", why)

    def _note(self, now: int, subject: int | str, why: str) -> None:
        """Record that a problem persists or, if `why` is "", that it has ended."""
        if not why:
            if subject in self._since:
                del self._since[subject]
                self._reported.pop(subject, None)
            return
        if self.member.is_leaving:  # the others may be stopping too
            return
        since, before = self._since.get(subject, (now, why))
        if why != before:
            since = now
        self._since[subject] = since, why
        if now >= since + WARN_AFTER_MS * MS and self._reported.get(subject) != why:
            self._reported[subject] = why
            self.member.emit("join_problem", why=why)
