"""The state machine of `minikafka watch`. Twice a second, it asks:

      one broker, in turn   Metadata                  leaders, replicas and ISRs
      each leader           ListOffsets               high watermarks
      each broker           ListGroups, then DescribeGroups or ConsumerGroupDescribe, OffsetFetch
      each broker           DescribeQuorum            the broker forwards it to the controller
      one broker, in turn   ListPartitionReassignments, which it also forwards

Every five seconds it also asks for `min.insync.replicas` and the log start offsets.

No request waits for another broker's response, and none is retried: the next round asks again. A
broker that has not answered the last round is skipped. An answer that is older than 1.5 s counts as
unknown. A broker that is cut off still serves its old metadata, so the observer prefers brokers
that have just reached the controller.

With ACLs, the picture has the topics and groups that the user may describe. If a broker refuses a
request, the observer warns once, and names the missing right.

Not done: log end offsets, and the voters' roles during an election. Brokers do not tell clients the
latter. Groups whose members are not consumers, such as Connect's, are left out.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Container
from contextlib import suppress
from functools import partial
from typing import NamedTuple

from minikafka.engine import alarms
from minikafka.engine.admin import groups, quorum
from minikafka.engine.client.config import ClientConfig
from minikafka.engine.client.connections import Connection
from minikafka.engine.client.node import ClientNode
from minikafka.engine.metadata.image import TOPIC_RESOURCE
from minikafka.node import MS
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages import describe_quorum, list_offsets
from minikafka.wire.messages.consumer_group_describe import (
    ConsumerGroupDescribeRequest,
    ConsumerGroupDescribeResponse,
)
from minikafka.wire.messages.describe_configs import (
    DescribeConfigsRequest,
    DescribeConfigsResource,
    DescribeConfigsResponse,
)
from minikafka.wire.messages.describe_groups import DescribeGroupsRequest, DescribeGroupsResponse
from minikafka.wire.messages.describe_topic_partitions import (
    Cursor,
    DescribeTopicPartitionsRequest,
    DescribeTopicPartitionsResponse,
    TopicRequest,
)
from minikafka.wire.messages.list_groups import ListGroupsRequest, ListGroupsResponse
from minikafka.wire.messages.list_partition_reassignments import (
    ListPartitionReassignmentsRequest,
    ListPartitionReassignmentsResponse,
)
from minikafka.wire.messages.metadata import MetadataRequest, MetadataResponse
from minikafka.wire.messages.offset_fetch import (
    OffsetFetchRequest,
    OffsetFetchRequestGroup,
    OffsetFetchResponse,
)
from minikafka.wire.schema import Message, RequestFor

Key = tuple[str, int]
"""A topic and a partition index."""

ROUND_US = 500 * MS
RESPONSES_US = 400 * MS
"""A round is reported when all its responses have arrived, or else after this time."""
FRESH_US = 1_500 * MS
SLOW_ROUNDS = 10
STARTING_ROUND_US = 150 * MS
STARTING_ROUNDS = 4
"""The first rounds find the brokers, connect, and find the leaders. They are not reported."""
LANE = "watch"
QUORUM_LANE = "quorum"  # without an active controller, this request waits at the broker
LAST_FETCH_BY_NAME = 9  # OffsetFetch 10 has topic ids
REFUSALS = (
    ErrorCode.CLUSTER_AUTHORIZATION_FAILED,
    ErrorCode.GROUP_AUTHORIZATION_FAILED,
    ErrorCode.TOPIC_AUTHORIZATION_FAILED,
)


class Placement(NamedTuple):
    """What Metadata says about a partition. `leader` is -1 if there is none."""

    leader: int
    epoch: int
    replicas: list[int]
    isr: list[int]


class Answers[K, V]:
    """The latest answer for each key, and when it arrived."""

    def __init__(self) -> None:
        self.latest: dict[K, tuple[int, V]] = {}

    def note(self, now: int, key: K, value: V) -> None:
        self.latest[key] = now, value

    def fresh(self, now: int) -> dict[K, V]:
        return {key: value for key, (at, value) in self.latest.items() if now - at < FRESH_US}

    def keep(self, keys: Container[K]) -> None:
        self.latest = {key: found for key, found in self.latest.items() if key in keys}


class Observer(ClientNode):
    """Collects the answers, and calls `report` with the time after each round."""

    def __init__(self, config: ClientConfig, report: Callable[[int], None]) -> None:
        super().__init__(config)
        self.allow_auto_topic_creation = False
        self.addresses: dict[int, str] = {}  # of every broker that was ever listed
        self.racks: dict[int, str | None] = {}  # likewise
        self.listed: set[int] = set()  # the brokers that are not fenced
        self.partitions: dict[Key, Placement] = {}
        self.partitions_at = -FRESH_US
        self.min_isr: dict[str, int] = {}  # by topic
        self.log_starts: Answers[Key, int] = Answers()
        self.high_watermarks: Answers[Key, int] = Answers()
        self.quorums: Answers[int, describe_quorum.PartitionResult] = (
            Answers()
        )  # by the broker that was asked
        self.listings: Answers[int, list[str] | None] = Answers()  # by broker; None while it loads
        self.groups: Answers[str, groups.ConsumerGroupDescription] = Answers()
        self.commits: Answers[str, dict[Key, int]] = Answers()  # by group
        self.changes: Counter[alarms.Alarm] = Counter()  # seen between two rounds
        self.adding: dict[Key, list[int]] = {}  # the replicas that reassignments are adding
        self._last_adding: dict[Key, list[int]] = {}
        self._eligible: dict[Key, list[int]] = {}  # the ELR of partitions below min.insync.replicas
        self.warn: Callable[[str], None] = lambda text: None
        self._warnings: set[str] = set()
        self.connections.on_refused = self._on_refused
        self._report = report
        self._round = 0
        self._asked: list[Connection] = []  # in this round
        self._ask_at = 0
        self._report_at: int | None = None

    def work(self, now: int) -> None:
        if self._report_at is not None and (now >= self._report_at or not self._is_waiting()):
            self._report_at = None
            self._report(now)
        if now >= self._ask_at:
            is_starting = self._round < STARTING_ROUNDS
            self._ask_at = now + (STARTING_ROUND_US if is_starting else ROUND_US)
            self._report_at = None if is_starting else now + RESPONSES_US
            self._start_round(now)
        self.wake_at(self._report_at or self._ask_at)

    # --- requests ---
    def _start_round(self, now: int) -> None:
        self._round += 1
        if not self.listings.fresh(now):  # at the start, or all known brokers are gone
            self.metadata.request_update()
            if self.metadata.knows_brokers:
                self.addresses |= self.metadata.brokers
        idle = [broker for broker in self.addresses if self._is_idle(now, broker)]
        self._asked = [self.connections.connection(self.addresses[each], LANE) for each in idle]
        reaching = self.quorums.fresh(now)
        sources = [broker for broker in idle if broker in reaching] or idle[:1]
        source = sources[self._round % len(sources)] if sources else None
        if source is not None:
            everything = MetadataRequest(topics=None, allow_auto_topic_creation=False)
            self._ask(now, source, everything, partial(self._on_metadata, source))
        voters = describe_quorum.TopicData(
            quorum.METADATA_TOPIC, [describe_quorum.PartitionData(0)]
        )
        for broker in idle:
            self._ask(now, broker, ListGroupsRequest(), partial(self._on_groups, broker))
            self._ask_offsets(now, broker)
            if self._is_idle(now, broker, QUORUM_LANE):
                body = describe_quorum.DescribeQuorumRequest([voters])
                self._ask(now, broker, body, partial(self._on_quorum, broker), QUORUM_LANE)
                if broker == source:
                    moves = ListPartitionReassignmentsRequest()
                    self._ask(now, broker, moves, self._on_reassignments, QUORUM_LANE)
                    lane = self.connections.connection(self.addresses[broker], QUORUM_LANE)
                    self._asked.append(lane)

    def _is_waiting(self) -> bool:
        return any(connection.in_flight for connection in self._asked)

    def _is_idle(self, now: int, broker: int, lane: str = LANE) -> bool:
        connection = self.connections.ready(now, self.addresses[broker], lane)
        return connection is not None and not connection.in_flight

    def _ask[R: Message](
        self,
        now: int,
        broker: int,
        body: RequestFor[R],
        then: Callable[[int, R], None],
        lane: str = LANE,
    ) -> None:
        """Call `then` with the response. After an error, the answer just stays unknown."""

        def on_response(now: int, response: R | KafkaError) -> None:
            if not isinstance(response, KafkaError):
                then(now, response)

        at_most = LAST_FETCH_BY_NAME if isinstance(body, OffsetFetchRequest) else None
        if connection := self.connections.ready(now, self.addresses[broker], lane):
            self.send(now, connection, body, on_response, at_most)

    def _note_refusal(self, error_code: int, right: str, what: str) -> None:
        """Say once which right is missing."""
        if error_code in REFUSALS:
            self._warn_once(f"this user needs the right {right} to see {what}")

    def _on_refused(self, connection: Connection) -> None:
        """Otherwise, a password that has changed would look like a cluster that is down."""
        if self.addresses and connection.refusal is not None:
            self._warn_once(connection.refusal.message)

    def _warn_once(self, text: str) -> None:
        if text not in self._warnings:
            self._warnings.add(text)
            self.warn(text)

    def _ask_offsets(self, now: int, broker: int) -> None:
        led = [key for key, found in self.partitions.items() if found.leader == broker]
        is_slow_round = self._round % SLOW_ROUNDS == 0
        starts = [key for key in led if is_slow_round or key not in self.log_starts.latest]
        for timestamp, keys, answers in (
            (list_offsets.LATEST, led, self.high_watermarks),
            (list_offsets.EARLIEST, starts, self.log_starts),
        ):
            topics: dict[str, list[list_offsets.ListOffsetsPartition]] = {}
            for topic, index in keys:
                wanted = list_offsets.ListOffsetsPartition(index, timestamp=timestamp)
                topics.setdefault(topic, []).append(wanted)
            if topics:
                listed = [list_offsets.ListOffsetsTopic(*each) for each in topics.items()]
                body = list_offsets.ListOffsetsRequest(replica_id=-1, topics=listed)
                self._ask(now, broker, body, partial(_note_offsets, answers))

    # --- partitions ---
    def _on_metadata(self, broker: int, now: int, response: MetadataResponse) -> None:
        self.addresses |= {each.node_id: f"{each.host}:{each.port}" for each in response.brokers}
        self.racks |= {each.node_id: each.rack for each in response.brokers}
        self.listed = {each.node_id for each in response.brokers}
        before, self.partitions_at = self.partitions, now
        self.partitions = {
            (topic.name or "", each.partition_index): Placement(
                each.leader_id, each.leader_epoch, each.replica_nodes, each.isr_nodes
            )
            for topic in response.topics
            for each in topic.partitions
        }
        self.log_starts.keep(self.partitions)
        self.high_watermarks.keep(self.partitions)
        weak: dict[str, None] = {}
        for key, found in self.partitions.items():
            self._count_change(key, before.get(key, found), found)
            if len(found.isr) < self.min_isr.get(key[0], 0):
                weak[key[0]] = None
        if weak:
            self._ask_eligible(now, broker, [TopicRequest(topic) for topic in weak], None)
        else:
            self._eligible = {}
        self._ask_configs(now, broker, [topic.name or "" for topic in response.topics])

    def _count_change(self, key: Key, old: Placement, new: Placement) -> None:
        if new.isr == old.isr:
            return
        self.changes.update(alarms.isr_changes(old.isr, new.isr, new.leader))
        if new.leader < 0 or not set(old.isr).isdisjoint(new.isr):
            return
        if key in self._eligible:
            self.changes[alarms.UNCLEAN_ELECTIONS] += new.leader not in self._eligible[key]
        else:  # with a larger ISR, the new leader may have joined it between two rounds
            self.changes[alarms.UNCLEAN_ELECTIONS] += len(old.isr) == len(new.isr) == 1

    def _ask_eligible(
        self, now: int, broker: int, topics: list[TopicRequest], cursor: Cursor | None
    ) -> None:
        """A replica in the ELR has all committed records, so its election is clean (KIP-966)."""

        def on_page(now: int, response: DescribeTopicPartitionsResponse) -> None:
            for topic in response.topics:
                for each in topic.partitions:
                    found = self.partitions.get(key := (topic.name or "", each.partition_index))
                    if found and found.epoch == each.leader_epoch:  # an election empties the ELR
                        self._eligible[key] = each.eligible_leader_replicas or []
            if response.next_cursor is not None:
                self._ask_eligible(now, broker, topics, response.next_cursor)

        self._ask(now, broker, DescribeTopicPartitionsRequest(topics, cursor=cursor), on_page)

    def _on_reassignments(self, now: int, response: ListPartitionReassignmentsResponse) -> None:
        """A finished one counts for another round, because the controller is ahead of Metadata."""
        if not response.error_code:
            adding = {
                (topic.name, each.partition_index): each.adding_replicas
                for topic in response.topics
                for each in topic.partitions
            }
            self.adding, self._last_adding = self._last_adding | adding, adding

    def _ask_configs(self, now: int, broker: int, topics: list[str]) -> None:
        def on_configs(now: int, response: DescribeConfigsResponse) -> None:
            for result in response.results:
                self._note_refusal(
                    result.error_code, "describe_configs on topics", alarms.UNDER_MIN_ISR.name
                )
                for config in result.configs:
                    if config.value is not None:
                        self.min_isr[result.resource_name] = int(config.value)

        self.min_isr = {topic: self.min_isr[topic] for topic in topics if topic in self.min_isr}
        is_slow_round = self._round % SLOW_ROUNDS == 0
        if resources := [
            DescribeConfigsResource(TOPIC_RESOURCE, topic, ["min.insync.replicas"])
            for topic in topics
            if is_slow_round or topic not in self.min_isr
        ]:
            self._ask(now, broker, DescribeConfigsRequest(resources), on_configs)

    def _on_quorum(
        self, broker: int, now: int, response: describe_quorum.DescribeQuorumResponse
    ) -> None:
        self._note_refusal(response.error_code, "describe on the cluster", "the controllers")
        for topic in response.topics:
            if not topic.partitions[0].error_code:
                self.quorums.note(now, broker, topic.partitions[0])

    # --- groups ---
    def _on_groups(self, broker: int, now: int, response: ListGroupsResponse) -> None:
        if response.error_code:
            self.listings.note(now, broker, None)
            return
        listed = groups.listed(response)
        self.listings.note(now, broker, [each.group_id for each in listed])
        self._forget_deleted_groups(now)
        if classic := [each.group_id for each in listed if each.type != groups.CONSUMER]:
            then = partial(self._on_described, groups.described_classic)
            self._ask(now, broker, DescribeGroupsRequest(classic), then)
        if others := [each.group_id for each in listed if each.type == groups.CONSUMER]:
            then = partial(self._on_described, groups.described)
            self._ask(now, broker, ConsumerGroupDescribeRequest(others), then)
        if wanted := [OffsetFetchRequestGroup(each.group_id, topics=None) for each in listed]:
            self._ask(now, broker, OffsetFetchRequest(groups=wanted), self._on_commits)

    def _forget_deleted_groups(self, now: int) -> None:
        """A group that nobody lists stays, as unknown, if it may have lost its coordinator."""
        listings = self.listings.fresh(now)
        if any(listings.get(broker) is None for broker in self.listed):
            return
        names = {name for listing in listings.values() for name in listing or ()}
        if gone := self.groups.latest.keys() - names - self.groups.fresh(now).keys():
            leaders = [v.leader for k, v in self.partitions.items() if k[0] == "__consumer_offsets"]
            if -1 not in leaders:
                self.groups.keep(self.groups.latest.keys() - gone)
                self.commits.keep(self.groups.latest)

    def _on_described[Described: (DescribeGroupsResponse, ConsumerGroupDescribeResponse)](
        self,
        read: Callable[[Described], groups.ConsumerGroupDescription | None],
        now: int,
        response: Described,
    ) -> None:
        for each in response.groups:
            self._note_refusal(each.error_code, "describe on groups", "their members and lag")
            with suppress(KafkaError):
                if group := read(type(response)(groups=[each])):
                    self.groups.note(now, group.group_id, group)

    def _on_commits(self, now: int, response: OffsetFetchResponse) -> None:
        for each in response.groups:
            with suppress(KafkaError):
                found = groups.committed(each.group_id, each)
                self.commits.note(now, each.group_id, {tp: at.offset for tp, at in found.items()})


def _note_offsets(
    answers: Answers[Key, int], now: int, response: list_offsets.ListOffsetsResponse
) -> None:
    for topic in response.topics:
        for each in topic.partitions:
            if not each.error_code:
                answers.note(now, (topic.name, each.partition_index), each.offset)
