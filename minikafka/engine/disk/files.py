"""`Files` for a real directory.

Appends are queued. In one turn, a broker may append to a partition for fifty producers. The driver
calls `write_out` once, before it sends the responses, and each file gets one `pwritev`:

      append(a) append(b) append(c)   ─ turn ends ─   write_out() ─►  pwritev(fd, [a, b, c], at)

The queued pieces are views of the receive buffers, so a record is not copied between socket and
file. There is no write buffer, because the page cache serves that purpose.

Fetched records are not copied either. `slice` returns a `FileSlice`, which the driver passes to
`sendfile`. A slice keeps its descriptor open, so a segment may be deleted or replaced while a
response is being sent: Unix keeps a removed file until its last descriptor is closed. Windows
does not, so a slice is a copy there. A small slice of this turn's appends is also a copy, taken
from the queue. That is what a waiting follower or consumer usually gets.

`system.py` holds the system calls that differ between systems.

Not done: several data directories (`log.dirs` with more than one entry).
"""

from __future__ import annotations

import os
from collections import deque
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager
from typing import TYPE_CHECKING

from minikafka.engine.disk import system
from minikafka.engine.disk.system import fdatasync, read_at, write_at
from minikafka.files import File, Files

if TYPE_CHECKING:
    from concurrent.futures import Future, ThreadPoolExecutor

Bytes = bytes | bytearray | memoryview

MAX_PIECES = 1000
"""The maximum number of buffers for one `pwritev`; the kernel's own limit (IOV_MAX) is 1024."""

SMALL_QUEUE_BYTES = 4096
"""Up to this size, copying queued appends is cheaper than reading them back from the file."""

FLUSH_THREADS = 8
METADATA_TOPIC = "__cluster_metadata"


def flush_later(files: Iterable[File]) -> Callable[[], bool]:
    """Start a flush. Returns a function that reports completion or raises the flush's error.

    A full segment may have a gigabyte of unflushed data, which could block the broker for seconds.
    Real files are therefore flushed in a background thread.

    The metadata log has a thread of its own, because every decision in the cluster waits for it.
    """
    running = [file.flush_later() for file in files]
    return lambda: all(is_done() for is_done in running)


@contextmanager
def flush_together(files: Files) -> Iterator[None]:
    """Put off the flushes of real files until the block ends, and then run them in parallel.

    Closing a log flushes seven files. One after another, thousands of logs would take minutes.
    """
    if not isinstance(files, RealFiles):
        yield
        return
    from concurrent.futures import ThreadPoolExecutor

    paths = files.put_off = {}
    try:
        yield
    finally:
        files.put_off = None
    with ThreadPoolExecutor(FLUSH_THREADS) as pool:
        list(pool.map(lambda path: files.flush_path(path, False), paths))
        list(pool.map(files.flush_directory, {os.path.dirname(path) for path in paths}))


def rename_together(files: Files, paths: Sequence[str], suffix: str, old_suffix: str = "") -> None:
    """Rename each `path + old_suffix` to `path + suffix`; see `rename_all`."""
    rename_all(files, [(path + old_suffix, path + suffix) for path in paths])


def rename_all(files: Files, pairs: Sequence[tuple[str, str]]) -> None:
    """Rename each old path to its new path, in order. All are in one directory.

    The directory is flushed only once, because each flush takes milliseconds.
    """
    if isinstance(files, RealFiles):
        for old, new in pairs:
            files.move(old, new)
        files.flush_directory(os.path.dirname(pairs[0][0]))
    else:
        for old, new in pairs:
            files.rename(old, new)


def remove_later(files: Files, path: str) -> None:
    """Remove a closed file or directory that a restart would also remove.

    Removing a gigabyte takes about 80 ms, so real files are removed in a background thread.
    """
    if isinstance(files, RealFiles):
        files.release(path)
        files.in_background(lambda: files.remove_closed(path))
    else:
        files.remove(path)


