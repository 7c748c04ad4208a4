"""Stories for a log on a disk."""

from __future__ import annotations

from types import SimpleNamespace
from typing import Any

from minikafka.lab.course.scratch.judging import Run, batch, story
from minikafka.node import Node

FIRST = f"orders-0/{0:020}.log"
SIZE = len(batch(2))


def start_log(run: Run, count: int, size: int = 3, **configs: int) -> Any:
    """A machine whose node has only a `log`, with `count` batches of two records."""

    class Storage(Node):
        def start(self, now: int) -> None:
            self.log = run.kafka.segments.Log(self, "orders", 0, run.kafka.Config(**configs))

    host: Any = run.sim.server(lambda: Storage("broker-1"))
    for number in range(count):
        host.node.log.append(batch(2, 2 * number, size))
        end, wanted = host.node.log.end_offset, 2 * number + 2
        assert end == wanted, f"the log has got {wanted} records, but its end_offset is {end}"
        run.sim.run(10)
    return host


@story("Log.append")
def appends(run: Run) -> None:
    """Three batches of two records are appended."""
    stored, given = start_log(run, 3).files.read(FIRST), [batch(2, at) for at in (0, 2, 4)]
    assert stored == b"".join(given), f"the file has {len(stored)} bytes, not those {3 * SIZE}"
    fields = "base_offset", "last_offset", "size_bytes", "leader_epoch"
    events = [[it.what.get(name) for name in fields] for it in run.trace.of("append")]
    assert events == [[at, at + 1, SIZE, 0] for at in (0, 2, 4)], (
        f"the pictures need an `append` event for each batch, with {fields}; yours have {events}"
    )


@story("Log.append")
def rolls(run: Run) -> None:
    """Exactly three batches fit into a segment. Seven are appended, and then the power fails."""
    host = start_log(run, 7, log_segment_bytes=3 * SIZE)

    def counts() -> dict[int, int]:
        names = host.files.list("orders-0")
        return {int(it[:-4]): len(host.files.read(f"orders-0/{it}")) // SIZE for it in names}

    wanted = {0: 3, 6: 3, 12: 1}
    assert counts() == wanted, f"by first offset, the files have {counts()} batches, not {wanted}"
    events = [each.what.get("base_offset") for each in run.trace.of("roll")]
    assert events == [6, 12], f"the `roll` events must have the base_offset 6 and 12, not {events}"
    node = host.node
    host.crash()
    if (left := counts()) != wanted:  # for the picture
        end = min(at + 2 * left.get(at, 0) for at in wanted if left.get(at) != wanted[at])
        node.log.emit("truncate", offset=end)
    assert left == wanted, f"the power failure has left {left} batches. Is each one flushed?"


@story("Log.append")
def large_batch(run: Run) -> None:
    """The first batch is larger than a whole segment."""
    log = start_log(run, 1, log_segment_bytes=10).node.log
    assert len(log.segments) == 1, "the log has rolled although its segment was still empty"


@story("Segment.position_of")
def finds(run: Run) -> None:
    """The second segment has 12 batches of about 1 kB, with the offsets 24 to 47."""
    size = len(batch(2, size=500))
    segment = start_log(run, 24, 500, log_segment_bytes=12 * size).node.log.segments[1]
    for offset in (*range(24, 51), 23, 0):
        found, wanted = segment.position_of(offset), min(max(offset - 24, 0) // 2, 12) * size
        assert found == wanted, f"position_of({offset}) returns {found!r} instead of {wanted}"


@story("Segment.position_of")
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


@story("Log.recover_segment")
def restarts(run: Run) -> None:
    """The broker restarts after three batches of two records. Nothing is damaged."""
    host = start_log(run, 3)
    host.crash()
    host.restart()
    end = host.node.log.end_offset
    assert end == 6, f"after the restart, the log ends at offset {end} instead of 6"


@story("Log.recover_segment")
def is_torn(run: Run) -> None:
    """A log has six records. The power fails while the next batch is written."""
    host = start_log(run, 3)
    for kept in (SIZE - 1, 61, 20):
        host.files.open(FIRST).append(batch(2, 6)[:kept])
        host.kill()
        host.restart()
        end = host.node.log.end_offset
        assert end == 6, f"with {kept} of its {SIZE} bytes, the log ends at {end} instead of 6"


@story("Log.recover_segment")
def is_damaged(run: Run) -> None:
    """The disk changes one byte in the second of three batches. Each has two records."""
    host = start_log(run, 3)
    host.crash()
    host.files.rot(FIRST, 2 * SIZE - 3)
    host.restart()
    end = host.node.log.end_offset
    assert end == 2, f"the log ends at {end}, but must end before the damaged batch, at 2"
