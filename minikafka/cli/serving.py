"""What the commands share that run a program until they are stopped, often with an HTTP server."""

from __future__ import annotations

import gc
import signal
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from typing import TYPE_CHECKING, Any

import click

from minikafka.cli.common import Address
from minikafka.runtime.system import STOP_SIGNALS, YOUNG_OBJECTS

if TYPE_CHECKING:
    from minikafka.program import Program


def listen_option(port: int) -> Callable[[Any], Any]:
    return click.option(
        "--listen",
        type=Address(),
        default=f"127.0.0.1:{port}",
        show_default=True,
        help="Serve HTTP at this address. Port 0 picks a free port.",
    )


allow_host = click.option(
    "--allow-host",
    "hosts",
    multiple=True,
    metavar="NAME",
    help="A further host name under which clients reach this server; can be repeated.",
)


@contextmanager
def needs(hint: str) -> Iterator[None]:
    """Explain a failed import in the `with` block. The hint is the command that installs it."""
    try:
        yield
    except ModuleNotFoundError as error:
        text = f"this command needs {error.name}: run {hint} in the clone"
        raise click.ClickException(text) from error


def run_until_stopped(program: Program[object], server: str) -> None:
    """Run a program. Ctrl-C or SIGTERM cancels it, and this function then returns normally."""
    import asyncio

    from minikafka.launch.running import run_async
    from minikafka.runtime.accepting import CannotListen

    async def main() -> None:
        task = asyncio.create_task(run_async(program, server))

        def cancel(*_: object) -> None:
            task.get_loop().call_soon_threadsafe(task.cancel)

        numbers = [each for each in STOP_SIGNALS if signal.getsignal(each) is not signal.SIG_IGN]
        handlers = {number: signal.signal(number, cancel) for number in numbers}
        try:
            with suppress(asyncio.CancelledError):
                await task
        finally:
            for number, handler in handlers.items():
                signal.signal(number, handler)

    gc.set_threshold(YOUNG_OBJECTS)
    try:
        asyncio.run(main())
    except CannotListen as error:
        hint = "choose another address with --listen (port 0 picks a free one)"
        raise click.ClickException(f"{error}; {hint}") from error
