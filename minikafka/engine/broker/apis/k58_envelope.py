"""Envelope: handle a client's request that a broker has forwarded (forwarding.py).

Version: 0. KIPs: KIP-590.
"""

from __future__ import annotations

from minikafka.engine.broker.member import Member

handle = Member.open_envelope
