"""What differs between operating systems for sockets and processes. For files, see disk/system.py.

                          Linux             macOS             Windows
      wait for sockets    epoll             poll              select
      send a file slice   sendfile          read, then send   read, then send
      send many buffers   sendmsg           sendmsg           join, then send
      stop signals        INT, TERM, HUP    INT, TERM, HUP    Ctrl-C, Ctrl-Break

The choices are made at import, so Linux pays nothing for the others. The standard library's
`selectors` also hides the first difference, but creates an object for each event. For a broker that
handles one small request at a time, that would cost more than reading the request.

      poller.register(number, READ)
      poller.poll(0.5)              ─►  [(number, READ), (number, READ | WRITE), …]

docs/platforms.md describes the differences that a user can notice.
"""

from __future__ import annotations

import _thread
import errno
import math
import os
import select
import signal
import socket
import struct
import sys
from collections.abc import Callable, Sequence
from contextlib import suppress
from importlib.machinery import BuiltinImporter, ModuleSpec
from typing import Any, cast

from minikafka.engine.disk.system import read_at

IS_LINUX, IS_WINDOWS = sys.platform == "linux", sys.platform == "win32"

# --- waiting for sockets -----------------------------------------------------------
READ, WRITE = 1, 4
"""POLLIN and POLLOUT, which equal EPOLLIN and EPOLLOUT.

Errors and hang-ups are reported with either of them. The next read or write gives the details.
"""

QUIET = 8
"""EPOLLERR, which is always reported. This mask watches nothing else, not even a half-close."""

SELECT_LIMIT = 512
"""The most sockets that Python's `select` accepts on Windows."""
SELECT_PAUSE_S = 0.001
MAX_POLL_MS = (1 << 31) - 1


class Select:
    """The interface of `select.poll`, for Windows."""

    def __init__(self) -> None:
        self._masks: dict[int, int] = {}
        self.register = self.modify = self._masks.__setitem__
        self.unregister = self._masks.__delitem__

    def poll(self, timeout_ms: int | None) -> list[tuple[int, int]]:
        """With too many sockets for one call, check them in groups, and return early."""
        watched = [each for each in self._masks.copy().items() if each[1] & (READ | WRITE)]
        timeout_s = None if timeout_ms is None else timeout_ms / 1000
        if len(watched) > SELECT_LIMIT and timeout_s != 0:
            timeout_s = SELECT_PAUSE_S
        ready: dict[int, int] = {}
        while watched:
            group, watched = watched[:SELECT_LIMIT], watched[SELECT_LIMIT:]
            readers = [number for number, mask in group if mask & READ]
            writers = [number for number, mask in group if mask & WRITE]
            # Windows reports a refused connection only in the third list.
            found = select.select(readers, writers, writers, 0 if watched or ready else timeout_s)
            for event, numbers in zip((READ, WRITE, QUIET), found, strict=True):
                for number in numbers:
                    ready[number] = ready.get(number, 0) | event
        return list(ready.items())


class PortablePoller:
    """The interface of `epoll`, for other systems.

    A client's thread may change the watched sockets while the driver's thread waits. Only `epoll`
    notices that. Here, a change ends the wait, and the result is discarded, because a number in it
    may now belong to another socket. The next call reports the same events again.
    """

    def __init__(self, wake: Callable[[], None]) -> None:
        self._poll: Any = vars(select)["poll"]() if _is_usable("poll") else Select()
        self._wake = wake
        self._is_waiting = self._has_changed = False

    def register(self, number: int, mask: int) -> None:
        self._poll.register(number, mask)
        self._note_change()

    modify = register

    def unregister(self, number: int) -> None:
        self._poll.unregister(number)
        self._note_change()

    def _note_change(self) -> None:
        if self._is_waiting:
            self._has_changed = True
            self._wake()

    def poll(self, timeout_s: float | None) -> list[tuple[int, int]]:
        timeout_ms = None if timeout_s is None else min(math.ceil(1000 * timeout_s), MAX_POLL_MS)
        self._has_changed, self._is_waiting = False, True
        try:
            ready = self._poll.poll(timeout_ms)
        except OSError:  # `select` fails if one of its sockets has been closed
            if not self._has_changed:
                raise
        finally:
            self._is_waiting = False
        return [] if self._has_changed else ready

    def close(self) -> None:
        """There is nothing to close."""


Poller = PortablePoller
"""The type of a poller. `epoll` has the same methods."""


def open_poller(wake: Callable[[], None]) -> Poller:
    """`wake` must make one of the watched sockets readable."""
    if sys.platform == "linux" and _is_usable("epoll"):
        return cast(Poller, select.epoll())
    return PortablePoller(wake)


def _is_usable(name: str) -> bool:
    """Whether this function of `select` exists, and suits the program's kind of threads.

    gevent and eventlet run all threads in one, so only the functions that they have replaced let
    the other threads run. gevent's `poll` does not work in a real thread.
    """
    found = getattr(select, name, None)
    return found is not None and _is_replaced(found) == _is_replaced(_thread.start_new_thread)


def _is_replaced(function: object) -> bool:
    return str(function.__module__).startswith(("gevent", "eventlet"))


def wakeup_pair() -> tuple[socket.socket, socket.socket]:
    """A non-blocking reader and writer, with which one thread wakes another."""
    reader, writer = socket.socketpair()
    reader.setblocking(False)
    writer.setblocking(False)
    if writer.family == socket.AF_INET:  # on Windows; TCP would delay the second wake-up
        writer.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    return reader, writer


