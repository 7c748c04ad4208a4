"""SCRAM (RFC 5802): both ends prove that they know a password, and neither sends it.

      client                                                        broker
      n,,n=alice,r=NONCE                                   ─►       looks up alice's credential
                                                           ◄─       r=NONCE+MORE,s=SALT,i=4096
      c=biws,r=NONCE+MORE,p=PROOF                          ─►       checks the proof
      checks the signature                                 ◄─       v=SIGNATURE

      password ─► salted password ─┬─► client key ─► stored key     The broker keeps only
                                   └─► server key                   the last two (KIP-84).

The proof is the client key, masked with a signature of this conversation. The nonces make every
conversation different, so a recorded proof is useless. An eavesdropper can still try out guesses of
the password, and read the rest of the connection: only TLS prevents that.

As in Kafka, passwords are UTF-8 and are not normalised, and there is no channel binding.

Differs: a user name may have any characters. Kafka's SCRAM accepts only ASCII names.
Differs: the broker accepts a SCRAM login of librdkafka before 2.6.1, whose final nonce repeats its
own part. Kafka refuses it.
"""

from __future__ import annotations

import hmac
import re
from base64 import b64decode, b64encode
from collections.abc import Callable, Generator
from hashlib import new as digest
from hashlib import pbkdf2_hmac

from minikafka.wire.errors import AuthenticationError, ErrorCode
from minikafka.wire.messages.metadata_records import UserScramCredentialRecord as Credential

MECHANISMS = {"SCRAM-SHA-256": 1, "SCRAM-SHA-512": 2}
"""The number of each mechanism in requests and records."""
MIN_ITERATIONS, MAX_ITERATIONS = 4096, 16384
"""Kafka's limits for a credential."""
MAX_CLIENT_ITERATIONS = 1 << 20
"""A server must not keep a client busy for long."""

BASE64 = "(?:[A-Za-z0-9+/]{4})*(?:[A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?"
NAME = "(?:[^,=\0]|=2C|=3D)+"
NONCE = r"[!-+\--~]+"
EXTENSIONS = "(?:,[A-Za-z]+=[^,]*)*"
CLIENT_FIRST = f"(n,(?:a=({NAME}))?,)(n=({NAME}),r=({NONCE})({EXTENSIONS}))"
SERVER_FIRST = f"r=({NONCE}),s=({BASE64}),i=([0-9]{{1,9}}){EXTENSIONS}"
CLIENT_FINAL = f"(c=({BASE64}),r=({NONCE}){EXTENSIONS}),p=({BASE64})"
SERVER_FINAL = f"v=({BASE64}){EXTENSIONS}"

WRONG = "the user name or the password is wrong"


def salted_password(mechanism: str, password: str, salt: bytes, iterations: int) -> bytes:
    """Hash the password many times, so that each guess is slow."""
    return pbkdf2_hmac(_hash(mechanism), password.encode(), salt, iterations)


def credential(
    user: str, mechanism: str, salt: bytes, salted: bytes, iterations: int
) -> Credential:
    """What a broker stores. It can check a proof with this, but cannot make one."""
    name = _hash(mechanism)
    stored_key = digest(name, hmac.digest(salted, b"Client Key", name)).digest()
    server_key = hmac.digest(salted, b"Server Key", name)
    return Credential(user, MECHANISMS[mechanism], salt, stored_key, server_key, iterations)


def client(mechanism: str, user: str, password: str, nonce: str) -> Generator[bytes, bytes]:
    """Yields the client's messages, and receives the broker's. Raises AuthenticationError."""
    name = _hash(mechanism)
    first = f"n={user.replace('=', '=3D').replace(',', '=2C')},r={nonce}"
    challenge = _parse(SERVER_FIRST, (yield f"n,,{first}".encode()))
    both_nonces, salt, iterations = challenge[1], b64decode(challenge[2]), int(challenge[3])
    if not both_nonces.startswith(nonce):
        raise refused("the broker has answered with another nonce")
    if not MIN_ITERATIONS <= iterations <= MAX_CLIENT_ITERATIONS:
        raise refused(f"the broker asks for {iterations} iterations")
    salted = salted_password(mechanism, password, salt, iterations)
    keys = credential(user, mechanism, salt, salted, iterations)
    final = f"c=biws,r={both_nonces}"
    conversation = f"{first},{challenge[0]},{final}".encode()
    client_key = hmac.digest(salted, b"Client Key", name)
    proof = _xor(client_key, hmac.digest(keys.stored_key, conversation, name))
    signature = _parse(SERVER_FINAL, (yield f"{final},p=".encode() + b64encode(proof)))
    expected = hmac.digest(keys.server_key, conversation, name)
    if not hmac.compare_digest(b64decode(signature[1]), expected):
        raise refused("the broker has not proved that it knows the password")


def server(
    mechanism: str, find: Callable[[str], Credential | None], nonce: str, message: bytes
) -> Generator[bytes, bytes, tuple[str, bytes]]:
    """The broker's side. Returns the user and the last message. Raises AuthenticationError."""
    name = _hash(mechanism)
    header, acts_as, first, escaped, own_nonce, extensions = _parse(CLIENT_FIRST, message).groups()
    user = escaped.replace("=2C", ",").replace("=3D", "=")
    keys = find(user)
    if keys is None or acts_as not in (None, escaped) or ",tokenauth=true" in extensions:
        raise refused(WRONG)
    challenge = f"r={own_nonce}{nonce},s={b64encode(keys.salt).decode()},i={keys.iterations}"
    final, binding, nonces, proof = _parse(CLIENT_FINAL, (yield challenge.encode())).groups()
    conversation = f"{first},{challenge},{final}".encode()
    client_key = _xor(b64decode(proof), hmac.digest(keys.stored_key, conversation, name))
    if (
        not hmac.compare_digest(digest(name, client_key).digest(), keys.stored_key)
        or not nonces.endswith(own_nonce + nonce)  # before 2.6.1, librdkafka repeats its own
        or b64decode(binding) != header.encode()
    ):
        raise refused(WRONG)
    return user, b"v=" + b64encode(hmac.digest(keys.server_key, conversation, name))


def refused(why: str) -> AuthenticationError:
    return AuthenticationError(ErrorCode.SASL_AUTHENTICATION_FAILED, why)


def _parse(pattern: str, message: bytes) -> re.Match[str]:
    found = re.fullmatch(pattern, str(message, "utf-8", "replace"))
    if found is None:
        raise refused("a SCRAM message is malformed")
    return found


def _hash(mechanism: str) -> str:
    return f"sha{mechanism[-3:]}"


def _xor(left: bytes, right: bytes) -> bytes:
    return bytes(a ^ b for a, b in zip(left, right, strict=False))
