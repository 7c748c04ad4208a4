"""Names the cause of three beginners' errors, for which the usual message is bare or misleading.

    shop.send("orders", b"cake", b"soup", b"pie")     takes from 2 to 4 positional arguments
    record.value()                                    'bytes' object is not callable
    shop.send("orders", order, key="customer")        encode it, which gives every order one key

A client sees only its arguments' values. These causes are in the text of the call that has failed.
"""

from __future__ import annotations

import ast
import linecache
import sys
from collections.abc import Mapping
from traceback import extract_tb, walk_tb
from types import TracebackType
from typing import TYPE_CHECKING

from minikafka.engine.consumer.records import ConsumerRecord

if TYPE_CHECKING:
    from IPython.core.interactiveshell import InteractiveShell

ONE_ORDER = "Each `send` takes one order, so call it once for each."


def explain_mistakes() -> None:
    """In this notebook, replace the messages of a few typical beginners' errors with their causes.

    For example, `record.value()` then says to leave out the parentheses. The workshop calls this
    function, and the website always explains these errors.
    """
    if "IPython" in sys.modules and (shell := sys.modules["IPython"].get_ipython()):
        shell.set_custom_exc((TypeError,), _show)


def _show(
    shell: InteractiveShell,
    kind: type[TypeError],
    error: TypeError,
    frames: TracebackType,
    tb_offset: int | None = None,
) -> None:
    explain(error, shell.user_ns)
    shell.showtraceback((kind, error, frames), tb_offset=tb_offset)


def explain(error: BaseException, notebook: Mapping[str, object]) -> None:
    """Replace the message of an error if the notebook's last call has one of the mistakes."""
    frames = zip(walk_tb(error.__traceback__), extract_tb(error.__traceback__), strict=False)
    own = [(frame, place) for (frame, _), place in frames if frame.f_globals is notebook]
    if not own or not isinstance(error, TypeError):
        return
    frame, place = own[-1]
    try:
        cell = ast.parse("".join(linecache.getlines(place.filename)))
    except SyntaxError:  # it has IPython's syntax
        return
    for call in ast.walk(cell):
        end = place.end_lineno, place.end_colno
        is_failed = isinstance(call, ast.Call) and (call.end_lineno, call.end_col_offset) == end
        if is_failed and (cause := _cause(call, str(error), {**notebook, **frame.f_locals})):
            error.args = (cause,)
            return


def _cause(call: ast.AST, message: str, variables: Mapping[str, object]) -> str:
    match call:
        case ast.Call(ast.Attribute(attr=field) as attribute) if field in ConsumerRecord._fields:
            advice = f"Write `{ast.unparse(attribute)}`, without parentheses."
            return (
                f"`{field}` is not a method. {advice}"
                if message.endswith("is not callable")
                else ""
            )
        case ast.Call(ast.Attribute(attr="send"), arguments, keywords):
            given = dict(zip(["topic", "value", "key"], arguments, strict=False))
            given |= {each.arg or "": each.value for each in keywords}
        case _:
            return ""
    if "positional arguments but" in message or _is_several(given.get("value"), variables):
        return ONE_ORDER
    match given.get(message.partition(" must be bytes, not str")[0]):
        case ast.Constant(str(name)) if isinstance(variables.get(name), bytes):
            return f'"{name}" in quotes is only that word. For the variable, remove the quotes.'
    return ""


def _is_several(value: ast.expr | None, variables: Mapping[str, object]) -> bool:
    """Whether an argument is a collection of values that are bytes already."""
    try:
        items = (
            variables.get(value.id)
            if isinstance(value, ast.Name)
            else ast.literal_eval(value or "0")
        )
    except ValueError, TypeError:
        return False
    return isinstance(items, list | tuple | set) and any(isinstance(it, bytes) for it in items)
