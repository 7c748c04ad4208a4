"""Transactions on a stand-alone broker: timers, restarts, epochs and late requests."""

import pytest

from minikafka.engine.disk.files import RealFile
from minikafka.engine.transaction.records import decode_record
from minikafka.engine.transaction.requests import Markers
from minikafka.engine.transaction.shard import LAST_EPOCH
from minikafka.wire import messages as m
from tests.engine.broker.talk import Conversation

from .writer import Writer, name_of

CONFIGS = {"transaction_state_log_num_partitions": 1, "offsets_topic_num_partitions": 1}


@pytest.fixture
def broker(tmp_path):
    broker = Conversation(tmp_path, **CONFIGS)
    broker.create(partitions=2)
    return broker


@pytest.fixture(params=["old", "new"])
def writer(request, broker):
    writer = Writer(broker.ask, is_new=request.param == "new")
    assert (writer.find(), writer.init(5_000)) == ("NONE", "NONE")
    return writer


def restart(broker):
    broker.start(**CONFIGS)
    broker.pass_time(100)


def set_epoch(broker, writer, epoch):
    shard = broker.broker.transactions.shard(writer.name)
    shard.write([shard.transactions[writer.name]._replace(epoch=epoch)], broker.now)
    writer.epoch = epoch


def test_a_transaction_times_out_and_its_producer_is_fenced(broker, writer):
    writer.write(b"a")
    broker.produce(b"plain")
    broker.pass_time(9_000)
    assert (writer.describe(), writer.read()) == ("Ongoing 0 [0]", [])
    broker.pass_time(2_000)
    assert (writer.describe(), writer.read()) == ("CompleteAbort 1 []", [b"plain"])
    assert writer.produce(b"b") == "INVALID_PRODUCER_EPOCH"
    assert writer.end(True) == ("INVALID_TXN_STATE" if writer.is_new else "PRODUCER_FENCED")


def test_an_unused_id_expires_with_a_tombstone(tmp_path):
    times = {"transactional_id_expiration_ms": 5_000}
    times["transaction_remove_expired_transaction_cleanup_interval_ms"] = 1_000
    broker = Conversation(tmp_path, **CONFIGS, **times)
    broker.create()
    idle, busy = Writer(broker.ask, "idle"), Writer(broker.ask, "busy")
    assert [idle.find(), idle.init(), busy.init(), busy.write(b"a")] == ["NONE"] * 4
    broker.pass_time(6_000)
    restart(broker)
    assert (idle.describe(), busy.describe()) == ("TRANSACTIONAL_ID_NOT_FOUND", "Ongoing 0 [0]")
    assert idle.write(b"b") == "INVALID_PRODUCER_ID_MAPPING"


def test_an_open_transaction_and_its_offsets_survive_a_restart(broker, writer):
    broker.ask(m.find_coordinator.FindCoordinatorRequest(key="g"), 3)
    assert [writer.write(b"a"), writer.add_group("g"), writer.commit_offset("g", 4)] == ["NONE"] * 3
    restart(broker)
    assert (writer.read(), writer.offset("g")) == ([], "UNSTABLE_OFFSET_COMMIT")
    assert (writer.write(b"b"), writer.end(True)) == ("NONE", "NONE")
    for _ in range(2):
        assert (writer.read(), writer.offset("g")) == ([b"a", b"b"], 4)
        restart(broker)


@pytest.mark.parametrize("is_commit", [True, False])
def test_the_next_coordinator_writes_the_markers(broker, writer, is_commit, monkeypatch):
    writer.write(b"a"), writer.write(b"b", 1)
    retry = writer.copy()
    with monkeypatch.context() as patch:
        patch.setattr(Markers, "write", lambda *arguments: None)
        assert writer.end(is_commit) == "NONE"
    assert retry.copy().end(is_commit) == "CONCURRENT_TRANSACTIONS"
    assert retry.copy().end(not is_commit) == "INVALID_TXN_STATE"
    assert Writer(broker.ask).init() == "CONCURRENT_TRANSACTIONS"
    assert writer.fetch().last_stable_offset == 0
    restart(broker)
    assert writer.read() + writer.read(index=1) == [b"a", b"b"] * is_commit
    assert (writer.fetch().last_stable_offset, retry.end(is_commit)) == (2, "NONE")


def test_a_deleted_topic_needs_no_marker(broker, writer):
    writer.write(b"a")
    broker.ask(m.delete_topics.DeleteTopicsRequest(topic_names=["t"], timeout_ms=1_000), 5)
    assert writer.end(True) == "NONE"
    assert writer.describe().startswith("CompleteCommit")


