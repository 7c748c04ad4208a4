"""Keeps internal names out of Tab completion."""

from typing import ClassVar


class HidesInternals:
    """A base class whose objects leave the names in `_INTERNAL` out of `dir`.

    These names have been released without an underscore, so they must keep working.
    """

    _INTERNAL: ClassVar[frozenset[str]] = frozenset()

    def __dir__(self) -> list[str]:
        return [name for name in super().__dir__() if name not in self._INTERNAL]


def words_in(text: str) -> frozenset[str]:
    """The set of a text's words, for a long list of names."""
    return frozenset(text.split())
