"""A reader's solved exercises, predictions and functions, stored in one small file.

    ~/.local/share/minikafka/progress.json        ($XDG_DATA_HOME if that is set)
    {"format": 2, "exercises": ["00.1"],
     "predictions": {"00.a": {"answer": "3", "actual": "4", "within": 0, "choices": []}},
     "functions": {"Log.append": "def append(self, batch): …"}}

`MINIKAFKA_PROGRESS` names another file. If it is empty, as in tests and builds, or if it names a
device, nothing is stored. A symbolic link is followed.

Several notebooks share the file, so each change locks, reads and replaces it. If the file cannot be
read or written, the cell continues with a warning, and progress is kept in memory. The file may
be edited by hand: unknown keys are kept. A file that cannot be decoded raises an error, and is left
as it is.

A file in an earlier format is migrated, and the readable parts of a damaged file are carried over.
In both cases, the original is first copied to a name such as `progress.json.old1` or
`progress.json.damaged1`. Each file is replaced in one step, so an interruption loses nothing.
"""

from __future__ import annotations

import json
import os
import re
import sys
import warnings
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from copy import deepcopy
from dataclasses import dataclass, field
from functools import cache
from itertools import count
from math import inf
from pathlib import Path
from typing import Any

from minikafka.support.text import decode, read_text

FORMAT = 2
"""A file without the key "format" has format 1."""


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
    unfit: dict[str, str] = field(default_factory=dict)
    """The functions that a migration could not adapt. They stay stored, but do not run."""
    format: int = FORMAT


def done() -> Done:
    """The reader's progress in all notebooks."""
    record = _record(_path())
    with record.locked():  # reading may migrate or repair the file
        return record.read()


def accept(exercise: str) -> None:
    """Record that an exercise was solved."""
    with _changing() as now:
        if exercise not in now.exercises:
            now.exercises = sorted([*now.exercises, exercise])


def keep(name: str, code: str, checked: int | None = None) -> None:
    """Store a function of the reader's Kafka, and the checksum of the stories that it passes."""
    with _changing() as now:
        now.functions[name], now.checked[name] = code, checked


def note(prediction: str, **what: str | float | list[str]) -> None:
    """Record the `answer` to a prediction, or its outcome (`actual`, `within`, `choices`)."""
    with _changing() as now:
        now.predictions[prediction] = now.predictions.get(prediction, {}) | what


@contextmanager
def _changing() -> Iterator[Done]:
    """Lock and read the progress, and write it back if the block has changed it."""
    record = _record(_path())
    with record.locked():
        now = record.read()
        before = deepcopy(now)
        yield now
        if now != before:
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
            text = _text_of(self._path)
        except FileNotFoundError:
            return Done()
        except OSError as error:
            return self._use_memory(error)
        try:
            found = _parsed(json.loads(text.strip() or "{}"))
        except (ValueError, RecursionError) as error:
            found = _salvaged(text)
            if copy := self._migrate(self._path, found, "damaged"):
                kept = f"the original is now {copy.name}, and its readable parts were kept"
                _warn(f"{self._path} is damaged ({error}): {kept}")
        else:
            if found.format < FORMAT:
                self._migrate(self._path, found, "old")
        return found

    def write(self, now: Done) -> None:
        self._remembered = now
        if self._path is not None:
            try:
                replace_file(self._path, _encoded(now))
            except OSError as error:
                self._use_memory(error)

    def _migrate(self, path: Path, found: Done, label: str) -> Path | None:
        """Bring `found` to today's format, copy the file, and replace it. Returns the copy."""
        _adapt_functions(found)
        found.format, self._remembered = FORMAT, found
        names = (path.with_name(f"{path.name}.{label}{number}") for number in count(1))
        copy = next(name for name in names if not name.exists())
        try:
            replace_file(copy, path.read_bytes())
            replace_file(path, _encoded(found))
        except OSError as error:
            self._use_memory(error)
            return None
        return copy

    def _use_memory(self, error: OSError) -> Done:
        _warn(f"progress cannot be saved: {error}")
        self._path = None
        return self._remembered


_record = cache(_Record)


