"""A reader's solved exercises and predictions, stored in one small file.

    ~/.local/share/minikafka/progress.json        ($XDG_DATA_HOME if that is set)
    {"exercises": ["00.1"], "predictions": {"00.a": {"answer": "3", "actual": "4", "within": 0}}}

`MINIKAFKA_PROGRESS` names another file. If it is empty, nothing is stored, as in tests and builds.
Several notebooks share the file, so each change locks, reads and replaces it. If the file cannot be
read or written, the cell continues with a warning, and progress is kept in memory. A damaged file
is renamed, not overwritten.
"""

from __future__ import annotations

import json
import os
import warnings
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import asdict, dataclass, field
from functools import cache
from pathlib import Path
from typing import Any


@dataclass(slots=True)
class Done:
    """The content of the file."""

    exercises: list[str] = field(default_factory=list)
    predictions: dict[str, dict[str, Any]] = field(default_factory=dict)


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
        self._path = path
        self._remembered = Done()

    @contextmanager
    def locked(self) -> Iterator[None]:
        """Lock the file's folder against other notebooks, if the system supports that."""
        with ExitStack() as stack:
            if self._path is not None:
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
            return _parsed(self._path.read_text(encoding="utf-8"))
        except FileNotFoundError:
            return Done()
        except ValueError as error:
            return self._reset(self._path, error)
        except OSError as error:
            return self._use_memory(error)

    def write(self, now: Done) -> None:
        if self._path is None:
            self._remembered = now
            return
        aside = self._path.with_name(f"{self._path.name}.{os.getpid()}")
        try:
            self._path.parent.mkdir(parents=True, exist_ok=True)
            aside.write_text(json.dumps(asdict(now), indent=1, ensure_ascii=False) + "\n", "utf-8")
            aside.replace(self._path)
        except OSError as error:
            self._remembered = now
            self._use_memory(error)

    def _reset(self, path: Path, error: ValueError) -> Done:
        number = 1
        while (aside := path.with_name(f"{path.name}.damaged{number}")).exists():
            number += 1
        try:
            path.replace(aside)
        except OSError as rename_error:
            return self._use_memory(rename_error)
        _warn(f"{path} is damaged ({error}): it is now {aside.name}, and progress is reset")
        return Done()

    def _use_memory(self, error: OSError) -> Done:
        _warn(f"progress cannot be saved: {error}")
        self._path = None
        return self._remembered


_record = cache(_Record)


def _parsed(text: str) -> Done:
    """Raises ValueError for anything that `write` could not have produced."""
    try:
        found = json.loads(text)
    except RecursionError as error:
        raise ValueError("it is nested too deeply") from error
    if not isinstance(found, dict) or set(found) != {"exercises", "predictions"}:
        raise ValueError("it has unexpected fields")
    now = Done(**found)
    if not isinstance(now.exercises, list) or not all(isinstance(e, str) for e in now.exercises):
        raise ValueError("its exercises are not a list of names")
    if not isinstance(now.predictions, dict) or not all(map(_is_note, now.predictions.values())):
        raise ValueError("its predictions are not valid")
    return now


def _is_note(found: Any) -> bool:
    kinds = {"answer": str, "actual": str, "within": int | float}
    return isinstance(found, dict) and all(
        name in kinds and isinstance(value, kinds[name]) for name, value in found.items()
    )


def _warn(message: str) -> None:
    warnings.warn(message, stacklevel=2)
