"""AddRaftVoter: add a controller to the metadata quorum's voters.

Versions: 0 to 1. KIPs: KIP-853, KIP-1186 (the response need not wait for the commit).
"""

from __future__ import annotations

from minikafka.broker.decided import ask_quorum

handle = ask_quorum
