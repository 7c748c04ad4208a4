"""Any broker accepts requests that only the controller can handle, and forwards them (KIP-590).

      client ── CreateTopics ─► broker 2 ── Envelope(the whole request) ─► controller
             ◄───────────────           ◄── Envelope(the whole response)

Clients need not know which node is the controller. The envelope names the client's principal and
host, and the controller checks their permissions. It believes only a sender with CLUSTER_ACTION.

If the controller fails or the connection breaks, the broker sends the request again. The first
attempt may have taken effect, and then the second gets an error such as TOPIC_ALREADY_EXISTS. So
the broker notes beforehand which parts of the request have something to change. If such a part
gets that error from a repeated attempt, and the metadata now shows the change, it has succeeded.
Requests for configs, quotas and features can be repeated without an error.

Differs: if the controller fails during an admin request, the broker repeats the request. Kafka then
passes on an error such as TOPIC_ALREADY_EXISTS, although the first attempt made the change.
minikafka reports success, so two clients that ask for the same change may both succeed.
"""

from __future__ import annotations

from collections.abc import Iterator
from ipaddress import ip_address
from typing import TYPE_CHECKING, Any

from minikafka.engine.broker.access import refusal
from minikafka.engine.broker.api_table import APIS
from minikafka.engine.broker.needs import TOPIC
from minikafka.engine.broker.settings.described import described_configs
from minikafka.engine.metadata.image import MetadataImage
from minikafka.engine.raft.voters import Voter, VoterSet
from minikafka.engine.security.acls import Operation
from minikafka.node import Channel, Request, Response
from minikafka.wire import messages
from minikafka.wire.connection import (
    SIZE_BYTES,
    ClientConnection,
    decode_request,
    encode_response,
)
from minikafka.wire.errors import ErrorCode, KafkaError, MalformedFrame
from minikafka.wire.messages.envelope import EnvelopeRequest, EnvelopeResponse
from minikafka.wire.schema import Message, Struct, decode, encode
from minikafka.wire.types import boolean, string

if TYPE_CHECKING:
    from minikafka.engine.broker.member import Member

PRINCIPAL_VERSION = b"\0\0"
IPV6_BYTES = 16

ALREADY_DONE = {
    "CreateTopics": [ErrorCode.TOPIC_ALREADY_EXISTS],
    "DeleteTopics": [ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, ErrorCode.UNKNOWN_TOPIC_ID],
    "CreatePartitions": [ErrorCode.INVALID_PARTITIONS],
    "ElectLeaders": [ErrorCode.ELECTION_NOT_NEEDED],
    "AlterPartitionReassignments": [ErrorCode.NO_REASSIGNMENT_IN_PROGRESS],
    "UnregisterBroker": [ErrorCode.BROKER_ID_NOT_REGISTERED],
    "AddRaftVoter": [ErrorCode.DUPLICATE_VOTER],
    "RemoveRaftVoter": [ErrorCode.VOTER_NOT_FOUND],
}
"""The errors that a request gets if it has succeeded before."""
DEPOSED = (ErrorCode.NOT_CONTROLLER, ErrorCode.NOT_LEADER_OR_FOLLOWER)
KEY_FIELDS = ("name", "topic", "topic_id", "partition_id", "partition_index")

Key = tuple[Any, ...]
"""A part of a request: a topic, a topic and a partition, or () for the whole request."""


class Principal(Message, versions="0", flexible="0+"):
    """Kafka's DefaultPrincipalData."""

    type: str = string()
    name: str = string()
    token_authenticated: bool = boolean()


class Forwarded:
    """A client's request on its way to the controller and back."""

    def __init__(self, request: Request, member: Member) -> None:
        self.request = request
        self.member = member
        self.is_in_doubt = False  # whether an attempt without a result may have taken effect
        self._changes: dict[Key, Any] = {}
        if request.body.NAME in ALREADY_DONE:
            self._changes = _changes(request.body, member.latest_image(), member.quorum.voters)

    def envelope(self) -> EnvelopeRequest:
        """The next attempt."""
        self._connection = ClientConnection(self.request.channel)
        frame = b"".join(self._connection.send(self.request))  # type: ignore[arg-type]  # in memory
        kind, _, name = self.request.channel.principal.partition(":")
        principal: list[Any] = encode(Principal(kind, name), 0)
        return EnvelopeRequest(
            request_data=frame[SIZE_BYTES:],
            request_principal=b"".join([PRINCIPAL_VERSION, *principal]),
            client_host_address=_pack_host(self.request.channel.host),
        )

    def response(self, envelope: EnvelopeResponse) -> Message | None:
        """The response for the client; None if the request has to be sent again."""
        if envelope.error_code == ErrorCode.CLUSTER_AUTHORIZATION_FAILED:
            why = "the controller refuses this broker, which needs CLUSTER_ACTION on the cluster"
            return refusal(self.request, KafkaError(ErrorCode.UNKNOWN_SERVER_ERROR, why))
        if envelope.error_code or envelope.response_data is None:
            return None
        response: Message = self._connection.decode_response(envelope.response_data).body
        if is_from_deposed(response):
            return None
        if self.is_in_doubt and self._changes:
            body, image = self.request.body, self.member.latest_image()
            outstanding = _changes(body, image, self.member.quorum.voters)
            for key, result in _results(response):
                if key in self._changes and result.error_code in ALREADY_DONE[body.NAME]:
                    if key in outstanding:
                        return None  # this node's metadata is behind the controller's
                    self._maybe_succeed(key, result, image)
        return response

    def _maybe_succeed(self, key: Key, result: Any, image: MetadataImage) -> None:
        """Remove the error from a result, unless the change is not the requested one."""
        change = self._changes[key]
        match self.request.body.NAME:
            case "CreateTopics":
                topic, configs = image.topics[change.name], image.topic_configs(change.name)
                count, factor = len(topic.partitions), len(topic.partitions[0].replicas)
                if (
                    (len(change.assignments) or change.num_partitions) not in (-1, count)
                    or change.replication_factor not in (-1, factor)
                    or {config.name: config.value for config in change.configs} != configs
                ):
                    return
                result.topic_id = topic.topic_id
                result.num_partitions, result.replication_factor = count, factor
                if self.member.access.allows(
                    self.request, Operation.DESCRIBE_CONFIGS, TOPIC, change.name
                ):
                    result.configs = described_configs(self.member.layers, *configs.items())
            case "DeleteTopics":
                result.name, result.topic_id = change.name, change.topic_id
            case "AlterPartitionReassignments":
                found = image.topics.get(key[0])
                original = {*change.replicas} - {*change.adding_replicas}
                current = found.partitions.get(key[1]) if found else None
                if current is None or {*current.replicas} != original:
                    return  # the move was completed, not cancelled
        result.error_code = ErrorCode.NONE
        if hasattr(result, "error_message"):
            result.error_message = None


