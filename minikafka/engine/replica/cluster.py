"""The interface between replication and the rest of the cluster. broker/member.py implements it.

      followers  ── Fetch ──────────────► the partition's leader      peers
      leaders    ── AlterPartition ─────► the active controller       controller
      "I am broker 1, with epoch 94"                                  broker_epoch

Everything else is in the metadata. A stand-alone broker has no such object, and leads all its
partitions.
"""

from __future__ import annotations

from typing import Protocol

from minikafka.engine.peers import Peers

NO_EPOCH = -1
"""The epoch to send when it is unknown or does not matter."""


class Cluster(Protocol):
    """A broker's current view of the rest of the cluster."""

    peers: Peers

    @property
    def broker_epoch(self) -> int:
        """The epoch of this broker's own registration."""
        ...

    @property
    def is_replaced(self) -> bool:
        """Whether another process has taken over this broker's id, and with it all its roles."""
        ...

    @property
    def controller(self) -> int | None:
        """The node id of the active controller, if it is known."""
        ...
