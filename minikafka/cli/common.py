"""Options and output helpers (rows, progress bars, notices) that several commands share."""

from __future__ import annotations

import json
import os
import re
import sys
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import contextmanager
from functools import partial, wraps
from pathlib import Path
from typing import IO, TYPE_CHECKING, Any

import click

if TYPE_CHECKING:
    from rich.progress import Progress

    from minikafka.engine.config import Config

DEFAULT_ADDRESS = "127.0.0.1:9092"
SECURITY_PREFIXES = ("security.", "ssl.", "sasl.")
Pairs = Sequence[tuple[str, str]]


class Group(click.Group):
    """A command with subcommands. It prints its help if none is given."""

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        # click's own no_args_is_help is unsuitable, because it reports an error.
        return super().parse_args(ctx, args or ["--help"])


class Setting(click.ParamType[tuple[str, str]]):
    """`key=value`."""

    name = "key=value"

    def convert(self, value: Any, param: Any, ctx: Any) -> tuple[str, str]:
        if isinstance(value, tuple):
            return value
        key, equals, text = value.partition("=")
        if not (key and equals):
            shown = re.sub(r"(?s)(?<=password|s\.config).+", "…", value)  # as in sasl.password:x
            self.fail(f"{shown!r} is not of the form key=value")
        return key, text


class Address(click.ParamType[str]):
    """`host:port`."""

    name = "host:port"

    def convert(self, value: Any, param: Any, ctx: Any) -> str:
        host, _, port = value.rpartition(":")
        if not (host and port.isdecimal() and int(port) < 1 << 16):
            self.fail(f"{value!r} is not of the form host:port, for example 127.0.0.1:9092")
        return str(value)


class Addresses(Address):
    """One `host:port`, or a comma-separated list of them. As in Kafka, `SSL://` has no effect."""

    def convert(self, value: Any, param: Any, ctx: Any) -> str:
        parts = [part.strip().rpartition("://")[2] for part in value.split(",")]
        return ",".join(super(Addresses, self).convert(part, param, ctx) for part in parts)


def separator(text: str) -> bytes:
    """Parse the key separator. \\t stands for a tab, which is hard to type."""
    return text.replace("\\t", "\t").encode()


FILE = click.Path(exists=True, dir_okay=False, path_type=Path)


def read_settings(path: Path) -> dict[str, Any]:
    """Read a JSON object or a .properties file."""
    from minikafka.engine.config import ConfigError
    from minikafka.engine.properties import read_properties
    from minikafka.support.text import decode

    data = path.read_bytes()
    try:
        is_json = path.suffix == ".json" or decode(data, "replace").lstrip().startswith("{")
        found = json.loads(decode(data)) if is_json else read_properties(data)
    except (ValueError, RecursionError) as error:
        raise ConfigError(f"{path}: {error}") from None
    if not isinstance(found, dict):
        raise ConfigError(f"{path}: the JSON must be an object")
    return found


def properties_in(file: IO[bytes]) -> dict[str, str]:
    """Read a node's .properties file."""
    from minikafka.engine.config import ConfigError
    from minikafka.engine.properties import read_properties

    try:
        return read_properties(file.read())
    except ConfigError as error:
        raise ConfigError(f"{file.name}: {error}") from None


def overridden(configs: Mapping[str, Any], overrides: Pairs | Mapping[str, Any]) -> dict[str, Any]:
    """Merge configs under their dotted names. A JAAS config replaces an earlier user's name."""
    old, new = (
        {name.replace("_", "."): value for name, value in dict(each).items()}
        for each in (configs, overrides)
    )
    if new.get("sasl.jaas.config"):
        old.pop("sasl.username", None)
        old.pop("sasl.password", None)
    return old | new


