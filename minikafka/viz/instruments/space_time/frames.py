"""Packs the bytes of many messages for the browser. Similar messages share one layout.

    [piece, piece, …] of a Fetch ─► layout 3: names, depths, forms      once per story
                                 └► hex, where pieces end, their values   once per message

A dissected message (wire/anatomy.py) is forty times as large as its bytes. Most of that is field
names, which repeat in every message of the same kind. Sharing them lets a story include the bytes
of thousands of messages. If a message is too large, the widget notes that its bytes were omitted.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from minikafka.node import Request, Response
from minikafka.wire.anatomy import Piece, dissect_request, dissect_response
from minikafka.wire.connection import SIZE_BYTES, encode_request, encode_response, frame_size
from minikafka.wire.types import joined

MAX_BYTES = 4_000
"""The bytes of larger messages are left out."""
MAX_TOTAL_BYTES = 3_000_000
"""The maximum total size of a story's frames, in characters."""

Frame = dict[str, Any]


class Frames:
    """Packs frames until there are too many. `layouts` are the parts that frames share."""

    def __init__(self) -> None:
        self.layouts: list[list[tuple[str, int, str]]] = []
        self._numbers: dict[tuple[tuple[str, int, str], ...], int] = {}
        self._left = MAX_TOTAL_BYTES

    def of(self, message: Request | Response) -> tuple[int, Frame | None]:
        """Return a message's size, and its packed frame or None if that is left out."""
        is_request = isinstance(message, Request)
        parts = encode_request(message) if is_request else encode_response(message)  # type: ignore[arg-type]
        size = sum(len(part) for part in parts)
        if size > MAX_BYTES or self._left <= 0:
            return size, None
        frame = joined(parts)
        if frame_size(frame) + SIZE_BYTES != len(
            frame
        ):  # it refers to a file that has since been truncated
            return size, None
        tree = (
            dissect_request(frame)
            if is_request
            else dissect_response(frame, message.body.API_KEY, message.version)
        )
        packed = self._pack(frame, tree)
        self._left -= sum(map(len, packed["values"])) + 4 * len(packed["values"])
        self._left -= len(packed["hex"]) + 8 * len(packed["spans"])
        return size, packed

    def _pack(self, frame: bytes, tree: Piece) -> Frame:
        pieces = list(_walk(tree))
        layout = tuple((piece.name, depth, piece.form) for piece, depth in pieces)
        number = self._numbers.setdefault(layout, len(self.layouts))
        if number == len(self.layouts):
            self.layouts.append(list(layout))
        return {
            "layout": number,
            "hex": frame.hex(),
            "spans": [end for piece, _ in pieces for end in (piece.start, piece.end)],
            "values": [piece.value for piece, _ in pieces],
        }


def _walk(piece: Piece, depth: int = 0) -> Iterator[tuple[Piece, int]]:
    """A piece and all its descendants, in byte order."""
    yield piece, depth
    for each in piece.pieces:
        yield from _walk(each, depth + 1)