# --- sending and connecting --------------------------------------------------------
COPY_BYTES = 256 * 1024
"""The most that one send copies. The socket may accept less, and the rest is then copied again."""

MSG_MORE = getattr(socket, "MSG_MORE", 0)

CONNECTING = (0, errno.EINPROGRESS, errno.EWOULDBLOCK) if IS_WINDOWS else (0, errno.EINPROGRESS)
"""The results of `connect_ex` that are not failures."""


def reset_on_close(sock: socket.socket) -> None:
    """Discard the unsent bytes when the socket is closed, or its process is killed."""
    with suppress(OSError):  # the peer may have reset it already
        linger = struct.pack("HH" if IS_WINDOWS else "ii", 1, 0)
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, linger)


def sendmsg_of(sock: socket.socket) -> Callable[[list[Any], tuple[()], int], int]:
    """The socket's `sendmsg`, or a replacement that joins the buffers."""

    def send_joined(pieces: list[Any], ancillary: tuple[()], flags: int) -> int:
        data = bytearray()
        for piece in pieces:
            data += memoryview(piece)[: COPY_BYTES - len(data)]
        return sock.send(data, flags)

    return getattr(sock, "sendmsg", send_joined)


def send_file(sock: socket.socket, file: int, position: int, count: int) -> int:
    """Send up to `count` bytes of a file. Returns the number sent: 0 at the end of the file."""
    if sys.platform == "linux":
        return os.sendfile(sock.fileno(), file, position, count)
    return sock.send(read_at(file, min(count, COPY_BYTES), position))


def error_text(number: int) -> str:
    """Like `os.strerror`, which does not know the numbers of Windows's socket errors."""
    text: str = getattr(socket, "errorTab", {}).get(number) or os.strerror(number)
    return text.removesuffix(".")


# --- the process -------------------------------------------------------------------
_time: Any = BuiltinImporter.create_module(ModuleSpec("time", None))
"""A private copy of the `time` module. freezegun replaces the functions of the shared one, and all
references to them. A client's timers would then stop, or jump by decades."""
BuiltinImporter.exec_module(_time)

monotonic_ns: Callable[[], int] = _time.monotonic_ns

LONGEST_WAIT_S = 0.1 if IS_WINDOWS else 3600.0
"""On Windows, Ctrl-C does not interrupt the wait for a lock, so long waits are divided."""

YOUNG_OBJECTS = 10_000
"""The garbage collector's threshold in a server. With Python's default, it would run several times
in a busy turn, and scan requests and records that are about to be freed anyway."""

STOP_SIGNALS = [
    getattr(signal, name)
    for name in ("SIGINT", "SIGTERM", "SIGHUP", "SIGBREAK")
    if hasattr(signal, name)
]

OWN_GROUP: dict[str, Any] = {"creationflags": 0x200} if IS_WINDOWS else {"start_new_session": True}
"""Arguments for `Popen` that shield a child from Ctrl-C. 0x200 is CREATE_NEW_PROCESS_GROUP."""

WINDOWS_DESCRIPTORS = 8192
"""The C library's limit on open files."""
MACOS_DESCRIPTORS = 10_240
"""OPEN_MAX. macOS calls its hard limit infinite, but may refuse more than this."""


def monotonic() -> float:
    return monotonic_ns() / 1e9


def time_ns() -> int:
    """The real wall clock, even in a test that fakes it. Brokers judge records by the real time."""
    with suppress(KeyError, AttributeError, ValueError):  # time-machine changes our copy too
        return int(sys.modules["time_machine"].escape_hatch.time.time_ns())
    return int(_time.time_ns())


def on_stop_signals(handler: Callable[[int, Any], object]) -> None:
    """Handle the signals that ask a server to stop, unless they are ignored, as under `nohup`."""
    for number in STOP_SIGNALS:
        if signal.getsignal(number) is not signal.SIG_IGN:
            signal.signal(number, handler)


def after_fork(callback: Callable[[], None]) -> None:
    """Call this function in each forked child. Windows cannot fork."""
    if sys.platform != "win32":
        os.register_at_fork(after_in_child=callback)


def raise_descriptor_limit() -> int:
    """Raise the limit on open files and sockets as far as possible, and return it."""
    if sys.platform == "win32":
        return WINDOWS_DESCRIPTORS
    import resource

    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    for wanted in (hard, MACOS_DESCRIPTORS):
        if soft < wanted <= hard:
            with suppress(ValueError, OSError):
                resource.setrlimit(resource.RLIMIT_NOFILE, (wanted, hard))
                return wanted
    return soft


def has_lost_reader(descriptor: int) -> bool:
    """Whether this is a pipe that its reader has closed. On Windows, only a write can tell."""
    if sys.platform == "win32":
        return False
    output = select.poll()
    output.register(descriptor, 0)  # mask 0 reports only errors
    return any(event & select.POLLERR for _, event in output.poll(0))


def is_broken_pipe(error: BaseException) -> bool:
    """Whether a write has found its pipe closed. Windows reports that as an invalid argument."""
    if IS_WINDOWS and type(error) is OSError:
        return error.errno == errno.EINVAL and not (error.filename or getattr(error, "winerror", 0))
    return isinstance(error, BrokenPipeError)


def command_line(words: Sequence[str]) -> str:
    """A command as the user would type it, with quotes where the shell needs them."""
    import shlex
    import subprocess

    return subprocess.list2cmdline(words) if IS_WINDOWS else shlex.join(words)
