"""Tells work that is lost from work that is only late.

An item that is missing has two explanations. Either the programs have passed its record, and will
never see it again. Or they have not come to it yet, because they are down, slow or stuck, or do not
know its partition. What their groups have committed decides between the two. For a program that has
skipped to the end, the offset from which it fetches decides.

`count_work` reads the commits if items are missing 90 s after the last fault and the last item:

- If no record is left to read, or the consumer has skipped to the end, the work is lost.
- If records are left, or the consumer commits nothing, it waits for 320 s in all. While a program
  keeps asking a former leader, it waits for 620 s. Work that is done by then is only late.
- If a member has not discovered a new partition or topic, it waits for up to 620 s for that
  member's next metadata refresh (`metadata.max.age.ms`).
- If a program or a broker is down, a link is cut, or a login fails, the work is unfinished.

Whatever ends the wait, an item is lost if its group's commit has passed its record
(skipped_work.py).
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress
from typing import Any

from minikafka.engine.broker.member import Member
from minikafka.engine.client.arguments import TopicPartition
from minikafka.lab.experiments.findings.traffic import events_of
from minikafka.node import MS
from minikafka.simulator.simulator import Simulator
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.consumer_group_heartbeat import ConsumerGroupHeartbeatRequest
from minikafka.wire.messages.fetch import FetchRequest, FetchResponse
from minikafka.wire.messages.join_group import JoinGroupRequest
from minikafka.wire.messages.list_offsets import LATEST, ListOffsetsRequest, ListOffsetsResponse
from minikafka.wire.messages.metadata import MetadataRequest
from minikafka.wire.messages.offset_commit import OffsetCommitRequest
from minikafka.wire.messages.offset_fetch import OffsetFetchRequest, OffsetFetchResponse
from minikafka.wire.messages.sasl_authenticate import SaslAuthenticateResponse
from minikafka.wire.messages.sasl_handshake import SaslHandshakeResponse
from minikafka.wire.messages.txn_offset_commit import TxnOffsetCommitRequest
from minikafka.wire.topics import partitions_of

STALE_METADATA = (
    "The program kept asking a former leader. aiokafka does so until its metadata is five minutes "
    "old; set metadata_max_age_ms=10_000 on the consumer."
)
SILENT_BROKER = (
    " As on Apache Kafka, a consumer can stay with a paused or isolated broker for five minutes."
)
AUDIT: dict[str, Any] = {
    "client_id": "audit",
    "group_id": None,
    "isolation_level": "read_committed",
    "auto_offset_reset": "earliest",
}
"""The configs of our own consumers, which a sweep does not measure."""
REJOIN_MS = 10_000
"""How long a group may take to act on new metadata."""
RECENT_MS = 30_000
RESTART_MS = 1_000
"""`feed` restarts a program this long after it has ended."""
GROUP_REQUESTS = (
    JoinGroupRequest,
    ConsumerGroupHeartbeatRequest,
    OffsetCommitRequest,
    TxnOffsetCommitRequest,
)


def obstacle(sim: Simulator) -> str:
    """A fault that was never repaired, in a sentence. Empty if there is none."""
    for process in sim.processes.values():
        if process.state not in ("running", "ended") or process.is_stopped:
            return f"The program {process.name} is not running."
    hint = SILENT_BROKER * any(_holds_consumers(sim, host) for host in sim.broker_hosts())
    for host in sim.cluster_hosts():
        if host.is_paused or not host.alive:
            return f"{host.name} is not running.{hint}"
    return f"A link is still cut.{hint}" if sim.network._held else failed_login(sim)


def _holds_consumers(sim: Simulator, broker: Any) -> bool:
    """Whether a broker is paused or cut off from its whole cluster."""
    cuts = sim.network._held
    if not (broker.alive and isinstance(broker.node, Member)):
        return False
    links = [(broker._place, it._place) for it in sim.cluster_hosts() if it is not broker]
    is_isolated = all(link in cuts or link[::-1] in cuts for link in links)
    return bool(links) and (broker.is_paused or is_isolated)


def failed_login(sim: Simulator) -> str:
    """A program whose latest login was refused, in a sentence. Empty if there is none."""
    for name in sim.processes:
        bodies = [getattr(each.what, "body", None) for each in events_of(sim, name, "delivered")]
        logins = [
            it for it in bodies if isinstance(it, SaslHandshakeResponse | SaslAuthenticateResponse)
        ]
        if logins and logins[-1].error_code:
            return (
                f"The SASL login of {name} failed with {ErrorCode(logins[-1].error_code).name}. "
                "Give the story's broker that login, or connect with PLAINTEXT in the test."
            )
    return ""


def has_group(sim: Simulator, program: str) -> bool:
    return program in _programs_that_send(sim, OffsetFetchRequest, *GROUP_REQUESTS)


def skips(sim: Simulator) -> dict[str, str]:
    """A sentence for each program that began to read at the end of a partition with records."""
    sentences = {}
    for name in sim.processes:
        for (topic, index), offset in _starts_at_the_end(sim, name):
            why = "Its group had no commit there" if has_group(sim, name) else "It has no group_id"
            sentences[name] = (
                f"{name} began at offset {offset}, the end of {topic}-{index}. {why}, so "
                'auto_offset_reset="latest" (the default) or seek_to_end has skipped records.'
            )
    return sentences


def _starts_at_the_end(sim: Simulator, program: str) -> Iterator[tuple[tuple[str, int], int]]:
    """Each first position of a client that is the answer to its request for the latest offset."""
    ends: dict[tuple[str, int], int] = {}
    begun, committed = set[tuple[str, int]](), set[tuple[str, int]]()
    asked: dict[tuple[str, int], Any] = {}
    for event in events_of(sim, program, "sent", "delivered", "position", "process_started"):
        body = getattr(event.what, "body", None)
        if event.kind == "process_started":
            ends, begun = {}, set()
        elif isinstance(body, OffsetFetchResponse):
            for group in (body, *body.groups):  # newer versions have several groups
                found = partitions_of(group)
                committed |= {each for each in found if found[each].committed_offset >= 0}
        elif isinstance(body, ListOffsetsRequest):
            asked |= partitions_of(body)
        elif isinstance(body, ListOffsetsResponse):
            found = partitions_of(body)
            ends |= {each: found[each].offset for each in found if asked[each].timestamp == LATEST}
        elif event.kind == "position":
            partition, offset = (event.what["topic"], event.what["partition"]), event.what["offset"]
            if partition not in begun | committed and 0 < offset == ends.get(partition):
                yield partition, offset
            begun.add(partition)


def has_fetched_all(sim: Simulator) -> bool:
    """Whether the programs keep fetching from the end of their partitions."""
    positions = {}
    for name in sorted(_programs_that_send(sim, FetchRequest)):
        for each in events_of(sim, name, "position"):
            positions[each.what["topic"], each.what["partition"]] = each.what["offset"]
        sent = events_of(sim, name, "sent")
        recent = [each.what for each in sent if each.time > sim.now - RECENT_MS * MS]
        if not any(isinstance(getattr(each, "body", None), FetchRequest) for each in recent):
            return False
    with suppress(KafkaError):
        partitions = _partitions(sim, {topic for topic, _ in positions})
        has_more = any(_has_record(sim, each, positions.get(each)) for each in partitions)
        return bool(positions) and not has_more
    return False


def asks_former_leader(sim: Simulator) -> bool:
    """Whether a program has recently tried to read from a broker that does not lead."""
    assert sim.trace is not None
    for event in reversed(sim.trace.of("delivered")):
        if event.time < sim.now - RECENT_MS * MS:
            break
        body = getattr(event.what, "body", None)
        is_for_program = sim.network._place(event.node) in sim.processes
        if is_for_program and isinstance(body, FetchResponse | ListOffsetsResponse):
            codes = [each.error_code for each in partitions_of(body).values()]
            if ErrorCode.NOT_LEADER_OR_FOLLOWER in codes:
                return True
    return False


def undiscovered(sim: Simulator) -> str:
    """A topic that has appeared or grown since a group's member last looked, in a sentence."""
    assert sim.trace is not None
    members: dict[str, set[str]] = {}  # the client ids of each node
    looks: dict[tuple[str, str], tuple[int, Any]] = {}  # when a client asked, and for which topics
    growth: dict[tuple[str, int, str], int] = {}  # when a broker first had that many partitions
    for time, node, kind, _, what in sim.trace:
        body = getattr(what, "body", None) if kind == "sent" else None
        if isinstance(body, JoinGroupRequest | ConsumerGroupHeartbeatRequest):
            members.setdefault(node, set()).add(what.client_id)
        elif isinstance(body, MetadataRequest) and time < sim.now - REJOIN_MS * MS:
            looks[node, what.client_id] = time, body.topics
        elif kind in ("killed", "stopped"):
            members.pop(node, None)
        elif kind in ("topic_created", "partitions_created") and what["topic"][:2] != "__":
            growth.setdefault((what["topic"], what["partitions"], node), time)
    for (node, client_id), (looked, topics) in looks.items():
        for (topic, _, _), grew in growth.items():
            is_wanted = topics is None or any(each.name == topic for each in topics)
            if is_wanted and looked < grew and client_id in members.get(node, ()):
                return (
                    f"{sim.network._place(node)} had not yet discovered the new partitions of "
                    f"{topic}. A consumer looks for them every metadata.max.age.ms."
                )
    return ""


