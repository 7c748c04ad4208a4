"""A token runs only built-in stories and those that the user has named, and its work is bounded.

Every module here is harmless: it creates a marker file when it is imported.
"""

from __future__ import annotations

import sys
from collections.abc import Iterator
from functools import partial
from importlib import import_module, invalidate_caches
from pathlib import Path
from types import ModuleType

import pytest
from click.testing import CliRunner

from minikafka.cli.sim import sim
from minikafka.lab import search
from minikafka.viz.replay import MAX_ACTS, Take, failover, find, name_of, replay
from minikafka.viz.token_imports import load

SOURCE = """
open({marker!r}, "w").close()

def story(sim, ms=10):
    sim.cluster(brokers=1)
    sim.run(ms)
"""
REFUSAL = "story=FUNCTION or --story MODULE:FUNCTION"


@pytest.fixture(autouse=True)
def project(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    """The working directory is tmp_path/project. It is not on sys.path."""
    (tmp_path / "project").mkdir()
    monkeypatch.chdir(tmp_path / "project")
    monkeypatch.setattr(sys, "path", [each for each in sys.path if each])
    monkeypatch.setattr("minikafka.viz.token_imports._named", set())
    yield
    for name in [name for name in sys.modules if name.startswith(("shop", "other"))]:
        del sys.modules[name]


def write(file: str, text: str = SOURCE) -> Path:
    """Write a module. Returns the file that importing it creates."""
    path = Path(file).absolute()
    path.parent.mkdir(parents=True, exist_ok=True)
    marker = path.with_suffix(".imported")
    path.write_text(text.format(marker=str(marker)), encoding="utf-8")
    invalidate_caches()
    return marker


def refuse(name: str) -> None:
    with pytest.raises(ValueError, match=REFUSAL):
        replay(f"{name}.7.")


def refuse_everywhere(name: str) -> None:
    refuse(name)
    done = CliRunner().invoke(sim, ["--at", f"{name}.7."])
    assert done.exit_code == 2 and REFUSAL in done.output
    with pytest.raises(ValueError, match=REFUSAL):
        search(name)
    pytest.importorskip("anywidget", reason="needs the lab extra")
    from minikafka.viz import Theatre, TwoTheatres

    for opens in (
        partial(Theatre, name),
        partial(Theatre, f"{name}~ms=1.7.1000"),
        partial(TwoTheatres, name, {}, {}),
        partial(TwoTheatres, f"{name}~ms=1~ms=2.7."),
    ):
        with pytest.raises(ValueError, match=REFUSAL):
            opens()


@pytest.mark.parametrize(
    "files", [["shop.py"], ["shop/__init__.py", "shop/a.py"], ["shop/a/b.py"]], ids=str
)
def test_a_module_under_the_working_directory_is_not_imported(files: list[str]) -> None:
    markers = [write(file) for file in files]
    sys.path.append(str(Path.cwd()))
    refuse_everywhere(f"{files[-1][:-3].replace('/', '.')}:story")
    assert not any(marker.exists() for marker in markers)


@pytest.fixture
def notebook(monkeypatch: pytest.MonkeyPatch) -> ModuleType:
    module = ModuleType("__main__")
    monkeypatch.setitem(sys.modules, "__main__", module)
    return module


def test_a_function_that_is_already_there_is_not_called(notebook: ModuleType) -> None:
    write("shop.py")
    load("shop:story")
    exec("def reset(sim, ms=0): raise SystemExit('called')", vars(notebook))
    for name in ("shop:story", "reset", "__main__:reset"):
        refuse_everywhere(name)


def test_a_story_that_a_theatre_has_shown_opens_but_not_its_neighbour() -> None:
    pytest.importorskip("anywidget", reason="needs the lab extra")
    from minikafka.viz import Theatre

    write("shop.py", SOURCE + "\ndef reset(sim): raise SystemExit('called')")
    theatre = Theatre(load("shop:story"))
    assert (theatre.token, theatre.scope) == ("shop:story.7.", "module")
    assert Theatre(theatre.token).stories == theatre.stories
    assert replay("shop:story~ms=20.7.").now == replay(theatre.token).now + 10_000
    refuse_everywhere("shop:reset")


def test_a_token_runs_the_latest_definition_but_no_other_function(notebook: ModuleType) -> None:
    exec("def mine(sim): pass\ndef reset(sim): pass", vars(notebook))
    assert name_of(notebook.mine) == "mine"
    exec("def mine(sim): return 2", vars(notebook))
    assert find("mine") is find("__main__:mine") is notebook.mine
    exec("mine = reset", vars(notebook))
    refuse("mine")


def test_a_story_that_only_has_the_name_of_a_function_does_not_allow_it(
    notebook: ModuleType,
) -> None:
    exec("def reset(sim): pass\nearlier = reset\ndef reset(sim): pass", vars(notebook))
    assert name_of(notebook.earlier) == "reset"
    refuse("reset")


def test_minikafka_offers_only_its_stories() -> None:
    refuse("minikafka.viz.replay:scene_of")
    assert find("minikafka.viz.replay:failover") is failover


@pytest.mark.slow
def test_the_caller_may_name_any_story() -> None:
    marker = write("../elsewhere/other.py")
    sys.path.append(str(Path("../elsewhere").resolve()))
    token = "other:story~ms=20~ms=30.7."
    refused = CliRunner().invoke(sim, ["--at", token])
    assert refused.exit_code == 2 and REFUSAL in refused.output and not marker.exists()
    done = CliRunner().invoke(sim, ["--at", token, "--story", "other:story"])
    assert done.exit_code == 0 and "ms, other:story~ms=30" in done.output
    story, one = import_module("other").story, "other:story~ms=20.7."
    end = replay(one, story=story).now
    assert replay(one, partial(story, ms=30)).now == end + 10_000

    pytest.importorskip("anywidget", reason="needs the lab extra")
    from minikafka.viz import Theatre, TwoTheatres

    for widget, text in ((Theatre, one), (TwoTheatres, token)):
        with pytest.raises(ValueError, match=REFUSAL):
            widget(text)
        opened = widget(story=story, token=text)
        assert (opened.token, opened.stories[0]["end"]) == (text, end)
    assert Theatre(story=story).scope == "module"
    assert TwoTheatres(story=story, a={"ms": 20}, b={"ms": 30}).token == token
    with pytest.raises(ValueError, match="do not match the story"):
        TwoTheatres("failover~brokers=1000~.7.")


@pytest.mark.parametrize(
    ("token", "wrong"),
    [
        ("failover~~~.7.", "two groups of settings"),
        ("failover.7." + ".1a" * (MAX_ACTS + 1), "at most 64 acts"),
        ("failover.7." + ".1a" * 100_000, "at most 4,000 characters"),
        ("failover.7." + "9" * 400, "not a valid token"),
        ("failover.7..1d1-" + "9" * 400, "not an act"),
        ("failover~\x1b=1.7.", "not a valid token"),
        ("failover~a=" + "[" * 3_000 + ".7.", "do not match the story"),
    ],
    ids=lambda text: ascii(text[:24]),
)
def test_a_token_is_bounded(token: str, wrong: str) -> None:
    with pytest.raises(ValueError, match=wrong):
        find(Take.parse(token).story)


def test_acts_that_keep_the_cluster_from_starting_end_the_run(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr("minikafka.simulator.simulator.MAX_START_MS", 5_000)
    done = CliRunner().invoke(sim, ["--at", "failover.7..0i1.0i2"])
    assert done.exit_code == 2 and "the cluster has not started" in done.output
