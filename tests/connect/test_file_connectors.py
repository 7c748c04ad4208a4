"""The file source and sink, mostly without a worker."""

import json
from types import SimpleNamespace
from zlib import crc32

import pytest

from minikafka.connect import Record, RetriableError
from minikafka.connect.connector import Context
from minikafka.connect.connectors.files import FileSink, FileSource
from minikafka.engine.client.waiting import finish
from minikafka.engine.config import ConfigError
from tests.connect.test_worker import cluster, read, start


async def call(work, *arguments):
    return work(*arguments)


APP = SimpleNamespace(blocking=call, sleep=lambda ms: call(int))


@pytest.fixture
def path(tmp_path):
    return tmp_path / "lines.txt"


@pytest.fixture
def task(path):
    """Starts a source or a sink. A source continues after the record `last`."""
    tasks = []

    def started(kind=FileSource, last=None, file=path):
        offsets = [(last.source_partition, last.source_offset)] if last else []
        more = {"topic": "t"} if kind is FileSource else {}
        context = Context("c", offsets=offsets, directories=[path.parent])
        tasks.append(kind(kind.Config.of(file=str(file), **more), context, APP))
        finish(tasks[-1].start())
        return tasks[-1]

    yield started
    for each in tasks:
        finish(each.stop())


def lines(source):
    return [each.value for _ in range(3) for each in finish(source.poll()) if each.topic]


def append(path, data):
    with path.open("ab") as file:
        file.write(data)


def test_a_restart_invents_no_record(path, task):
    path.write_bytes("\ufeffone\r\n둘\r\n\r\nthree\r\n".encode())
    records = finish(task().poll())
    assert [each.value for each in records] == ["one", "둘", "", "three"]
    assert lines(task(last=records[1])) == ["", "three"]
    assert lines(task(last=records[3])) == []


def test_a_partial_line_waits_for_its_end(path, task):
    path.write_bytes(b"one\n" + "둘".encode()[:2])
    source = task()
    assert lines(source) == ["one"]
    append(path, "둘\n".encode()[2:])
    assert lines(source) == ["둘"]


@pytest.mark.parametrize("new", [b"b\n", b"b\nand more than before\n"])
def test_a_rewritten_file_is_read_from_its_start(path, task, new):
    path.write_bytes(b"first\n")
    source = task()
    (last,) = finish(source.poll())
    path.write_bytes(new)
    assert lines(source) == lines(task(last=last)) == new.decode().splitlines()


@pytest.mark.skipif("sys.platform == 'win32'", reason="Windows cannot rename an open file")
def test_a_rotated_file_is_read_to_its_end(path, task):
    path.write_bytes(b"one\n")
    source, old = task(), path.with_suffix(".1")
    path.rename(old)
    path.touch()
    assert lines(source) == ["one"]
    append(old, b"two\nthree")
    append(path, b"four\n")
    assert lines(source) + lines(source) == ["two", "three", "four"]


def test_a_line_in_another_encoding_is_rejected(path, task):
    path.write_bytes("grün\nok\n".encode("latin-1"))
    source = task()
    bad, good = finish(source.poll())
    assert (source.context.rejected[0][0], good.value) == (bad, "ok")


def test_a_missing_file_is_retried(task):
    with pytest.raises(RetriableError, match="does not exist"):
        task()


@pytest.mark.parametrize("kind", [FileSource, FileSink])
@pytest.mark.parametrize("name", ["../elsewhere.txt", ".env", ".git/config"])
def test_only_visible_files_in_allowed_paths_are_used(path, task, kind, name):
    with pytest.raises(PermissionError, match=r"allowed\.paths"):
        task(kind, file=path.parent / name)


def test_the_sink_ends_a_line_that_a_crash_has_cut(path, task):
    path.write_bytes(b"one\ntw")
    sink = task(FileSink)
    finish(sink.put([Record("t", value) for value in ("two", b"\xff", {"a": "둘"}, None)]))
    finish(sink.flush())
    assert path.read_bytes() == b'one\ntw\ntwo\n\xff\n{"a":"\xeb\x91\x98"}\nnull\n'


HEADER = b"a long header " * 30 + b"\n"


