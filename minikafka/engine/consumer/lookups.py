"""The methods of `Consumer` that only ask the brokers about partitions and offsets."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from minikafka.engine.client.arguments import (
    INT64_MAX,
    OffsetAndMetadata,
    TopicPartition,
    mapping,
    milliseconds,
    topic_name,
    whole_number,
)
from minikafka.engine.client.facade import Facade
from minikafka.engine.client.node import Pending
from minikafka.engine.client.waiting import waits
from minikafka.engine.consumer.commits import Found
from minikafka.engine.consumer.config import ConsumerConfig
from minikafka.engine.consumer.membership import Membership
from minikafka.engine.consumer.node import ConsumerNode
from minikafka.engine.consumer.offsets import OffsetAndTimestamp
from minikafka.node import MS
from minikafka.wire.errors import KafkaError
from minikafka.wire.messages.list_offsets import EARLIEST, LATEST

Partitions = Iterable[tuple[str, int]] | tuple[str, int]

CLOCK_ADVICE = (
    "The simulator's clock begins at 0, on 1 January 1970, so use max(0, …), or let the story "
    "first pass that much time with sim.run."
)


class Lookups(Facade):
    """The base class of `Consumer`. None of these calls needs an assignment, or changes one."""

    config: ConsumerConfig
    _node: ConsumerNode

    def _group(self, call: str) -> Membership:
        """Raises ValueError for a consumer without a group."""
        if self._node.group is None:
            why = f"{call} needs a group: Consumer(…, group_id='my-group')"
            if call == "subscribe":
                why += ". Without one, choose the partitions with assign([('my-topic', 0)])"
            raise ValueError(why)
        return self._node.group

    @waits
    async def committed(
        self, partitions: Partitions, timeout_ms: float | None = None
    ) -> dict[TopicPartition, OffsetAndMetadata | None]:
        """Return the group's committed offset for each partition, or None if it has none."""
        group = self._group("committed")
        chosen = TopicPartition.several(partitions)
        if not chosen:
            return {}
        timeout = self._api_timeout(timeout_ms)
        found: Pending[Found] = Pending()

        def on_result(now: int, result: Found | KafkaError) -> None:
            if isinstance(result, KafkaError):
                found.fail(result)
            else:
                found.succeed(result)

        with self._entered() as now:
            group.committed.look_up(chosen, now + int(timeout * MS), on_result)
        return await self._ask(found)

    def _api_timeout(self, timeout_ms: float | None) -> float:
        return milliseconds(
            self.config.default_api_timeout_ms if timeout_ms is None else timeout_ms
        )

    @waits
    async def partitions_for(
        self, topic: str, timeout_ms: float | None = None
    ) -> list[TopicPartition]:
        """Return all partitions of a topic, as a list that you can pass to `assign`.

        Raises `KafkaError` with the code `UNKNOWN_TOPIC_OR_PARTITION` if the topic does not exist.
        """
        name = topic_name(topic)
        await self._ends([(name, 0)], LATEST, timeout_ms)  # waits until the topic is known
        with self._quietly():
            known = sorted(self._node.metadata.topics[name].partitions)
        return [TopicPartition(name, partition) for partition in known]

    @waits
    async def beginning_offsets(
        self, partitions: Partitions, timeout_ms: float | None = None
    ) -> dict[TopicPartition, int]:
        """Return the log start offset of each partition. The partitions need not be assigned."""
        return await self._ends(partitions, EARLIEST, timeout_ms)

    @waits
    async def end_offsets(
        self, partitions: Partitions, timeout_ms: float | None = None
    ) -> dict[TopicPartition, int]:
        """Return the end offset of each partition, which is one past the last readable record.

        This is the high watermark or, with `isolation.level=read_committed`, the last stable
        offset.
        """
        return await self._ends(partitions, LATEST, timeout_ms)

    @waits
    async def offsets_for_times(
        self, times: Mapping[tuple[str, int], int], timeout_ms: float | None = None
    ) -> dict[TopicPartition, OffsetAndTimestamp | None]:
        """Find the first record at or after a given time in each partition.

        `times` maps partitions to timestamps in milliseconds. The result maps each partition to an
        `OffsetAndTimestamp`, or to None if there is no such record.
        """
        mapping("times", times, "{('my-topic', 0): 1700000000000}")
        chosen = {TopicPartition.of(tp): timestamp for tp, timestamp in times.items()}
        for tp, timestamp in chosen.items():
            if isinstance(timestamp, int) and timestamp < 0 and not self._is_real:
                limits = f"between 0 and {INT64_MAX}, not {timestamp}"
                raise ValueError(f"the time for {tp} must be {limits}. {CLOCK_ADVICE}")
            chosen[tp] = whole_number(f"the time for {tp}", timestamp, INT64_MAX)
        return await self._look_up(chosen, timeout_ms)

    async def _ends(
        self, partitions: Partitions, which: int, timeout_ms: float | None
    ) -> dict[TopicPartition, int]:
        chosen = TopicPartition.several(partitions)
        found = await self._look_up(dict.fromkeys(chosen, which), timeout_ms)
        return {tp: end.offset if end is not None else 0 for tp, end in found.items()}

    async def _look_up(
        self, times: dict[TopicPartition, int], timeout_ms: float | None
    ) -> dict[TopicPartition, OffsetAndTimestamp | None]:
        timeout = self._api_timeout(timeout_ms)
        with self._entered() as now:
            lookup = self._node.positions.look_up(times, now + int(timeout * MS))
        return await self._ask(lookup)
