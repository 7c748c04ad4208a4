"""Transactions with unmodified clients and Apache Kafka's tools, on our broker and on Kafka."""

from __future__ import annotations

import json
import shutil
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

import minikafka as mk
from bench.servers import Minikafka, Server
from minikafka.engine.disk.files import RealFiles
from minikafka.engine.log.config import LogConfig
from minikafka.engine.log.recovery import open_log
from minikafka.record.batch import batches
from tests.cli.conftest import Call, Done
from tests.cli.conftest import call as call
from tests.waiting import wait_until

from . import transactions as clients
from .conftest import needs_process, only_on, ours_first
from .listening import Listening, first_segment
from .test_files import complaints
from .transactions import check, check_together, read

TOOLS = "org.apache.kafka.tools"
IN_PYTHON = [clients.confluent_kafka, clients.kafka_python, clients.aiokafka]
PROGRAMS = [clients.java, clients.franz_go, clients.kafkajs]


@ours_first
@only_on(Minikafka, Listening)
@pytest.mark.timeout(900)  # the first time, Go builds its client
@pytest.mark.parametrize("kinds", [IN_PYTHON, PROGRAMS], ids=["python", "java-go-node"])
def test_clients_commit_abort_and_are_fenced(server: Server, kinds: list[clients.Client]) -> None:
    check_together(kinds, server.address, "story")


def test_our_producer_commits_aborts_and_is_fenced(server: Server) -> None:
    check(clients.minikafka, server.address, "new-protocol")


def test_our_producer_in_the_protocol_before_kip_890(server: Server) -> None:
    with mk.Admin(server.address) as admin:

        def use(version: int) -> None:
            admin.update_features({"transaction.version": version}, downgrade=version < 2)
            wait_until(lambda: admin.describe_features()["transaction.version"] == version)

        use(1)
        try:
            check(clients.minikafka, server.address, "old-protocol")
            segment = first_segment(server, "old-protocol-0")
            (_, record), (_, marker), *_ = batches(segment)
            assert record.producer_epoch == marker.producer_epoch  # KIP-890 would raise it
        finally:
            use(2)


@contextmanager
def open_transaction(server: Server, name: str) -> Iterator[mk.Producer]:
    """A topic with a committed record at offset 0, and an undecided one at offset 2."""
    with mk.Admin(server.address) as admin:
        admin.create_topics([mk.NewTopic(name, 1)])
    with mk.Producer(server.address, transactional_id=name) as producer:
        with producer.transaction():
            producer.send(name, b"committed")
        producer.begin_transaction()
        producer.send(name, b"open").result()
        yield producer


def stable_values(server: Server, topic: str) -> list[bytes]:
    """The committed values. It waits until no transaction is open."""
    with mk.Producer(server.address) as producer:
        producer.send(topic, b"end")
    return read(server.address, topic, b"end")[:-1]


@ours_first
def test_kafka_transactions_tool(server: Server, kafka_tool: Callable[..., str]) -> None:
    def tool(*arguments: str) -> list[dict[str, str]]:
        """The rows of the table that the tool prints."""
        at = ("--bootstrap-server", server.address)
        printed = kafka_tool(f"{TOOLS}.TransactionsCommand", *at, *arguments)
        head, *rows = [line.split() for line in printed.splitlines() if "\t" in line] or [[]]
        return [dict(zip(head, row, strict=False)) for row in rows]

    partition = ("--topic", "tool", "--partition", "0")
    with open_transaction(server, "tool"):
        (listed,) = tool("list", "--transactional-id-pattern", "to+l")
        assert (listed["TransactionalId"], listed["TransactionState"]) == ("tool", "Ongoing")
        (described,) = tool("describe", "--transactional-id", "tool")
        assert described["TopicPartitions"] == "tool-0"
        (producer,) = tool("describe-producers", *partition)
        assert producer["ProducerId"] == described["ProducerId"] == listed["ProducerId"]
        assert producer["CurrentTransactionStartOffset"] == "2"
        assert tool("find-hanging", *partition, "--max-transaction-timeout", "0") == []
        tool("abort", *partition, "--start-offset", "2")
        assert stable_values(server, "tool") == [b"committed"]
    with open_transaction(server, "terminated") as zombie:
        tool("forceTerminateTransaction", "--transactionalId", "terminated")
        assert stable_values(server, "terminated") == [b"committed"]
        with pytest.raises(mk.TransactionError, match="FENCED"):
            zombie.commit_transaction()


