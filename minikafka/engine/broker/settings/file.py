"""Reads a server.properties file that was written for Apache Kafka.

      broker.id=0                                         the old name for node.id
      listeners=PLAINTEXT://:9092,CONTROLLER://:9093      the broker uses only the first
      num.io.threads=8                                    ignored, with a log message
      sasl.kerberos.service.name=kafka                    rejected: it would protect nothing
      confluent.support.metrics.enable=false              for a plug-in or an image: ignored too
      num.partition=3                                     rejected as a likely typo
      log.dirs="/data"                                    rejected; Kafka creates a directory `"`

The files that ship with Kafka work unchanged, including those from the ZooKeeper era.
cluster_file.py reads their cluster settings.

Differs: a file without `process.roles` needs no controller listener, and no listener for
inter-broker traffic. Kafka 4 refuses such a file.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Set
from typing import Any

from minikafka.engine.broker.settings.config import BrokerConfig
from minikafka.engine.broker.settings.ignored import other_keys, read_lines
from minikafka.engine.broker.settings.listeners import (
    PLAINTEXT,
    PROTOCOL_MAP,
    check_ports,
    elements,
    only,
    protocols_of,
)
from minikafka.engine.broker.settings.security import PREFIXED, is_for_listener
from minikafka.engine.config import ConfigError, most_similar, text_of
from minikafka.engine.runtime.journal import log_event
from minikafka.engine.security.config import PROTOCOLS, SASL_SSL, SSL
from minikafka.node import ANONYMOUS
from minikafka.support.loggers import hidden
from minikafka.support.numeric import plain

OLDER_NAMES = {"broker.id": "node.id", "log.dir": "log.dirs"}
CONTROLLER_NAMES, CLIENT_AUTH = "controller.listener.names", "ssl.client.auth"
INTER_BROKER, INTER_BROKER_PROTOCOL = "inter.broker.listener.name", "security.inter.broker.protocol"

SECURITY_WORDS = {
    "ssl",
    "sasl",
    "security",
    "authorizer",
    "policy",
    "principal",
    "delegation",
    "reauth",
}
"""A setting whose name contains one of these words is a security setting."""
HARMLESS = {"", "none", "plaintext"}
"""Values that switch a security setting off."""

TYPO_SIMILARITY = 0.8
"""An unknown name that is this similar to a Kafka name (by `difflib`) counts as a typo."""

FREE_TEXT = ("log.dirs", "broker.rack")
MISTAKES = (
    (FREE_TEXT, r"\s[#;!]", "a comment must be on a line of its own"),
    (FREE_TEXT, "^[\u2018-\u201f]", "the quotation marks are part of the value"),
    (("log.dirs",), r"^[A-Za-z]:(?![/\\])|[\t\n\r\f]", "a backslash starts an escape; use /"),
    (("log.dirs",), r"^~|\$[{A-Z]|%\w+%", "~ and environment variables are not expanded"),
)
"""For each likely mistake: the settings that it affects, its pattern, and an explanation."""


def read_file(
    written: Mapping[str, str], more: Mapping[str, str] = {}
) -> tuple[dict[str, str], list[str]]:
    """A file's settings, and the names of those that have no effect. Raises ConfigError.

    `more` overrides the file. It follows the same rules, but all its names must be known.
    """
    given = {**written, **more}
    ignored_names = ["", *read_lines("without_effect.txt")]  # "=value" has an empty name
    others = {key.name for key in other_keys()}.union(ignored_names) - OLDER_NAMES.keys()
    known = others | BrokerConfig.TABLE.keys.keys() | OLDER_NAMES.keys()
    without_effect = [
        name
        for name, value in given.items()
        if not is_for_listener(name)
        and (
            name in ignored_names
            or _is_unused_security(name, value, known)
            or name in others
            or (name not in known and name not in more and _is_foreign(name, value, known))
        )
    ]
    for old, new in OLDER_NAMES.items():
        if old in given:
            value = given.pop(old)
            if given.setdefault(new, value).strip() == value.strip():
                continue
            if new == "node.id":
                raise ConfigError(f"{old} = {value}: must be the same as {new} = {given[new]}")
            without_effect.append(old)
    written = dict(given)
    _drop_controllers(given)
    given = {name: value for name, value in given.items() if name not in without_effect}
    for name, value in given.items():
        if not name.isprintable():
            raise ConfigError(f"{name!a}: remove the invisible character from this name")
        _check_quotes(name, value)
    _check_listeners(written)
    return given, without_effect


def read_arguments(arguments: Mapping[str, Any]) -> tuple[dict[str, object], dict[str, str]]:
    """Like `read_file`, for keyword arguments. Also returns the values that have no effect.

    A name with dots counts as a line of a file. A name in snake case must be known, because it is
    more likely a wrong argument than a plug-in's setting. A path object is one directory.
    """
    values: dict[str, object] = {}
    written: dict[str, str] = {}
    more: dict[str, str] = {}
    for spelled, value in arguments.items():
        name = spelled if "." in spelled else spelled.replace("_", ".")
        value = [value] if hasattr(value, "__fspath__") else plain(value)
        values[name] = value = tuple(map(str, value)) if isinstance(value, list | tuple) else value
        (written if "." in spelled else more)[name] = text_of(value)
    settings, without_effect = read_file(written, more)
    texts = written | more
    given: dict[str, object] = dict(settings)
    for name, value in values.items():  # keep the types, unless `read_file` has changed a value
        if settings.get(OLDER_NAMES.get(name, name)) == texts[name]:
            given[OLDER_NAMES.get(name, name)] = value
    return given, {name: texts[name] for name in without_effect}


def config_of(arguments: Mapping[str, Any], defaults: Mapping[str, Any] = {}) -> BrokerConfig:
    """The config for a broker that a program starts. It logs the settings that have no effect."""
    given, unused = read_arguments(arguments)
    config = BrokerConfig.of({**defaults, **given})
    if unused:
        settings = {"settings": ", ".join(unused)}
        log_event(f"broker-{config.node_id}", "settings_without_effect", settings)
    return config.replace(without_effect=unused)


def likely_mistakes(settings: Mapping[str, str]) -> Iterator[str]:
    """Warnings about values that Kafka accepts, but does not read as their author intended."""
    yield from _unused_protection(settings)
    yield from _anonymous_super_users(settings)
    for name, value in settings.items():
        for names, pattern, explanation in MISTAKES:
            if name in names and re.search(pattern, value.strip()):
                yield f"{name} is read as {value.strip()!r}: {explanation}"


def _protocols(settings: Mapping[str, str], config: str) -> dict[str, str]:
    """The protocol of each listener that this config names."""
    known = protocols_of(settings.get(PROTOCOL_MAP, ""))
    names = [each.partition("://")[0].upper() for each in elements(settings.get(config, ""))]
    return {name: known.get(name, name if name in PROTOCOLS else PLAINTEXT) for name in names}


def _controllers(settings: Mapping[str, str]) -> dict[str, str]:
    return _protocols({CONTROLLER_NAMES: "CONTROLLER", **settings}, CONTROLLER_NAMES)


def _unused_protection(settings: Mapping[str, str]) -> Iterator[str]:
    used = _protocols(settings, "listeners") | _controllers(settings)
    if elements(settings.get("process.roles", "")) == ["controller"]:  # it may share its file
        used |= protocols_of(settings.get(PROTOCOL_MAP, ""))
    for name, value in settings.items():
        if value.strip().lower() in HARMLESS:
            continue
        protocols, nobody = [*used.values()], "no listener uses"
        if found := PREFIXED.fullmatch(name):
            listener = found[1].upper()
            protocols, nobody = [used.get(listener, "")], f"no listener named {listener} uses"
        for word in ("SSL", "SASL"):
            if word.lower() in (found[3] if found else name).split(".") and not any(
                word in each for each in protocols
            ):
                yield f"{name} protects nothing, because {nobody} {word}"
    if settings.get("super.users") and not settings.get("authorizer.class.name"):
        yield "super.users protects nothing without authorizer.class.name"
    for listener, protocol in used.items():
        own = f"listener.name.{listener.lower()}.{CLIENT_AUTH}"
        is_ignored = protocol == SASL_SSL and own not in settings and SSL not in used.values()
        if is_ignored and settings.get(CLIENT_AUTH, "").strip() not in HARMLESS:
            yield f"{CLIENT_AUTH} does not apply to {SASL_SSL}; set {own}"


def _anonymous_super_users(settings: Mapping[str, str]) -> Iterator[str]:
    """A PLAINTEXT controller listener needs this super user, who may then use others too."""
    if ANONYMOUS not in map(str.strip, settings.get("super.users", "").split(";")):
        return
    for listener in _without_login(settings):
        if listener not in _controllers(settings):
            yield f"super.users has {ANONYMOUS}, so anybody may do everything at {listener}"


def _without_login(settings: Mapping[str, str]) -> Iterator[str]:
    """The names of the listeners that admit anonymous clients."""
    for listener, protocol in _protocols(settings, "listeners").items():
        own = f"listener.name.{listener.lower()}.{CLIENT_AUTH}"
        needs_certificate = settings.get(own, settings.get(CLIENT_AUTH, "")).strip() == "required"
        if protocol == PLAINTEXT or (protocol == SSL and not needs_certificate):
            yield listener


def open_listeners(settings: Mapping[str, str]) -> Iterator[str]:
    """Warnings about the listeners that give other machines full access without a login."""
    anonymous = [] if settings.get("authorizer.class.name") else [*_without_login(settings)]
    for listener in elements(settings["listeners"]):
        name, _, address = listener.partition("://")
        is_loopback = re.fullmatch(r"(127\.[\d.]+|\[?::1\]?|localhost):\d+", address.lower())
        if name.upper() in anonymous and not is_loopback:
            yield (
                f"anybody who can reach {listener} may read and delete everything; "
                "listen on 127.0.0.1, or require logins (docs/security.md)"
            )


def _is_foreign(name: str, value: str, known: Set[str]) -> bool:
    """Whether an unknown setting belongs to other software: not a typo, and not a stray word."""
    return ("." in name or value != "") and most_similar(name, known, TYPO_SIMILARITY) is None


def _check_quotes(name: str, value: str) -> None:
    """Raises ConfigError for `log.dirs="/data"`: Java keeps the quotes as part of the path."""
    value = value.strip()
    if len(value) > 1 and value[0] == value[-1] and value[0] in "\"'":
        shown = hidden(name, value)
        raise ConfigError(
            f"{name} = {shown}: remove the quotes, which would become part of the value"
        )


def _is_unused_security(name: str, value: str, known: Set[str]) -> bool:
    """Whether minikafka lacks this security setting. Raises ConfigError if it is switched on."""
    if name in BrokerConfig.TABLE.keys or not SECURITY_WORDS & set(name.split(".")):
        return False
    defaults = [str(key.default).lower() for key in other_keys() if key.name == name]
    if value.strip().lower() not in {*HARMLESS, *defaults}:
        similar = None if name in known else most_similar(name, known, TYPO_SIMILARITY)
        raise ConfigError(
            f"unknown broker config {name}; did you mean {similar}?"
            if similar
            else f"{name}: this security setting is not supported, so it would protect nothing. "
            "There are TLS with PEM files, PLAIN, SCRAM and the standard authorizer"
        )
    return True


def _check_listeners(settings: Mapping[str, str]) -> None:
    """Raises ConfigError for a combination of listener settings that Kafka refuses."""
    roles = elements(settings.get("process.roles", ""))
    controllers = elements(settings.get(CONTROLLER_NAMES, "").upper())
    listeners = _protocols({"listeners": PLAINTEXT, **settings}, "listeners")
    check_ports(elements(settings.get("listeners", "")))
    if not controllers and (roles or settings.get("controller.quorum.voters")):
        raise ConfigError(f"a node of a cluster needs {CONTROLLER_NAMES}, such as CONTROLLER")
    if "controller" in roles and (missing := [it for it in controllers if it not in listeners]):
        raise ConfigError(f"{CONTROLLER_NAMES} has {missing[0]}, so listeners must have it too")
    if INTER_BROKER in settings and INTER_BROKER_PROTOCOL in settings:
        raise ConfigError(f"set either {INTER_BROKER} or {INTER_BROKER_PROTOCOL}, not both")
    key = INTER_BROKER_PROTOCOL if INTER_BROKER_PROTOCOL in settings else INTER_BROKER
    name = settings.get(key, "").strip().upper()
    if name in controllers and key == INTER_BROKER:
        raise ConfigError(f"{key} = {name}: must not be one of {CONTROLLER_NAMES}")
    if "broker" in roles or (name and not roles and "listeners" in settings):
        advertised = _protocols(settings, "advertised.listeners")
        if (name or PLAINTEXT) not in (advertised or listeners):
            raise ConfigError(
                f"brokers reach each other at the listener {name or PLAINTEXT} ({key}), but "
                f"{'advertised.' * bool(advertised)}listeners lacks it"
            )


def _drop_controllers(given: dict[str, str]) -> None:
    """Remove the controller listeners, unless the node is a dedicated controller."""
    names = elements(given.get(CONTROLLER_NAMES, "").upper())
    if elements(given.get("process.roles", "")) == ["controller"]:
        plaintext = [f"{name}:{PLAINTEXT}" for name in names if name not in PROTOCOLS]
        given.setdefault(PROTOCOL_MAP, ",".join(plaintext))  # as Kafka does
        return
    for name in ("listeners", "advertised.listeners"):
        configured = elements(given.get(name, ""))
        kept = [each for each in configured if each not in only(names, given[name])]
        if len(kept) == len(configured):
            continue
        if not kept:
            raise ConfigError(
                f"{name} = {given[name]}: a broker needs a listener that is not among "
                "controller.listener.names; set process.roles=controller for a dedicated controller"
            )
        given[name] = ",".join(kept)
