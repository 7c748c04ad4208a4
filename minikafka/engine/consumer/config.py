"""The consumer's configs: Kafka 4.x's names, defaults and bounds.

`key.deserializer` and `value.deserializer` are not configs here, since they are Java class names.
Pass functions to `Consumer(value_deserializer=…)` instead.

Not done: the consumer's interceptors and metrics reporters.
"""

from __future__ import annotations

import re
from collections.abc import Mapping, Set
from typing import Any, Self

from minikafka.engine.client.config import ClientConfig
from minikafka.engine.config import (
    ConfigError,
    Value,
    at_least,
    boolean,
    int_,
    list_,
    one_of,
    string,
)
from minikafka.engine.consumer.assignors import Assignor
from minikafka.engine.consumer.custom_assignors import custom_assignor

BY_DURATION = "by_duration:"
STRATEGY = "partition.assignment.strategy"

_DURATION = re.compile(
    r"(?P<sign>[-+]?)P(?=.)(?:(?P<days>[-+]?\d+)D)?"
    r"(?:T(?=.)(?:(?P<hours>[-+]?\d+)H)?(?:(?P<minutes>[-+]?\d+)M)?"
    r"(?:(?P<seconds>[-+]?\d+(?:[.,]\d{0,9})?)S)?)?",
    re.IGNORECASE | re.ASCII,
)


def duration_ms(text: str) -> int | None:
    """Convert an ISO 8601 duration (days or smaller units) to ms: PT1H is 3,600,000.

    Returns None if the value is negative or not a duration. Java's `Duration.parse` accepts the
    same strings.
    """
    found = _DURATION.fullmatch(text)
    if found is None:
        return None
    days, hours, minutes = (int(found[unit] or 0) for unit in ("days", "hours", "minutes"))
    seconds = float((found["seconds"] or "0").replace(",", "."))
    ms = ((days * 24 + hours) * 60 + minutes) * 60_000 + int(seconds * 1_000)
    ms = -ms if found["sign"] == "-" else ms
    return ms if ms >= 0 else None


class _ResetPolicy:
    """The values of auto.offset.reset."""

    def allows(self, value: Value) -> bool:
        if not isinstance(value, str):
            return False
        if value.startswith(BY_DURATION):
            return duration_ms(value.removeprefix(BY_DURATION)) is not None
        return value in ("earliest", "latest", "none")

    def __str__(self) -> str:
        return (
            "earliest, latest, none or by_duration:<duration>, "
            "with a non-negative ISO 8601 duration (by_duration:PT1H is an hour)"
        )


GROUP_CONFIGS = {
    "auto.commit.interval.ms",
    "enable.auto.commit",
    "group.id",
    "group.instance.id",
    "group.protocol",
    "group.remote.assignor",
    "heartbeat.interval.ms",
    "max.poll.interval.ms",
    "partition.assignment.strategy",
    "session.timeout.ms",
}

PROTOCOL_CONFIGS = {
    "classic": {
        "session_timeout_ms": "set the broker's group.consumer.session.timeout.ms",
        "heartbeat_interval_ms": "set the broker's group.consumer.heartbeat.interval.ms",
        "partition_assignment_strategy": "set group.remote.assignor",
    },
    "consumer": {"group_remote_assignor": "set partition.assignment.strategy"},
}
"""The configs specific to each group.protocol, and their replacements in the other protocol."""

ASSIGNORS = ("range", "roundrobin", "sticky", "cooperative-sticky")
JAVA_CLASSES = {
    f"org.apache.kafka.clients.consumer.{name}Assignor": assignor
    for name, assignor in zip(
        ("Range", "RoundRobin", "Sticky", "CooperativeSticky"), ASSIGNORS, strict=True
    )
}


class _Assignors:
    """The values of partition.assignment.strategy."""

    def allows(self, value: Value) -> bool:
        return (
            isinstance(value, tuple) and len(value) > 0 and {*value} <= {*ASSIGNORS, *JAVA_CLASSES}
        )

    def __str__(self) -> str:
        return f"one or more of {', '.join(ASSIGNORS)}"


class _Protocol:
    """The values of group.protocol."""

    def allows(self, value: Value) -> bool:
        return isinstance(value, str) and value.lower() in PROTOCOL_CONFIGS

    def __str__(self) -> str:
        return "classic or consumer"


