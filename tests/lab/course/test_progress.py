"""The reader's progress file: its location, and what happens if it is damaged or read-only."""

from __future__ import annotations

import json
import os
import subprocess
import sys
import warnings
from pathlib import Path

import pytest

from minikafka.lab import check
from minikafka.lab.course import progress


@pytest.fixture
def file(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    path = tmp_path / "deep" / "progress.json"
    monkeypatch.setenv("MINIKAFKA_PROGRESS", str(path))
    return path


def test_it_lies_where_the_data_of_a_user_lie(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.delenv("MINIKAFKA_PROGRESS")
    monkeypatch.setenv("XDG_DATA_HOME", str(tmp_path / "xdg"))
    progress.accept("00.1")
    assert (tmp_path / "xdg/minikafka/progress.json").exists()
    monkeypatch.delenv("XDG_DATA_HOME")
    monkeypatch.setenv("HOME", str(tmp_path))
    progress.accept("00.2")
    kept = json.loads((tmp_path / ".local/share/minikafka/progress.json").read_text())
    assert kept == {"format": 2, "exercises": ["00.2"], "predictions": {}}


def test_named_nothing_it_is_nowhere(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("MINIKAFKA_PROGRESS", "")
    monkeypatch.setenv("HOME", str(tmp_path))
    progress.note("00.x", answer="remembered until the kernel ends")
    assert progress.done().predictions["00.x"] == {"answer": "remembered until the kernel ends"}
    assert list(tmp_path.iterdir()) == []


def test_a_home_may_be_short_or_missing(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setenv("MINIKAFKA_PROGRESS", "~/mine.json")
    progress.accept("00.1")
    assert (tmp_path / "mine.json").exists()
    monkeypatch.delenv("MINIKAFKA_PROGRESS")
    monkeypatch.delenv("XDG_DATA_HOME", raising=False)
    monkeypatch.setattr(os.path, "expanduser", lambda path: path)  # as for a user with no entry
    monkeypatch.chdir(tmp_path)
    progress.accept("00.2")
    assert "00.2" in progress.done().exercises
    assert [path.name for path in tmp_path.iterdir()] == ["mine.json"]


def test_what_another_notebook_wrote_is_not_lost(file: Path) -> None:
    progress.accept("00.1")
    other = {"format": 2, "exercises": ["00.1", "03.2"], "predictions": {"03.a": {"answer": "12"}}}
    file.write_text(json.dumps(other))
    progress.note("00.a", answer="4")
    assert progress.done().exercises == ["00.1", "03.2"]
    assert set(progress.done().predictions) == {"00.a", "03.a"}
    assert [path.name for path in file.parent.iterdir()] == ["progress.json"]


@pytest.mark.slow
def test_notebooks_that_write_at_the_same_time_lose_nothing(file: Path) -> None:
    program = (
        "import sys; from minikafka.lab.course import progress\n"
        "for i in range(60): progress.note(f'{sys.argv[1]}.{i}', answer='x')"
    )
    kernels = [subprocess.Popen([sys.executable, "-c", program, name]) for name in ("00", "01")]
    assert [kernel.wait() for kernel in kernels] == [0, 0]
    assert len(progress.done().predictions) == 120


def test_nothing_new_writes_nothing(file: Path) -> None:
    progress.accept("00.1")
    before = file.stat().st_mtime_ns, file.stat().st_ino
    progress.accept("00.1")
    assert (file.stat().st_mtime_ns, file.stat().st_ino) == before


@pytest.mark.parametrize("damage", ["{", "[]", "null", '{"exercises": 1}', '{"format": "new"}'])
def test_a_damaged_file_is_told_and_kept_aside(file: Path, damage: str) -> None:
    file.parent.mkdir()
    for number in (1, 2):
        file.write_bytes(damage.encode())
        with pytest.warns(
            UserWarning, match=f"is damaged .* the original is now .*damaged{number}"
        ):
            progress.accept("00.1")
        assert progress.done().exercises == ["00.1"]
    aside = file.with_name("progress.json.damaged1")
    assert aside.read_bytes() == damage.encode()


@pytest.mark.parametrize("end", [', "note": "김'.encode()[:-1], b"}\n" + bytes(99), bytes(99)])
def test_a_file_that_a_crash_has_cut_or_padded_is_repaired(file, end):
    file.parent.mkdir()
    file.write_bytes(data := b'{"exercises": ["00.1"]' + end)
    with pytest.warns(UserWarning, match="is damaged"):
        assert progress.done().exercises == ["00.1"]
    assert file.with_name("progress.json.damaged1").read_bytes() == data


def test_where_nothing_can_be_written_it_is_told_once_and_remembered(file: Path) -> None:
    file.parent.write_text("a file where a folder should be")
    with pytest.warns(UserWarning, match="progress cannot be saved") as told:
        progress.accept("00.1")
        progress.accept("00.2")
    assert len(told) == 1
    assert progress.done().exercises == ["00.1", "00.2"]


def test_a_folder_in_its_place_stops_nothing(file: Path) -> None:
    file.mkdir(parents=True)
    with pytest.warns(UserWarning, match="progress cannot be saved"):
        assert progress.done().exercises == []
    with warnings.catch_warnings():
        warnings.simplefilter("error")
        progress.accept("00.1")
    assert progress.done().exercises == ["00.1"]


def test_the_tests_leave_a_users_own_file_alone() -> None:
    assert os.environ["MINIKAFKA_PROGRESS"] == ""


SAVED = (
    '{"exercises": ["00.1"], "predictions": {"00.a": {"answer": "4", "mine": 1}}, "name": "민수"}'
)


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
def test_a_file_that_an_editor_saved_is_read_and_unknown_keys_stay(
    file: Path, encoding: str
) -> None:
    file.parent.mkdir()
    file.write_text(SAVED, encoding=encoding)
    progress.accept("00.2")
    changed = {"format": 2, "exercises": ["00.1", "00.2"]}
    assert json.loads(file.read_bytes()) == json.loads(SAVED) | changed


@pytest.mark.parametrize(
    "rest",
    ["", ', "predictions": {"a": "4"}', ', "predictions": {"a": {"answer": 4, "within": null}}'],
)
def test_one_odd_entry_does_not_cost_the_others(file: Path, rest: str) -> None:
    file.parent.mkdir()
    file.write_text(f'{{"exercises": ["00.1", 7]{rest}}}')
    assert progress.done().exercises == ["00.1"]
    assert progress.done().predictions in ({}, {"a": {"answer": "4", "within": 0}})


@pytest.mark.parametrize("text", [SAVED[:-9], SAVED.replace('"00.1"', '"00.1",')])
def test_progress_survives_a_syntax_error(file: Path, text: str) -> None:
    file.parent.mkdir()
    file.write_text(text, encoding="utf-8")
    with pytest.warns(UserWarning, match="is damaged"):
        progress.accept("00.2")
    assert progress.done().exercises == ["00.1", "00.2"]
    assert progress.done().predictions["00.a"]["answer"] == "4"


def test_half_of_an_emoji_is_saved(file: Path) -> None:
    progress.note("00.a", answer="\ud83d")
    assert progress.done().predictions == {"00.a": {"answer": "\ud83d"}}


def test_a_link_is_followed(file: Path, tmp_path: Path) -> None:
    file.parent.mkdir()
    file.symlink_to(tmp_path / "synced.json")
    progress.accept("00.1")
    assert file.is_symlink() and "00.1" in (tmp_path / "synced.json").read_text()


def test_a_special_file_is_not_replaced(file: Path) -> None:
    file.parent.mkdir()
    os.mkfifo(file)  # stands for the null device, which a failing test would destroy
    progress.accept("00.1")
    assert file.is_fifo() and progress.done().exercises == ["00.1"]


@pytest.mark.parametrize(("words", "encoding"), [("네 개", "cp949"), ("café", "cp1252")])
def test_a_file_that_cannot_be_decoded_is_named_and_left_as_it_is(file, words, encoding) -> None:
    file.parent.mkdir()
    text = f'{{"exercises": ["00.1"], "note": "{words}"}}'
    file.write_text(text, encoding=encoding)
    for exercise, answer in ("00.1", (10, 4, 6)), ("Log.append", print):
        with pytest.raises(ValueError, match=r"progress\.json.*UTF-8"):
            check(exercise, answer)
    assert [path.read_text(encoding) for path in file.parent.iterdir()] == [text]
    file.write_text(text, encoding="utf-8")
    assert progress.done().others == {"note": words}
