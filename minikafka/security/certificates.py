r"""Turns the name in a client's certificate into a user name (KIP-371).

      CN=alice,OU=Class,O=School    ─ DEFAULT ───────────────────►  the same text
                                    ─ RULE:^CN=([^,]*).*$/$1/L ──►  alice

The first rule that matches the whole name applies. L and U convert to lower and upper case.

Differs: the patterns are Python's regular expressions, and only the first match is replaced.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import NamedTuple

from minikafka.config import ConfigError

RULE = r"\s*(?:DEFAULT|RULE:((?:\\.|[^\\/])*)/((?:\\.|[^\\/])*)/([LU]?))\s*(?:,|$)"

SHORT_NAMES = {
    "commonName": "CN", "organizationalUnitName": "OU", "organizationName": "O",
    "localityName": "L", "stateOrProvinceName": "ST", "countryName": "C",
    "streetAddress": "STREET", "domainComponent": "DC", "userId": "UID",
}  # fmt: skip
NUMBERED = {"emailAddress": ("1.2.840.113549.1.9.1", 0x16), "serialNumber": ("2.5.4.5", 0x13)}
"""RFC 2253 has no names for these. It writes their ids, and their values with an ASN.1 tag."""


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


def subject_text(subject: Sequence[Sequence[tuple[str, str]]]) -> str:
    """Write a subject from Python's `ssl` as Java does (RFC 2253): the last part comes first."""
    return ",".join("+".join(_attribute(*each) for each in part) for part in reversed(subject))


def _attribute(name: str, value: str) -> str:
    if name in NUMBERED:
        number, tag = NUMBERED[name]
        return f"{number}=#{tag:02x}{len(value.encode()):02x}{value.encode().hex()}"
    escaped = re.sub(r'[,=+<>#;"\\]|^ | $', r"\\\g<0>", value)
    return f"{SHORT_NAMES.get(name, name)}={escaped}"
