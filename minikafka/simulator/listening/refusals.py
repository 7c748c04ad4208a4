"""The reasons for which a simulator cannot listen. They are checked before anything changes."""

from __future__ import annotations

import sys
from typing import Any

from minikafka.engine.client.arguments import whole_number
from minikafka.simulator.listening.lock import is_beside


def check_listen(sim: Any, port: object) -> int:
    """Returns the port as an int."""
    if sys.platform in ("emscripten", "wasi"):
        raise RuntimeError(
            "listen needs sockets, which Python in a browser does not have. Install minikafka on "
            "your computer, and run this code there"
        )
    if sim._must_repeat:
        raise RuntimeError(
            "a theatre, a search or a sweep repeats its story from a seed, but no seed repeats "
            "what a real client does, so a story cannot listen. Use sim.process or mk.script in it"
        )
    if sim._is_advancing and not is_beside(sim):
        raise RuntimeError("call listen from your own code, and not from a scheduled function")
    sim.address()  # there must be a broker
    for host in sim.broker_hosts():
        if host._is_engine:
            config = host.node.static
            protocol = config.of_listener(config.every_listener[0].name).protocol
            if protocol != "PLAINTEXT":
                raise ValueError(
                    f"listen works only with PLAINTEXT, but {host.name} uses {protocol}. To log in "
                    "with a real client, start a real broker with mk.local_broker"
                )
    for process in sim.processes.values():
        if process.alive and process._uses_asyncio:
            raise RuntimeError(
                f"{process.name} is from mk.script or mk.asyncio_program, which replace the clock "
                "and the sockets of this whole process, so this simulator cannot listen. Kill it, "
                "and start your program as a real process instead"
            )
    return whole_number("port", port, 65_535)
