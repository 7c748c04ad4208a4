"""Refuses a mistyped exclusion, which would publish the table that it is meant to hide."""

from __future__ import annotations

from collections.abc import Iterable
from difflib import get_close_matches

from minikafka.engine.config import ConfigError


def check_exclusion(config: str, excluded: str, tables: Iterable[str]) -> None:
    """`excluded` matches nothing. Raises ConfigError if it resembles one of these tables."""
    by_name = {_bare(table): table for table in tables}
    for near in get_close_matches(_bare(excluded), by_name, n=1, cutoff=0.75):
        raise ConfigError(
            f"{excluded} in {config} matches no table, so {by_name[near]} would be published; "
            "correct or remove that entry"
        )


def _bare(name: str) -> str:
    return name.rpartition(".")[2].strip('"').lower()
