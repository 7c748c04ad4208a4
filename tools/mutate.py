"""Break the code in one place at a time, and list the changes that no quick test notices.

    $ .venv/bin/python tools/mutate.py minikafka/rules/raft.py --tests tests/rules
    minikafka/rules/raft.py:57 grants_pre_vote: candidate_log >= own_log  →  candidate_log > own_log
    1 of 60 changes survived

Each change is made in memory, in a forked process, so this needs Linux or macOS. It meets only the
tests that reach its line, the quickest first. A survivor needs a test, unless it means the same.
A survivor meets all those tests, so name few. `--seconds 1` saves time, but can list too many.
"""

from __future__ import annotations

import argparse
import ast
import copy
import gc
import os
import re
import signal
import sys
import time
import traceback
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from math import inf
from pathlib import Path
from types import CodeType, FrameType, FunctionType
from typing import Any

import pytest
from _pytest.runner import runtestprotocol

BOUNDARIES: dict[type, list[ast.cmpop]] = {
    ast.Lt: [ast.LtE()],
    ast.LtE: [ast.Lt()],
    ast.Gt: [ast.GtE()],
    ast.GtE: [ast.Gt()],
}
HALVES: dict[type, list[ast.cmpop]] = {
    ast.Eq: [ast.LtE(), ast.GtE()],
    ast.NotEq: [ast.Lt(), ast.Gt()],
}
COUNTERS = re.compile("epoch|offset|generation|sequence")
"""Half of an equality is tried only for these, because other values may have no order."""

NOTICED = 10
"""The exit code of a process in which a test has failed."""


def replacements(node: ast.AST) -> Iterator[ast.AST]:
    """The wrong versions of one statement or expression."""
    match node:
        case ast.Expr(ast.Call() | ast.Await()) | ast.AugAssign() | ast.Delete():
            yield ast.Pass()
        case ast.Assign(targets) if not isinstance(targets[0], ast.Name):
            yield ast.Pass()
        case ast.Break():
            yield ast.Continue()
        case ast.BoolOp(operator, values):
            for value in values:
                rest = [each for each in values if each is not value]
                yield ast.BoolOp(operator, rest) if len(rest) > 1 else rest[0]
        case ast.Compare(left, operators, others):
            table = BOUNDARIES | HALVES if COUNTERS.search(ast.unparse(node)) else BOUNDARIES
            for at, old in enumerate(operators):
                for new in table.get(type(old), []):
                    yield ast.Compare(left, [*operators[:at], new, *operators[at + 1 :]], others)
            if isinstance(others[0], ast.Tuple) and isinstance(operators[0], ast.In | ast.NotIn):
                for choice in others[0].elts:
                    rest = [each for each in others[0].elts if each is not choice]
                    yield ast.Compare(left, operators, [ast.Tuple(rest, ast.Load())])
        case ast.Call(ast.Name("min" | "max"), [first, second]):
            yield from (each for each in (first, second) if not isinstance(each, ast.Starred))
        case ast.Call(ast.Name("min" | "max" | "any" | "all" as name), arguments, keywords):
            opposite = {"min": "max", "max": "min", "any": "all", "all": "any"}[name]
            yield ast.Call(ast.Name(opposite, ast.Load()), arguments, keywords)
        case ast.BinOp(left, ast.Add() | ast.Sub() | ast.BitOr() | ast.BitAnd()):
            yield left
        case ast.Constant(bool(value)):
            yield ast.Constant(not value)


@dataclass
class Change(ast.NodeTransformer):
    """One wrong version of a file."""

    path: Path
    module: ast.Module
    function: ast.FunctionDef | ast.AsyncFunctionDef
    old: ast.stmt | ast.expr
    new: ast.AST

    def __str__(self) -> str:
        place = f"{self.path}:{self.old.lineno} {self.function.name}"
        return f"{place}: {ast.unparse(self.old)}  →  {ast.unparse(self.new)}"

    def visit(self, node: ast.AST) -> ast.AST:
        if node is self.old:
            return ast.copy_location(copy.copy(self.new), node)
        return self.generic_visit(node)

    def apply(self, functions: Sequence[FunctionType]) -> None:
        """Give the file's loaded functions their changed code."""
        if "super()" in ast.unparse(self.old):  # a function must keep its free variable `__class__`
            self.function.body += ast.parse("__class__").body
        ast.fix_missing_locations(self.visit(self.function))
        codes = [compile(self.module, self.path.resolve(), "exec")]
        for code in codes:
            codes += [each for each in code.co_consts if isinstance(each, CodeType)]
        changed = {(code.co_qualname, code.co_firstlineno): code for code in codes}
        for function in functions:
            old = function.__code__
            if old.co_name == self.function.name:
                function.__code__ = changed[old.co_qualname, old.co_firstlineno]


def changes(path: Path) -> Iterator[Change]:
    module = ast.parse(path.read_text(encoding="utf-8"))
    for top in module.body:
        for function in top.body if isinstance(top, ast.ClassDef) else [top]:
            if isinstance(function, ast.FunctionDef | ast.AsyncFunctionDef):
                for statement in function.body:
                    for old, new in pairs(statement):
                        yield Change(path, module, function, old, new)