@pytest.mark.parametrize("is_running", [False, True])
@pytest.mark.parametrize("new", [b"a much longer line\nb\n", b"uno\ntwo\nthree\n", b"x\n"])
def test_a_replaced_file_that_begins_alike_is_read_from_its_start(path, task, new, is_running):
    path.write_bytes(HEADER + b"one\ntwo\n")
    source = task()
    last = finish(source.poll())[-1]
    path.write_bytes(HEADER + new)
    assert lines(source if is_running else task(last=last)) == (HEADER + new).decode().splitlines()


def test_a_restart_notices_a_change_in_the_middle_of_a_large_file(path, task):
    half = HEADER * 400
    path.write_bytes(half + b"old\n" + half)
    source = task()
    last = [record for _ in range(3) for record in finish(source.poll())][-1]
    assert lines(task(last=last)) == []
    path.write_bytes(half + b"new\n" + half)
    assert lines(task(last=last))[400] == "new"


@pytest.mark.skipif("sys.platform == 'win32'", reason="Windows cannot replace an open file")
@pytest.mark.parametrize(
    ("new", "expected"), [(b"one\ntwo\n", ["two"]), (b"one\nx\n", ["tw", "one", "x"])]
)
def test_a_file_that_an_editor_has_saved_continues_if_it_can(path, task, new, expected):
    path.write_bytes(b"one\ntw")
    source = task()
    assert lines(source) == ["one"]
    path.with_suffix(".new").write_bytes(new)
    path.with_suffix(".new").replace(path)
    assert lines(source) == expected


@pytest.mark.parametrize(
    ("offset", "expected"),
    [
        ({"position": 4, "head": crc32(b"one\n")}, ["two"]),
        ({"position": 4}, ["two"]),
        ({"position": 4, "head": crc32(b"uno\n")}, ["one", "two"]),
        ({"position": 5}, ["one", "two"]),
        ({"position": 99}, ["one", "two"]),
    ],
)
def test_offsets_without_the_whole_checksum_still_work(path, task, offset, expected):
    path.write_bytes(b"one\ntwo\n")
    last = Record(None, None, source_partition={"filename": str(path)}, source_offset=offset)
    assert lines(task(last=last)) == expected


def test_a_line_may_end_with_a_carriage_return(path, task):
    path.write_bytes(b"one\rtwo\r\rthree\r")
    source = task()
    records = finish(source.poll())
    assert [each.value for each in records] == ["one", "two", "", "three"]
    append(path, b"\nfour\r\n")
    assert lines(source) == lines(task(last=records[-1])) == ["four"]


def test_a_file_in_utf_16_is_refused(path, task):
    path.write_text("one\r\ntwo\r\n", encoding="utf-16")
    with pytest.raises(ConfigError, match="is UTF-16"):
        lines(task())


def run_worker(path, **more):
    config = {"connector.class": "FileStreamSource", "file": str(path), "topic": "numbers", **more}
    sim, _ = cluster()
    worker, _ = start(
        sim, SimpleNamespace(plugins=[]), {"in": config}, allowed_paths=path.parent.as_posix()
    )
    sim.run(6_000)
    values = [json.loads(each.value)["payload"] for each in read(sim, "numbers")]
    return values, worker.connectors.status("in")["tasks"][0]


@pytest.mark.slow
@pytest.mark.parametrize("size", [2 << 20, 8 << 20, 17 << 20])
def test_a_line_that_is_too_long_is_a_bad_record(path, size):
    path.write_bytes(b"first\n" + b"x" * size + b"\nlast\n")
    values, status = run_worker(path, **{"errors.tolerance": "all"})
    assert (sorted(values), status["state"]) == (["first", "last"], "RUNNING")
    values, status = run_worker(path)
    assert (values, status["state"]) == (["first"], "FAILED")
    assert "None" not in status["trace"].partition("\n")[0]


@pytest.mark.slow
def test_transforms_see_the_time_of_a_line(path):
    path.write_bytes(b"one\n")
    steps = {"transforms": "a,b", "transforms.a.type": "HoistField$Value"}
    steps |= {"transforms.a.field": "line", "transforms.b.type": "InsertField$Value"}
    (value,), _ = run_worker(path, **steps, **{"transforms.b.timestamp.field": "at!"})
    assert value["line"] == "one" and value["at"] > 0
