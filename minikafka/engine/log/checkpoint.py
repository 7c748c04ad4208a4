"""Reads, checks and writes the small text files in a data directory.

    meta.properties                    which cluster and node this directory belongs to
    .kafka_cleanshutdown               exists only after a clean shutdown
    recovery-point-offset-checkpoint   how far each log is known to be flushed
    log-start-offset-checkpoint        where each log begins, if not at its first segment
    replication-offset-checkpoint      the high watermarks
    cleaner-offset-checkpoint          how far each log is compacted
    txnindex-checksum-checkpoint       the checksum of each transaction index (transactions.py)
    <topic>-<partition>/
        leader-epoch-checkpoint        which leader epoch began at which offset
        segment-gap-checkpoint         where compaction has left gaps between segments (gaps.py)
        partition.metadata             the topic's id

The checkpoints share one format: a version, the number of entries, and the entries.

    0
    2
    orders 0 1200
    orders 1 987

A file is replaced atomically (write a copy, flush, rename), so a crash leaves the old or the new
file. Damage is therefore rare, and it loses no records. If a file is missing:

    recovery points     all segments are checked after a crash
    log start offsets   records hidden by DeleteRecords reappear, if their segments exist
    cleaner offsets     all segments count as dirty
    index checksums     all transaction indexes are rebuilt from the batches
    segment gaps        all gaps in a compacted log count as the cleaner's work
    clean shutdown      the logs are checked as after a crash
    leader epochs       they are read from the batches
    topic id            the log gets the id of the topic with the same name

A damaged file is reported with a `file_damaged` event and then treated as missing. Only
meta.properties is required (broker/storage/identity.py refuses to start without it). See Kafka's
CheckpointFile, PartitionMetadataFile and CleanShutdownFileHandler.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Iterable, Mapping
from itertools import pairwise

from minikafka.files import Files
from minikafka.wire.types import ZERO_UUID, is_uuid, uuid_text

CLEAN_SHUTDOWN = ".kafka_cleanshutdown"
META_PROPERTIES = "meta.properties"
RECOVERY_POINTS = "recovery-point-offset-checkpoint"
LOG_START_OFFSETS = "log-start-offset-checkpoint"
HIGH_WATERMARKS = "replication-offset-checkpoint"
CLEANER_OFFSETS = "cleaner-offset-checkpoint"
TXN_CHECKSUMS = "txnindex-checksum-checkpoint"
LEADER_EPOCHS = "leader-epoch-checkpoint"
SEGMENT_GAPS = "segment-gap-checkpoint"
PARTITION_METADATA = "partition.metadata"

VERSION = 0

TopicPartition = tuple[str, int]

Emit = Callable[..., None] | None
"""`Node.emit`, which receives the log's events; None if they are not needed."""


def read_checked[T](
    files: Files, path: str, parse: Callable[[bytes], T], emit: Emit = None
) -> T | None:
    """Parse a file. Returns None if it is missing. If `parse` raises ValueError, reports the damage
    and returns None.
    """
    if not files.exists(path):
        return None
    try:
        return parse(files.read(path))
    except ValueError as error:
        if emit is not None:
            emit("file_damaged", file=path, reason=str(error))
        return None


def write_lines(files: Files, path: str, lines: Iterable[str], *, flush: bool = True) -> None:
    """Replace the checkpoint at `path` with these entries."""
    entries = list(lines)
    text = "\n".join([str(VERSION), str(len(entries)), *entries]) + "\n"
    files.replace(path, text.encode(), flush=flush)


def _entries(data: bytes, word_count: int) -> list[list[str]]:
    """Split each checkpoint entry into fields. Raises ValueError if the format is wrong."""
    version, count, *lines = [*data.decode().splitlines(), "", ""]
    entries = [line.split() for line in lines[:-2]]
    if version != str(VERSION):
        raise ValueError(f"expected version {VERSION}, found {version or 'none'}")
    if count != str(len(entries)):
        raise ValueError(f"found {len(entries)} entries, but the header has {count or 'no count'}")
    if not data.endswith(b"\n"):  # `1 13` may have been cut to `1 1`
        raise ValueError("the last line is incomplete")
    for words in entries:
        if len(words) != word_count:
            raise ValueError(f"expected {word_count} fields per entry, found {len(words)}")
    return entries


def _number(text: str) -> int:
    if not (text.isascii() and text.isdecimal()):  # int() also accepts "-5" and "1_0"
        raise ValueError(f"{text!r} is not a number")
    if len(text) > 18:  # it might not fit into 64 bits
        raise ValueError(f"{text} is too large")
    return int(text)


def write_offsets(
    files: Files, path: str, offsets: Mapping[TopicPartition, int], *, flush: bool = True
) -> None:
    """Replace an offset checkpoint: `topic partition offset` on each line."""
    lines = (f"{topic} {partition} {offset}" for (topic, partition), offset in offsets.items())
    write_lines(files, path, lines, flush=flush)


def read_offsets(files: Files, path: str, emit: Emit = None) -> dict[TopicPartition, int]:
    """An offset checkpoint; empty when it is missing or damaged, which is always safe."""
    return read_checked(files, path, _offsets, emit) or {}


def has_offsets(files: Files, path: str) -> bool:
    """Whether an offset checkpoint exists and is not damaged."""
    return read_checked(files, path, _offsets) is not None


def _offsets(data: bytes) -> dict[TopicPartition, int]:
    entries = _entries(data, 3)
    return {(topic, _number(index)): _number(offset) for topic, index, offset in entries}


Checksums = dict[TopicPartition, dict[int, int]]
"""The CRC of each transaction index that has entries, by its segment's base offset."""


