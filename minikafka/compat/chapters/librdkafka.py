"""What earlier chapters import in order to continue without confluent-kafka or trustme."""

import struct

from minikafka.engine.runtime.capture import Captured
from minikafka.lab.course.helpers.optional_packages import has_package

_RECORDED = (
    "000000400012000300000001000772646b61666b610017636f6e666c75656e742d6b61666b612d707974686f6e16"
    "322e31362e322d72646b61666b612d322e31362e3000",
    "0000002e0003000d00000002000772646b61666b61000200000000000000000000000000000000076f7264657273"
    "00010000",
    "0000007c0000000a00000002000772646b61666b610000ffff0000753002076f7264657273020000000053000000"
    "0000000000000000460000000002822f0de200000000000000000000000003e800000000000003e8ffffffffffff"
    "ffffffffffffffff00000001280000000665766516616e20657370726573736f00000000",
)


def has_librdkafka(otherwise: str = "It is skipped.") -> bool:
    """Whether confluent-kafka can be imported. If it cannot, this tells the reader."""
    return has_package("confluent-kafka", otherwise)


def has_trustme() -> bool:
    """The same for trustme, which makes certificates."""
    return has_package("trustme")


def recorded_requests() -> list[Captured]:
    """The ApiVersions, Metadata and Produce requests that librdkafka 2.16 sent in chapter 03."""
    frames = map(bytes.fromhex, _RECORDED)
    return [Captured._make((False, *struct.unpack(">hhi", each[4:12]), each)) for each in frames]
