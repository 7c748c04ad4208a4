"""A fault in words, and in its short form."""

from __future__ import annotations

import pytest

from minikafka.simulator.replay.fault_phrases import LETTERS, Act


@pytest.mark.parametrize(
    ("words", "short_form"),
    [
        ("5 s: kill broker-3", "5000k3"),
        (" 7.25s:Restart  controller 4", "7250m4"),
        ("40 ms: cut the link from node-2 to node-1", "40o2-1"),
        ("1.001 s: delay message 9 by 500 ms", "1001d9-500"),
    ],
)
def test_an_act_in_words_is_the_same_as_its_short_form(words: str, short_form: str) -> None:
    assert str(Act.parse(words)) == short_form


@pytest.mark.parametrize("what", LETTERS)
def test_every_act_can_be_spelled_and_read_again(what: str) -> None:
    special = {"stop": Act(10_050, what, program="shout-1"), "widen": Act(0, what, 3)}
    spelled = special.get(what, Act(10_050, what, 1, 2)).spelled
    assert spelled.startswith("0 s: " if what == "widen" else "10.05 s: ")
    assert Act.parse(spelled).spelled == spelled
    assert Act.parse(spelled).what == what


@pytest.mark.parametrize(
    ("words", "error"),
    [
        ("kill broker-3", "begin with its time"),
        ("5: kill broker-3", "begin with its time"),
        ("5 s: kil broker-3", "the nearest is 'kill broker-1'"),
        ("5000k", "'5000k' is not an act"),
        ("1d1-" + "9" * 20, "is not an act"),
        ("5 s: ?", "there are: kill broker-1; power off"),
        ("5 s: cut the link between broker-1 and broker-1", "two different nodes"),
    ],
)
def test_wrong_words_get_a_hint(words: str, error: str) -> None:
    with pytest.raises(ValueError, match=error):
        Act.parse(words)


@pytest.mark.parametrize(
    ("text", "meanings"),
    [
        ("5000c1-2", {"nodes": (1, 2)}),
        ("5000d812-500", {"message": 812, "delay_ms": 500}),
        ("5000w0", {"partition": 0}),
        ("5000n2", {"value": 2}),
        ("5000k2@shout-1", {"step": 2}),
        ("5000k@shout-1", {}),
    ],
)
def test_each_number_of_an_act_has_a_name(text: str, meanings: dict[str, object]) -> None:
    nothing = dict.fromkeys(["message", "delay_ms", "partition", "value", "step"]) | {"nodes": ()}
    act = Act.parse(text)
    assert {name: getattr(act, name) for name in nothing} == nothing | meanings
