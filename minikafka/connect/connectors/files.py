"""Copies the lines of a file to a topic, and the values in topics to a file.

The source follows its file as `tail -F` does. Its offset is a position in bytes, with a checksum of
everything before it. If those bytes have changed, it is another file, and the source starts at 0.
A task checks all of them when it starts, and then only the first and the latest ones:

    | head | checked earlier                  | recent | not yet read
                                              ▲ mark   ▲ position

A line ends with LF, CR LF or CR. A last line is sent only when it has its line break. A line that
is not UTF-8, or too long for a record, is a bad record. UTF-16's byte order mark fails the task.

If a file is replaced by one that begins with all the lines that were read, as after an editor has
appended some, the source continues after them. If the old file still exists under another name,
such as an editor's backup, a running task takes that for a rotation. A running task notices a
change inside a file only in its first 256 bytes and the latest 64 KiB.

If a file is rotated while the task is not running, its unread lines are not sent.

Differs: Kafka's file source counts characters but skips bytes, so it sends parts of lines again
after a restart. Kafka's connectors use standard input or output if `file` is not set.
Differs: The file source leaves out a byte order mark, and a line that is not UTF-8 is a bad record.
Kafka sends the mark, and replaces such bytes. It also holds back a last line that ends with CR.
Differs: The file sink writes a struct, a list, bytes or a time as JSON or unchanged. Kafka's writes
Java's text for them.
"""

from __future__ import annotations

import os
from codecs import BOM_UTF8, BOM_UTF16_BE, BOM_UTF16_LE
from collections.abc import Mapping, Sequence, Set
from typing import Any, BinaryIO
from zlib import crc32

from minikafka.connect.connector import Record, RetriableError, Sink, Source
from minikafka.connect.converters import as_text
from minikafka.connect.originals import log, notes
from minikafka.connect.schema import DataError, Schema
from minikafka.engine.config import Config, ConfigError, at_least, int_, string

HEAD_BYTES = 256
RECENT_BYTES = 64 << 10
READ_BYTES = 256 << 10
MAX_LINE_BYTES = 8 << 20
LINE_ENDS = b"\n", b"\r"
LINE = Schema("string", optional=False)


class FileConfig(Config, kind="file connector"):
    file: str = string("", "The file. It must be within the worker's allowed.paths.")

    @classmethod
    def settle(cls, values: dict[str, Any], explicit: Set[str]) -> None:
        for name in ("file", "topic"):
            if values.get(name) == "":
                raise ConfigError(f"{name} must be set")


class FileSourceConfig(FileConfig, kind="file source"):
    topic: str = string("", "The topic for the lines.")
    batch_size: int = int_(2_000, "The most lines that one poll reads.", at_least(1))