class Descriptor:
    """An open file descriptor that closes when no file or slice refers to it.

    It is counted in `owner.open_count` while it is open.
    """

    __slots__ = ("number", "owner")

    def __init__(
        self, path: str, flags: int = os.O_RDWR | os.O_CREAT, owner: RealFiles | None = None
    ) -> None:
        self.number = os.open(path, flags | system.BINARY, 0o644)
        self.owner = owner
        if owner is not None:
            owner.open_count += 1

    def __del__(self) -> None:
        # A slice that is still being sent holds a reference, and so keeps the file open.
        if hasattr(self, "number"):
            os.close(self.number)
            if self.owner is not None:
                self.owner.open_count -= 1


class FileSlice:
    """`count` bytes of a file from `position`, to be sent without passing through Python.

    The driver passes `fileno()` and `position` to `os.sendfile`. Other callers use `read()`.
    """

    __slots__ = ("count", "descriptor", "position")

    def __init__(self, descriptor: Descriptor, position: int, count: int) -> None:
        self.descriptor = descriptor
        self.position = position
        self.count = count

    def fileno(self) -> int:
        return self.descriptor.number

    def __len__(self) -> int:
        return self.count

    def read(self) -> bytes:
        """Read the bytes. Returns fewer if the file has been truncated."""
        return read_at(self.descriptor.number, self.count, self.position)

    def __repr__(self) -> str:
        return f"FileSlice({self.position}..{self.position + self.count - 1})"


class RealFile:
    """A file on disk. The descriptor is opened on first use.

    Opening a segment therefore costs one `stat` per file, and `RealFiles` can close the oldest
    descriptors when there are too many.

    Invariant: written_bytes + total length of `queue` == size_bytes.
    """

    __slots__ = ("descriptor", "files", "is_new", "path", "queue", "size_bytes", "written_bytes")

    def __init__(self, files: RealFiles, path: str) -> None:
        self.files = files
        self.path = path
        self.descriptor: Descriptor | None = None
        self.queue: list[Bytes] = []
        self.is_new = False  # a new file's directory entry needs an fsync too
        try:
            self.written_bytes = os.stat(files.full(path)).st_size
        except FileNotFoundError:
            self.is_new = True
            self.written_bytes = 0
            self._opened()
        self.size_bytes = self.written_bytes

    def append(self, data: Bytes) -> None:
        if not self.queue:
            self.files.dirty.append(self)
        self.queue.append(data)
        self.size_bytes += len(data)

    def read(self, position: int, count: int) -> bytes:
        if position + count > self.written_bytes and self.queue:
            self.write_out()
        return read_at(self._opened().number, count, position)

    def slice(self, position: int, count: int) -> bytes | FileSlice:
        in_queue = position - self.written_bytes
        if 0 <= in_queue < self.size_bytes - self.written_bytes <= SMALL_QUEUE_BYTES:
            return b"".join(self.queue)[in_queue : in_queue + count]
        if position + count > self.written_bytes and self.queue:
            self.write_out()
        count = max(0, min(count, self.written_bytes - position))
        opened = self._opened()
        if self.files.open_count > self.files.open_limit or system.IS_WINDOWS:
            # An unsent slice must not keep the file open, so return a copy of the bytes.
            return read_at(opened.number, count, position)
        return FileSlice(opened, position, count)

    def truncate(self, size: int) -> None:
        self.write_out()
        if size < self.size_bytes:
            os.ftruncate(self._opened().number, size)
            self.size_bytes = self.written_bytes = size

    def flush(self) -> None:
        self.write_out()
        if self.files.put_off is not None:
            self.files.put_off[self.path] = None
            return
        fdatasync(self._opened().number)
        if self.is_new:
            self.files.flush_directory(os.path.dirname(self.path))
            self.is_new = False

    def flush_later(self) -> Callable[[], bool]:
        """Flush in another thread. On completion, all data appended so far is durable."""
        self.write_out()
        is_new, self.is_new = self.is_new, False
        is_metadata = self.path.startswith(f"{METADATA_TOPIC}-0/")
        thread = "metadata" if is_metadata and not self.path.endswith(".part") else "disk"
        flush = self.files.in_background(lambda: self.files.flush_path(self.path, is_new), thread)
        return lambda: flush.done() and flush.result() is None

    def close(self) -> None:
        self.write_out()
        self.descriptor = None

    def write_out(self) -> None:
        """Hand the queue to the operating system, however many calls it takes."""
        queue, self.queue = self.queue, []
        while queue:
            number = self._opened().number
            pieces = queue if len(queue) <= MAX_PIECES else queue[:MAX_PIECES]
            try:
                written = write_at(number, pieces, self.written_bytes)
            except OSError as error:
                raise error_with_path(self.files.full(self.path), error) from error
            self.written_bytes += written
            if self.written_bytes == self.size_bytes:
                return
            if written == 0:
                raise OSError(f"{self.path}: a write of {len(queue)} buffers wrote 0 bytes")
            queue = unwritten(queue, written)

    def _opened(self) -> Descriptor:
        descriptor = self.descriptor
        if descriptor is None:
            descriptor = self.descriptor = Descriptor(self.files.full(self.path), owner=self.files)
            self.files.on_opened(self)
        return descriptor


