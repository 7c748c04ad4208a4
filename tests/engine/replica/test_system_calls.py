"""The rounds and system calls of one record with acks=all, on three brokers with real sockets.

The test runs each broker's rounds itself, so their order is fixed.
"""

from __future__ import annotations

import select
import sys
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing
from types import ModuleType

import pytest

from minikafka import Producer
from minikafka.engine.admin import Admin, NewTopic
from minikafka.testing.cluster import cluster_drivers
from minikafka.testing.faults import Rules

pytestmark = [
    pytest.mark.real_time,
    pytest.mark.skipif(sys.platform != "linux", reason="names the system calls of Linux"),
]

RECORDS = 25


def system_calls_of_a_round(driver):
    """Run one round. Returns its calls to `os`, sockets and `epoll`, in order."""
    calls = []

    def note(frame, event, function):
        if event == "c_call":
            owner = function.__self__
            name = owner.__name__ if isinstance(owner, ModuleType) else type(owner).__name__
            if name in ("posix", "socket", "epoll"):
                calls.append(function.__name__)

    before = sys.getprofile()
    sys.setprofile(note)
    try:
        driver.run_round()
    finally:
        sys.setprofile(before)
    return " ".join(calls)


def run_until_idle(drivers):
    while busy := [
        each for each in drivers if each.network.poller.poll(0) or each._poll_timeout() == 0
    ]:
        for driver in busy:
            driver.run_round()


def run_until(drivers, is_done):
    deadline = time.monotonic() + 60
    pollers = select.poll()
    for each in drivers:
        pollers.register(each.network.poller, select.POLLIN)
    while not is_done():
        assert time.monotonic() < deadline
        pollers.poll(1)
        run_until_idle(drivers)


def serve(drivers, work, *arguments):
    """Run the brokers until a client's blocking call has returned."""
    with ThreadPoolExecutor(1) as pool:
        result = pool.submit(work, *arguments)
        run_until(drivers, result.done)
    return result.result()


def test_a_replicated_write_takes_five_rounds_and_reads_no_file(tmp_path):
    with ExitStack() as stack:
        drivers = cluster_drivers(3, {}, str(tmp_path))
        for driver in drivers:
            stack.enter_context(closing(driver.node.files))
            stack.callback(driver._close_all)
            driver.node.faults = Rules()
            driver.start()
        run_until(drivers, lambda: all(each.node.is_ready(3) for each in drivers))
        admin = stack.enter_context(Admin(drivers[0].address))
        serve(drivers, admin.create_topics, [NewTopic("t", 1, 3)])
        producer = stack.enter_context(Producer(drivers[0].address, acks="all", linger_ms=0))
        serve(drivers, producer.send, "t", b"opens the files and connections")
        serve(drivers, producer.flush)
        first, second, leader = sorted(
            drivers, key=lambda each: each.node.replicas.find("t", 0).leadership is not None
        )
        paths = Counter()
        for _ in range(RECORDS):
            run_until_idle(drivers)
            producer.send("t", b"x" * 100)
            rounds = leader, first, leader, second, leader
            paths[tuple(map(system_calls_of_a_round, rounds))] += 1
            serve(drivers, producer.flush)

    # Now and then, a round also writes an index entry or handles a heartbeat.
    ((usual, _),) = paths.most_common(1)
    assert usual == (
        "poll recv_into pwritev pwritev send send",  # the log, its end offset, both followers
        "poll recv_into pwritev pwritev send",  # a follower writes both, and then fetches again
        "poll recv_into",  # its fetch commits nothing yet
        "poll recv_into pwritev pwritev send",
        "poll recv_into send",  # the acknowledgement
    )
