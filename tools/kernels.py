"""Kernel managers for the tests and the notebook build, which use no TCP ports except on Windows.

With TCP, Jupyter picks five free ports and releases them, and the kernel binds them about a second
later. If another process takes one of them in the meantime, the kernel dies. Unix sockets with
random names do not have this race. Jupyter deletes them when it shuts the kernel down.
"""

from __future__ import annotations

import sys
from secrets import token_hex
from typing import Any

from jupyter_client.manager import AsyncKernelManager, KernelManager


def _transport() -> dict[str, str]:
    if sys.platform == "win32":
        return {}
    # A socket's path is limited to about 100 bytes, and $TMPDIR can be longer than that.
    return {"transport": "ipc", "ip": f"/tmp/kernel-{token_hex(8)}"}


class NbclientManager(AsyncKernelManager):
    """The `kernel_manager_class` for a `NotebookClient`."""

    def __init__(self, **options: Any) -> None:
        super().__init__(**options, **_transport())


class NbvalManager(KernelManager):
    """A replacement for nbval's manager. It also keeps the output that says why a kernel died."""

    def __init__(self, **options: Any) -> None:
        super().__init__(**options, **_transport())

    def start_kernel(self, **options: Any) -> None:
        super().start_kernel(**options | {"stderr": None})
