"""Says why a story has failed, and looks for the learner's line that causes it."""

from __future__ import annotations

import ast
import re
import traceback
from collections.abc import Callable, Iterator
from contextlib import suppress
from functools import reduce
from importlib import import_module
from itertools import islice
from linecache import getline

from minikafka.lab.course.build_kafka.kafka import OURS, NoReturn, find, our_code
from minikafka.lab.course.build_kafka.printed import log_path
from minikafka.simulator.event_limit import OverBudget
from minikafka.tiny.broker import METADATA
from minikafka.wire.errors import KafkaError

AWAITED = {"ask", "ask_controller", "ask_for_votes", "decide", "leave", "sleep", "store", "wait"}
AWAITED |= {"fetch_from_leader", "wait_for_change", "wait_until_settled"}
AWAITED |= {"ask_for", "store_offset", "wait_for_partitions"}
ATTRIBUTES = {*re.findall(r"\.(\w+)", "".join(OURS.values()))}

MAX_UNIT_TRIES = 24
MAX_VALUE_LENGTH = 40
TIME = re.compile(r"_ms$|_at$|_until$|\bnow$")


def in_words(error: BaseException, name: str) -> str:
    """What has ended a story, with the last line of the learner's function that has led to it."""
    frames = [*traceback.walk_tb(error.__traceback__)]
    pairs = zip(frames, traceback.extract_tb(error.__traceback__), strict=True)
    lines = [(frame.f_code, place.line) for (frame, _), place in pairs]
    tiny = [(it.co_qualname, line) for it, line in lines if it.co_filename.startswith("<my_kafka")]
    own = [line for function, line in tiny if re.match(rf"{re.escape(name)}\b", function)]
    if isinstance(error, OverBudget):
        where = f"Your function is at `{own[-1]}`. " if own else ""
        return f"the run takes too many steps. {where}Is a loop endless, or is a wait very short?"
    if isinstance(error, NoReturn):
        return f"`{tiny[-1][0]}` ends without a `return`, so its caller gets None"
    if isinstance(error, AttributeError) and error.name == "FIELDS" and not own:
        kind = getattr(error.obj, "__name__", type(error.obj).__name__)
        maker = "self.vote_response" if name == "Raft.handle_vote" else "with_partitions"
        return f"your function returns a {kind}, which is no message. Use `{maker}`"
    if isinstance(error, AssertionError) and not tiny:
        return str(error)
    text = f"{type(error).__name__}: {error}".rstrip(".: ")
    if type(error) is NameError and (question := about_self(name, error.name or "")):
        text += f". {question}"
    if own:
        return f"your line `{own[-1]}` raises {text}"
    if isinstance(error, KafkaError):
        return f"the run ends with the error {error}"
    place = f"the line `{tiny[-1][1]}` in {tiny[-1][0]}" if tiny else "the story"
    return f"{place} raises {text}. What does your function return, and what does it store?"


def values_at(error: BaseException, name: str) -> list[str]:
    """What the learner's function has seen when it raised, since a story calls it many times."""
    places = [
        (frame, number)
        for frame, number in traceback.walk_tb(error.__traceback__)
        if frame.f_code.co_filename.startswith("<my_kafka") and frame.f_code.co_qualname == name
    ]
    if not places or isinstance(error, OverBudget):
        return []
    frame, number = places[-1]
    values = {}
    if METADATA in log_path(frame) and not name.startswith("Raft."):
        values["self"] = "the metadata log"
    line = re.sub(r"\".*?\"|'.*?'|#.*", "", getline(frame.f_code.co_filename, number))
    for path in re.findall(r"(?<![\w.])[^\W\d][\w.]*(?![\w(=])", line):
        first, *attributes = path.rstrip(".").split(".")
        with suppress(Exception):  # it may be the very name that is missing
            text = repr(reduce(getattr, attributes, frame.f_locals[first]))
            if len(text) <= MAX_VALUE_LENGTH and "<" not in text:
                values.setdefault(path, f"`{text}`")
    told = ", and ".join(f"`{path}` is {value}" for path, value in values.items())
    return [f"In that call, {told}."] if told else []


