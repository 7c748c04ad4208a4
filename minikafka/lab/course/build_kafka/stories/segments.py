"""Stories for a log on a disk."""

from __future__ import annotations

from collections.abc import Iterable
from struct import pack
from types import SimpleNamespace
from typing import Any

from minikafka import viz
from minikafka.lab.course.build_kafka.judging import Run, batch, story
from minikafka.node import Node
from minikafka.simulator.disk import MemoryFiles

FIRST = f"orders-0/{0:020}.log"
SIZE = len(batch(2))


def listed(values: Iterable[object]) -> str:
    """Words for a sentence, such as "0, 6 and 12"."""
    *others, last = [*map(str, values)] or ["no"]
    return f"{', '.join(others)} and {last}" if others else last


def start_log(run: Run, count: int, size: int = 3, **configs: int) -> Any:
    """A machine whose node has only a `log`, with `count` batches of two records."""
    run.picture = None

    class Storage(Node):
        def start(self, now: int) -> None:
            self.log = run.kafka.segments.Log(self, "orders", 0, run.kafka.Config(**configs))

    with run.during("A broker starts with an empty disk, and opens its log."):
        host: Any = run.sim.server(lambda: Storage("broker-1"))
    for number in range(count):
        host.node.log.append(batch(2, 2 * number, size))
        end, wanted = host.node.log.end_offset, 2 * number + 2
        assert end == wanted, f"the log has got {wanted} records, but its end_offset is {end}"
        run.sim.run(10)
    return host


def show_files(run: Run, log: Any, **question: Any) -> None:
    """Let the picture show the right search or recovery, in the files as they are now."""
    files = MemoryFiles()
    files.make_directory(log.path)
    for segment in log.segments:
        name = f"{log.path}/{segment.base_offset:020}"
        entries = []
        for _, position in segment.index[1:]:  # Kafka's index file has a batch's last offset
            _, header = next(segment.headers(position))
            entries.append(pack(">II", header.last_offset - segment.base_offset, position))
        files.replace(f"{name}.log", log.node.files.read(f"{name}.log"))
        files.replace(f"{name}.index", b"".join(entries))
    title = "What your function must find"
    run.picture = lambda: viz.SegmentBrowser(log.path, files=files, title=title, **question)


@story("Log.append", promise="The log stores each batch as it is, and reports it.")
def appends(run: Run) -> None:
    """Three batches of two records are appended."""
    files = start_log(run, 3).files
    stored, given = files.read(FIRST), [batch(2, at) for at in (0, 2, 4)]
    count = len(files.list("orders-0"))
    assert count == 1, f"all three batches fit into one segment, but the log has {count}"
    assert stored == b"".join(given), f"the file has {len(stored)} bytes, not those {3 * SIZE}"
    events = run.trace.of("append")
    assert len(events) == 3, f"three batches need three `append` events, not {len(events)}"


@story("Log.append", promise="An `append` event describes its own batch.")
def reports(run: Run) -> None:
    """Batches of different sizes are appended, each under a new leader. The third does not fit."""
    log = start_log(run, 0, log_segment_bytes=2 * SIZE).node.log
    for size, offset, epoch in (2, 0, 1), (1, 2, 2), (3, 3, 5):
        log.append(data := batch(size, offset, epoch=epoch))
        offsets = {"base_offset": offset, "last_offset": offset + size - 1}
        when = f"after a batch of the leader epoch {epoch}"
        run.expect_event("append", when, **offsets, size_bytes=len(data), leader_epoch=epoch)


