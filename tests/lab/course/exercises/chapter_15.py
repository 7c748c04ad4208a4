"""Reads chapter 15's code, so that tests run what the reader sees."""

import ast
from pathlib import Path

NOTEBOOKS = Path(__file__).parents[4] / "notebooks"
SCRIPT = NOTEBOOKS / "src/15_a_service_that_survives.py"
SERVICE = NOTEBOOKS / "order_service/order_service.py"


def definitions(path):
    """The source of each function and variable. A later one replaces an earlier one."""
    text = path.read_text(encoding="utf-8")
    found = {}
    for node in ast.parse(text).body:
        if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef):
            found[node.name] = ast.get_source_segment(text, node)
        elif isinstance(node, ast.Assign):
            found[ast.unparse(node.targets[0])] = ast.get_source_segment(text, node)
    return found
