"""Converts the numbers of numpy and pandas to Python's own, without importing either package.

      plain(np.int32(5))                5
      plain({"ids": np.arange(2)})      {"ids": [0, 1]}
      plain(np.float64(5.0))            5, because a row of a DataFrame turns ints into floats

A public function converts a number first, and then checks it. Only accepting it would not be
enough: `np.int32(3_000_000) * 1_000` overflows, and `json` cannot write the result.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from functools import wraps
from numbers import Real
from operator import index, is_
from typing import Any


def plain(value: Any) -> Any:
    """Convert numbers and arrays, also in containers. A value without any is not copied."""
    kind = type(value)
    if kind is float or isinstance(value, (int, memoryview)):
        return value
    if kind in (list, tuple, set, dict):
        given = [*(value.items() if kind is dict else value)]
        items = [plain(item) for item in given]
        return value if all(map(is_, items, given, strict=False)) else kind(items)
    if hasattr(kind, "tolist"):
        is_time = hasattr(value, "dtype") and value.dtype.kind in "mM"  # it would lose its unit
        return value if is_time else int_if_whole(value.tolist())
    if hasattr(kind, "__index__"):
        return index(value)
    return float(value) if isinstance(value, Real) else value


def plain_scalar(value: Any) -> Any:
    """Convert only a single number of numpy. A story may need its array or its Fraction."""
    is_scalar = hasattr(type(value), "tolist") and not isinstance(value, Iterable)
    return plain(value) if is_scalar else value


def int_if_whole(value: Any) -> Any:
    is_exact = type(value) is float and value.is_integer() and abs(value) < 1 << 53
    return int(value) if is_exact else value


def convert_fields(instance: Any) -> None:
    """Apply `plain` to each field of a dataclass, which may be frozen."""
    for name in instance.__dataclass_fields__:
        object.__setattr__(instance, name, plain(getattr(instance, name)))


def plain_argument(value: Any) -> Any:
    """Like `plain`, but a dict or a row of a DataFrame may hold a story's settings."""
    is_row = hasattr(type(value), "iloc") and all(isinstance(key, str) for key in value.index)
    if is_row or type(value) is dict:
        return {name: plain_scalar(each) for name, each in dict(value).items()}
    return plain(value)


def with_plain_arguments(function: Callable[..., Any]) -> Callable[..., Any]:
    @wraps(function)
    def call(*values: Any, **named: Any) -> Any:
        named = {name: plain_argument(value) for name, value in named.items()}
        return function(*map(plain_argument, values), **named)

    return call
