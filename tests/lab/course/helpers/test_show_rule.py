"""`show_rule` shows the code that runs, and its link leads to that code."""

import ast
import inspect
import re
from pathlib import Path

import pytest

from minikafka.lab import show_rule
from minikafka.lab.course import notebook_copies
from minikafka.ruleset import NAMES, RuleSet

NOTEBOOKS = Path(__file__).parents[4] / "notebooks"


def linked_line(text):
    """The line that the first link to a rule leads to, from the working directory."""
    path, style, number = re.search(r"\]\((\S+\.py)#(L|line=)(\d+)\)", text).groups()
    return Path(path).read_text(encoding="utf-8").splitlines()[int(number) - (style == "L")]


@pytest.mark.parametrize("name", NAMES)
def test_a_rule_is_shown_with_all_its_code_and_one_line_of_prose(name, monkeypatch):
    monkeypatch.chdir(NOTEBOOKS)
    rule, function = show_rule(name), getattr(RuleSet, name)
    shown, real = (ast.parse(text).body[0] for text in (rule.code, inspect.getsource(function)))
    assert [*map(ast.dump, shown.body[1:])] == [*map(ast.dump, real.body[1:])]
    assert ast.get_docstring(shown) == function.__doc__.partition("\n\n")[0]
    assert linked_line(rule._repr_markdown_()).startswith(f"def {name}(")


@pytest.mark.slow
def test_the_link_stays_inside_the_readers_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    assert "](" not in show_rule("rolls")._repr_markdown_()
    monkeypatch.setattr(notebook_copies, "_sign", lambda text: None)
    monkeypatch.setattr(notebook_copies, "add_recording", lambda cells: None)
    notebook_copies.copy_chapters(tmp_path)
    assert linked_line(show_rule("rolls", folded=True)._repr_markdown_()) == "def rolls("
    for chapter in tmp_path.glob("*.ipynb"):
        assert "../minikafka/rules" not in chapter.read_text(encoding="utf-8")


def test_an_unknown_rule_gets_the_nearest_name():
    with pytest.raises(ValueError, match="did you mean 'high_watermark'"):
        show_rule("watermark")
