"""DescribeLogDirs: list the partitions in this broker's directory, and the free space.

Versions: 1 to 5. KIPs: KIP-113, KIP-784, KIP-827 (the volume's size).
"""

from __future__ import annotations

from minikafka.engine.replica.manager import ReplicaManager
from minikafka.engine.replica.partition import Partition
from minikafka.files import Files
from minikafka.node import Request
from minikafka.wire.errors import ErrorCode
from minikafka.wire.messages.describe_log_dirs import (
    DescribeLogDirsPartition,
    DescribeLogDirsRequest,
    DescribeLogDirsResponse,
    DescribeLogDirsResult,
    DescribeLogDirsTopic,
)


def handle(
    files: Files, replicas: ReplicaManager, now: int, request: Request
) -> DescribeLogDirsResponse:
    body: DescribeLogDirsRequest = request.body
    topics: dict[str, DescribeLogDirsTopic] = {}
    for partition in requested_partitions(replicas, body):
        topic = topics.setdefault(partition.topic, DescribeLogDirsTopic(partition.topic))
        topic.partitions.append(DescribeLogDirsPartition(partition.index, partition.log.size_bytes))
    try:
        total_bytes, usable_bytes = files.space()
    except OSError:  # the directory is gone: report that, and keep running
        gone = DescribeLogDirsResult(ErrorCode.UNKNOWN_SERVER_ERROR, files.root)
        return DescribeLogDirsResponse(results=[gone])
    return DescribeLogDirsResponse(
        results=[
            DescribeLogDirsResult(
                log_dir=files.root,
                topics=[*topics.values()],
                total_bytes=total_bytes,
                usable_bytes=usable_bytes,
            )
        ]
    )


def requested_partitions(replicas: ReplicaManager, body: DescribeLogDirsRequest) -> list[Partition]:
    """The requested partitions that this broker has. A null topic list means all."""
    if body.topics is None:
        return list(replicas)
    requested = dict.fromkeys(
        (each.topic, index) for each in body.topics for index in each.partitions
    )
    found = [replicas.find(topic, index) for topic, index in requested]
    return [partition for partition in found if partition is not None]
