"""One class per message, for all of its versions.

      class HeartbeatRequest(Message, api_key=12, versions="0-4", flexible="4+"):
          group_id: str = string()
          generation_id: int = int32()
          member_id: str = string()
          group_instance_id: str | None = string("3+", nullable="3+", default=None)

      class HeartbeatResponse(Message, answers=HeartbeatRequest):
          throttle_time_ms: int = int32("1+", ignorable=True)
          error_code: int = int16()

      parts = encode(HeartbeatRequest(group_id="g", generation_id=3), version=4)
      request = decode(HeartbeatRequest, 4, b"".join(parts))

Apache Kafka generates a Java class from each JSON schema at build time. Here the class *is* the
schema, and its encoder and decoder are generated when a version is first used. A field that does
not exist in a version has its default, so handlers need not check versions. The sender gets
`UnsupportedVersion` for a value that the version cannot hold.

These are not dataclasses, because a small metaclass creates them about 20 times as fast.
"""

from __future__ import annotations

import struct as struct_module
from typing import Any, ClassVar, Protocol, dataclass_transform

from minikafka.support.loggers import hidden
from minikafka.wire.compiler import (
    Decode,
    Encode,
    compile_constructor,
    compile_decoder,
    compile_encoder,
)
from minikafka.wire.errors import ErrorCode, KafkaError, MalformedFrame, UnsupportedVersion
from minikafka.wire.types import Field, Part, Versions, versions


class _Declared(type):
    """Turns the fields in a class body into slots."""

    def __new__(
        mcs, name: str, bases: tuple[type, ...], body: dict[str, Any], **options: Any
    ) -> _Declared:
        fields = []
        for key, value in list(body.items()):
            if isinstance(value, Field):
                value.name = key
                fields.append(body.pop(key))
        body["__slots__"] = tuple(field.name for field in fields)
        body["FIELDS"] = tuple(fields)
        return super().__new__(mcs, name, bases, body, **options)


# Without field specifiers, type checkers assume that every field has a default, which is true:
# `int32()` defaults to 0.
@dataclass_transform()
class Struct(metaclass=_Declared):
    """A group of fields in a message. Do not change it after the message is sent."""

    FIELDS: ClassVar[tuple[Field, ...]]

    def __init__(self, *values: Any, **fields: Any) -> None:
        # Replaced by generated code when the class is first used.
        cls = type(self)
        cls.__init__ = compile_constructor(cls)  # type: ignore[method-assign]
        cls.__init__(self, *values, **fields)

    def __eq__(self, other: object) -> bool:
        return type(other) is type(self) and all(
            getattr(self, field.name) == getattr(other, field.name) for field in self.FIELDS
        )

    __hash__ = None  # type: ignore[assignment]

    def __repr__(self) -> str:
        shown = [
            f"{field.name}={_show(field, value)}"
            for field in self.FIELDS
            if (value := shown_value(self, field.name)) != field.default
        ]
        return f"{type(self).__name__}({', '.join(shown)})"


def shown_value(struct: Struct, name: str) -> Any:
    """A field's value, unless it is that of a secret config. Bytes are shown only as a size."""
    value = getattr(struct, name)
    if name == "value" and isinstance(value, str):
        return hidden(getattr(struct, "name", ""), value)
    return value


def _show(field: Field, value: Any) -> str:
    """Shows error codes by name. The field itself is an int, which is faster to decode."""
    if field.name.endswith("error_code"):
        return ErrorCode.of(value).name
    return "None" if value is None else field.kind.show(value)


class _Compiled[F](dict[int, F]):
    """A message's codec functions by version, generated on demand."""

    def __init__(self, cls: type[Message], compiler: Any) -> None:
        self.cls = cls
        self.compiler = compiler

    def __missing__(self, version: int) -> F:
        if version not in self.cls.VERSIONS:
            raise UnsupportedVersion(
                f"{self.cls.__name__} has no version {version}, only {self.cls.VERSIONS}"
            )
        flexible = version in self.cls.FLEXIBLE
        function: F = self.compiler(self.cls, version, flexible)
        self[version] = function
        return function


