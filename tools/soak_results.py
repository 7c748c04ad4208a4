"""The results of `make soak`: how they are stored, and how they are printed."""

from __future__ import annotations

import json
import os
import shlex
import sys
from collections import Counter, defaultdict
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

LEFT_OUT = "left out"


class Result(NamedTuple):
    """One test's run. `outcome` is passed, failed, skipped, or left out for lack of time."""

    test: str
    outcome: str
    seconds: float
    seeds: str = ""
    """The range that a search played, such as 7000:7120."""
    replay: str = ""
    """The range that repeats a search's failure."""

    @property
    def command(self) -> str:
        words = [os.path.relpath(sys.executable), "-m", "pytest", self.test]
        return shlex.join([*words, f"--seeds={self.replay}"] if self.replay else words)


def lines_of(path: Path) -> list[str]:
    return path.read_text(encoding="utf-8").splitlines() if path.exists() else []


def stored_results(folder: Path) -> dict[str, Result]:
    """The latest result of each test. Another lane may be in the middle of its last line."""
    lines = [line for path in sorted(folder.glob("*.results")) for line in lines_of(path)]
    results = [Result(*json.loads(line)) for line in lines if line.endswith('"]')]
    return {each.test: each for each in results}


def part_of(test: str) -> str:
    return test.partition("::")[0]


def output_of(folder: Path, test: str) -> Path:
    """The file with what the test's part has printed, and with its failures and skips."""
    return folder / (part_of(test).replace("/", "-") + ".txt")


def minutes(seconds: float) -> str:
    return f"{round(seconds) // 60}:{round(seconds) % 60:02} min"


def table(tests: Sequence[str], results: dict[str, Result]) -> list[str]:
    """A row for each part, and one for all of them."""
    parts = defaultdict(list)
    for test in sorted(tests):
        parts[part_of(test)].append(test)
    rows = [row(name, each, results) for name, each in [*parts.items(), ("all", tests)]]
    return [f"{'part':<56}{'tests':>6}{'time':>12}  result", *rows]


def row(name: str, tests: Sequence[str], results: dict[str, Result]) -> str:
    found = [results.get(test, Result(test, "not run", 0)) for test in tests]
    counts = Counter(each.outcome for each in found)
    words = ", ".join(f"{count} {outcome}" for outcome, count in sorted(counts.items()))
    return f"{name:<56}{len(tests):>6}{minutes(sum(each.seconds for each in found)):>12}  {words}"


def seed_ranges(results: Sequence[Result]) -> list[str]:
    played = [each for each in results if each.seeds and each.outcome != "skipped"]
    return [f"seeds {each.seeds}  {each.test}" for each in played]


def failures(results: Sequence[Result]) -> list[str]:
    return [
        f"Repeat a failure with: {each.command}" for each in results if each.outcome == "failed"
    ]
