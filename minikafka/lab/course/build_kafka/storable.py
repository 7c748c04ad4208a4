"""Turns a function of a notebook into a method that needs nothing from that notebook.

The imports, helpers and values that it uses move into its body, also where they hide a name of its
file. So the code that is judged and stored is the code that the learner sees.

Each call therefore makes its own copy of such a value. That can matter for a class, and for a list
or dict that the function fills for the learner to look at, which is stored empty. So `check` plays
the stories twice: with the notebook's own ones, and with the copies.
"""

from __future__ import annotations

import ast
import inspect
import linecache
import logging
import re
import sys
from collections import Counter, defaultdict, deque, namedtuple
from copy import copy
from dataclasses import dataclass, field
from enum import Enum
from textwrap import dedent, indent
from types import FunctionType, ModuleType
from typing import Any

from minikafka import tiny
from minikafka.lab.course.build_kafka.diagnosis import about_self
from minikafka.lab.course.build_kafka.kafka import Function, find, fits
from minikafka.lab.experiments.search.source_export import Script

FILLS = ("append", "extend", "insert", "add", "update", "setdefault")
CONTAINERS = (list, dict, set, Counter, defaultdict, deque)
BLOCKS = r"\btime\.sleep\(|from time import sleep|\basyncio\.\w"
STATE = (
    "Keep on `self` what your function needs later. To count while you debug, use a list or a "
    "`collections.Counter` of the notebook."
)

NOTEBOOK: dict[str, Any] = {}
"""The learner's own lists and classes, during a check."""


@dataclass
class _Needs(Script):
    """What a function needs from its notebook. `given` are the names of its file.

    `remade` has the statement that makes each filled list and each class anew.
    """

    function: str
    given: dict[str, Any]
    remade: dict[str, str] = field(default_factory=dict)

    def __post_init__(self) -> None:
        super().__init__(takes=self._hides_or_adds)
        self._code = ""

    def code_of(self, function: Any) -> str:
        code = _source_of(function)
        self._code += ast.unparse(ast.parse(code)) + "\n"
        for node in ast.walk(ast.parse(code)):
            match node:
                case ast.Global([name, *_]):
                    raise ValueError(f"`global {name}` cannot be stored. {STATE}")
                case ast.Import([ast.alias(module), *_]) | ast.ImportFrom(str(module)):
                    _require_installed(module)
                case ast.Call(ast.Name("get_ipython")):  # IPython puts it in place of such a line
                    line = "a line that begins with `%` or `!`, such as `%time`,"
                    raise ValueError(f"{line} works only in a notebook. Remove it")
                case ast.Name("display") if "display" not in function.__globals__:
                    raise ValueError("`display` exists only in a notebook. Use `print`")
        return self._with_names(function, code)

    def of(self, value: Any) -> str:
        if isinstance(value, type) and value.__module__ == "builtins":
            return value.__name__
        if isinstance(value, Enum) and value.name in type(value).__members__:
            return f"{self.of(type(value))}.{value.name}"
        if isinstance(value, logging.Logger):
            return f"{self.of(logging.getLogger)}({value.name!r})"
        if type(value) is defaultdict:
            arguments = f"{self.of(value.default_factory)}, {self.of(dict(value))}"
            return f"{self.of(defaultdict)}({arguments})"
        return super().of(value)

    def _class(self, kind: Any) -> str:
        """An expression for a class of the notebook. Python does not keep such a class's text."""
        name, bases = kind.__name__, kind.__bases__
        parts = [getattr(it, "__func__", getattr(it, "fget", it)) for it in vars(kind).values()]
        if any(isinstance(it, FunctionType) and it.__module__ == kind.__module__ for it in parts):
            why = "it has methods, or is a dataclass. Define it inside your function"
            raise ValueError(f"the class `{name}` cannot be stored, because {why}")
        if issubclass(kind, Enum):
            members = self.of({key: each.value for key, each in kind.__members__.items()})
            mixed_in = f", type={self.of(bases[0])}" if len(bases) > 1 else ""
            return f"{self.of(bases[-1])}({name!r}, {members}{mixed_in})"
        if "_fields" in vars(kind):
            defaults = self.of([*kind._field_defaults.values()])
            return f"{self.of(namedtuple)}({name!r}, {kind._fields}, defaults={defaults})"
        values = {key: each for key, each in vars(kind).items() if not key.startswith("__")}
        return f"type({name!r}, {self.of(bases)}, {self.of(values)})"

    def _hides_or_adds(self, name: str, value: Any) -> bool:
        if name not in self.given:
            return True
        ours, module = self.given[name], str(getattr(value, "__module__", ""))
        is_equal = type(value) is type(ours) and value == ours
        return not is_equal and not module.startswith(("my_kafka_", "minikafka.tiny"))

    def _bind(self, name: str, value: Any) -> str:
        if name in self._bound:
            return super()._bind(name, value)
        if isinstance(value, ModuleType):
            _require_installed(value.__name__)
            for module in [each for each in sys.modules if each.startswith(f"{value.__name__}.")]:
                if f"{name}{module.removeprefix(value.__name__)}." in self._code:
                    self._imports.add(f"import {module}")  # such as `collections.abc`
        is_own = isinstance(value, FunctionType | type) and not _is_installed(value.__module__)
        if is_own and isinstance(value, FunctionType) and value.__name__ == name:
            self._bound[name] = value  # another process could not import it
            self._definitions.append(self.code_of(value))
            return name
        try:
            if type(value) in CONTAINERS and _is_filled(name, self._code):
                empty = copy(value)
                empty.clear()
                return self._remake(name, value, self.of(empty))
            if is_own and isinstance(value, type):
                expression = self._class(value) if value.__name__ == name else self.of(value)
                return self._remake(name, value, expression)
            return super()._bind(name, value)
        except ValueError as error:
            if "cannot recreate" not in str(error):
                raise
            what = f"your function uses the notebook's `{name}` ({type(value).__name__})"
            way_out = about_self(self.function, name) or "Use `self`, or make it in your function."
            raise ValueError(f"{what}, which cannot be stored. {way_out}") from None

    def _remake(self, name: str, value: Any, expression: str) -> str:
        self._bound[name] = NOTEBOOK[name] = value
        self.remade[name] = f"{name} = {expression}"
        self._definitions.append(self.remade[name])
        return name


