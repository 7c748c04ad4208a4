"""Waits on many sockets with Linux's `epoll`, or with `poll` on other systems.

      poller.register(number, READ)
      poller.poll(0.5)              ─►  [(number, READ), (number, READ | WRITE), …]

The standard library's `selectors` also hides this difference, but creates an object for each event.
For a broker that handles one small request at a time, that would cost more than reading the
request.
"""

from __future__ import annotations

import math
import sys

READ, WRITE = 1, 4
"""POLLIN and POLLOUT, which equal EPOLLIN and EPOLLOUT.

Errors and hang-ups are always reported, in other bits. The next read or write gives the details.
"""

HANG_UP = 0x2000 if sys.platform == "linux" else 16
"""EPOLLRDHUP: reports that the peer has closed its side, even if unread data remains.

Other systems use POLLHUP, which is reported only when both sides have closed.
"""

QUIET = 8
"""EPOLLERR, which is always reported. This mask watches nothing else, not even a half-close."""

if sys.platform == "linux":
    from select import epoll

    Poller = epoll
else:
    from select import poll

    class Poller:
        """`poll`, with the timeout in seconds."""

        def __init__(self) -> None:
            self._poll = poll()
            self.register, self.modify = self._poll.register, self._poll.modify
            self.unregister = self._poll.unregister

        def poll(self, timeout: float | None) -> list[tuple[int, int]]:
            return self._poll.poll(None if timeout is None else math.ceil(1000 * timeout))

        def close(self) -> None:
            """There is nothing to close."""
