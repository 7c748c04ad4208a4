"""The wire explorer as a widget: a frame's bytes beside its fields.

    message = sim.trace.of("sent")[5].what      # a Request or a Response
    WireExplorer(message)                       # in every version that can encode it
    WireExplorer(capture.frames[3])             # a captured frame (runtime/capture.py)
    WireExplorer(frame)                         # the bytes of a request
    WireExplorer(message, ask=broker.ask)       # with the responses to corrupt bytes

The browser gets all data once, including the broker's responses for the current version. Responses
for other versions need a kernel. Viewers without JavaScript show the current version as SVG, and
terminals show it as text.
"""

from __future__ import annotations

from collections import Counter
from contextlib import suppress
from functools import reduce
from typing import Any

import traitlets

from minikafka.engine.runtime.capture import Captured
from minikafka.node import Request, Response
from minikafka.simulator.network import message_bytes
from minikafka.support.escaping import escaped
from minikafka.viz.instruments.wire_explorer.corruption import (
    MASKS,
    Ask,
    as_text,
    corrupt_each_byte,
    kinds_of,
)
from minikafka.viz.kit.run import counted
from minikafka.viz.notebook.base import Instrument
from minikafka.viz.render.static import still_svg
from minikafka.wire.anatomy import Piece, dissect_request, dissect_response
from minikafka.wire.connection import encode_request, encode_response
from minikafka.wire.errors import UnsupportedVersion
from minikafka.wire.types import joined

MAX_LINES = 40
LARGE_BYTES = 8_000
"""A larger message is dissected only in the version in which it was sent."""


class WireExplorer(Instrument, files="wire_explorer"):
    """Shows the bytes of a protocol message field by field, and how they vary by API version.

        sim = mk.Simulator(seed=7)
        sim.broker()
        sim.producer().send("orders", b"tea").result()
        WireExplorer(sim.trace.of("sent")[-1].what)

    With `ask`, the widget also shows how a broker responds when each byte of a request is
    corrupted. It has these attributes:

    - `selected`: the path to the selected field, as a list of indexes from the root.
    - `corruptions`: the broker's responses to the corrupted requests, by API version.
    - `mask`: which bits of a byte are flipped, either "lowest bit" or "all bits".
    - `revealed`: whether to show all responses, rather than only those for the bytes you tried.
    """

    frames: traitlets.List[dict[str, Any]] = traitlets.List().tag(sync=True)
    version = traitlets.Int().tag(sync=True)
    selected: traitlets.List[int] = traitlets.List().tag(sync=True)
    corruptions = traitlets.Dict().tag(sync=True)
    mask = traitlets.Unicode(next(iter(MASKS))).tag(sync=True)
    revealed = traitlets.Bool(False).tag(sync=True)

    def __init__(
        self,
        message: Request | Response | Captured | bytes,
        *,
        ask: Ask | None = None,
        field: str = "",
        title: str = "",
        settings: str = "",
        caption: str = "",
    ) -> None:
        """Dissect a request, a response, a captured frame, or the bytes of a request.

        `ask` is a function that sends a request to a broker and returns the result, such as a
        simulated broker's `ask` method. It is called twice for each of the request's first 512
        bytes. `field` is the name of the field to select initially.

        Raises ValueError if there is no such field, or if you pass `ask` with a response.
        """
        if isinstance(message, Captured):
            found, version = [(message.version, message.frame, message.tree)], message.version
        elif isinstance(message, bytes):
            found = [(_version_of(message), message, dissect_request(message))]
            version = found[0][0]
        else:
            found, version = _in_all_versions(message), message.version
        self._trees = {number: tree for number, _, tree in found}
        is_answer = message.is_answer if isinstance(message, Captured) else False
        if ask is not None and (is_answer or isinstance(message, Response)):
            raise ValueError("ask= works with requests only, not with responses")
        self._ask = ask
        selected = _path_to(field, self._trees[version]) if field else []
        if field and not selected:
            raise ValueError(f"{self._trees[version].name} has no field {field!r}")
        super().__init__(
            frames=[
                {"version": number, "hex": frame.hex(), "tree": tree.to_json()}
                for number, frame, tree in found
            ],
            version=version,
            selected=selected,
            title=title or self._trees[version].name,
            settings=settings,
            caption=caption,
        )
        self._collect_responses()  # version 0 does not trigger the observer

    @traitlets.observe("version")
    def _collect_responses(self, _: object = None) -> None:
        """Collect the broker's responses for the current version, if they are missing."""
        if self._ask is not None and str(self.version) not in self.corruptions:
            results = corrupt_each_byte(bytes.fromhex(self._frame["hex"]), self._ask)
            self.corruptions = {**self.corruptions, str(self.version): results}

    @property
    def outcomes(self) -> dict[str, int]:
        """How many corrupted bytes led to each outcome: `{"checksum": 66, "same": 17, …}`."""
        results = self.corruptions.get(str(self.version))
        return dict(Counter(kinds_of(results, self.mask))) if results else {}

    @property
    def _frame(self) -> dict[str, Any]:
        return next(frame for frame in self.frames if frame["version"] == self.version)

    def __repr__(self) -> str:
        tree = self._trees[self.version]
        return f"WireExplorer({tree.name}, {tree.end} bytes)"

    def svg(self, width: int = 720) -> str:
        """Return the message in the selected API version as a static SVG."""
        return still_svg(
            "wire_explorer",
            width=width,
            frame=self._frame,
            selected=self.selected,
            results=self.corruptions.get(str(self.version)),
            mask=self.mask,
        )

    def text(self) -> str:
        """Return the tree of fields as text, with the outcome of corrupting each byte."""
        lines = str(self._trees[self.version]).splitlines()
        more = [f"… {len(lines) - MAX_LINES} more"] if len(lines) > MAX_LINES else []
        with suppress(IndexError):  # another version may lack the selected field
            piece = reduce(lambda it, at: it.pieces[at], self.selected, self._trees[self.version])
            if more and self.selected:
                more.append(f"{piece.name} takes {counted(piece.end - piece.start, 'byte')}")
        results = self.corruptions.get(str(self.version))
        answers = as_text(results, self.mask) if results else []
        return "\n".join(map(escaped, [*lines[:MAX_LINES], *more, *answers]))


def _path_to(name: str, tree: Piece) -> list[int]:
    """The indexes that lead to the first piece with this name. Empty if there is none."""
    for index, piece in enumerate(tree.pieces):
        if piece.name == name:
            return [index]
        if path := _path_to(name, piece):
            return [index, *path]
    return []


def _version_of(frame: bytes) -> int:
    return int.from_bytes(frame[6:8], "big", signed=True) if len(frame) >= 8 else -1


def _in_all_versions(message: Request | Response) -> list[tuple[int, bytes, Piece]]:
    """The version, bytes and pieces of the message in each version that can encode it."""
    found = []
    body = message.body
    every = range(body.VERSIONS.min, body.VERSIONS.max + 1)
    if message_bytes(message) > LARGE_BYTES:
        every = range(message.version, message.version + 1)
    for version in every:
        try:
            if isinstance(message, Request):
                client = message.client_id
                other = Request(message.channel, body, version, message.correlation_id, client)
                frame = joined(encode_request(other))
                tree = dissect_request(frame)
            else:
                answer = Response(message.channel, body, version, message.correlation_id)
                frame = joined(encode_response(answer))
                tree = dissect_response(frame, body.API_KEY, version)
        except UnsupportedVersion:
            continue
        found.append((version, frame, tree))
    return found
