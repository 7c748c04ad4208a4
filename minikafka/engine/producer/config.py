"""The producer's configs: Kafka 4.x's names, defaults and bounds, and their consistency rules.

    ProducerConfig.of({"bootstrap.servers": "localhost:9092", "linger_ms": 20})

Three rules involve several configs (Kafka's `ProducerConfig.postProcessAndValidate…`):

- Idempotence needs acks=all, retries and at most 5 requests in flight, because the broker remembers
  only a producer's last five batches. It is on by default, and is silently disabled if acks or
  retries conflict with it. If `enable.idempotence` was set explicitly, such a conflict is an error.
  More than 5 requests in flight is an error in either case (since Kafka 4.0).
- One attempt can take linger.ms + request.timeout.ms, so delivery.timeout.ms must be at least their
  sum.
- A batch reserves batch.size from buffer.memory, so buffer.memory must be at least batch.size.
  (Kafka notices this only when the first record is sent.)

`partitioner.class`, `key.serializer` and `value.serializer` do not exist here, because Java class
names mean nothing in Python. Pass functions instead, as in `Producer(partitioner=…)`
(partitioner.py).

Not done: the producer's interceptors, `send.buffer.bytes` and `receive.buffer.bytes`.
"""

from __future__ import annotations

from collections.abc import Mapping, Set
from typing import Any, Self

from minikafka.engine.client.arguments import short_string
from minikafka.engine.client.config import ClientConfig
from minikafka.engine.config import (
    ConfigError,
    Range,
    at_least,
    between,
    boolean,
    int_,
    long,
    one_of,
    string,
)
from minikafka.support.numeric import plain

MAX_IN_FLIGHT_WITH_IDEMPOTENCE = 5


class ProducerConfig(ClientConfig, kind="producer"):
    """The producer's own configs, in addition to the common client configs."""

    MAIN = (
        "acks",
        "linger_ms",
        "batch_size",
        "compression_type",
        "enable_idempotence",
        "retries",
        "delivery_timeout_ms",
        "request_timeout_ms",
        "max_in_flight_requests_per_connection",
        "buffer_memory",
        "transactional_id",
        "client_id",
    )

    acks: int = string(
        "all",
        "Which replicas must have a batch before it is acknowledged: all in-sync replicas (all, "
        "-1), the leader (1), or none (0: the producer never learns of a loss).",
        one_of("all", "-1", "0", "1"),
    )
    batch_size: int = int_(
        16_384,
        "A batch is closed when the next record would make it larger than this many bytes.",
        at_least(0),
    )
    linger_ms: int = long(
        5, "How long a batch that is not full waits for more records.", at_least(0)
    )
    buffer_memory: int = long(
        33_554_432,
        "The memory in bytes for waiting and in-flight batches. When it is used up, send blocks.",
        at_least(0),
    )
    max_block_ms: int = long(
        60_000,
        "How long send and partitions_for may block while waiting for metadata or memory.",
        at_least(0),
    )
    max_request_size: int = int_(
        1_048_576,
        "The maximum record size, and roughly the maximum request size.",
        at_least(0),
    )
    delivery_timeout_ms: int = int_(
        120_000,
        "A record fails if it is not acknowledged within this time of its batch being opened.",
        at_least(0),
    )
    retries: int = int_(
        2_147_483_647,
        "How many times a batch is retried. Prefer to limit retries with delivery.timeout.ms.",
        between(0, 2_147_483_647),
    )
    max_in_flight_requests_per_connection: int = int_(
        5, "How many produce requests may wait for a response on one connection.", at_least(1)
    )
    enable_idempotence: bool = boolean(
        True, "Number the batches, so that the broker drops duplicates and rejects gaps."
    )
    transactional_id: str | None = string(
        None, "Enables transactions. A new producer with the same id fences the earlier ones."
    )
    transaction_timeout_ms: int = int_(
        60_000, "The coordinator aborts a transaction that has been open for longer."
    )
    compression_type: str = string(
        "none",
        "The compression codec for batches.",
        one_of("none", "gzip", "snappy", "lz4", "zstd"),
    )
    compression_gzip_level: int = int_(
        -1,
        "The gzip compression level; -1 lets the codec choose.",
        Range(1, 9, also=(-1,)),
    )
    compression_lz4_level: int = int_(9, "The lz4 compression level.", between(1, 17))
    compression_zstd_level: int = int_(3, "The zstd compression level.", between(-131_072, 22))
    metadata_max_idle_ms: int = long(
        300_000, "Drop a topic's metadata after it has been unused for this long.", at_least(5_000)
    )
    partitioner_ignore_keys: bool = boolean(False, "Ignore keys when choosing a partition.")
    partitioner_adaptive_partitioning_enable: bool = boolean(
        True, "Send fewer keyless records to partitions that have a backlog."
    )
    partitioner_availability_timeout_ms: int = long(
        0,
        "Send no keyless records to partitions whose broker has accepted no request for this "
        "long. 0 disables this. It has no effect without adaptive partitioning.",
        at_least(0),
    )
    metrics_sample_window_ms: int = long(30_000, "The length of each metrics window.", at_least(0))
    metrics_num_samples: int = int_(
        2, "The number of windows for averages, maxima and rates.", at_least(1)
    )

    @classmethod
    def of(cls, given: Mapping[str, object] | None = None, /, **more: object) -> Self:
        given = {**(given or {}), **more}
        if isinstance(acks := plain(given.get("acks")), int):
            given["acks"] = str(acks)  # the config is a string because of "all"
        return super().of(given)

    @classmethod
    def settle(cls, values: dict[str, Any], explicit: Set[str]) -> None:
        super().settle(values, explicit)
        values["acks"] = -1 if values["acks"] == "all" else int(values["acks"])
        if (name := values["transactional_id"]) is not None:
            try:
                short_string("transactional.id", name)
            except ValueError as error:
                raise ConfigError(str(error)) from None
            needs = _conflict(values) if values["enable_idempotence"] else "requires idempotence"
            if needs or not name:
                raise ConfigError(f"transactional.id = {name!r}: {needs or 'must not be empty'}")
        if values["enable_idempotence"] and (conflict := _conflict(values)):
            if "enable_idempotence" in explicit or _too_many_in_flight(values):
                raise ConfigError(f"enable.idempotence = true: {conflict}")
            values["enable_idempotence"] = False
        least = values["linger_ms"] + values["request_timeout_ms"]
        if values["delivery_timeout_ms"] < least:
            if "delivery_timeout_ms" in explicit:
                raise ConfigError(
                    f"delivery.timeout.ms = {values['delivery_timeout_ms']}: must be at least "
                    f"linger.ms + request.timeout.ms ({least})"
                )
            values["delivery_timeout_ms"] = least
        if values["buffer_memory"] < values["batch_size"]:
            raise ConfigError(
                f"buffer.memory = {values['buffer_memory']}: must be at least batch.size "
                f"({values['batch_size']}), or no batch could ever be opened"
            )


def _conflict(values: Mapping[str, Any]) -> str | None:
    """The reason why these values rule out idempotence, or None."""
    if _too_many_in_flight(values):
        in_flight = values["max_in_flight_requests_per_connection"]
        return f"requires max.in.flight.requests.per.connection <= 5, not {in_flight}"
    if values["acks"] != -1:
        return f"requires acks = all, not {values['acks']}"
    if values["retries"] == 0:
        return "requires retries > 0"
    return None


def _too_many_in_flight(values: Mapping[str, Any]) -> bool:
    limit = MAX_IN_FLIGHT_WITH_IDEMPOTENCE
    return bool(values["max_in_flight_requests_per_connection"] > limit)
