"""Starts the Jupyter kernels of the tests and of the notebook build without TCP ports.

With TCP, Jupyter picks five free ports and releases them, and the kernel binds them about a second
later. If another process takes one of them in the meantime, the kernel dies. Unix sockets with
random names do not have this race. Jupyter deletes them when it shuts the kernel down.
"""

from __future__ import annotations

import sys
from collections.abc import Callable
from functools import cache
from secrets import token_hex
from typing import Any

from jupyter_client.manager import AsyncKernelManager, KernelManager


@cache
def use_unix_sockets() -> None:
    """Make all kernels that this process starts from now on use Unix sockets, except on Windows.

    This patches Jupyter's kernel managers, because nbval has no option for the transport. The patch
    also keeps the kernel's error output, which nbval would discard.
    """
    if sys.platform != "win32":
        for cls in KernelManager, AsyncKernelManager:
            cls.start_kernel = _on_unix_sockets(cls.start_kernel)


def _on_unix_sockets(start: Callable[..., Any]) -> Any:
    def start_kernel(manager: KernelManager, **options: Any) -> Any:
        # A socket's path is limited to about 100 bytes, and $TMPDIR can be longer than that.
        manager.transport, manager.ip = "ipc", f"/tmp/kernel-{token_hex(8)}"
        manager.cache_ports = False
        options.pop("stderr", None)
        return start(manager, **options)

    return start_kernel
