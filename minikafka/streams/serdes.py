"""How keys and values become bytes.

A program names a `Serde` for each topic that it reads or writes. Stores and internal topics need
none. They use a `Codec`: JSON, with a tag for each type that JSON would change.

    3                 3
    {"n": (1, 2)}     {"n":{"$tuple":[1,2]}}
    {7: "a"}          {"$dict":[[7,"a"]]}

A value therefore has the same type after its store was restored. Unlike pickle, this runs no code
from a topic.

Differs: Kafka Streams needs serdes for stores and internal topics, and has other formats there.
"""

from __future__ import annotations

import dataclasses
import json
from base64 import b64decode, b64encode
from collections import Counter
from collections.abc import Callable, Iterable
from datetime import date, datetime
from decimal import Decimal
from enum import Enum
from typing import Any, NamedTuple


class Serde(NamedTuple):
    """A pair of functions, such as `Serde(orjson.dumps, orjson.loads)`. None stays None."""

    serialize: Callable[[Any], bytes]
    deserialize: Callable[[bytes], Any]


class Windowed(NamedTuple):
    """The key of a windowed result. A session includes `end_ms`; other windows do not."""

    key: Any
    start_ms: int
    end_ms: int


_to_json = json.JSONEncoder(ensure_ascii=False, separators=(",", ":")).encode
_to_sorted_json = json.JSONEncoder(ensure_ascii=False, separators=(",", ":"), sort_keys=True).encode


def _only(kind: type, name: str, serialize: Callable[[Any], bytes]) -> Callable[[Any], bytes]:
    def checked(value: Any) -> bytes:
        if not isinstance(value, kind):
            why = f'the serde "{name}" cannot write a {type(value).__name__}'
            raise TypeError(f'{why}; set key_serde or value_serde, for example to "json"')
        return serialize(value)

    return checked


def _read_long(data: bytes) -> int:
    if len(data) != 8:
        raise ValueError(f"a long has 8 bytes, not {len(data)}")
    return int.from_bytes(data, signed=True)


SERDES = {
    "bytes": Serde(_only(bytes, "bytes", bytes), bytes),
    "string": Serde(_only(str, "string", str.encode), bytes.decode),
    "json": Serde(lambda value: _to_json(value).encode(), json.loads),
    "long": Serde(_only(int, "long", lambda number: number.to_bytes(8, signed=True)), _read_long),
}


def serde_of(argument: str, given: str | Serde) -> Serde:
    if isinstance(given, Serde):
        return given
    if not isinstance(given, str) or given not in SERDES:
        raise ValueError(f"{argument} must be a Serde or one of {', '.join(SERDES)}, not {given!r}")
    return SERDES[given]


SCALARS = frozenset({int, float, str, bool, type(None)})

Tag = tuple[Callable[[Any], Any], Callable[[Any], Any]]
"""Converts a value to simpler ones, and back."""

_TAGS: dict[type, Tag] = {
    tuple: (list, tuple),
    set: (lambda items: sorted(items, key=repr), set),
    dict: (lambda pairs: [[*pair] for pair in pairs.items()], dict),
    Counter: (dict, Counter),
    bytes: (lambda data: b64encode(data).decode(), b64decode),
    Decimal: (str, Decimal),
    date: (date.isoformat, date.fromisoformat),
    datetime: (datetime.isoformat, datetime.fromisoformat),
}


def _tag_of(kind: Any) -> Tag:
    if isinstance(kind, type) and dataclasses.is_dataclass(kind):
        names = [field.name for field in dataclasses.fields(kind) if field.init]
        return lambda it: {name: getattr(it, name) for name in names}, lambda it: kind(**it)
    if hasattr(kind, "_make"):
        return list, kind._make
    if isinstance(kind, type) and issubclass(kind, Enum):
        return lambda member: member.value, kind
    raise TypeError(f"types must be dataclasses, named tuples or enums, not {kind!r}")


class Codec:
    """The format of stores and internal topics. `types` are the program's own classes."""

    def __init__(self, types: Iterable[type] = ()) -> None:
        self._tags = _TAGS | {kind: _tag_of(kind) for kind in (Windowed, *types)}
        self._readers = {f"${kind.__name__}": tag[1] for kind, tag in self._tags.items()}
        if len(self._readers) < len(self._tags):
            raise ValueError("each of the types needs a name of its own")

    def dumps(self, value: Any) -> bytes:
        return _to_json(self._plain(value)).encode("utf-8", "surrogatepass")

    def loads(self, data: bytes | str) -> Any:
        if type(data) is bytes and b'{"$' not in data:
            return json.loads(data)
        return json.loads(data, object_hook=self._untagged)

    def key_text(self, key: Any) -> str:
        """A key as text. Equal keys get equal text, also those that Python cannot hash."""
        if type(key) is str and key[:1] != "$":
            return key
        if type(key) is bytes:
            return "$b" + key.decode("latin-1")
        return "$" + _to_sorted_json(self._plain(key))

    def key_of(self, text: str) -> Any:
        if text[:1] != "$":
            return text
        return text[2:].encode("latin-1") if text[1] == "b" else self.loads(text[1:])

    def _plain(self, value: Any) -> Any:
        kind = type(value)
        if kind in SCALARS:
            return value
        if kind is list:
            return [self._plain(item) for item in value]
        if kind is dict and all(type(key) is str and key[:1] != "$" for key in value):
            return {key: self._plain(item) for key, item in value.items()}
        if kind not in self._tags:
            how = f"a dataclass, named tuple or enum needs StreamsBuilder(types=[{kind.__name__}])"
            raise TypeError(f"a store or internal topic cannot hold a {kind.__name__}; {how}")
        return {f"${kind.__name__}": self._plain(self._tags[kind][0](value))}

    def _untagged(self, fields: dict[str, Any]) -> Any:
        name = next(iter(fields), "")
        if name[:1] != "$":
            return fields
        if name not in self._readers:
            raise TypeError(f"the stored type {name[1:]} is missing in StreamsBuilder(types=…)")
        return self._readers[name](fields[name])
