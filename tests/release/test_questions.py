"""The cells and the commands of questions.ipynb do on Apache Kafka what that page says."""

import json
import re
import shlex
import time
from contextlib import ExitStack

import pytest

import minikafka as mk
from bench.servers import run_tool
from tests.notebooks import test_questions as page
from tests.notebooks.at_work import apache_kafka, log_of, wait_for_topic
from tests.release.test_scaling_out import CLASSES, TOOLS
from tests.waiting import wait_until

pytestmark = pytest.mark.real_time

SCRIPTS = CLASSES | {
    "kafka-console-consumer.sh": f"{TOOLS}.consumer.ConsoleConsumer",
    "kafka-console-producer.sh": f"{TOOLS}.ConsoleProducer",
    "kafka-consumer-groups.sh": f"{TOOLS}.consumer.group.ConsumerGroupCommand",
    "kafka-delete-records.sh": f"{TOOLS}.DeleteRecordsCommand",
    "kafka-get-offsets.sh": f"{TOOLS}.GetOffsetShell",
}


class Patient(mk.Consumer):
    """A real broker may need more than a cell's second, and may answer in parts."""

    def poll(self, timeout_ms=0):
        return super().poll(3 * timeout_ms) + super().poll(timeout_ms)


class OnApacheKafka:
    """What the cells use of a simulator, with real clients of a real broker."""

    def __init__(self, cluster, stack):
        self.address, self.stack = cluster.address, stack

    def broker(self):
        pass

    def producer(self, **configs):
        return self.stack.enter_context(mk.Producer(self.address, **configs))

    def consumer(self, **configs):
        time.sleep(1)  # the markers of a transaction are written after its commit has returned
        return self.stack.enter_context(Patient(self.address, **configs))

    def admin(self):
        return self.stack.enter_context(mk.Admin(self.address))


@pytest.mark.parametrize(
    "words", ["large message", "timestamp", "seek", "subscribe and assign", "count them", "purge"]
)
def test_a_cell_prints_the_same_on_apache_kafka(words, tmp_path, monkeypatch):
    simulated = page.run(words)
    with apache_kafka(tmp_path, log_retention_ms=-1) as cluster, ExitStack() as stack:
        monkeypatch.setattr(mk, "Simulator", lambda seed: OnApacheKafka(cluster, stack))
        real = page.run(words)
    if words == "large message":  # each broker has its own words for the error
        real, simulated = ([line.partition(":")[0] for line in it] for it in (real, simulated))
    assert real == simulated


def test_the_commands_do_what_their_answers_say(tmp_path):
    blocks = "".join(re.findall(r"(?s)```sh\n(.*?)```", page.PAGE))
    unused = blocks.replace("\\\n", "").splitlines()

    def shell(line):
        stdin, _, command = line.rpartition(" | ")
        script, *arguments = shlex.split(command.replace("$KAFKA", cluster.address))
        return run_tool(SCRIPTS[script], *arguments, stdin=stdin.removeprefix("echo "))

    def next_command():
        return shell(unused.pop(0))

    with apache_kafka(tmp_path) as cluster, mk.Admin(cluster.address) as admin:
        assert "Created topic orders" in next_command()
        wait_for_topic(cluster, "orders")
        assert next_command().split() == ["orders"]
        assert "PartitionCount: 3" in next_command()
        assert "Completed updating" in next_command()
        assert "retention.ms=3600000" in next_command()
        next_command()
        wait_until(lambda: not admin.list_topics(), within_s=60)

        next_command()
        assert "ann\ttea" in next_command()

        assert next_command().split() == ["viewer"]
        assert re.search(r"viewer +orders +0 +1 +1 +0", next_command())
        assert "successful" in next_command() and not admin.list_consumer_groups()
        assert not unused

        plan = tmp_path / "plan.json"
        plan.write_text(
            json.dumps({"partitions": [{"topic": "orders", "partition": 0, "offset": -1}]})
        )
        offsets = "kafka-get-offsets.sh --bootstrap-server $KAFKA --topic orders --time"
        assert shell(f"{offsets} earliest").split() == ["orders:0:0"]
        assert shell(f"{offsets} latest").split() == ["orders:0:1"]
        shell(f"kafka-delete-records.sh --bootstrap-server $KAFKA --offset-json-file {plan}")
        assert log_of(cluster.address, "orders") == []
