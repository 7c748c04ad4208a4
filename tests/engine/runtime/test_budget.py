"""Half-sent requests share a memory budget, and cannot keep other requests out."""

from __future__ import annotations

import struct
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from random import Random

import pytest

import minikafka as mk
from minikafka.engine.launch.serve import local_broker
from minikafka.engine.runtime import network, request_memory, stream
from minikafka.engine.runtime.stream import FIRST_FRAME_BYTES, STALL_US, Budget, FrameReader
from minikafka.engine.runtime.tcp import Driver
from minikafka.node import MS
from minikafka.wire.messages.fetch import FetchPartition, FetchRequest, FetchTopic
from minikafka.wire.messages.produce import PartitionProduceData, ProduceRequest, TopicProduceData
from tests.waiting import wait_until

from .test_tcp import Raw

MB = 1 << 20


# --- the readers, without sockets ---
def begun(size: int, budget: Budget) -> FrameReader:
    reader = FrameReader(1 << 30, budget)
    assert not list(reader.feed(memoryview(struct.pack(">i", size))))
    return reader


def receive(reader: FrameReader, count: int) -> bool:
    """Receive up to `count` bytes, as far as the budget allows. Returns whether that is all."""
    while count and (room := reader.room()):
        step = min(count, len(room))
        room.release()
        count -= step
        if reader.received(step) is not None:
            return True
    return False


