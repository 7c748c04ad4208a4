"""Decides which of the user's functions a token may run. Tokens come from other people.

      Theatre(shop)                   the user names `shop`, so tokens of this process may run it
      minikafka sim --story m:shop    the user names it, and `load` imports it
      Theatre("deploy:reset.7.0")     only the token names it, so nothing is imported or called

Being the user's own code is not enough: a project also has modules that deploy or delete things.
"""

from __future__ import annotations

import os
import sys
from importlib import import_module
from inspect import isfunction
from typing import Any

_named: set[tuple[str, str]] = set()
"""Modules and names. A notebook may define a function again, and a token then runs the new one."""


def load(name: str) -> Any:
    """Import MODULE:FUNCTION without any check. Raises ValueError if it does not exist."""
    module, _, function = name.partition(":")
    if module not in sys.modules and not {"", os.getcwd()} & {*sys.path}:
        sys.path.append(os.getcwd())  # a console script starts without it
    try:
        return vars(import_module(module))[function]
    except (ImportError, KeyError) as error:
        raise ValueError(f"cannot load the story {name!r}: {error!r}") from None


def allow(story: object) -> None:
    """Let tokens run a function that the user has passed as a story, if its name leads to it."""
    if isfunction(story) and _defined(story.__module__, story.__qualname__) is story:
        _named.add((story.__module__, story.__qualname__))


def allowed(name: str) -> Any:
    """The allowed FUNCTION (in the notebook) or MODULE:FUNCTION, or None. This imports nothing."""
    module, _, function = name.rpartition(":")
    place = module or "__main__", function
    return _defined(*place) if place in _named else None


def _defined(module: str, name: str) -> Any:
    found = getattr(sys.modules.get(module), "__dict__", {}).get(name)
    is_own = isfunction(found) and (found.__module__, found.__qualname__) == (module, name)
    return found if is_own else None
