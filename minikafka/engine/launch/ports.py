"""Ports for servers that must know their addresses before they start, such as a cluster's nodes."""

import socket
from collections import deque
from random import Random

_recent_ports: deque[int] = deque(maxlen=1000)
"""Recently returned ports. Their servers may not be listening yet."""


def free_port() -> int:
    """See `free_ports`."""
    return free_ports(1)[0]


def free_ports(count: int) -> list[int]:
    """Unused TCP ports that no outgoing connection can take while their server is down."""
    random = Random()
    found: set[int] = set()
    while len(found) < count:
        port = random.randrange(20_000, 32_000)  # Linux's ephemeral ports start at 32,768
        if port in _recent_ports:
            continue
        try:
            socket.create_server(("127.0.0.1", port)).close()
        except OSError:
            continue
        found.add(port)
        _recent_ports.append(port)
    return sorted(found)
