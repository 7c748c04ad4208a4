"""Records where each replicated log ends, so that a broker notices a loss when it restarts.

      log-end-offsets     orders-0 118      a line for each log that has grown in a turn
                          orders-2 40
                          orders-0 119      the last line of a log counts

By default, a killed broker claims that it still has all its records (broker/registration.py). That
claim needs evidence, and the high watermark checkpoint is up to 5 s old. This file covers the rest.
It starts again at each checkpoint. It is never flushed, because nobody trusts a broker after a
power failure.

Differs: a broker notes the end of each replicated log in the file `log-end-offsets`. Kafka needs no
such file, because it assumes that a killed broker may have lost records.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import TYPE_CHECKING

from minikafka.engine.log.names import parse_partition

if TYPE_CHECKING:
    from minikafka.engine.log.checkpoint import TopicPartition
    from minikafka.engine.log.log import Log
    from minikafka.files import File, Files

FILE = "log-end-offsets"


class EndOffsets:
    """The file. A replicated log adds itself to `grown` when it appends."""

    def __init__(self, files: Files) -> None:
        self.files = files
        self.grown: dict[Log, None] = {}
        self._file: File | None = None  # open since the first line after the last `reset`

    @property
    def has_new_lines(self) -> bool:
        return self._file is not None

    def read(self) -> dict[TopicPartition, int]:
        """The end offsets by partition. Damaged lines are skipped."""
        text = self.files.read(FILE).decode(errors="replace") if self.files.exists(FILE) else ""
        ends = dict(line.partition(" ")[::2] for line in text.split("\n")[:-1])
        keys = {name: parse_partition(name) for name in ends}
        return {
            key: int(ends[name]) for name, key in keys.items() if key and ends[name].isdecimal()
        }

    def write(self) -> None:
        """Add the logs that have grown. Their records go first, so the file is never ahead."""
        self.files.write_out()
        self._append(b"".join(_line(log, log.log_end_offset) for log in self.grown))
        self.grown.clear()

    def lower(self, log: Log, offset: int) -> None:
        """Call this before a log is truncated to `offset` or above."""
        self._append(_line(log, offset))
        self.files.write_out()
        self.grown[log] = None

    def _append(self, lines: bytes) -> None:
        if self._file is None:
            self._file = self.files.open(FILE)
        self._file.append(lines)

    def reset(self, uncommitted: Iterable[Log]) -> None:
        """Start again after a checkpoint, with the logs that end above their high watermark."""
        if self._file is not None:
            self._file.close()
            self._file = None
        self.grown.clear()
        if lines := b"".join(_line(log, log.log_end_offset) for log in uncommitted):
            self.files.replace(FILE, lines, flush=False)
        elif self.files.exists(FILE):
            self.files.remove(FILE)


def _line(log: Log, offset: int) -> bytes:
    return f"{log.directory} {offset}\n".encode()
