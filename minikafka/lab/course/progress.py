"""A reader's solved exercises, predictions and functions, stored in one small file.

    ~/.local/share/minikafka/progress.json        ($XDG_DATA_HOME if that is set)
    {"exercises": ["00.1"], "predictions": {"00.a": {"answer": "3", "actual": "4", "within": 0}},
     "functions": {"Log.append": "def append(self, batch): …"}}

`MINIKAFKA_PROGRESS` names another file. If it is empty, as in tests and builds, or if it names a
device, nothing is stored. A symbolic link is followed.

Several notebooks share the file, so each change locks, reads and replaces it. If the file cannot be
read or written, the cell continues with a warning, and progress is kept in memory. The file may
be edited by hand: unknown keys are kept. A file that is damaged, or in an unknown encoding, is
renamed, and its readable parts are carried over.
"""

from __future__ import annotations

import json
import os
import re
import sys
import warnings
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass, field
from functools import cache
from math import inf
from pathlib import Path
from typing import Any


@dataclass(slots=True)
class Done:
    """The content of the file."""

    exercises: list[str] = field(default_factory=list)
    predictions: dict[str, dict[str, Any]] = field(default_factory=dict)
    others: dict[str, Any] = field(default_factory=dict)  # keys that this version does not know
    functions: dict[str, str] = field(default_factory=dict)
    """The code that the reader has written for the tiny Kafka (build_kafka/)."""
    checked: dict[str, Any] = field(default_factory=dict)
    """For each function, a checksum of the stories that it has passed."""


def done() -> Done:
    """The reader's progress in all notebooks."""
    return _record(_path()).read()


def accept(exercise: str) -> None:
    """Record that an exercise was solved."""
    record = _record(_path())
    with record.locked():
        now = record.read()
        if exercise not in now.exercises:
            now.exercises = sorted([*now.exercises, exercise])
            record.write(now)


def keep(name: str, code: str, checked: int | None = None) -> None:
    """Store a function of the reader's Kafka, and the checksum of the stories that it passes."""
    record = _record(_path())
    with record.locked():
        now = record.read()
        if (now.functions.get(name), now.checked.get(name)) != (code, checked):
            now.functions[name], now.checked[name] = code, checked
            record.write(now)


def note(prediction: str, **what: str | float) -> None:
    """Record the `answer` to a prediction, or its outcome (`actual`, `within`)."""
    record = _record(_path())
    with record.locked():
        now = record.read()
        known = now.predictions.get(prediction, {})
        if known | what != known:
            now.predictions[prediction] = known | what
            record.write(now)


def _path() -> Path | None:
    named = os.environ.get("MINIKAFKA_PROGRESS")
    if named is not None:
        return Path(os.path.expanduser(named)) if named else None
    data = os.environ.get("XDG_DATA_HOME") or os.path.expanduser("~/.local/share")
    if data.startswith("~"):  # a user in a container may have no home directory
        return None
    return Path(data) / "minikafka" / "progress.json"


