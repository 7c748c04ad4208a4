"""Users, TLS certificates and the matching client configs for a test broker.

Clients connect to one listener. The brokers and their internal admin client use a second listener,
where they authenticate as a super user with a random password, so that a test's ACLs cannot lock
them out.
"""

from __future__ import annotations

import os
from collections.abc import Mapping
from hashlib import sha256
from pathlib import Path
from typing import Any

from minikafka.engine.security.config import MECHANISMS, PROTOCOLS, jaas_text

INTERNAL = "INTERNAL"
OWN_USER = "minikafka"

NAMES = {
    "minikafka": (
        "security_protocol", "sasl_mechanism", "sasl_username", "sasl_password",
        "ssl_truststore_location", "ssl_keystore_location",
    ),
    "confluent-kafka": (
        "security.protocol", "sasl.mechanism", "sasl.username", "sasl.password",
        "ssl.ca.location", "ssl.certificate.location", "ssl.key.location",
    ),
    "kafka-python": (
        "security_protocol", "sasl_mechanism", "sasl_plain_username", "sasl_plain_password",
        "ssl_cafile", "ssl_certfile",
    ),
}  # fmt: skip
"""What each library calls the same configs. librdkafka wants the key's file named separately."""


class Security:
    """A test broker's users and certificates. The certificates are stored in `directory`."""

    def __init__(self, users: Mapping[str, str] | None, tls: bool, directory: str) -> None:
        self.users = dict(users or {})
        if not all(isinstance(text, str) and text for pair in self.users.items() for text in pair):
            raise ValueError("users must map names to passwords, which are strings and not empty")
        if OWN_USER in self.users:
            raise ValueError(f"users must not include {OWN_USER!r}, which the brokers use")
        self.protocol = PROTOCOLS[2 * bool(self.users) + bool(tls)]
        self.ca_file: str | None = None
        self._directory = directory
        if tls:
            from minikafka.support.extras import needs

            with needs("tls=True", "tls"):
                import trustme
            self._authority = trustme.CA()
            self.ca_file = os.path.join(directory, "ca.pem")
            self._authority.cert_pem.write_to_path(self.ca_file)

    def broker_configs(self) -> dict[str, str]:
        if self.ca_file is None:
            return {}
        return {
            "ssl_keystore_type": "PEM",
            "ssl_keystore_location": self._certificate("localhost"),
            "ssl_truststore_type": "PEM",
            "ssl_truststore_location": self.ca_file,
            "ssl_client_auth": "requested",
            "ssl_principal_mapping_rules": "RULE:^CN=([^,]*),.*$/$1/,DEFAULT",
        }

    def client_configs(self, user: str | None, client: str, mechanism: str) -> dict[str, Any]:
        if client not in NAMES:
            raise ValueError(f"client must be one of {', '.join(NAMES)}, not {client!r}")
        if self.users and user not in self.users:
            raise ValueError(f"user must be one of {', '.join(self.users)}, not {user!r}")
        login = (mechanism, user, self.users[user]) if user in self.users else (None,) * 3
        key = self._certificate(user) if user and self.ca_file and not self.users else None
        values = (self.protocol, *login, self.ca_file, key, key)
        return {name: value for name, value in zip(NAMES[client], values, strict=False) if value}

    def _certificate(self, name: str) -> str:
        """The file with the key and the certificate of this user or host."""
        path = os.path.join(self._directory, f"{sha256(name.encode()).hexdigest()[:16]}.pem")
        if not os.path.exists(path):
            issued = self._authority.issue_cert("localhost", "127.0.0.1", "::1", common_name=name)
            Path(path).write_bytes(keystore_of(issued))
        return path


def keystore_of(issued: Any) -> bytes:
    """A certificate from trustme, with its key in the only format that Kafka reads: PKCS 8."""
    from cryptography.hazmat.primitives import serialization as pem

    key = pem.load_pem_private_key(issued.private_key_pem.bytes(), None)
    text = key.private_bytes(pem.Encoding.PEM, pem.PrivateFormat.PKCS8, pem.NoEncryption())
    return text + b"".join(each.bytes() for each in issued.cert_chain_pems)


def listener_configs(
    protocol: str, users: Mapping[str, str], super_users: object
) -> tuple[dict[str, object], dict[str, str]]:
    """The configs for the brokers, and those for their own admin client."""
    password = os.urandom(16).hex()
    own = {"username": OWN_USER, "password": password, f"user_{OWN_USER}": password}
    theirs = {f"user_{name}": text for name, text in users.items()}
    protocols = f"{protocol}:{protocol},{INTERNAL}:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT"
    configs: dict[str, object] = {
        "listeners": f"{protocol}://127.0.0.1:0,{INTERNAL}://127.0.0.1:0",
        "listener_security_protocol_map": protocols,
        "sasl_mechanism_inter_broker_protocol": "PLAIN",
        "sasl_mechanism_controller_protocol": "PLAIN",
        "super_users": f"User:{OWN_USER};{super_users}".rstrip(";"),
        f"listener.name.{protocol.lower()}.plain.sasl.jaas.config": jaas_text("PLAIN", theirs),
        "sasl_enabled_mechanisms": ",".join(MECHANISMS),
    }
    for name in ("internal", "controller"):
        configs[f"listener.name.{name}.sasl.enabled.mechanisms"] = "PLAIN"
        configs[f"listener.name.{name}.plain.sasl.jaas.config"] = jaas_text("PLAIN", own)
    login = ("SASL_PLAINTEXT", "PLAIN", OWN_USER, password)
    return configs, dict(zip(NAMES["minikafka"], login, strict=False))
