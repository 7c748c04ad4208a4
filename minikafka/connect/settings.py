"""The settings of a worker and of a connector, with Kafka Connect's names.

A connector's config is one flat map, which has several readers:

    name, connector.class, tasks.max, topics, errors.*       `ConnectorConfig`
    key.converter*, value.converter*                         converters.py
    transforms*                                              transforms.py
    producer.override.*, consumer.override.*                 the task's clients
    everything else                                          the connector's own `Config`

Differs: Kafka Connect accepts any unknown setting. Here it is an error, unless it is known to have
no effect.
Differs: a task's clients log in as the worker, unless `producer.*`, `consumer.*` or `admin.*` say
otherwise. In Kafka Connect they do not inherit the worker's security configs.
"""

from __future__ import annotations

import json
import re
from collections.abc import Callable, Iterable, Mapping, Set
from fnmatch import fnmatchcase
from pathlib import Path
from typing import Any

from minikafka.connect.connector import Connector, Sink
from minikafka.connect.converters import Converter, converter
from minikafka.connect.originals import USE_THE_ORIGINAL, require_known
from minikafka.connect.passwords import Passwords
from minikafka.connect.plugins import Plugins
from minikafka.connect.transforms import transforms
from minikafka.engine.client.config import AdminConfig
from minikafka.engine.config import (
    Config,
    ConfigError,
    ConfigTable,
    OneOf,
    at_least,
    between,
    boolean,
    int_,
    list_,
    one_of,
    string,
)
from minikafka.engine.consumer.config import ConsumerConfig
from minikafka.engine.group.regex import Regex
from minikafka.engine.producer.config import ProducerConfig
from minikafka.engine.program import as_override
from minikafka.engine.security.config import SecurityConfig
from minikafka.support.numeric import plain
from minikafka.wire.errors import KafkaError

CLIENTS: dict[str, type[Config]] = {
    "producer": ProducerConfig,
    "consumer": ConsumerConfig,
    "admin": AdminConfig,
}
CONVERTERS = ("key.converter", "value.converter")
REPLICAS = "The topic's replication factor. By default 3, or the number of brokers if fewer."

WORKER_IGNORED = (
    "plugin.*", "rest.*", "listeners", "admin.listeners", "access.control.*", "header.converter*",
    "internal.*", "offset.storage.file.filename", "offset.flush.timeout.ms", "connect.protocol",
    "scheduled.rebalance.max.delay.ms", "rebalance.timeout.ms", "worker.sync.timeout.ms",
    "worker.unsync.backoff.ms", "connector.client.config.override.policy", "config.providers*",
    "topic.creation.enable", "topic.tracking.*", "metric*", "log4j.*", "client.id",
    "request.timeout.ms", "retry.backoff.ms", "*.interceptor.classes",
)  # fmt: skip
CONNECTOR_IGNORED = (
    "header.converter*", "config.action.reload", "errors.log.*", "errors.retry.timeout",
    "tasks.max.enforce", "*.plugin.version", "topic.creation.enable", "topic.creation.groups",
)  # fmt: skip
WORKER_PROTECTION = {
    "rest.extension.classes": (".+", "--credentials makes the REST API require a password"),
    "listeners": (".*https:.*", "for TLS, put the REST API behind a reverse proxy"),
    "admin.listeners": (".*https:.*", "for TLS, put the REST API behind a reverse proxy"),
    "connector.client.config.override.policy": (
        r"(?!all$|.*\.AllConnector).+",
        "connectors may override every client config",
    ),
}
"""Values of ignored settings that would feign protection, and what is possible instead."""


