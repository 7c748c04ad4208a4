"""Who may use an HTTP server: users and passwords for HTTP Basic authentication (RFC 7617).

    MINIKAFKA_HTTP_CREDENTIALS=ann:her-password minikafka rest --listen 0.0.0.0:8082
    curl --user ann:her-password 192.0.2.1:8082/topics

They come from the environment or from a file, because every user of a machine can read the
arguments of a process.

The servers have no TLS, and Basic authentication does not encrypt the password. So a network that
others can read needs a reverse proxy with TLS.
"""

from __future__ import annotations

import os
from base64 import b64encode
from collections.abc import Mapping
from hashlib import sha256
from hmac import compare_digest
from ipaddress import ip_address

from minikafka.engine.config import ConfigError

VARIABLE = "MINIKAFKA_HTTP_CREDENTIALS"
CHALLENGE = {"WWW-Authenticate": 'Basic realm="minikafka", charset="UTF-8"'}
"""With this header in a 401 response, a browser asks for the password."""


class Credentials:
    """`passwords` is by user; the default is the environment's. Without users, all may enter."""

    def __init__(self, passwords: Mapping[str, str] | None = None) -> None:
        if passwords is None:
            user, _, password = (given := os.environ.get(VARIABLE, "")).partition(":")
            passwords = {user: password} if given else {}
        if not all(user and ":" not in user and word for user, word in passwords.items()):
            raise ConfigError(f"HTTP credentials, as in {VARIABLE}, must be USER:PASSWORD")
        tokens = (b64encode(f"{user}:{word}".encode()) for user, word in passwords.items())
        self._digests = [sha256(token).digest() for token in tokens]

    def require_for(self, host: str, hint: str = "") -> None:
        """Raise ConfigError if other machines could use a server on `host` without a password."""
        if not (self._digests or is_loopback(host)):
            raise ConfigError(
                f"other machines can reach an HTTP server on {host or 'all addresses'}, so it "
                f"needs a password: set the environment variable {VARIABLE} to USER:PASSWORD{hint}"
            )

    def admit(self, authorization: str) -> bool:
        """Check an Authorization header. The time depends on neither a password nor its length."""
        scheme, _, token = authorization.partition(" ")
        digest = sha256(token.strip().encode()).digest()
        matches = [compare_digest(digest, each) for each in self._digests]
        return not matches or (scheme.lower() == "basic" and any(matches))


def is_loopback(host: str) -> bool:
    """Whether only this machine can reach the address. Other names could resolve to anything."""
    try:
        return ip_address(host.strip("[]")).is_loopback
    except ValueError:
        return host.lower() == "localhost"
