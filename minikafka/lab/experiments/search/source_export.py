"""Turns values from a notebook into a file that runs without that notebook.

A function from a cell becomes its source code, preceded by everything that it uses: other
functions, constants and imports. Whatever can be imported is imported.
"""

from __future__ import annotations

import ast
import inspect
import linecache
import symtable
import sys
from collections.abc import Callable, Iterator
from contextlib import suppress
from functools import partial
from math import isinf
from textwrap import dedent
from types import FunctionType, ModuleType
from typing import Any

from minikafka.engine.program import AsyncioProgram, asyncio_program
from minikafka.support.numeric import plain_scalar


class Script:
    """Collects the imports and definitions that some expressions need.

    `takes` gets the name and the value of each variable that a function uses, and may leave it out.
    """

    def __init__(self, *imports: str, takes: Callable[[str, Any], bool] = lambda *_: True) -> None:
        self._imports, self._takes = {*imports}, takes
        self._definitions: list[str] = []
        self._bound: dict[str, object] = {}

    def text(self, last: str) -> str:
        imports = sorted(self._imports, key=lambda line: (line.startswith("from"), line))
        return "\n\n\n".join(["\n".join(imports), *self._definitions, last])

    def code_of(self, function: Any) -> str:
        """A function's definition. What it uses becomes part of `text`. Raises ValueError."""
        return self._with_names(function, _source(function))

    def of(self, value: Any) -> str:
        """An expression for a value. Raises ValueError if it has no source code."""
        value = plain_scalar(value)
        if type(value) is dict:
            pairs = (f"{self.of(key)}: {self.of(each)}" for key, each in value.items())
            return f"{{{', '.join(pairs)}}}"
        if type(value) in (list, tuple):
            items = ", ".join(map(self.of, value))
            return f"[{items}]" if type(value) is list else f"({items}{',' * (len(value) == 1)})"
        if type(value) is partial:
            named = (f"{name}={self.of(each)}" for name, each in value.keywords.items())
            arguments = ", ".join([*map(self.of, (value.func, *value.args)), *named])
            return f"{self.of(partial)}({arguments})"
        if isinstance(value, AsyncioProgram):
            return f"{self.of(asyncio_program)}({self.of(value.main)})"
        if isinstance(value, FunctionType) and value.__name__ == "<lambda>":
            return self._with_names(value, _lambda_source(value))
        if isinstance(value, FunctionType | type):
            return self._bind(value.__name__, value)
        if type(value) is float and isinf(value):
            return f'float("{value}")'
        with suppress(ValueError, SyntaxError):
            if ast.literal_eval(repr(value)) == value:
                return repr(value)
        with suppress(NameError, SyntaxError):  # such as Link(latency_us=500)
            if eval(repr(value), {type(value).__name__: type(value)}) == value:
                self.of(type(value))
                return repr(value)
        raise ValueError(f"a test cannot recreate {value!r}; create it inside the story")

    def _bind(self, name: str, value: Any) -> str:
        """Make this name refer to the value."""
        if name in self._bound:
            if self._bound[name] is not value:
                raise ValueError(f"two different things are called {name}; rename one of them")
            return name
        self._bound[name] = value
        module, own_name = getattr(value, "__module__", ""), getattr(value, "__qualname__", "")
        if isinstance(value, ModuleType):
            self._imports.add(f"import {value.__name__}" + f" as {name}" * (name != value.__name__))
        elif module != "__main__" and getattr(sys.modules.get(module), own_name, ...) is value:
            self._imports.add(
                f"from {module} import {own_name}" + f" as {name}" * (name != own_name)
            )
        elif _is_defined_as(value, name):
            self._definitions.append(self.code_of(value))
        elif isinstance(value, AsyncioProgram) and _is_defined_as(value.main, name):  # a decorator
            self._definitions.append(self.code_of(value.main))
        else:
            self._definitions.append(f"{name} = {self.of(value)}")
        return name

    def _with_names(self, function: Any, source: str) -> str:
        cells = inspect.getclosurevars(function).nonlocals
        known = {**function.__globals__, **cells, **_named_defaults(function, source)}
        for name in _global_names(symtable.symtable(source, "cell", "exec")):
            if name in known and self._takes(name, known[name]):
                self._bind(name, known[name])
        return source


def _is_defined_as(value: object, name: str) -> bool:
    return isinstance(value, FunctionType | type) and value.__name__ == name


def _named_defaults(function: FunctionType, source: str) -> dict[str, object]:
    """A default such as `limit=limit` keeps the value that the name had at the definition."""
    kinds = ast.FunctionDef, ast.AsyncFunctionDef, ast.Lambda
    given = next(each for each in ast.walk(ast.parse(source)) if isinstance(each, kinds)).args
    written = [*given.defaults, *filter(None, given.kw_defaults)]
    values = [*(function.__defaults__ or ()), *(function.__kwdefaults__ or {}).values()]
    pairs = zip(written, values, strict=False)  # a decorator may have other defaults
    return {each.id: value for each, value in pairs if isinstance(each, ast.Name)}


def _global_names(table: symtable.SymbolTable) -> Iterator[str]:
    used = (each for each in table.get_symbols() if each.is_global() and each.is_referenced())
    yield from (each.get_name() for each in used)
    for child in table.get_children():
        yield from _global_names(child)


def _source(function: Any) -> str:
    if not isinstance(function, FunctionType) or not _lines(function):
        raise ValueError(f"the source code of {function.__name__} is not available; use a module")
    return dedent(inspect.getsource(function)).rstrip()


def _lines(function: FunctionType) -> list[str]:
    return linecache.getlines(function.__code__.co_filename)


def _lambda_source(function: FunctionType) -> str:
    """`inspect` would return whole lines, so find the lambda that contains the function's code."""
    places = {(line, column) for line, _, column, end in function.__code__.co_positions() if end}
    for node in reversed([*ast.walk(ast.parse("".join(_lines(function))))]):  # inner ones first
        if isinstance(node, ast.Lambda) and node.lineno == function.__code__.co_firstlineno:
            parts = (each for each in ast.walk(node.body) if isinstance(each, ast.expr))
            if places & {(each.lineno, each.col_offset) for each in parts}:
                return ast.unparse(node)
    raise ValueError("the source code of a lambda is not available; define it with def")
