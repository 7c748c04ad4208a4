"""A read_committed consumer gets exactly the committed records, whatever happens to the log."""

from random import Random

import pytest

from minikafka.wire import messages as m
from tests.engine.broker.talk import Conversation
from tests.waiting import wait_until

from .writer import Writer

CONFIGS = {"transaction_state_log_num_partitions": 1, "log_retention_check_interval_ms": 1_000}


class Model:
    """Three producers, and the outcome of each record: None while its transaction is open."""

    def __init__(self, root, seed):
        self.root, self.random = root, Random(seed)
        self.broker = Conversation(root, **CONFIGS)
        self.broker.create(**{"internal.segment.bytes": 600, "index_interval_bytes": 100})
        self.writers = [Writer(self.broker.ask, f"w{n}", is_new=n > 0) for n in range(3)]
        for writer in self.writers:
            writer.find(), writer.init(900_000)
        self.log = []  # [offset, value, writer, outcome]
        self.start = 0

    def write(self):
        writer, offset = (
            self.random.choice(self.writers),
            self.writers[0].fetch(self.start).high_watermark,
        )
        assert writer.write(b"%d" % offset) == "NONE"
        self.log.append([offset, b"%d" % offset, writer, None])

    def end(self):
        writer, is_commit = self.random.choice(self.writers), self.random.random() < 0.5
        if rows := [row for row in self.log if row[2:] == [writer, None]]:
            assert writer.end(is_commit) == "NONE"
            for row in rows:
                row[3] = is_commit

    def restart(self, damage=None):
        if damage or self.random.random() < 0.5:
            self.broker.stop()
        if damage:
            damage(sorted(self.root.glob("t-0/*.txnindex")))
        self.broker.start(**CONFIGS)
        self.broker.pass_time(10)

    def lose_indexes(self):
        self.restart(lambda paths: [path.unlink() for path in paths])

    def tear_index(self):
        def tear(paths):
            for path in self.random.sample(paths, min(1, len(paths))):
                path.write_bytes(path.read_bytes()[:-5])

        self.restart(tear)

    def delete_records(self):
        self.start = self.random.randint(self.start, max(self.start, self.stable_offset() - 5))
        partition = m.delete_records.DeleteRecordsPartition(0, self.start)
        topics = [m.delete_records.DeleteRecordsTopic("t", [partition])]
        self.broker.ask(m.delete_records.DeleteRecordsRequest(topics, 1_000), 2)
        self.broker.pass_time(1_100)

    def stable_offset(self):
        end = self.writers[0].fetch(self.start).high_watermark
        return next((row[0] for row in self.log if row[3] is None), end)

    def check(self):
        reader, stable = self.writers[0], self.stable_offset()
        assert reader.fetch(self.start).last_stable_offset == stable
        offset = self.random.randint(self.start, stable)
        limit = self.random.choice([1, 200, 1 << 20])
        expected = [row[1] for row in self.log if offset <= row[0] < stable and row[3]]
        assert reader.read(offset, partition_max_bytes=limit) == expected


@pytest.mark.slow
@pytest.mark.parametrize("seed", [0, 1, 10])
def test_a_consumer_reads_the_committed_records_from_any_offset(tmp_path, seed):
    model = Model(tmp_path, seed)
    steps = [model.write, model.end, model.restart, model.lose_indexes, model.tear_index]
    for step in model.random.choices([*steps, model.delete_records], [20, 10, 2, 1, 1, 1], k=120):
        step()
        model.check()


def test_compaction_removes_aborted_records_and_their_index(tmp_path):
    broker = Conversation(tmp_path, **CONFIGS, log_cleaner_backoff_ms=100)
    broker.create(cleanup_policy="compact", min_cleanable_dirty_ratio=0.01, segment_ms=1)
    writer = Writer(broker.ask)
    writer.find(), writer.init()
    for value, is_commit in (b"kept", True), (b"aborted", False), (b"open", None):
        broker.pass_time(10)
        assert writer.produce(value, now=broker.now, key=b"k") == "NONE"
        assert is_commit is None or writer.end(is_commit) == "NONE"
    assert [path.stat().st_size for path in sorted(tmp_path.glob("t-0/*.txnindex"))] == [34]
    wait_until(lambda: broker.pass_time(100) or not list(tmp_path.glob("t-0/*.txnindex")))
    assert b"aborted" not in b"".join(path.read_bytes() for path in tmp_path.glob("t-0/*.log"))
    assert writer.read() == [b"kept"]
    broker.start(**CONFIGS)
    broker.pass_time(10)
    assert (writer.end(True), writer.read()) == ("NONE", [b"kept", b"open"])
