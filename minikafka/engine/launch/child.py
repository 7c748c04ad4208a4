"""Starts a Python process that must not outlive this one."""

from __future__ import annotations

import subprocess
import sys
from typing import Any

from minikafka.engine.runtime.system import OWN_GROUP


def start_child(*arguments: str, **options: Any) -> subprocess.Popen[Any]:
    """Run `python ARGUMENTS`. `options` go to `Popen`; by default, the output is a pipe.

    The child must end when its standard input does, as a broker does with `--attached`. It has its
    own process group, so only its parent gets Ctrl-C, and can stop its children in order.
    """
    options.setdefault("stdout", subprocess.PIPE)
    command = [sys.executable, *arguments]
    return subprocess.Popen(command, stdin=subprocess.PIPE, **options, **OWN_GROUP)
