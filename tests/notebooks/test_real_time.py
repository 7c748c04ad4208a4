"""Each cell that draws a real client shows what its text says, and Apache Kafka does the same.

The pictures differ from run to run, so these tests read the tables. A case is a chapter, with the
change that its text proposes.
"""

import signal
import time
from contextlib import ExitStack, nullcontext
from itertools import count
from types import SimpleNamespace
from unittest.mock import patch

import pytest

import minikafka as mk
from minikafka import viz
from minikafka.lab import real_process
from tests.notebooks.at_work import DRAWING, apache_kafka, cells_at_work, log_of, wait_for_topic
from tests.waiting import wait_until

pytest.importorskip("confluent_kafka", reason="needs confluent-kafka")
pytestmark = pytest.mark.real_time

ADDED = {
    "01 murmur2": '"partitioner": "murmur2_random", ',
    "04 idempotent": '"enable.idempotence": True, ',
}
TEAS = [(0, "tea", "stored")] * 5
FATES = {
    "00": [(0, "tea", "stored")],
    "01": [(0, "cake", "stored"), (1, "no cake", "stored")],
    "01 murmur2": [(0, "cake", "stored"), (0, "no cake", "stored")],
    "04": [*TEAS, (0, "cake", "written twice")],
    "04 idempotent": [*TEAS, (0, "cake", "stored")],
    "08": [(0, "cake", "lost"), (0, "cake", "stored")],
    "12": [(0, "tea", "stored"), (0, "cake", "stored"), (0, "soup", "aborted")],
}
PRINTED = {"00": "b'tea'\n", "04": "None\n"}


def play(case, settings=""):
    """Returns the views that the cells display."""
    code = "\n".join(cell.code for cell in cells_at_work(case[:2]) if not cell.printed)
    shown = []
    with patch("IPython.display.display", shown.append):
        exec(code.replace("settings = {", "settings = {" + settings + ADDED.get(case, "")), {})
    return shown


def topic_of(case):
    return "invoices" if case == "12" else "orders"


def assert_the_soup_comes_next(sim):
    with sim.consumer(group_id="billing") as billing:
        billing.subscribe("orders")
        assert [it.value for it in billing.poll(60_000)] == [b"soup"]


def assert_only_the_kill_makes_orders_wait(sim):
    last_ms = {row["consumer"]: row["fetched_ms"] for row in sim.reads()}
    shared = [row for row in sim.reads() if row["partition"] == 1]
    assert {row["consumer"] for row in shared} == {"A", "B", "C"}
    pause_ms = {
        name: min(row["fetched_ms"] for row in shared if row["fetched_ms"] > last_ms[name])
        - last_ms[name]
        for name in "BC"
    }
    assert pause_ms["B"] < 5_000 < pause_ms["C"]


def assert_its_point(case, capfd):
    views = play(case)
    assert capfd.readouterr() == (PRINTED.get(case[:2], ""), "")
    assert not any(view.missing for view in views)
    sim = views[0].sim
    if case == "09":
        assert_only_the_kill_makes_orders_wait(sim)
        return
    rows = [row for view in views for row in view.sim.records(text=True)]
    rows = [row for row in rows if row["topic"] == topic_of(case)]
    assert [(row["partition"], row["value"], row["fate"]) for row in rows] == FATES[case]
    if case == "04":
        assert len({row["left_ms"] for row in rows[:5]}) == 1, "the teas share a batch"
    if case == "12":
        assert_the_soup_comes_next(sim)
        assert signal.getsignal(signal.SIGTERM) == signal.SIG_DFL, "the kernel ignores SIGTERM"


@pytest.mark.parametrize("case", [*DRAWING, *ADDED])
def test_a_cell_shows_its_point(case, capfd):
    assert_its_point(case, capfd)


@pytest.mark.release
@pytest.mark.parametrize("case", DRAWING)
def test_a_cell_shows_its_point_beside_a_busy_process(case, capfd):
    with real_process(exec, "while True: pass"):
        assert_its_point(case, capfd)


