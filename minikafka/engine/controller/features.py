"""Features: cluster-wide capabilities, each with a level (KIP-584, KIP-1022).

      metadata.version                   30    which records the metadata log may hold
      group.version                       1    the coordinator assigns partitions (KIP-848)
      transaction.version                 2    each transaction has its own epoch (KIP-890)
      eligible.leader.replicas.version    1    see elections.py

A level is *finalized* for all nodes, so every node must support it. That is how a cluster is
upgraded: first the software on each node, then the level.

`kraft.version` belongs to the quorum: at level 1, its voters can change. This level is stored with
the voter records (reconfiguration.py), not in a FeatureLevel record.

Not done: lowering `metadata.version`.
"""

from __future__ import annotations

from collections.abc import Iterator
from itertools import chain
from typing import TYPE_CHECKING

from minikafka.engine.controller.elections import keep_eligible
from minikafka.engine.metadata.cluster import ELR_VERSION, MIN_ISR, Cluster, Decided
from minikafka.engine.metadata.image import BROKER_RESOURCE, MetadataImage
from minikafka.engine.raft.reconfiguration import KRAFT_VERSION
from minikafka.wire import messages
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.metadata_records import (
    METADATA_VERSION,
    BeginTransactionRecord,
    ClearElrRecord,
    ConfigRecord,
    EndTransactionRecord,
    FeatureLevelRecord,
    NoOpRecord,
    SupportedFeature,
)
from minikafka.wire.schema import Message

if TYPE_CHECKING:
    from minikafka.wire.messages.update_features import (
        FeatureUpdateKey,
        UpdateFeaturesRequest,
    )

KRAFT_LEVELS = (0, 1)
GROUP_VERSION = "group.version"
TRANSACTION_VERSION = "transaction.version"

SUPPORTED = {
    METADATA_VERSION: (21, 30),  # 3.9-IV0 to 4.3-IV0
    TRANSACTION_VERSION: (0, 2),
    GROUP_VERSION: (0, 1),
    ELR_VERSION: (0, 1),
    "share.version": (0, 1),
    "streams.version": (0, 1),
}
"""The levels that this release supports, the same as in Apache Kafka 4.3."""

UPGRADE, SAFE_DOWNGRADE, UNSAFE_DOWNGRADE = 1, 2, 3
"""Upgrade types."""


def supported_features() -> list[SupportedFeature]:
    """The feature levels that a node reports when it registers."""
    levels = {**SUPPORTED, KRAFT_VERSION: KRAFT_LEVELS}
    return [SupportedFeature(name, low, high) for name, (low, high) in levels.items()]


def group_version(image: MetadataImage) -> int:
    """1 if groups may use the consumer protocol, or else 0.

    A stand-alone broker has no older nodes to wait for. Its level is always 1.
    """
    return image.features.get(GROUP_VERSION, 0 if _has_nodes(image) else 1)


def transaction_version(image: MetadataImage) -> int:
    """2 if producers may follow KIP-890. A stand-alone broker begins at that level."""
    level = image.features.get(TRANSACTION_VERSION)
    return level if level is not None else 0 if _has_nodes(image) else 2


def _has_nodes(image: MetadataImage) -> bool:
    """Whether this is a cluster. A stand-alone broker registers without an incarnation id."""
    return bool(image.controllers) or any(any(b.incarnation_id) for b in image.brokers.values())


def bootstrap_records(min_isr: int = 1) -> list[Message]:
    """The first records of a new cluster: every feature at its highest level.

    With eligible leader replicas, min.insync.replicas must be the same for all brokers.
    """
    return [
        BeginTransactionRecord("Bootstrap records"),
        *(FeatureLevelRecord(name, high) for name, (_, high) in SUPPORTED.items()),
        ConfigRecord(BROKER_RESOURCE, "", MIN_ISR, str(min_isr)),
        EndTransactionRecord(),
    ]


