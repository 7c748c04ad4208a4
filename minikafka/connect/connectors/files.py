"""Copies the lines of a file to a topic, and the values in topics to a file.

The source follows its file as `tail -F` does. Its offset is a position in bytes, with a checksum of
the file's beginning. If that beginning changes or the file shrinks, it is another file, and the
source starts at 0. A last line is sent only when it has its line break.

Differs: Kafka's file source counts characters but skips bytes, so it sends parts of lines again
after a restart. Kafka's connectors use standard input or output if `file` is not set.
"""

from __future__ import annotations

import os
from collections.abc import Sequence, Set
from typing import Any, BinaryIO
from zlib import crc32

from minikafka.config import Config, ConfigError, at_least, int_, string
from minikafka.connect.connector import Record, RetriableError, Sink, Source
from minikafka.connect.converters import json_text
from minikafka.connect.schema import DataError, Schema

HEAD_BYTES = 256
MAX_LINE_BYTES = 8 << 20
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
    _file: BinaryIO | None = None

    async def start(self) -> None:
        self._partition = {"filename": self.config.file}
        offset = self.context.offset(self._partition) or {}
        self._position, self._checksum = int(offset.get("position", 0)), offset.get("head")
        await self.app.blocking(self._open)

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
        self._file = path.open("rb")

    def _read(self) -> list[Record]:
        assert self._file is not None
        file, path = self._file, self.context.path(self.config.file)
        stat = os.fstat(file.fileno())
        # A writer may still append to a renamed file, until it begins to write to the new one.
        now = path.stat() if path.exists() else stat
        is_rotated = not os.path.samestat(stat, now) and now.st_size > 0
        file.seek(0, os.SEEK_END)  # discards what is buffered
        file.seek(0)
        head = file.read(HEAD_BYTES)
        is_same = self._checksum in (None, crc32(head[: self._position]))
        if stat.st_size < self._position or not is_same:
            self._position, self._checksum = 0, None
        file.seek(start := self._position)
        records: list[Record] = []
        while len(records) < self.config.batch_size and self._position < start + MAX_LINE_BYTES:
            line = file.readline(MAX_LINE_BYTES)
            if not line.endswith(b"\n") and len(line) == MAX_LINE_BYTES and not records:
                raise DataError(f"the line at byte {start} has more than {MAX_LINE_BYTES} bytes")
            if not line.endswith(b"\n") and not (line and is_rotated and not records):
                break
            if self._position < HEAD_BYTES:
                head = (head[: self._position] + line)[:HEAD_BYTES]
            records.append(self._record(line, head))
        if is_rotated and not records:
            file.close()
            self._position, self._checksum = 0, None
            self._open()
        return records

    def _record(self, line: bytes, head: bytes) -> Record:
        encoding = "utf-8" if self._position else "utf-8-sig"
        self._position += len(line)
        self._checksum = crc32(head[: self._position])
        offset = {"position": self._position, "head": self._checksum}
        record = Record(None, None, source_partition=self._partition, source_offset=offset)
        try:
            text = line.removesuffix(b"\n").removesuffix(b"\r").decode(encoding)
        except UnicodeDecodeError:
            self.context.reject(record, DataError("the line is not UTF-8"))
            return record
        return record._replace(topic=self.config.topic, value=text, value_schema=LINE)


class FileSink(Sink):
    """Appends one line for each value. Values other than strings and bytes become JSON."""

    Config = FileConfig
    aliases = ("org.apache.kafka.connect.file.FileStreamSinkConnector",)
    max_tasks = 1
    _file: BinaryIO | None = None

    async def start(self) -> None:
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
        await self.app.blocking(self._append, b"".join(_line(each.value) for each in records))

    def _append(self, data: bytes) -> None:
        assert self._file is not None
        self._file.write(data)
        self._file.flush()

    async def flush(self) -> None:
        assert self._file is not None
        await self.app.blocking(os.fsync, self._file.fileno())


def _line(value: object) -> bytes:
    if not isinstance(value, str | bytes):
        value = json_text(value)
    return (value.encode(errors="backslashreplace") if isinstance(value, str) else value) + b"\n"
