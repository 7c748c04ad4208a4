"""A token runs only built-in stories and the user's own, and its work is bounded.

Every module here is harmless: it creates a marker file when it is imported.
"""

from __future__ import annotations

import runpy
import sys
from collections.abc import Iterator
from functools import partial
from importlib import import_module, invalidate_caches
from pathlib import Path
from types import ModuleType

import pytest
from click.testing import CliRunner

from minikafka.cli.sim import sim
from minikafka.viz.replay import MAX_ACTS, Take, failover, find, replay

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


@pytest.mark.parametrize(
    "files", [["shop.py"], ["shop/__init__.py", "shop/a.py"], ["shop/a/b.py"]], ids=str
)
def test_a_module_under_the_working_directory_opens(files: list[str]) -> None:
    markers = [write(file) for file in files]
    assert replay(f"{files[-1][:-3].replace('/', '.')}:story~ms=20.7.").now >= 20_000
    assert all(marker.exists() for marker in markers)


@pytest.mark.parametrize(
    ("folder", "sign"),
    [
        ("../elsewhere", ""),
        ("../project-2", ""),
        ("lib/site-packages", ""),
        ("lib/dist-packages", ""),
        ("node_modules/tool", ""),
        ("eggs/tool.egg", "eggs/tool.egg/EGG-INFO/PKG-INFO"),
        ("env/src", "env/pyvenv.cfg"),
        ("env/src", "env/conda-meta/history"),
        ("python/Lib", "python/Lib/os.py"),
        ("vendor", "vendor/other-1.dist-info/RECORD"),
        (".", "other-1.dist-info/RECORD"),
    ],
)
def test_other_modules_are_not_even_imported(folder: str, sign: str) -> None:
    marker = write(f"{folder}/other.py")
    if sign:
        write(sign, "other.py,,\n")
    sys.path.append(str(Path(folder).absolute()))
    refuse("other:story")
    refuse("other.inner:story")
    refuse(f"{folder.replace('/', '.')}.other:story")
    assert not marker.exists()
    import_module("other")
    refuse("other:story")


def test_a_link_counts_as_its_target() -> None:
    markers = [write("../elsewhere/other.py"), write("shop/a.py")]
    Path("other.py").symlink_to("../elsewhere/other.py")
    Path("others").symlink_to("../elsewhere")
    Path("shop/__init__.py").symlink_to("../../elsewhere/other.py")
    for name in ("other:story", "others.other:story", "shop.a:story"):
        refuse(name)
    assert not any(marker.exists() for marker in markers)


@pytest.mark.parametrize("home", [".", "users/me"])
def test_folders_below_the_home_do_not_count(home: str, monkeypatch: pytest.MonkeyPatch) -> None:
    for variable in ("HOME", "USERPROFILE"):
        monkeypatch.setenv(variable, str(Path(home).absolute()))
    marker = write("others/downloaded.py")
    write("shop.py")
    refuse("others.downloaded:story")
    assert not marker.exists() and find("shop:story")


def test_folders_below_the_root_do_not_count(monkeypatch: pytest.MonkeyPatch) -> None:
    marker = write("other.py")
    sys.path.append(str(Path.cwd()))
    monkeypatch.chdir(Path.cwd().anchor)
    refuse("other:story")
    assert not marker.exists()


def test_an_imported_name_is_not_the_users_own(monkeypatch: pytest.MonkeyPatch) -> None:
    write("../site-packages/other.py")
    write("shop.py", "from other import story\n")
    sys.path.append(str(Path("../site-packages").resolve()))
    notebook = ModuleType("__main__")
    monkeypatch.setitem(sys.modules, "__main__", notebook)
    exec("from other import story\ndef mine(sim): pass", vars(notebook))
    for name in ("shop:story", "story", "__main__:story"):
        refuse(name)
    assert find("mine") is find("__main__:mine") is notebook.mine
    notebook.story = runpy.run_module("other", run_name="__main__")["story"]  # type: ignore[attr-defined]
    refuse("story")  # the program itself is installed


def test_minikafka_offers_only_its_stories(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(Path(__file__).parents[2])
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
    assert Theatre(story=story).scope == "nowhere"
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