class FileSource(Source):
    Config = FileSourceConfig
    aliases = ("org.apache.kafka.connect.file.FileStreamSourceConnector",)
    stamps_records = True
    _file: BinaryIO | None = None

    async def start(self) -> None:
        self._partition, self._note = {"filename": self.config.file}, notes()
        self._rewind()
        await self.app.blocking(self._open)
        await self.app.blocking(self._resume, self.context.offset(self._partition) or {})

    async def stop(self) -> None:
        if self._file is not None:
            self._file.close()

    async def poll(self) -> Sequence[Record]:
        if not (records := await self.app.blocking(self._read)):
            await self.app.sleep(100)
        return records

    def _open(self) -> None:
        path = self.context.path(self.config.file)
        if not path.exists():
            raise RetriableError(f"{self.config.file} does not exist")
        if not path.is_file():
            raise ConfigError(f"{self.config.file} is not a regular file")
        self._file = path.open("rb", buffering=0)  # a buffer would hide changes

    def _rewind(self) -> None:
        self._position = self._checksum = 0
        self._head = b""  # the first bytes before the position
        self._mark = 0, 0  # an earlier position, and its checksum
        self._is_skipping = False  # the position is within a line that is too long

    def _resume(self, offset: Mapping[str, Any]) -> None:
        """Kafka's offsets have only a position, and those of earlier releases also a head."""
        file, position = self._file, int(offset.get("position", 0))
        assert file is not None
        head, checksum = _bytes(file, 0, min(position, HEAD_BYTES)), _crc(file, 0, 0, position)
        found = {"head": crc32(head), "crc": checksum}
        is_whole = position > 0 and _bytes(file, position - 1, 1) in LINE_ENDS
        if is_whole and all(offset.get(k, v) == v for k, v in found.items()):
            self._position, self._checksum, self._head = position, checksum, head
        elif position > 0:
            log.warning("%s does not fit its offset, and is read from its start", self.config.file)

    def _is_unchanged(self, file: BinaryIO) -> bool:
        """Whether the first and the recent bytes are those that were read. It moves the mark."""
        start = max(self._mark[0], self._position - RECENT_BYTES)
        self._mark = start, _crc(file, *self._mark, start)
        is_same = _crc(file, *self._mark, self._position) == self._checksum
        return is_same and _bytes(file, 0, len(self._head)) == self._head

    def _read(self) -> list[Record]:
        assert self._file is not None
        file, path = self._file, self.context.path(self.config.file)
        stat = os.fstat(file.fileno())
        # A writer may still append to a renamed file, until it begins to write to the new one.
        now = path.stat() if path.exists() else stat
        is_rotated = not os.path.samestat(stat, now) and now.st_size > 0
        if not self._is_unchanged(file):
            self._rewind()
        if _bytes(file, 0, 2) in (BOM_UTF16_LE, BOM_UTF16_BE):
            raise ConfigError(f"{self.config.file} is UTF-16, but only UTF-8 can be read")
        data = _bytes(file, self._position, READ_BYTES)
        if len(data) == READ_BYTES and not any(end in data for end in LINE_ENDS):
            data = _bytes(file, self._position, MAX_LINE_BYTES)
        if data[:1] == b"\n" and self._position and _bytes(file, self._position - 1, 1) == b"\r":
            return [self._advance(b"\n")]  # its line has been sent with the CR
        lines = data.splitlines(keepends=True)[: self.config.batch_size]
        if whole := [line for line in lines if line.endswith(LINE_ENDS)]:
            return list(map(self._line, whole))
        if len(data) == MAX_LINE_BYTES:
            return [self._skip(data)]
        return self._switch(data, is_deleted=stat.st_nlink == 0) if is_rotated else []

    def _switch(self, rest: bytes, is_deleted: bool) -> list[Record]:
        """Go on with the new file. `rest` is the old one's last line, which has no line break."""
        old = self._file
        self._open()
        assert old is not None and self._file is not None
        old.close()
        checksum = crc32(rest, self._checksum)
        if is_deleted and _crc(self._file, 0, 0, self._position + len(rest)) == checksum:
            return []  # an editor has saved the same lines, and perhaps more
        records = [self._line(rest)] if rest else []
        self._rewind()
        return records

    def _advance(self, data: bytes) -> Record:
        """Move past these bytes. The record only moves the offset."""
        if self._position < HEAD_BYTES:
            self._head += data[: HEAD_BYTES - self._position]
        self._position += len(data)
        self._checksum = crc32(data, self._checksum)
        offset = {"position": self._position, "head": crc32(self._head), "crc": self._checksum}
        return Record(None, None, source_partition=self._partition, source_offset=offset)

    def _skip(self, part: bytes) -> Record:
        """Move past a part of a long line. The stored offset stays at the line's start."""
        text = f"the line at byte {self._position} has {MAX_LINE_BYTES} bytes or more"
        record = self._advance(part)._replace(source_offset=None)
        if not self._is_skipping:
            self.context.reject(record, DataError(text))
        self._is_skipping = True
        return record

    def _line(self, line: bytes) -> Record:
        has_mark = not self._position and line.startswith(BOM_UTF8)
        record = self._advance(line)
        if self._is_skipping:
            self._is_skipping = False
            return record
        if has_mark:
            self._note("FileStreamSource leaves out the byte order mark")
        try:
            text = line.rstrip(b"\r\n").decode("utf-8-sig" if has_mark else "utf-8")
        except UnicodeDecodeError:
            self.context.reject(record, DataError("the line is not UTF-8"))
            return record
        return record._replace(topic=self.config.topic, value=text, value_schema=LINE)


def _bytes(file: BinaryIO, start: int, count: int) -> bytes:
    file.seek(start)
    return file.read(max(0, count))


def _crc(file: BinaryIO, start: int, checksum: int, end: int) -> int:
    """Extend the checksum of the bytes before `start` up to `end`, or to the file's end."""
    while start < end and (data := _bytes(file, start, min(end - start, READ_BYTES))):
        start, checksum = start + len(data), crc32(data, checksum)
    return checksum


class FileSink(Sink):
    """Appends one line for each value. Structs and lists become JSON."""

    Config = FileConfig
    aliases = ("org.apache.kafka.connect.file.FileStreamSinkConnector",)
    max_tasks = 1
    _file: BinaryIO | None = None

    async def start(self) -> None:
        self._note = notes()
        await self.app.blocking(self._open)

    def _open(self) -> None:
        path = self.context.path(self.config.file)
        if path.exists() and not path.is_file():
            raise ConfigError(f"{self.config.file} is not a regular file")
        self._file = file = path.open("a+b")
        file.seek(max(0, file.tell() - 1))
        if file.read(1) not in (b"", b"\n"):  # a crash has cut the last line
            self._append(b"\n")

    async def stop(self) -> None:
        if self._file is not None:
            self._file.close()

    async def put(self, records: Sequence[Record]) -> None:
        await self.app.blocking(self._append, b"".join(map(self._line, records)))

    def _line(self, record: Record) -> bytes:
        if isinstance(record.value, bytes):
            self._note("FileStreamSink writes bytes unchanged, not their address in Java's memory")
            return record.value + b"\n"
        return as_text(record.value, self._note).encode(errors="backslashreplace") + b"\n"

    def _append(self, data: bytes) -> None:
        assert self._file is not None
        self._file.write(data)
        self._file.flush()

    async def flush(self) -> None:
        assert self._file is not None
        await self.app.blocking(os.fsync, self._file.fileno())
