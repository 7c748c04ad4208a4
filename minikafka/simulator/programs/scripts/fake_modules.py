"""Makes each call of a fake module a step, because the real call would go to another process.

      the script says            it is compiled as
      ledger.add(order)          __stand_ins__.call(ledger.add)(order)
      cache[order] = True        __stand_ins__.store(cache)[order] = True
      with ledger.lock:          with __stand_ins__.enter(ledger.lock):
      except KafkaError: …       except KafkaError: __stand_ins__.catch(); …

A proxy around each fake module would break `isinstance`, subclasses and `except ledger.Error`.
"""

from __future__ import annotations

import ast
import sqlite3
import sys
from _thread import LockType
from collections.abc import Iterable, Iterator
from contextlib import suppress
from functools import lru_cache, partial
from types import BuiltinMethodType, CodeType, FunctionType, MethodType, ModuleType, SimpleNamespace
from typing import Any

from minikafka.simulator.programs.deaths import is_pytest_failure
from minikafka.simulator.programs.scripts.threads import current_strand
from minikafka.simulator.programs.sqlite_locks import has_transaction
from minikafka.support.origins import SCRIPT_MARK, is_users, variables_of

CONSTANTS = str, bytes, int, float, bool, tuple, type(None)


@lru_cache(maxsize=1_000)
def compile_with_steps(source: bytes, file: str) -> CodeType:
    tree = ast.parse(source, file)
    nodes = [*ast.walk(tree)]
    managers = {node.context_expr for node in nodes if isinstance(node, ast.withitem)}
    for node in nodes:
        match node:
            case ast.Call(func=function):
                node.func = _hook("call_with" if node in managers else "call", function, function)
                if isinstance(function, ast.Attribute) and function.end_lineno != node.lineno:
                    node.lineno, node.col_offset = function.end_lineno or 0, 0  # as Python does
            case ast.Subscript(ctx=ast.Store()):
                node.value = _hook("store", node.value, node.value)
            case ast.withitem(context_expr=manager):
                node.context_expr = _hook("enter", manager, manager)
            case ast.ExceptHandler():
                node.body.insert(0, ast.Expr(_hook("catch", node.body[0])))
    return compile(ast.fix_missing_locations(tree), file, "exec", dont_inherit=True)


def _hook(name: str, place: ast.AST, *arguments: ast.expr) -> ast.expr:
    method = ast.Attribute(ast.Name(SCRIPT_MARK, ast.Load()), name, ast.Load())
    call = ast.copy_location(ast.Call(method, [*arguments], []), place)
    call.end_lineno, call.end_col_offset = call.lineno, call.col_offset  # a kill names this line
    return call


