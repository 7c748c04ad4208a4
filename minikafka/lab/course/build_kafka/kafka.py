"""The tiny Kafka with a learner's functions in it.

A function is put into the *source* of its file, in the place of ours, and the files are loaded as a
new package. So it can use the names of that file, `minikafka.tiny` stays as it is, and the exported
folder has the very code that was checked.
"""

from __future__ import annotations

import ast
import linecache
import re
import sys
import traceback
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from functools import lru_cache, partial
from hashlib import sha256
from itertools import count
from pathlib import Path
from textwrap import dedent, indent
from types import CodeType, ModuleType
from typing import Any

from minikafka import tiny
from minikafka.lab.course.build_kafka import TASKS
from minikafka.lab.course.helpers.show_rule import PASTABLE
from minikafka.simulator.event_limit import spend

FILES = (
    *("tasks", "segments", "broker", "batching", "fetcher", "coordinator", "partitions", "raft"),
    *("failover", "__init__"),
)
OURS = {
    name: Path(tiny.__file__).with_stem(name).read_text(encoding="utf-8")
    for name in (*FILES, "__main__")
}
Function = ast.FunctionDef | ast.AsyncFunctionDef

LONG_RUNS = (
    "minikafka.viz.",
    "minikafka.lab.experiments.",
    "minikafka.lab.course.build_kafka.record_path",
)
"""These modules call a learner's function up to thousands of times."""

PRINTS = re.compile(r"p?print|pprint\.(pprint|pp)|(sys\.)?std(out|err)\.write")
"""The names by which a learner's function prints."""

_packages = count()


class NoReturn(Exception):
    """A function that must return a value has ended without one."""


def _may_go_on() -> bool:
    spend()
    return True


def prints_in(tree: ast.AST) -> list[ast.Call]:
    calls = (node for node in ast.walk(tree) if isinstance(node, ast.Call))
    return [call for call in calls if PRINTS.fullmatch(ast.unparse(call.func))]


def _print(calls: Iterator[int], quiet: bool, how: Any, /, *values: object, **options: Any) -> None:
    """Print with the function `how`. In pictures and searches, only say once who wants to."""
    callers = (frame.f_globals.get("__name__", "") for frame, _ in traceback.walk_stack(None))
    is_hidden = quiet or any(name.startswith(LONG_RUNS) for name in callers)
    file = options.get("file") or options.get("stream")
    if not is_hidden or file not in (None, sys.stdout, sys.stderr):
        how(*values, **options)
    elif next(calls) == 0:
        function = sys._getframe(1).f_code.co_qualname.partition(".<")[0]
        who = "`quiet=True` hides" if quiet else "Pictures and searches hide"
        print(f"{who} what your functions print, such as {function}. `check` shows it.")


_GUARDS = {"__may_go_on__": _may_go_on, "__NoReturn__": NoReturn}


class Kafka:
    """A package like `minikafka.tiny`, from the `texts` of its files. `about` describes it.

    It has the names of that package, such as `cluster` and `Producer`, and a module for each file.
    `own` names the learner's functions in it. `called` has the name of each exercise's function
    that has run in it. `warning` is the part of `about` that names stored functions which need the
    learner's attention. If it is `quiet`, its `print` is hidden in every run.
    """

    def __init__(
        self,
        texts: Mapping[str, str],
        about: str = "a tiny Kafka",
        own: Sequence[str] = (),
        *,
        quiet: bool = False,
    ) -> None:
        self.texts, self.about, self.own = dict(texts), about, tuple(own)
        self.warning = ""
        self.called: set[str] = set()
        self.package = package = ModuleType(f"my_kafka_{next(_packages)}")
        package.__path__ = []
        own_print = partial(_print, count(), quiet)
        sys.modules[package.__name__] = package
        try:
            for name in FILES:
                module = package if name == "__init__" else ModuleType(f"{package.__name__}.{name}")
                vars(module).update(__package__=package.__name__, __print__=own_print, **_GUARDS)
                vars(module)["__note_call__"] = self.called.add
                sys.modules[module.__name__] = vars(package)[name] = module
                exec(_compiled(name, texts[name]), vars(module))
                if module is not package:  # a dataclass in a function needs a name in sys.modules
                    module.__name__ = __name__
                    vars(module)["print"] = partial(own_print, print)  # for `say = print`
        finally:
            for name in [it for it in sys.modules if it.partition(".")[0] == package.__name__]:
                del sys.modules[name]

    @contextmanager
    def noting_calls(self, file: str, note: Callable[[str], None]) -> Iterator[None]:
        """In this block, each task's function in `file` first calls `note` with its name."""
        names = vars(getattr(self.package, file))
        before, names["__note_call__"] = names["__note_call__"], note
        try:
            yield
        finally:
            names["__note_call__"] = before

    def __getattr__(self, name: str) -> Any:
        return getattr(self.package, name)

    def __dir__(self) -> list[str]:
        return [name for name in vars(self.package) if not name.startswith("_")]

    def __reduce__(self) -> tuple[Any, ...]:
        """A search sends it to other processes."""
        return Kafka, (self.texts, self.about, self.own)

    def __repr__(self) -> str:
        return self.about