def has_caught_up(sim: Simulator) -> bool:
    """Whether no record is left for the programs to read. False if that cannot be known."""
    assert sim.trace is not None
    have_ended = sim.processes and all(each.state == "ended" for each in sim.processes.values())
    if have_ended and sim.trace.of("process_ended")[-1].time < sim.now - RESTART_MS * MS:
        return True
    readers = _programs_that_send(sim, FetchRequest)
    if readers - _programs_that_send(sim, *GROUP_REQUESTS):
        return False  # no group knows how far such a program has come
    with suppress(KafkaError), sim.admin(client_id="audit") as admin:
        groups = admin.describe_consumer_groups(admin.list_consumer_groups())
        starts: list[tuple[tuple[str, int], int | None]] = []
        for name, group in groups.items():
            committed = admin.list_consumer_group_offsets(name)
            assigned = [each for member in group.members for each in member.assignment]
            # Any partition of these topics may be next. `assign` tells the group nothing.
            known = assigned if group.members else committed
            assigned = _partitions(sim, {topic for topic, _ in known})
            starts += [(each, None) for each in assigned if each not in committed]
            starts += [(each, commit.offset) for each, commit in committed.items()]
        if not starts:  # a consumer that commits nothing may be anywhere
            return not readers
        return not any(_has_record(sim, partition, offset) for partition, offset in starts)
    return False


def _partitions(sim: Simulator, topics: set[str]) -> list[TopicPartition]:
    with sim.consumer(**AUDIT) as reader:
        return [each for topic in sorted(topics) for each in reader.partitions_for(topic)]


def _programs_that_send(sim: Simulator, *requests: type) -> set[str]:
    assert sim.trace is not None
    sent = (it for it in sim.trace.of("sent") if isinstance(getattr(it.what, "body", 0), requests))
    return {sim.network._place(each.node) for each in sent} & sim.processes.keys()


def _has_record(sim: Simulator, partition: tuple[str, int], offset: int | None) -> bool:
    """Reads the partition, because its last offsets may belong to markers or aborted records."""
    with sim.consumer(**AUDIT) as reader:
        reader.assign([partition])
        if offset is not None:
            reader.seek(partition, offset)
        return bool(reader.poll(2_000))
