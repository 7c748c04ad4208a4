r"""Turns the name in a client's certificate into a user name (KIP-371).

      CN=alice,OU=Class,O=School    ─ DEFAULT ───────────────────►  the same text
                                    ─ RULE:^CN=([^,]*).*$/$1/L ──►  alice

The first rule that matches the whole name applies. L and U convert to lower and upper case.

Differs: the patterns in `ssl.principal.mapping.rules` are Python's regular expressions, and only
the first match is replaced. Kafka uses Java's, and replaces each match.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from itertools import repeat
from typing import NamedTuple

from minikafka.engine.config import ConfigError

RULE = r"\s*(?:DEFAULT|RULE:((?:\\.|[^\\/])*)/((?:\\.|[^\\/])*)/([LU]?))\s*(?:,|$)"

SHORT_NAMES = {
    "commonName": "CN", "organizationalUnitName": "OU", "organizationName": "O",
    "localityName": "L", "stateOrProvinceName": "ST", "countryName": "C",
    "streetAddress": "STREET", "domainComponent": "DC", "userId": "UID",
}  # fmt: skip
UTF8, PRINTABLE, IA5 = 0x0C, 0x13, 0x16
TAGS = {"emailAddress": IA5, "serialNumber": PRINTABLE, "dnQualifier": PRINTABLE}
"""The attributes whose values are not in UTF-8, with their ASN.1 tags."""


class MappingRule(NamedTuple):
    pattern: re.Pattern[str]
    replacement: str
    case: str


def mapping_rules(text: str) -> list[MappingRule]:
    """Parse `ssl.principal.mapping.rules`. Raises ConfigError."""
    try:
        if not re.fullmatch(f"(?:{RULE})+", text):
            raise re.error("must be DEFAULT or RULE:pattern/replacement/, separated by commas")
        rules = []
        for found in re.finditer(RULE, text):
            pattern, replacement, case = found.groups() if found[1] else ("(?s).*", "$0", "")
            replacement = re.sub(r"\$([0-9])", r"\\g<\1>", replacement).replace(r"\/", "/")
            rules.append(MappingRule(re.compile(pattern), replacement, case))
            rules[-1].pattern.sub(replacement, "")  # checks the numbers of the groups
    except (re.error, IndexError) as error:
        raise ConfigError(f"ssl.principal.mapping.rules = {text}: {error}") from None
    return rules


def user_of(subject: str, rules: Sequence[MappingRule]) -> str | None:
    """The user name, or None if no rule matches."""
    for pattern, replacement, case in rules:
        if found := pattern.fullmatch(subject):
            user = found.expand(replacement)
            return {"L": user.lower(), "U": user.upper()}.get(case, user)
    return None


def subject_text(subject: Sequence[Sequence[tuple[str, str]]], certificate: bytes = b"") -> str:
    """Write a subject from Python's `ssl` as Java does (RFC 2253): the last part comes first.

    An attribute without a short name is written as its id and its encoded value. Only the
    `certificate`, in DER, has the exact encoding. Without it, the usual one is assumed.
    """
    encoded = _subject_values(certificate) if certificate else repeat(b"")
    parts = ["+".join(_attribute(*each, next(encoded)) for each in part) for part in subject]
    return ",".join(reversed(parts))


def _attribute(name: str, value: str, encoded: bytes) -> str:
    if name in SHORT_NAMES:
        escaped = re.sub(r'[,=+<>#;"\\]', r"\\\g<0>", value)
        escaped = re.sub(r"^ +| +\Z", lambda spaces: "\\ " * len(spaces[0]), escaped)
        return f"{SHORT_NAMES[name]}={escaped}"
    import ssl  # it loads slowly, and only a listener with TLS gets here

    number = name if name[0].isdecimal() else ssl._ASN1Object.fromname(name).oid
    usual = bytes([TAGS.get(name, UTF8), len(value.encode()) & 0xFF]) + value.encode()
    return f"{number}=#{(encoded or usual).hex()}"


def _subject_values(certificate: bytes) -> Iterator[bytes]:
    """The encoded value of each attribute in a certificate's subject (RFC 5280, §4.1)."""
    fields = _elements(_elements(certificate)[0])
    has_version = fields[0][0] == 0xA0
    for part in _elements(fields[4 + has_version]):
        for attribute in _elements(part):
            yield _elements(attribute)[1]


def _elements(sequence: bytes) -> list[bytes]:
    """The elements of a DER sequence or set, each with its tag and its length."""

    def bounds(at: int) -> tuple[int, int]:
        length, start = sequence[at + 1], at + 2
        if length > 0x80:  # the length is in the following bytes
            start += length - 0x80
            length = int.from_bytes(sequence[at + 2 : start])
        return start, start + length

    elements, (at, end) = [], bounds(0)
    while at < end:
        elements.append(sequence[at : bounds(at)[1]])
        at += len(elements[-1])
    return elements
