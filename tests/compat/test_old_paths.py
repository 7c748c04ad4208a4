"""A module or a name that has moved is still found under its old path."""

import pickle
import subprocess
import sys
from importlib import import_module
from pkgutil import resolve_name

import pytest

from minikafka.compat.import_hook import new_name
from minikafka.compat.old_paths import OLD_PATHS

from .git_history import ROOT, unpack
from .releases import LATEST_RELEASE


def exists(module):
    path = ROOT.joinpath(*module.split("."))
    return path.with_suffix(".py").exists() or (path / "__init__.py").exists()


@pytest.mark.parametrize("old", OLD_PATHS)
def test_an_old_path_leads_to_todays_object_and_hides_no_file(old):
    assert resolve_name(f"minikafka.{old}") is resolve_name(f"minikafka.{OLD_PATHS[old]}")
    assert exists(f"minikafka.{OLD_PATHS[old]}".partition(":")[0])
    assert not exists(f"minikafka.{old}".partition(":")[0])


REMOVED = {
    "minikafka.simulator.programs.sleep_warning",
    "minikafka.simulator.separate_clusters",
    "minikafka.viz.views.offsets.copies",
}
"""The internal modules of the latest release that no longer exist under any name."""


@pytest.mark.slow
def test_each_module_of_the_latest_release_is_found(tmp_path):
    files = unpack(LATEST_RELEASE, tmp_path, "minikafka").rglob("*.py")
    names = [".".join(path.relative_to(tmp_path).with_suffix("").parts) for path in files]
    lost = {name for name in names if not exists(new_name(name))}
    assert lost <= REMOVED, "add a line to minikafka/compat/old_paths.py"


@pytest.mark.parametrize(
    "program",
    [
        "from minikafka.lab.scratch import way; way.follow_record",
        "from minikafka.lab.course.scratch.way import follow_record",
        "from minikafka.lab.course import billing; billing.run",
        "import minikafka.viz.page; minikafka.viz.page.page",
        "import minikafka as mk; mk.Simulator; mk.simulator.history.History",
    ],
)
@pytest.mark.slow
def test_each_form_of_import_works_in_a_new_process(program):
    subprocess.run([sys.executable, "-c", program], check=True)


@pytest.mark.parametrize(
    ("old", "name", "new"),
    [
        ("lab", "museum", "lab.experiments"),
        ("lab.chaos", "Chaos", "lab.chaos.chaos"),
        ("lab.chaos", "invent", "lab.chaos.schedules"),
        ("lab.course", "CHAPTERS", "lab.course.chapters"),
        ("lab.searching", "Finding", "lab.experiments.search.search"),
        ("lab.scratch.stories.failover", "shop", "lab.course.build_kafka.stories.failover"),
        ("viz.replay", "ACTS", "simulator.replay.fault_phrases"),
        ("viz.replay", "begin", "simulator.replay.stories"),
    ],
)
def test_a_pickle_finds_a_name_that_has_moved(old, name, new):
    found = pickle.loads(f"cminikafka.{old}\n{name}\n.".encode())
    assert found is getattr(import_module(f"minikafka.{new}"), name)


def test_a_program_that_has_moved_runs_under_its_old_path(tmp_path):
    command = [sys.executable, "-m", "minikafka.viz.trade", str(tmp_path / "missing.json")]
    done = subprocess.run(command, capture_output=True, text=True, timeout=60)
    assert "trade_chart.py" in done.stderr
    assert "missing.json" in done.stderr
