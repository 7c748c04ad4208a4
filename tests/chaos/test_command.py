"""The `make chaos` command."""

from __future__ import annotations

import re
import subprocess
import sys
from multiprocessing.pool import ThreadPool
from pathlib import Path
from types import SimpleNamespace

import pytest
from click.testing import CliRunner

from tests.chaos.chaos import Chaos
from tests.chaos.chaos_command import chaos
from tests.chaos.schedules import STEPS, invent_swarm


def test_one_seed_prints_its_faults(tmp_path: Path) -> None:
    faults = tmp_path / "faults"
    faults.write_text("   500 kill broker-1 for 100\n")
    done = CliRunner().invoke(chaos, ["--seeds", "3", "--faults", str(faults)])
    assert (done.exit_code, done.output) == (0, "   500 kill broker-1 for 100\n")


def test_a_failure_is_shrunk(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    """Runs with a checker that treats kills as failures."""

    def outcome(self: Chaos) -> str | None:
        return "it was killed" if any(each.what == "kill" for each in self.faults) else None

    monkeypatch.setattr(Chaos, "outcome", outcome)
    faults = tmp_path / "faults"
    faults.write_text("1 pause broker-2 for 5\n2 kill broker-1 for 100\n3 create new-1\n")
    done = CliRunner().invoke(chaos, ["--seeds", "3", "--faults", str(faults), "--shrink"])
    assert done.exit_code == 1
    assert done.output == "     2 kill broker-1 for 100\nError: it was killed\n"


@pytest.mark.parametrize("seeds", ["x", "5:5", "1:2:3", ""])
def test_wrong_seeds_are_refused(seeds: str) -> None:
    done = CliRunner().invoke(chaos, ["--seeds", seeds])
    assert done.exit_code == 2
    assert "Invalid value for '--seeds'" in done.output


@pytest.mark.slow
def test_the_default_swarm_uses_every_feature(monkeypatch):
    runs = []
    monkeypatch.setattr(Chaos, "outcome", lambda self: runs.append((self.setup, self.faults)))
    in_this_process = SimpleNamespace(Pool=lambda *_, **__: ThreadPool(1))
    monkeypatch.setattr("multiprocessing.get_context", lambda _: in_this_process)
    done = CliRunner().invoke(chaos, ["--swarm", "--json"])
    assert (done.exit_code, done.output) == (0, '{"seeds": 100, "failed": 0}\n')
    assert {fault.what for _, faults in runs for fault in faults} == STEPS.keys()
    settings = {name for seed in range(0, 10_000, 20) for name in invent_swarm(seed)[0]}
    assert {name for setup, _ in runs for name in setup} >= settings | {"clerks", "security"}
    assert any({"idle.ms", "cluster.offsets.retention.minutes"} <= {*setup} for setup, _ in runs)
    monkeypatch.setattr("tests.chaos.schedules.SHORTAGE_SHARE", 0)
    assert any(faults != invent_swarm(int(setup["seed"]))[1] for setup, faults in runs)


def test_a_swarm_story_is_a_fault_file_that_replays_alone(tmp_path, monkeypatch):
    runs = []
    monkeypatch.setattr(Chaos, "outcome", lambda self: runs.append((self.setup, self.faults)))
    printed = CliRunner().invoke(chaos, ["--swarm", "--seeds", "17"]).output
    assert printed.startswith("seed = 17\n")
    for encoding in "utf-8", "utf-8-sig", "utf-16":
        (tmp_path / "faults").write_text(f"# mine\n{printed}\n", encoding, newline="\r\n")
        done = CliRunner().invoke(chaos, ["--faults", str(tmp_path / "faults")])
        assert (done.exit_code, done.output, runs[-1]) == (0, printed, runs[0])


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("\n5 kill broker1 for 9", "line 2: not a fault: 5 kill broker1 for 9; expected kill NODE"),
        ("5 kill broker-9", "5 kill broker-9: the nodes are broker-1, broker-2, broker-3"),
        ("soon kill broker-1", "expected a time in ms and one of kill, power"),
        ("brokerz = 3", "unknown setting brokerz"),
        ("cluster.num.partitions = many", "num.partitions"),
    ],
)
def test_a_wrong_fault_file_is_explained(tmp_path, text, message):
    (tmp_path / "faults").write_text(text)
    done = CliRunner().invoke(chaos, ["--seeds", "3", "--faults", str(tmp_path / "faults")])
    assert done.exit_code == 1
    assert message in done.output


@pytest.mark.slow
def test_the_examples_of_the_readme_run(tmp_path):
    """They run through make, with two seeds instead of the default hundred."""
    root = Path(__file__).parents[2]
    readme = (root / "tests/chaos/README.md").read_text(encoding="utf-8")
    commands, schedule = re.findall(r"(?s)```\w*\n(.*?)```", readme)
    commands = commands.replace("ARGS=--swarm", "ARGS='--swarm --seeds 5500:5502 --processes 1'")
    (tmp_path / "written.txt").write_text(schedule, encoding="utf-8")
    commands += f"make chaos ARGS='--faults {tmp_path}/written.txt'"
    commands = commands.replace("schedule.txt", f"{tmp_path}/schedule.txt")
    make = f'make() {{ command make --no-print-directory -o ready VENV="{sys.prefix}" "$@"; }}\n'
    done = subprocess.run(
        ["bash", "-ec", make + commands], cwd=root, capture_output=True, text=True
    )
    assert (done.returncode, done.stderr) == (0, "")
    assert done.stdout.startswith("seeds 2  failed 0\nseed = 17\n")
    assert done.stdout.endswith("  2500 config orders min.insync.replicas=1\n")
