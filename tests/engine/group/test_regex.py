"""Regular expressions of subscriptions: their meaning, their errors, and their cost."""

from __future__ import annotations

import re
from contextlib import suppress
from itertools import product
from random import Random
from typing import Any

import pytest

from minikafka.engine.group.regex import Regex
from minikafka.wire.errors import KafkaError
from tests.engine.group.world import SEEDS, World, consumer_times


def select(text: str, names: list[str]) -> tuple[list[str], int]:
    """The names that match, and the number of pauses."""
    search, pauses = Regex(text).select(names), 0
    try:
        while True:
            next(search)
            pauses += 1
    except StopIteration as end:
        return end.value, pauses


def expression(random: Random, depth: int) -> str:
    if not depth:
        return random.choice(
            [
                r"a",
                r"b",
                r"B",
                r"1",
                r"-",
                r".",
                r"\.",
                r"\d",
                r"\W",
                r"[ab]",
                r"[^a]",
                r"[0-a]",
                r"[a-]",
                r"^",
                r"$",
                r"\b",
                r"\B",
                r"a*",
                r".+",
            ]
        )
    forms = (
        "@#",
        "@#",
        "@|#",
        "(@)*",
        "(?:@)+#",
        "(@)?#",
        "(@){2}",
        "(@){0,2}?",
        "(?i:@)#",
        "(@){1,}",
    )
    first, second = expression(random, depth - 1), expression(random, depth - 1)
    return random.choice(forms).replace("@", first).replace("#", second)


def test_random_expressions_match_as_in_python() -> None:
    names = ["".join(each) for size in (1, 2, 3) for each in product("aB1-", repeat=size)]
    for seed in range(8 * len(SEEDS)):
        text = expression(Random(seed), 1 + seed % 3)
        assert select(text, names)[0] == [each for each in names if re.fullmatch(text, each)], text


@pytest.mark.parametrize(
    ("text", "matches"),
    [
        ("(^log.*)|(^x)", "log-1 log.a x"),  # librdkafka combines its patterns like this
        ("log", ""),
        (r"\Qlog.\E.", "log.a"),
        (r"[[:alpha:]]+[[:punct:]][[:^alpha:]]", "log-1"),
        (r"\A\p{Lu}\PN\pL\z", "LOG"),
        ("(?i)(?P<name>lo)g|X", "LOG x"),
        (r"\x78|\114\x{4f}G", "LOG x"),
        ("[]x]", "x"),
        ("x{,1}", ""),  # not a repetition in RE2
    ],
)
def test_the_syntax_is_that_of_re2(text: str, matches: str) -> None:
    assert select(text, ["LOG", "log-1", "log.a", "x"])[0] == matches.split()


INVALID = r"( ) [a * a** a++ \ (a)\1 (?=a) (?<!a) [b-a] a{2,1} a{1001} [[:x:]] \x{110000}"
TOO_LARGE = ["((a{999}){999}){999}", "(((){999}){999}){999}", "(" * 999 + ")" * 999, "a" * 10_001]


@pytest.mark.parametrize("text", INVALID.split() + TOO_LARGE, ids=lambda text: text[:24])
def test_an_invalid_expression_is_refused(text: str) -> None:
    with pytest.raises(KafkaError, match="INVALID_REGULAR_EXPRESSION"):
        Regex(text)


def test_random_text_raises_no_other_error() -> None:
    random = Random(1)
    for _ in range(50 * len(SEEDS)):
        text = "".join(random.choices(r"\\(())[]{}?*+|^$-:,<>019apPxQEié", k=random.randint(1, 9)))
        with suppress(KafkaError):
            assert select(text, ["a"])[0] in ([], ["a"])


@pytest.mark.parametrize("text", ["(a*)*b", "(a|aa)+b", "(.*){8}b"])
def test_an_expression_that_would_backtrack_takes_one_slice(text: str) -> None:
    assert select(text, ["a" * 249]) == ([], 0)


def test_the_coordinator_serves_requests_during_a_long_search() -> None:
    world = World(lambda kind, **fields: None, **consumer_times(1_000, 10_000))
    world.set_topic("a" * 249, 1)
    responses: list[Any] = []

    def topics_after_join() -> int:
        fields = {"rebalance_timeout_ms": 1_000, "topic_partitions": []}
        world.consumer_heartbeat(
            "A", 0, responses.append, subscribed_topic_regex="(.*){200}", **fields
        )
        return len(responses.pop().assignment.topic_partitions)

    turns = 0
    while not topics_after_join():
        world.pass_time(0.001)
        turns += 1
        assert turns < 100
    assert turns > 10