def test_our_admin_and_our_commands(server: Server, call: Call) -> None:
    def command(words: str) -> Done:
        return call(*words.split(), "-b", server.address)

    def rows(words: str) -> list[dict[str, object]]:
        return [json.loads(line) for line in command(f"{words} --json").output.splitlines()]

    with open_transaction(server, "ours") as zombie, mk.Admin(server.address) as admin:
        (found,) = admin.list_transactions(pattern="ou.s", states=["Ongoing"]).values()
        assert found.transactional_id == "ours" and found._asdict() in rows("transactions list")
        assert not admin.list_transactions(producer_ids=[found.producer_id], older_than_ms=10**9)
        (described,) = rows("transactions describe ours")
        assert (described["state"], described["partitions"]) == ("Ongoing", ["ours-0"])
        (row,) = rows("transactions list --topic ours")
        assert (row["start_offset"], row["transactional_id"]) == (2, "ours")
        assert command("consume ours --until-end").output == "committed\nopen\n"
        committed = "consume ours --until-end --isolation read_committed"
        assert command(committed).output == "committed\n"
        refused = command("transactions abort --topic ours --partition 0 --start-offset 2")
        assert refused.code == 1 and "`minikafka transactions abort ours`" in refused.errors
        assert command("transactions abort ours") == (0, "", "")
        assert command(committed).output == "committed\n"
        assert "has no open transaction" in command("transactions abort ours").errors
        with pytest.raises(mk.TransactionError, match="FENCED"):
            zombie.commit_transaction()
    with open_transaction(server, "marked"), mk.Admin(server.address) as admin:
        (state,) = admin.describe_producers([("marked", 0)])["marked", 0]
        with pytest.raises(mk.KafkaError, match="INVALID_PRODUCER_EPOCH"):
            admin.abort_transaction(("marked", 0), state.producer_id, 0, state.coordinator_epoch)
        admin.abort_transaction(("marked", 0), *state[:2], state.coordinator_epoch)
        assert stable_values(server, "marked") == [b"committed"]


def test_hanging_transactions_are_found_and_aborted(
    tmp_path: Path, kafka_tool: Callable[..., str], call: Call
) -> None:
    """With Kafka's tool and with ours. They hang because the coordinator's log is lost."""
    with Minikafka(tmp_path, transaction_state_log_num_partitions="1") as server:
        with open_transaction(server, "a") as one, open_transaction(server, "b") as other:
            server.stop()
            one.close(0)
            other.close(0)
        for file in (server.data / "__transaction_state-0").glob("0*"):
            file.unlink()
        server.start()
        at = ("--bootstrap-server", server.address)
        tool = (f"{TOOLS}.TransactionsCommand", *at)
        found = kafka_tool(*tool, "find-hanging", "--broker-id=1", "--max-transaction-timeout=0")
        rows = [line.split() for line in found.splitlines() if "\t" in line][1:]
        assert sorted((row[0], row[5]) for row in rows) == [("a", "2"), ("b", "2")]
        assert "transactional id none" in call("transactions", "list", "--topic=b", *at).output
        where = ("--partition=0", "--start-offset=2")
        kafka_tool(*tool, "abort", "--topic=a", *where)
        assert call("transactions", "abort", "--topic=b", *where, *at).code == 0
        assert stable_values(server, "a") == stable_values(server, "b") == [b"committed"]


@pytest.fixture(scope="module")
def partition(server: Server) -> Path:
    """offset 0 committed, 2 aborted, 4 aborted by the successor, 6 committed; markers between."""
    check(clients.minikafka, server.address, "files")
    return server.data / "files-0"


@needs_process
def test_kafkas_dump_tool_reads_markers_index_and_states(
    server: Server, partition: Path, kafka_tool: Callable[..., str]
) -> None:
    def dump(files: Iterator[Path], *options: str) -> str:
        names = ",".join(str(file) for file in files if file.stat().st_size)
        printed = kafka_tool(f"{TOOLS}.DumpLogSegments", *options, "--files", names)
        assert not complaints(printed) and "Error at offset" not in printed
        return printed

    log = dump(partition.glob("*.log"), "--deep-iteration")
    markers = [each.split()[0] for each in log.split("endTxnMarker: ")[1:]]
    assert markers == ["COMMIT", "ABORT", "ABORT", "COMMIT"]
    index = dump(partition.glob("*.txnindex"))
    assert "firstOffset: 2 lastOffset: 3 lastStableOffset: 4" in index
    assert "firstOffset: 4 lastOffset: 5 lastStableOffset: 6" in index
    states = dump(server.data.glob("__transaction_state-*/*.log"), "--transaction-log-decoder")
    lines = [line for line in states.splitlines() if '"transactionalId":"files"' in line]
    names = [line.split('"transactionStatus":"')[1].partition('"')[0] for line in lines]
    commit = ["Ongoing", "Ongoing", "PrepareCommit", "CompleteCommit"]
    abort = ["Ongoing", "Ongoing", "PrepareAbort", "CompleteAbort"]
    assert names[:9] == ["Empty", *commit, *abort]


@needs_process
@pytest.mark.parametrize("clean", [True, False], ids=["closed", "killed"])
def test_our_log_opens_a_transactional_partition(
    partition: Path, tmp_path: Path, clean: bool
) -> None:
    """After a kill, the index is written again from the log, with the same bytes."""
    shutil.copytree(partition, tmp_path / "t-0", ignore=shutil.ignore_patterns("*.*index"))
    (index,) = partition.glob("*.txnindex")
    if clean:
        shutil.copy(index, tmp_path / "t-0")
    now = int(time.time() * 1e6)
    log = open_log(RealFiles(str(tmp_path)), "t-0", LogConfig.of({}), now, None, clean=clean)
    transactions = log.producers.transactions
    assert [each[1:3] for each in transactions.aborted(0, 8)] == [(2, 3), (4, 5)]
    assert not transactions.open
    log.close(now)
    assert (tmp_path / "t-0" / index.name).read_bytes() == index.read_bytes()
