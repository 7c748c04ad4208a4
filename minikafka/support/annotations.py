"""Names for type annotations."""

from typing import Any

type MaybeNone = Any
"""Replaces None in a union if the user's own choice decides whether a value is None.

`sim.trace` is a `Trace | MaybeNone`, because it is None only after `trace=False`. A type checker
then checks its use as a `Trace`, but demands no test for None. The standard library's stubs do the
same for `sys.stdout`.
"""
