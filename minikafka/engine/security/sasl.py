"""SASL: a conversation at the start of a connection, in which the client proves who it is.

      ApiVersions       ─►
      SaslHandshake     ─►    the mechanism: PLAIN, SCRAM-SHA-256 or SCRAM-SHA-512
      SaslAuthenticate  ─►    one message of that mechanism; SCRAM needs two (scram.py)
      Metadata, …       ─►    from here on, every request belongs to User:alice

Each end of a mechanism is a generator, which yields its messages and receives those of the other
end. PLAIN (RFC 4616) is a single message, with the password in clear text.
"""

from __future__ import annotations

import hmac
from collections.abc import Callable, Generator, Mapping

from minikafka.engine.security import scram
from minikafka.wire.messages.metadata_records import UserScramCredentialRecord

NONCE_BYTES = 18

Client = Generator[bytes, bytes]
Server = Generator[bytes, bytes, tuple[str, bytes]]
RandomBytes = Callable[[int], bytes]


def client(mechanism: str, user: str, password: str, random_bytes: RandomBytes) -> Client:
    """The client's side. Raises AuthenticationError."""
    if mechanism == "PLAIN":
        yield f"\0{user}\0{password}".encode()
    else:
        yield from scram.client(mechanism, user, password, random_bytes(NONCE_BYTES).hex())


def server(
    mechanism: str,
    passwords: Mapping[str, str],
    find: Callable[[str, int], UserScramCredentialRecord | None],
    random_bytes: RandomBytes,
) -> Server:
    """The broker's side. Returns the user and the last message. Raises AuthenticationError.

    PLAIN checks the `passwords` in the broker's file. SCRAM uses `find` to get a user's credential
    for the mechanism with that number.
    """
    message = yield b""
    if mechanism != "PLAIN":
        number, nonce = scram.MECHANISMS[mechanism], random_bytes(NONCE_BYTES).hex()
        return (yield from scram.server(mechanism, lambda user: find(user, number), nonce, message))
    if message.count(b"\0") != 2:
        raise scram.refused("a PLAIN message is malformed")
    acts_as, name, password = message.split(b"\0")
    user = name.decode(errors="replace")
    is_right = hmac.compare_digest(password, passwords.get(user, "").encode())
    if not (is_right and password and acts_as in (b"", name)):
        raise scram.refused(scram.WRONG)
    return user, b""
