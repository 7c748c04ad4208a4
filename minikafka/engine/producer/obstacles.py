"""Explains why a producer's batches wait, for the pictures and for `sim.records()`."""

from __future__ import annotations

from typing import TYPE_CHECKING

from minikafka.engine.producer.accumulator import PartitionQueue
from minikafka.node import NEVER

if TYPE_CHECKING:
    from minikafka.engine.producer.sender import SenderNode


def report_obstacles(sender: SenderNode, now: int) -> None:
    """Tell the trace what would keep each partition's next batch from leaving."""
    for (topic, index), queue in sender.accumulator.busy.items():
        if queue.backlog and (obstacle := _obstacle(sender, now, queue)) != queue.obstacle:
            queue.obstacle = obstacle
            sender.add_report("batches_wait", topic=topic, partition=index, obstacle=obstacle)


def _obstacle(sender: SenderNode, now: int, queue: PartitionQueue) -> str:
    """Unlike `leader_of` and `ready`, this only looks, and asks for nothing."""
    needs_id = sender.producer is None and sender.config.enable_idempotence
    if not (needs_id or queue.refused) and now < queue.due_at() < NEVER:
        return "linger"
    topic, index = queue.key
    info = sender.metadata.topics.get(topic)
    partition = info.partitions.get(index) if info else None
    if partition is None or partition.leader not in sender.metadata.brokers:
        return "leader"
    connections = sender.connections.by_address
    connection = connections.get((sender.metadata.brokers[partition.leader], ""))
    if connection is not None and connection.versions is None and connection.attempts:
        return "broker"
    if needs_id:
        return "producer id"
    if connection is None or connection.versions is None:
        return "connection"
    if connection.throttled_until > now:
        return "quota"
    if len(connection.in_flight) >= sender.config.max_in_flight_requests_per_connection:
        return "requests in flight"
    is_blocked = sender.accumulator.head(queue, now, sender.producer) is None
    return "earlier batch" if is_blocked or queue.awaits_other_leader(partition.leader) else ""