def code_for(name: str, function: FunctionType) -> tuple[str, str, str]:
    """The code to store, the same with the notebook's lists and classes, and those in words.

    Raises ValueError with the reason why it cannot be stored.
    """
    file, ours = find(name)
    if _is_decorated(function):
        raise ValueError("a decorator cannot be stored. Remove the line with `@`")
    if function.__name__ == "<lambda>" or not fits(_parsed(_source_of(function)), ours):
        no_decorator = ", and have no decorator" if "<locals>" in function.__qualname__ else ""
        raise ValueError(f"your function must begin with `{_head_of(ours)}`{no_decorator}")
    needs = _Needs(name, vars(getattr(tiny, file)))
    code = needs.code_of(function)
    node = _parsed(code)
    if ast.unparse(node.body[-1]) == "..." and all(isinstance(it, ast.Expr) for it in node.body):
        raise ValueError("your function is still empty. Replace the `...` with your code")
    needed = needs.text("").strip()
    if re.search(BLOCKS, ast.unparse(ast.parse(f"{needed}\n{code}"))):  # without the comments
        raise ValueError(
            "a task cannot use time.sleep or asyncio; await the node's `sleep` or `wait`"
        )
    for default, value in zip(node.args.defaults, function.__defaults__ or (), strict=True):
        if isinstance(default, ast.Name):  # it is evaluated before the function's body
            code = re.sub(rf"= ?{default.id}\b", f"={value!r}", code, count=1)
    code = re.sub(r"def +\w+", f"def {ours.name}", code, count=1)
    own = {line: f"{each} = NOTEBOOK[{each!r}]" for each, line in needs.remade.items()}
    real = [own.get(line, line) for line in needed.split("\n")]
    real = [f"from {__name__} import NOTEBOOK", *real] if own else real
    told = [
        f"its own {'class' if isinstance(NOTEBOOK[each], type) else 'empty'} `{each}`"
        for each in needs.remade
    ]
    return beginning_with([needed], code), beginning_with(real, code), " and ".join(told)


