"""One socket: splits incoming bytes into frames, and queues outgoing bytes and file slices.

      in    …|len|frame|len|fra   ─►  FrameReader  ─►  frames, each in its own buffer
      out   frame ◄─ sendmsg(header pieces) ◄─ sendfile(log file) ◄─ sendmsg(…)

Python never copies the records. Incoming records are appended to the log as views into
their frame, and outgoing records are slices of a file.

**The memory budget.** A server's large requests share a `Budget`. A frame pays for its buffer as it
grows, so a length alone costs nothing. It may grow only while all that it still needs is free:

      budget 256 MiB     A has 64 of 99     B has 64 of 99     C has 64 of 99     D needs 99
      free    64 MiB     may grow           may grow           may grow           is not read

The frame that grew last can always finish, and then frees its memory for the one before it, so
frames never wait for each other in a circle (the banker's algorithm). A frame of ordinary size pays
for all its bytes at once, because many of them would otherwise fill the budget half read.
Small frames need no budget, but the number of half-sent frames is limited. Beyond that limit, the
connection that was read longest ago is closed. Freed memory goes to the smallest waiting frame.

Differs: `queued.max.request.bytes` is 256 MiB by default, not unlimited. It does not count requests
of up to 64 KiB, and may be less than `socket.request.max.bytes`: a larger request is read alone.
While a request waits for memory, the broker closes stalled connections that hold some. It keeps at
most 2,048 connections with half-sent requests.
"""

from __future__ import annotations

import errno
import socket
from collections import deque
from collections.abc import Iterable, Iterator
from itertools import islice
from typing import Any

from minikafka.engine.disk.files import FileSlice
from minikafka.engine.runtime.system import (
    MSG_MORE,
    QUIET,
    READ,
    WRITE,
    send_file,
    sendmsg_of,
)
from minikafka.node import MS, NEVER, Channel, Response
from minikafka.wire.connection import SIZE_BYTES, ClientConnection, frame_size

FIRST_FRAME_BYTES = 1 << 16
"""The minimum initial buffer size for a large frame. The buffer starts at four times the bytes that
arrived with the length, and doubles as more arrive."""

TRUSTED_FRAME_BYTES = 1 << 20
"""The preallocation limit. Preallocating avoids the copies needed to grow a buffer.

After a complete frame, the next frame's buffer starts at twice that frame's size, up to twice
this limit.
"""

ORDINARY_FRAME_BYTES = 2 << 20
"""Twice a producer's default `max.request.size`."""

MAX_HALF_SENT = 2_048
"""The limit for connections in the middle of a request. Each has a buffer outside the budget."""

STALL_US = 2_000 * MS
STALL_PARTS = 16
"""A frame has stalled if less than a 16th of its buffer arrives in 2 s. At that rate, it would take
longer than a client's default `request.timeout.ms`."""

PROBE_BYTES = 4096
"""The size of the first read after a large frame."""

MAX_FRAMES = 32
"""The maximum number of frames taken from a connection at a time. The rest stay buffered."""

MAX_UNSENT_BYTES = 4 << 20
"""A connection is not read while it has more unsent response bytes than this."""

MAX_PIECES = 512
"""The maximum number of buffers per `sendmsg`; the kernel's own limit (IOV_MAX) is 1024."""

TLS_ALERTS = range(0x150301, 0x150305)
"""The first bytes of a TLS alert. A client without TLS reads them as the length of a frame."""

_NOTHING = memoryview(b"")
_ROUND_OF_FRAMES = range(MAX_FRAMES)
_TRY_AGAIN = (errno.EAGAIN, errno.EWOULDBLOCK, errno.EINTR)


class Refused(OSError):
    """One end has rejected the other's certificate or protocol."""


class Budget:
    """The memory that frames share. A limit of 0 or less means no limit."""

    __slots__ = ("free_bytes", "limit_bytes")

    def __init__(self, limit_bytes: int = -1) -> None:
        self.free_bytes = self.limit_bytes = limit_bytes if limit_bytes > 0 else NEVER