@pytest.mark.parametrize("seed", range(10))
def test_frames_stay_within_the_budget_and_all_finish(seed: int) -> None:
    random, budget = Random(seed), Budget(MB)
    readers = [begun(random.randrange(1, MB + MB // 4), budget) for _ in range(20)]
    while readers:
        reader = random.choice(readers)
        if receive(reader, random.randrange(200_000)):
            reader.release()
            readers.remove(reader)
        assert 0 <= budget.free_bytes == MB - sum(each.held_bytes for each in readers)
        assert not readers or any(each.fits() for each in readers)
    assert budget.free_bytes == MB


def test_a_length_costs_nothing_and_a_small_frame_needs_no_budget() -> None:
    budget = Budget(MB)
    holder = begun(MB, budget)
    assert budget.free_bytes == MB
    assert not receive(holder, MB - 1) and budget.free_bytes == 0
    assert receive(begun(FIRST_FRAME_BYTES, budget), MB)
    assert not receive(large := begun(FIRST_FRAME_BYTES + 1, budget), MB) and large.is_starved


def test_ordinary_frames_do_not_fill_the_budget_with_beginnings() -> None:
    budget = Budget(4 * MB)
    readers = [begun(MB, budget) for _ in range(40)]
    for reader in readers:
        receive(reader, FIRST_FRAME_BYTES + 1)
    assert sum(receive(reader, MB) for reader in readers) == 4


@pytest.mark.parametrize(("step", "stalls"), [(0, True), (100, True), (MB // 10, False)])
def test_a_trickle_counts_as_a_stall(step: int, stalls: bool) -> None:
    reader = begun(MB, Budget(MB))
    receive(reader, MB // 2 + 1)
    for now in (0, STALL_US // 2):
        assert not reader.has_stalled(now)
        receive(reader, step)
    assert reader.has_stalled(STALL_US) == stalls


# --- a broker ---
@pytest.fixture
def broker() -> Iterator[Driver]:
    with local_broker(queued_max_request_bytes=4 * MB) as driver:
        yield driver


def large(raw: Raw, size: int) -> bytes:
    """A request that the broker answers with an error."""
    topic = TopicProduceData("none", partition_data=[PartitionProduceData(0, bytes(size))])
    return raw.frame(body=ProduceRequest(acks=1, topic_data=[topic]), version=9)


def ask(broker: Driver, size: int) -> int:
    raw = Raw(broker)
    with raw.sock:
        raw.sock.sendall(large(raw, size))
        return raw.answer().correlation_id


def test_large_senders_take_turns(broker: Driver, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(stream, "STALL_US", 600_000 * MS)  # no help from closing connections
    sizes = [3 * MB] * 6 + [MB, 6 * MB]
    with ThreadPoolExecutor(len(sizes)) as pool:
        assert list(pool.map(lambda size: ask(broker, size), sizes)) == [1] * len(sizes)
    wait_until(lambda: broker.network._memory.budget.free_bytes == 4 * MB)


@pytest.mark.parametrize("how", ["half sent", "behind a fetch"])
def test_a_stalled_request_is_closed_when_another_needs_its_memory(
    broker: Driver, how: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(stream, "STALL_US", 600_000 * MS)
    monkeypatch.setattr(network, "STALL_CHECK_US", 10 * MS)
    stalled = Raw(broker)
    if how == "half sent":
        stalled.sock.sendall(large(stalled, 3 * MB)[:-1])
    else:
        with mk.Admin(broker.address) as admin:
            admin.create_topics([mk.NewTopic("empty")])
        topic = FetchTopic(topic="empty", partitions=[FetchPartition(partition_max_bytes=MB)])
        fetch = FetchRequest(max_wait_ms=600_000, min_bytes=1, topics=[topic])
        stalled.sock.sendall(stalled.frame(body=fetch, version=11) + large(stalled, 3 * MB))
    wait_until(lambda: broker.network._memory.budget.free_bytes < MB)
    with ThreadPoolExecutor() as pool:
        waiting = pool.submit(ask, broker, 2 * MB)
        wait_until(lambda: broker.network._memory.starved)
        assert ask(broker, 100) == ask(broker, MB // 2) == 1 and not waiting.done()
        readers = [each.reader for each in broker.network.connections.copy().values()]
        first = max(readers, key=lambda reader: reader.held_bytes)
        wait_until(lambda: first._filled >= 3 * MB)
        first._progress = -600_000 * MS, 3 * MB  # ten minutes pass for it alone
        assert waiting.result() == 1
    assert stalled.sock.recv(1) == b""


def test_freed_memory_goes_to_the_smallest_request(
    broker: Driver, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(stream, "STALL_US", 600_000 * MS)
    holder, *others = [Raw(broker) for _ in range(5)]
    holder.sock.sendall(struct.pack(">i", 4 * MB) + bytes(4 * MB - 1))
    wait_until(lambda: broker.network._memory.budget.free_bytes == 0)
    for other in others:
        other.sock.sendall(struct.pack(">i", 2 * MB) + bytes(FIRST_FRAME_BYTES + 1))
    wait_until(lambda: len(broker.network._memory.starved) == 4)
    with ThreadPoolExecutor() as pool:
        waiting = pool.submit(ask, broker, MB)
        wait_until(lambda: len(broker.network._memory.starved) == 5)
        holder.sock.close()
        assert waiting.result() == 1
    for other in others:
        other.sock.close()


def test_the_number_of_half_sent_requests_is_limited(
    broker: Driver, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(request_memory, "MAX_HALF_SENT", 2)
    raws = [Raw(broker) for _ in range(4)]
    for raw in raws:
        raw.sock.sendall(large(raw, 100)[:-1])
        assert ask(broker, 100) == 1  # so the broker has read that too
        if raw is raws[0]:
            raw.sock.sendall(b"\0")
            raw.answer()
    assert raws[1].sock.recv(1) == b""
    raws[0].sock.sendall(large(raws[0], 100))
    for raw in raws[2:]:
        raw.sock.sendall(b"\0")
    assert all(raw.answer() for raw in (raws[0], *raws[2:]))


def test_a_memory_error_closes_only_its_connection(
    broker: Driver, monkeypatch: pytest.MonkeyPatch
) -> None:
    room = FrameReader.room

    def failing(reader: FrameReader) -> memoryview | None:
        buffer = room(reader)
        if reader.held_bytes > 2 * MB:
            raise MemoryError
        return buffer

    monkeypatch.setattr(FrameReader, "room", failing)
    with pytest.raises(ConnectionError):
        ask(broker, 3 * MB)
    assert ask(broker, MB) == 1
    wait_until(lambda: broker.network._memory.budget.free_bytes == 4 * MB)