class ConsumerConfig(ClientConfig, kind="consumer"):
    """The consumer's own configs, in addition to the common client configs."""

    MAIN = (
        "group_id",
        "auto_offset_reset",
        "enable_auto_commit",
        "max_poll_records",
        "max_poll_interval_ms",
        "session_timeout_ms",
        "group_protocol",
        "partition_assignment_strategy",
        "fetch_min_bytes",
        "fetch_max_wait_ms",
        "isolation_level",
        "client_id",
    )

    @classmethod
    def of(cls, given: Mapping[str, object] | None = None, /, **more: object) -> Self:
        """Like the base method, but a group config can be None, which means unset.

        partition.assignment.strategy may also hold custom assignors.
        """
        known = {}
        for name, value in {**(given or {}), **more}.items():
            if value is not None or name.replace("_", ".") not in GROUP_CONFIGS:
                known[name] = value
        key = next((name for name in known if name.replace("_", ".") == STRATEGY), STRATEGY)
        value = known.get(key, "")
        is_list = isinstance(value, list | tuple) and not isinstance(value, Assignor)
        listed: Any = value if is_list else [value]
        if all(isinstance(each, str) for each in listed):
            return super().of(known)
        custom: list[Assignor] = []
        names: list[str] = []
        for each in listed:
            if isinstance(each, str):
                names += super().of({**known, key: each}).partition_assignment_strategy
            else:
                custom.append(custom_assignor(each))
                names.append(custom[-1].name)
        if len(set(names)) < len(names):
            raise ConfigError(f"{STRATEGY} = {','.join(names)}: each assignor needs its own name")
        config = super().of({**known, key: ASSIGNORS})  # checks the other configs
        return config.replace(partition_assignment_strategy=(*names,), custom_assignors=(*custom,))

    custom_assignors: tuple[Assignor, ...] = ()  # partition.assignment.strategy has their names

    auto_offset_reset: str = string(
        "latest",
        "Where to start if there is no position, or if the position is out of range: at the "
        "beginning of the log (earliest), at its end (latest), or at the first record that is no "
        "older than a duration (by_duration:PT1H). With none, poll raises an error.",
        _ResetPolicy(),
    )
    fetch_min_bytes: int = int_(
        1, "The broker delays its response until it has this many bytes.", at_least(0)
    )
    fetch_max_wait_ms: int = int_(
        500, "The maximum time that the broker delays a response.", at_least(0)
    )
    fetch_max_bytes: int = int_(
        52_428_800,
        "The maximum response size. A larger first batch is still sent.",
        at_least(0),
    )
    max_partition_fetch_bytes: int = int_(
        1_048_576,
        "The maximum bytes per partition in a response.",
        at_least(0),
    )
    max_poll_records: int = int_(
        500,
        "The maximum number of records per poll. It does not change what is fetched.",
        at_least(1),
    )
    check_crcs: bool = boolean(True, "Check the CRC of each batch before its records are returned.")
    isolation_level: str = string(
        "read_uncommitted",
        "Whether to return records from open and aborted transactions (read_uncommitted).",
        one_of("read_uncommitted", "read_committed"),
    )
    client_rack: str = string(
        "", "This client's rack. The leader may let it read from a follower in the same rack."
    )
    allow_auto_create_topics: bool = boolean(
        True, "Let the broker create missing topics, if auto.create.topics.enable allows it."
    )
    default_api_timeout_ms: int = int_(
        60_000, "The default timeout for calls that wait for a response.", at_least(0)
    )
    group_id: str | None = string(
        None,
        "This consumer's group. Its members share the partitions of the topics that they "
        "subscribe to, and the group stores how far it has read.",
    )
    group_instance_id: str | None = string(
        None,
        "Makes this consumer a static member. If it returns within session.timeout.ms, for "
        "instance after a restart, it gets its partitions back without a rebalance. Each member "
        "needs its own id.",
    )
    group_protocol: str = string(
        "classic",
        "Who assigns the partitions. With classic, a group member does. With "
        "consumer, the broker does it, and members keep reading during a rebalance (KIP-848).",
        _Protocol(),
    )
    group_remote_assignor: str | None = string(
        None,
        "With group.protocol = consumer: the broker's assignor, uniform or range. By default, the "
        "broker chooses.",
    )
    partition_assignment_strategy: tuple[str, ...] = list_(
        ("range", "cooperative-sticky"),
        "How the group divides its partitions: range, roundrobin, sticky or cooperative-sticky, "
        "in order of preference. The group uses one that all members support. With only "
        "cooperative-sticky, members keep reading during a rebalance.",
        _Assignors(),
    )
    session_timeout_ms: int = int_(
        45_000,
        "The group removes a member that has sent no heartbeat for this long.",
        at_least(0),
    )
    heartbeat_interval_ms: int = int_(
        3_000,
        "How often a member sends a heartbeat.",
        at_least(0),
    )
    max_poll_interval_ms: int = int_(
        300_000,
        "If poll is not called for this long, the consumer leaves the group. A rebalance "
        "also waits this long for a member.",
        at_least(1),
    )
    enable_auto_commit: bool = boolean(
        True,
        "Automatically commit, during poll, the positions reached by earlier polls. "
        "Without a group.id, the default is false.",
    )
    auto_commit_interval_ms: int = int_(
        5_000, "The interval between automatic commits.", at_least(0)
    )

    @classmethod
    def settle(cls, values: dict[str, Any], explicit: Set[str]) -> None:
        super().settle(values, explicit)
        if values["group_id"] is None:
            if values["enable_auto_commit"] and "enable_auto_commit" in explicit:
                raise ConfigError("enable.auto.commit = true requires a group.id")
            values["enable_auto_commit"] = False
        elif not values["group_id"].strip():
            raise ConfigError("group.id must not be empty; omit it to read without a group")
        if values["group_instance_id"] == "":
            raise ConfigError("group.instance.id must not be empty")
        protocol = values["group_protocol"] = values["group_protocol"].lower()
        for name, remedy in PROTOCOL_CONFIGS[
            "consumer" if protocol == "classic" else "classic"
        ].items():
            if name in explicit:
                raise ConfigError(
                    f"{cls.TABLE[name].name} cannot be used with group.protocol = {protocol}; "
                    f"{remedy} instead"
                )
        heartbeat, session = values["heartbeat_interval_ms"], values["session_timeout_ms"]
        if heartbeat >= session:
            raise ConfigError(
                f"heartbeat.interval.ms = {heartbeat}: must be less than session.timeout.ms "
                f"({session}); a third of that is typical"
            )
        names = values["partition_assignment_strategy"]
        values["partition_assignment_strategy"] = tuple(JAVA_CLASSES.get(n, n) for n in names)
