"""Validates quota changes, and turns them into records (KIP-546, KIP-599, KIP-612).

      client-id=reports                    producer_byte_rate = 1000000    this client
      client-id=<default>                  consumer_byte_rate = 5000000    all other clients
      user=alice, client-id=reports        …                               this client of this user
      ip=<default>                         connection_creation_rate = 10

Each quota is one record. An entity's changes are applied atomically. See Kafka's
ClientQuotaControlManager.

Not done: host names in a quota for an `ip`, which must be an address. Kafka also accepts NaN for
any quota, and infinity for fractional quotas; minikafka rejects both.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from math import isfinite

from minikafka.engine.metadata.image import QuotaEntity
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.alter_client_quotas import OpData
from minikafka.wire.messages.metadata_records import ClientQuotaRecord, QuotaEntityData

USER, CLIENT_ID, IP = "user", "client-id", "ip"

PRODUCER_BYTE_RATE = "producer_byte_rate"
CONSUMER_BYTE_RATE = "consumer_byte_rate"
CONTROLLER_MUTATION_RATE = "controller_mutation_rate"

INT, LONG, DOUBLE = (1 << 31) - 1, (1 << 63) - 1, None
"""The maximum for an integer quota. None marks a quota that may be fractional."""

CLIENT_QUOTAS = {
    PRODUCER_BYTE_RATE: LONG,
    CONSUMER_BYTE_RATE: LONG,
    "request_percentage": DOUBLE,
    CONTROLLER_MUTATION_RATE: DOUBLE,
}
IP_QUOTAS: dict[str, int | None] = {"connection_creation_rate": INT}

INTEGER_TOLERANCE = 1e-6
"""Integer quotas arrive as doubles, which may differ from an integer by this much."""


def plan_quotas(
    entity: QuotaEntity, own: Mapping[str, float], ops: Sequence[OpData]
) -> list[ClientQuotaRecord]:
    """The records that apply these changes to an entity whose current quotas are `own`.

    Raises KafkaError INVALID_REQUEST.
    """
    keys = _keys_of(entity)
    for op in ops:
        if not op.remove:
            _check_value(keys, op.key, op.value)
    named = [QuotaEntityData(kind, name) for kind, name in entity]
    return [
        ClientQuotaRecord(named, op.key, op.value, op.remove)
        for op in ops
        if own.get(op.key) != (None if op.remove else op.value)
    ]


def _keys_of(entity: QuotaEntity) -> dict[str, int | None]:
    """The quota keys that are valid for this entity."""
    if not entity:
        raise _refused("Invalid empty client quota entity")
    kinds = {kind for kind, _ in entity}
    for kind, name in entity:
        if kind not in (USER, CLIENT_ID, IP):
            raise _refused(f"Unhandled client quota entity type: {kind}")
        if name == "":
            raise _refused(f"Empty {kind} not supported")
    if IP not in kinds:
        return CLIENT_QUOTAS
    if len(kinds) > 1:
        raise _refused("an ip cannot be combined with a user or client-id")
    address = entity[0][1]
    if address is not None:
        from ipaddress import ip_address  # slow to import, and rarely needed

        try:
            ip_address(address)
        except ValueError:
            raise _refused(f"{address} is not an IP address") from None
    return IP_QUOTAS


def _check_value(keys: dict[str, int | None], key: str, value: float) -> None:
    if key not in keys:
        raise _refused(f"Invalid configuration key {key}")
    if not value > 0:
        raise _refused(f"Quota {key} must be greater than 0, not {value}")
    largest = keys[key]
    if largest is None and isfinite(value):
        return
    if largest is None or value > largest:
        raise _refused(f"{key} = {value} is too large")
    if abs(value - round(value)) > INTEGER_TOLERANCE:
        raise _refused(f"{key} cannot be a fractional value, such as {value}")


def _refused(why: str) -> KafkaError:
    return KafkaError(ErrorCode.INVALID_REQUEST, why)