@pytest.mark.parametrize("how", ["commit", "timeout", "successor", "recovery"])
def test_a_producer_gets_a_new_id_when_its_epochs_are_used_up(broker, writer, how):
    set_epoch(broker, writer, LAST_EPOCH)
    first_id = writer.producer_id
    assert writer.write(b"a") == "NONE"
    if how == "timeout":
        broker.pass_time(11_000)
    elif how != "successor":
        retry = writer.copy()
        assert (writer.end(True), retry.end(True), retry.ids) == ("NONE", "NONE", writer.ids)
    if how in ("timeout", "successor"):
        writer.producer_id = writer.epoch = -1
    if how != "commit" or not writer.is_new:
        assert "NONE" in (writer.init(), writer.init())
    assert writer.producer_id != first_id
    assert (writer.write(b"b"), writer.end(True)) == ("NONE", "NONE")
    assert writer.read() == [b"a"] * (how in ("commit", "recovery")) + [b"b"]


@pytest.mark.parametrize("is_commit", [True, False])
def test_a_zombie_does_not_take_the_epoch_of_a_successor_with_the_old_protocol(broker, is_commit):
    zombie, successor = Writer(broker.ask), Writer(broker.ask, is_new=False)
    zombie.find(), zombie.init(), successor.init()
    assert (successor.write(b"a"), successor.end(is_commit)) == ("NONE", "NONE")
    for _ in range(2):
        assert zombie.end(is_commit) == "PRODUCER_FENCED"
        restart(broker)


def test_a_batch_cannot_overtake_one_whose_verification_has_failed(broker):
    writer = Writer(broker.ask, is_new=False)
    writer.find(), writer.init()
    assert writer.produce(b"a") == "INVALID_TXN_STATE"
    writer.add(0)
    assert writer.produce(b"b", sequence=1) == "OUT_OF_ORDER_SEQUENCE_NUMBER"
    assert (writer.produce(b"a"), writer.produce(b"b"), writer.end(True)) == ("NONE",) * 3
    assert writer.read() == [b"a", b"b"]


def test_with_kip_890_a_first_batch_must_have_sequence_zero(broker):
    writer = Writer(broker.ask)
    writer.find(), writer.init()
    assert writer.produce(b"b", sequence=1) == "OUT_OF_ORDER_SEQUENCE_NUMBER"
    assert (writer.produce(b"a"), writer.produce(b"b"), writer.end(True)) == ("NONE",) * 3
    assert writer.read() == [b"a", b"b"]


def mark(writer, epoch, coordinator_epoch=0, version=2):
    topics = [m.write_txn_markers.WritableTxnMarkerTopic("t", [0])]
    marker = m.write_txn_markers.WritableTxnMarker(
        writer.producer_id, epoch, True, topics, coordinator_epoch, version
    )
    answer = writer.ask(m.write_txn_markers.WriteTxnMarkersRequest([marker]), 2)
    return name_of(answer.markers[0].topics[0].partitions[0].error_code)


def test_a_late_marker_does_not_end_the_next_transaction(broker):
    writer = Writer(broker.ask)
    writer.find(), writer.init(), writer.write(b"a"), writer.end(True), writer.write(b"b")
    assert mark(writer, 0) == mark(writer, 1) == "INVALID_PRODUCER_EPOCH"
    assert mark(writer, 2, coordinator_epoch=-1) == "TRANSACTION_COORDINATOR_FENCED"
    assert writer.read() == [b"a"]


def test_a_marker_during_a_verification_makes_the_leader_ask_again(broker, monkeypatch):
    writer = Writer(broker.ask, is_new=False)
    writer.find(), writer.init(), writer.add(0)
    requests, deliver = broker.broker.own_requests, broker.broker.own_requests.on_response

    def abort_first(now, channel, response):
        monkeypatch.undo()
        broker.broker.transactions.shard("tx").end(*writer.ids, "abort", 0, now)
        broker.broker.timers.at(now, lambda now: deliver(now, channel, response))

    monkeypatch.setattr(requests, "on_response", abort_first)
    assert writer.produce(b"late") == "INVALID_TXN_STATE"
    found = writer.fetch()
    assert found.last_stable_offset == found.high_watermark == 1


def test_a_damaged_record_is_refused():
    with pytest.raises(Exception, match="has no version 9"):
        decode_record(b"\0\0\0\1a", b"\0\x09")


def test_each_step_reaches_the_disk_before_the_next_one_begins(broker, monkeypatch):
    """A kill can then strike anywhere in a turn, and leave no transaction torn or unknown."""
    writer, written = Writer(broker.ask), []
    writer.find(), writer.init(), writer.write(b"warm"), writer.end(True)

    def write_out(file, original=RealFile.write_out):
        if file.queue and file.path.endswith(".log"):
            written.append(file.path.partition("/")[0])
        original(file)

    monkeypatch.setattr(RealFile, "write_out", write_out)
    assert (writer.write(b"a"), writer.end(True)) == ("NONE", "NONE")
    state = "__transaction_state-0"
    assert written == [state, "t-0", state, "t-0", state]