class WorkerConfig(Config, kind="worker"):
    group_id: str = string("connect-cluster", "Workers with the same id share their connectors.")
    group_instance_id: str | None = string(
        None,
        "A worker that restarts with the same id gets its tasks back at once. By default the name "
        "of its process. If it is empty, the worker has no id.",
    )
    config_storage_topic: str = string(None, "The topic for the connectors' configs.")
    offset_storage_topic: str = string(None, "The topic for the offsets of sources.")
    status_storage_topic: str = string(None, "The topic for the states of tasks.")
    config_storage_replication_factor: int | None = int_(None, REPLICAS)
    offset_storage_replication_factor: int | None = int_(None, REPLICAS)
    status_storage_replication_factor: int | None = int_(None, REPLICAS)
    offset_storage_partitions: int = int_(25, "At most this many workers get tasks.", at_least(-1))
    status_storage_partitions: int = int_(5, "The status topic's partitions.", at_least(-1))
    offset_flush_interval_ms: int = int_(1_000, "How often tasks store offsets.", at_least(0))
    session_timeout_ms: int = int_(
        10_000, "Other workers take over from one that is silent for this long.", at_least(1)
    )
    heartbeat_interval_ms: int = int_(1_000, "How often a worker sends heartbeats.", at_least(1))
    task_shutdown_graceful_timeout_ms: int = int_(
        5_000, "A task that takes longer to stop is cancelled.", at_least(0)
    )
    allowed_paths: tuple[str, ...] = list_(
        None,
        "The directories in which connectors may use files. By default the working directory, "
        "unless it contains the home directory.",
    )

    @classmethod
    def settle(cls, values: dict[str, Any], explicit: Set[str]) -> None:
        if not values["group_id"]:
            raise ConfigError("group.id must not be empty")
        if values["heartbeat_interval_ms"] >= values["session_timeout_ms"]:
            raise ConfigError("heartbeat.interval.ms must be less than session.timeout.ms")
        prefix = values["group_id"].removesuffix("-cluster")
        for kind, word in (("config", "configs"), ("offset", "offsets"), ("status", "status")):
            values[f"{kind}_storage_topic"] = values[f"{kind}_storage_topic"] or f"{prefix}-{word}"
        if values["allowed_paths"] is None:
            values["allowed_paths"] = () if Path.home().is_relative_to(Path.cwd()) else (".",)
        values["allowed_paths"] = tuple(str(Path(p).resolve()) for p in values["allowed_paths"])


class ConnectorConfig(Config, kind="connector"):
    name: str = string("", "The connector's name.")
    connector_class: str = string("", "The name or an alias of the connector's class.")
    tasks_max: int = int_(1, "The largest number of tasks.", between(1, 1_000))
    topics: tuple[str, ...] = list_((), "The topics that a sink reads.")
    topics_regex: str = string("", "A sink reads the topics whose whole name matches.")
    key_converter: str | None = string(None, "The format of keys. By default the worker's.")
    value_converter: str | None = string(None, "The format of values. By default the worker's.")
    transforms: tuple[str, ...] = list_((), "The names of the transforms, in order.")
    errors_tolerance: str = string(
        "none", "A bad record fails its task (none), or is skipped (all).", one_of("none", "all")
    )
    errors_retry_delay_max_ms: int = int_(
        10_000, "The longest pause before a task starts again.", at_least(1)
    )
    errors_deadletterqueue_topic_name: str = string("", "A sink writes bad records to this topic.")
    errors_deadletterqueue_topic_replication_factor: int | None = int_(None, REPLICAS)
    errors_deadletterqueue_context_headers_enable: bool = boolean(
        False, "Add headers that say where a bad record was, and what is wrong with it."
    )
    topic_creation_default_partitions: int | None = int_(
        None, "A source creates its topics with this many partitions."
    )
    topic_creation_default_replication_factor: int | None = int_(None, REPLICAS)
    topic_creation_default_cleanup_policy: str | None = string(
        None, "The cleanup.policy of the topics that a source creates."
    )
    topic_creation_default_compression_type: str | None = string(
        None, "The compression.type of the topics that a source creates."
    )


