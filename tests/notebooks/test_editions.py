"""A translation has the code of its English script, and cannot fall behind it unnoticed."""

from __future__ import annotations

import importlib
import json
import re
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

pytest.importorskip("jupytext", reason="needs jupytext to read the scripts")

from pages.frame import WORDS

ROOT = Path(__file__).parent.parent.parent
TRANSLATIONS = sorted(ROOT.glob("notebooks/src/*.toml"))


@pytest.fixture
def editions() -> Any:
    return importlib.import_module("editions")


@pytest.mark.parametrize("path", TRANSLATIONS, ids=lambda path: path.stem)
def test_a_stored_translation_is_current(editions: Any, path: Path) -> None:
    (edition,) = [each for each in editions.editions(path.parent) if each.name == path.stem]
    stored = json.loads((ROOT / f"notebooks/{path.stem}.ipynb").read_text(encoding="utf-8"))
    texts = ["".join(cell["source"]) for cell in stored["cells"]]
    assert texts == [cell.source for cell in edition.read().cells], "run `make notebooks`"
    solutions = re.compile(r"```python.*?```", re.DOTALL).findall
    for text, english in zip(texts, editions.Edition(edition.script).read().cells, strict=True):
        assert solutions(text) == solutions(english.source)
    assert WORDS[edition.language].keys() == WORDS["en"].keys()


def test_a_change_of_the_english_text_stops_the_build(editions: Any, tmp_path: Path) -> None:
    script, key = tmp_path / "a.py", editions.checksum("A log")
    translation = f'[cells]\n{key} = "로그"\n[phrases]\ntea = "차"\n'
    (tmp_path / "a.ko.toml").write_text(translation, encoding="utf-8")
    script.write_text('# %% [markdown]\n# A\n# log\n\n# %%\nprint("tea")\n')
    _, korean = editions.editions(tmp_path)
    assert [cell.source for cell in korean.read().cells] == ["로그", 'print("차")']
    script.write_text('# %% [markdown]\n# Two logs\n\n# %%\nprint("milk")\n')
    with pytest.raises(editions.TranslationError, match=rf"(?s)'Two logs'.*{key}.*'tea'"):
        korean.read()


@pytest.mark.parametrize("changed", ["title", "question"])
def test_a_changed_chapter_stops_the_build_of_the_contents(editions, monkeypatch, changed):
    first, *others = editions.IN_READING_ORDER
    monkeypatch.setattr(editions, "IN_READING_ORDER", [replace(first, **{changed: "New"}), *others])
    with pytest.raises(editions.TranslationError, match=r"chapter \w+ has no translation: .*New"):
        editions.Edition(ROOT / "notebooks/src/index.py", "ko").read()


@pytest.mark.parametrize("changed", ["question", "choices", "why"])
def test_a_changed_card_stops_the_build(editions, monkeypatch, changed):
    original = editions.question_of
    monkeypatch.setattr(editions, "question_of", lambda name: original(name) | {changed: "New"})
    with pytest.raises(editions.TranslationError, match=r"card 00\.audit needs a translation"):
        editions.Edition(ROOT / "notebooks/src/00_the_whole_game.py", "ko").read()


def test_a_longer_title_and_a_card_in_english_stop_the_build(editions, tmp_path):
    (tmp_path / "a.ko.toml").write_text('[phrases]\n"A log" = "로그"\n', encoding="utf-8")
    (tmp_path / "a.py").write_text('# %%\nask("00.audit", Offsets(title="A log grows"))\n')
    with pytest.raises(editions.TranslationError, match=r"(?s)'A log grows'.*adds language="):
        editions.Edition(tmp_path / "a.py", "ko").read()


def test_the_korean_notes_quote_the_same_labels(editions):
    """Only the English notes are played in a browser. The status line is translated."""
    script = ROOT / "notebooks/src/workshop.py"
    english, korean = (
        " ".join(
            word
            for cell in editions.Edition(script, language).read().cells
            if cell.source.startswith('<details class="notes">')
            for word in cell.source.split()
        )
        for language in ("en", "ko")
    )
    quoted = re.compile('"(.*?)"').findall
    assert quoted(korean) == quoted(english.replace('"Ready"', '"준비됐습니다"'))