def test_an_interrupt_mends_the_link_so_that_the_producer_can_close(capsys):
    interrupt = patch.object(mk.Simulator, "run_until", side_effect=KeyboardInterrupt)
    with interrupt, pytest.raises(KeyboardInterrupt):
        play("04", settings='"delivery.timeout.ms": 30_000, ')
    assert capsys.readouterr().out == PRINTED["04"]


def test_a_fenced_loop_ends_with_its_own_error(request):
    from confluent_kafka import KafkaException

    request.addfinalizer(lambda: signal.signal(signal.SIGTERM, signal.SIG_DFL))
    code = "\n".join(cell.code for cell in cells_at_work("12"))
    successor = 'Producer(kafka | {"transactional.id": "billing"}).init_transactions()'
    with pytest.raises(KafkaException):
        exec(code.replace('raise ConnectionError("the price list is down")', successor), {})


class LossyProxy(mk.Capture):
    """While its link is lossy, an acknowledgement ends its connection, and does not arrive."""

    is_lossy = False
    has_lost = False

    def set_link(self, broker, client, link):
        self.is_lossy = bool(link.loss)

    def _keep(self, frame, pending, is_answer):
        if self.is_lossy and is_answer and pending[0].name == "Produce":
            self.has_lost = True
            raise ConnectionResetError
        super()._keep(frame, pending, is_answer)


class ApacheSimulator:
    """What the cells use of a simulator, on Apache Kafka. A frozen broker stands for a cut link."""

    def __init__(self, stack, folder):
        self.stack = stack
        self.folder = folder
        self.frozen = []
        self.network = stack.enter_context(LossyProxy())

    def broker(self, **configs):
        configs["advertised_listeners"] = self.network.listener
        cluster = apache_kafka(self.folder, on_start=self.network.forward_to, **configs)
        self.servers = self.stack.enter_context(cluster)

    def cluster(self, brokers, controllers, **configs):
        self.servers = self.stack.enter_context(apache_kafka(self.folder, brokers))
        return [SimpleNamespace(kill=self.kill_the_leader)]

    def kill_the_leader(self):
        self.servers.nodes.pop(1).kill()
        self.heal()

    def listen(self):
        return nullcontext(SimpleNamespace(bootstrap_servers=self.servers.address))

    def admin(self):
        return self.stack.enter_context(mk.Admin(self.servers.address))

    def producer(self, **configs):
        return mk.Producer(self.servers.address, **configs)

    def consumer(self, **configs):
        return mk.Consumer(self.servers.address, **configs)

    def cut(self, leader, follower):
        if not self.frozen:
            wait_for_topic(self.servers, "orders")
        self.frozen.append(self.servers.nodes[int(follower[-1])])
        self.frozen[-1].pause()
        time.sleep(1)  # its waiting fetch would still get the next record

    def heal(self):
        while self.frozen:
            self.frozen.pop().go_on()

    def run_until(self, *_):
        if self.network.is_lossy:
            wait_until(lambda: self.network.has_lost, within_s=90)
            return
        segment = self.folder / "1/data/orders-0" / f"{0:020}.log"
        wait_until(lambda: b"cake" in segment.read_bytes(), within_s=90)
        time.sleep(2)  # for the acknowledgement, if one comes

    def run(self, ms):
        pass


@pytest.mark.release
@pytest.mark.parametrize("case", FATES)
def test_apache_kafka_has_the_same_log(case, tmp_path, monkeypatch, capsys):
    """test_consumer_loop.py does this for chapter 09."""
    for view in "Offsets", "Batching", "Failover":
        monkeypatch.setitem(vars(viz), view, lambda sim, title: sim)
    folders = (tmp_path / str(number) for number in count())
    with ExitStack() as stack:
        monkeypatch.setitem(vars(mk), "Simulator", lambda: ApacheSimulator(stack, next(folders)))
        sims = play(case)
        reading = {"topic": topic_of(case), "isolation_level": "read_committed"}
        *lost, log = [log_of(sim.servers.address, **reading) for sim in sims]
        if case == "12":
            assert_the_soup_comes_next(sims[0])
    copies = {"stored": 1, "written twice": 2, "lost": 0, "aborted": 0}
    assert log == [row[:2] for row in FATES[case] for _ in range(copies[row[2]])]
    assert not any(lost)
    assert capsys.readouterr().out == PRINTED.get(case[:2], "")
