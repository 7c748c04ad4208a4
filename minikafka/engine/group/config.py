"""Group configs, which IncrementalAlterConfigs sets for the resource type GROUP.

      group g        consumer.session.timeout.ms       = 50000     the group's override
      its broker     group.consumer.session.timeout.ms = 45000     the default for all groups
                     group.consumer.min.session.timeout.ms  ┐
                     group.consumer.max.session.timeout.ms  ┴ the allowed range

They apply to the newer protocols, where the broker chooses timeouts; classic members send their
own. See Kafka's GroupConfig.

Not done: share groups and streams groups. Their configs are checked, stored and described, but have
no effect.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Any

from minikafka.engine.config import (
    LARGEST,
    Config,
    ConfigError,
    ConfigType,
    Value,
    at_least,
    boolean,
    int_,
    list_,
    long,
    one_of,
    string,
)

DURATION = re.compile(
    r"([-+]?)P(?:([-+]?[0-9]+)D)?"
    r"(?:T(?=[-+0-9])(?:([-+]?[0-9]+)H)?(?:([-+]?[0-9]+)M)?(?:([-+]?[0-9]+(?:[.,][0-9]{0,9})?)S)?)?",
    re.IGNORECASE,
)
"""A duration in the format of Java's Duration.parse: `P1DT2H3M4.5S`."""


class OffsetReset:
    """`earliest`, `latest`, or `by_duration:` and a non-negative duration."""

    def allows(self, value: Value) -> bool:
        if value in ("earliest", "latest"):
            return True
        kind, _, text = str(value).partition(":")
        found = DURATION.fullmatch(text)
        if kind != "by_duration" or found is None:
            return False
        sign, *parts = found.groups()
        given = [
            float(part.replace(",", ".")) * unit_s
            for part, unit_s in zip(parts, (86_400, 3_600, 60, 1), strict=True)
            if part is not None
        ]
        seconds = -sum(given) if sign == "-" else sum(given)
        return bool(given) and 0 <= seconds < 1 << 63

    def __str__(self) -> str:
        return "earliest, latest or by_duration:PnDTnHnMn.nS"


ASSIGNOR_NAMES = {
    alias: name
    for name in ("uniform", "range")
    for alias in (name, f"org.apache.kafka.coordinator.group.assignor.{name.title()}Assignor")
}
MIGRATION_POLICIES = ("bidirectional", "upgrade", "downgrade", "disabled")


class Assignors:
    """The values of group.consumer.assignors: short names, or Kafka's class names."""

    def allows(self, value: Value) -> bool:
        return isinstance(value, tuple) and bool(value) and set(value) <= ASSIGNOR_NAMES.keys()

    def __str__(self) -> str:
        return "uniform, range or both"


class MigrationPolicy:
    """The values of group.consumer.migration.policy, in upper or lower case."""

    def allows(self, value: Value) -> bool:
        return str(value).lower() in MIGRATION_POLICIES

    def __str__(self) -> str:
        return f"one of {', '.join(MIGRATION_POLICIES)}"


class CoordinatorConfig(Config, kind="broker"):
    """The broker's configs for groups and their offsets. BrokerConfig includes them."""

    group_initial_rebalance_delay_ms: int = int_(
        3000, "How long a new group waits for more members before its first rebalance."
    )
    group_min_session_timeout_ms: int = int_(
        6000, "The shortest session timeout that a member may request."
    )
    group_max_session_timeout_ms: int = int_(
        1_800_000, "The longest session timeout that a member may request."
    )
    group_max_size: int = int_(
        LARGEST[ConfigType.INT], "How many members a group may have.", at_least(1)
    )
    offsets_commit_timeout_ms: int = int_(
        5000,
        "How long a group request waits for the group's log to be replicated.",
        at_least(1),
    )
    offsets_retention_minutes: int = int_(
        10_080, "How long an empty group's offsets are kept.", at_least(1)
    )
    offsets_retention_check_interval_ms: int = long(
        600_000, "How often the broker looks for expired offsets.", at_least(1)
    )

    group_consumer_session_timeout_ms: int = int_(
        45_000,
        "A consumer group removes a member after this long without a heartbeat.",
        at_least(1),
    )
    group_consumer_min_session_timeout_ms: int = int_(
        45_000, "The minimum session timeout for consumer groups.", at_least(1)
    )
    group_consumer_max_session_timeout_ms: int = int_(
        60_000, "The maximum session timeout for consumer groups.", at_least(1)
    )
    group_consumer_heartbeat_interval_ms: int = int_(
        5_000, "The heartbeat interval for consumer group members.", at_least(1)
    )
    group_consumer_min_heartbeat_interval_ms: int = int_(
        5_000, "The minimum heartbeat interval for consumer groups.", at_least(1)
    )
    group_consumer_max_heartbeat_interval_ms: int = int_(
        15_000, "The maximum heartbeat interval for consumer groups.", at_least(1)
    )
    group_consumer_assignment_interval_ms: int = int_(
        1_000, "The minimum time between a consumer group's assignments.", at_least(0)
    )
    group_consumer_min_assignment_interval_ms: int = int_(
        0, "The minimum assignment interval for consumer groups.", at_least(0)
    )
    group_consumer_max_assignment_interval_ms: int = int_(
        15_000, "The maximum assignment interval for consumer groups.", at_least(0)
    )
    group_consumer_max_size: int = int_(
        LARGEST[ConfigType.INT], "How many members a consumer group may have.", at_least(1)
    )
    group_consumer_assignors: tuple[str, ...] = list_(
        ("uniform", "range"),
        "The assignors that members can request. The first one is the default.",
        Assignors(),
    )
    group_consumer_migration_policy: str = string(
        "bidirectional",
        "Whether a group with members may change from the classic protocol to the consumer "
        "protocol (upgrade), back (downgrade), in both directions, or not at all (disabled).",
        MigrationPolicy(),
    )

    @property
    def assignors(self) -> list[str]:
        """The short names of group.consumer.assignors."""
        return [ASSIGNOR_NAMES[name] for name in self.group_consumer_assignors]

    def allows_migration(self, direction: str) -> bool:
        return self.group_consumer_migration_policy.lower() in (direction, "bidirectional")

    @staticmethod
    def check_group_times(values: Mapping[str, Any]) -> None:
        """Raise ConfigError if a duration is out of range or the heartbeat interval is too long."""
        for time in ("session.timeout.ms", "heartbeat.interval.ms", "assignment.interval.ms"):
            names = [f"group.consumer.{bound}{time}" for bound in ("min.", "", "max.")]
            low, value, high = (values[name.replace(".", "_")] for name in names)
            if not low <= value <= high:
                raise ConfigError(
                    f"{names[1]} = {value}: must be between {names[0]} ({low}) and {names[2]} "
                    f"({high})"
                )
        session_ms = values["group_consumer_session_timeout_ms"]
        heartbeat_ms = values["group_consumer_heartbeat_interval_ms"]
        if session_ms <= heartbeat_ms:
            raise ConfigError(
                f"group.consumer.session.timeout.ms = {session_ms}: must be more than "
                f"group.consumer.heartbeat.interval.ms ({heartbeat_ms})"
            )


