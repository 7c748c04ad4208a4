"""The TLS and SASL configs of clients, with Kafka's names. Listeners share the TLS ones.

      security.protocol      encrypted    who the client is
      PLAINTEXT              no           User:ANONYMOUS
      SSL                    yes          the name in its certificate, or User:ANONYMOUS
      SASL_PLAINTEXT         no           the user whose password it knows
      SASL_SSL               yes          the user whose password it knows

Differs: clients also take librdkafka's `sasl.username`, `sasl.password` and `sasl.mechanisms`. They
recognise a PEM file by its content, so `ssl.truststore.type` and `ssl.keystore.type` are optional.
Not done: Kerberos, OAuth, delegation tokens, Java keystores, and a choice of cipher suites.
"""

from __future__ import annotations

import re
from collections.abc import Set
from typing import Any

from minikafka.engine.config import Config, ConfigError, list_, password, string
from minikafka.support.loggers import is_secret as is_secret

PLAINTEXT, SSL, SASL_PLAINTEXT, SASL_SSL = PROTOCOLS = (
    "PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL",
)  # fmt: skip
"""In the order of their numbers in the protocol."""

MECHANISMS = ("PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512")

_QUOTED = r'"(?:[^"\\]|\\.)*"' + r"|'(?:[^'\\]|\\.)*'"
_OPTION = rf"""(?:\s+|(?<=["']))([^\s="';]+|{_QUOTED})\s*=\s*({_QUOTED}|[^\s="';]+)"""
_JAAS = rf"(?s)\s*[\w.$]+\s+(?i:required|requisite|sufficient|optional)((?:{_OPTION})*)\s*;\s*"
_ESCAPES = {"a": "\a", "b": "\b", "f": "\f", "n": "\n", "r": "\r", "t": "\t", "v": "\v"}


def jaas_options(text: str, name: str = "sasl.jaas.config") -> dict[str, str]:
    """The options of a login module, in Java's syntax. Raises ConfigError for the config `name`.

    >>> jaas_options('PlainLoginModule required username="alice" password="secret";')
    {'username': 'alice', 'password': 'secret'}
    """

    def unquoted(word: str) -> str:
        if word[0] not in "\"'":
            return word
        return re.sub(r"(?s)\\(.)", lambda found: _ESCAPES.get(found[1], found[1]), word[1:-1])

    module = re.fullmatch(_JAAS, text)
    if module is None:
        raise ConfigError(
            f"{name} must have this form, with the semicolon: "
            'LOGIN_MODULE required username="NAME" password="PASSWORD";'
        )
    return {unquoted(key): unquoted(value) for key, value in re.findall(_OPTION, module[1])}


def jaas_text(mechanism: str, options: dict[str, str]) -> str:
    """The value of `sasl.jaas.config` with these options. Kafka accepts it too."""
    module = "plain.PlainLoginModule" if mechanism == "PLAIN" else "scram.ScramLoginModule"

    def quoted(word: str) -> str:
        return '"' + word.replace("\\", "\\\\").replace('"', '\\"').replace("\n", "\\n") + '"'

    written = "".join(
        f" {key if re.fullmatch(r'[A-Za-z0-9_-]+', key) else quoted(key)}={quoted(value)}"
        for key, value in options.items()
    )
    return f"org.apache.kafka.common.security.{module} required{written};"


class SslConfig(Config, kind="TLS"):
    """One end's own certificate (its keystore), and the authorities that it trusts."""

    ssl_keystore_location: str | None = string(
        None, "A PEM file with this end's private key and its certificate chain."
    )
    ssl_keystore_type: str = string("JKS", "The keystore's format. Only PEM works here.")
    ssl_keystore_key: str | None = password(None, "The private key as PEM text, not in a file.")
    ssl_keystore_certificate_chain: str | None = password(
        None, "The certificate chain as PEM text, not in a file."
    )
    ssl_key_password: str | None = password(None, "The password of an encrypted private key.")
    ssl_keystore_password: str | None = password(None, "Only a Java keystore has this password.")
    ssl_truststore_location: str | None = string(
        None, "A PEM file with the trusted authorities. By default, those of the system."
    )
    ssl_truststore_type: str = string("JKS", "The truststore's format. Only PEM works here.")
    ssl_truststore_certificates: str | None = password(
        None, "The trusted authorities as PEM text, not in a file."
    )
    ssl_truststore_password: str | None = password(None, "Only a Java keystore has this password.")
    ssl_endpoint_identification_algorithm: str = string(
        "https",
        "With https, a server's certificate must name the host that was connected to. An empty "
        "value turns this check off.",
    )
    ssl_enabled_protocols: tuple[str, ...] = list_(
        ("TLSv1.2", "TLSv1.3"), "The TLS versions. Those before 1.2 are never used."
    )
    ssl_protocol: str = string("TLSv1.3", "The newest TLS version.")


class SecurityConfig(SslConfig, kind="security"):
    """How a client, or a node that connects to another, encrypts and authenticates."""

    security_protocol: str = string(
        PLAINTEXT, f"The protocol of the broker's listener: one of {', '.join(PROTOCOLS)}."
    )
    sasl_mechanism: str = string(
        "GSSAPI",
        f"How the password is checked: one of {', '.join(MECHANISMS)}. "
        "The default is Kafka's, and is not supported.",
    )
    sasl_jaas_config: str | None = password(None, "The user's name and password, in Java's syntax.")
    sasl_username: str | None = string(None, "The user's name, instead of sasl.jaas.config.")
    sasl_password: str | None = password(None, "The user's password, instead of sasl.jaas.config.")

    @property
    def uses_tls(self) -> bool:
        return self.security_protocol in (SSL, SASL_SSL)

    @property
    def uses_sasl(self) -> bool:
        return self.security_protocol in (SASL_PLAINTEXT, SASL_SSL)

    @classmethod
    def settle(cls, values: dict[str, Any], explicit: Set[str]) -> None:
        given = values["security_protocol"]
        protocol = values["security_protocol"] = given.upper()
        if protocol not in PROTOCOLS:
            raise ConfigError(f"security.protocol = {given}: must be one of {', '.join(PROTOCOLS)}")
        if protocol not in (SASL_PLAINTEXT, SASL_SSL):
            return
        if values["sasl_mechanism"] not in MECHANISMS:
            raise ConfigError(
                f"sasl.mechanism = {values['sasl_mechanism']}: with {protocol}, it must be one of "
                + ", ".join(MECHANISMS)
            )
        if values["sasl_jaas_config"] and not (values["sasl_username"] or values["sasl_password"]):
            options = jaas_options(values["sasl_jaas_config"])
            values["sasl_username"] = options.get("username")
            values["sasl_password"] = options.get("password")
        if not (values["sasl_username"] and values["sasl_password"]):
            raise ConfigError(
                f"security.protocol = {protocol}: set sasl.username and sasl.password, or set "
                "both in sasl.jaas.config"
            )
