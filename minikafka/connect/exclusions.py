"""The rule for every list of tables, schemas, topics, groups or fields to leave out.

An entry excludes exactly what it matches in the syntax of its setting. It may match nothing,
because tables come and go. The settings differ in their syntax, though, so an entry is easily
written for the wrong one:

    setting               takes                          this entry misses public.secret_keys
    table.blacklist       names                          secret_.*
    table.exclude.list    expressions for schema.table   public.secret*, secret_keys

A connector therefore calls `check_exclusions` before it sends anything under a name.

Differs: A task fails rather than send a table, a topic or a field that an exclusion matches only
in another syntax, such as `secret*` where a name or a regular expression belongs.
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from functools import lru_cache

from minikafka.engine.config import ConfigError
from minikafka.engine.group.regex import Regex
from minikafka.wire.errors import KafkaError

NAMES = "names, and no patterns"
EXPRESSIONS = "regular expressions, in which .* stands for any text"

PATTERN_CHARACTERS = frozenset("*%?+|\\[{^")


def check_exclusions(
    setting: str, syntax: str, entries: Iterable[str], *spellings: str, any_case: bool = False
) -> None:
    """Raise ConfigError if an entry matches one of the spellings of a name, in any syntax.

    The caller has found that the entries do not exclude this name in the setting's own syntax.
    """
    for entry in entries:
        if any(_matches(entry, each, any_case) for each in spellings):
            raise ConfigError(
                f"{entry} in {setting} does not exclude {spellings[0]}, because that setting "
                f"takes {syntax}; correct the entry"
            )


@lru_cache(4_096)
def _matches(entry: str, name: str, any_case: bool) -> bool:
    """Whether the entry matches as a name, with the wildcards *, % and ?, or as an expression."""
    if PATTERN_CHARACTERS.isdisjoint(entry):
        return entry.lower() == name.lower() if any_case else entry == name
    literals = re.split(r"[*%]", entry.replace("\\.", "."))
    wildcards = ".*".join(re.sub(r"[][\\.+|(){}^$]", r"\\\g<0>", each) for each in literals)
    wildcards = wildcards.replace("?", ".")
    for text in wildcards, entry:
        try:
            regex = Regex("(?i)" * any_case + text, frozenset(name + name.swapcase()))
        except KafkaError:  # *_tmp is no regular expression
            continue
        if regex.groups(name):
            return True
    return False
