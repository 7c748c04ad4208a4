"""What differs between the files of Linux, macOS and Windows.

                           Linux        macOS          Windows
    read at a position     pread        pread          seek, then read
    write several buffers  pwritev      pwritev        seek, then write them joined
    flush a file           fdatasync    F_FULLFSYNC    fsync
    flush a directory      fsync        F_FULLFSYNC    not possible
    rename an open file    yes          yes            no: close it, and wait for other readers
    lock a directory       two locks    flock          a lock on the first byte of a file

The bytes in the files are the same everywhere, so a data directory can move between systems.
"""

from __future__ import annotations

import errno
import os
import re
import struct
import sys
import time
from collections.abc import Callable, Sequence

IS_WINDOWS = sys.platform == "win32"

BINARY = getattr(os, "O_BINARY", 0)
"""Without this flag, Windows writes every byte 0x0A as 0x0D 0x0A."""

BUSY_SECONDS = 10
"""How long a rename or removal waits on Windows for another thread or program to close the file."""

_DEVICE = re.compile(r"(con|prn|aux|nul|com[0-9]|lpt[0-9])(\..*)?", re.IGNORECASE)
_LONGEST_PLAIN_PATH = 247  # for a directory on Windows


def seek_and_read(number: int, count: int, position: int) -> bytes:
    """Like `os.pread`, for a descriptor that only one thread uses."""
    os.lseek(number, position, os.SEEK_SET)
    return os.read(number, count)


def seek_and_write(
    number: int, pieces: Sequence[bytes | bytearray | memoryview], position: int
) -> int:
    """Like `os.pwritev`, for a descriptor that only one thread uses."""
    os.lseek(number, position, os.SEEK_SET)
    return os.write(number, b"".join(pieces))


read_at = getattr(os, "pread", seek_and_read)
write_at = getattr(os, "pwritev", seek_and_write)


def fsync(number: int) -> None:
    """Flush a file or directory. On macOS, `os.fsync` leaves the data in the drive's cache."""
    if sys.platform == "darwin":
        import fcntl

        try:
            fcntl.fcntl(number, fcntl.F_FULLFSYNC)
            return
        except OSError, AttributeError:  # not every file system has it
            pass
    os.fsync(number)


def fdatasync(number: int) -> None:
    """Flush a file's data, but not its timestamps where the system can leave them out."""
    getattr(os, "fdatasync", fsync)(number)


def flush_directory(path: str) -> None:
    """Flush the names in a directory. Windows cannot, so Kafka skips this step there too."""
    if not IS_WINDOWS:
        number = os.open(path, os.O_RDONLY)
        try:
            fsync(number)
        finally:
            os.close(number)


def when_closed(change: Callable[..., None], *paths: str) -> None:
    """Call `change(*paths)` to rename or remove a file.

    Windows refuses while the file is open, for example in a flush thread or a virus scanner.
    """
    for _ in range(BUSY_SECONDS * 100 if IS_WINDOWS else 0):
        try:
            return change(*paths)
        except PermissionError:
            time.sleep(0.01)
    return change(*paths)


def lock(number: int) -> None:
    """Lock an open file until it is closed. Raises BlockingIOError if it is locked already.

    Java takes a POSIX lock, and earlier releases of minikafka take a `flock`. On Linux the two do
    not exclude each other, so both are needed there.
    """
    if sys.platform == "win32":
        import msvcrt

        try:
            msvcrt.locking(number, msvcrt.LK_NBLCK, 1)
        except OSError:  # PermissionError on Windows, but Wine gives no error number
            raise BlockingIOError(errno.EAGAIN, "another process holds the lock") from None
    else:
        import fcntl  # a browser kernel does not have this module

        fcntl.flock(number, fcntl.LOCK_EX | fcntl.LOCK_NB)
        if sys.platform == "linux":  # unlike `lockf`, this lock belongs to the descriptor
            whole_file = struct.pack("hhqqi4x", fcntl.F_WRLCK, os.SEEK_SET, 0, 0, 0)
            fcntl.fcntl(number, fcntl.F_OFD_SETLK, whole_file)


def is_device(name: str) -> bool:
    """Whether this system takes a file name for a device, as Windows does with `aux.x-0`."""
    return IS_WINDOWS and _DEVICE.fullmatch(name) is not None


def usable(path: str) -> str:
    """An absolute path in a form that the system accepts. Windows needs a prefix on long paths."""
    if not IS_WINDOWS or len(path) <= _LONGEST_PLAIN_PATH or not os.path.splitdrive(path)[0]:
        return path
    path = os.path.normpath(path)
    if path.startswith("\\\\?\\"):
        return path
    return f"\\\\?\\UNC{path[1:]}" if path.startswith("\\\\") else f"\\\\?\\{path}"
