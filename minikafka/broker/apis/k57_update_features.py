"""UpdateFeatures: raise or lower feature levels.

Versions: 0 to 2. KIPs: KIP-584, KIP-778 (downgrades), KIP-1022 (a single error code).
"""

from __future__ import annotations

from minikafka.broker.decided import ask_controller

handle = ask_controller
