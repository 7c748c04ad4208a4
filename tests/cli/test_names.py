"""Commands suggest a similar name when given one that does not exist."""

from __future__ import annotations

import pytest

from minikafka.engine.admin import Admin, NewTopic

from .conftest import Call

COMMANDS = [
    "topics describe ordres",
    "topics describe orders ordres",
    "topics delete ordres",
    "topics grow ordres --partitions 3",
    "topics trim ordres --partition 0 --before 1",
    "offsets ordres",
    "configs describe topic ordres",
    "configs alter topic ordres --set retention.ms=1000",
    "consume ordres --until-end",
]


@pytest.fixture(scope="module", autouse=True)
def orders(address: str) -> None:
    with Admin(address) as admin:
        admin.create_topics([NewTopic("orders"), NewTopic("payments")])


@pytest.mark.parametrize("typed", COMMANDS)
def test_a_topic_that_was_meant_is_named(typed: str, address: str, call: Call) -> None:
    done = call(*typed.split(), "-b", address)
    assert (done.code, done.output) == (1, "")
    assert done.errors == "minikafka: there is no topic ordres; did you mean orders?\n"


def test_without_a_similar_one_the_error_says_where_all_are(address: str, call: Call) -> None:
    done = call("topics", "describe", "zzz", "-b", address)
    assert done.errors == ("minikafka: there is no topic zzz; `minikafka topics list` lists them\n")


def test_an_error_about_a_partition_stays_as_it_is(address: str, call: Call) -> None:
    done = call("topics", "trim", "orders", "--partition", "9", "--before", "1", "-b", address)
    assert done.code == 1
    assert "no partition 9" in done.errors
