"""A pytest plug-in for seeded searches, the tests that can always go on with new seeds.

    @pytest.mark.search("seed", range(300))       def test_it(seed): …
    @pytest.mark.search("seeds", [range(50)])     def test_it(seeds): for seed in seeds: …

Normally the mark is `parametrize`, so CI and the release suite play the seeds that it lists.

    pytest FILE --seeds 7000:7010    each search has a single case, which plays these seeds
    pytest --hunt 30                 `make hunt`: only the searches, with new seeds, for 30 minutes

A hunt takes the searches in random order, and divides the remaining time between them by their
`weight`. Each search finishes the seed that it has begun, so a short hunt does not reach them all.
"""

import inspect
import math
import random
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

SEED_COUNT = 1_000_000
"""A hunt begins each search at a multiple of this number, so far beyond the listed seeds."""
PATIENCE_S = 900
"""A search that goes on for this long after the end of a hunt has hung."""
HUNT_END = pytest.StashKey[float]()


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--seeds", type=seed_range, help="FIRST:END, the seeds that searches play")
    parser.addoption("--hunt", type=minutes, help="play new seeds for this many minutes")


def seed_range(text: str) -> range:
    first, end = text.split(":")
    seeds = range(int(first), int(end))
    if not seeds:
        raise ValueError("the range is empty")
    return seeds


def minutes(text: str) -> float:
    if not 0 < float(text) < math.inf:
        raise ValueError("it must be more than 0")
    return float(text)


def replaces_seeds(config: pytest.Config) -> bool:
    return bool(config.getoption("seeds") or config.getoption("hunt"))


def pytest_generate_tests(metafunc: pytest.Metafunc) -> None:
    if mark := metafunc.definition.get_closest_marker("search"):
        name, listed = mark.args
        if replaces_seeds(metafunc.config):
            listed = [pytest.param(None, id="search", marks=pytest.mark.release)]
        metafunc.parametrize(name, listed)


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    hunt_s = 60 * (config.getoption("hunt") or 0)
    searches = [item for item in items if item.get_closest_marker("search")]
    if hunt_s:
        items[:] = random.sample(searches, len(searches))
        config.stash[HUNT_END] = time.monotonic() + hunt_s
    if replaces_seeds(config):  # one case now plays all the seeds
        for search in searches:
            search.add_marker(pytest.mark.timeout(hunt_s + PATIENCE_S if hunt_s else 0))


def pytest_runtest_protocol(item: pytest.Item) -> bool | None:
    """Leave out the searches that a hunt has no time for."""
    return time.monotonic() > item.config.stash.get(HUNT_END, math.inf) or None


def weight_of(search: pytest.Item) -> int:
    weight: int = next(search.iter_markers("search")).kwargs.get("weight", 1)
    return weight


def new_seeds(search: pytest.Item) -> Iterator[int]:
    """Seeds from a random start, until the search has used its share of the hunt."""
    remaining = search.session.items[search.session.items.index(search) :]
    share = weight_of(search) / sum(map(weight_of, remaining))
    now = time.monotonic()
    deadline = now + share * (search.config.stash[HUNT_END] - now)
    first = random.randrange(1, 2_000) * SEED_COUNT
    for seed in range(first, first + SEED_COUNT):
        yield seed
        if time.monotonic() > deadline:
            return


@pytest.hookimpl(tryfirst=True)
def pytest_pyfunc_call(pyfuncitem: pytest.Function) -> bool | None:
    """Play a search's new or chosen seeds. A failure says how to repeat it."""
    test = pyfuncitem
    mark = test.get_closest_marker("search")
    if mark is None or not replaces_seeds(test.config):
        return None
    arguments = {name: test.funcargs[name] for name in inspect.signature(test.obj).parameters}
    takes_all = mark.args[0] == "seeds"
    played: list[int] = []

    def seeds() -> Iterator[int]:
        for seed in test.config.getoption("seeds") or new_seeds(test):
            played.append(seed)
            yield seed

    try:
        if takes_all:
            test.obj(**arguments | {"seeds": seeds()})
        else:
            for seed in seeds():
                play_one(test, arguments | {"seed": seed})
    except BaseException as error:  # what `pytest.fail` raises is no Exception
        if played:
            first = played[0] if takes_all else played[-1]
            error.add_note(f"To repeat: pytest '{test.nodeid}' --seeds {first}:{played[-1] + 1}")
            error.add_note("Once it is mended, add the seed to the test's `search` mark.")
        raise
    return True


def play_one(test: pytest.Function, arguments: dict[str, object]) -> None:
    """Each seed gets an empty `tmp_path`."""
    with tempfile.TemporaryDirectory() as folder:
        if "tmp_path" in arguments:
            arguments["tmp_path"] = Path(folder)
        test.obj(**arguments)
