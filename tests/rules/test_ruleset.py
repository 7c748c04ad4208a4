"""The form of the rules, and what happens to a replacement that does not fit."""

import ast
import doctest
import inspect
import pickle
import re
from importlib import import_module
from pathlib import Path

import pytest

import minikafka as mk
from minikafka import rules
from minikafka.ruleset import NAMES, RuleSet
from minikafka.viz.theatre.stories import failover

from .shop import alone, read

FILES = sorted(Path(rules.__file__).parent.glob("[a-z]*.py"))


@pytest.mark.parametrize("path", FILES, ids=lambda path: path.stem)
def test_the_examples_hold_and_nothing_of_the_package_is_imported(path):
    result = doctest.testmod(import_module(f"minikafka.rules.{path.stem}"))
    assert result.attempted and not result.failed
    nodes = ast.walk(ast.parse(path.read_text(encoding="utf-8")))
    imports = [ast.unparse(node) for node in nodes if isinstance(node, ast.Import | ast.ImportFrom)]
    assert not [each for each in imports if "minikafka" in each or "from ." in each]


@pytest.mark.parametrize("name", NAMES)
def test_a_rule_fits_on_a_screen_and_has_an_example_and_a_story(name):
    rule = getattr(RuleSet, name)
    assert len(inspect.getsourcelines(rule)[0]) <= 50
    assert all(part in rule.__doc__ for part in (">>> ", "Without it:", "In Kafka:"))
    tests = "".join(path.read_text("utf-8") for path in Path(__file__).parent.glob("test_*.py"))
    assert re.search(rf"def test_{name}_", tests)


def write(rules):
    sim = alone(rules)
    sim.producer().send("t", b"tea").result()
    return [record.value for record in read(sim)]


@pytest.mark.parametrize(
    ("rules", "message"),
    [
        (
            {"high_water_mark": min},
            "no rule 'high_water_mark'; did you mean high_watermark",
        ),
        ({"readable_end": lambda a: a}, r"fit the rule readable_end\(is_follower, high_watermark,"),
        ({"readable_end": 7}, "does not fit the rule readable_end"),
        ([min], "rules must map names to functions"),
        ({"acknowledges": lambda *given: 1 / 0}, r"\(acks=-1, end_offset=1, .*\) raised ZeroDiv"),
        ({"acknowledges": lambda *given: None}, "returned None, but must return True or False"),
        ({"readable_end": lambda *given: 9}, r"log_end_offset=1\) returned 9, but must return an"),
    ],
)
def test_a_bad_replacement_is_named_with_its_arguments(rules, message):
    with pytest.raises(mk.RuleError, match=message):
        write(rules)


def test_a_replacement_that_uses_the_rules_names_gets_its_arguments_by_name():
    def shuffled(log_end_offset, *, high_watermark, is_follower):
        return log_end_offset - 1

    assert write({"readable_end": shuffled}) == []
    assert write({"readable_end": lambda log_end_offset, **others: log_end_offset}) == [b"tea"]


def test_a_parameter_never_gets_the_argument_of_another_name():
    with pytest.raises(mk.RuleError, match="log_end_offset would get the argument high_watermark"):
        RuleSet({"offset_to_follow_from": lambda log_end_offset, committed: log_end_offset})


def test_two_simulators_follow_their_own_rules():
    blind, seeing = alone({"readable_end": lambda *given: 0}), alone(None)
    for sim in blind, seeing:
        sim.producer().send("t", b"tea").result()
    assert (len(read(blind)), len(read(seeing))) == (0, 1)


def test_our_own_rules_are_always_possible_and_give_the_same_run():
    checked = pickle.loads(pickle.dumps(RuleSet({name: getattr(RuleSet, name) for name in NAMES})))
    traces = []
    for sim in mk.Simulator(7), mk.Simulator(7, rules=checked):
        sim.call_later(5_000, lambda sim=sim: sim.cluster_hosts()[0].kill())
        failover(sim)
        traces.append([repr(event) for event in sim.trace])
    assert traces[0] == traces[1]
