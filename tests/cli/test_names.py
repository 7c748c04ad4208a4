"""Commands suggest a similar name when given one that does not exist."""

from __future__ import annotations

import shlex
from collections.abc import Iterator

import pytest

from minikafka import Acl, Admin, Consumer, NewTopic, local_broker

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


# --- commands that take several names ---
def test_no_topic_is_deleted_if_one_is_missing(address: str, call: Call) -> None:
    done = call("topics", "delete", "payments", "ordres", "-b", address)
    assert done == (1, "", "minikafka: there is no topic ordres; did you mean orders?\n")
    assert "payments" in call("topics", "list", "-b", address).output


def test_no_group_is_deleted_if_one_is_missing_or_in_use(address: str, call: Call) -> None:
    with Admin(address) as admin, Consumer(address, group_id="busy") as consumer:
        admin.alter_consumer_group_offsets("idle", {("orders", 0): 0})
        consumer.subscribe("orders")
        while not admin.list_consumer_groups().get("busy"):
            consumer.poll(timeout_ms=50)
        for other, error in ("nope", "there is no group nope"), ("busy", "NON_EMPTY_GROUP"):
            done = call("groups", "delete", "idle", other, "-b", address)
            assert done.code == 1 and error in done.errors and other in done.errors
            assert "idle" in admin.list_consumer_groups()


def test_a_name_may_be_given_twice(address: str, call: Call) -> None:
    with Admin(address) as admin:
        admin.create_topics(["twice"])
        admin.alter_consumer_group_offsets("twice", {("twice", 0): 0})
    for command in "topics describe", "offsets", "groups describe", "elect":
        once = call(*command.split(), "twice", "-b", address)
        assert once.code == 0 and call(*command.split(), "twice", "twice", "-b", address) == once
    for kind in "groups", "topics":
        assert call(kind, "delete", "twice", "twice", "-b", address) == (0, "", "")
        assert "twice" not in call(kind, "list", "-b", address).output


def test_a_reset_names_a_partition_that_it_skips(address: str, call: Call) -> None:
    with Admin(address) as admin:
        admin.alter_consumer_group_offsets("ahead", {("orders", 0): 5})
        options = "--partition=0", "--partition=9", "--to=beginning"
        done = call("groups", "reset", "ahead", *options, "-b", address)
        assert done.code == 0 and "no committed offsets for partition 9" in done.errors
        assert admin.list_consumer_group_offsets("ahead")["orders", 0].offset == 0


@pytest.fixture
def guarded() -> Iterator[str]:
    """A broker with the topics a, b and c. Clients may only describe b."""
    authorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
    with (
        local_broker(authorizer_class_name=authorizer, allow_everyone_if_no_acl_found=True) as it,
        Admin(it.address) as admin,
    ):
        admin.create_topics(["a", "b", "c"])
        admin.create_acls(Acl("User:ANONYMOUS", "describe", "topic", "b"))
        admin.create_acls(Acl("User:ANONYMOUS", "alter", "cluster"))  # but no right to delete
        yield it.address


def test_a_later_failure_says_what_was_done(guarded: str, call: Call) -> None:
    done = call("groups", "reset", "g", "a", "b", "c", "--to=end", "-b", guarded)
    assert done.code == 1 and "reset a, and stopped at b: TOPIC_AUTHORIZATION" in done.errors
    with Admin(guarded) as admin:
        assert list(admin.list_consumer_group_offsets("g")) == [("a", 0)]
    done = call("topics", "delete", "a", "b", "c", "-b", guarded)
    assert done.code == 1 and "deleted a, and stopped at b: TOPIC_AUTHORIZATION" in done.errors
    assert call("topics", "list", "-b", guarded).output == "b\nc\n"


def test_a_wrong_name_among_acls_is_reported(guarded: str, call: Call) -> None:
    options = "--principal=User:ann", "--operation=read", "--topic=x", "-b", guarded
    done = call("acls", "add", *options, "--topic=")
    assert done.code == 2 and "--topic needs a name" in done.errors
    assert "User:ann" not in call("acls", "list", "-b", guarded).output
    call("acls", "add", *options)
    done = call("acls", "remove", *options, "--topic=nope")
    assert "name x" in done.output
    assert done.errors.count("no such ACL") == 1 and "name nope" in done.errors


def test_a_suggested_command_is_quoted(address: str, call: Call) -> None:
    done = call("consume", "orders", "--group", "my $group", "--from=0", "-b", address)
    assert shlex.split(done.errors.split("`")[1])[3] == "my $group"
