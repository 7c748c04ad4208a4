"""`obstacle` names a fault that was never repaired, and mentions a silent broker only if one is."""

from collections.abc import Callable

import pytest

import minikafka as mk
from minikafka.lab.experiments.findings.late_work import SILENT_BROKER, obstacle

FAULTS: dict[str, tuple[Callable[[mk.Simulator], object], bool]] = {
    "a paused broker": (lambda sim: sim.broker_hosts()[0].pause(), True),
    "an isolated broker": (lambda sim: sim.isolate(sim.broker_hosts()[0]), True),
    "a dead broker": (lambda sim: sim.broker_hosts()[0].kill(), False),
    "a paused controller": (lambda sim: sim.active_controller().pause(), False),
    "an isolated controller": (lambda sim: sim.isolate(sim.active_controller()), False),
    "a cut between two brokers": (lambda sim: sim.cut(*sim.broker_hosts()[:2]), False),
    "an isolated client": (lambda sim: sim.isolate(sim.consumer()), False),
}


@pytest.mark.parametrize("name", FAULTS)
def test_the_hint_needs_a_silent_broker(name: str) -> None:
    sim = mk.Simulator(seed=1)
    sim.cluster(brokers=3, controllers=1)
    inject, is_silent = FAULTS[name]
    inject(sim)
    sentence = obstacle(sim)
    assert sentence
    assert sentence.endswith(SILENT_BROKER) == is_silent