class StandIns:
    """The fake modules of one start of a script."""

    def __init__(self, stand_ins: Iterable[Any]) -> None:
        self._parts: dict[int, Any] = {}  # by their id
        self._packages = {"unittest", "mock"}  # and a library of fakes, such as fakeredis
        self._blocks: list[_Block] = []  # those that are open
        for stand_in in stand_ins:
            if type(stand_in) is ModuleType:
                self._packages.add(stand_in.__name__)
            self._note([stand_in, *_attributes(stand_in)])
        self._databases = [it for it in self._parts.values() if type(it) is sqlite3.Connection]

    def _note(self, values: list[Any]) -> None:
        while values:
            value = values.pop()
            if id(value) not in self._parts and type(value) not in (*CONSTANTS, ModuleType):
                self._parts[id(value)] = value
                values.extend(_parts_of(value))

    def _has(self, value: Any) -> bool:
        """Whether a value is a part of a fake module, or an object that one has made."""
        kind = type(value)
        if id(value) in self._parts:
            return True
        if kind is BuiltinMethodType:
            return id(value.__self__) in self._parts
        if kind is MethodType:
            return self._has(value.__func__) or self._has(value.__self__)
        if kind is partial:
            return self._has(value.func)
        return _is_storys(value) or str(kind.__module__).partition(".")[0] in self._packages

    def call(self, function: Any) -> Any:
        return partial(self._call, function) if self._has(function) else function

    def _call(self, function: Any, /, *arguments: Any, **named: Any) -> Any:
        self._step()
        try:
            return function(*arguments, **named)
        except BaseException as error:
            if is_pytest_failure(error):
                raise AssertionError(str(error)) from None
            raise

    def call_with(self, function: Any) -> Any:
        def block(*arguments: Any, **named: Any) -> _Block:
            return _Block(self._call(function, *arguments, **named), self._blocks)

        return block if self._has(function) else function

    def store(self, container: Any) -> Any:
        if self._has(container):
            self._step()
        return container

    def enter(self, manager: Any) -> Any:
        return _Block(manager, self._blocks) if self._has(manager) else manager

    def catch(self) -> None:
        if (me := current_strand()) and (error := sys.exception()):
            me.threads.note_error(error)

    def _step(self) -> None:
        """No kill ends a transaction of the story's own connection, so that has no steps."""
        if (me := current_strand()) and not any(map(has_transaction, self._databases)):
            me.threads.step(before_death=self._leave_blocks)

    def _leave_blocks(self) -> None:
        """A server rolls back a dead client's transaction, and frees its locks."""
        error = ConnectionError, ConnectionError("the script was killed"), None
        for block in self._blocks[::-1]:
            with suppress(Exception):
                if block.is_async:
                    block.__aexit__(*error).send(None)
                else:
                    block.__exit__(*error)
        for part in self._parts.values():
            if type(part) is LockType and part.locked():
                part.release()


class _Block:
    """A fake module's context manager. It is in the list `blocks` while the script is inside it."""

    is_async = False

    def __init__(self, manager: Any, blocks: list[_Block]) -> None:
        self._manager, self._blocks = manager, blocks

    def __enter__(self) -> Any:
        result = self._manager.__enter__()
        self._blocks.append(self)
        return result

    def __exit__(self, *error: Any) -> Any:
        return self._leave() and self._manager.__exit__(*error)

    async def __aenter__(self) -> Any:
        result, self.is_async = await self._manager.__aenter__(), True
        self._blocks.append(self)
        return result

    async def __aexit__(self, *error: Any) -> Any:
        return self._leave() and await self._manager.__aexit__(*error)

    def _leave(self) -> bool:
        """False if a kill has already left the block."""
        if is_open := self in self._blocks:
            self._blocks.remove(self)
        return is_open


def _is_storys(value: Any) -> bool:
    """Whether the user has written this function, class or object's class outside the script."""
    if type(value) is FunctionType:
        return SCRIPT_MARK not in value.__globals__ and is_users(value.__globals__)
    return _is_storys_class(value if issubclass(type(value), type) else type(value))


def _is_storys_class(kind: type) -> bool:
    if kind.__module__ == "builtins":
        return False
    methods = (each for each in vars(kind).values() if type(each) is FunctionType)
    return any(map(_is_storys, methods))


def _attributes(value: Any) -> list[Any]:
    return [each for name, each in variables_of(value).items() if not name.startswith("__")]


def _parts_of(value: Any) -> Iterator[Any]:
    """What a part of a fake module refers to. The inside of a library's object is left alone."""
    if type(value) in (MethodType, BuiltinMethodType):
        yield value.__self__
    elif type(value) is partial:
        yield from (value.func, *value.args)
    elif type(value) is FunctionType and _is_storys(value):
        yield from map(value.__globals__.get, value.__code__.co_names)
        for cell in value.__closure__ or ():
            with suppress(ValueError):  # the cell is empty
                yield cell.cell_contents
    elif type(value) is SimpleNamespace:
        yield from _attributes(value)
    elif _is_storys(value):
        yield from variables_of(value).values()
        yield from filter(_is_storys, [type(value)])
