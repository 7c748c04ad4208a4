"""Code lines per folder, without comments, docstrings and blank lines.

    python tools/size.py [FOLDER …]      (default: minikafka tests)

Only code is counted, so that nobody cuts an explanation to save a line. A line counts if it has a
token other than a comment or a docstring. The package's folders are also added up as a few parts,
and its JavaScript and CSS are counted separately.
"""

from __future__ import annotations

import ast
import io
import re
import sys
import tokenize
from collections import Counter
from pathlib import Path

PARTS = {
    "the rules": ["rules"],
    "the tiny Kafka, with its launcher": ["tiny"],
    "the engine": ["engine"],
    "what both brokers share": ["wire", "record", "support", ""],
    "Streams and Connect": ["connect", "streams"],
}
"""The other folders are the simulator, the pictures, the course and the tools."""

_NO_CODE = {
    tokenize.COMMENT,
    tokenize.NL,
    tokenize.NEWLINE,
    tokenize.INDENT,
    tokenize.DEDENT,
    tokenize.ENCODING,
    tokenize.ENDMARKER,
}


def docstring_lines(tree: ast.Module) -> set[int]:
    """The line numbers of all bare string statements."""
    lines: set[int] = set()
    for node in ast.walk(tree):
        if (
            isinstance(node, ast.Expr)
            and isinstance(node.value, ast.Constant)
            and isinstance(node.value.value, str)
        ):
            lines.update(range(node.lineno, (node.end_lineno or node.lineno) + 1))
    return lines


def code_line_count(source: str) -> int:
    """The number of lines in a Python file that contain code."""
    lines: set[int] = set()
    for token in tokenize.generate_tokens(io.StringIO(source).readline):
        if token.type not in _NO_CODE:
            lines.update(range(token.start[0], token.end[0] + 1))
    return len(lines - docstring_lines(ast.parse(source)))


def sizes(root: Path) -> Counter[str]:
    """Code lines of the Python files below `root`, totalled per direct child.

    The engine's folders count as direct children.
    """
    counts: Counter[str] = Counter()
    for path in sorted(root.rglob("*.py")):
        folders = path.relative_to(root).parent.parts
        folder = root.joinpath(*folders[: 2 if "engine" in folders else 1])
        counts[f"{folder}/"] += code_line_count(path.read_text(encoding="utf-8"))
    return counts


def parts(package: Path, counts: Counter[str]) -> Counter[str]:
    """The package's folders, added up by `PARTS`."""
    part_of = {folder: part for part, folders in PARTS.items() for folder in folders}
    totals = Counter(dict.fromkeys(PARTS, 0))
    for folder, count in counts.items():
        top = Path(folder).relative_to(package).parts[:1]
        totals[part_of.get("".join(top), "the rest")] += count
    return totals


def web_line_count(source: str) -> int:
    """The number of lines in a JavaScript or CSS file that are neither blank nor a comment."""
    lines = re.sub(r"^\s*/\*.*?\*/", "", source, flags=re.DOTALL | re.MULTILINE).splitlines()
    return sum(bool(line.strip()) and not line.lstrip().startswith("//") for line in lines)


def print_parts(package: Path, counts: Counter[str]) -> None:
    for part, count in parts(package, counts).items():
        print(f"{count:7,}  {part}")
    paths = [*package.rglob("*.js"), *package.rglob("*.css")]
    count = sum(web_line_count(path.read_text(encoding="utf-8")) for path in paths)
    print(f"{count:7,}  JavaScript and CSS, in addition to the Python\n")


def main(roots: list[str]) -> None:
    """Print one table per root folder."""
    for root in roots:
        counts = sizes(Path(root))
        for folder, count in sorted(counts.items(), key=lambda item: -item[1]):
            print(f"{count:7,}  {folder}")
        print(f"{sum(counts.values()):7,}  total\n")
        if Path(root).name == "minikafka":
            print_parts(Path(root), counts)


if __name__ == "__main__":
    main(sys.argv[1:] or ["minikafka", "tests"])