def about_self(function: str, name: str) -> str:
    """A question, if the `self` of a function such as "Log.read" has an attribute of this name."""
    owner = getattr(
        import_module(f"minikafka.tiny.{find(function)[0]}"), function.partition(".")[0]
    )
    texts = [our_code(it.__name__) for it in owner.__mro__ if "minikafka.tiny" in it.__module__]
    is_on_self = hasattr(owner, name) or name in re.findall(r"self\.(\w+)", "".join(texts))
    return "Is `self.` missing?" if is_on_self else ""


def slip(function: ast.AST | None) -> str:
    """A sentence about a likely slip in a function that has failed, if there is one."""
    nodes = [*ast.walk(function)] if function else []
    for node in (it for it in nodes if not isinstance(it, ast.Await | ast.Call | ast.IfExp)):
        for call in ast.iter_child_nodes(node):
            called = ast.unparse(call.func) if isinstance(call, ast.Call) else ""
            if called.rpartition(".")[2] in AWAITED:
                return f" Without `await`, the call of `{called}` does nothing."
    code = ast.unparse(function) if function else ""
    for name in re.findall(r"\.store\((\w+)\)", code):
        if re.search(rf"\b{name}( = \[|\.append\()", code):
            return f" `store` takes each entry as an argument of its own: `store(*{name})`."
    read = {it.id for it in nodes if isinstance(it, ast.Name) and isinstance(it.ctx, ast.Load)}
    known = ATTRIBUTES | {it for it in re.findall(r"\.(\w+)", code) if code.count(it) > 1}
    for target in (target for it in nodes if isinstance(it, ast.Assign) for target in it.targets):
        is_unknown = isinstance(target, ast.Attribute) and target.attr not in known
        if is_unknown or (isinstance(target, ast.Name) and target.id not in read):
            return f" You set `{ast.unparse(target)}`, but nothing reads it."
    return ""


def wrong_unit(code: str, passes: Callable[[str], object]) -> str:
    """A sentence about the place where a function mixes up milliseconds and microseconds, or "".

    The function must pass with exactly one other unit there. If a still larger or smaller one
    passes too, the change has only switched off a condition, and the unit may well be right.
    """
    for before, time, after, why in islice(_other_units(code), MAX_UNIT_TRIES):
        further = (f"{before}(({time}) {scale}){after}" for scale in ("* 1000", "/ 1000"))
        if passes(f"{before}({time}){after}") and not any(map(passes, further)):
            return why
    return ""


def _other_units(code: str) -> Iterator[tuple[str, str, str, str]]:
    """The code before a time, that time in another unit, the code after it, and a sentence."""
    lines = code.split("\n")
    for node in reversed([*ast.walk(ast.parse(code))]):  # the innermost first
        if not isinstance(node, ast.Name | ast.Attribute | ast.BinOp):
            continue
        if node.lineno != node.end_lineno or isinstance(getattr(node, "ctx", None), ast.Store):
            continue
        text = ast.unparse(node)
        if isinstance(node, ast.BinOp) and ast.unparse(node.right) in ("MS", "1000"):
            left = f"({ast.unparse(node.left)})"
            others = [left, f"{left} / 1000", f"{left} * 1000"]
        elif times := [part for part in re.findall(r"[\w.]+", text) if TIME.search(part)]:
            others = [f"({text}) * 1000"]
            if not all(each.endswith("_ms") for each in times):  # nothing here counts seconds
                others += [f"({text}) / 1000", f"({text}) // 1000"]
        else:
            continue
        line = lines[node.lineno - 1].encode()
        before = "\n".join([*lines[: node.lineno - 1], line[: node.col_offset].decode()])
        after = "\n".join([line[node.end_col_offset :].decode(), *lines[node.lineno :]])
        why = f"Check the unit and the rounding of `{text}`. `now` counts microseconds, a name"
        why += " with `_ms` counts milliseconds, and `MS` is 1000."
        for other in others:
            yield before, other, after, why