@story("Log.append", promise="Segments keep their limit, and a crash loses no appended batch.")
def rolls(run: Run) -> None:
    """Exactly three batches fit into a segment. Seven are appended, and then the power fails."""
    host = start_log(run, 7, log_segment_bytes=3 * SIZE)

    def counts() -> dict[int, int]:
        names = host.files.list("orders-0")
        return {int(it[:-4]): len(host.files.read(f"orders-0/{it}")) // SIZE for it in names}

    wanted, got = {0: 3, 6: 3, 12: 1}, counts()
    assert got == wanted, (
        f"the files begin at offset {listed(got)}, and have {listed(got.values())} batches. "
        "They must begin at 0, 6 and 12, and have 3, 3 and 1"
    )
    assert run.trace.of("roll"), "there is no `roll` event"
    events = listed(each.what.get("base_offset") for each in run.trace.of("roll"))
    assert events == "6 and 12", f"the `roll` events have {events} as base_offset, not 6 and 12"
    host.crash()
    left = sum(counts().values())
    assert left == 7, f"the power failure has left {left} of the 7 batches. Is each one flushed?"
    run.picture = run.draw


@story("Log.append", promise="Segments keep their limit.")
def almost_fits(run: Run) -> None:
    """A second batch is one byte too large for the rest of its segment."""
    limit = 2 * SIZE - 1
    size = start_log(run, 2, log_segment_bytes=limit).node.log.segments[0].size_bytes
    assert size <= limit, f"the first segment has {size} bytes, but its limit is {limit}"


@story("Log.append", promise="An empty segment takes a batch of any size.")
def large_batch(run: Run) -> None:
    """The first batch is larger than a whole segment."""
    log = start_log(run, 1, log_segment_bytes=10).node.log
    assert len(log.segments) == 1, "the log has rolled although its segment was still empty"


@story("Segment.position_of", promise="A reader begins at the batch that has its offset.")
def finds(run: Run) -> None:
    """The second segment has 12 batches of about 1 kB, with the offsets 24 to 47."""
    size = len(batch(2, size=500))
    log = start_log(run, 24, 500, log_segment_bytes=12 * size).node.log
    for offset in (*range(24, 51), 23, 0):
        wanted = min(max(offset - 24, 0) // 2, 12) * size
        found = log.segments[1].position_of(offset)
        if found != wanted and 24 <= offset < 48:
            show_files(run, log, offset=offset)
        assert found == wanted, f"position_of({offset}) returns {found!r} instead of {wanted}"
    show_files(run, log, offset=37)


@story("Segment.position_of", promise="A search in a large segment needs only a few reads.")
def uses_the_index(run: Run) -> None:
    """A segment has 100 batches of about 1 kB, and an entry in its index for every fourth."""
    (segment,), reads = start_log(run, 100, 500).node.log.segments, []

    def read(position: int, count: int, file: Any = segment.file) -> Any:
        reads.append(position)
        return file.read(position, count)

    segment.file = SimpleNamespace(read=read, size_bytes=segment.size_bytes)
    for offset in (190, 100, 7):
        reads.clear()
        segment.position_of(offset)
        assert len(reads) <= 10, f"finding {offset} takes {len(reads)} reads. Start at the index"


@story("Log.recover_segment", promise="A restart loses no intact batch.")
def restarts(run: Run) -> None:
    """The broker restarts after three batches of two records. Nothing is damaged."""
    host = start_log(run, 3)
    show_files(run, host.node.log, recovery=True)
    host.crash()
    host.restart()
    end = host.node.log.end_offset
    assert end == 6, f"after the restart, the log ends at offset {end} instead of 6"
    assert len(host.files.read(FIRST)) == 3 * SIZE, "intact batches are cut off. Remember each one"


@story("Log.recover_segment", promise="A log never has a part of a batch.")
def is_torn(run: Run) -> None:
    """A log has six records. The power fails while the next batch is written."""
    host = start_log(run, 3)
    for kept in (SIZE - 1, 61, 20):
        host.files.open(FIRST).append(batch(2, 6)[:kept])
        show_files(run, host.node.log, recovery=True)
        host.kill()
        host.restart()
        end = host.node.log.end_offset
        assert end == 6, (
            f"the last batch has only {kept} of its {SIZE} bytes, so the log must end at 6, but it "
            f"ends at {end}"
        )


@story("Log.recover_segment", promise="A log has no damaged batch, and no gap.")
def is_damaged(run: Run) -> None:
    """The disk changes one byte in the second of three batches. Each has two records."""
    host = start_log(run, 3)
    host.files.rot(FIRST, 2 * SIZE - 3)
    show_files(run, host.node.log, recovery=True)
    host.crash()
    host.restart()
    end = host.node.log.end_offset
    assert end == 2, f"the log ends at {end}, but must end before the damaged batch, at 2"
