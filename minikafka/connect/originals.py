"""What the worker says where it is not like the original whose name it borrows.

A class or a setting with a name of Apache Kafka, Debezium or Confluent does one of three things:

    it gives the original's records
    it is refused, with the reason          `unknown` words the refusal
    it differs in a documented way          `notes` logs the difference when it first applies

The originals have hundreds of settings, and many resemble ours: `column.exclude.list` is not a
misspelling of `schema.exclude.list`. A name is therefore suggested only for a slip of the hand.
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Iterable
from functools import lru_cache

from minikafka.engine.config import ConfigError, ConfigTable, most_similar

USE_THE_ORIGINAL = (
    "for what is not supported here, run Apache Kafka's worker with the original connector, which "
    "works on a minikafka broker (docs/connect.md has a recipe)"
)

log = logging.getLogger("minikafka.connect")


def notes() -> Callable[[str], None]:
    """A function that logs each difference once."""
    return lru_cache(100)(lambda text: log.warning("unlike the original, %s", text))


def meant(name: str, known: Iterable[str]) -> str | None:
    """The known name that differs from this one by about one wrong letter or three missing ones."""
    spellings = {each.lower().replace("_", "."): each for each in known}
    near = most_similar(name[:200], spellings, max(0.75, 1 - 1.6 / max(len(name), 1)))
    return near and spellings[near]


def unknown(kind: str, name: str, near: str | None, have: str = "") -> ConfigError:
    """The error for an unknown name. `have` may list the known ones."""
    hints = [f"did you mean {near}?"] if near else [have, USE_THE_ORIGINAL]
    return ConfigError("; ".join(filter(None, [f"unknown {kind} {name}", *hints])))


def require_known(table: ConfigTable, names: Iterable[str]) -> None:
    for name in names:
        if name not in table:
            raise unknown(f"{table.kind} config", name, meant(name, table.keys))
