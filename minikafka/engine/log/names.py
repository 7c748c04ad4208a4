"""The names of the broker's files and directories. The broker leaves all others unchanged.

    data directory/
      orders-0/                                 a partition, if it holds a log's files
          00000000000000004200.log              exactly 20 digits, so that names sort like numbers
          00000000000000004200.index
          00000000000000004200.timeindex
          00000000000000004200.snapshot
          00000000000000004200.unflushed        empty: a segment that ends here is being flushed
          00000000000000004100.log.deleted      removed after a delay, or at the next start
          leader-epoch-checkpoint.tmp           half written: removed at the next start
          5.log   notes.tmp   book.index        not the broker's
      orders-0.4f1a…-delete/                    32 hex digits: removed like a .deleted file
      orders-0.77c0…-stray/                     kept until an operator removes it
      backup-2024/                              no log in it: not the broker's
      Copy of orders-0/                         not a valid topic name: not the broker's
      please-delete/                            not the broker's

The broker selects files for removal by name, and removal cannot be undone, so each rule matches
exactly the names that minikafka or Kafka writes. Kafka is less strict: it treats `5.log` as a
segment and removes any `x.deleted`. It also refuses to start if a directory is not named like a
partition. See LogFileUtils, LocalLog and UnifiedLog.
"""

from __future__ import annotations

import re
from itertools import count

from minikafka.engine.disk.files import RealFiles
from minikafka.engine.disk.system import is_device
from minikafka.engine.log.checkpoint import (
    LEADER_EPOCHS,
    PARTITION_METADATA,
    SEGMENT_GAPS,
    TopicPartition,
)
from minikafka.files import Files
from minikafka.record.crc import crc32c

LOG_SUFFIX = ".log"
INDEX_SUFFIX = ".index"
TIME_INDEX_SUFFIX = ".timeindex"
TXN_INDEX_SUFFIX = ".txnindex"
SNAPSHOT_SUFFIX = ".snapshot"
UNFLUSHED_SUFFIX = ".unflushed"
CLEANED_SUFFIX = ".cleaned"
SWAP_SUFFIX = ".swap"
DELETED_SUFFIX = ".deleted"
"""The files of a deleted segment have this suffix until they are removed."""

DELETED_DIRECTORY_SUFFIX = "-delete"
STRAY_SUFFIX = "-stray"

LONGEST_NAME = 255  # the limit in most file systems; a topic name may have 249 characters

_AT_OFFSET = re.compile(r"([0-9]{20})(\.(?:log|index|timeindex|txnindex|snapshot|unflushed))")
_LEFTOVER = re.compile(
    rf"{_AT_OFFSET.pattern}\.(deleted|cleaned)"
    rf"|({LEADER_EPOCHS}|{PARTITION_METADATA}|{SEGMENT_GAPS})\.tmp"
    r"|[0-9]{20}\.(index|timeindex|txnindex)\.swap"
)
_DIRECTORY = re.compile(r"([a-zA-Z0-9._-]+)-(0|[1-9][0-9]*)")  # t-01 is not t-1
_DELETED_DIRECTORY = re.compile(rf"{_DIRECTORY.pattern}\.[0-9a-f]{{32}}-delete")


def file_name(base_offset: int) -> str:
    """The file name for an offset, without suffix. It has 20 digits, so names sort numerically."""
    return f"{base_offset:020d}"


def offset_of(name: str, suffix: str) -> int | None:
    """The offset that a file with this suffix is named after; None for any other name."""
    found = _AT_OFFSET.fullmatch(name)
    if found is None or found[2] != suffix:
        return None
    offset = int(found[1])
    return offset if offset < 1 << 63 else None


def is_leftover(name: str) -> bool:
    """Whether this file was left behind by an interrupted write or deletion."""
    return _LEFTOVER.fullmatch(name) is not None


def parse_partition(name: str) -> TopicPartition | None:
    """Parse a directory name into topic and partition. Returns None for any other name."""
    found = _DIRECTORY.fullmatch(name)
    return (found[1], int(found[2])) if found is not None else None


def holds_log(files: Files, name: str) -> bool:
    """Whether this is a directory that contains any log files."""
    checkpoints = (LEADER_EPOCHS, PARTITION_METADATA)
    entries = _list_directory(files, name) or []
    return any(_AT_OFFSET.fullmatch(each) or each in checkpoints for each in entries)


def ignores_case(files: Files) -> bool:
    """Whether `orders-0` and `Orders-0` are one directory, as on most Macs and on Windows."""
    return files.exists("META.properties")  # every data directory has meta.properties


def is_reserved(files: Files, name: str) -> bool:
    """Whether the system refuses this name for a directory."""
    return isinstance(files, RealFiles) and is_device(name)


def is_deleted(files: Files, name: str) -> bool:
    """Whether this is a deleted partition's directory (`LocalLog`)."""
    return (
        _DELETED_DIRECTORY.fullmatch(name) is not None and _list_directory(files, name) is not None
    )


def _list_directory(files: Files, name: str) -> list[str] | None:
    """The names in a directory; None if `name` is not a directory."""
    try:
        return files.list(name)
    except NotADirectoryError, FileNotFoundError:
        return None


def aside(files: Files, directory: str, now: int, suffix: str) -> str:
    """A new name that takes a partition's directory out of use: `orders-0.4f1a…<suffix>`.

    The middle part is unique, and the topic is shortened if the name would be too long (Kafka's
    `UnifiedLog.logDeleteDirName`). `now` is in µs.
    """
    topic, _, partition = directory.rpartition("-")
    crc = crc32c(directory.encode())
    for number in count(now):  # one name may be deleted several times within a turn
        ending = f"-{partition}.{crc:08x}{number:024x}{suffix}"
        name = topic[: LONGEST_NAME - len(ending)] + ending
        if not files.exists(name):
            break
    return name
