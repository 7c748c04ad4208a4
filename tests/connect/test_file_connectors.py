"""The file source and sink, without a worker."""

from types import SimpleNamespace

import pytest

from minikafka.client.waiting import finish
from minikafka.connect import Record, RetriableError
from minikafka.connect.connector import Context
from minikafka.connect.connectors.files import FileSink, FileSource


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

    def start(kind=FileSource, last=None, file=path):
        offsets = [(last.source_partition, last.source_offset)] if last else []
        more = {"topic": "t"} if kind is FileSource else {}
        context = Context("c", offsets=offsets, directories=[path.parent])
        tasks.append(kind(kind.Config.of(file=str(file), **more), context, APP))
        finish(tasks[-1].start())
        return tasks[-1]

    yield start
    for each in tasks:
        finish(each.stop())


def lines(source):
    return [record.value for _ in range(3) for record in finish(source.poll())]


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
