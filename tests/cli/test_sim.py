"""The messages of `minikafka sim`."""

import json

import pytest

from minikafka.lab.experiments import scenarios


@pytest.mark.parametrize(("why", "shown"), [("", ""), ("no record", ": no record")])
def test_a_failed_check_is_reported(why, shown, call, monkeypatch):
    def broken(sim):
        raise AssertionError(why)

    monkeypatch.setitem(scenarios.SCENARIOS, "broken", broken)
    errors = f"minikafka: a check failed{shown}; replay with: minikafka sim broken --seed 7\n"
    assert call("sim", "broken") == (1, "", errors)


def test_the_scenarios_are_listed_as_json(call):
    rows = [json.loads(line) for line in call("sim", "--list", "--json").output.splitlines()]
    assert [row["scenario"] for row in rows] == call("sim", "--list").output.split()
    assert all(row["description"] for row in rows)
