"""Options and output helpers (rows, progress bars, notices) that several commands share."""

from __future__ import annotations

import json
import os
import sys
from collections.abc import Collection, Iterator, Sequence
from contextlib import contextmanager
from typing import IO, TYPE_CHECKING, Any

import click

if TYPE_CHECKING:
    from rich.progress import Progress


class Group(click.Group):
    """A command with subcommands. It prints its help if none is given."""

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        # click's own no_args_is_help is unsuitable: since click 8.2, it reports an error.
        return super().parse_args(ctx, args or ["--help"])

    def resolve_command(
        self, ctx: click.Context, args: list[str]
    ) -> tuple[str | None, click.Command | None, list[str]]:
        if self.get_command(ctx, args[0]) is None and not ctx.resilient_parsing:
            from minikafka.cli.hints import unknown_command

            raise unknown_command(ctx, args[0])
        return super().resolve_command(ctx, args)


class Setting(click.ParamType):  # type: ignore[type-arg, unused-ignore]  # click 8.4
    """`key=value`."""

    name = "key=value"

    def convert(self, value: Any, param: Any, ctx: Any) -> tuple[str, str]:
        if isinstance(value, tuple):
            return value
        key, equals, text = value.partition("=")
        if not (key and equals):
            self.fail(f"{value!r} is not of the form key=value")
        return key, text


class Address(click.ParamType):  # type: ignore[type-arg, unused-ignore]
    """`host:port`."""

    name = "host:port"

    def convert(self, value: Any, param: Any, ctx: Any) -> str:
        host, _, port = value.rpartition(":")
        if not (host and port.isdecimal() and int(port) < 1 << 16):
            self.fail(f"{value!r} is not of the form host:port, for example 127.0.0.1:9092")
        return str(value)


class Addresses(Address):
    """One `host:port`, or a comma-separated list of them."""

    def convert(self, value: Any, param: Any, ctx: Any) -> str:
        parts = [part.strip() for part in value.split(",")]
        return ",".join(super(Addresses, self).convert(part, param, ctx) for part in parts)


def separator(text: str) -> bytes:
    """Parse the key separator. \\t stands for a tab, which is hard to type."""
    return text.replace("\\t", "\t").encode()


bootstrap = click.option(
    "-b",
    "--bootstrap-server",
    "server",
    type=Addresses(),
    default="127.0.0.1:9092",
    show_default=True,
    help="The address of a broker.",
)
as_json = click.option("--json", "json_", is_flag=True, help="Print one JSON object per line.")
settings = click.option(
    "--set",
    "configs",
    type=Setting(),
    multiple=True,
    help="Set a config by its Kafka name; can be repeated.",
)


def in_words(row: dict[str, Any]) -> str:
    """Format a flat row as `name value` pairs, which need no table heading."""
    return "  ".join(_cells(row))


def aligned(rows: Sequence[dict[str, Any]]) -> list[str]:
    """Format rows that have the same fields as `name value` pairs in aligned columns."""
    lines = [_cells(row) for row in rows]
    widths = [max(map(len, column)) for column in zip(*lines, strict=True)]
    return ["  ".join(map(str.ljust, line, widths)).rstrip() for line in lines]


def _cells(row: dict[str, Any]) -> list[str]:
    from minikafka.runtime.journal import word

    def text(value: Any) -> str:
        if isinstance(value, tuple):
            return ",".join(map(str, value)) or "none"
        return "none" if value is None else word(value)

    return [f"{key.replace('_', ' ')} {text(value)}" for key, value in row.items()]


def show(rows: Sequence[dict[str, Any]], json_: bool) -> None:
    """Print rows that have the same fields, one per line."""
    for line in map(json.dumps, rows) if json_ else aligned(rows):
        click.echo(line)


def client_configs(server: str, configs: tuple[tuple[str, str], ...]) -> dict[str, str]:
    """Build a client's configs: the address from -b, and the values from --set."""
    return {"bootstrap.servers": server, **dict(configs)}


def require_partitions(topic: str, known: Collection[int], wanted: Collection[int]) -> None:
    """Fail if the topic lacks one of the requested partitions."""
    if missing := sorted(set(wanted) - set(known)):
        raise click.ClickException(
            f"topic {topic} has no partition {missing[0]}; its last one is {max(known)}"
        )


def warn(text: str) -> None:
    """Print a notice on standard error."""
    click.echo(f"minikafka: {text}", err=True)


def size_of(file: IO[bytes]) -> int | None:
    """The size of the file in bytes, or None if it is unknown."""
    try:
        return os.fstat(file.fileno()).st_size or None
    except (OSError, ValueError):
        return None


@contextmanager
def progress(what: str, total: int | None) -> Iterator[Any]:
    """Show a progress bar on standard error during a `with` block. Yields `advance(count)`.

    The bar appears only if standard error is a terminal and the total is known.
    """
    if total is None or not sys.stderr.isatty():
        yield lambda count=1: None
        return
    from rich.console import Console
    from rich.progress import Progress

    bar: Progress
    with Progress(console=Console(stderr=True), transient=True) as bar:
        task = bar.add_task(what, total=total)
        yield lambda count=1: bar.advance(task, count)