def error_with_path(path: str, error: OSError) -> OSError:
    """Add the file's path to the error, because a failed write does not report it."""
    return OSError(error.errno, error.strerror, path)


def unwritten(queue: list[Bytes], count: int) -> list[Bytes]:
    """The rest of `queue` after a short write of `count` bytes."""
    for index, piece in enumerate(queue):
        if count < len(piece):
            return [memoryview(piece)[count:], *queue[index + 1 :]]
        count -= len(piece)
    return []


class RealFiles:
    """A node's storage in a real directory, which is created if it does not exist.

    This implements the `Files` interface. Pass it as `files` to `Sockets.host`.

    `open_limit` is the maximum number of open file descriptors, since many systems allow a process
    only 256 or 1024. Above the limit, the oldest descriptor is closed, and reopened when its file
    is next used. A `FileSlice` keeps its descriptor open until it is sent, so while the limit is
    exceeded, `RealFile.slice` returns bytes instead.
    """

    def __init__(self, root: str, open_limit: int = 512) -> None:
        self.root = os.path.abspath(root)
        self.dirty: list[RealFile] = []  # files with queued appends
        self.opened: deque[RealFile] = deque()  # files with a descriptor, oldest first
        self.open_limit = open_limit
        self.open_count = 0  # descriptors that files or slices hold
        self.new_directories: set[str] = set()  # their names may not be flushed yet
        self.put_off: dict[str, None] | None = None  # the paths for `flush_together`
        self.lock_descriptor: Descriptor | None = None
        self._background: dict[str, ThreadPoolExecutor] = {}  # by thread name
        os.makedirs(self.root, exist_ok=True)

    @property
    def boot_id(self) -> str:
        """An id that changes with each reboot of the machine. It is "" except on Linux."""
        try:
            with open("/proc/sys/kernel/random/boot_id", encoding="ascii") as file:
                return file.read().strip()
        except OSError:  # not Linux
            return ""

    def space(self) -> tuple[int, int]:
        """Return the volume's total and available space in bytes."""
        import shutil  # the import takes 3 ms

        volume = shutil.disk_usage(self.root)
        return volume.total, volume.free

    def full(self, path: str) -> str:
        """Return the absolute path for `path`, which is relative to `root`."""
        return system.usable(os.path.join(self.root, path) if path else self.root)

    def open(self, path: str) -> RealFile:
        """Open the file at `path`, creating it if it does not exist."""
        return RealFile(self, path)

    def exists(self, path: str) -> bool:
        """Return True if there is a file or directory at `path`, which is relative to `root`."""
        return os.path.exists(self.full(path))

    def list(self, path: str = "") -> list[str]:
        """Return the names in a directory, sorted so that the order is deterministic."""
        return sorted(os.listdir(self.full(path)))

    def make_directory(self, path: str) -> None:
        """Create a directory and its parents, unless they exist."""
        if not self.exists(path):
            self.make_directory(os.path.dirname(path))
            os.mkdir(self.full(path))
            self.new_directories.add(path)

    def rename(self, old: str, new: str) -> None:
        """Move a file or a directory atomically, and flush the directory that now holds it."""
        self.move(old, new)
        self.flush_directory(os.path.dirname(new))

    def move(self, old: str, new: str) -> None:
        """Like `rename`, but without flushing the directory."""
        self.release(old)
        self.release(new)
        system.when_closed(os.replace, self.full(old), self.full(new))

    def release(self, path: str) -> None:
        """On Windows, close the file at `path`, or all files in that directory."""
        if system.IS_WINDOWS:
            for file in list(self.opened):
                if file.path == path or file.path.startswith(f"{path}/"):
                    file.close()

    def remove(self, path: str) -> None:
        """Remove a file, or a directory and its contents."""
        self.release(path)
        self.remove_closed(path)

    def remove_closed(self, path: str) -> None:
        """Like `remove`, for what is already released. Any thread may call this."""
        full = self.full(path)
        if os.path.isdir(full) and not os.path.islink(full):
            for name in os.listdir(full):
                self.remove_closed(f"{path}/{name}")
            os.rmdir(full)
        else:
            system.when_closed(os.unlink, full)

    def read(self, path: str) -> bytes:
        """Return the entire contents of a file. Intended for small files."""
        with open(self.full(path), "rb") as file:
            return file.read()

    def replace(self, path: str, data: bytes, *, flush: bool = True) -> None:
        """Replace the contents of `path` atomically: a crash leaves the old or the new data.

        Without `flush` this is fast, but a power loss may leave the file damaged.
        """
        if self.put_off is not None and self.exists(path) and self.read(path) == data:
            self.put_off[path] = None  # new contents cannot wait, because a crash could lose both
            return
        temporary = path + ".tmp"
        try:
            with open(self.full(temporary), "wb") as file:
                file.write(data)
                if flush:
                    file.flush()
                    system.fsync(file.fileno())
        except OSError as error:
            raise error_with_path(self.full(temporary), error) from error
        if flush:
            self.rename(temporary, path)
        else:
            self.move(temporary, path)

    def write_out(self) -> None:
        """Write the buffered appends of all files to the operating system, without an fsync."""
        dirty, self.dirty = self.dirty, []
        for file in dirty:
            file.write_out()

    def lock(self) -> None:
        """Claim the directory for this process, as Kafka does, by locking the `.lock` file.

        Raises BlockingIOError if another process holds the lock: two brokers must not share a log.
        """
        self.lock_descriptor = Descriptor(self.full(".lock"))
        try:
            system.lock(self.lock_descriptor.number)
        except BlockingIOError as error:
            raise BlockingIOError(error.errno, f"another broker is using {self.root}") from None

    def close(self) -> None:
        """Close all files and release the lock, so that another broker can use the directory."""
        while self._background:
            self._background.popitem()[1].shutdown()
        for file in self.opened:
            file.descriptor = None
        self.lock_descriptor = None

    def in_background(self, work: Callable[[], None], thread: str = "disk") -> Future[None]:
        """Run `work` in the background thread with this name, which starts on first use."""
        if thread not in self._background:
            from concurrent.futures import ThreadPoolExecutor  # the import takes 5 ms

            self._background[thread] = ThreadPoolExecutor(1, thread)
        return self._background[thread].submit(work)

    def flush_path(self, path: str, is_new: bool) -> None:
        """Flush a file by its path, so that queued flushes need no descriptors."""
        try:
            descriptor = Descriptor(self.full(path), os.O_RDWR)
        except FileNotFoundError:
            return  # the file has been deleted
        fdatasync(descriptor.number)
        if is_new:
            self.flush_directory(os.path.dirname(path))

    def on_opened(self, file: RealFile) -> None:
        """Register a new descriptor, and close the oldest ones if there are too many."""
        self.opened.append(file)
        limit = self.open_limit
        while len(self.opened) > limit or (self.open_count > limit and len(self.opened) > 1):
            oldest = self.opened.popleft()
            oldest.write_out()
            oldest.descriptor = None

    def flush_directory(self, path: str) -> None:
        """Flush a directory, which stores the names of its files.

        If the directory is new, flush its parent too.
        """
        system.flush_directory(self.full(path))
        if path in self.new_directories:
            self.flush_directory(os.path.dirname(path))
            self.new_directories.discard(path)
