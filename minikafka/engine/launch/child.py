"""Starts a Python process that must not outlive this one."""

from __future__ import annotations

import subprocess
import sys
from typing import Any

from minikafka.engine.runtime.system import OWN_GROUP


def start_child(*arguments: str, **options: Any) -> subprocess.Popen[Any]:
    """Start a Python subprocess with the given command-line arguments, and return its `Popen`.

    `options` are passed to `subprocess.Popen`. Standard output is a pipe by default.

    The child must exit when its standard input closes, as a broker started with `--attached` does.
    It runs in its own process group, so Ctrl-C reaches only the parent, which can then stop its
    children in order.
    """
    options.setdefault("stdout", subprocess.PIPE)
    command = [sys.executable, *arguments]
    return subprocess.Popen(command, stdin=subprocess.PIPE, **options, **OWN_GROUP)
