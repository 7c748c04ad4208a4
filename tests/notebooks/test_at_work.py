"""The cells that use a real client: without that client, and what they print on Apache Kafka."""

import subprocess
import sys
from contextlib import contextmanager
from itertools import count

import pytest

from minikafka import lab
from tests.notebooks.at_work import DRAWING, PRINTING, apache_kafka, cells_at_work, run

NOTICE = "This cell needs confluent-kafka, which is not installed (pip install confluent-kafka). "


def test_each_cell_with_a_real_client_has_its_test():
    """A cell either prints the same in every run, or test_real_time.py checks its point."""
    cells = {f"{number:02}": cells_at_work(f"{number:02}") for number in [*range(10), 12]}
    assert [it for it in cells if any(cell.is_real_time for cell in cells[it])] == DRAWING
    assert [it for it in cells if any(cell.printed for cell in cells[it])] == PRINTING


@pytest.fixture
def without_client(monkeypatch):
    for name in [it for it in sys.modules if it.startswith("confluent_kafka.")]:
        monkeypatch.delitem(sys.modules, name)
    monkeypatch.setitem(sys.modules, "confluent_kafka", None)


@pytest.mark.real_time
@pytest.mark.parametrize("chapter", sorted({*PRINTING, *DRAWING}))
def test_a_laptop_without_the_client_says_so(chapter, without_client, monkeypatch, capsys):
    names = {}
    for cell in cells_at_work(chapter):
        run(cell.code, names, monkeypatch)
        recorded = cell.printed and f"{NOTICE}With it, you would see:\n{cell.printed}"
        skipped = f"{NOTICE}It is skipped.\n"
        assert capsys.readouterr().out == (skipped if cell.is_real_time else recorded)


@pytest.mark.real_time
@pytest.mark.parametrize(
    ("old", "new"),
    [("tea", "pie"), ("confluent_kafka", "misspelt"), ("value())", "value())\n    print(1)")],
    ids=["a value", "the import", "a further line"],
)
def test_a_changed_cell_gets_its_error_and_no_recorded_output(
    old, new, without_client, monkeypatch, capsys
):
    (cell,) = cells_at_work("05")
    with pytest.raises(ModuleNotFoundError):
        run(cell.code.replace(old, new), {}, monkeypatch)
    assert capsys.readouterr().out == ""


@pytest.mark.real_time
def test_a_cell_that_fails_leaves_no_process(monkeypatch):
    started, start = [], subprocess.Popen.__init__
    monkeypatch.setattr(
        subprocess.Popen, "__init__", lambda it, *a, **k: started.append(it) or start(it, *a, **k)
    )
    with pytest.raises(KeyboardInterrupt), lab.real_brokers(3):
        raise KeyboardInterrupt
    assert [process.returncode for process in started] == [0]


@pytest.mark.sample(where=lambda chapter: chapter == "09")
@pytest.mark.real_time
@pytest.mark.parametrize("chapter", PRINTING)
def test_apache_kafka_gives_the_same_output(chapter, tmp_path, monkeypatch, capsys):
    pytest.importorskip("confluent_kafka", reason="needs confluent-kafka")
    folders = (tmp_path / str(number) for number in count())

    @contextmanager
    def real_brokers(brokers=1):
        with apache_kafka(next(folders), brokers) as cluster:
            yield cluster.address

    monkeypatch.setitem(vars(lab), "real_brokers", real_brokers)
    names = {}
    for cell in cells_at_work(chapter):
        if not cell.is_real_time:
            run(cell.code, names, monkeypatch)
            assert capsys.readouterr().out == cell.printed
