"""`minikafka groups` against a real coordinator, with members of another client library."""

from __future__ import annotations

import json
import re
import signal
import subprocess
import sys
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from time import monotonic, sleep

import pytest
from confluent_kafka import Consumer

import minikafka as mk
from bench.servers import ApacheKafka, Minikafka, Server
from minikafka.engine.consumer.records import ConsumerRecord

from .conftest import Call, Done

NOON = 1_766_145_600_000  # 2025-12-19, 12:00 UTC
HOUR = 3_600_000


@pytest.fixture(scope="module", params=[Minikafka], ids=["minikafka"])
def server(request: pytest.FixtureRequest, shared: Callable[[type[Server]], Server]) -> Server:
    """A broker with `orders`: two partitions, a record an hour in each, the fifth at noon."""
    server = shared(request.param)
    with mk.Admin(server.address) as admin, mk.Producer(server.address) as producer:
        admin.create_topics([mk.NewTopic("orders", 2), mk.NewTopic("empty", 1)])
        for hour in range(10):
            for partition in range(2):
                time = NOON + (hour - 4) * HOUR
                producer.send("orders", b"tea", partition=partition, timestamp_ms=time)
    return server


@pytest.fixture
def groups(server: Server, call: Call) -> Callable[..., Done]:
    """`groups("list")` runs `minikafka groups list` against that broker."""
    return lambda *arguments: call("groups", *arguments, "-b", server.address)


@pytest.fixture
def admin(server: Server) -> Iterator[mk.Admin]:
    with mk.Admin(server.address) as admin:
        yield admin


@contextmanager
def member(server: Server, group: str, **configs: object) -> Iterator[Consumer]:
    """A member with assigned partitions. It stays in the group for a while without polling."""
    names = {name.replace("_", "."): value for name, value in configs.items()}
    fixed = {"bootstrap.servers": server.address, "enable.auto.commit": False}
    consumer = Consumer({**fixed, "group.id": group, **names})
    consumer.subscribe(["orders"])
    while not consumer.assignment():
        consumer.poll(0.05)
    try:
        yield consumer
    finally:
        consumer.close()


def test_a_group_is_shown_with_who_reads_what(
    server: Server, groups: Callable[..., Done], admin: mk.Admin
) -> None:
    admin.alter_consumer_group_offsets("billing", {("orders", 0): 4, ("empty", 0): 0})
    with member(server, "billing", client_id="till") as till:
        shown = groups("describe", "billing").output.splitlines()
        (group,) = map(json.loads, groups("describe", "billing", "--json").output.splitlines())
        id = till.memberid()
    assert shown == [
        "group billing  state Stable  assignor range  members 1  lag 6",
        "  topic empty   partition 0  committed 0     end 0   lag 0",
        f"  member {id}  client till  host /127.0.0.1",
        "    topic orders  partition 0  committed 4     end 10  lag 6",
        "    topic orders  partition 1  committed none  end 10  lag none",
    ]
    assert group["members"] == [
        {"member": id, "instance": None, "client": "till", "host": "/127.0.0.1"}
    ]
    partition = {"topic": "orders", "partition": 1, "committed": None, "end": 10, "lag": None}
    assert group["partitions"][2] == {**partition, "member": id}
    assert (group["type"], group["state"], group["lag"]) == ("classic", "Stable", 6)


@pytest.mark.parametrize(
    "server", [Minikafka, ApacheKafka], ids=["minikafka", "apache"], indirect=True
)
def test_a_group_of_the_new_protocol_is_shown_too(
    server: Server, groups: Callable[..., Done]
) -> None:
    with member(server, "kip848", group_protocol="consumer") as reader:
        # Kafka needs one more epoch if its coordinator learns of the topic late.
        shown = re.sub(r"epoch \d", "epoch N", groups("describe", "kip848").output).splitlines()
        id = reader.memberid()
    assert shown[0] == "group kip848  state Stable  assignor uniform  epoch N  members 1  lag none"
    assert shown[1].startswith(f"  member {id}")
    assert shown[1].endswith("protocol consumer  epoch N")
    assert len(shown) == 4


def test_the_configs_of_a_group_are_changed_and_shown(server: Server, call: Call) -> None:
    place, setting = ("group", "tuned", "-b", server.address), "consumer.session.timeout.ms=50000"
    assert call("configs", "alter", *place, "--set", setting).code == 0
    assert call("configs", "describe", *place).output == f"{setting}  GROUP_CONFIG\n"


