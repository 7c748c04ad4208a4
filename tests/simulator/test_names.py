"""A mistyped node name or event kind is an error with the nearest names."""

from __future__ import annotations

import ast
from pathlib import Path

import pytest

import minikafka as mk
from minikafka.trace import KINDS

# The garbage of earlier tests, such as a killed program's clients, may be collected at any time.
pytestmark = pytest.mark.filterwarnings("error")

MISTAKES = {
    "cut": (lambda sim: sim.cut("broker-9", "producer-1"), "node 'broker-9'.* are broker-1"),
    "nothing near": (lambda sim: sim.cut("broker-1", "xyz"), "node 'xyz'.*broker-1"),
    "an address": (lambda sim: sim.cut("broker-1:9092", "producer-1"), " are broker-1"),
    "isolate": (lambda sim: sim.isolate("brokr-1"), " are broker-1"),
    "heal": (lambda sim: sim.heal("broker-1", "producer1"), " are producer-1"),
    "link": (lambda sim: sim.network.set_link("broker1", "producer-1", mk.Link()), " are broker-1"),
    "kind": (lambda sim: sim.trace.of("sent", "apend"), "event kind 'apend'.* are append"),
    "a list": (lambda sim: sim.trace.of(["append"]), " are append"),
}


@pytest.fixture
def sim() -> mk.Simulator:
    sim = mk.Simulator()
    sim.broker()
    sim.producer()
    return sim


@pytest.mark.parametrize(("call", "text"), MISTAKES.values(), ids=MISTAKES)
def test_an_unknown_name_is_refused_and_changes_nothing(call, text, sim):
    with pytest.raises(ValueError, match=text):
        call(sim)
    assert not sim.network._held
    assert sim.producer().send("orders", b"tea").result().offset == 0


def test_a_users_node_may_not_have_emitted_its_kind_yet(sim):
    class Quiet(mk.Node):
        pass

    sim.host(Quiet("quiet"))
    assert sim.trace.of("greeted") == []


def test_known_names_are_accepted(sim):
    sim.network.set_link("broker-1:9092", "producer-1", mk.Link())
    sim._record("test", "own_kind", {})
    assert len(sim.trace.of("own_kind", "truncate", "batch_failed")) == 1


def test_one_name_heals_the_cuts_around_that_node(sim):
    sim.consumer()
    sim.cut("broker-1", "producer-1")
    sim.cut("broker-1", "consumer-1", both_ways=False)
    sim.heal("producer-1")
    assert list(sim.network._held) == [("broker-1", "consumer-1")]


@pytest.mark.slow
def test_every_kind_in_the_source_is_known():
    places = {"emit": 0, "emit_event": 0, "_emit_error": 0, "_give_up": 0, "_die": 0, "record": 1}
    found = set()
    for path in Path(mk.__file__).parent.rglob("*.py"):
        text = path.read_text(encoding="utf-8")
        if not any(f".{name}(" in text for name in places):
            continue
        for call in ast.walk(ast.parse(text)):
            if isinstance(call, ast.Call) and getattr(call.func, "attr", "") in places:
                for kind in call.args[places[call.func.attr] :][:1]:
                    choices = (kind.body, kind.orelse) if isinstance(kind, ast.IfExp) else [kind]
                    found |= {each.value for each in choices if isinstance(each, ast.Constant)}
    assert "append" in found
    assert {kind for kind in found if isinstance(kind, str)} <= set(KINDS)
