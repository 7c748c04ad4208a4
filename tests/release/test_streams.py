"""Kafka Streams and ours count right with `exactly_once_v2`, while their processes are killed.

Three processes count words that keep arriving. Every update is written, so the committed counts of
a word must be 1, 2, 3, … without a gap or a repeat. Each kill waits for new committed counts.

Kafka Streams 4.3.1 can itself lose words: if it closes a corrupted task during a rebalance, it
aborts the transaction that all tasks share, and the others later commit offsets past those records.
"""

from __future__ import annotations

import subprocess
import sys
import time
from collections import Counter
from pathlib import Path
from random import Random

import pytest

import minikafka as mk
from bench.servers import (
    CACHE,
    KAFKA_VERSION,
    LIGHT,
    ApacheKafka,
    Minikafka,
    Unavailable,
    fetch_jars,
)
from bench.streams import JAVA
from tests.interop.calls import needs

pytestmark = pytest.mark.real_time

HERE = Path(__file__).parent / "streams"
PROCESSES = 3
PATIENCE_S = 300


def command(program: str, tmp_path: Path) -> list[str]:
    if program == "count.py":
        return [sys.executable, str(HERE / program)]
    needs("java", "javac")
    jars = CACHE / f"kafka-streams-{KAFKA_VERSION}"
    try:
        if not jars.exists():
            fetch_jars(JAVA / "pom.xml", jars)
    except Unavailable as error:
        pytest.skip(str(error))
    subprocess.run(["javac", "-cp", f"{jars}/*", "-d", tmp_path, HERE / "Count.java"], check=True)
    # Each process unpacks RocksDB into its temporary directory, and a killed one leaves it there.
    return ["java", *LIGHT, f"-Djava.io.tmpdir={tmp_path}", "-cp", f"{jars}/*:{tmp_path}", "Count"]


class Words:
    """Sends words, and checks each committed count."""

    def __init__(self, producer: mk.Producer, consumer: mk.Consumer) -> None:
        self.producer, self.consumer, self.random = producer, consumer, Random(1)
        self.sent: Counter[bytes] = Counter()
        self.counted: Counter[bytes] = Counter()
        consumer.assign([("counts", 0)])

    def send(self) -> None:
        for _ in range(10):
            word = b"word %d" % self.random.randrange(50)
            self.producer.send("words", word, partition=self.random.randrange(PROCESSES))
            self.sent[word] += 1
        self.producer.flush()

    def wait_for(self, total: int, is_sending: bool = True) -> None:
        deadline = time.monotonic() + PATIENCE_S
        while self.counted.total() < total:
            assert time.monotonic() < deadline, f"{self.counted.total()} of {total} were counted"
            if is_sending:
                self.send()
            time.sleep(0.02)
            for record in self.consumer.poll(0):
                self.counted[record.key] += 1
                assert int(record.value) == self.counted[record.key], record


@pytest.mark.parametrize(
    ("program", "server_class"),
    [("Count.java", Minikafka), ("count.py", Minikafka), ("count.py", ApacheKafka)],
)
@pytest.mark.search("seeds", [range(5)])
def test_counts_are_exact_despite_kills(program, server_class, seeds, tmp_path: Path) -> None:
    """Each seed is a kill."""
    launcher = command(program, tmp_path)

    def start(number: int) -> subprocess.Popen[bytes]:
        with (tmp_path / f"output-{number}.txt").open("ab") as output:
            arguments = [server.address, str(tmp_path / f"state-{number}")]
            return subprocess.Popen([*launcher, *arguments], stdout=output, stderr=output)

    with (
        server_class(tmp_path, group_min_session_timeout_ms="3000") as server,
        mk.Admin(server.address) as admin,
        mk.Producer(server.address) as producer,
        mk.Consumer(
            server.address, isolation_level="read_committed", auto_offset_reset="earliest"
        ) as consumer,
    ):
        admin.create_topics([mk.NewTopic("words", PROCESSES), mk.NewTopic("counts", 1)])
        words, running = Words(producer, consumer), [start(each) for each in range(PROCESSES)]
        try:
            for kills, seed in enumerate(seeds, 1):
                words.random.seed(seed)
                words.wait_for(words.sent.total() + 500)  # so the last victim's work was redone
                for _ in range(words.random.randrange(50)):  # not always just after a commit
                    words.send()
                    time.sleep(0.02)
                victim = seed % PROCESSES
                assert running[victim].poll() is None, "it has ended by itself"
                running[victim].kill()
                running[victim].wait()
                running[victim] = start(victim)
                print(f"kill {kills}: {words.counted.total()} counted")
            words.wait_for(words.sent.total(), is_sending=False)
        finally:
            for process in running:
                process.kill()
                process.wait()
    assert words.counted == words.sent
    aborted = sum(each.stat().st_size // 34 for each in server.data.glob("*/*.txnindex"))
    print(f"{words.sent.total()} words; {aborted} entries for aborted transactions")
    assert aborted >= kills // 3, "too few kills have hit an open transaction"
