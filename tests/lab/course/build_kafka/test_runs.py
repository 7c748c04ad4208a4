"""The first and the last run of a lesson show their points with a learner's functions too."""

from unittest.mock import patch

import pytest

from minikafka.lab import real_process
from minikafka.lab.course import progress
from minikafka.lab.course.build_kafka import READING_ORDER, TASKS
from minikafka.lab.course.build_kafka.lessons import _stamp

from .test_stories import answer_of, answers_in, cells_of

pytestmark = pytest.mark.slow

POINTS = {
    "B1": ("A power failure cut off offsets 3–5", "has offsets 0–5"),
    "B2": ("billing read 2 records", "billing read 6 records"),
    "B3": ("sent in 5 batches", "sent in 1 batch"),
    "B4": ("came back empty", "3 records with 3 fetches"),
    "B5": ("No other member has taken over", "A got partition"),
    "B6": ("“cake” is lost", "Only then came the acknowledgement"),
    "B7": ("Nobody has won yet", "won term"),
    "B8": ("“soup” is not acknowledged", "“soup” is acknowledged"),
}


def store(functions):
    """test_stories.py has checked them, so they get the stamp of a check."""
    for name, code in functions.items():
        progress.keep(name, code, checked=_stamp(name, code))


@pytest.fixture(autouse=True)
def folded_answers(progress_file):
    store({name: answer_of(name) for name in TASKS.values()})


def view_of(code, names):
    work, _, last = code.rpartition("\n")
    exec(work, names)
    return eval(last, names)


def cells_with(words, lesson):
    return [text for text in cells_of(lesson)[1] if words in text]


@pytest.mark.sample(every=8)
@pytest.mark.parametrize("file", ["", "other_answers.py"], ids=["folded", "other"])
@pytest.mark.parametrize("lesson", POINTS)
def test_the_learners_functions_end_the_trouble(lesson, file, capsys):
    if file:
        store(answers_in(file))
    trouble, reward = POINTS[lesson]
    opening, names = "\n".join(cells_of(lesson)[1][1:3]), {}
    assert trouble in view_of(opening, names).text()
    (closing,) = cells_with("whose_functions(kafka", lesson)
    assert reward in view_of(closing, names).text()
    own = ", ".join(TASKS[task] for task in READING_ORDER[lesson])
    assert f"Your functions that ran: {own}." in " ".join(capsys.readouterr().out.split())


def test_b6_ends_with_the_committed_cake_on_every_broker():
    cells = *cells_of("B6")[1][1:3], *cells_with("whose_functions(kafka", "B6")
    names = {}
    assert "acknowledgement, after 30." in view_of("\n".join(cells), names).text()
    replicas = [host.node.partitions["orders", 0] for host in names["sim"].broker_hosts()]
    assert [(it.log.last_epoch, it.high_watermark) for it in replicas] == [(1, 2)] * 3


def sell_for_real():
    pytest.importorskip("confluent_kafka", reason="needs confluent-kafka")
    shown = []
    with patch("IPython.display.display", shown.append):
        exec("\n".join([cells_of("B8")[1][1], *cells_with("sell_for_real", "B8")]), {})
    (view,) = shown
    assert "took over" in view.text()
    rows = view.sim.records(text=True)
    assert [row["value"] for row in rows] == ["tea", "cake", "soup"]
    assert all(row["fate"] == "stored" and row["acknowledged_ms"] for row in rows)


@pytest.mark.real_time
def test_a_real_client_survives_the_learners_leader(capfd):
    sell_for_real()
    printed, errors = capfd.readouterr()
    assert "Your functions that ran: Failover.without_dead" in printed
    assert "Producer.send" not in printed and not errors


@pytest.mark.real_time
@pytest.mark.release
def test_it_also_survives_beside_a_busy_process():
    with real_process(exec, "while True: pass"):
        sell_for_real()