POSITIONS = [
    ("beginning", 0),
    ("earliest", 0),
    ("end", 10),
    ("latest", 10),
    ("7", 7),
    ("99", 10),
    ("+2", 7),
    ("-2", 3),
    ("-99", 0),
    (f"@{NOON}", 4),
    (f"@{NOON + 1}", 5),
    ("@2025-12-19T12:00", 4),
    ("@2025-12-19T14:30+02:00", 5),
    ("@2025-12-20", 10),
]


@pytest.mark.parametrize(("position", "after"), POSITIONS, ids=[to for to, _ in POSITIONS])
def test_a_group_is_reset(
    position: str, after: int, groups: Callable[..., Done], admin: mk.Admin
) -> None:
    before = {("orders", 0): 5, ("orders", 1): 5}
    admin.alter_consumer_group_offsets("reset", before)
    reset = ("reset", "reset", "--to", position)
    expected = "".join(
        f"topic orders  partition {partition}  before 5  after {after}\n" for partition in range(2)
    )

    def offsets() -> dict[mk.TopicPartition, int]:
        committed = admin.list_consumer_group_offsets("reset")
        return {tp: found.offset for tp, found in committed.items()}

    assert groups(*reset, "--dry-run") == (0, expected, "")
    assert offsets() == before
    assert groups(*reset) == (0, expected, "")
    assert offsets() == dict.fromkeys(before, after)


def test_only_what_is_named_is_reset(groups: Callable[..., Done], admin: mk.Admin) -> None:
    admin.alter_consumer_group_offsets("part", {("orders", 0): 5, ("empty", 0): 0})
    done = groups("reset", "part", "orders", "--partition", "1", "--to", "3", "--json")
    (row,) = map(json.loads, done.output.splitlines())
    assert row == {"topic": "orders", "partition": 1, "before": None, "after": 3}
    offsets = admin.list_consumer_group_offsets("part")
    assert {tp: found.offset for tp, found in offsets.items()} == {
        ("empty", 0): 0,
        ("orders", 0): 5,
        ("orders", 1): 3,
    }


def test_a_group_with_members_is_left_alone(
    server: Server, groups: Callable[..., Done], admin: mk.Admin
) -> None:
    admin.alter_consumer_group_offsets("busy", {("orders", 0): 5})
    with member(server, "busy"):
        preview = groups("reset", "busy", "--to", "end", "--dry-run")
        reset = groups("reset", "busy", "--to", "end")
        delete = groups("delete", "busy")
    for done in (preview, reset, delete):
        assert (done.code, done.output) == (1, "")
        assert done.errors.endswith("group busy has members; stop them first\n")
    assert admin.list_consumer_group_offsets("busy")["orders", 0].offset == 5


def test_groups_are_listed_and_deleted(groups: Callable[..., Done], admin: mk.Admin) -> None:
    for name in ("first", "in two words"):
        admin.alter_consumer_group_offsets(name, {("orders", 0): 5})
    listed = groups("list").output.splitlines()
    assert "first" in listed and '"in two words"' in listed
    rows = [json.loads(line) for line in groups("list", "--json").output.splitlines()]
    assert {"group": "in two words", "type": "classic", "state": "Empty"} in rows
    assert groups("delete", "first", "in two words") == (0, "", "")
    assert not {"first", '"in two words"'} & set(groups("list").output.splitlines())


# --- consume --group -------------------------------------------------------------------------
def committed(admin: mk.Admin, group: str) -> dict[int, int]:
    """The committed offsets of the partitions of `orders`."""
    offsets = admin.list_consumer_group_offsets(group)
    return {tp.partition: found.offset for tp, found in offsets.items()}


def test_a_group_goes_on_where_it_has_stopped(server: Server, call: Call, admin: mk.Admin) -> None:
    consume = ("consume", "orders", "--group", "printers", "-b", server.address)
    assert call(*consume, "--count", "7") == (0, "tea\n" * 7, "")
    assert sum(committed(admin, "printers").values()) == 7
    assert call(*consume, "--until-end") == (0, "tea\n" * 13, "")
    assert committed(admin, "printers") == {0: 10, 1: 10}
    assert call(*consume, "--until-end") == (0, "", "")


