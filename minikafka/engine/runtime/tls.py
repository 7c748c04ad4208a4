"""A connection with TLS. It has the same frames and queue as any other (stream.py).

      in    socket ─► incoming ─► decrypt ─► FrameReader
      out   queue ─► encrypt ─► outgoing ─► socket

OpenSSL works on the two buffers and never sees the socket, so it cannot block. Every byte has to
pass through it, which rules out `sendfile`: fetched records are read into memory, a chunk at a
time. Kafka pays the same price.
"""

from __future__ import annotations

import errno
import socket
import ssl
from collections.abc import Iterable
from contextlib import suppress

from minikafka.engine.disk.files import FileSlice
from minikafka.engine.runtime.stream import MAX_FRAMES, Connection, FrameReader, Refused
from minikafka.engine.runtime.system import READ, WRITE
from minikafka.engine.security.certificates import subject_text
from minikafka.node import HANDSHAKE_CLOSED, Channel

CHUNK_BYTES = 256 * 1024
"""How much is encrypted at a time. It stays in the processor's cache until it is sent."""
RECORD_BYTES = 16 * 1024
"""The most that one TLS record carries. Smaller pieces are joined, because each record costs."""

HANDSHAKE_FAILURE = bytes.fromhex("15 0303 0002 02 28")
"""An alert record. It tells a client without TLS what kind of listener this is."""