def _text_of(path: Path) -> str:
    """The file's text, even if a crash has cut it inside a character or left NULs at its end.

    Raises ValueError if the file is whole, but has been saved in another encoding.
    """
    try:
        return read_text(path)
    except ValueError as error:
        data = path.read_bytes()
        with suppress(ValueError):
            # Only the end may be undecodable. With the dots, the text is never valid JSON.
            return decode(data.rstrip(b"\0").rstrip(bytes(range(0x80, 0x100)))) + "…"
        raise error


def replace_file(path: Path, data: bytes) -> None:
    """Write a file in one step: after a crash, it has either its old content or all of `data`."""
    path.parent.mkdir(parents=True, exist_ok=True)
    temporary = path.with_name(f"{path.name}.{os.getpid()}")
    try:
        with temporary.open("wb") as file:
            file.write(data)
            file.flush()
            os.fsync(file.fileno())
        temporary.replace(path)
    finally:
        temporary.unlink(missing_ok=True)


def _adapt_functions(found: Done) -> None:
    """Adapt the functions of format 1, and move those that no longer fit to `unfit`."""
    if not found.functions:
        return
    from minikafka.lab.course.build_kafka.migration import migrated  # it loads the tiny Kafka

    for name, code in list(found.functions.items()):
        if adapted := migrated(name, code):
            found.functions[name] = adapted
        else:
            found.unfit[name] = found.functions.pop(name)


def _encoded(now: Done) -> bytes:
    content = {"format": now.format, "exercises": now.exercises, "predictions": now.predictions}
    content |= now.others
    content |= {"unfit": now.unfit} if now.unfit else {}  # `_salvaged` prefers what comes later
    content |= {"functions": now.functions, "checked": now.checked} if now.functions else {}
    text = json.dumps(content, indent=1, ensure_ascii=False) + "\n"
    return text.encode(errors="backslashreplace")  # half of an emoji


def _parsed(found: Any) -> Done:
    """The valid parts of a file's JSON. Raises ValueError if it is not a progress file."""
    if not isinstance(found, dict):
        raise ValueError("it is not a JSON object")
    exercises, predictions = found.pop("exercises", []), found.pop("predictions", {})
    if not isinstance(exercises, list) or not isinstance(predictions, dict):
        raise ValueError("its exercises are not a list, or its predictions are not an object")
    notes = {name: _valid(each) for name, each in predictions.items() if isinstance(each, dict)}
    functions, unfit = found.pop("functions", {}), found.pop("unfit", {})
    for each in functions, unfit:
        if not isinstance(each, dict) or not all(type(code) is str for code in each.values()):
            raise ValueError("its functions are not an object of strings")
    checked, number = found.pop("checked", None), found.pop("format", 1)
    if not isinstance(number, int):
        raise ValueError("its format is not a number")
    ticks = [each for each in exercises if isinstance(each, str)]
    checked = checked if isinstance(checked, dict) else {}
    return Done(ticks, notes, found, functions, checked, unfit, number)


def _valid(note: dict[str, Any]) -> dict[str, Any]:
    """A prediction without the values that a widget could not show."""
    texts = {name: str(note[name]) for name in ("answer", "actual") if name in note}
    within = note.get("within", 0)
    is_valid = isinstance(within, int | float) and 0 <= within < inf
    if not isinstance(note.get("choices", []), list):
        del note["choices"]
    return note | texts | ({} if is_valid else {"within": 0})


def _salvaged(text: str) -> Done:
    """The exercises, predictions and functions that can still be recognised in invalid JSON."""
    listed = "".join(re.findall(r'"exercises"\s*:([^]{]*)', text))
    now = Done(re.findall(r'"([^"\s,]+\.\w+)"', listed))
    for name, note in re.findall(r'"([^"]+)"\s*:\s*(\{\s*"(?:answer|actual)"[^{}]*\})', text):
        with suppress(ValueError):
            now.predictions[name] = _valid(json.loads(note))
    for name, code in re.findall(r'"(\w+\.\w+)"\s*:\s*("(?:async )?def (?:[^"\\]|\\.)*")', text):
        with suppress(ValueError):
            now.functions[name] = json.loads(code)
    return now


def _warn(message: str) -> None:
    warnings.warn(message, stacklevel=2)
