"""A pytest plug-in for seeded searches, the tests that can always go on with new seeds.

    @pytest.mark.search("seed", range(300))       def test_it(seed): …
    @pytest.mark.search("seeds", [range(50)])     def test_it(seeds): for seed in seeds: …

Without `--seeds`, the mark is `parametrize`. With `--seeds 7000:7010`, the test has a single case,
which plays these seeds. `make soak` leaves the end open, and gives each search a deadline.
"""

from __future__ import annotations

import inspect
import math
import tempfile
import time
from collections.abc import Iterable, Iterator
from itertools import islice
from pathlib import Path

import pytest

DEADLINE = pytest.StashKey[float]()
"""The time after which a search begins no further seed."""
REPLAY = pytest.StashKey[range]()
"""The seeds of an earlier failure. The search plays all of them, and no others."""


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--seeds", type=seed_range, help="FIRST:END, the seeds that searches play")


def seed_range(text: str) -> range:
    first, end = text.split(":")
    seeds = range(int(first), int(end))
    if not seeds:
        raise ValueError("the range is empty")
    return seeds


def pytest_generate_tests(metafunc: pytest.Metafunc) -> None:
    if mark := metafunc.definition.get_closest_marker("search"):
        name, listed = mark.args
        if metafunc.config.getoption("seeds") is None:
            metafunc.parametrize(name, listed)
        else:
            metafunc.parametrize(name, [pytest.param(None, id="search", marks=pytest.mark.soak)])


@pytest.hookimpl(tryfirst=True)
def pytest_pyfunc_call(pyfuncitem: pytest.Function) -> bool | None:
    """Play a search's seeds. Its report says which it played, and which replay a failure."""
    test, chosen = pyfuncitem, pyfuncitem.config.getoption("seeds")
    mark = test.get_closest_marker("search")
    if mark is None or chosen is None:
        return None
    arguments = {name: test.funcargs[name] for name in inspect.signature(test.obj).parameters}
    takes_all = mark.args[0] == "seeds"
    if REPLAY in test.stash:
        chosen, test.stash[DEADLINE] = test.stash[REPLAY], math.inf
    last = chosen.start

    def seeds() -> Iterator[int]:
        nonlocal last
        for last in chosen:
            yield last
            if time.time() > test.stash.get(DEADLINE, math.inf):
                return

    try:
        if takes_all:
            test.obj(**arguments | {"seeds": seeds()})
        else:
            for seed in seeds():
                play_one(test, arguments | {"seed": seed})
    finally:
        test.user_properties.append(("seeds", f"{chosen.start}:{last + 1}"))
        test.user_properties.append(("replay", f"{chosen.start if takes_all else last}:{last + 1}"))
    return True


def play_one(test: pytest.Function, arguments: dict[str, object]) -> None:
    """Each seed gets an empty `tmp_path`."""
    with tempfile.TemporaryDirectory() as folder:
        if "tmp_path" in arguments:
            arguments["tmp_path"] = Path(folder)
        test.obj(**arguments)


def batches(seeds: Iterable[int], size: int) -> Iterator[list[int]]:
    """For a search that has to know its seeds before it begins, such as `lab.search`."""
    rest = iter(seeds)
    while batch := list(islice(rest, size)):
        yield batch
