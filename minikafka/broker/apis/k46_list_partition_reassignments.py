"""ListPartitionReassignments: list the partitions that are being moved.

Version: 0. KIPs: KIP-455.
"""

from __future__ import annotations

from minikafka.broker.decided import ask_controller

handle = ask_controller
