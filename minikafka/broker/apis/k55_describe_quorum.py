"""DescribeQuorum: return the metadata quorum's leader and the other nodes' offsets.

Versions: 0 to 2. KIPs: KIP-595, KIP-836 (when a node last fetched), KIP-853 (addresses).
"""

from __future__ import annotations

from minikafka.broker.decided import ask_quorum

handle = ask_quorum
