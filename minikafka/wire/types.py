"""The types of message fields.

      class FetchPartition(Struct):
          partition: int = int32()
          current_leader_epoch: int = int32("9+", default=-1, ignorable=True)
          replica_directory_id: bytes = uuid("17+", tag=0, ignorable=True)

A *kind* (`int32`, `string`, `array(FetchTopic)`, …) is an encoding. Calling it declares a *field*,
with its versions, its default, and whether it may be null. The names and defaults are those of
Kafka's message schemas (`clients/src/main/resources/common/message/README.md`), so a declaration
can be compared with the original.

Starting with a message's first *flexible* version (KIP-482), lengths are varints, and structs have
tagged fields:

                 before                           flexible ("compact")
      string     int16 length, UTF-8              uvarint length + 1, UTF-8
      bytes      int32 length, bytes              uvarint length + 1, bytes
      array      int32 count, elements            uvarint count + 1, elements
      null       length -1                        length 0
      struct     its fields                       its fields, then its tagged fields

      tagged fields   uvarint count, then each: uvarint tag, uvarint size, value

Tagged fields with default values are omitted, and a reader skips unknown tags, so Kafka can add
fields without a new version.

**UUIDs**, such as topic ids, are 16 `bytes`, which is the fastest form. `uuid_text` formats them as
Kafka's tools do.
"""

from __future__ import annotations

from functools import lru_cache
from typing import TYPE_CHECKING, Any, NamedTuple, Protocol

if TYPE_CHECKING:
    from collections.abc import Sequence
    from random import Random

    from minikafka.wire.schema import Struct


class Sendable(Protocol):
    """Bytes that may be in a file, such as a slice of a segment."""

    def __len__(self) -> int: ...
    def read(self) -> bytes: ...


Buffer = bytes | bytearray | memoryview
Records = Buffer | Sendable | None
"""The value of a records field. Decoding gives a memoryview of the frame, without a copy."""

Part = Buffer | Sendable
"""A part of an encoded message."""


def joined(parts: Sequence[Part]) -> bytes:
    """Join an encoded message into bytes, reading any parts that are in files."""
    if len(parts) == 1 and type(parts[0]) is bytes:
        return parts[0]
    memory = (bytes, bytearray, memoryview)
    return b"".join(part if isinstance(part, memory) else part.read() for part in parts)


class Versions(NamedTuple):
    """An inclusive range of versions: `3 in Versions(1, 4)`."""

    min: int
    max: int

    def __contains__(self, version: object) -> bool:
        return isinstance(version, int) and self.min <= version <= self.max

    def __str__(self) -> str:
        return f"{self.min}-{self.max}"


NO_VERSION = Versions(0, -1)
_LAST = 0x7FFF


def versions(text: str | None) -> Versions:
    """Parse a range in the notation of Kafka's schemas: `"4"`, `"7-12"`, `"9+"`, `"none"`."""
    if text is None or text == "none":
        return NO_VERSION
    if text.endswith("+"):
        return Versions(int(text[:-1]), _LAST)
    first, _, last = text.partition("-")
    return Versions(int(first), int(last or first))


class _Unset:
    """Marks a missing default, since None is a valid default."""


_UNSET: Any = _Unset()


class Field:
    """One declared field of a struct."""

    __slots__ = (
        "_default",
        "compact",
        "ignorable",
        "kind",
        "name",
        "nullable",
        "tag",
        "tagged",
        "versions",
    )

    def __init__(self, kind: Kind, exists: str) -> None:
        self.kind = kind
        self.name = ""  # set when its class is created
        self.versions = versions(exists)
        self.nullable = NO_VERSION
        self.tag = 0
        self.tagged = NO_VERSION  # the versions in which it is a tagged field
        self.ignorable = False
        self.compact = True  # applies to flexible versions; False for one header field
        self._default: Any = _UNSET

    @property
    def default(self) -> Any:
        """The default value. Default structs are shared, so replace them instead of mutating
        them."""
        if self._default is _UNSET:
            self._default = self.kind.empty()
        return self._default

    @property
    def is_fresh(self) -> bool:
        """Whether each object gets a new empty list as its default."""
        return isinstance(self.kind, ArrayKind) and self.default is not None


