"""The interface between a node and its disk.

      a node  ──►  Files  ◄── RealFiles    (engine/disk/files.py: a real directory)
                          ◄── MemoryFiles  (simulator/disk.py: loses unflushed data in a crash)

A `File` supports appends, truncation and random reads, which keeps the crash semantics simple:
everything up to the last `flush` survives, and any part of the rest may survive.

Paths are relative to the data directory and separated by "/".
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Protocol

from minikafka.wire.types import Buffer, Sendable


class File(Protocol):
    """One file that is appended to, truncated and read. Positions and sizes are in bytes.

    Invariant: `size_bytes` counts all appended bytes, even if they are not yet written out.
    """

    path: str

    @property
    def size_bytes(self) -> int: ...

    def append(self, data: Buffer) -> None:
        """Append `data`. Its memory must stay unchanged until the next `write_out`."""
        ...

    def read(self, position: int, count: int) -> bytes:
        """Read up to `count` bytes at `position`, including queued appends."""
        ...

    def slice(self, position: int, count: int) -> bytes | Sendable:
        """Like `read`, but for sending: a real file may return only the location of the bytes."""
        ...

    def truncate(self, size: int) -> None:
        """Truncate the file to `size` bytes, if it is longer."""
        ...

    def flush(self) -> None:
        """Block until everything appended so far would survive a machine crash (fsync)."""
        ...

    def flush_later(self) -> Callable[[], bool]:
        """Start a flush. The returned function says whether it is done."""
        ...

    def close(self) -> None:
        """Write queued appends and close the file. Does not flush."""
        ...


class Files(Protocol):
    """A data directory. Missing files raise FileNotFoundError, as `os` does."""

    root: str
    """The directory's path, for use in messages."""

    @property
    def boot_id(self) -> str:
        """Changes on every reboot; "" if unknown. If it is unchanged, no write can
        have been lost, flushed or not.
        """
        ...

    def space(self) -> tuple[int, int]:
        """The volume's total and available space in bytes; -1 if unknown."""
        ...

    def open(self, path: str) -> File:
        """The file at `path`, created empty if it does not exist."""
        ...

    def exists(self, path: str) -> bool: ...

    def list(self, path: str = "") -> list[str]:
        """The names in a directory, sorted to keep the order deterministic."""
        ...

    def make_directory(self, path: str) -> None:
        """Create a directory and its parents, unless they exist.

        The directory becomes durable as soon as any of its contents do.
        """
        ...

    def rename(self, old: str, new: str) -> None:
        """Move a file or a directory atomically, replacing any file at `new`.

        Raises OSError if `new` is a non-empty directory.
        """
        ...

    def remove(self, path: str) -> None:
        """Remove a file, or a directory and its contents."""
        ...

    def read(self, path: str) -> bytes:
        """The entire contents of a (small) file."""
        ...

    def replace(self, path: str, data: bytes, *, flush: bool = True) -> None:
        """Replace the contents of `path` atomically: a crash leaves the old or the new data.

        Without `flush` this is fast, but a power loss may leave the file damaged.
        """
        ...

    def write_out(self) -> None:
        """Hand everything appended so far, in all files, to the operating system."""
        ...