def write_checksums(files: Files, checksums: Checksums) -> None:
    """Replace the checksums: `topic partition base_offset crc` on each line."""
    lines = (
        f"{topic} {partition} {base_offset} {crc}"
        for (topic, partition), of_log in checksums.items()
        for base_offset, crc in of_log.items()
    )
    write_lines(files, TXN_CHECKSUMS, lines)


def read_checksums(files: Files, emit: Emit = None) -> Checksums | None:
    """The checksums; None when their file is missing or damaged."""
    return read_checked(files, TXN_CHECKSUMS, _checksums, emit)


def _checksums(data: bytes) -> Checksums:
    checksums: Checksums = {}
    for topic, index, base_offset, crc in _entries(data, 4):
        checksums.setdefault((topic, _number(index)), {})[_number(base_offset)] = _number(crc)
    return checksums


def read_gaps(files: Files, path: str, emit: Emit = None) -> dict[int, int] | None:
    """The end of each gap by its start; None when the file is missing or damaged."""
    return read_checked(files, path, _gaps, emit)


def _gaps(data: bytes) -> dict[int, int]:
    return {_number(start): _number(end) for start, end in _entries(data, 2)}


def write_epochs(
    files: Files, path: str, epochs: Iterable[tuple[int, int]], *, flush: bool = True
) -> None:
    """Replace a leader epoch checkpoint: `epoch start_offset` on each line, in ascending order."""
    write_lines(files, path, (f"{epoch} {offset}" for epoch, offset in epochs), flush=flush)


def read_epochs(files: Files, path: str, emit: Emit = None) -> list[tuple[int, int]] | None:
    """A leader epoch checkpoint; None when it is missing, damaged, or out of order."""
    return read_checked(files, path, _epochs, emit)


def _epochs(data: bytes) -> list[tuple[int, int]]:
    entries = [(_number(epoch), _number(offset)) for epoch, offset in _entries(data, 2)]
    for entry, following in pairwise(entries):
        if entry[0] >= following[0] or entry[1] >= following[1]:
            raise ValueError(f"epoch and offset {following} cannot follow {entry}")
    if not data.endswith(b"\n"):  # it is not flushed, so a power loss may have truncated it
        raise ValueError("the last line is incomplete")
    return entries


def write_topic_id(files: Files, path: str, topic_id: str, *, flush: bool = True) -> None:
    """Write partition.metadata. `topic_id` is in Kafka's text form: 22 base64 characters."""
    files.replace(path, f"version: {VERSION}\ntopic_id: {topic_id}".encode(), flush=flush)


def read_topic_id(files: Files, path: str, emit: Emit = None) -> str | None:
    """The topic id in partition.metadata; None when it is missing or damaged.

    An invalid UUID counts as damage. If it were treated as another topic's id, the log would be set
    aside, and the partition would be empty. A log without an id gets the id of the topic with the
    same name. That is safe, because deleting a topic renames its directories. (Kafka marks the
    whole data directory as failed.) Damage that produces a different valid id cannot be detected,
    so that log is set aside as a stray.
    """
    return read_checked(files, path, _topic_id, emit)


def _topic_id(data: bytes) -> str:
    properties = _split(data, ": ")
    version, topic_id = properties.get("version"), properties.get("topic_id", "")
    if version != str(VERSION):
        raise ValueError(f"expected version {VERSION}, found {version or 'none'}")
    if not is_uuid(topic_id) or topic_id == uuid_text(ZERO_UUID):
        raise ValueError(f"topic_id {topic_id or 'none'} is not a valid id")
    return topic_id


def write_clean_shutdown(files: Files, broker_epoch: int = -1) -> None:
    """Write the clean-shutdown file with the broker epoch (KIP-966). This is the last write."""
    mark = {"version": VERSION, "brokerEpoch": broker_epoch}
    files.replace(CLEAN_SHUTDOWN, json.dumps(mark, separators=(",", ":")).encode())


def take_clean_shutdown(files: Files, emit: Emit = None) -> bool:
    """Whether the last shutdown was clean. Removes the file, so that a later crash is detected.

    A damaged file counts as missing: a check takes time, but skipping it could lose records.
    """
    mark = read_checked(files, CLEAN_SHUTDOWN, _mark, emit)
    if files.exists(CLEAN_SHUTDOWN):
        files.remove(CLEAN_SHUTDOWN)
    return mark is not None


def clean_shutdown_epoch(files: Files) -> int:
    """The broker epoch in the clean-shutdown file, or -1. Only Apache Kafka stores one there."""
    epoch = (read_checked(files, CLEAN_SHUTDOWN, _mark, None) or {}).get("brokerEpoch")
    return epoch if isinstance(epoch, int) else -1


def _mark(data: bytes) -> dict[str, int]:
    mark = json.loads(data.decode())
    if not isinstance(mark, dict) or mark.get("version") != VERSION:
        raise ValueError(f"not a version {VERSION} clean shutdown marker")
    return mark


def write_meta_properties(files: Files, properties: Mapping[str, str]) -> None:
    """Replace meta.properties: `cluster.id`, `node.id`, `directory.id`, `version=1`."""
    lines = [f"{key}={value}\n" for key, value in properties.items()]
    files.replace(META_PROPERTIES, "".join(["#\n", *lines]).encode())


def read_meta_properties(files: Files) -> dict[str, str] | None:
    """The contents of meta.properties; None for a directory that was never formatted."""
    if not files.exists(META_PROPERTIES):
        return None
    return _split(files.read(META_PROPERTIES).replace(b"\\", b""), "=")  # Java writes = as \=


def _split(data: bytes, separator: str) -> dict[str, str]:
    lines = data.decode(errors="replace").splitlines()
    pairs = (line.partition(separator) for line in lines if not line.startswith("#"))
    return {key.strip(): value.strip() for key, found, value in pairs if found}
