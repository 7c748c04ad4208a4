"""Runs ordinary asyncio code, such as aiokafka, as a simulated process (docs/test-your-service.md).

      main(bootstrap_servers) ── bytes ──► Pipe ── requests ──► the simulator's network
               │                            │
           its event loop ◄───────────── its node, whose turn runs the loop until all tasks wait

      loop.py          callbacks and timers; begin here
      state.py         the program's clock, its errors, and whether it must end
      tasks.py         the points in a task at which a kill can happen
      sockets.py       the pipes
      node.py          the node, which turns bytes into messages
      executors.py     the jobs of `to_thread` and `run_in_executor`
      environment.py   replaces clocks, random numbers and threads during a turn (patches.py)
      watchdog.py      ends a turn that blocks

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
