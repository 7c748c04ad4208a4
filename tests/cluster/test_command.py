"""The `minikafka chaos` command."""

from __future__ import annotations

from pathlib import Path

import pytest
from click.testing import CliRunner

from minikafka.cli.chaos import chaos
from minikafka.lab.chaos import Chaos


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
