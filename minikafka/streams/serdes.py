"""How keys and values become bytes.

A program names a `Serde` for each topic that it reads or writes. Stores and internal topics need
none. They use a `Codec`: JSON, with a tag for each type that JSON would change.

    3                 3
    {"n": (1, 2)}     {"n":{"$tuple":[1,2]}}
    {7: "a"}          {"$dict":[[7,"a"]]}

A value therefore comes back as it was put in, also after its store was restored. Any other type is
refused, and so is a subclass. Unlike pickle, this runs no code from a topic.

A dataclass is stored with all its attributes, and is rebuilt without `__init__`, which might
compute them again. An attribute of another type is left to `__init__`, if that gives an equal one.
A key is stored more briefly, because its text is its identity: a dataclass has only the arguments
of `__init__`, and a datetime has its offset instead of its zone. A fixed offset of another library,
such as dateutil, comes back as a `timezone`.

Differs: stores and internal topics need no serdes, because they use JSON. Kafka Streams needs
serdes for them, so the two cannot read each other's internal topics.
"""

from __future__ import annotations

import dataclasses
import json
from base64 import b64decode, b64encode
from collections import Counter
from collections.abc import Callable, Iterable
from contextlib import suppress
from datetime import date, datetime, timezone
from decimal import Decimal
from enum import Enum
from functools import partial
from typing import Any, NamedTuple
from zoneinfo import ZoneInfo


class Serde(NamedTuple):
    """A pair of functions that convert keys or values to bytes and back.

        numbers = Serde(lambda number: b"%d" % number, int)
        StreamsBuilder().stream("prices", value_serde=numbers)

    None stays None.
    """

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


def _is_fixed(zone: Any) -> bool:
    """Whether a zone of another library is a mere offset, so that `timezone` can replace it."""
    with suppress(NotImplementedError, AttributeError):
        return (
            type(zone) is not ZoneInfo and not zone.dst(None) and zone.utcoffset(None) is not None
        )
    return False


def _write_datetime(moment: datetime) -> Any:
    zone = moment.tzinfo
    if zone is None or type(zone) is timezone or _is_fixed(zone):
        return [moment.isoformat(), None, 1] if moment.fold else moment.isoformat()
    if type(zone) is not ZoneInfo or zone.key is None:
        raise TypeError(f"a store cannot hold the zone {zone!r}; use ZoneInfo(name) or timezone")
    return [moment.isoformat(), zone.key, moment.fold]


def _read_datetime(stored: Any) -> datetime:
    text, zone, fold = (stored, None, 0) if isinstance(stored, str) else stored
    moment = datetime.fromisoformat(text)
    return moment.replace(tzinfo=ZoneInfo(zone) if zone else moment.tzinfo, fold=fold)


def _attributes(value: Any) -> dict[str, Any]:
    """Those in slots too, but not the alias that `Box[int](…)` leaves in a generic object."""
    state: Any = object.__getstate__(value) or {}
    state = {**(state[0] or {}), **state[1]} if isinstance(state, tuple) else state
    return {name: item for name, item in state.items() if name != "__orig_class__"}


def _read_object(kind: Any, stored: Any) -> Any:
    if isinstance(stored, dict):
        return kind(**stored)
    [state], fields, value = stored, dataclasses.fields(kind), object.__new__(kind)
    if not all(it.name in state or hasattr(value, it.name) for it in fields):  # a field is new
        value = kind(**{it.name: state[it.name] for it in fields if it.init and it.name in state})
    for name, item in state.items():
        object.__setattr__(value, name, item)
    return value


def _write_key_object(key: Any) -> dict[str, Any]:
    fields = dataclasses.fields(key)
    arguments = {field.name: getattr(key, field.name) for field in fields if field.init}
    rebuilt = type(key)(**arguments)
    for name in [field.name for field in fields if field.compare]:
        old, new = getattr(key, name, None), getattr(rebuilt, name, None)
        if old is not new and old != new:
            raise TypeError(f"{key!r:.100} cannot be a key, because __init__ changes its {name}")
    return arguments


def _write_named_tuple(value: Any) -> list[Any]:
    if getattr(value, "__dict__", None):
        raise TypeError(f"a store cannot hold the attributes of {value!r:.100}; use a dataclass")
    return list(value)


