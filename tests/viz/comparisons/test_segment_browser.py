"""The segment browser reads the stored files and matches the broker's lookups and truncation."""

from __future__ import annotations

import shutil
from pathlib import Path
from random import Random
from typing import Any

import pytest

pytest.importorskip("anywidget", reason="needs the lab extra")

from minikafka.engine.admin import NewTopic
from minikafka.engine.disk.files import RealFiles
from minikafka.engine.log.config import LogConfig
from minikafka.engine.log.gaps import accept_gaps
from minikafka.engine.log.log import Log
from minikafka.engine.log.recovery import open_log
from minikafka.engine.log.timestamps import offset_for_timestamp
from minikafka.record.batch import HEADER_BYTES
from minikafka.record.builder import BatchBuilder
from minikafka.record.compression import Compression
from minikafka.simulator.disk import MemoryFiles
from minikafka.simulator.simulator import Simulator
from minikafka.viz import SegmentBrowser
from minikafka.viz.views.segments import directory, recovery
from minikafka.viz.views.segments.directory import Directory
from minikafka.viz.views.segments.recovery import Recovery
from minikafka.viz.views.segments.search import Batch
from minikafka.viz.views.segments.stored_log import StoredLog
from minikafka.wire.errors import ErrorCode, KafkaError
from tests.viz.views.frames import frames_of, texts_in
from tests.viz.views.helpers import click, says, steps_of
from tests.viz.views.helpers import show as show

FIRST_MS = 1_700_000_000_000
SMALL = LogConfig(segment_bytes=5_000, index_interval_bytes=500)
NAME = "orders-0"


