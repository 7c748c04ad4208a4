"""The connector classes that a worker knows.

The worker loads them when it starts: the built-in ones, those that installed packages declare in
the entry point group `minikafka.connectors`, and those that its caller names. Afterwards,
`connector.class` only selects one of them, so no request can make the worker import a module.
"""

from __future__ import annotations

from collections.abc import Iterable
from functools import cache
from importlib import import_module
from importlib.metadata import entry_points

from minikafka.connect.connector import Connector, Sink, Source
from minikafka.connect.originals import log, meant, unknown
from minikafka.engine.config import ConfigError

BUILT_IN = (
    "files:FileSource", "files:FileSink", "databases:SqlSource", "databases:SqlSink",
    "databases:PostgresSource", "mirror:MirrorSource", "mirror:MirrorCheckpoint",
)  # fmt: skip


class Plugins:
    """Finds a class by its name or an alias. The package and "Connector" may be left out."""

    def __init__(self, own: Iterable[type[Connector] | str] = ()) -> None:
        installed, self._missing = _installed()
        self.classes = list(dict.fromkeys([*map(load, own), *installed]))
        self._by_name: dict[str, type[Connector]] = {}
        for plugin in self.classes:
            for name in names_of(plugin):
                short = name.rpartition(".")[2]
                for spelling in (name, short, short.removesuffix("Connector")):
                    self._by_name.setdefault(spelling, plugin)

    def find(self, name: str) -> type[Connector]:
        if plugin := self._by_name.get(name.strip()):
            return plugin
        have = "this worker has " + ", ".join(plugin.__name__ for plugin in self.classes)
        error = unknown("connector.class", name, meant(name, self._by_name), have)
        raise ConfigError("; ".join([str(error), *self._missing]))


def names_of(plugin: type[Connector]) -> list[str]:
    """The names of a class. The first one is shown. A subclass does not inherit aliases."""
    return [*vars(plugin).get("aliases", ()), f"{plugin.__module__}.{plugin.__name__}"]


def type_of(plugin: type[Connector]) -> str:
    return "source" if issubclass(plugin, Source) else "sink"


def load(plugin: type[Connector] | str) -> type[Connector]:
    """Import `module:Class`, or check a class."""
    found: object = plugin
    if isinstance(plugin, str) and all(parts := plugin.partition(":")):
        try:
            found = getattr(import_module(parts[0]), parts[2], None)
        except ImportError as error:
            raise ConfigError(f"{plugin} cannot be loaded: {error}") from error
    if not (isinstance(found, type) and issubclass(found, Source | Sink)):
        raise ConfigError(f"{plugin} must name a subclass of Source or Sink, as module:Class")
    return found


@cache
def _installed() -> tuple[list[type[Connector]], list[str]]:
    """The classes that can be loaded, and a sentence about each of the others."""
    classes = [load(f"minikafka.connect.connectors.{name}") for name in BUILT_IN]
    missing = []
    for point in sorted(entry_points(group="minikafka.connectors"), key=lambda each: each.value):
        try:
            classes.append(load(point.value))
        except Exception as error:  # one broken package must not stop the other connectors
            missing.append(f"the connector {point.name} is broken: {error}")
            log.warning("%s", missing[-1])
    return classes, missing
