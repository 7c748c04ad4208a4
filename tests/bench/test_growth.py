"""`make bench ARGS=growth` measures what it claims to. Speed is not tested."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any
from unittest import mock

import pytest

pytest.importorskip("anywidget", reason="needs the lab extra")
pytest.importorskip("quickjs", reason="needs the lab extra")

from bench import growth
from bench.commands import bench
from bench.growth import CPU, MEMORY, OUTPUT, TINY, USUAL, WIDGETS
from minikafka import Simulator
from minikafka.simulator.account.history import History


def test_the_story_has_the_size_that_it_is_given() -> None:
    sim = Simulator(seed=7)
    growth.shop(sim, records=20, partitions=2, faults=2, consumers=2, seconds=20)
    stopped = [event.node for event in sim.trace.of("stopped") if event.node.startswith("broker")]
    assert len(sim.records()) == 20 and stopped == ["broker-1", "broker-2"]
    assert len({row["partition"] for row in sim.records()}) == 2
    assert len({event.node for event in sim.trace.of("partitions_assigned")}) == 2


@pytest.mark.slow
def test_each_step_is_measured_with_an_account_of_its_own() -> None:
    with mock.patch.object(
        History, "__init__", autospec=True, side_effect=History.__init__
    ) as read:
        column = growth.measure(TINY)
    steps = ["sim.records()", "sim.reads()", *WIDGETS, "sweep", "search"]
    assert list(column[CPU]) == ["run", *steps] and read.call_count >= len(steps)
    assert list(column[MEMORY]) == ["run"] and tuple(column[OUTPUT]) == WIDGETS


def test_the_command_grows_one_dimension_in_each_column(
    monkeypatch: Any, capsys: Any, tmp_path: Path
) -> None:
    def figures(_: object, size: dict[str, int]) -> growth.Column:
        output = {"SpaceTime": 650} if size["records"] == USUAL["records"] else {}
        return {CPU: {"run": size["faults"]}, MEMORY: {"run": size["seconds"]}, OUTPUT: output}

    monkeypatch.setattr(growth, "apart", figures)
    bench.main(["growth", "--json", str(tmp_path / "growth.json")], standalone_mode=False)
    lines = [" ".join(line.split()) for line in capsys.readouterr().out.splitlines()]
    titles = "usual 10,000 records 30 partitions 10 faults 20 consumers 600 seconds"
    assert lines[:2] == [f"CPU seconds {titles}", "run 1.00 1.00 1.00 10.00 1.00 1.00"]
    assert lines[4] == "run 60 60 60 60 60 600" and lines[-1] == "SpaceTime 650 - 650 650 650 650"
    assert json.loads((tmp_path / "growth.json").read_text())["10 faults"][CPU] == {"run": 10}