class TlsConnection(Connection):
    """`out` and `unsent_bytes` count plain bytes. A chunk counts as unsent until all of it is."""

    __slots__ = (
        "_chunk_bytes", "_encrypted", "_has_data", "_has_read", "_incoming", "_outgoing", "_tls",
        "is_established",
    )  # fmt: skip

    def __init__(
        self, sock: socket.socket, channel: Channel, reader: FrameReader, context: ssl.SSLContext
    ) -> None:
        super().__init__(sock, channel, reader)
        self._incoming, self._outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
        is_server = context.protocol == ssl.PROTOCOL_TLS_SERVER
        host = None if is_server else channel.server.rpartition(":")[0].strip("[]")
        self._tls = context.wrap_bio(self._incoming, self._outgoing, is_server, host)
        self.is_established = False
        self._encrypted = memoryview(b"")  # what the socket has not accepted yet
        self._chunk_bytes = 0  # the plain size of that
        self._has_data = False  # whether more can be decrypted without reading from the socket
        self._has_read = False  # whether the peer has sent any data through TLS
        if not is_server:
            self._shake_hands()

    # --- receiving ---
    def receive(self, scratch: memoryview) -> Iterable[bytearray]:
        """Like `Connection.receive`. Raises Refused if either end rejects the handshake."""
        reader = self.reader
        if reader.has_more:
            return reader.feed(scratch[:0])
        try:
            if not self._has_data:
                self._fill(scratch)
            if not self.is_established:
                self._shake_hands()
            frames = self._decrypt_frames(scratch) if self.is_established else []
        except ssl.SSLError as error:
            raise self._failure(error) from None
        if self._outgoing.pending or (self.out and not self.events & WRITE):
            self.send()  # the handshake's answer, or the requests that have waited for it
        return frames

    def _fill(self, scratch: memoryview) -> None:
        try:
            count = self.sock.recv_into(scratch)
        except BlockingIOError:
            return
        except ConnectionResetError:
            if self.is_established:
                raise
            count = 0
        if count:
            self._incoming.write(scratch[:count])
        elif not self.is_established:
            raise ConnectionResetError(errno.ECONNRESET, HANDSHAKE_CLOSED)
        else:
            self._on_end()

    def _shake_hands(self) -> None:
        with suppress(ssl.SSLWantReadError):
            self._tls.do_handshake()
            self.is_established = True
            if self._tls.server_side and (certificate := self._tls.getpeercert()):
                der = self._tls.getpeercert(binary_form=True) or b""
                self.channel.subject = subject_text(certificate["subject"], der)  # type: ignore[arg-type]

    def _decrypt_frames(self, scratch: memoryview) -> list[bytearray]:
        """Decrypt what has arrived. A large frame is decrypted straight into its own buffer."""
        reader, frames = self.reader, list[bytearray]()
        self._has_data = True
        while self._has_data and len(frames) < MAX_FRAMES and not reader.has_more:
            room = reader.room()
            if reader.is_starved:
                break
            if room is None:
                frames += reader.feed(scratch[: self._decrypt(scratch[:RECORD_BYTES])])
                continue
            with room:
                count = self._decrypt(room)
            if (whole := reader.received(count)) is not None:
                frames.append(whole)
                if reader.held_bytes:
                    break  # the driver has to release this frame's memory first
        return frames

    def _decrypt(self, buffer: memoryview) -> int:
        """Fill the buffer, a record at a time, as far as possible."""
        tls, incoming, filled, size = self._tls, self._incoming, 0, len(buffer)
        try:
            while filled < size and self._has_data:
                count: int = tls.read(size - filled, buffer[filled:])  # type: ignore[assignment]
                filled += count
                self._has_data = bool(count and (incoming.pending or tls.pending()))
                if not count and tls.server_side:
                    self.ended = True  # "close notify"; the client may wait for this end to close
        except ssl.SSLWantReadError:
            self._has_data = False
        if filled:
            self._has_read = True
        elif incoming.pending:
            raise ConnectionResetError(errno.ECONNRESET, "data after the end of TLS")
        return filled

    def _failure(self, error: ssl.SSLError) -> OSError:
        """In TLS 1.3, a client learns that its certificate is refused only after its handshake."""
        why = (error.reason or "error").lower().replace("_", " ")
        if self._has_read:
            return ConnectionResetError(errno.ECONNRESET, f"TLS: {why}")
        if isinstance(error, ssl.SSLZeroReturnError):  # "close notify": the peer is shutting down
            return ConnectionResetError(errno.ECONNRESET, HANDSHAKE_CLOSED)
        with suppress(OSError):
            self.sock.send(self._outgoing.read() or HANDSHAKE_FAILURE)
        if isinstance(error, ssl.SSLCertVerificationError):
            why = f"its certificate is not valid: {error.verify_message.rstrip('.')}"
            if "issuer" in why or "self" in why:
                why += "; ssl.truststore.location must have the authority that signed it"
        elif "alert" in why and ("certificate" in why or "unknown ca" in why):
            why = f"it does not accept this end's certificate (ssl.keystore.location): {why}"
        elif "version number" in why or "packet length" in why:
            why = "it does not use TLS; check security.protocol"
        return Refused(errno.EPROTO, f"the TLS handshake failed: {why}")

    def has_more(self) -> bool:
        return self._has_data or self.reader.has_more

    # --- sending ---
    def send(self) -> None:
        with suppress(BlockingIOError, InterruptedError):
            while self._encrypted or self._encrypt():
                self._encrypted = self._encrypted[self.sock.send(self._encrypted) :]
                if not self._encrypted:
                    self.unsent_bytes -= self._chunk_bytes

    def _encrypt(self) -> bool:
        """Encrypt the next chunk of the queue. Returns whether there is anything to send."""
        out, size, small = self.out, 0, list[bytes]()
        while out and size < CHUNK_BYTES and self.is_established:
            piece = self._take(CHUNK_BYTES)
            size += len(piece)
            if len(piece) < RECORD_BYTES:
                small.append(piece)
            else:
                self._write(b"".join(small))
                self._write(piece)
                small.clear()
        self._write(b"".join(small))
        self._chunk_bytes, self._encrypted = size, memoryview(self._outgoing.read())
        return bool(self._encrypted)

    def _take(self, limit: int) -> bytes:
        """Remove up to `limit` bytes from the first piece in the queue."""
        piece = self.out.popleft()
        if type(piece) is not FileSlice:
            if len(piece) > limit:
                self.out.appendleft(memoryview(piece)[limit:])
                piece = memoryview(piece)[:limit]
            return piece  # type: ignore[no-any-return]
        file, position, size = piece.descriptor, piece.position, len(piece)
        if size > limit:
            self.out.appendleft(FileSlice(file, position + limit, size - limit))
        data = FileSlice(file, position, min(size, limit)).read()
        if len(data) < min(size, limit):
            raise OSError(errno.EIO, "a file was truncated while being sent")
        return data

    def _write(self, data: bytes) -> None:
        view = memoryview(data)
        while view:
            view = view[self._tls.write(view) :]

    # --- what the driver watches ---
    def wants(self) -> int:
        if not self.is_established:
            return READ | (WRITE if self._encrypted else 0)
        if self._encrypted:
            return WRITE | (READ if self.may_read() and not self.ended else 0)
        return super().wants()

    def is_idle(self) -> bool:
        return not (self._has_data or self._encrypted) and super().is_idle()

    def is_over(self) -> bool:
        return not self._encrypted and super().is_over()
