"""A rule's source code as the output of a cell, with a link to its file.

    show_rule("high_watermark")                   the code, and the first line of its docstring
    show_rule("high_watermark", folded=True)      the same, as the folded answer to an exercise

The output is Markdown, which JupyterLab, code hosts and the website highlight in their own theme.
JupyterLab opens only files below its folder, so the link depends on where the notebook is:

    in the repository       ../minikafka/rules/partitions.py#L18
    in the reader's folder  minikafka-rules/partitions.py#line=18      a copy (notebook_copies.py)
    on the website          minikafka-rules/partitions.html#L18        a page (tools/pages/)

The files of `tiny/` and `engine/` that a notebook links to are in minikafka-source/.
"""

from __future__ import annotations

import inspect
import re
import sys
from dataclasses import dataclass
from difflib import get_close_matches
from pathlib import Path

from minikafka import rules
from minikafka.ruleset import NAMES, RuleSet

FILES = sorted(Path(rules.__file__).parent.glob("*.py"))
COPIES = "minikafka-rules"
"""The folder of the copies, beside the reader's chapters."""
NOTICE = "# A copy for reading, which `minikafka lab` overwrites. Pass rules= to change a rule.\n"
PASTABLE = "from __future__ import annotations\n\n"
"""With this, the answer to an exercise runs when it is pasted into a cell."""
SOURCES = "minikafka-source"
PACKAGE = Path(rules.__file__).parent.parent

_OTHER_LINK = re.compile(
    rf"(?:\.\./minikafka|{SOURCES})/((?:tiny|engine)/[\w/]+)\.py(?:#(?:L|line=)(\d+))?"
)
_LINK = re.compile(rf"(?:\.\./minikafka/rules|{COPIES})/(\w+)\.py#(?:L|line=)(\d+)")
_DETAILS = re.compile(r'("""[^\n]*?)(?:"""|\n.*?""")', re.DOTALL)
"""Matches a docstring. The group is its first line."""


@dataclass(frozen=True, slots=True)
class Source:
    """A rule, or a part of the tiny Kafka. `line` is where it begins in its `file`."""

    name: str
    code: str
    file: str
    line: int
    is_folded: bool
    folder: str = "rules"

    def __repr__(self) -> str:
        return f"# minikafka/{self.folder}/{self.file}, line {self.line}\n{self.code}"

    def _repr_markdown_(self) -> str:
        place = f"minikafka/{self.folder}/{self.file}"
        link = f"../{place}#L{self.line}"
        for target in (up + it for up in ("", "../") for it in (link_to_copies(link), link)):
            if Path(target.partition("#")[0]).is_file() or sys.platform == "emscripten":
                place = f"[{place}]({target})"
                break
        is_rule = self.folder == "rules"
        text = f"```python\n{self.code}```\n\nSource{' and examples' * is_rule}: {place}"
        if self.is_folded:
            summary = f"Answer: minikafka's own {'rule' if is_rule else 'function'}"
            return f"<details><summary>{summary}</summary>\n\n{text}\n</details>"
        return text


def show_rule(name: str, *, folded: bool = False) -> Source:
    """Show the source of a rule: a function in `minikafka.rules` that brokers or clients run.

        show_rule("high_watermark")

    Use it as the last line of a cell. Raises ValueError for an unknown name.
    """
    if name not in NAMES:
        (nearest,) = get_close_matches(str(name), NAMES, 1, cutoff=0)
        raise ValueError(f"there is no rule {name!r}; did you mean {nearest!r}?")
    function = getattr(RuleSet, name)
    lines, line = inspect.getsourcelines(function)
    code = _DETAILS.sub(r'\1"""', "".join(lines), count=1)
    return Source(
        name, PASTABLE * folded + code, Path(inspect.getfile(function)).name, line, folded
    )


def link_to_copies(text: str) -> str:
    """Point the links to source files at the copies. `#line=` counts from 0, past the NOTICE."""
    text = _OTHER_LINK.sub(lambda it: f"{SOURCES}/{it[1]}.py#line={it[2] or 1}", text)
    return _LINK.sub(rf"{COPIES}/\1.py#line=\2", text)


def link_to_pages(text: str) -> str:
    """Point the links to source files and notebooks at the website, whose chapters are flat."""
    text = _OTHER_LINK.sub(lambda it: f"{SOURCES}/{it[1]}.html#L{it[2] or 1}", text)
    text = _LINK.sub(rf"{COPIES}/\1.html#L\2", text)
    return re.sub(r"^(\.\./|from_scratch/)(?=minikafka-|[\w.]+\.ipynb)", "", text)


def linked_files(text: str) -> list[str]:
    """The files of `tiny/` and `engine/` that a text links to, such as "tiny/raft.py"."""
    return [f"{found[1]}.py" for found in _OTHER_LINK.finditer(text)]
