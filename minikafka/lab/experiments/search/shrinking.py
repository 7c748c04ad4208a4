"""Reduces a failing list of faults to those that the failure needs (Zeller's delta debugging)."""

from collections.abc import Callable, Sequence


def shrink[T](faults: Sequence[T], still_fails: Callable[[Sequence[T]], bool]) -> list[T]:
    """Remove ever smaller groups of faults, as long as the rest still fails."""
    left = list(faults)
    size = len(left)
    while size:
        for first in range(0, len(left), size):
            fewer = left[:first] + left[first + size :]
            if len(fewer) < len(left) and still_fails(fewer):
                left = fewer
                break
        else:
            size //= 2
    return left