class GroupConfig(Config, kind="group"):
    """Per-group configs."""

    consumer_session_timeout_ms: int = int_(45_000, "The members' session timeout.", at_least(1))
    consumer_heartbeat_interval_ms: int = int_(
        5_000, "The members' heartbeat interval.", at_least(1)
    )
    consumer_assignment_interval_ms: int = int_(
        1_000, "The minimum time between assignments.", at_least(0)
    )
    share_session_timeout_ms: int = int_(
        45_000, "The session timeout in a share group.", at_least(1)
    )
    share_heartbeat_interval_ms: int = int_(
        5_000, "The time between heartbeats in a share group.", at_least(1)
    )
    share_record_lock_duration_ms: int = int_(
        30_000, "How long a consumer may hold a record lock.", at_least(1_000)
    )
    share_delivery_count_limit: int = int_(
        5, "How many times a record may be delivered.", at_least(2)
    )
    share_partition_max_record_locks: int = int_(
        2_000, "The maximum number of locked records per partition.", at_least(100)
    )
    share_auto_offset_reset: str = string(
        "latest", "Where a new share group starts reading.", OffsetReset()
    )
    share_isolation_level: str = string(
        "read_uncommitted",
        "Which transactional records a share group reads.",
        one_of("read_committed", "read_uncommitted"),
    )
    share_renew_acknowledge_enable: bool = boolean(
        True, "Whether a consumer may renew a record lock."
    )
    share_assignment_interval_ms: int = int_(
        1_000,
        "The minimum time between assignments in a share group.",
        at_least(0),
    )
    streams_session_timeout_ms: int = int_(
        45_000, "The session timeout in a streams group.", at_least(1)
    )
    streams_heartbeat_interval_ms: int = int_(
        5_000, "The time between heartbeats in a streams group.", at_least(1)
    )
    streams_num_standby_replicas: int = int_(0, "Standby replicas per task.", at_least(0))
    streams_initial_rebalance_delay_ms: int = int_(
        3_000, "How long a new streams group waits for members.", at_least(0)
    )
    streams_assignment_interval_ms: int = int_(
        1_000,
        "The minimum time between assignments in a streams group.",
        at_least(0),
    )


def group_config(name: str, own: Mapping[str, str], broker: CoordinatorConfig) -> int:
    """A group's `consumer.` config: the override in `own`, or else the broker's value."""
    snake = name.replace(".", "_")
    return _number(GroupConfig.TABLE.parse_known(own).get(snake, getattr(broker, f"group_{snake}")))


def check_together(own: Mapping[str, str], broker: Mapping[str, Value]) -> None:
    """Raise ConfigError for group configs that the broker's configs do not allow."""
    given = GroupConfig.TABLE.parse_given(own)
    values = {
        key.name: given.get(key.snake, broker.get(f"group.{key.name}")) for key in GroupConfig.TABLE
    }
    for name in own:
        kind, _, rest = name.partition(".")
        for bound, sign in (("min", 1), ("max", -1)):
            limit = f"group.{kind}.{bound}.{rest.removeprefix('num.')}"
            if limit in broker and sign * _number(values[name]) < sign * _number(broker[limit]):
                comparison = "at least" if bound == "min" else "at most"
                raise ConfigError(
                    f"{name} = {values[name]}: must be {comparison} {limit} ({broker[limit]})"
                )
    for kind in ("consumer", "share", "streams"):
        session, heartbeat = f"{kind}.session.timeout.ms", f"{kind}.heartbeat.interval.ms"
        if _number(values[session]) <= _number(values[heartbeat]):
            raise ConfigError(
                f"{session} = {values[session]}: must be more than {heartbeat} "
                f"({values[heartbeat]})"
            )


def _number(value: Value) -> int:
    assert isinstance(value, int), f"{value!r} is not an integer"
    return value
