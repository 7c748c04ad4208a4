"""AlterReplicaLogDirs: move replicas to another directory on this broker. There is only one.

Versions: 1 to 2. KIPs: KIP-113.

Moving a replica to its current directory succeeds. Any other directory is reported as not found.

Not done: multiple log directories, so no replica ever moves.
"""

from __future__ import annotations

from minikafka.engine.replica.manager import ReplicaManager
from minikafka.files import Files
from minikafka.node import Request
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.alter_replica_log_dirs import (
    AlterReplicaLogDirPartitionResult,
    AlterReplicaLogDirsRequest,
    AlterReplicaLogDirsResponse,
    AlterReplicaLogDirTopicResult,
)


def handle(
    files: Files, replicas: ReplicaManager, now: int, request: Request
) -> AlterReplicaLogDirsResponse:
    body: AlterReplicaLogDirsRequest = request.body
    results: dict[str, list[AlterReplicaLogDirPartitionResult]] = {}
    for each in body.dirs:
        for topic in each.topics:
            for index in topic.partitions:
                code = move_error(files, replicas, topic.name, index, each.path)
                results.setdefault(topic.name, []).append(
                    AlterReplicaLogDirPartitionResult(index, code)
                )
    return AlterReplicaLogDirsResponse(
        results=[AlterReplicaLogDirTopicResult(name, codes) for name, codes in results.items()]
    )


def move_error(files: Files, replicas: ReplicaManager, topic: str, index: int, path: str) -> int:
    """The error code for moving one replica to `path`."""
    if path != files.root:
        return ErrorCode.LOG_DIR_NOT_FOUND
    try:
        replicas.partition(topic, index)
    except KafkaError as error:
        return error.code
    return ErrorCode.NONE