class WorkerSettings:
    """A worker's checked settings. Raises ConfigError."""

    def __init__(self, given: Mapping[str, object]) -> None:
        self.given = texts({name.replace("_", "."): value for name, value in given.items()})
        for name, (pattern, hint) in WORKER_PROTECTION.items():
            if re.fullmatch(pattern, value := self.given.get(name, "").strip(), re.IGNORECASE):
                raise ConfigError(f"{name} = {value} is not supported; {hint}")
        self.ignored = [name for name in self.given if _matches(name, WORKER_IGNORED)]
        rest = {name: value for name, value in self.given.items() if name not in self.ignored}
        self.clients = {kind: _client(kind, _under(f"{kind}.", rest)) for kind in CLIENTS}
        for name in CONVERTERS:
            _converter(name, [rest])
        self.security = security_of(rest)
        """The worker's own login. It is also the default for the clients of its tasks."""
        SecurityConfig.TABLE.parse_given(self.security)
        prefixes = (*CONVERTERS, *(f"{kind}." for kind in CLIENTS), *self.security)
        own = {name: value for name, value in rest.items() if not name.startswith(prefixes)}
        require_known(WorkerConfig.TABLE, own)
        self.config = WorkerConfig.of(own)


class Setup:
    """A connector's parsed config. It can be used only if there are no `errors`."""

    def __init__(self, given: Mapping[str, str], plugins: Plugins, worker: WorkerSettings) -> None:
        self.errors: dict[str, str] = {}
        """A message for each wrong setting, without passwords."""
        self.ignored: list[str] = []
        self.key_files = [v for k, v in given.items() if v and fnmatchcase(k, "*ssl?*location")]
        self.passwords = Passwords(given, Config.TABLE)
        self.plugin: type[Connector] = self._try(
            "connector.class", plugins.find, given.get("connector.class") or "(none is set)"
        ) or Connector  # fmt: skip
        self.table = ConfigTable("connector", [*ConnectorConfig.TABLE, *self.plugin.Config.TABLE])
        self.passwords = Passwords(given, self.table)
        if not self.errors:
            self._parse(given, worker)

    def _parse(self, given: Mapping[str, str], worker: WorkerSettings) -> None:
        own, overrides = self.plugin.Config, [f"{kind}.override." for kind in CLIENTS]
        elsewhere = ("key.converter.", "value.converter.", "transforms.", *overrides)
        ignored = (*CONNECTOR_IGNORED, *self.plugin.ignored)
        self.ignored = [
            name
            for name, value in given.items()
            if f"{name}={value.lower()}" in ignored
            or (name not in self.table and _matches(name, ignored))
        ]
        given = {k: self._value(k, v) for k, v in given.items() if k not in self.ignored}
        merged = {**self.plugin.defaults, **given}
        for name in merged:
            if not name.startswith(elsewhere):
                self._try(name, self._check_setting, name, merged[name])
        if self.errors:
            return
        self.common = ConnectorConfig.of(_known(merged, ConnectorConfig))
        self.task_count = min(self.common.tasks_max, self.plugin.max_tasks)
        self.config = self._try("connector.class", own.of, _known(merged, own))
        layers = [worker.given, self.plugin.defaults, given]
        self.key_converter: Converter = self._try(CONVERTERS[0], _converter, CONVERTERS[0], layers)
        self.value_converter: Converter
        self.value_converter = self._try(CONVERTERS[1], _converter, CONVERTERS[1], layers)
        self.warnings: list[str] = []
        """What each task says at its start, in the log and in its status."""
        self.transform = self._try("transforms", transforms, merged, self.warnings.append)
        self.clients = {
            kind: self._try(
                kind, _client, kind, _overridden(worker.clients[kind], _under(prefix, merged))
            )
            for kind, prefix in zip(CLIENTS, overrides, strict=True)
        }
        if issubclass(self.plugin, Sink):
            self._try("topics", self._check_topics)

    def _check_setting(self, name: str, text: str) -> None:
        require_known(self.table, [name])
        try:
            self.table[name].parse(text)
        except ConfigError as error:
            if not isinstance(self.table[name].allowed, OneOf) or name in ConnectorConfig.TABLE:
                raise
            raise ConfigError(f"{error}; {USE_THE_ORIGINAL}") from None  # it may have more choices

    def _value(self, name: str, text: str) -> str:
        """Other connectors accept a choice in any case, such as `insert.mode=UPSERT`."""
        if re.search(r"\$\{(file|env|dir|directory):", text):
            reason = f"{name} refers to a config provider; write the value itself"
            self.errors[name] = f"{reason}; {USE_THE_ORIGINAL}"
        allowed = self.table[name].allowed if name in self.table else None
        return text.lower() if isinstance(allowed, OneOf) and allowed.allows(text.lower()) else text

    def reads(self, topic: str) -> bool:
        """Whether a sink reads this topic."""
        return topic in self.common.topics or self._pattern.groups(topic) is not None

    def _check_topics(self) -> None:
        if bool(self.common.topics) == bool(self.common.topics_regex):
            raise ConfigError("a sink needs either topics or topics.regex")
        try:
            self._pattern = Regex(self.common.topics_regex, captures=True)  # it cannot stall
        except KafkaError as error:
            raise ConfigError(f"topics.regex: {error.message}") from None
        if (topic := self.common.errors_deadletterqueue_topic_name) and self.reads(topic):
            raise ConfigError(f"the sink would read its own dead letter queue {topic}")

    def _try(self, name: str, parse: Callable[..., Any], *arguments: object) -> Any:
        try:
            return parse(*arguments)
        except ValueError as error:
            self.errors[name] = self.passwords.hide(str(error))
            return None

    def check(self) -> None:
        """Raise ConfigError with all errors."""
        if self.errors:
            text, hint = "; ".join(self.errors.values()), f"; {USE_THE_ORIGINAL}"
            raise ConfigError(text.replace(hint, "") + hint * (hint in text))