def pairs(node: ast.AST) -> Iterator[tuple[ast.stmt | ast.expr, ast.AST]]:
    """Each part of a node with each of its wrong versions, except messages and annotations."""
    if isinstance(node, ast.Assert | ast.JoinedStr | ast.arg):
        return
    if isinstance(node, ast.If | ast.IfExp):
        yield from ((node.test, ast.Constant(value)) for value in (False, True))
    if isinstance(node, ast.comprehension):
        yield from ((test, ast.Constant(True)) for test in node.ifs)
    if isinstance(node, ast.stmt | ast.expr):
        yield from ((node, new) for new in replacements(node))
    for child in ast.iter_child_nodes(node):
        if child not in (getattr(node, "annotation", None), getattr(node, "returns", None)):
            yield from pairs(child)


class Trial:
    """A pytest plug-in that runs the collected tests against each change."""

    def __init__(self, wanted: Sequence[Change], limit_seconds: float) -> None:
        self.changes = wanted
        self.limit_seconds = limit_seconds
        self.files = {str(change.path.resolve()) for change in wanted}
        self.lines: dict[pytest.Item, set[tuple[str, int]]] = {}
        self.seconds: dict[pytest.Item, float] = {}
        self.is_forked = False
        self.survivors: list[str] = []

    def pytest_runtestloop(self, session: pytest.Session) -> bool:
        if session.testsfailed or not session.items:
            pytest.exit("the tests cannot be collected, or none of them is quick")
        for test in session.items:
            self.measure(test)
        functions: dict[str, list[FunctionType]] = {file: [] for file in self.files}
        gc.unfreeze()  # the tests freeze the heap, which hides it from `get_objects`
        for each in gc.get_objects():
            if type(each) is FunctionType and each.__code__.co_filename in functions:
                functions[each.__code__.co_filename].append(each)
        gc.freeze()  # or each forked process would copy the whole heap
        for change in self.changes:
            tests = self.tests_for(change)
            if not tests or not self.notices(tests, change, functions[str(change.path.resolve())]):
                self.survivors.append(f"{change}{'' if tests else '  (not reached)'}")
        return True

    def measure(self, test: pytest.Item) -> None:
        """Note a test's lines and its time. It must pass twice, or it would notice any change."""
        lines = self.lines[test] = set()

        def trace(frame: FrameType, event: str, argument: object) -> Any:
            if frame.f_code.co_filename not in self.files:
                return None
            lines.add((frame.f_code.co_filename, frame.f_lineno))
            return trace

        for tracer in trace, None:
            began = time.process_time()
            sys.settrace(tracer)
            reports = runtestprotocol(test, log=False)
            sys.settrace(None)
            if any(report.failed for report in reports):
                pytest.exit(f"{test.nodeid} fails without a change")
            self.seconds[test] = time.process_time() - began

    def tests_for(self, change: Change) -> list[pytest.Item]:
        file, old = str(change.path.resolve()), change.old
        lines = {(file, line) for line in range(old.lineno, (old.end_lineno or old.lineno) + 1)}
        chosen, total = [], 0.0
        for test in sorted(self.seconds, key=self.seconds.__getitem__):
            if total < self.limit_seconds and lines & self.lines[test]:
                chosen.append(test)
                total += self.seconds[test]
        return chosen

    def notices(
        self, tests: Sequence[pytest.Item], change: Change, functions: Sequence[FunctionType]
    ) -> bool:
        """Whether one of the tests fails or hangs."""
        if pid := os.fork():
            code = os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])
            if code not in (0, NOTICED, -signal.SIGPROF, -signal.SIGALRM):
                print(f"could not try {change}", file=sys.stderr)
                return False
            return code != 0
        try:
            self.is_forked = True
            change.apply(functions)
            for test in tests:
                signal.setitimer(signal.ITIMER_PROF, 0.5 + 10 * self.seconds[test])
                signal.alarm(60)
                runtestprotocol(test, log=False)
            os._exit(0)
        except Exception:
            traceback.print_exc()
        finally:
            os._exit(1)

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtest_makereport(self, call: pytest.CallInfo[None]) -> None:
        if self.is_forked and call.excinfo and call.excinfo.type is not pytest.skip.Exception:
            os._exit(NOTICED)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__.partition("\n")[0])
    parser.add_argument("files", nargs="+", type=Path, help="the files to change")
    parser.add_argument("--tests", nargs="+", required=True, help="files or folders of tests")
    parser.add_argument("--functions", nargs="+", help="change only the functions with these names")
    parser.add_argument("--again", type=Path, help="try only the survivors in this earlier output")
    parser.add_argument("--seconds", type=float, default=inf, help="limit the tests of each change")
    options = parser.parse_args()
    wanted = [change for path in options.files for change in changes(path)]
    if options.functions:
        wanted = [change for change in wanted if change.function.name in options.functions]
    if options.again:
        earlier = re.sub(r":\d+ ", " ", options.again.read_text(encoding="utf-8"))  # lines move
        wanted = [change for change in wanted if re.sub(r":\d+ ", " ", str(change)) in earlier]
    if not wanted:
        parser.error("there is nothing to change")
    sys.path.insert(0, os.getcwd())  # this checkout, even if another one is installed
    trial = Trial(wanted, options.seconds)
    if code := pytest.main([*options.tests, "-qq", "-m", "not slow"], [trial]):
        return code
    print(*trial.survivors, f"{len(trial.survivors)} of {len(wanted)} changes survived", sep="\n")
    return bool(trial.survivors)


if __name__ == "__main__":
    sys.exit(main())
