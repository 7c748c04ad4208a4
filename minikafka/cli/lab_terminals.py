"""Lets the terminals of `minikafka lab` find `minikafka` and the Python that has it.

Readers start the lab without activating its environment. It is not enough to pass on a changed
PATH, because a shell's start-up files change it again: conda and pyenv put their own Python first,
and Debian's /etc/profile replaces all of it. So a new terminal also gets one line typed into it,
which the shell reads after those files.

That can fail in PowerShell and csh, or if a start-up file asks a question. The reader must then
activate the environment.
"""

from __future__ import annotations

import os
import shlex
import site
import sysconfig
from pathlib import Path
from typing import Any

from jupyter_server_terminals.terminalmanager import TerminalManager

SHELLS_WITH_EXPORT = {"ash", "bash", "dash", "fish", "ksh", "sh", "zsh"}


def own_path() -> str:
    """The folders with the commands of this Python, as a part of PATH."""
    folders = [sysconfig.get_path("scripts")]
    if Path(__file__).is_relative_to(site.getusersitepackages()):  # after `pip install --user`
        folders.insert(0, sysconfig.get_path("scripts", sysconfig.get_preferred_scheme("user")))
    return os.pathsep.join(folders)


class Terminals(TerminalManager):  # type: ignore[misc]
    """JupyterLab's terminals, with `own_path` at the front of their PATH."""

    def new_terminal(self, **options: Any) -> Any:
        # JupyterLab would begin where it was started, and not in the folder of the course.
        if Path(options.get("cwd") or "").resolve() == Path.cwd():
            options["cwd"] = self.parent.root_dir
        terminal = super().new_terminal(**options)
        if Path(self.shell_command[0]).name in SHELLS_WITH_EXPORT:
            # With the space in front, many shells leave this line out of their history.
            terminal.ptyproc.write(f' export PATH={shlex.quote(own_path())}:"$PATH"; clear\n')
        return terminal