def texts_with(functions: Mapping[str, str]) -> dict[str, str]:
    """The files of `tiny/`, with this code in place of functions such as "Log.append"."""
    texts = {name: text.replace("from minikafka.tiny.", "from .") for name, text in OURS.items()}
    texts["__main__"] = texts["__main__"].replace("from minikafka.tiny import", "from . import")
    for name, code in functions.items():
        file, _ = find(name)
        lines, node = texts[file].split("\n"), definitions(texts[file])[name]
        lines[node.lineno - 1 : node.end_lineno] = [indent(code, "    ")]
        texts[file] = "\n".join(lines)
        if PASTABLE not in texts[file]:  # an annotation may name something that the file lacks
            texts[file] = texts[file].replace('"""\n\n', f'"""\n\n{PASTABLE}', 1)
    return texts


@lru_cache(maxsize=64)
def definitions(text: str) -> dict[str, Any]:
    """The syntax trees of a file's classes, functions and methods, by name."""
    return _definitions_in(ast.parse(text))


def _definitions_in(tree: ast.Module) -> dict[str, Any]:
    found = {}
    for node in tree.body:
        if isinstance(node, ast.ClassDef | Function):
            found[node.name] = node
        if isinstance(node, ast.ClassDef):
            found |= {f"{node.name}.{it.name}": it for it in node.body if isinstance(it, Function)}
    return found


def find(name: str) -> tuple[str, Any]:
    """The file of `tiny/` that defines this name, and the definition. Raises ValueError."""
    for file in FILES:
        if node := definitions(OURS[file]).get(name):
            return file, node
    raise ValueError(f"the tiny Kafka has no {name!r}; a method needs its class, as in 'Log.read'")


def our_code(name: str) -> str:
    file, node = find(name)
    first = min(each.lineno for each in (node, *node.decorator_list))
    return dedent("\n".join(OURS[file].split("\n")[first - 1 : node.end_lineno]))


def fits(node: Any, ours: Function) -> bool:
    """Whether a definition can be called like ours."""
    if type(node) is not type(ours) or node.decorator_list:
        return False
    return len({(len(it.args.args), len(it.args.defaults)) for it in (node, ours)}) == 1


def parsed_if_it_fits(name: str, code: str) -> ast.stmt | None:
    """The syntax tree of stored code, if that is one function that can take the place of ours."""
    try:
        compile(code, name, "exec")
    except SyntaxError, ValueError:
        return None
    nodes, (_, ours) = ast.parse(code).body, find(name)
    has_our_name = [getattr(node, "name", "") for node in nodes] == [ours.name]
    return nodes[0] if has_our_name and fits(nodes[0], ours) else None


@lru_cache(maxsize=64)
def _compiled(name: str, text: str) -> CodeType:
    """Compile a file with additions, which are not in its text.

    Each turn of a loop counts against the budget of a check, so an endless loop ends. And the
    function of an exercise notes that it runs, and raises NoReturn if it forgets its result.
    Whatever prints does so through `_print`.
    """
    path = f"<my_kafka {sha256(text.encode()).hexdigest()[:6]}>/{name}.py"
    linecache.cache[path] = len(text), None, text.splitlines(keepends=True), path
    tree = ast.parse(text, path)
    for node in [*ast.walk(tree)]:
        counting = ast.Call(ast.Name("__may_go_on__", ast.Load()), [], [])
        if isinstance(node, ast.While | ast.For):
            node.body.insert(0, ast.copy_location(ast.Expr(counting), node))
        elif isinstance(node, ast.comprehension):
            node.ifs.insert(0, ast.copy_location(counting, node.iter))
    for call in prints_in(tree):
        call.args.insert(0, call.func)
        call.func = ast.copy_location(ast.Name("__print__", ast.Load()), call.func)
    for function, node in _definitions_in(tree).items():
        if function not in TASKS.values():
            continue
        noting = ast.Call(ast.Name("__note_call__", ast.Load()), [ast.Constant(function)], [])
        start = 1 if ast.get_docstring(node) else 0
        node.body.insert(start, ast.copy_location(ast.Expr(noting), node))
        if "None" not in ast.unparse(find(function)[1].returns):
            raising = ast.Raise(ast.Name("__NoReturn__", ast.Load()))
            node.body.append(ast.copy_location(raising, node))
    return compile(ast.fix_missing_locations(tree), path, "exec", dont_inherit=True)
