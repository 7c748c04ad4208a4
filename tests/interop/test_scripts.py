"""What the search finds in a kafka-python script also happens to a real process."""

import ast
import signal
import time

import pytest

import minikafka as mk
from minikafka.lab import search
from tests.simulator.programs.scripts.services import ORDERS, billing, written

from .conftest import needs_process
from .test_order_service import address, python, wait_for_commit  # noqa: F401

LEDGER = """
import os, signal, sys

def add(value):
    bills, fatal, when = sys.argv[2:]
    if value.decode() == fatal and when == "after its commit":
        os.kill(os.getpid(), signal.SIGKILL)
    with open(bills, "ab") as file:
        file.write(value + b" ")
    if value.decode() == fatal and when == "before its next commit":
        os.kill(os.getpid(), signal.SIGKILL)
"""


@needs_process
@pytest.mark.release  # the group waits 10 s for the killed member
@pytest.mark.parametrize(
    ("name", "when", "words", "times"),
    [
        ("commit_first", "after its commit", "was never done", 0),
        ("work_first", "before its next commit", "was done more than once", 2),
    ],
)
def test_the_same_kill_does_the_same_harm(address, tmp_path, name, when, words, times):  # noqa: F811
    script, bills = written(tmp_path, name), tmp_path / "bills"
    harms = (search(billing, {"path": script}, seeds=[seed], workers=1).harm for seed in range(20))
    # Other seeds do harm by a network partition, which a real process cannot inflict on itself.
    harm = next(each for each in harms if each and f"killed {when}" in each.details)
    assert harm.words.endswith(words)
    harmed = ast.literal_eval(harm.words.removesuffix(words))

    (tmp_path / "ledger.py").write_text(LEDGER)
    with mk.Producer(address) as shop:
        for order in ORDERS:
            shop.send("orders", order)
    with python(script, address, bills, harmed, when) as service:
        assert service.wait(120) == -signal.SIGKILL
    with python(script, address, bills, "no order", when) as service:
        wait_for_commit(address, len(ORDERS), service)
        while ORDERS[-1] != harmed and ORDERS[-1] not in bills.read_bytes().split():
            assert service.poll() is None  # the last bill may follow the last commit
    expected = [each for each in ORDERS for _ in range(times if each == harmed else 1)]
    assert bills.read_bytes().split() == expected


SIGNALLING_LEDGER = """
import os, sys

def add_once(value, calls=[]):
    bills, number, call = sys.argv[2:]
    calls.append(value)
    if len(calls) == int(call):
        os.kill(os.getpid(), int(number))
    with open(bills, "ab") as file:
        file.write(value + b" ")
"""


@pytest.mark.release
@pytest.mark.parametrize(
    ("name", "partitions", "number", "lost"),
    [
        ("stop_flag_auto", 1, signal.SIGTERM, 1),
        ("stop_exit_auto", 1, signal.SIGTERM, 1),
        ("commit_each_partition", 3, signal.SIGKILL, 4),
        ("commit_each_partition", 1, signal.SIGKILL, 0),
    ],
)
def test_the_losses_of_production(address, tmp_path, name, partitions, number, lost):  # noqa: F811
    """The signal comes at the third of six orders. test_verdicts.py searches the same scripts."""
    script, bills = written(tmp_path, name), tmp_path / "bills"
    (tmp_path / "ledger.py").write_text(SIGNALLING_LEDGER)
    if partitions > 1:
        with mk.Admin(address) as admin:
            admin.create_partitions({"orders": partitions})

    def send(orders):
        with mk.Producer(address) as shop:
            for index, order in enumerate(orders):
                shop.send("orders", order, partition=index % partitions)

    send(ORDERS[:6])
    with python(script, address, bills, str(int(number)), "3") as service:
        assert service.wait(120) == (0 if number == signal.SIGTERM else -number)
    send(ORDERS[6:9])
    with python(script, address, bills, "0", "0") as service:
        while not {*ORDERS[6:9]} <= {*bills.read_bytes().split()}:
            assert service.poll() is None
            time.sleep(0.1)
    assert len({*ORDERS[:6]} - {*bills.read_bytes().split()}) == lost