class FrameReader:
    """Splits a stream into frames: a four-byte length, then that many bytes.

    Small frames are copied out of the shared scratch buffer, `MAX_FRAMES` at a time. While
    `has_more` is true, `feed` with empty data returns the next ones. An incomplete frame gets its
    own buffer, and the socket then writes straight into it.
    """

    __slots__ = (
        "_budget", "_filled", "_frame", "_progress", "_rest", "_size", "has_more",
        "held_bytes", "is_starved", "limit_bytes",
    )  # fmt: skip

    def __init__(self, limit_bytes: int, budget: Budget | None = None) -> None:
        self.limit_bytes = limit_bytes
        self._budget = budget or Budget()
        self.held_bytes = 0  # taken from the budget, until `release`
        self.is_starved = False  # the frame waits for memory, until it can reserve some
        self._progress: tuple[int, int] | None = None  # a time, and `_filled` at that time
        self._rest = _NOTHING  # an incomplete length, or the bytes after MAX_FRAMES frames
        self.has_more = False  # the rest may hold whole frames
        self._frame: bytearray | None = None
        self._size = 0
        self._filled = 0

    def room(self) -> memoryview | None:
        """The buffer for the rest of an incomplete frame, or None to use the scratch buffer.

        The buffer is empty if the budget does not allow it to grow.
        """
        frame = self._frame
        if frame is None:
            return None
        if self._filled == len(frame) and self.maybe_reserve():
            frame += bytes(min(self._size, 2 * len(frame)) - len(frame))
        return memoryview(frame)[self._filled :]

    def maybe_reserve(self) -> bool:
        """Take the memory for doubling the buffer from the budget, or become starved."""
        return self._maybe_hold(min(self._size, 2 * len(self._frame or b"")))

    @property
    def size_bytes(self) -> int:
        """The size of the frame that is being received."""
        return self._size

    def fits(self) -> bool:
        """Whether the budget has all the memory that this frame still needs."""
        budget = self._budget
        return min(self._size, budget.limit_bytes) - self.held_bytes <= budget.free_bytes

    def release(self) -> None:
        """Return the frame's memory to the budget."""
        self._budget.free_bytes += self.held_bytes
        self.held_bytes, self._progress = 0, None

    def has_stalled(self, now: int) -> bool:
        """Whether the frame holds memory and hardly grows. Only repeated calls can tell."""
        if self.is_starved or not self.held_bytes:
            self._progress = None
            return False
        if not self._progress or self._filled - self._progress[1] > self.held_bytes // STALL_PARTS:
            self._progress = now, self._filled
        return now - self._progress[0] >= STALL_US

    def _maybe_hold(self, room: int) -> bool:
        """Take the memory for a buffer of this size from the budget, or become starved."""
        if room <= FIRST_FRAME_BYTES:
            return True
        wanted = self._size if self._size <= ORDINARY_FRAME_BYTES else room
        held = min(wanted, self._budget.limit_bytes)
        self.is_starved = held > self.held_bytes and not self.fits()
        if not self.is_starved:
            self._budget.free_bytes -= held - self.held_bytes
            self.held_bytes = held
        return not self.is_starved

    @property
    def is_between_frames(self) -> bool:
        return self._frame is None

    def received(self, count: int) -> bytearray | None:
        """Record `count` bytes received into `room()`. Returns the frame if it is complete."""
        self._filled += count
        return self._complete() if self._filled == self._size else None

    def feed(self, data: memoryview) -> Iterable[bytearray]:
        """Return the frames that `data` completes, and keep the rest. Raises MalformedFrame.

        A client that waits for each response sends exactly one frame, which needs no generator.
        """
        size = len(data) - SIZE_BYTES
        if size >= 0 and not self._rest and frame_size(data, 0, self.limit_bytes) == size:
            return (bytearray(data[SIZE_BYTES:]),)
        return self._split(data)

    def _split(self, data: memoryview) -> Iterator[bytearray]:
        """The general case of `feed`. Leftover bytes are copied only once."""
        kept, self._rest = self._rest, _NOTHING
        if kept:
            data = memoryview(bytes(kept) + data) if data else kept
        position, end = 0, len(data)
        for _ in _ROUND_OF_FRAMES:
            if end - position < SIZE_BYTES:
                self.has_more = False
                break
            size = frame_size(data, position, self.limit_bytes)
            position += SIZE_BYTES
            frame_end = position + size
            if frame_end > end:
                self.has_more = False
                self._begin(size, data[position:])
                return
            yield bytearray(data[position:frame_end])
            position = frame_end
        else:
            self.has_more = True
        if position < end:
            self._rest = data[position:] if kept else memoryview(bytes(data[position:]))

    def _begin(self, size: int, data: memoryview) -> None:
        """Start a frame that begins with `data`. The rest is received into its buffer."""
        room = max(FIRST_FRAME_BYTES, 4 * len(data), 2 * min(self._size, TRUSTED_FRAME_BYTES))
        self._size, self._filled = size, len(data)
        if size >> 8 in TLS_ALERTS and bytes(data[:2]) == b"\x02\x02":  # its length, and "fatal"
            raise Refused(errno.EPROTO, "the listener requires TLS; check security.protocol")
        if not self._maybe_hold(min(size, room)):
            room = max(FIRST_FRAME_BYTES, len(data))
        self._frame = frame = bytearray(min(size, room))
        memoryview(frame)[: self._filled] = data  # without the view, this would copy twice

    def _complete(self) -> bytearray:
        frame, self._frame = self._frame, None
        assert frame is not None and len(frame) == self._size
        return frame


