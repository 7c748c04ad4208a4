"""The simulator's implementation of `Files`: an in-memory disk that can lose unflushed data.

Written data stays in the operating system's cache until it is flushed (fsync). When the machine
crashes, the cache is lost:

      append "abc"   flush   append "def"   truncate 2          crash()
      abc            abc|    abc|def        ab|                 abc
                        ^ everything up to here survives

`crash()` reverts every file to its last flush, which undoes later appends and truncations. Real
disks are less tidy: with `torn`, a random part of the unflushed data survives, so a file may end in
the middle of a batch. `rot` flips one byte, as an ageing disk does.

Not done: losing directory changes in a crash. Creating, renaming and removing a file are durable
immediately (as on a journaling file system after the directory was synced).
"""

from __future__ import annotations

import errno
import os
from random import Random

from minikafka.runtime.hardware import Hardware


class _Content:
    """A file's bytes, and the state needed to revert to its last flush."""

    __slots__ = ("data", "flushed_bytes", "undo")

    def __init__(self) -> None:
        self.data = bytearray()
        self.flushed_bytes = 0  # invariant: flushed_bytes <= len(data)
        self.undo: list[tuple[int, bytes]] = []  # flushed bytes truncated after the flush

    def forget(self, keep_bytes: int) -> None:
        """Revert to the last flush, keeping `keep_bytes` of the data appended since."""
        if self.undo:
            keep_bytes = 0
        del self.data[self.flushed_bytes + keep_bytes :]
        for position, old in reversed(self.undo):
            self.data[position : position + len(old)] = old
        self.undo.clear()
        self.flushed_bytes = len(self.data)


class MemoryFile:
    """An open file in `MemoryFiles`."""

    __slots__ = ("_content", "_disk", "path")

    def __init__(self, disk: MemoryFiles, path: str, content: _Content) -> None:
        self._disk = disk
        self._content = content
        self.path = path

    @property
    def size_bytes(self) -> int:
        return len(self._content.data)

    def append(self, data: bytes | bytearray | memoryview) -> None:
        self._content.data += data
        self._disk.busy_us += len(data) / self._disk.hardware.write_bytes_per_us

    def read(self, position: int, count: int) -> bytes:
        with memoryview(self._content.data) as data:
            return bytes(data[position : position + count])

    slice = read
    """Memory has no `sendfile`, so a fetch gets a copy of the current bytes."""

    def truncate(self, size: int) -> None:
        content = self._content
        self._remember(size, len(content.data))
        del content.data[size:]
        content.flushed_bytes = min(content.flushed_bytes, size)

    def flush(self) -> None:
        content, hardware = self._content, self._disk.hardware
        unflushed = len(content.data) - content.flushed_bytes
        self._disk.busy_us += hardware.flush_us + unflushed / hardware.flush_bytes_per_us
        content.flushed_bytes = len(content.data)
        content.undo.clear()

    def close(self) -> None:
        """Do nothing: a file in memory has no descriptor."""

    def _remember(self, start: int, end: int) -> None:
        end = min(end, self._content.flushed_bytes)
        if start < end:
            self._content.undo.append((start, bytes(self._content.data[start:end])))


class MemoryFiles:
    """A directory tree in memory. The module docstring describes the effect of a crash.

    `busy_us` accumulates disk time according to the hardware model. After each turn, the simulator
    keeps the node busy for that long and resets it.
    """

    def __init__(self, hardware: Hardware | None = None) -> None:
        self.root = "/memory"
        self.hardware = hardware or Hardware()
        self.busy_us = 0.0
        self._crashes = 0
        self._files: dict[str, _Content] = {}
        self._directories: set[str] = {""}

    def copy(self) -> MemoryFiles:
        """A copy of this disk, with all data flushed."""
        other = MemoryFiles(self.hardware)
        other._directories = set(self._directories)
        for path, content in self._files.items():
            other.replace(path, bytes(content.data))
        return other

    # --- Files -----------------------------------------------------------------
    @property
    def boot_id(self) -> str:
        return f"boot {self._crashes}"

    def space(self) -> tuple[int, int]:
        return -1, -1

    def open(self, path: str) -> MemoryFile:
        if path not in self._files:
            self._require_directory(path)
            self._files[path] = _Content()
        return MemoryFile(self, path, self._files[path])

    def exists(self, path: str) -> bool:
        return path in self._files or path in self._directories

    def list(self, path: str = "") -> list[str]:
        if path not in self._directories:
            raise FileNotFoundError(path)
        prefix = path + "/" if path else ""
        found = {
            name[len(prefix) :].split("/", 1)[0]
            for name in [*self._files, *self._directories]
            if name.startswith(prefix) and name != path
        }
        return sorted(found - {""})

    def make_directory(self, path: str) -> None:
        parts = path.split("/")
        self._directories.update("/".join(parts[: i + 1]) for i in range(len(parts)))

    def rename(self, old: str, new: str) -> None:
        if old in self._files:
            self._require_directory(new)
            self._files[new] = self._files.pop(old)
            return
        if old not in self._directories:
            raise FileNotFoundError(old)
        if new in self._directories and self.list(new):
            raise OSError(errno.ENOTEMPTY, os.strerror(errno.ENOTEMPTY), new)
        inside = old + "/"
        self._directories = {
            new + name[len(old) :] if name == old or name.startswith(inside) else name
            for name in self._directories
        }
        self._files = {
            new + name[len(old) :] if name.startswith(inside) else name: content
            for name, content in self._files.items()
        }

    def remove(self, path: str) -> None:
        if not self.exists(path):
            raise FileNotFoundError(path)
        inside = path + "/"
        self._files = {
            name: content
            for name, content in self._files.items()
            if name != path and not name.startswith(inside)
        }
        self._directories = {
            name for name in self._directories if name != path and not name.startswith(inside)
        }

    def read(self, path: str) -> bytes:
        if path not in self._files:
            raise FileNotFoundError(path)
        return bytes(self._files[path].data)

    def replace(self, path: str, data: bytes, *, flush: bool = True) -> None:
        self._require_directory(path)
        content = _Content()
        content.data += data
        self._files[path] = content
        if flush:
            MemoryFile(self, path, content).flush()

    def write_out(self) -> None:
        """Do nothing: appends are visible immediately. Real files write buffered appends here."""

    # --- faults ----------------------------------------------------------------
    def crash(self, torn: Random | None = None) -> None:
        """Discard unflushed data; with `torn`, keep a random part of each unflushed tail."""
        self._crashes += 1
        for path in sorted(self._files):
            content = self._files[path]
            unflushed = len(content.data) - content.flushed_bytes
            content.forget(torn.randint(0, unflushed) if torn and unflushed > 0 else 0)

    def rot(self, path: str, position: int) -> None:
        """Invert one byte in a file, whether or not it was flushed."""
        self._files[path].data[position] ^= 0xFF

    def _require_directory(self, path: str) -> None:
        directory = path.rpartition("/")[0]
        if directory not in self._directories:
            raise FileNotFoundError(directory)
