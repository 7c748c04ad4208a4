"""Runs ordinary asyncio code, such as aiokafka, as a simulated process (docs/test-your-service.md).

      main(bootstrap_servers) ── bytes ──► Pipe ── requests ──► the simulator's network
               │                            │
           loop.py: tasks and timers     node.py: one turn runs the loop until all tasks wait
           environment.py: during that turn, the clocks, random numbers and threads are replaced
           patches.py does that, and watchdog.py ends a turn that blocks
           executors.py runs the jobs of `to_thread` and `run_in_executor`

The libraries for simulated loops own their clock and their network, so they cannot take turns with
other nodes. This loop is built on asyncio's abstract class instead.
"""

import threading

PATCHING = threading.RLock()
"""Held while something global is replaced. Two threads would restore each other's replacement."""


def cancellation() -> BaseException:
    """The error that cancels a program, which is the same as on sockets."""
    from asyncio import CancelledError  # asyncio takes long to import, and most runs need none

    return CancelledError()
