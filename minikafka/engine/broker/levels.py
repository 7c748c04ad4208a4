"""Lets clients read and change a broker's log levels (KIP-412).

      logger 1   network = WARN    set explicitly
                 request = INFO    inherited from root

Clients treat log levels as configs, but no file or record stores them. Each broker knows only its
own levels, and loses them when it stops. See Kafka's RuntimeLoggerManager.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence

from minikafka.engine.controller.configs import Change, check_changes
from minikafka.engine.metadata.image import LOGGER_RESOURCE
from minikafka.support.loggers import LOGGERS, ROOT, Level, Loggers
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.incremental_alter_configs import (
    IncrementalAlterConfigsRequest,
    Operation,
)


def is_for_loggers(body: object) -> bool:
    """Whether a request changes only log levels. It is then not forwarded to the controller."""
    return type(body) is IncrementalAlterConfigsRequest and all(
        each.resource_type == LOGGER_RESOURCE for each in body.resources
    )


def check_broker(node_id: int, name: str) -> None:
    """Raises KafkaError unless `name` is this broker's id."""
    if name != str(node_id):
        raise KafkaError(
            ErrorCode.INVALID_REQUEST,
            f"loggers belong to one broker: expected {node_id}, but received {name!r}",
        )


def plan_levels(node_id: int, name: str, changes: Sequence[Change]) -> dict[str, Level | None]:
    """Each logger's new level, or None to inherit the root's. Raises KafkaError."""
    check_broker(node_id, name)
    check_changes(changes)
    return {change.name: _level(change) for change in changes}


def set_levels(
    loggers: Loggers, emit: Callable[..., None], levels: dict[str, Level | None]
) -> None:
    for name, level in levels.items():
        loggers.set(name, level)
        emit("level_changed", logger=name, level=loggers.level(name).name)


def _level(change: Change) -> Level | None:
    name, operation, value = change
    if name not in (ROOT, *LOGGERS):
        raise KafkaError(ErrorCode.INVALID_CONFIG, f"Logger {name} does not exist!")
    if operation == Operation.DELETE:
        if name == ROOT:
            raise KafkaError(
                ErrorCode.INVALID_REQUEST,
                "Removing the log level of the root logger is not allowed",
            )
        return None
    if operation != Operation.SET:
        raise KafkaError(
            ErrorCode.INVALID_REQUEST,
            f"a level can only be set or deleted, not changed by operation {operation}",
        )
    if value is None or value not in Level.__members__:
        raise KafkaError(
            ErrorCode.INVALID_CONFIG,
            f"Cannot set the log level of {name} to {value} as it is not a supported log level. "
            f"Valid log levels are {', '.join(sorted(Level.__members__))}",
        )
    return Level[value]