class _Record:
    """The progress file. Falls back to memory if there is no usable file."""

    def __init__(self, path: Path | None) -> None:
        is_device = path and os.path.exists(path) and not (path.is_file() or path.is_dir())
        self._path = Path(os.path.realpath(path)) if path and not is_device else None
        self._remembered = Done()

    @contextmanager
    def locked(self) -> Iterator[None]:
        """Lock the file's folder against other notebooks, if the system supports that."""
        with ExitStack() as stack:
            if sys.platform != "win32" and self._path is not None:
                with suppress(OSError, ImportError):  # not every platform has fcntl
                    import fcntl

                    self._path.parent.mkdir(parents=True, exist_ok=True)
                    folder = os.open(self._path.parent, os.O_RDONLY)
                    stack.callback(os.close, folder)
                    fcntl.flock(folder, fcntl.LOCK_EX)
            yield

    def read(self) -> Done:
        if self._path is None:
            return self._remembered
        try:
            data = self._path.read_bytes()
        except FileNotFoundError:
            return Done()
        except OSError as error:
            return self._use_memory(error)
        text, is_whole = _decoded(data)
        try:
            found = _parsed(json.loads(text.strip() or "{}"))
        except (ValueError, RecursionError) as error:
            return self._repair(self._path, _salvaged(text), error)
        if not is_whole:
            return self._repair(self._path, found, "it is not UTF-8, so some letters are missing")
        return found

    def write(self, now: Done) -> None:
        if self._path is None:
            self._remembered = now
            return
        aside = self._path.with_name(f"{self._path.name}.{os.getpid()}")
        content = {"exercises": now.exercises, "predictions": now.predictions, **now.others}
        content |= {"functions": now.functions, "checked": now.checked} if now.functions else {}
        text = json.dumps(content, indent=1, ensure_ascii=False) + "\n"
        try:
            self._path.parent.mkdir(parents=True, exist_ok=True)
            aside.write_text(text, "utf-8", errors="backslashreplace")  # half of an emoji
            aside.replace(self._path)
        except OSError as error:
            self._remembered = now
            self._use_memory(error)

    def _repair(self, path: Path, salvaged: Done, error: Exception | str) -> Done:
        self._remembered = salvaged
        number = 1
        while (aside := path.with_name(f"{path.name}.damaged{number}")).exists():
            number += 1
        try:
            path.replace(aside)
        except OSError as rename_error:
            return self._use_memory(rename_error)
        _warn(f"{path} is damaged ({error}): it is now {aside.name}; readable parts were copied")
        self.write(salvaged)
        return salvaged

    def _use_memory(self, error: OSError) -> Done:
        _warn(f"progress cannot be saved: {error}")
        self._path = None
        return self._remembered


_record = cache(_Record)


def _decoded(data: bytes) -> tuple[str, bool]:
    """A file's text, and whether every letter could be read.

    Editors on Windows may add a byte-order mark, or save as UTF-16 or, in Korea, as CP949. Text in
    other encodings can be valid CP949 too, but its letters are then seldom nearly all Hangul.
    """
    encoding = json.detect_encoding(data)
    with suppress(UnicodeError):
        return data.decode(encoding), True
    with suppress(UnicodeError):
        text = data.decode("cp949")
        letters = "".join(each for each in text if each.isalpha() and not each.isascii())
        common = letters.encode("iso2022_kr", errors="ignore")  # it lacks CP949's rare syllables
        if common and len(re.findall("[가-힣ㄱ-ㅣ]", letters)) > 0.8 * len(letters):
            return text, True
    return data.decode(encoding, errors="replace"), False


def _parsed(found: Any) -> Done:
    """The valid parts of a file's JSON. Raises ValueError if it is not a progress file."""
    if not isinstance(found, dict):
        raise ValueError("it is not a JSON object")
    exercises, predictions = found.pop("exercises", []), found.pop("predictions", {})
    if not isinstance(exercises, list) or not isinstance(predictions, dict):
        raise ValueError("its exercises are not a list, or its predictions are not an object")
    notes = {name: _valid(each) for name, each in predictions.items() if isinstance(each, dict)}
    functions = found.pop("functions", {})
    if not isinstance(functions, dict) or not all(type(it) is str for it in functions.values()):
        raise ValueError("its functions are not an object of strings")
    checked = found.pop("checked", None)
    ticks = [each for each in exercises if isinstance(each, str)]
    return Done(ticks, notes, found, functions, checked if isinstance(checked, dict) else {})


def _valid(note: dict[str, Any]) -> dict[str, Any]:
    """A prediction without the values that a widget could not show."""
    texts = {name: str(note[name]) for name in ("answer", "actual") if name in note}
    within = note.get("within", 0)
    is_valid = isinstance(within, int | float) and 0 <= within < inf
    return note | texts | ({} if is_valid else {"within": 0})


def _salvaged(text: str) -> Done:
    """The exercises, predictions and functions that can still be recognised in invalid JSON."""
    listed = "".join(re.findall(r'"exercises"\s*:([^]{]*)', text))
    now = Done(re.findall(r'"(B?\d+\.\d+)"', listed))
    for name, note in re.findall(r'"([^"]+)"\s*:\s*(\{\s*"(?:answer|actual)"[^{}]*\})', text):
        with suppress(ValueError):
            now.predictions[name] = _valid(json.loads(note))
    for name, code in re.findall(r'"(\w+\.\w+)"\s*:\s*("(?:async )?def (?:[^"\\]|\\.)*")', text):
        with suppress(ValueError):
            now.functions[name] = json.loads(code)
    return now


def _warn(message: str) -> None:
    warnings.warn(message, stacklevel=2)