def a_log(files: Any, batches: int = 60, config: LogConfig = SMALL, seed: int = 7) -> Log:
    """Batches of 1 to 6 records, some compressed, whose times sometimes go back."""
    random, now = Random(seed), FIRST_MS
    log = open_log(files, NAME, config, FIRST_MS * 1_000, None, clean=False)
    for number in range(batches):
        batch = BatchBuilder(Compression.NONE if number % 5 else Compression.GZIP)
        for _ in range(random.randint(1, 6)):
            now += random.randint(0, 400)
            value = b"x" * random.randint(5, 60)
            batch.append(now - random.randint(0, 900), random.choice([b"bob", b"carol"]), value)
        log.append(batch.build(), now * 1_000, number // 40)
    files.write_out()
    return log


def path_of(log: Log, segment: int = -1, suffix: str = ".log") -> str:
    return log.segments[segment].path + suffix


def read(files: Any) -> StoredLog:
    return StoredLog(Directory(NAME, files))


def batches_of(files: Any, segment: int) -> list[Batch]:
    return list(read(files).files[segment].whole_batches())


def labels_of(browser: SegmentBrowser) -> list[str]:
    """The labels of the last picture. Every step must fit a narrow picture too."""
    steps_of(browser, 300)
    return list(steps_of(browser)[-1]["labels"])


# -- what is there ------------------------------------------------------------------------------


def test_a_directory_is_what_the_log_says_of_itself() -> None:
    log = a_log(files := MemoryFiles())
    found = read(files)
    assert found.recovery.end == log.log_end_offset and found.recovery.outcome["cut"] is None
    assert [(s.base, s.size_bytes, len(s.index), len(s.time_index)) for s in found.files] == [
        (s.base_offset, s.size_bytes, s.index_entries, s.time_index_entries)
        for s in log.statistics().segments
    ]
    assert sum(len(batches_of(files, at)) for at in range(len(found.files))) == 60


def test_reading_a_disk_leaves_it_as_it_is(tmp_path: Path) -> None:
    a_log(files := RealFiles(str(tmp_path)))
    files.write_out()
    before = {path: (path.stat().st_mtime_ns, path.read_bytes())
              for path in sorted(tmp_path.rglob("*")) if path.is_file()}  # fmt: skip
    browser = SegmentBrowser(str(tmp_path / NAME), offset=100)
    assert browser.answer["found"]["base_offset"] <= 100
    assert SegmentBrowser(tmp_path / NAME, recovery=True).svg()
    assert SegmentBrowser(tmp_path / NAME, timestamp_ms=FIRST_MS).answer["found"]
    after = {path: (path.stat().st_mtime_ns, path.read_bytes())
             for path in sorted(tmp_path.rglob("*")) if path.is_file()}  # fmt: skip
    assert after == before
    with pytest.raises(FileNotFoundError):
        SegmentBrowser(str(tmp_path / "nowhere-0"))
    assert not (tmp_path / "nowhere-0").exists()


def test_a_simulated_broker(tmp_path: Path) -> None:
    sim = Simulator(seed=7)
    broker = sim.broker()
    sim.admin().create_topics([NewTopic("orders", configs={"segment.bytes": "1048576"})])
    producer = sim.producer()
    for number in range(12):
        producer.send("orders", b"%d" % number * 200_000, key=b"bob").result()
    browser = SegmentBrowser(NAME, files=broker.files, offset=9)
    assert browser.answer["found"]["offset"] == 9
    assert len(browser.log["files"]) > 1


def test_what_a_running_kafka_keeps_free_is_no_entry() -> None:
    """Kafka gives the active segment's index files 10 MB of zeros in advance."""
    log = a_log(files := MemoryFiles())
    plain = SegmentBrowser(NAME, files=files, offset=190).log
    for suffix in (".index", ".timeindex"):
        files.open(path_of(log, -1, suffix)).append(bytes(12 * 1_000))
    assert len(read(files).files[-1].time_index) == log.statistics().segments[-1].time_index_entries
    assert SegmentBrowser(NAME, files=files, offset=190).log == plain


def test_a_file_that_goes_while_the_directory_is_read() -> None:
    """Retention does this in a running broker."""
    a_log(files := MemoryFiles())
    listed = [[*files.list(NAME), f"{999:020}.log"], files.list(NAME)]

    class Changing(directory.OnDisk):
        def __init__(self) -> None:
            super().__init__("")
            self.exists, self.read = files.exists, files.read  # type: ignore[method-assign]

        def list(self, path: str = "") -> list[str]:
            return listed.pop(0)

        def open(self, path: str) -> Any:
            if not files.exists(path):
                raise FileNotFoundError(path)
            return files.open(path)

    assert SegmentBrowser(NAME, files=Changing()).log == SegmentBrowser(NAME, files=files).log


# -- what is found ------------------------------------------------------------------------------


@pytest.mark.slow
@pytest.mark.sample(where=lambda interval: interval == 500)
@pytest.mark.parametrize("interval", [0, 500, 1_000_000], ids=["dense", "sparse", "empty"])
def test_each_offset_is_found_where_the_log_finds_it(interval: int) -> None:
    """Every offset, before the start and beyond the end too; also with no index entry at all."""
    config = LogConfig(segment_bytes=5_000, index_interval_bytes=interval)
    log = a_log(files := MemoryFiles(), config=config)
    log.advance_log_start_offset(9)
    files.replace("log-start-offset-checkpoint", b"0\n1\norders 0 9\n")
    found = read(files)
    for offset in range(-1, log.log_end_offset + 3):
        search = found.find_offset(offset)
        try:
            there = log.read(offset, 1)
        except KafkaError as error:
            assert error.code == ErrorCode.OFFSET_OUT_OF_RANGE
            assert search == {"error": "OFFSET_OUT_OF_RANGE"}
            continue
        if not there.size_bytes:
            assert search == {"error": "NONE"}
            continue
        assert search["found"] == there.first_offset
        segment = log.segments[log.base_offsets.index(search["base"])]
        place = segment.find(offset)
        assert place is not None and search["bytes"][0] == place.position
        assert search["start"] == segment.offset_index.lookup(offset)[1]


@pytest.mark.slow
@pytest.mark.sample(where=lambda interval: interval == 500)
@pytest.mark.parametrize("interval", [0, 500, 1_000_000], ids=["dense", "sparse", "empty"])
def test_each_timestamp_is_found_where_the_log_finds_it(interval: int) -> None:
    config = LogConfig(segment_bytes=5_000, index_interval_bytes=interval)
    log = a_log(files := MemoryFiles(), config=config)
    log.advance_log_start_offset(9)
    files.replace("log-start-offset-checkpoint", b"0\n1\norders 0 9\n")
    found = read(files)
    last = log.segments[-1].largest[0]
    for timestamp in [0, last, last + 1, *range(FIRST_MS - 900, last + 700, 97)]:
        there, search = offset_for_timestamp(log, timestamp), found.find_timestamp(timestamp)
        assert search.get("record") == (there and [there.offset, there.timestamp])


def without_batch(files: MemoryFiles, log: Log, segment: int, which: int) -> None:
    """Take a batch out of a segment, as compaction does, and its index entries with it."""
    path = path_of(log, segment)
    batch = batches_of(files, segment)[which]
    data = files.read(path)
    files.replace(path, data[: batch.place] + data[batch.end_place :])
    for suffix in (".index", ".timeindex"):
        files.replace(path_of(log, segment, suffix), b"")


def test_a_compacted_log_has_gaps() -> None:
    log = a_log(files := MemoryFiles())
    gone = batches_of(files, 1)[5]
    without_batch(files, log, 1, 5)
    without_batch(files, log, 0, -1)
    files.replace(".kafka_cleanshutdown", b"{}")
    again = open_log(files, NAME, SMALL, FIRST_MS * 1_000, None, clean=True)
    for offset in (gone.first, gone.end - 1, log.base_offsets[1] - 1):
        browser = SegmentBrowser(NAME, files=files, offset=offset)
        assert browser.answer["found"]["base_offset"] == again.read(offset, 1).first_offset > offset
        assert f"Offset {offset} is gone, as after compaction" in browser.text()
        assert "⋮" not in labels_of(browser), "no file is left out"
    assert "because …0000.log ends too early" in browser.text()
    row = browser.log["files"][1]
    assert (row["ends"][4], row["offsets"][5]) == (gone.first, gone.end), "no box has the gap"


@pytest.mark.slow
def test_a_lying_index_entry_is_noticed_as_the_broker_notices_it() -> None:
    log = a_log(files := MemoryFiles())
    path = path_of(log, 1, ".index")
    good = files.read(path)
    relative, _ = read(files).files[1].index[2]
    wanted = log.base_offsets[1] + relative + 1
    for position in (1_000_000, 17):
        lie = relative.to_bytes(4, "big") + position.to_bytes(4, "big")
        files.replace(path, good[:16] + lie + good[24:])
        browser = SegmentBrowser(NAME, files=files, offset=wanted)
        assert browser.answer["found"]["base_offset"] <= wanted
        assert "is wrong, so it is not used" in browser.text() and labels_of(browser)
        damaged: list[str] = []
        stored = lambda kind, damaged=damaged, **_: damaged.append(kind)  # noqa: E731
        opened = open_log(files, NAME, SMALL, FIRST_MS * 1_000, stored, clean=True)
        assert opened.read(wanted, 1).first_offset == browser.answer["found"]["base_offset"]
        assert "index_rebuilt" in damaged


def test_a_lying_time_entry_is_noticed() -> None:
    log = a_log(files := MemoryFiles())
    path, (timestamp, relative) = path_of(log, 1, ".timeindex"), read(files).files[1].time_index[3]
    data = files.read(path)
    lie = (timestamp + 1).to_bytes(8, "big") + relative.to_bytes(4, "big")
    files.replace(path, data[:36] + lie + data[48:])
    wanted = offset_for_timestamp(log, timestamp + 2)
    browser = SegmentBrowser(NAME, files=files, timestamp_ms=timestamp + 2)
    assert wanted is not None and browser.answer["found"]["offset"] == wanted.offset
    assert "no valid earlier entry" in browser.steps[2]


# -- what is torn -------------------------------------------------------------------------------


@pytest.mark.release
def test_the_cut_is_where_recovery_cuts() -> None:
    """This holds for any remainder of the tail and any position of a corrupt byte."""
    random = Random(3)
    for _ in range(40):
        log = a_log(files := MemoryFiles(), batches=40)
        segment = random.randrange(len(log.segments))
        path, size = path_of(log, segment), log.segments[segment].size_bytes
        if random.random() < 0.5:
            files.open(path).truncate(random.randrange(size))
        else:
            files.rot(path, random.randrange(size))
        found = Recovery(Directory(NAME, files))
        before = {name: len(files.read(f"{NAME}/{name}")) for name in files.list(NAME)
                  if name.endswith(".log")}  # fmt: skip
        told = SegmentBrowser(NAME, files=files, recovery=True)
        recovered = open_log(files, NAME, SMALL, FIRST_MS * 1_000, None, clean=False)
        lost = sum(before.values()) - recovered.size_bytes
        assert found.outcome["lostBytes"] == lost
        assert found.end == recovered.log_end_offset
        assert f"gets offset {recovered.log_end_offset}." in told.steps[-1] and labels_of(told)
        after = SegmentBrowser(NAME, files=files, recovery=True)
        assert "cuts nothing off" in after.steps[-1]


def lose(files: MemoryFiles, log: Log, random: Random) -> None:
    """Tear a file, change a byte, drop a batch at the end or in the middle, or do nothing."""
    segment = random.randrange(len(log.segments))
    path, size = path_of(log, segment), log.segments[segment].size_bytes
    sizes = [batch.end_place - batch.place for batch in batches_of(files, segment)]
    which = random.randrange(len(sizes))
    begin = sum(sizes[:which])
    data = files.read(path)
    match random.randrange(5):
        case 0:
            files.open(path).truncate(random.randrange(size))
        case 1:
            files.rot(path, random.randrange(size))
        case 2:
            files.open(path).truncate(begin)
        case 3:
            files.replace(path, data[:begin] + data[begin + sizes[which] :])


@pytest.mark.slow
@pytest.mark.sample(where=lambda point: point == 60)
@pytest.mark.parametrize("point", [None, 0, 60])
def test_above_a_recovery_point_a_gap_is_a_hole(point: int | None) -> None:
    """Offset and time lookups in the remaining data also match those of the recovered log."""
    random, gaps = Random(5), 0
    for _ in range(40):
        log = a_log(files := MemoryFiles(), batches=30)
        lose(files, log, random)
        if point is not None:
            files.replace("recovery-point-offset-checkpoint", b"0\n1\norders 0 %d\n" % point)
        found = read(files)
        outcome = found.recovery.outcome
        gaps += outcome["cut"] is not None and outcome["cut"]["kind"] == "gap"
        times = [FIRST_MS + random.randint(-1_000, 12_000) for _ in range(6)]
        searches = [found.find_timestamp(time) for time in times]
        again = open_log(
            files, NAME, SMALL, FIRST_MS * 1_000, None, clean=False, recovery_point=point
        )
        lost = sum(file.size_bytes for file in found.files) - again.size_bytes
        assert (outcome["lostBytes"], found.recovery.end) == (lost, again.log_end_offset)
        accept_gaps(again, again.missing)  # as a broker does if it has the only replica
        for time, search in zip(times, searches, strict=True):
            there = offset_for_timestamp(again, time)
            assert search.get("record") == (there and [there.offset, there.timestamp])
    assert (gaps > 0) == (point is not None)


def test_a_gap_of_a_compacted_topic_is_none() -> None:
    log = a_log(files := MemoryFiles())
    without_batch(files, log, 1, 5)
    files.replace("recovery-point-offset-checkpoint", b"0\n1\norders 0 0\n")
    assert "Apache Kafka would accept the gap." in SegmentBrowser(NAME, files=files).text()
    files.replace("cleaner-offset-checkpoint", b"0\n1\norders 0 150\n")
    assert read(files).recovery.outcome["cut"] is None


@pytest.mark.parametrize("clean", [True, False])
def test_a_log_start_beyond_the_end(clean: bool) -> None:
    a_log(files := MemoryFiles())
    files.replace("log-start-offset-checkpoint", b"0\n1\norders 0 500\n")
    if clean:
        files.replace(".kafka_cleanshutdown", b"{}")
    found = read(files)
    told = SegmentBrowser(NAME, files=files, recovery=True).steps[-1]
    assert ("record" in found.find_timestamp(FIRST_MS)) == clean
    again = open_log(files, NAME, SMALL, FIRST_MS * 1_000, None, clean=clean, log_start_offset=500)
    ends = (again.log_start_offset, again.log_end_offset)
    assert (found.recovery.start, found.recovery.end) == ends
    assert ("moves the files aside" in told) == (not clean)


def test_a_last_index_entry_that_lies_does_not_move_the_log_end() -> None:
    log = a_log(files := MemoryFiles())
    path = path_of(log, -1, ".index")
    for junk in (b"\xff" * 8, (5).to_bytes(4, "big") + (17).to_bytes(4, "big")):
        files.replace(path, junk)
        assert read(files).recovery.end == log.log_end_offset


def test_a_path_may_be_written_in_many_ways(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    a_log(files := RealFiles(str(tmp_path)))
    files.write_out()
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("HOME", str(tmp_path))
    plain = SegmentBrowser(str(tmp_path / NAME)).log
    for path in (NAME, f"{NAME}/", f"./{NAME}", f"~/{NAME}", tmp_path / NAME):
        assert SegmentBrowser(path).log == plain
    assert SegmentBrowser(f"{NAME}/", files=files).log == plain


def test_a_torn_tail_is_what_is_asked_about_first() -> None:
    log = a_log(files := MemoryFiles())
    files.open(path_of(log)).truncate(log.active.size_bytes - 20)
    browser = SegmentBrowser(NAME, files=files)
    assert "bytes, but the file has only" in browser.steps[-2]
    assert browser.text().startswith("Recovery cuts …0169.log at byte ")
    assert any(label.startswith("cut off: ") for label in labels_of(browser))
    browser.offset = log.log_end_offset
    assert "OFFSET_OUT_OF_RANGE" in browser.text() and "recovery would cut off" in browser.note


@pytest.mark.slow
@pytest.mark.parametrize("width", [300, 810])
def test_a_recovery_checks_then_finds_the_damage_and_then_cuts(width: int) -> None:
    log = a_log(files := MemoryFiles())
    files.rot(path_of(log, 1), batches_of(files, 1)[4].place + HEADER_BYTES + 3)
    frames = frames_of(SegmentBrowser(NAME, files=files), width)

    def widths(name: str, colour: str) -> list[float]:
        shapes = ([it for it in frame["shapes"] if it.get(name) == colour] for frame in frames)
        return [sum(it.get("width", 0) for it in some) for some in shapes]

    checked, damaged, dropped = (
        widths("fill", "commit"),
        widths("fill", "lost"),
        widths("stroke", "lost"),
    )
    assert checked == sorted(checked) and len(set(checked)) > 10
    assert not any(damaged[: checked.index(checked[-1])]) and any(damaged)
    assert dropped[-1] > 5 * max(damaged), "the intact batches after the damage go too"
    assert texts_in(frames[-1], "deleted.*") and len(frames) * 0.25 <= 30.5


def test_a_changed_byte_below_the_recovery_point_is_left_to_the_consumer() -> None:
    log = a_log(files := MemoryFiles())
    batch = batches_of(files, 1)[4]
    files.rot(path_of(log, 1), batch.place + HEADER_BYTES + 3)
    files.replace("recovery-point-offset-checkpoint", b"0\n1\norders 0 %d\n" % log.log_end_offset)
    assert "cuts nothing off" in SegmentBrowser(NAME, files=files, recovery=True).text()
    browser = SegmentBrowser(NAME, files=files, offset=batch.first)
    assert browser.steps[-1].endswith("a consumer rejects it.")
    browser.offset = 0
    assert "the CRC of the batch does not match" in " ".join(labels_of(browser))
    by_time = SegmentBrowser(NAME, files=files, timestamp_ms=batch.newest_ms)
    assert by_time.text().startswith(f"The search stops at byte {batch.place:,} of …0084.log")


def test_a_walk_stops_at_bytes_that_are_no_batch() -> None:
    log = a_log(files := MemoryFiles())
    *_, last = batches_of(files, 0)
    files.open(path_of(log, 0)).truncate(last.place + 9)
    files.replace("recovery-point-offset-checkpoint", b"0\n1\norders 0 %d\n" % log.log_end_offset)
    browser = SegmentBrowser(NAME, files=files, offset=last.first)
    assert browser.answer["found"] is None and labels_of(browser)
    assert "a batch header needs 61 bytes, but the file has only 9 more" in browser.text()


def test_nothing_and_next_to_nothing() -> None:
    files = MemoryFiles()
    files.make_directory(NAME)
    empty = SegmentBrowser(NAME, files=files)
    assert "orders-0 has no .log file" in empty.svg() and empty.steps == [empty.text()]
    assert repr(empty) == "SegmentBrowser(orders-0, 0 segments)"
    open_log(files, NAME, SMALL, FIRST_MS * 1_000, None, clean=False)
    assert SegmentBrowser(NAME, files=files).text().startswith("The log is empty")
    for question in {"offset": 3}, {"timestamp_ms": 0}, {"recovery": True}:
        one = SegmentBrowser(NAME, files=files, **question)
        assert one.answer["found"] is None and labels_of(one) and frames_of(one)


@pytest.mark.parametrize("seed", range(6))
def test_files_of_random_bytes_are_called_damaged(seed: int) -> None:
    random, files = Random(seed), MemoryFiles()
    files.make_directory(NAME)
    for suffix in ".log", ".index", ".timeindex":
        files.replace(f"{NAME}/{0:020}{suffix}", random.randbytes(random.choice([5, 70, 3_000])))
    assert SegmentBrowser(NAME, files=files).text().startswith("Recovery cuts …0000.log at byte 0")
    for question in {"offset": 0}, {"timestamp_ms": 0}:
        assert labels_of(SegmentBrowser(NAME, files=files, **question))


def test_bad_questions_are_refused() -> None:
    a_log(files := MemoryFiles())
    with pytest.raises(TypeError, match="only one of"):
        SegmentBrowser(NAME, files=files, offset=0, recovery=True)
    with pytest.raises(ValueError, match="offset must be between 0 and"):
        SegmentBrowser(NAME, files=files, offset=-1)
    with pytest.raises(TypeError, match="timestamp_ms must be an int"):
        SegmentBrowser(NAME, files=files, timestamp_ms="noon")


@pytest.mark.slow
def test_many_segments() -> None:
    tiny = LogConfig(segment_bytes=500, index_interval_bytes=0)
    log = a_log(files := MemoryFiles(), batches=400, config=tiny)
    assert len(log.segments) > 150
    browser = SegmentBrowser(NAME, files=files, offset=500)
    assert browser.answer["found"]["base_offset"] == log.read(500, 1).first_offset
    assert browser.note == f"4 of {len(log.segments)} files have a row."
    assert labels_of(browser).count("⋮") == 2


@pytest.mark.slow
@pytest.mark.parametrize("interval", [500, 20_000], ids=["long index", "short index"])
def test_a_large_log_is_searched_exactly(monkeypatch: pytest.MonkeyPatch, interval: int) -> None:
    whole = LogConfig(segment_bytes=10**7, index_interval_bytes=interval)
    log = a_log(files := MemoryFiles(), batches=1_000, config=whole)
    files.open(path_of(log)).append(b"torn")
    monkeypatch.setattr(recovery, "MOST_CHECKED_BYTES", 10_000)
    browser = SegmentBrowser(NAME, files=files)
    assert f"removes 4 B. The next record gets offset {log.log_end_offset}." in browser.text()
    assert "only the end was checked" in browser.note and labels_of(browser)
    for browser.offset in 5, 2_000:
        assert browser.answer["found"]["base_offset"] == log.read(browser.offset, 1).first_offset
        (row,) = browser.log["files"]
        assert row["places"] == sorted(row["places"]) and len(row["places"]) < 125
        assert (row["places"][0], row["offsets"][0]) == (0, 0) and labels_of(browser)


# -- the picture --------------------------------------------------------------------------------


@pytest.mark.slow
def test_a_lookup_by_timestamp_is_replayed_step_by_step(show: Any) -> None:
    a_log(files := MemoryFiles())
    browser = SegmentBrowser(NAME, files=files, timestamp_ms=FIRST_MS + 25_000)
    assert repr(browser) == "SegmentBrowser(orders-0, 3 segments)"
    assert "found 133" in labels_of(browser)
    page = show(browser, is_live=False)
    for words in "Which is the first", "picks …0084.log", "gives offset 130", "Offset 133, with":
        click(page, "step")
        says(page, words)


def test_copied_away_directories_are_read_too(tmp_path: Path) -> None:
    """A copy has no checkpoints next to it, and its name is not a partition name."""
    a_log(files := RealFiles(str(tmp_path)))
    files.write_out()
    shutil.copytree(tmp_path / NAME, tmp_path / "before the crash")
    browser = SegmentBrowser(str(tmp_path / "before the crash"), offset=50)
    assert browser.answer["found"]["offset"] == 50
