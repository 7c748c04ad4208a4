"""Corrupts each byte of a request in turn, and collects the broker's responses.

    corrupt_each_byte(frame, broker.ask)
      byte 0x08  00 ─► 01   differs          correlation_id: 4 ─► 16777220
      byte 0x2e  00 ─► 01   refused          UNKNOWN_TOPIC_OR_PARTITION
      byte 0x70  06 ─► 07   checksum         CORRUPT_MESSAGE
      …

All bytes are tried when the picture is made, so the picture needs no broker. Each distinct response
is stored once, as its differences from the response to the correct frame.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Any

from minikafka.simulator.dry_run import Answer
from minikafka.wire.anatomy import Piece, dissect_response
from minikafka.wire.errors import ErrorCode
from minikafka.wire.messages.api_versions import ApiVersionsRequest

MASKS = {"lowest bit": 0x01, "all bits": 0xFF}
"""The smallest and largest possible changes to a byte."""
SIGNS = {"same": "=", "differs": "≠", "refused": "!", "checksum": "Σ", "closed": "×", "waits": "…"}
"""The character for each kind of result."""
MAX_BYTES = 512
"""Only this many bytes at the start of a frame are tried."""
MAX_CHANGES = 6

Ask = Callable[[bytes], Answer]


def corrupt_each_byte(frame: bytes, ask: Ask) -> dict[str, Any]:
    """Return as JSON the normal result, the other results, and the result per mask and byte."""
    normal = ask(frame)
    fields = dict(_fields(frame, normal))
    answers: list[dict[str, Any]] = []
    by_mask = {}
    for name, mask in MASKS.items():
        row = []
        for at in range(min(len(frame), MAX_BYTES)):
            corrupt = bytearray(frame)
            corrupt[at] ^= mask
            result = _result(bytes(corrupt), ask(bytes(corrupt)), normal, fields)
            if result not in answers:
                answers.append(result)
            row.append(answers.index(result))
        by_mask[name] = {"mask": mask, "answers": row}
    return {
        "normal": {
            **_result(frame, normal, normal, fields),
            "title": _normal_title(normal, fields),
        },
        "ends": [[end.partition, end.before] for end in normal.log_ends],
        "answers": answers,
        "masks": by_mask,
    }


def kinds_of(results: dict[str, Any], mask: str) -> list[str]:
    """The kind of result for each corrupted byte."""
    return [results["answers"][number]["kind"] for number in results["masks"][mask]["answers"]]


def as_text(results: dict[str, Any], mask: str) -> list[str]:
    """The results as text: one character per byte, 16 per line."""
    kinds = kinds_of(results, mask)
    signs = "".join(SIGNS[kind] for kind in kinds)
    counts = ", ".join(f"{sign} {kind} {kinds.count(kind)}" for kind, sign in SIGNS.items())
    rows = (f"{at:04x}  {signs[at : at + 16]}" for at in range(0, len(signs), 16))
    return [f"one wrong byte ({mask}): {counts}", *rows]


def _normal_title(answer: Answer, fields: dict[str, str]) -> str:
    """Describe the response to the correct frame."""
    if answer.closed or answer.frame is None:
        return f"closes the connection ({answer.closed})" if answer.closed else "does not respond"
    errors = [_code(value) for name, value in fields.items() if name.endswith("error_code")]
    names = [error.name for error in errors if error != ErrorCode.NONE]
    return f"responds with {names[0]}" if names else "responds without an error"


def _result(
    frame: bytes, answer: Answer, normal: Answer, normal_fields: dict[str, str]
) -> dict[str, Any]:
    """Describe a result: its kind, title, reason and changed fields."""
    fields = dict(_fields(frame, answer))
    changes = [
        (name, normal_fields.get(name, "-"), fields.get(name, "-"))
        for name in dict.fromkeys([*normal_fields, *fields])
        if answer.frame is not None and normal_fields.get(name) != fields.get(name)
    ]
    errors = [change for change in changes if change[0].endswith("error_code")]
    kind, title, why = _kind(answer, normal, bool(changes))
    if kind == "differs" and errors and _code(errors[0][2]) != ErrorCode.NONE:
        name, _, value = errors[0]
        kind = "checksum" if _code(value) == ErrorCode.CORRUPT_MESSAGE else "refused"
        title = f"{_code(value).name} ({value})"
        why = fields.get(name.removesuffix("error_code") + "error_message", "")
    shown = [[name.rpartition(".")[2], was, now] for name, was, now in changes]
    return {
        "kind": kind,
        "title": title,
        "why": why,
        "changes": [each for each in shown if each[0] != "error_message"][:MAX_CHANGES],
        "ends": [list(end) for end in answer.log_ends if end.before != end.after],
    }


def _kind(answer: Answer, normal: Answer, has_changes: bool) -> tuple[str, str, str]:
    """The kind, title and reason of a result, without regard to error codes."""
    if answer.closed:
        return "closed", "closes the connection", answer.closed
    if answer.missing_bytes:
        count = f"{answer.missing_bytes:,} byte{'s' * (answer.missing_bytes != 1)}"
        return "waits", f"waits for {count} more", "the size field includes them"
    if answer.frame is None:
        kind = "same" if normal.frame is None else "waits"
        return kind, "does not respond", "" if kind == "same" else "no response within a minute"
    if not has_changes and answer.wrote == normal.wrote:
        return "same", "responds as if nothing were wrong", ""
    return "differs", "sends a different response", ""


def _code(value: str) -> ErrorCode:
    return ErrorCode.of(int(value)) if value.lstrip("-").isdigit() else ErrorCode.NONE


def _fields(frame: bytes, answer: Answer) -> Iterator[tuple[str, str]]:
    """The full values of a response's fields, each with its path."""
    if answer.frame is None:
        return
    key, version = (int.from_bytes(frame[at : at + 2], "big", signed=True) for at in (4, 6))
    if key == ApiVersionsRequest.API_KEY and version not in ApiVersionsRequest.VERSIONS:
        version = 0  # an unknown version gets a version 0 response
    yield from _values(answer.frame, dissect_response(answer.frame, key, version), "")


def _values(frame: bytes, piece: Piece, path: str) -> Iterator[tuple[str, str]]:
    content = next((each for each in piece.pieces if each.name == "content"), None)
    if content is not None:
        yield path, frame[content.start : content.end].decode(errors="replace")
    elif not piece.pieces or piece.value == "null":
        yield path, piece.value.split(" (")[0]
    else:
        for each in piece.pieces:
            if each.name not in ("size", "count", "count + 1", "tagged fields"):
                own = each.name if path in ("", "header", "body") else path + "." + each.name
                yield from _values(frame, each, own)
