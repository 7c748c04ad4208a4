"""Replaces attributes while a program's code runs, and restores them afterwards.

All replacements for scripts and asyncio programs are made here, so that none is left in place.
"""

from __future__ import annotations

from collections.abc import Iterable
from types import CellType
from typing import Any

MISSING = object()

Patch = tuple[Any, str, Any]
"""An object, the name of its attribute, and the value that the program sees."""


class Patches:
    """Inside `with patches`, the program's values are in place, and this keeps the others.

    The two are exchanged. So if the program assigns a value, it finds that one in its next turn.
    """

    def __init__(self, patches: Iterable[Patch] = ()) -> None:
        self._kept = [*patches]

    def keep(self, owner: Any, name: str, outside: Any) -> None:
        """Add an attribute from inside the block. It gets the value `outside` at the end."""
        self._kept.insert(0, (owner, name, outside))

    def _exchange(self, *_: object) -> None:
        replaced = []
        for owner, name, value in self._kept:
            if type(owner) is CellType:
                replaced.append((owner, name, owner.cell_contents))
            else:
                replaced.append((owner, name, vars(owner).get(name, MISSING)))
            if value is MISSING:
                delattr(owner, name)
            else:
                setattr(owner, name, value)
        self._kept = replaced[::-1]  # an attribute may be in the list twice

    __enter__ = __exit__ = _exchange