class Kind:
    """The encoding of a value. Calling it declares a field."""

    def empty(self) -> Any:
        """The default value for fields of this kind."""
        raise NotImplementedError

    def show(self, value: Any) -> str:
        """The value as readable text."""
        return repr(value)

    def __call__(
        self,
        exists: str = "0+",
        *,
        default: Any = _UNSET,
        nullable: str | None = None,
        ignorable: bool = False,
        tag: int | None = None,
        tagged: str | None = None,
        compact: bool = True,
    ) -> Any:
        """Declare a field.

        `exists`    the versions that have it
        `default`   its default in all versions; if omitted, zero, "" or []
        `nullable`  the versions in which None is allowed
        `ignorable` versions without the field drop its value; otherwise they raise
                    UnsupportedVersion for any value but the default
        `tag`       the number of a tagged field, in the versions `tagged` (or in all)
        `compact`   False keeps the old length encoding in flexible versions
        """
        field = Field(self, exists)
        field._default = default
        field.nullable = versions(nullable)
        field.ignorable = ignorable
        field.compact = compact
        if tag is not None:
            field.tag = tag
            field.tagged = versions(tagged or exists)
        return field


class FixedKind(Kind):
    """A number, boolean or UUID of `size` bytes. `code` is its `struct` format."""

    def __init__(self, code: str, size: int, zero: Any) -> None:
        self.code = code
        self.size = size
        self.zero = zero

    def empty(self) -> Any:
        return self.zero


class UuidKind(FixedKind):
    def show(self, value: Any) -> str:
        return uuid_text(value)


class VariableKind(Kind):
    """A string, bytes or records: a length, then content. `code` encodes a non-compact length."""

    def __init__(self, name: str, code: str, empty: Any) -> None:
        self.name = name
        self.code = code
        self._empty = empty

    def empty(self) -> Any:
        return self._empty

    def show(self, value: Any) -> str:
        return repr(value) if value is None or isinstance(value, str) else f"<{len(value)} bytes>"


class StructKind(Kind):
    def __init__(self, cls: type[Struct]) -> None:
        self.cls = cls

    def empty(self) -> Any:
        return self.cls()


class ArrayKind(Kind):
    def __init__(self, element: Kind) -> None:
        self.element = element

    def empty(self) -> Any:
        return []

    def show(self, value: Any) -> str:
        if value is None:
            return "None"
        shown = [self.element.show(item) for item in value[:_SHOWN]]
        if len(value) > _SHOWN:
            shown.append(f"… {len(value) - _SHOWN} more")
        return f"[{', '.join(shown)}]"


_SHOWN = 8  # elements of an array that `repr` shows

ZERO_UUID = bytes(16)
"""No id: Kafka's `Uuid.ZERO_UUID`."""

boolean = FixedKind("?", 1, False)
int8 = FixedKind("b", 1, 0)
int16 = FixedKind("h", 2, 0)
uint16 = FixedKind("H", 2, 0)
int32 = FixedKind("i", 4, 0)
uint32 = FixedKind("I", 4, 0)
int64 = FixedKind("q", 8, 0)
float64 = FixedKind("d", 8, 0.0)
uuid = UuidKind("16s", 16, ZERO_UUID)
string = VariableKind("string", "h", "")
bytes_ = VariableKind("bytes", "i", b"")
records = VariableKind("records", "i", None)


def struct(cls: type[Struct], exists: str = "0+", **options: Any) -> Any:
    """Declare a field that holds one nested struct. For the options see `Kind.__call__`."""
    return StructKind(cls)(exists, **options)


def array(element: Kind | type[Struct], exists: str = "0+", **options: Any) -> Any:
    """Declare a field that holds a list of structs, or of values of one kind."""
    kind = element if isinstance(element, Kind) else StructKind(element)
    return ArrayKind(kind)(exists, **options)


def uuid_text(value: bytes) -> str:
    """Format a UUID as Kafka does: 22 characters of URL-safe base64, `AAAA…AAQ`."""
    from base64 import urlsafe_b64encode

    return urlsafe_b64encode(value).rstrip(b"=").decode()


@lru_cache(maxsize=1024)
def uuid_from_text(text: str) -> bytes:
    """Parse a UUID in Kafka's format. Raises ValueError if it is invalid."""
    from base64 import urlsafe_b64decode

    value = urlsafe_b64decode(text + "==")
    if len(value) != len(ZERO_UUID):
        raise ValueError(f"{text!r} is not a UUID: {len(value)} bytes instead of 16")
    return value


def is_uuid(text: str) -> bool:
    """Whether this is a UUID in Kafka's format."""
    try:
        return uuid_text(uuid_from_text(text)) == text
    except ValueError:
        return False


def random_uuid(random: Random) -> bytes:
    """A random version 4 UUID whose text does not start with a dash (`Uuid.randomUuid`).

    Command-line tools would mistake a leading dash for an option. Ids that Kafka reserves are not
    version 4, so this never returns them.
    """
    while True:
        value = bytearray(random.randbytes(16))
        value[6] = value[6] & 0x0F | 0x40
        value[8] = value[8] & 0x3F | 0x80
        if value[0] >> 2 != 62:  # the first six bits are the first character; 62 is "-"
            return bytes(value)