def update(cluster: Cluster, body: UpdateFeaturesRequest, now: int) -> Decided:
    """Update the features atomically: all of them or none."""
    response = messages.update_features.UpdateFeaturesResponse(error_message=None)
    response.results = [
        messages.update_features.UpdatableFeatureResult(feature=each.feature, error_message=None)
        for each in body.feature_updates
    ]
    for each in body.feature_updates:
        _check(cluster, each)
    if body.validate_only:
        return [], response
    records: list[Message] = []
    for each in body.feature_updates:
        if each.max_version_level == _current_level(cluster, each.feature):
            continue
        if each.feature == KRAFT_VERSION and cluster.quorum is not None:
            cluster.quorum.upgrade(now)
            records.append(NoOpRecord())  # delays the response until the voters are committed
        else:
            records.append(FeatureLevelRecord(each.feature, each.max_version_level))
        if each.feature == ELR_VERSION and each.max_version_level:
            records += _prepare_elr(cluster)
    return records, response


def _prepare_elr(cluster: Cluster) -> Iterator[Message]:
    """While the feature was off, min.insync.replicas could change, and differ between brokers."""
    image = cluster.image
    for (kind, name), configs in image.configs.items():
        if kind == BROKER_RESOURCE and name and MIN_ISR in configs:
            yield ConfigRecord(kind, name, MIN_ISR, None)
    if MIN_ISR not in image.configs.get((BROKER_RESOURCE, ""), ()):
        yield ConfigRecord(BROKER_RESOURCE, "", MIN_ISR, str(cluster.min_isr("")))
    if any(each.eligible_leader_replicas for _, _, each in image.partitions()):
        yield from (ClearElrRecord(""), *keep_eligible(image, ""))


def _current_level(cluster: Cluster, name: str) -> int:
    """A feature's current level."""
    if name == KRAFT_VERSION and cluster.quorum is not None:
        return cluster.quorum.kraft_version
    if name == GROUP_VERSION:
        return group_version(cluster.image)
    if name == TRANSACTION_VERSION:
        return transaction_version(cluster.image)
    return cluster.image.features.get(name, 0)


def _check(cluster: Cluster, wanted: FeatureUpdateKey) -> None:
    """Raises KafkaError INVALID_UPDATE_VERSION."""
    name, level, kind = wanted.feature, wanted.max_version_level, wanted.upgrade_type
    if wanted.allow_downgrade:  # version 0 has this instead of upgrade types
        kind = SAFE_DOWNGRADE
    current = _current_level(cluster, name)
    objection = next(_objections(cluster, name, level), None)
    if not UPGRADE <= kind <= UNSAFE_DOWNGRADE:
        reason = "The controller does not support the given upgrade type."
    elif level < 0:
        reason = "A feature version cannot be less than 0."
    elif name == KRAFT_VERSION and level > current and cluster.quorum is None:
        reason = "A stand-alone broker must be converted first: see `minikafka storage convert`."
    elif objection is not None:
        reason = objection
    elif level < current and kind == UPGRADE:
        reason = (
            "Can't downgrade the version of this feature without setting the upgrade type to "
            "either safe or unsafe downgrade."
        )
    elif level > current and kind != UPGRADE:
        reason = "Can't downgrade to a newer version."
    elif level < current and name == KRAFT_VERSION:
        reason = "Can't downgrade the version of this feature."
    elif (
        level == 0
        and name in (GROUP_VERSION, TRANSACTION_VERSION)
        and not _has_nodes(cluster.image)
    ):
        reason = "A stand-alone broker always has this feature."
    elif level < current and name == METADATA_VERSION:
        reason = "Refusing to perform the requested downgrade because it might delete metadata."
    else:
        return
    raise KafkaError(
        ErrorCode.INVALID_UPDATE_VERSION,
        f"Invalid update version {level} for feature {name}. {reason}",
    )


def _objections(cluster: Cluster, name: str, level: int) -> Iterator[str]:
    """Yield an error message for each node that does not support this level."""
    is_quorum_feature = name == KRAFT_VERSION and cluster.quorum is not None
    low, high = KRAFT_LEVELS if is_quorum_feature else SUPPORTED.get(name, (0, 0))
    if not low <= level <= high:
        yield f"This controller supports versions {low} to {high}."
    if is_quorum_feature:
        return
    nodes = chain(
        ((f"Broker {each.broker_id}", each.features) for each in cluster.image.brokers.values()),
        (
            (f"Controller {each.controller_id}", each.features)
            for each in cluster.image.controllers.values()
        ),
    )
    for node, features in nodes:
        supported = {
            each.name: (each.min_supported_version, each.max_supported_version) for each in features
        }
        low, high = supported.get(name, (0, 0))
        if not low <= level <= high:
            yield f"{node} supports versions {low} to {high}."
