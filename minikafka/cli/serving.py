"""What the commands share that run a program until they are stopped, often with an HTTP server."""

from __future__ import annotations

import gc
import signal
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from minikafka.cli.common import FILE, Address, Server, read_settings
from minikafka.engine.launch.credentials import VARIABLE, Credentials
from minikafka.engine.runtime.system import STOP_SIGNALS, YOUNG_OBJECTS

if TYPE_CHECKING:
    from minikafka.engine.program import Program


def listen_option(port: int) -> Callable[[Any], Any]:
    """Add --listen and --credentials. They are checked before the command connects."""
    listen = click.option(
        "--listen",
        type=Address(),
        default=[f"127.0.0.1:{port}"],
        multiple=True,  # otherwise click would drop all but the last
        callback=_only_address,
        show_default=True,
        is_eager=True,  # `_credentials` reads it
        help="Serve HTTP at this address. Port 0 picks a free port.",
    )
    credentials = click.option(
        "--credentials",
        type=FILE,
        callback=_credentials,
        help="A file with a line USER=PASSWORD for each user of the HTTP server. The default is "
        f"USER:PASSWORD in {VARIABLE}. Beyond loopback, one of them is required.",
    )
    return lambda command: listen(credentials(command))


def _only_address(ctx: click.Context, option: click.Parameter, addresses: tuple[str, ...]) -> str:
    if len(set(addresses)) > 1:
        raise click.BadParameter("an HTTP server has one address; 0.0.0.0 means all interfaces")
    return addresses[0]


def _credentials(ctx: click.Context, option: click.Parameter, file: Path | None) -> Credentials:
    passwords = None
    if file is not None:  # as in a client's file, a space at the end of a line does not count
        passwords = {user: str(word or "").strip() for user, word in read_settings(file).items()}
        if not (passwords and all(passwords.values())):
            raise click.BadParameter("the file must have a line USER=PASSWORD for each user")
    found = Credentials(passwords)
    found.require_for(ctx.params["listen"].rpartition(":")[0], ", or use --credentials FILE")
    return found


allow_host = click.option(
    "--allow-host",
    "hosts",
    multiple=True,
    metavar="NAME",
    help="A further host name under which clients reach this server; can be repeated.",
)


def run_until_stopped(program: Program[object], server: Server) -> None:
    """Run a program. Ctrl-C or SIGTERM cancels it, and this function then returns normally."""
    import asyncio

    from minikafka.engine.launch.running import run_async
    from minikafka.engine.runtime.accepting import CannotListen

    async def main() -> None:
        task = asyncio.create_task(run_async(program, server.configs()))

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