class Message(Struct):
    """A request, a response, or a versioned record."""

    API_KEY: ClassVar[int]
    """The API key or metadata record type, or -1 if there is none."""
    NAME: ClassVar[str]
    """The API's name, `"Fetch"` for both FetchRequest and FetchResponse."""
    VERSIONS: ClassVar[Versions]
    FLEXIBLE: ClassVar[range]
    """The versions with compact lengths and tagged fields (KIP-482)."""
    REQUEST: ClassVar[type[Message]]
    """The request that this response belongs to."""
    RESPONSE: ClassVar[type[Message]]
    """The response to this request. A request that we send repeats this for `RequestFor`."""
    ENCODERS: ClassVar[dict[int, Encode]]
    DECODERS: ClassVar[dict[int, Decode]]

    def __init_subclass__(
        cls,
        *,
        api_key: int = -1,
        versions: str = "0+",
        flexible: str = "none",
        answers: type[Message] | None = None,
    ) -> None:
        """A response inherits its request's API key and versions."""
        cls.API_KEY = api_key
        cls.NAME = cls.__name__.removesuffix("Request").removesuffix("Response")
        cls.VERSIONS, compact = _range(versions), _range(flexible)
        cls.FLEXIBLE = range(compact.min, compact.max + 1)  # a range is faster
        if answers is not None:
            cls.API_KEY, cls.VERSIONS, cls.FLEXIBLE = (
                answers.API_KEY,
                answers.VERSIONS,
                answers.FLEXIBLE,
            )
            cls.REQUEST, answers.RESPONSE = answers, cls
        cls.ENCODERS = _Compiled(cls, compile_encoder)
        cls.DECODERS = _Compiled(cls, compile_decoder)


class RequestFor[R: Message](Protocol):
    """A request whose response is an `R`.

    With this type, mypy checks that a callback takes the response that belongs to its request.
    """

    API_KEY: ClassVar[int]
    NAME: ClassVar[str]
    VERSIONS: ClassVar[Versions]

    @property
    def RESPONSE(self) -> type[R]: ...


_range = versions  # `versions` is also the name of an option above


def error_response(request: Message, error: KafkaError) -> Message:
    """The response that rejects a request whose response has a top-level error code."""
    fields: dict[str, Any] = {"error_code": error.code}
    if hasattr(request.RESPONSE, "error_message"):
        fields["error_message"] = error.message
    return request.RESPONSE(**fields)


def encode(message: Message, version: int) -> list[Part]:
    """Encode a message as a list of parts to send in order.

    The first part is bytes. Records larger than 4 KB are not copied: they are separate parts, as a
    buffer or as a slice of a file. Raises UnsupportedVersion if the version does not exist or
    cannot hold a value, and ValueError if a number or a string is too large for its field.
    """
    try:
        return message.ENCODERS[version](message)
    except (struct_module.error, ValueError) as error:
        raise ValueError(f"{type(message).__name__} v{version}: {error}") from error


def decode[M: Message](
    cls: type[M],
    version: int,
    frame: bytes | bytearray,
    position: int = 0,
    end: int | None = None,
    *,
    exact: bool = False,
) -> M:
    """Decode the message in frame[position:end]. Raises MalformedFrame if it is not valid.

    Bytes after the last field are ignored. Apache Kafka's brokers and clients do the
    same, and librdkafka 2.15 and 2.16 rely on it: their request for all topics is three bytes too
    long. With `exact` such bytes are an error, as they are in Kafka's metadata log.

    Records are memoryviews of the frame, so they keep all of it in memory. They can be changed if
    the frame is a bytearray.
    """
    stop = len(frame) if end is None else end
    message: M
    try:
        message, reached = cls.DECODERS[version](frame, position, stop)
    except IndexError, struct_module.error:
        reached = stop + 1
    except MalformedFrame as error:
        raise MalformedFrame(f"{cls.__name__} v{version}: {error}") from error
    if reached > stop:
        raise MalformedFrame(f"{cls.__name__} v{version} extends past the end of its frame")
    if exact and reached != stop:
        raise MalformedFrame(
            f"{cls.__name__} v{version} ends {stop - reached} bytes before its frame does"
        )
    return message
