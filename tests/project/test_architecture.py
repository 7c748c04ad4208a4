"""The documentation matches the code, and FIDELITY.md matches the output of `make fidelity`."""

from __future__ import annotations

import ast
import re
import subprocess
import sys
import textwrap
from pathlib import Path

import pytest

from minikafka.ruleset import NAMES

pytestmark = pytest.mark.slow

ROOT = Path(__file__).parents[2]
PAGE = ROOT / "docs" / "design.md"


def test_the_fidelity_map_is_fresh() -> None:
    done = subprocess.run([sys.executable, "tools/fidelity.py", "--check"], cwd=ROOT)
    assert done.returncode == 0, "run make fidelity"


def test_the_architecture_quotes_tiny_word_for_word() -> None:
    text = (ROOT / "ARCHITECTURE.md").read_text(encoding="utf-8")
    [quoted] = re.findall(r"```py\n(.*?)```", text, re.DOTALL)
    source = (ROOT / "minikafka" / "tiny" / "broker.py").read_text(encoding="utf-8")
    assert any(textwrap.indent(quoted, " " * depth) in source for depth in (4, 8))


def test_the_tours_visit_every_rule_and_name_only_code_that_exists() -> None:
    tours = (ROOT / "ARCHITECTURE.md").read_text(encoding="utf-8")
    assert [name for name in NAMES if f"**`{name}`**" not in tours] == []
    text = tours + PAGE.read_text(encoding="utf-8")
    paths = re.findall(r"`(\w+/[\w/]*(?:\.py)?)`", text)
    assert [
        p for p in paths if not ((ROOT / "minikafka" / p).exists() or (ROOT / p).exists())
    ] == []
    members = {
        f"{node.name}.{getattr(member, 'name', '')}"
        for path in (ROOT / "minikafka").rglob("*.py")
        for node in ast.parse(path.read_text(encoding="utf-8")).body
        if isinstance(node, ast.ClassDef)
        for member in node.body
    }
    assert sorted({*re.findall(r"`([A-Z][a-z]\w+\.\w+)`", tours)} - members) == []
