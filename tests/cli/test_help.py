"""The CLI's help for new users."""

from __future__ import annotations

import time
from collections.abc import Iterator

import click
import pytest

import minikafka as mk
from minikafka.cli.hints import KAFKA_TOOLS
from minikafka.cli.main import commands

from .conftest import Call

GROUPS = [[], ["topics"], ["configs"], ["quotas"], ["groups"], ["transactions"]]


def every_command() -> Iterator[click.Command]:
    context = click.Context(commands)
    for name in commands.list_commands(context):
        command = commands.get_command(context, name)
        assert command is not None
        yield command
        if isinstance(command, click.Group):
            yield from command.commands.values()


@pytest.mark.parametrize("group", GROUPS, ids=lambda words: " ".join(words) or "minikafka")
def test_a_group_without_a_command_prints_its_help(group: list[str], call: Call) -> None:
    bare, asked = call(*group), call(*group, "--help")
    assert bare == asked
    assert (bare.code, bare.errors) == (0, "")
    assert bare.output.startswith("Usage: minikafka ") and "\nCommands:\n" in bare.output
    assert "..." not in bare.output.partition("Commands:")[2], "a summary is cut off"


def test_the_help_begins_with_the_course_and_has_no_command_for_maintainers(call: Call) -> None:
    _, *sections = call("--help").output.partition("Options:")[2].split("\n\n")
    names = [[line.split()[0] for line in each.splitlines()[1:]] for each in sections]
    assert names[0][:2] == ["lab", "broker"]
    assert {"bench", "chaos", "fuzz"}.isdisjoint(it for each in names for it in each)
    assert [it for each in names for it in each] == commands.list_commands(click.Context(commands))


def test_each_hint_for_a_kafka_tool_names_a_command() -> None:
    names = commands.list_commands(click.Context(commands))
    assert {ours.split()[0] for ours in KAFKA_TOOLS.values()} <= {*names}


def test_every_option_is_explained() -> None:
    bare = [
        f"{command.name} {option.opts[-1]}"
        for command in every_command()
        for option in command.params
        if isinstance(option, click.Option) and not option.help
    ]
    assert not bare


SUGGESTIONS = [
    ("topics --list", "Did you mean 'minikafka topics list'?"),
    ("topics help", "Did you mean '--help'?"),
    ("format", "Did you mean 'storage format'?"),
    ("--bootstrap-server x topics list", "Options follow the command."),
    ("topic list", "No such command 'topic'. Did you mean 'topics'?"),
    ("config", "'configs'?"),
    ("consumer t", "'consume'?"),
    ("producer t", "'produce'?"),
    ("kafka-topics", "'topics'?"),
    ("kafka-console-consumer.sh", "'consume'?"),
    ("list topics", "'topics list'?"),
    ("create topic t", "'topics create'?"),
    ("describe topic t", "'topics describe'?"),
    ("topics lst", "'list'?"),
    ("xyzzy", "`minikafka` has lab, broker"),
    ("topics t describe", "create, delete, describe, grow, list, trim"),
    ("topics -b localhost:9092 list", "Usage: minikafka topics [OPTIONS] COMMAND"),
    ("topics list --bootstrap-servers localhost:9092", "Did you mean '--bootstrap-server'?"),
    ("topics list --broker-list localhost:9092", "Did you mean '--bootstrap-server'?"),
    ("topics create t --partition 3", "Did you mean '--partitions'?"),
    ("topics create t --config retention.ms=1", "Did you mean '--set'?"),
    ("topics describe --topic t", "Usage: minikafka topics describe [OPTIONS] [TOPIC...]"),
    ("consume --topic t", "Usage: minikafka consume [OPTIONS] TOPIC"),
    ("consume t --from-beginning", "Did you mean '--from beginning'?"),
    ("consume t --max-messages 5", "Did you mean '--count'?"),
    ("consume t --offset 5", "Did you mean '--from'?"),
    ("consume t --group g --from 5", "`minikafka groups reset g --to POSITION`"),
    ("consume t --group g --partition 0", "the group assigns the partitions"),
    ("consume t --set group.id=g", "use --group"),
    ("consume t --timeout 5", "Usage: minikafka consume"),
    ("kafka-consumer-groups", "'groups'?"),
    ("group list", "'groups'?"),
    ("groups --list", "'minikafka groups list'?"),
    ("groups describe --group g", "Usage: minikafka groups describe [OPTIONS] [GROUP...]"),
    ("groups reset g --to-earliest", "Did you mean '--to beginning'?"),
    ("groups reset g --to-latest", "Did you mean '--to end'?"),
    ("groups reset g --to-offset 5", "Did you mean '--to'?"),
    ("groups reset g --shift-by -5", "Did you mean '--to -N'?"),
    ("groups reset g --to-datetime x", "Did you mean '--to @TIME'?"),
    ("consume", "Missing argument 'TOPIC'. Usage: minikafka consume [OPTIONS] TOPIC"),
    ("consume t u", "unexpected extra argument (u)"),
]


@pytest.mark.parametrize(("typed", "hint"), SUGGESTIONS, ids=[typed for typed, _ in SUGGESTIONS])
def test_a_mistake_gets_a_suggestion(typed: str, hint: str, call: Call) -> None:
    done = call(*typed.split())
    assert (done.code, done.output) == (2, "")
    assert done.errors.startswith("minikafka: ") and done.errors.count("\n") == 1
    assert hint in done.errors


@pytest.mark.parametrize(
    ("typed", "words"),
    [
        ("topics create t --partitions 99999999999", "partitions must be between 1 and"),
        ("consume known --from 99999999999999999999", "offset must be between 0 and"),
        ("topics describe " + "x" * 300, "at most 249 characters"),
        ("consume known --set bootstrap.servers=x", "must be host:port"),
        ("topics list -b a..b:9092", "a..b:9092: the host name is not valid"),
    ],
)
def test_what_a_client_refuses_is_told_in_a_line(
    typed: str, words: str, call: Call, address: str
) -> None:
    with mk.Admin(address) as admin:
        if "known" not in admin.list_topics():
            admin.create_topics([mk.NewTopic("known")])
    done = call(*typed.split(), *([] if "-b" in typed else ["-b", address]))
    assert (done.code, done.output) == (2, "")
    assert words in done.errors and done.errors.count("\n") == 1


def test_names_in_any_script_are_readable(call: Call, address: str) -> None:
    quota = ("--set", "producer_byte_rate=1000")
    assert call("quotas", "alter", "--client-id", "한국 어", *quota, "-b", address).code == 0
    shown = call("quotas", "describe", "--client-id", "한국 어", "-b", address).output
    assert shown == 'client-id "한국 어": producer_byte_rate=1000\n'


def test_a_broker_that_does_not_exist_is_told_at_once(call: Call, address: str) -> None:
    started = time.monotonic()
    done = call("configs", "describe", "broker", "7", "-b", address)
    assert done.code == 1 and "there is no broker 7" in done.errors
    assert time.monotonic() - started < 30  # it was a minute


def test_a_topic_has_as_many_partitions_as_the_broker_says(call: Call, address: str) -> None:
    assert call("topics", "create", "default", "-b", address).code == 0
    assert len(call("topics", "describe", "default", "-b", address).output.splitlines()) == 2
