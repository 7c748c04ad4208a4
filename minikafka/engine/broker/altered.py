"""Changes the configs for a topic, a group, this broker or all brokers, for both config APIs.

      topic t       overrides for t                                retention.ms, …
      broker 1      overrides broker 1's file                      log.retention.ms, …
      broker ""     the default for all brokers                    log.retention.ms, …
      group g       overrides the broker's defaults for g          consumer.session.timeout.ms, …

Changes are ordinary metadata records. They are on disk before the response is sent, and take effect
in the turn in which they are committed (`Broker.decide`). A change is rejected if Kafka could not
make it, or if it would invalidate another config: see dynamic.py.

Not done: broker configs with unknown names. Kafka keeps them for plug-ins; minikafka rejects them.
"""

from __future__ import annotations

from collections import ChainMap, Counter
from collections.abc import Callable, Mapping, Sequence, Set
from typing import TYPE_CHECKING

from minikafka.engine.broker.levels import is_for_loggers, plan_levels, set_levels
from minikafka.engine.broker.settings.config import BrokerConfig
from minikafka.engine.broker.settings.described import other_values
from minikafka.engine.broker.settings.dynamic import DYNAMIC, Configs, stored
from minikafka.engine.broker.settings.ignored import changeable_keys, other_keys
from minikafka.engine.config import ConfigError, ConfigTable
from minikafka.engine.controller.configs import (
    AllowedConfigs,
    Change,
    changed_configs,
    plan_changes,
)
from minikafka.engine.group.config import GroupConfig, check_together
from minikafka.engine.log.config import LogConfig
from minikafka.engine.metadata.image import (
    BROKER_RESOURCE,
    GROUP_RESOURCE,
    LOGGER_RESOURCE,
    TOPIC_RESOURCE,
)
from minikafka.node import Request
from minikafka.support.loggers import Level
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.schema import Message
from minikafka.wire.topics import check_topic_name

if TYPE_CHECKING:
    from minikafka.engine.broker.broker import Broker

Resource = tuple[int, str]
"""A resource's type and name."""


Outcome = tuple[Resource, KafkaError | None]
"""A resource, and the error if it could not be changed."""


def alter(
    broker: Broker,
    now: int,
    request: Request,
    wanted: Sequence[tuple[Resource, Sequence[Change]]],
    response: Callable[[list[Outcome]], Message],
    with_loggers: bool = False,
) -> None:
    """Change the configs for each resource. `response` builds the response from the outcomes."""
    validate_only = request.body.validate_only
    counts = Counter(resource for resource, _ in wanted)
    outcomes: list[Outcome] = []
    records: list[Message] = []
    levels: dict[str, Level | None] = {}
    is_local = is_for_loggers(request.body)  # then this node may not be the controller
    planned = {} if is_local else dict(broker.controller.image.configs)  # plus accepted changes
    for resource, changes in wanted:
        kind, name = resource
        try:
            if counts[resource] > 1:
                raise KafkaError(
                    ErrorCode.INVALID_REQUEST, "Each resource must appear at most once."
                )
            if kind == LOGGER_RESOURCE and with_loggers:
                levels |= plan_levels(broker.config.node_id, name, changes)
                outcomes.append((resource, None))
                continue
            check_resource(broker, kind, name)
            own = planned.get(resource, {})
            plan = plan_changes(_allowed(broker, planned, resource), kind, name, own, changes)
            changed = {resource: changed_configs(own, plan)}
            configs = ChainMap(changed, planned)
            follow_ups = broker.controller.plan_after_configs(plan, configs)
        except KafkaError as error:
            outcomes.append((resource, error))
        else:
            outcomes.append((resource, None))
            records += [*plan, *follow_ups]
            planned |= changed
    if validate_only:
        records = []
    else:
        set_levels(broker.loggers, broker.emit, levels)

    def build_response(error: KafkaError | None) -> Message:
        return response(
            [(resource, earlier_error or error) for resource, earlier_error in outcomes]
        )

    if is_local:
        broker.respond(now, request, response(outcomes))
    else:
        broker.decide(now, request, records, build_response)


def _allowed(broker: Broker, configs: Configs, resource: Resource) -> AllowedConfigs:
    """What a resource's configs may be. `configs` holds the configs for all resources."""

    def check_topic(own: Mapping[str, str], changed: Set[str]) -> None:
        LogConfig.check_together(own, vars(broker.config))

    def check_group(own: Mapping[str, str], changed: Set[str]) -> None:
        values = {key.name: getattr(broker.config, key.snake) for key in BrokerConfig.TABLE}
        check_together(own, values | other_values(broker.static))

    def check_broker(own: Mapping[str, str], changed: Set[str]) -> None:
        _, left_out = stored(configs, broker.static)
        known = {each[:3] for each in left_out}  # stored by an older release, not by this change
        for each in stored({**configs, resource: own}, broker.static)[1]:
            is_changed = each.resource == resource[1] and each.config in changed
            if is_changed or each[:3] not in known:
                raise ConfigError(each.reason)

    if resource[0] == TOPIC_RESOURCE:
        return AllowedConfigs(LogConfig.TABLE, frozenset(), ErrorCode.INVALID_CONFIG, check_topic)
    if resource[0] == GROUP_RESOURCE:
        return AllowedConfigs(GroupConfig.TABLE, frozenset(), ErrorCode.INVALID_CONFIG, check_group)
    fixed = BrokerConfig.TABLE.keys.keys() | {key.name for key in other_keys()}
    fixed -= DYNAMIC.keys() | changeable_keys().keys()
    table = ConfigTable("broker", [*BrokerConfig.TABLE, *changeable_keys().values()])
    return AllowedConfigs(table, fixed, ErrorCode.INVALID_REQUEST, check_broker)


def own_configs(broker: Broker, resource: Resource) -> Mapping[str, str]:
    """A resource's overrides, unparsed."""
    return broker.controller.image.configs.get(resource, {})


def check_resource(broker: Broker, kind: int, name: str) -> None:
    """Raise KafkaError unless the resource exists and its configs can be changed here."""
    if kind == TOPIC_RESOURCE:
        if not name:
            raise KafkaError(ErrorCode.INVALID_REQUEST, "Default topic resources are not allowed.")
        check_topic_name(name)
        if name not in broker.controller.image.topics:
            raise KafkaError(
                ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, f"The topic '{name}' does not exist."
            )
    elif kind == BROKER_RESOURCE:
        registered = broker.controller.image.brokers  # other brokers forward their requests here
        if name not in ("", str(broker.config.node_id), *map(str, registered)):
            raise KafkaError(
                ErrorCode.INVALID_REQUEST,
                f"Unexpected broker id, expected {broker.config.node_id}, but received {name}",
            )
    elif kind == GROUP_RESOURCE:  # the group does not have to exist yet
        if not name:
            raise KafkaError(ErrorCode.INVALID_REQUEST, "Default group resources are not allowed.")
    else:
        raise KafkaError(ErrorCode.INVALID_REQUEST, f"Unknown resource type {kind}")