def texts(config: object) -> dict[str, str]:
    """Convert the values of a config to text, as the config topic holds them. None is left out."""
    if not isinstance(config, Mapping):
        raise ConfigError("a config must be an object that maps names to values")
    found = {name: _text(name, value) for name, value in config.items() if value is not None}
    if len(found) > 1_000 or sum(map(len, [*found, *found.values()])) > 100_000:
        raise ConfigError("a config may have at most 1,000 settings and 100,000 characters")
    return found


def _text(name: str, value: object) -> str:
    value = plain(value)
    if isinstance(value, Mapping):
        raise ConfigError(f"{name} must be a string, not an object")
    if isinstance(value, list | tuple):
        return ",".join(map(str, value))
    text = json.dumps(value) if isinstance(value, bool) else str(value)
    if re.search("[\ud800-\udfff]", name + text):
        raise ConfigError(f"{name!r} contains an unpaired surrogate")
    return text


def security_of(configs: Mapping[str, Any]) -> dict[str, Any]:
    """The configs that say how a client encrypts and logs in."""
    return {name: value for name, value in configs.items() if name in SecurityConfig.TABLE}


def login_of(client: Mapping[str, Any]) -> dict[str, Any]:
    """Where a client logs in, and how. A password must stay with its cluster's address."""
    address = {name: value for name, value in client.items() if name == "bootstrap_servers"}
    return address | security_of(client)


def _matches(name: str, patterns: Iterable[str]) -> bool:
    return any(fnmatchcase(name, pattern) for pattern in patterns)


def _known(given: Mapping[str, str], kind: type[Config]) -> dict[str, str]:
    return {name: value for name, value in given.items() if name in kind.TABLE}


def _under(prefix: str, given: Mapping[str, str]) -> dict[str, str]:
    return {k.removeprefix(prefix): v for k, v in given.items() if k.startswith(prefix)}


def _overridden(worker: dict[str, Any], own: Mapping[str, str]) -> dict[str, Any]:
    """A connector that names its own cluster does not get the worker's password."""
    if own.keys() & {"bootstrap.servers", "bootstrap_servers"}:
        worker = {name: value for name, value in worker.items() if name not in SecurityConfig.TABLE}
    return worker | as_override(own)


def _client(kind: str, given: Mapping[str, str]) -> dict[str, Any]:
    """A client's configs, by their names in Python."""
    return CLIENTS[kind].TABLE.parse_given(given)


def _converter(name: str, layers: Iterable[Mapping[str, str]]) -> Converter:
    """Later layers override earlier ones. One that names a class discards their settings."""
    chosen, settings = "org.apache.kafka.connect.json.JsonConverter", dict[str, str]()
    for layer in layers:
        if layer.get(name):
            chosen, settings = layer[name], {}
        settings |= _under(f"{name}.", layer)
    return converter(chosen, settings)
