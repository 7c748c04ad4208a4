"""One start of a script: it runs the file as `__main__`, from its first line to its exit."""

from __future__ import annotations

import asyncio
import logging
import threading
import traceback
import warnings
from collections.abc import Generator
from contextlib import suppress
from dataclasses import dataclass, field
from types import FrameType
from typing import Any

from minikafka.simulator.programs.aio.loop import Loop
from minikafka.simulator.programs.scripts.command import Command
from minikafka.simulator.programs.scripts.environment import Surroundings
from minikafka.simulator.programs.scripts.files import Files
from minikafka.simulator.programs.scripts.modules import Modules
from minikafka.simulator.programs.scripts.threads import Threads, is_teardown
from minikafka.simulator.programs.sqlite_locks import opener

ERRORS = Exception, SystemExit, KeyboardInterrupt, asyncio.CancelledError


@dataclass
class Main:
    """The `main(bootstrap_servers)` of an `AsyncioProgram`. Each call is a new process."""

    command: Command
    addresses: list[str]
    libraries: set[str] = field(default_factory=set)
    """The installed packages that the script has imported, and that do not begin afresh."""
    is_script = True

    def __repr__(self) -> str:
        return f"mk.script({self.command.file.name!r})"

    async def __call__(self, servers: str) -> None:
        loop = asyncio.get_running_loop()
        if not isinstance(loop, Loop):
            raise TypeError(f"mk.script needs the simulator; run `python {self.command.file.name}`")
        modules = Modules(self.command, self.libraries)
        around = Surroundings(self.command, modules)
        threads, exited = Threads(loop, around.entered, modules.is_own), loop.create_future()
        loop.sockets.aliases = dict.fromkeys(self.addresses, servers.split(","))
        loop.program.sleep = threads.sleep
        loop.program.interrupt = threads.interrupt
        threads.files = Files(modules.is_own_call)
        if databases := opener.get():
            databases.close_files = threads.files.close

        def run() -> None:
            error: BaseException | None = None
            try:
                around.run_main()
            except KeyboardInterrupt as raised:  # a handler's must not interrupt the test
                error = SystemExit(130) if threads.signal_count else raised
            except SystemExit as raised:
                error = threads.with_cause(raised)
            except BaseException as raised:  # a CancelledError is no Exception
                if is_teardown(raised, loop.program):
                    raise
                error = raised
                threads.program.note_death("main thread", error)  # other threads may continue
            _shut_down(threads, around)
            exited.set_result(error)

        threads.spawn(threading.Thread(name="MainThread", daemon=False), run, has_steps=True)
        try:
            if error := await _Exit(exited, threads):
                raise error
        finally:
            level = logging.root.manager.disable
            logging.disable()  # kafka-python logs that its threads have crashed
            with around.entered():  # the script has its own settings
                logging.disable()
                warnings.simplefilter("ignore")
            around.clients.mark_closed()
            threads.end()
            around.clients.close_tasks()
            modules.forget_finalizers()
            logging.disable(level)


def _shut_down(threads: Threads, around: Surroundings) -> None:
    """As Python does: wait for the other threads, make the `atexit` calls, and flush the files."""

    def have_ended() -> bool:
        return not any(threads.is_alive(each) and not each.daemon for each in threads.strands)

    threads.strands[threading.main_thread()].is_exiting = True
    around.stop_executors()
    with suppress(*ERRORS):  # from a signal's handler
        threads.wait(have_ended, is_step=False)
    while around.exit_calls:
        try:
            around.exit_calls.pop().run()
        except ERRORS as error:
            if isinstance(error, Exception):
                threads.program.note_death("callback", error)
            traceback.print_exc()
    threads.files.flush()


class _Exit:
    """Awaits the script's exit. A kill reads `gi_frame` to learn the line that it has struck."""

    def __init__(self, exited: asyncio.Future[Any], threads: Threads) -> None:
        self._steps, self._threads = exited.__await__(), threads

    def __await__(self) -> Generator[Any, None, Any]:
        return self  # type: ignore[return-value]

    def __next__(self) -> Any:
        return next(self._steps)

    @property
    def gi_frame(self) -> FrameType | None:
        return self._threads.gi_frame
