"""Changes to the reader's copies of the chapters are always preserved."""

from __future__ import annotations

import json
from contextlib import closing
from pathlib import Path
from typing import Any

import nbformat
import pytest
from click.testing import CliRunner
from nbformat.sign import NotebookNotary

from minikafka.cli import lab as cli
from minikafka.lab.course import notebook_copies
from minikafka.lab.course.notebook_copies import copy_chapters


def write(path: Path, *code: str, output: str = "") -> None:
    outputs = [nbformat.v4.new_output("stream", text=output)]
    cells = [nbformat.v4.new_code_cell(each, outputs=outputs) for each in code]
    nbformat.write(nbformat.v4.new_notebook(cells=cells), path)


def code(path: Path) -> list[str]:
    return ["".join(cell["source"]) for cell in json.loads(path.read_text())["cells"]]


def trusted(folder: Path) -> set[str]:
    notary = NotebookNotary()
    with closing(notary.store):
        notebooks = {path.stem: nbformat.read(path, 4) for path in folder.glob("*.ipynb")}
        return {name for name, notebook in notebooks.items() if notary.check_signature(notebook)}


@pytest.fixture(autouse=True)
def private_signatures(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    for name in ("JUPYTER_DATA_DIR", "JUPYTER_CONFIG_DIR"):
        monkeypatch.setenv(name, str(tmp_path / name))


@pytest.fixture
def course(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Two chapters as shipped with the package."""
    folder = tmp_path / "originals"
    folder.mkdir()
    write(folder / "a.ipynb", "1")
    write(folder / "b.ipynb", "2")
    monkeypatch.setattr(notebook_copies, "originals", lambda: folder)
    return folder


@pytest.mark.slow
def test_missing_chapters_are_copied_and_changed_ones_stay(course: Path, tmp_path: Path) -> None:
    mine = tmp_path / "new" / "mine"
    assert copy_chapters(mine) == []
    write(mine / "a.ipynb", "my own")
    (mine / "b.ipynb").unlink()
    assert copy_chapters(mine) == []
    assert (code(mine / "a.ipynb"), code(mine / "b.ipynb")) == (["my own"], ["2"])


def test_a_newer_version_replaces_only_what_was_not_changed(course: Path, tmp_path: Path) -> None:
    """Running a chapter does not count as changing it."""
    mine = tmp_path / "mine"
    copy_chapters(mine)
    write(mine / "a.ipynb", "my own")
    write(mine / "b.ipynb", "2", output="run")
    write(course / "a.ipynb", "newer 1")
    write(course / "b.ipynb", "newer 2")
    for _ in range(2):  # said each time, until the reader decides
        (said,) = copy_chapters(mine)
        assert said.startswith("a.ipynb has a newer version")
    assert (code(mine / "a.ipynb"), code(mine / "b.ipynb")) == (["my own"], ["newer 2"])


def test_a_reset_keeps_what_was_changed_beside_the_fresh_copy(course: Path, tmp_path: Path) -> None:
    mine = tmp_path / "mine"
    copy_chapters(mine)
    write(mine / "b.ipynb", "2", output="run")
    for own in ("first", "second"):
        write(mine / "a.ipynb", own)
        (said,) = copy_chapters(mine, reset=True)
    assert said == "a.ipynb was reset. Your version is now a-mine-2.ipynb."
    found = {path.name: code(path) for path in mine.glob("*.ipynb")}
    assert found == {
        "a.ipynb": ["1"],
        "a-mine.ipynb": ["first"],
        "a-mine-2.ipynb": ["second"],
        "b.ipynb": ["2"],
    }
    assert "run" not in (mine / "b.ipynb").read_text()


@pytest.mark.parametrize("damaged", ["{", "[]", '{"cells": 3}', '{"cells": [{}]}', "\xff"])
def test_a_damaged_chapter_counts_as_changed(course: Path, tmp_path: Path, damaged: str) -> None:
    mine = tmp_path / "mine"
    copy_chapters(mine)
    (mine / "a.ipynb").write_bytes(damaged.encode("latin-1"))
    copy_chapters(mine)
    assert (mine / "a.ipynb").read_bytes() == damaged.encode("latin-1")
    copy_chapters(mine, reset=True)
    assert code(mine / "a.ipynb") == ["1"]
    assert (mine / "a-mine.ipynb").read_bytes() == damaged.encode("latin-1")


@pytest.mark.parametrize("damaged", ["", "[]", '{"a.ipynb": 3}', "\xff"])
def test_without_the_checksums_nothing_is_lost(course: Path, tmp_path: Path, damaged: str) -> None:
    mine = tmp_path / "mine"
    copy_chapters(mine)
    write(mine / "a.ipynb", "my own")
    (mine / notebook_copies.CHECKSUMS).write_bytes(damaged.encode("latin-1"))
    copy_chapters(mine)
    assert code(mine / "a.ipynb") == ["my own"]


@pytest.mark.slow
def test_only_fresh_copies_are_signed(course: Path, tmp_path: Path) -> None:
    mine = tmp_path / "mine"
    copy_chapters(mine)
    assert trusted(mine) == {"a", "b"}
    write(mine / "a.ipynb", "edited")
    write(mine / "b.ipynb", "2", output="the original cells with another output")
    write(mine / "downloaded.ipynb", "3")
    copy_chapters(mine)
    assert trusted(mine) == set()
    copy_chapters(mine, reset=True)
    assert trusted(mine) == {"a", "b"}


def test_chapters_are_copied_even_if_signing_fails(course: Path, tmp_path: Path) -> None:
    (tmp_path / "JUPYTER_DATA_DIR/notebook_secret").mkdir(parents=True)
    (message,) = copy_chapters(tmp_path / "mine")
    assert message.startswith("Signing failed") and "notebook_secret" in message
    assert code(tmp_path / "mine/b.ipynb") == ["2"]


def test_an_opening_gets_a_recording_and_does_not_count_as_edited(
    course: Path, tmp_path: Path
) -> None:
    v4, tagged = nbformat.v4, {"metadata": {"tags": ["opening"]}}
    source = "from minikafka.viz import Pipelines\nPipelines(title='</script>')"
    cells = [
        v4.new_markdown_cell("# Title\n\n![An animation](a.svg)", **tagged),
        v4.new_code_cell(source, outputs=[v4.new_output("display_data")], **tagged),
    ]
    nbformat.write(v4.new_notebook(cells=cells), course / "a.ipynb")
    mine = tmp_path / "mine"
    assert copy_chapters(mine) == copy_chapters(mine, reset=True) == []
    title, widget = nbformat.read(mine / "a.ipynb", 4).cells
    assert title.source == "# Title"
    assert widget.outputs[0].data["text/html"].count("</script>") == 1


def test_the_folder_of_the_originals_is_left_alone(course: Path) -> None:
    before = sorted(course.iterdir())
    assert copy_chapters(course, reset=True) == [] and sorted(course.iterdir()) == before


# --- the command ---------------------------------------------------------------------
@pytest.fixture
def opened(monkeypatch: pytest.MonkeyPatch) -> list[Any]:
    """The arguments with which JupyterLab would have been started."""
    calls: list[Any] = []
    monkeypatch.setattr(cli, "find_missing", list)
    monkeypatch.setattr(cli, "_open", lambda *arguments: calls.append(arguments))
    return calls


def test_the_course_opens_in_the_readers_home(
    course: Path, opened: list[Any], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("HOME", str(tmp_path))
    done = CliRunner().invoke(cli.lab, ["--no-browser"])
    folder = tmp_path / "minikafka-course"
    assert done.output == f"The chapters are in {folder}.\n"
    assert opened == [(folder, ("--no-browser",))]


def test_a_folder_that_cannot_be_made_is_named(
    course: Path, opened: list[Any], tmp_path: Path
) -> None:
    (tmp_path / "file").write_text("")
    done = CliRunner().invoke(cli.lab, ["--notebooks", str(tmp_path / "file" / "mine")])
    assert done.exit_code == 1 and not opened
    assert str(tmp_path / "file") in done.output and "--notebooks" in done.output


def test_copy_only_starts_nothing_and_needs_no_jupyterlab(
    course: Path, opened: list[Any], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(cli, "find_missing", lambda: ["jupyterlab", "plotly"])
    done = CliRunner().invoke(cli.lab, ["--copy-only", "--notebooks", str(tmp_path / "mine")])
    assert done.exit_code == 0 and not opened
    assert "the lab extra is missing (plotly)" in done.output
    assert trusted(tmp_path / "mine") == {"a", "b"}


def test_an_upgrade_replaces_copies_without_any_work_in_them(course: Path, tmp_path: Path) -> None:
    mine = tmp_path / "mine"
    copy_chapters(mine)
    write(mine / "a.ipynb", "1\n", "", " ")
    (mine / "b.ipynb").write_bytes(b"")
    write(course / "a.ipynb", "new")
    assert copy_chapters(mine) == []
    assert (code(mine / "a.ipynb"), code(mine / "b.ipynb")) == (["new"], ["2"])


def test_a_copy_that_was_cut_short_is_reported(course: Path, tmp_path: Path) -> None:
    mine = tmp_path / "mine"
    copy_chapters(mine)
    (mine / "a.ipynb").write_bytes((mine / "a.ipynb").read_bytes()[:50])
    (message,) = copy_chapters(mine)
    assert "a.ipynb is damaged" in message and "--reset" in message