def _is_filled(name: str, code: str) -> bool:
    """Whether the code adds to a container, as in `seen.append(1)` or `seen[key][0] += 1`."""
    for node in ast.walk(ast.parse(code)):
        is_stored = isinstance(node, ast.Subscript) and isinstance(node.ctx, ast.Store)
        is_added = isinstance(node, ast.Attribute) and node.attr in FILLS
        if (is_stored or is_added) and re.match(rf"{name}[.\[]", ast.unparse(node)):
            return True
    return False


def _is_decorated(function: FunctionType) -> bool:
    """Most decorators return a new function, which has the learner's in its closure."""
    if hasattr(function, "__wrapped__"):
        return True
    found = [function, *inspect.getclosurevars(function).nonlocals.values()]
    named = [it for it in found if isinstance(it, FunctionType) and it.__name__ != "<lambda>"]
    return any(_source_of(it).startswith("@") for it in named)


def beginning_with(statements: list[str], code: str) -> str:
    """Put statements at the beginning of a function's body."""
    text = "\n".join(statements).strip()
    if not text:
        return code
    first = _parsed(code).body[0]
    if code.split("\n")[first.lineno - 1][: first.col_offset].strip():  # on the line of the `def`
        return beginning_with(statements, ast.unparse(_parsed(code)))
    lines = code.split("\n")
    margin = lines[first.lineno - 1][: first.col_offset]
    line = min(each.lineno for each in (first, *getattr(first, "decorator_list", ())))
    lines.insert(line - 1, indent(text, margin) + "\n")
    return "\n".join(lines)


def _source_of(function: FunctionType) -> str:
    """A function's text, found by its name. After `%autoreload`, its line number can be wrong."""
    path = function.__code__.co_filename
    if not linecache.getlines(path):
        path = function.__globals__.get("__file__", path)
    linecache.checkcache(path)
    lines, name = linecache.getlines(path), inspect.unwrap(function).__name__
    try:
        nodes = ast.walk(ast.parse("".join(lines)))
        found = [node for node in nodes if isinstance(node, Function) and node.name == name]
    except SyntaxError:
        found = []
    if not found:
        raise ValueError(f"the text of `{name}` is not available. Use `def` in a cell without %%")
    node = min(found, key=lambda each: abs(each.lineno - function.__code__.co_firstlineno))
    first = min(each.lineno for each in (node, *node.decorator_list))
    return dedent("".join(lines[first - 1 : node.end_lineno])).rstrip()


def _parsed(code: str) -> Function:
    (node,) = ast.parse(code).body
    assert isinstance(node, Function)
    return node


def _head_of(ours: Function) -> str:
    names = re.sub(r": [\w |.]+(\[.*?\])?", "", ast.unparse(ours.args)).replace("NOBODY", "-1")
    return f"{'async ' * isinstance(ours, ast.AsyncFunctionDef)}def {ours.name}({names}):"


def _is_installed(module: str) -> bool:
    """Whether a process in another folder can import a module."""
    package = module.partition(".")[0]
    if package in sys.stdlib_module_names or package == "minikafka":
        return True
    file = getattr(sys.modules.get(package), "__file__", None) or ""
    return package != "__main__" and bool(re.search("(site|dist)-packages", file))


def _require_installed(module: str) -> None:
    if not _is_installed(module):
        raise ValueError(
            f"your Kafka could not import `{module}` in another folder. Write "
            f"`from {module} import NAME` above your function, and the helper is stored with it"
        )
