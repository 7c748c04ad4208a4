"""RemoveRaftVoter: remove a controller from the metadata quorum's voters.

Version: 0. KIPs: KIP-853.
"""

from __future__ import annotations

from minikafka.broker.decided import ask_quorum

handle = ask_quorum
