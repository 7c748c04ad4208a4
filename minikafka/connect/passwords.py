"""Keeps passwords out of responses and logs.

    connection.password = s3cret                     [hidden]
    connection.url = postgresql://ann:s3cret@db/x    postgresql://ann:[hidden]@db/x

Differs: the REST API hides passwords, whereas Kafka Connect's returns them. As in Kafka, the config
topic holds them in plain text.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from urllib.parse import quote, unquote

from minikafka.engine.config import ConfigError, ConfigTable, ConfigType

MASK = "[hidden]"

SECRET_NAME = re.compile(
    r"passw|passphrase|pwd|secret|credential|jaas|user\.info|token$|(api|access|private|store).?key$",
    re.IGNORECASE,
)
IN_URL = re.compile(
    # user:password@host, but not host:5432/db?user=a@b
    r"//[^:/]{0,200}:(?!\d+/[^@]{0,200}\?)(.{1,1000})@|(?:password|pwd)=([^&;]+)",
    re.IGNORECASE,
)


class Passwords:
    """The passwords in one connector's config. `table` has the connector's own settings."""

    def __init__(self, config: Mapping[str, str], table: ConfigTable) -> None:
        self._config = config
        self._names = {
            name
            for name in config
            if SECRET_NAME.search(name)
            or (name in table and table[name].type is ConfigType.PASSWORD)
        }

    def masked(self) -> dict[str, str]:
        """The config without its passwords."""
        return {
            name: MASK if value and name in self._names else IN_URL.sub(_mask, value)
            for name, value in self._config.items()
        }

    def hide(self, text: str) -> str:
        """Remove the passwords from a message, also in their URL-encoded and quoted forms."""
        forms = {
            form
            for each in self._passwords()
            for form in (each, unquote(each), quote(each, safe=""), repr(each)[1:-1])
        }
        for form in sorted(forms - {""}, key=lambda form: (-len(form), form)):
            text = text.replace(form, "\0")
        return text.replace("\0", MASK)

    def restore(self, given: Mapping[str, str]) -> dict[str, str]:
        """Put the passwords back into a config that a client has read, changed and returned."""
        masked, config = self.masked(), dict(given)
        for name, value in given.items():
            if value == masked.get(name):
                config[name] = self._config[name]
            elif MASK in value:
                raise ConfigError(f"{name} contains {MASK}: write the password in its place")
        return config

    def _passwords(self) -> Iterator[str]:
        for name, value in self._config.items():
            if name in self._names:
                yield value.strip()
            yield from (found[1] or found[2] for found in IN_URL.finditer(value))


def _mask(found: re.Match[str]) -> str:
    start, end = found.span(1 if found[1] else 2)
    return found.string[found.start() : start] + MASK + found.string[end : found.end()]