_TAGS: dict[type, Tag] = {
    tuple: (list, tuple),
    set: (lambda items: sorted(items, key=repr), set),
    dict: (lambda pairs: [[*pair] for pair in pairs.items()], dict),
    Counter: (dict, Counter),
    bytes: (lambda data: b64encode(data).decode(), b64decode),
    Decimal: (str, Decimal),
    date: (date.isoformat, date.fromisoformat),
    datetime: (_write_datetime, _read_datetime),
}


def _tag_of(kind: Any) -> Tag:
    if isinstance(kind, type) and dataclasses.is_dataclass(kind):
        if any(base.__module__ == "builtins" for base in kind.__mro__[:-1]):
            raise TypeError(f"{kind.__name__} extends a built-in type, whose content would be lost")
        return _attributes, partial(_read_object, kind)
    if hasattr(kind, "_make"):
        return _write_named_tuple, kind._make
    if isinstance(kind, type) and issubclass(kind, Enum):
        return lambda member: member.value, kind
    raise TypeError(f"types must be dataclasses, named tuples or enums, not {kind!r}")


class Codec:
    """The format of stores and internal topics. `types` are the program's own classes."""

    def __init__(self, types: Iterable[type] = ()) -> None:
        self._tags = _TAGS | {kind: _tag_of(kind) for kind in (Windowed, *types)}
        self._readers = {f"${kind.__name__}": tag[1] for kind, tag in self._tags.items()}
        self._writers = {kind: tag[0] for kind, tag in self._tags.items()}
        self._key_writers = {
            kind: _write_key_object if write is _attributes else write
            for kind, write in self._writers.items()
        } | {datetime: datetime.isoformat}
        if len(self._readers) < len(self._tags):
            raise ValueError("each of the types needs a name of its own")

    def dumps(self, value: Any) -> bytes:
        return _to_json(self._plain(value, self._writers)).encode("utf-8", "surrogatepass")

    def loads(self, data: bytes | str) -> Any:
        if type(data) is bytes and b'{"$' not in data:
            return json.loads(data)
        return json.loads(data, object_hook=self._untagged)

    def key_text(self, key: Any) -> str:
        """A key as text. Keys need not be hashable, and their types count: 1 is not 1.0."""
        if type(key) is str and key[:1] != "$":
            return key
        if type(key) is bytes:
            return "$b" + key.decode("latin-1")
        return "$" + _to_sorted_json(self._plain(key, self._key_writers))

    def key_of(self, text: str) -> Any:
        if text[:1] != "$":
            return text
        return text[2:].encode("latin-1") if text[1] == "b" else self.loads(text[1:])

    def _plain(self, value: Any, writers: dict[type, Any]) -> Any:
        kind = type(value)
        if kind in SCALARS:
            return value
        if kind is list:
            return [self._plain(item, writers) for item in value]
        if kind is dict and all(type(key) is str and key[:1] != "$" for key in value):
            return {key: self._plain(item, writers) for key, item in value.items()}
        if kind not in self._tags:
            how = f"a dataclass, named tuple or enum needs StreamsBuilder(types=[{kind.__name__}])"
            raise TypeError(f"a store or internal topic cannot hold a {kind.__name__}; {how}")
        if writers[kind] is _attributes:
            return {f"${kind.__name__}": self._plain_object(value)}
        return {f"${kind.__name__}": self._plain(writers[kind](value), writers)}

    def _plain_object(self, value: Any) -> Any:
        """All attributes in a list, or else the arguments from which `__init__` rebuilds them."""
        others = _attributes(value)
        names = [it.name for it in dataclasses.fields(value) if it.init and it.name in others]
        arguments = {name: others.pop(name) for name in names}
        plain = self._plain(arguments, self._writers)
        try:
            return [plain | {name: self._plain(it, self._writers) for name, it in others.items()}]
        except TypeError:
            with suppress(TypeError, AttributeError):
                rebuilt = type(value)(**self.loads(_to_json(plain)))
                if all(getattr(rebuilt, name) == it for name, it in (arguments | others).items()):
                    return plain
            raise

    def _untagged(self, fields: dict[str, Any]) -> Any:
        name = next(iter(fields), "")
        if name[:1] != "$":
            return fields
        if name not in self._readers:
            raise TypeError(f"the stored type {name[1:]} is missing in StreamsBuilder(types=…)")
        return self._readers[name](fields[name])