def test_only_what_was_printed_is_committed(
    server: Server, call: Call, admin: mk.Admin, monkeypatch: pytest.MonkeyPatch
) -> None:
    lines = []

    def third_line_is_interrupted(record: ConsumerRecord) -> bytes:
        if len(lines) == 2:
            raise KeyboardInterrupt
        lines.append(record)
        return b"tea\n"

    monkeypatch.setattr("minikafka.cli.consume_and_dump.record_as_json", third_line_is_interrupted)
    done = call("consume", "orders", "--group", "stopped", "--json", "-b", server.address)
    assert (done.code, done.output) == (130, "tea\n" * 2)
    assert sum(committed(admin, "stopped").values()) == 2


@pytest.mark.parametrize("how", [signal.SIGTERM, signal.SIGHUP], ids=["kill", "closed terminal"])
@pytest.mark.parametrize("sigint", [signal.SIG_DFL, signal.SIG_IGN], ids=["", "in background"])
def test_a_consumer_that_is_told_to_end_leaves_its_group(
    how: signal.Signals, sigint: signal.Handlers, server: Server, admin: mk.Admin
) -> None:
    group = f"ended-{how}-{sigint}"
    command = [sys.executable, "-m", "minikafka", "consume", "orders", "--group", group]
    with subprocess.Popen(
        [*command, "-b", server.address],
        stdout=subprocess.PIPE,
        preexec_fn=lambda: signal.signal(signal.SIGINT, sigint),
    ) as consumer:
        assert consumer.stdout is not None
        for _ in range(20):
            assert consumer.stdout.readline() == b"tea\n"
        sleep(0.1)  # the last line is out, but not yet counted
        consumer.send_signal(how)
    assert consumer.returncode == 128 + how
    assert admin.describe_consumer_groups(group)[group].members == ()
    assert committed(admin, group) == {0: 10, 1: 10}


def test_two_terminals_share_the_partitions(server: Server, admin: mk.Admin) -> None:
    command = [sys.executable, "-m", "minikafka", "consume", "orders", "--group", "shared"]
    command += ["--set", "auto.commit.interval.ms=100", "-b", server.address]
    with ExitStack() as stack:
        terminals = [
            stack.enter_context(subprocess.Popen(command, stdout=subprocess.PIPE)) for _ in range(2)
        ]
        deadline = monotonic() + 60
        shares: list[int] = []
        all_read = {0: 10, 1: 10}
        while (shares, committed(admin, "shared")) != ([1, 1], all_read) and monotonic() < deadline:
            if "shared" in admin.list_consumer_groups():
                group = admin.describe_consumer_groups("shared")["shared"]
                shares = [len(member.assignment) for member in group.members]
            sleep(0.05)
        for terminal in terminals:
            terminal.send_signal(signal.SIGINT)
        printed = b"".join(terminal.communicate()[0] for terminal in terminals)
    assert shares == [1, 1]
    assert [terminal.returncode for terminal in terminals] == [130, 130]
    assert printed.count(b"tea\n") == 20
    assert committed(admin, "shared") == all_read


MISTAKES = [
    ("describe known zzz", 1, "there is no group zzz; `minikafka groups list` lists them"),
    ("describe knwon", 1, "there is no group knwon; did you mean known?"),
    ("delete knwon", 1, "there is no group knwon; did you mean known?"),
    ("reset nowhere --to end", 1, "group nowhere has no committed offsets; specify the topics"),
    ("reset knwon --to end", 1, "group knwon has no committed offsets; did you mean known?"),
    ("reset known ordres --to end", 1, "there is no topic ordres; did you mean orders?"),
    ("reset known orders --partition 7 --to end", 1, "topic orders has no partition 7"),
    ("reset known --partition 7 --to end", 1, "known has no committed offsets for partition 7"),
    ("reset known orders --to +1", 1, "orders-1 has no committed offset to shift"),
    ("reset known --to sometime", 2, "'sometime' is not beginning, end, an offset, a distance"),
    ("reset known --to @sometime", 2, "'sometime' is not a valid time; use 2026-12-31T23:59"),
    ("reset known", 2, "Missing option '--to'"),
]


@pytest.mark.parametrize(("typed", "code", "why"), MISTAKES, ids=[typed for typed, *_ in MISTAKES])
def test_a_mistake_with_groups_is_told_in_a_line(
    typed: str, code: int, why: str, groups: Callable[..., Done], admin: mk.Admin
) -> None:
    admin.alter_consumer_group_offsets("known", {("orders", 0): 5})
    done = groups(*typed.split())
    assert (done.code, done.output) == (code, "")
    assert why in done.errors and done.errors.count("\n") == 1