def is_from_deposed(response: Message | None) -> bool:
    """Whether the controller was deposed before it knew the outcome."""
    return any(result.error_code in DEPOSED for _, result in _results(response))


def _results(part: Any, key: Key = ()) -> Iterator[tuple[Key, Any]]:
    """The parts of a response that have an error code."""
    names = [getattr(part, name, None) for name in KEY_FIELDS]
    key += tuple(name for name in names if name is not None)[:1]
    if hasattr(part, "error_code"):
        yield key, part
        if key:
            return
    for field in part.FIELDS:
        if isinstance(values := getattr(part, field.name), list):
            for value in values:
                if isinstance(value, Struct):
                    yield from _results(value, key)


def _changes(body: Message, image: MetadataImage, voters: VoterSet) -> dict[Key, Any]:
    """The parts of a request that would change this metadata, with what `_maybe_succeed` needs."""
    topics = image.topics

    def partitions(keys: Iterator[Key]) -> Iterator[tuple[Key, Any]]:
        for name, index in keys:
            if name in topics and index in topics[name].partitions:
                yield (name, index), topics[name].partitions[index]

    match body:
        case messages.create_topics.CreateTopicsRequest() if not body.validate_only:
            return {(topic.name,): topic for topic in body.topics if topic.name not in topics}
        case messages.delete_topics.DeleteTopicsRequest():
            keys = [*body.topic_names, *(topic.name or topic.topic_id for topic in body.topics)]
            found = (
                (key, topics.get(key) if isinstance(key, str) else image.topics_by_id.get(key))
                for key in keys
            )
            return {(key,): topic for key, topic in found if topic is not None}
        case messages.create_partitions.CreatePartitionsRequest() if not body.validate_only:
            known = (topic for topic in body.topics if topic.name in topics)
            return {(e.name,): e for e in known if len(topics[e.name].partitions) < e.count}
        case messages.elect_leaders.ElectLeadersRequest():
            listed = body.topic_partitions or ()
            return {
                key: partition
                for key, partition in partitions((t.topic, i) for t in listed for i in t.partitions)
                if (
                    partition.leader < 0
                    if body.election_type
                    else partition.leader != partition.replicas[0]
                )
            }
        case messages.alter_partition_reassignments.AlterPartitionReassignmentsRequest():
            moved = (
                (t.name, partition.partition_index)
                for t in body.topics
                for partition in t.partitions
            )
            return {
                key: partition for key, partition in partitions(moved) if partition.is_reassigning
            }
        case messages.unregister_broker.UnregisterBrokerRequest() if (
            body.broker_id in image.brokers
        ):
            return {(): body}
        case messages.add_raft_voter.AddRaftVoterRequest() if body.voter_id not in voters.by_id:
            return {(): body}
        case messages.remove_raft_voter.RemoveRaftVoterRequest() if voters.includes(
            Voter(body.voter_id, body.voter_directory_id)
        ):
            return {(): body}
    return {}


def unwrap(outer: Request) -> Request:
    """The request in an envelope. Raises MalformedFrame, also if its API is never forwarded.

    It gets its own channel, which identifies its response, and has the client's principal and host.
    Raises KafkaError if these cannot be read.
    """
    served = {key: api.versions for key, api in APIS.items() if api.is_forwarded}
    body: EnvelopeRequest = outer.body
    channel = Channel(f"{_unpack_host(body.client_host_address)}:0", "envelope")
    request = decode_request(channel, body.request_data, served)
    try:
        principal = decode(Principal, 0, body.request_principal or b"", len(PRINCIPAL_VERSION))
    except MalformedFrame:
        raise KafkaError(ErrorCode.PRINCIPAL_DESERIALIZATION_FAILURE) from None
    channel.principal = f"{principal.type}:{principal.name}"
    return request


def _pack_host(host: str) -> bytes:
    """An IP address has 4 or 16 bytes. A simulated client has a name, which is made longer."""
    try:
        return ip_address(host).packed
    except ValueError:
        return host.encode().ljust(IPV6_BYTES + 1)


def _unpack_host(packed: bytes) -> str:
    try:
        return str(ip_address(bytes(packed)))
    except ValueError:
        return bytes(packed).decode(errors="replace").rstrip()


def wrap(inner: Request, body: Message | None) -> EnvelopeResponse:
    """Put the response to an unwrapped request into an envelope."""
    response = Response(inner.channel, body, inner.version, inner.correlation_id)
    frame = b"".join(encode_response(response))  # type: ignore[arg-type]  # all in memory
    return EnvelopeResponse(response_data=frame[SIZE_BYTES:])
