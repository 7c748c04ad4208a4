"""Validates config changes, and turns them into records.

      set        retention.ms = 1000                    sets an override
      delete     retention.ms                           restores the default
      append     cleanup.policy: delete + compact       adds an element to a list
      subtract   cleanup.policy: delete,compact - delete

A request lists only the changed configs, so two people can change different configs for a topic
without undoing each other's work (KIP-339). The old AlterConfigs lists all configs to set, and
resets the rest. Both APIs produce a list of changes, which is applied atomically.

See Kafka's ConfigurationControlManager.

Not done: configs for client metrics, and policies (`alter.config.policy.class.name`).
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Mapping, Sequence, Set
from typing import NamedTuple

from minikafka.engine.config import ConfigError, ConfigKey, ConfigTable, ConfigType, text_of
from minikafka.engine.metadata.image import BROKER_RESOURCE, TOPIC_RESOURCE
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.incremental_alter_configs import Operation
from minikafka.wire.messages.metadata_records import ClearElrRecord, ConfigRecord
from minikafka.wire.primitives import MAX_STRING_BYTES


class Change(NamedTuple):
    """A change to one config. DELETE ignores the value."""

    name: str
    operation: int
    value: str | None


class AllowedConfigs(NamedTuple):
    """What the configs of one resource type may be.

    Configs in `fixed` cannot change while a broker runs. `refusal` is the error code for a bad
    value. `check` gets the resulting overrides and the changed names, and raises ConfigError if
    values conflict.
    """

    table: ConfigTable
    fixed: Set[str]
    refusal: ErrorCode
    check: Callable[[Mapping[str, str], Set[str]], None]


def plan_changes(
    allowed: AllowedConfigs, kind: int, name: str, own: Mapping[str, str], changes: Sequence[Change]
) -> list[ConfigRecord]:
    """The records that apply these changes to a resource whose current overrides are `own`.

    Raises KafkaError INVALID_REQUEST, INVALID_CONFIG or `allowed.refusal`.
    """
    check_changes(changes)
    fixed = [c.name for c in changes if c.name in allowed.fixed and c.operation != Operation.DELETE]
    if fixed:
        raise KafkaError(
            ErrorCode.INVALID_REQUEST, f"Cannot update these configs dynamically: {fixed}"
        )
    wanted = {change.name: _new_value(allowed, own, change) for change in changes}
    merged = {key: value for key, value in {**own, **wanted}.items() if value is not None}
    try:
        allowed.check(merged, wanted.keys())
    except ConfigError as error:
        raise KafkaError(allowed.refusal, str(error)) from None
    return [
        ConfigRecord(kind, name, config, value)
        for config, value in wanted.items()
        if value != own.get(config)
    ]


def changed_configs(own: Mapping[str, str], records: Sequence[ConfigRecord]) -> dict[str, str]:
    """A resource's overrides after its `records` are committed."""
    changed = {**own, **{record.name: record.value for record in records}}
    return {name: value for name, value in changed.items() if value is not None}


def elr_records(records: Sequence[ConfigRecord]) -> list[ClearElrRecord]:
    """The records that must follow these in a cluster with eligible leader replicas (KIP-966).

    Which replicas are eligible depends on min.insync.replicas, so changing it clears them. All
    brokers must have the same value. Raises KafkaError INVALID_CONFIG.
    """
    changes = [record for record in records if record.name == "min.insync.replicas"]
    for record in changes:
        if record.resource_type == BROKER_RESOURCE:
            reason = ""
            if record.resource_name:
                reason = "Broker-level min.insync.replicas cannot be altered while ELR is enabled."
            elif record.value is None:
                reason = "Cluster-level min.insync.replicas cannot be removed while ELR is enabled."
            if reason:
                raise KafkaError(ErrorCode.INVALID_CONFIG, reason)
    return [
        ClearElrRecord(record.resource_name if record.resource_type == TOPIC_RESOURCE else "")
        for record in changes
    ]


def check_changes(changes: Sequence[Change]) -> None:
    """Raise KafkaError INVALID_REQUEST if a change is duplicated or has no value."""
    if any(count > 1 for count in Counter(change.name for change in changes).values()):
        raise KafkaError(ErrorCode.INVALID_REQUEST, "Error due to duplicate config keys")
    for change in changes:
        if change.value is None and change.operation != Operation.DELETE:
            raise KafkaError(
                ErrorCode.INVALID_REQUEST, f"Null value not supported for : {change.name}"
            )


def reset_changes(own: Mapping[str, str], wanted: Sequence[tuple[str, str | None]]) -> list[Change]:
    """Translate the old AlterConfigs: set all of `wanted`, and reset every other override."""
    changes = [Change(name, Operation.SET, value) for name, value in wanted]
    named = {name for name, _ in wanted}
    return changes + [Change(name, Operation.DELETE, None) for name in own if name not in named]


def _new_value(allowed: AllowedConfigs, own: Mapping[str, str], change: Change) -> str | None:
    """The value of a config after a change, or None if it is deleted."""
    name, operation, value = change
    if operation == Operation.DELETE:
        return None
    assert value is not None, "already validated"
    if name not in allowed.table.keys:
        kind = allowed.table.kind
        raise KafkaError(ErrorCode.INVALID_CONFIG, f"Unknown {kind} config name: {name}")
    key = allowed.table[name]
    if operation in (Operation.APPEND, Operation.SUBTRACT):
        value = _changed_list(key, own.get(name), operation, value)
    elif operation != Operation.SET:
        raise KafkaError(ErrorCode.INVALID_REQUEST, f"unknown operation {operation}")
    size = len(value.encode())
    if size > MAX_STRING_BYTES:  # too large for a metadata record
        raise KafkaError(
            ErrorCode.INVALID_CONFIG,
            f"{name} would be {size} bytes long; the limit is {MAX_STRING_BYTES}",
        )
    try:
        key.parse(value)
    except ConfigError as error:
        raise KafkaError(allowed.refusal, str(error)) from None
    return value


def _changed_list(key: ConfigKey, current: str | None, operation: int, value: str) -> str:
    verb = Operation(operation).name
    if key.type is not ConfigType.LIST:
        raise KafkaError(
            ErrorCode.INVALID_CONFIG, f"Can't {verb} to key {key.name} because it is not a LIST."
        )
    before = current if current is not None else text_of(key.default)
    elements = dict.fromkeys(element.strip() for element in before.split(",") if element)
    for element in value.split(","):
        if operation == Operation.APPEND:
            elements[element.strip()] = None
        else:
            elements.pop(element.strip(), None)
    return ",".join(elements)
