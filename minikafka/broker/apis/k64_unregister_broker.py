"""UnregisterBroker: remove a decommissioned broker's registration.

Version: 0. KIPs: KIP-631.
"""

from __future__ import annotations

from minikafka.broker.decided import ask_controller

handle = ask_controller