class Connection:
    """One socket and the channel it carries."""

    __slots__ = (
        "active_at", "channel", "client", "ended", "events", "had_large_frame", "number", "out",
        "peer", "queued_bytes", "reader", "send_notices", "sendmsg", "sock", "unsent_bytes",
    )  # fmt: skip

    is_established = True  # with TLS, only after the handshake

    def __init__(self, sock: socket.socket, channel: Channel, reader: FrameReader) -> None:
        self.sock = sock
        self.sendmsg = sendmsg_of(sock)
        self.number = sock.fileno()
        self.channel = channel
        self.reader = reader
        self.client: ClientConnection | None = None  # set on the connections that we opened
        self.peer: str | None = None  # the client's host; set on accepted connections
        self.out: deque[Any] = deque()  # bytes-like pieces and FileSlices still to be sent
        self.unsent_bytes = 0
        self.queued_bytes = 0  # the total so far, including unsent bytes
        # Requests that get no response, each with the value of `queued_bytes` after its last byte.
        self.send_notices: deque[tuple[int, Response]] = deque()
        self.events = 0  # the events registered with the poller
        self.active_at = 0  # µs; the time of the last read or write
        self.had_large_frame = False  # the last frame did not fit in the scratch buffer
        self.ended = False  # the peer has finished sending but may still read

    def receive(self, scratch: memoryview) -> Iterable[bytearray]:
        """Read from the socket once, and return up to `MAX_FRAMES` complete frames.

        A client that has sent its last request (a half-closed socket) still gets responses. Raises
        OSError when the peer is gone, and MalformedFrame for an invalid length.
        """
        reader = self.reader
        if reader.has_more:
            return reader.feed(scratch[:0])
        room = reader.room()
        if reader.is_starved:
            return ()
        if self.had_large_frame:  # another is likely, so keep most of it out of the scratch buffer
            self.had_large_frame, scratch = False, scratch[:PROBE_BYTES]
        try:
            count = self.sock.recv_into(scratch if room is None else room)
        except BlockingIOError:
            return ()
        if count == 0:
            self._on_end()
            return ()
        if room is None:
            return reader.feed(scratch[:count])
        room.release()
        whole = reader.received(count)
        if whole is None:
            return ()
        self.had_large_frame = len(whole) > len(scratch)
        return (whole,)

    def _on_end(self) -> None:
        """The peer has finished sending."""
        if self.ended or self.client is not None:
            raise ConnectionResetError(errno.ECONNRESET, "closed by the peer")
        self.ended = True

    def has_more(self) -> bool:
        """Whether `receive` may return frames although the socket has no data."""
        return self.reader.has_more

    def queue(self, parts: list[Any]) -> None:
        for part in parts:
            self.out.append(part)
            size = len(part)
            self.unsent_bytes += size
            self.queued_bytes += size

    def send(self) -> None:
        """Send as much as the socket accepts. Raises OSError when the peer is gone."""
        out = self.out
        try:
            while out:
                if type(out[0]) is FileSlice:
                    self._send_slice(out[0])
                elif len(out) == 1:
                    self._sent(self.sock.send(out[0]))
                else:
                    self._send_pieces()
        except OSError as error:
            if error.errno not in _TRY_AGAIN:
                raise

    def _send_slice(self, piece: FileSlice) -> None:
        sent = send_file(self.sock, piece.fileno(), piece.position, len(piece))
        if sent == 0:
            raise OSError(errno.EIO, "a file was truncated while being sent")
        self.unsent_bytes -= sent
        self.out.popleft()
        if sent < len(piece):
            rest = FileSlice(piece.descriptor, piece.position + sent, len(piece) - sent)
            self.out.appendleft(rest)

    def _send_pieces(self) -> None:
        """Send the in-memory buffers, up to the first file slice."""
        out, flags = self.out, 0
        pieces = list(out) if len(out) <= MAX_PIECES else list(islice(out, MAX_PIECES))
        kinds = list(map(type, pieces))
        if FileSlice in kinds:
            del pieces[kinds.index(FileSlice) :]
            flags = MSG_MORE  # a file slice follows, so do not send a small packet now
        self._sent(self.sendmsg(pieces, (), flags))

    def _sent(self, sent: int) -> None:
        """Remove this many sent bytes from the front of the queue."""
        out = self.out
        self.unsent_bytes -= sent
        if not self.unsent_bytes:
            out.clear()
            return
        while sent >= len(out[0]):
            sent -= len(out.popleft())
        if sent:
            out[0] = memoryview(out[0])[sent:]

    def pop_send_notices(self) -> Iterator[Response]:
        """Yield a notification for each newly sent request that gets no response."""
        sent_bytes = self.queued_bytes - self.unsent_bytes
        while self.send_notices and self.send_notices[0][0] <= sent_bytes:
            yield self.send_notices.popleft()[1]

    def may_read(self) -> bool:
        """Whether more requests may be read from this connection. False means back-pressure."""
        return self.unsent_bytes <= MAX_UNSENT_BYTES and not (
            self.channel.waiting or self.reader.is_starved
        )

    def wants(self) -> int:
        """The events to watch. A reset is always reported, but a close only to a reader."""
        events = WRITE if self.out else 0
        if not self.ended and self.may_read():
            events |= READ
        return events or QUIET

    def is_idle(self) -> bool:
        """Whether the connection is only waiting for the next frame, which is the usual state."""
        reader = self.reader
        if reader.has_more or reader.held_bytes or not reader.is_between_frames:
            return False
        return self.events == READ and not (self.out or self.ended or self.channel.waiting)

    def is_over(self) -> bool:
        """Whether the peer has sent its last request and has received all immediate responses.

        The connection stays open until its last request has been handled (loop.py). It does not
        wait for a parked response to that one, because a half-closed peer looks the same as one
        that is gone.
        """
        if not self.ended or self.out or self.channel.waiting:
            return False
        return not (self.has_more() and self.may_read())