class Server:
    """Where a command connects, and the configs for its clients, such as a password.

    As with Kafka's tools, one file can serve all kinds of client: each takes the keys that it
    knows. `properties` override the file, and each must be known to one of the command's `clients`.
    """

    def __init__(
        self,
        address: str | None,
        file: Path | None = None,
        properties: Pairs = (),
        clients: Collection[str] = (),
    ) -> None:
        self.properties = overridden(read_settings(file) if file else {}, properties)
        if self.properties:
            _check_names(self.properties, overridden({}, properties), clients)
        configured = str(self.properties.pop("bootstrap.servers", DEFAULT_ADDRESS))
        self.address = address or Addresses().convert(configured, None, None)

    def override(self, configs: Pairs | Mapping[str, Any]) -> None:
        self.properties = overridden(self.properties, configs)

    def ask_for_password(self) -> None:
        """Prompt for a user's missing password, which then appears in no list of processes."""
        get = self.properties.get
        uses_sasl = str(get("security.protocol")).strip().upper().startswith("SASL")
        is_missing = get("sasl.username") and not (get("sasl.password") or get("sasl.jaas.config"))
        if uses_sasl and is_missing and os.isatty(0):
            text = f"Password for {get('sasl.username')}"
            self.properties["sasl.password"] = click.prompt(text, hide_input=True, err=True)

    def configs(self, kind: type[Config] | None = None, overrides: Pairs = ()) -> dict[str, Any]:
        """The configs for one kind of client. The default is those that all clients have."""
        from minikafka.engine.client.config import ClientConfig

        table = (kind or ClientConfig).TABLE
        known = {name: value for name, value in self.properties.items() if name in table}
        return {"bootstrap.servers": self.address, **known, **dict(overrides)}

    def tool_configs(self, kind: type[Config] | None = None) -> dict[str, Any]:
        """Like `configs`, but with short timeouts, for a client that inspects the cluster."""
        from minikafka.engine.client.config import TOOL_TIMEOUTS

        return TOOL_TIMEOUTS | self.configs(kind)


def _check_names(names: Collection[str], typed: Collection[str], clients: Collection[str]) -> None:
    """A file may have keys for Java or for other clients, but no mistyped or security ones."""
    from minikafka.engine.client.config import AdminConfig
    from minikafka.engine.config import ConfigError, ConfigTable, most_similar
    from minikafka.engine.consumer.config import ConsumerConfig
    from minikafka.engine.producer.config import ProducerConfig

    kinds = {"producer": ProducerConfig.TABLE, "consumer": ConsumerConfig.TABLE}
    table = ConfigTable("client", [*ProducerConfig.TABLE, *ConsumerConfig.TABLE])
    for name in names:
        if name in typed or name.startswith(SECURITY_PREFIXES):
            table[name]  # raises ConfigError
        elif name not in table and (near := most_similar(name, table.keys, cutoff=0.85)):
            raise ConfigError(f"unknown client config {name}; did you mean {near}?")
        is_used = name in AdminConfig.TABLE or any(name in kinds[each] for each in clients)
        if name in typed and not is_used:
            raise ConfigError(f"{name} would have no effect on this command")


def bootstrap_for(*clients: str) -> Callable[[Callable[..., Any]], Any]:
    """`bootstrap` for a command that also takes the configs of a "producer" or a "consumer"."""
    return partial(bootstrap, clients=clients)


def bootstrap(command: Callable[..., Any], clients: Collection[str] = ()) -> Any:
    """Add the options that say how to connect. The command gets them as one `Server`."""

    @click.option(
        "-b",
        "--bootstrap-server",
        "address",
        type=Addresses(),
        help=f"The address of a broker.  [default: {DEFAULT_ADDRESS}]",
    )
    @click.option(
        "--command-config", type=FILE, help="A .properties file with client configs, as for Kafka."
    )
    @click.option(
        "--command-property",
        type=Setting(),
        multiple=True,
        help="A client config, such as security.protocol=SASL_SSL; can be repeated.",
    )
    @wraps(command)
    def connected(
        address: str | None, command_config: Path | None, command_property: Pairs, **options: Any
    ) -> Any:
        return command(server=Server(address, command_config, command_property, clients), **options)

    return connected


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
    return ["  ".join(map(str.ljust, line, widths, strict=False)).rstrip() for line in lines]


def _cells(row: dict[str, Any]) -> list[str]:
    from minikafka.engine.runtime.journal import word

    def text(value: Any) -> str:
        if isinstance(value, tuple):
            return ",".join(map(str, value)) or "none"
        return "none" if value is None else word(value)

    return [f"{key.replace('_', ' ')} {text(value)}" for key, value in row.items()]


def show(rows: Sequence[dict[str, Any]], json_: bool) -> None:
    """Print rows that have the same fields, one per line."""
    for line in map(json.dumps, rows) if json_ else aligned(rows):
        click.echo(line)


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
    except OSError, ValueError:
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
