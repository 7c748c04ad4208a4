"""ElectLeaders: elect each partition's preferred replica or, if unclean, any live replica.

Versions: 0 to 2. KIPs: KIP-183, KIP-460 (unclean elections).
"""

from __future__ import annotations

from minikafka.broker.decided import ask_controller

handle = ask_controller
