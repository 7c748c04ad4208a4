"""The commands that chapter 16 names do what it says, on our broker and on Apache Kafka."""

import re
import subprocess
import sys
from datetime import UTC, datetime

import pytest

import minikafka as mk
from bench.servers import run_tool
from minikafka.lab.course.incidents.reports import VIEWS
from tests.lab.course.exercises.chapter_15 import NOTEBOOKS

from .conftest import needs_process, ours_first, started

TEXT = re.sub(r"(?m)^# ?", "", (NOTEBOOKS / "src/16_on_call.py").read_text(encoding="utf-8"))
OURS, KAFKAS = (
    it.replace("\\\n", "").splitlines() for it in re.findall(r"(?s)```sh\n(.*?)```", TEXT)
)
CLASSES = {
    "kafka-consumer-groups.sh": "org.apache.kafka.tools.consumer.group.ConsumerGroupCommand",
    "kafka-topics.sh": "org.apache.kafka.tools.TopicCommand",
    "kafka-configs.sh": "org.apache.kafka.tools.ConfigCommand",
    "kafka-console-consumer.sh": "org.apache.kafka.tools.consumer.ConsoleConsumer",
    "kafka-transactions.sh": "org.apache.kafka.tools.TransactionsCommand",
}
LAG = r"orders\D+0\D+7\D+10\D+3\b"
BILLING = {"group_id": "billing", "auto_offset_reset": "earliest", "enable_auto_commit": False}


@pytest.fixture
def address(server_class, tmp_path):
    """A broker with ten orders, one for each hour from 05:00 on."""
    with started(server_class(tmp_path, offsets_topic_num_partitions="1")) as server:
        with mk.Admin(server.address) as admin:
            admin.create_topics([mk.NewTopic("orders", configs={"retention.ms": "-1"})])
        with mk.Producer(server.address) as shop:
            for number in range(10):
                time = datetime(2026, 3, 1, 5 + number, tzinfo=UTC)
                shop.send("orders", b"tea %d" % number, timestamp_ms=int(time.timestamp() * 1_000))
        yield server.address


@pytest.fixture
def run(address, kafka_tool):
    def run(command):
        name, *arguments = command.replace("localhost:9092", address).split()
        assert address in arguments
        if name == "kafka-transactions.sh":  # its client would stay open in the shared process
            return run_tool(CLASSES[name], *arguments)
        if name in CLASSES:
            return kafka_tool(CLASSES[name], *arguments)
        done = subprocess.run(
            [sys.executable, "-m", name, *arguments], capture_output=True, text=True
        )
        return done.stdout + done.stderr

    return run


@pytest.fixture
def member(address):
    with mk.Consumer(address, **BILLING) as member:
        member.subscribe("orders")
        assert member.poll(60_000)
        member.commit({("orders", 0): 7})
        yield member


@needs_process
@ours_first
def test_each_look_names_a_command_that_shows_the_same(run, member):
    rows = dict(re.findall(r'(?m)^\| `"(\w+)"` \| `?([^`|]+)', TEXT))
    assert rows.keys() == VIEWS.keys()
    rows["records"] += " --max-messages 6"  # in place of Ctrl-C
    for view, shown in {
        "lag": LAG,
        "group": "orders:0",
        "topic": "Isr: 1",
        "configs": "retention.ms=-1",
        "records": "tea 2\n(tea .\n){4}tea 7\n",
        "transactions": "TransactionState",
    }.items():
        command = rows[view].replace(".sh", ".sh --bootstrap-server localhost:9092")
        assert re.search(shown, run(command))


@needs_process
@ours_first
@pytest.mark.parametrize("tool", ["ours", "Kafka's"])
def test_only_a_stopped_group_is_rewound(tool, address, run, member):
    def offset_after(command):
        run(command)
        with mk.Admin(address) as admin:
            return admin.list_consumer_group_offsets("billing")["orders", 0].offset

    if tool == "ours":
        describe, preview, reset = OURS
        to_time = reset.replace("--to beginning", re.search("`(--to @.*?)`", TEXT)[1])
    else:
        describe, reset = KAFKAS
        preview = reset.replace("--execute", "")
        to_time = reset.replace("--to-earliest", re.search("`(--to-datetime .*?)`", TEXT)[1])
    assert re.search(LAG, run(describe))
    assert offset_after(reset) == 7
    member.close()
    assert [offset_after(it) for it in (preview, to_time, reset)] == [7, 4, 0]


@pytest.mark.parametrize(("reset", "read"), [("latest", []), ("earliest", [b"tea", b"cake"])])
def test_a_group_with_expired_offsets_skips_or_repeats(reset, read):
    sim = mk.Simulator(seed=16)
    sim.broker(offsets_retention_minutes=1, offsets_retention_check_interval_ms=10_000)
    with sim.producer() as shop:
        shop.send("orders", b"tea")
        shop.send("orders", b"cake")
    with sim.consumer(max_poll_records=1, **BILLING) as before:
        before.subscribe("orders")
        assert before.poll(10_000)
        before.commit()
    sim.run(120_000)
    with sim.consumer(group_id="billing", auto_offset_reset=reset) as after:
        after.subscribe("orders")
        assert [it.value for it in after.poll(10_000)] == read
    assert sim.admin().list_consumer_group_offsets("billing")["orders", 0].offset == 2
