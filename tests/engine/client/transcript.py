"""Transcript files: commands, each followed by its expected output.

    # One line or more about what the story shows.

    send records=3
    ----
      0 ms  t-0 opens

    wait ms=5
    ----
      5 ms  t-0 closes: linger, 3 records, 385 bytes

A test runs the commands and compares the whole file, so a failure is a readable diff.
`MINIKAFKA_REWRITE=1 pytest tests/engine/producer` writes the actual output to the files instead;
review it with `git diff`.
"""

from __future__ import annotations

import os
from collections.abc import Callable
from pathlib import Path

SCENARIOS = Path(__file__).parents[2] / "scenarios"
REWRITE = os.environ.get("MINIKAFKA_REWRITE") == "1"
RULE = "----"

Run = Callable[[str, dict[str, str]], list[str]]
"""Does one command (its name, its arguments) and says what came of it, line by line."""


def check(path: Path, run: Run) -> None:
    """Run a scenario and check that its output matches its file."""
    told = path.read_text(encoding="utf-8")
    heard = "\n\n".join(_hear(part, run) for part in told.strip().split("\n\n")) + "\n"
    if REWRITE:
        path.write_text(heard, encoding="utf-8")
    else:
        assert heard == told


def _hear(part: str, run: Run) -> str:
    if part.startswith("#"):
        return part
    command = part.partition("\n")[0]
    name, *given = command.split()
    lines = run(name, dict(pair.split("=", 1) for pair in given))
    return "\n".join([command, RULE, *lines])
