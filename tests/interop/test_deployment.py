"""Two processes of chapter 15's service go through SIGTERM, rebalances, compression and slow work.

They run order_service.py itself. A test changes only what the chapter tells a reader to change,
and shortens the group's timeouts.
"""

import json
import subprocess
import sys
import time
from contextlib import ExitStack
from importlib.metadata import requires
from itertools import count

import pytest

import minikafka as mk
from tests.lab.course.exercises.chapter_15 import SCRIPT, SERVICE

from .conftest import needs_process, ours_first, started
from .test_order_service import bills

pytestmark = [needs_process, ours_first]

BILL = "def bill(db, name, cents):\n"
SLOW = {BILL: f"{BILL}    import time\n    time.sleep(5 * (name == 'slow'))\n"}
TO_THREAD = "await asyncio.to_thread(bill, db, name, cents)"
IN_A_THREAD = {"    bill(db, name, cents)": f"    {TO_THREAD}"}
NO_EXTRA = {"import sys\n": "import sys\nsys.modules['cramjam'] = None\n"}
FAILED_COMMIT = "A rebalance took"


class Deployment:
    """The instances share a database and a log file."""

    def __init__(self, address, folder, stack):
        self.address = address
        self.folder = folder
        self.stack = stack
        self.admin = stack.enter_context(mk.Admin(address))
        self.admin.create_topics([mk.NewTopic(it, 2) for it in ("orders", "receipts")])
        self.output = stack.enter_context((folder / "log").open("ab"))
        self.sent = []
        self.numbers = count()

    def start(self, edits=None, **settings):
        settings = {"heartbeat_interval_ms": 200, **settings}
        code = SERVICE.read_text(encoding="utf-8")
        for old, new in {"GROUP = ": f"GROUP = {settings} | ", **(edits or {})}.items():
            assert code.count(old) == 1
            code = code.replace(old, new)
        command = [sys.executable, "-c", code, self.address, self.folder / "bills.db"]
        process = self.stack.enter_context(subprocess.Popen(command, stderr=self.output))
        self.stack.callback(process.kill)
        return process

    def start_two(self, edits=None, **settings):
        processes = [self.start(edits, **settings) for _ in range(2)]
        self.wait_for(lambda: len(self.owners()) == 2)
        return processes

    def owners(self):
        try:
            group = self.admin.describe_consumer_groups(["billing"])["billing"]
        except mk.KafkaError:  # the group does not exist yet
            return set()
        return {it.member_id for it in group.members if it.assignment and group.state == "Stable"}

    def send(self, *names, **settings):
        """Send these orders to partition 0, or else a new one to each partition."""
        orders = [(name, 0) for name in names]
        orders = orders or [(f"{it}-{next(self.numbers):05}", it) for it in (0, 1)]
        with mk.Producer(self.address, **settings) as shop:
            for name, partition in orders:
                order = {"id": name, "cents": 300, "note": "compressible " * 50}
                shop.send("orders", json.dumps(order).encode(), partition=partition)
                self.sent.append(name)

    def log(self):
        return (self.folder / "log").read_text(encoding="utf-8")

    def wait_for(self, condition, meanwhile=lambda: None):
        deadline = time.monotonic() + 120
        while not condition():
            assert time.monotonic() < deadline, self.log()
            meanwhile()
            time.sleep(0.05)

    def committed_count(self):
        return sum(it.offset for it in self.admin.list_consumer_group_offsets("billing").values())

    def finish(self):
        """Check that each order gets one bill, in sequence. Returns how many were repeated."""
        self.wait_for(lambda: self.committed_count() == len(self.sent))
        billed = bills(self.folder / "bills.db")
        assert sorted(billed, key=lambda name: name[0]) == sorted(self.sent)
        with mk.Consumer(self.address) as reader:
            return sum(reader.end_offsets(reader.partitions_for("receipts")).values()) - len(billed)


@pytest.fixture
def billing(server_class, tmp_path):
    quick = {"group_min_session_timeout_ms": "1000", "offsets_topic_num_partitions": "1"}
    with started(server_class(tmp_path / "broker", **quick)) as server, ExitStack() as stack:
        yield Deployment(server.address, tmp_path, stack)


def test_one_instance_joins_and_one_is_replaced_while_orders_arrive(billing):
    session = {"session_timeout_ms": 600_000}  # so a member that does not leave fails the test
    old = billing.start(**session)
    billing.wait_for(billing.owners, billing.send)
    billing.start(**session)
    billing.wait_for(lambda: len(billing.owners()) == 2, billing.send)
    old.terminate()
    billing.wait_for(lambda: len(billing.owners()) == 1, billing.send)
    assert old.wait(60) == 0
    billing.start(**session)
    billing.wait_for(lambda: len(billing.owners()) == 2, billing.send)
    billing.send()
    assert billing.finish() <= 3, "each rebalance may repeat one receipt"
    assert "Traceback" not in billing.log()


def test_compressed_orders_need_the_extra_that_the_chapter_names(billing):
    assert all('"aiokafka[lz4]"' in path.read_text("utf-8") for path in (SCRIPT, SERVICE))
    assert any(it.startswith("cramjam") and "lz4" in it for it in requires("aiokafka"))
    without = billing.start_two(NO_EXTRA)
    for codec in "lz4", "snappy", "zstd", "gzip":
        billing.send(compression_type=codec)
    billing.wait_for(lambda: billing.log().count("again: UnsupportedCodecError") > 2)
    for process in without:
        process.terminate()
    assert [process.wait(60) for process in without] == [0, 0]
    assert billing.committed_count() == 0
    billing.start_two()
    billing.finish()


def test_work_in_a_thread_may_take_longer_than_the_session(billing):
    assert all(TO_THREAD in path.read_text("utf-8") for path in (SCRIPT, SERVICE))
    billing.start_two(SLOW | IN_A_THREAD, session_timeout_ms=3_000, max_poll_interval_ms=60_000)
    billing.send("slow", "cake")
    assert billing.finish() == 0


@pytest.mark.release
@pytest.mark.parametrize(
    ("edits", "limit"),
    [(SLOW, "session_timeout_ms"), (SLOW | IN_A_THREAD, "max_poll_interval_ms")],
    ids=["blocking", "in a thread"],
)
def test_work_above_a_limit_is_repeated(billing, edits, limit):
    billing.start_two(edits, **{limit: 3_000})
    billing.send("slow", "cake")
    billing.wait_for(lambda: billing.log().count(FAILED_COMMIT) >= 3)
    assert billing.committed_count() == 0


def test_a_static_member_returns_without_a_rebalance(billing):
    verbose = {"basicConfig(": "basicConfig(level='INFO', "}
    billing.start(verbose, group_instance_id="billing-1")
    second = {"group_instance_id": "billing-2", "session_timeout_ms": 600_000}
    process = billing.start(**second)
    billing.wait_for(lambda: len(billing.owners()) == 2)
    join_count = billing.log().count("(Re-)joining group")
    for end in subprocess.Popen.kill, subprocess.Popen.terminate:
        end(process)
        process.wait(60)
        assert len(billing.owners()) == 2
        process = billing.start(**second)
        billing.send()
        billing.finish()
    assert billing.log().count("(Re-)joining group") == join_count > 0
