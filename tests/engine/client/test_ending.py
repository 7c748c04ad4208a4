"""A program that ends without closing its clients loses nothing, or reports the loss."""

from __future__ import annotations

import re
import signal
import subprocess
import sys
import textwrap
import threading
import time
from collections.abc import Iterator

import pytest

from minikafka.engine.consumer.consumer import Consumer
from minikafka.engine.launch.serve import local_broker
from minikafka.engine.producer.producer import Producer
from minikafka.engine.runtime.tcp import Driver

pytestmark = pytest.mark.real_time

T0 = ("t", 0)
FORKS = "ignore:This process:DeprecationWarning"  # Python 3.12 warns of forks with threads
HEAD = """
import os, sys, threading, time
import minikafka as mk

address = sys.argv[1]
"""
SEND_FIVE = """
producer = mk.Producer(address, linger_ms=2_000)
for number in range(5):
    producer.send("t", b"%d" % number)
"""


@pytest.fixture
def broker() -> Iterator[Driver]:
    with local_broker() as broker:
        yield broker


def run(program: str, address: str | None) -> subprocess.CompletedProcess[str]:
    code = HEAD + textwrap.dedent(program)
    command = [sys.executable, "-X", "dev", "-W", FORKS, "-c", code, str(address)]
    return subprocess.run(command, capture_output=True, text=True, timeout=120)


def records(broker: Driver) -> int:
    with Consumer(broker.address or "") as consumer:
        return consumer.end_offsets(T0)[T0]  # type: ignore[index]


def test_what_was_sent_arrives_without_a_flush(broker: Driver) -> None:
    done = run(SEND_FIVE, broker.address)
    assert (done.returncode, done.stderr, records(broker)) == (0, "", 5)


def test_it_arrives_after_an_exception_too(broker: Driver) -> None:
    done = run(SEND_FIVE + "raise LookupError('boom')", broker.address)
    assert (done.returncode, records(broker)) == (1, 5)
    assert done.stderr.endswith("LookupError: boom\n")


def test_it_arrives_from_a_thread_and_from_a_function_that_is_over(broker: Driver) -> None:
    program = """
    def work():
        producer = mk.Producer(address)
        producer.send("t", b"from a thread")

    threading.Thread(target=work).start()
    """
    done = run(program, broker.address)
    assert (done.returncode, done.stderr, records(broker)) == (0, "", 1)


def ends(client_id: str) -> bool:
    """Whether all of this client's threads exit soon."""
    deadline = time.monotonic() + 30
    while any(client_id in thread.name for thread in threading.enumerate()):
        if time.monotonic() > deadline:
            return False
        time.sleep(0.01)
    return True


def test_a_producer_that_is_forgotten_delivers_and_ends(
    broker: Driver, caplog: pytest.LogCaptureFixture
) -> None:
    producer = Producer(broker.address or "", client_id="forgotten", linger_ms=300)
    for _ in range(5):
        producer.send("t", b"x")
    del producer
    assert any("forgotten" in thread.name for thread in threading.enumerate())
    assert ends("forgotten")
    assert (records(broker), caplog.messages) == (5, [])


def test_a_future_outlives_its_producer(broker: Driver) -> None:
    future = Producer(broker.address or "", client_id="short", linger_ms=300).send("t", b"x")
    assert future.result().offset == 0
    del future
    assert ends("short")


def test_what_a_forgotten_producer_could_not_deliver_is_told(
    broker: Driver, caplog: pytest.LogCaptureFixture
) -> None:
    configs = {"request_timeout_ms": 200, "delivery_timeout_ms": 500, "linger_ms": 100}
    configs["metadata_recovery_strategy"] = "none"  # or `send` may block without a broker
    producer = Producer(broker.address or "", client_id="unlucky", **configs)
    producer.partitions_for("t")
    broker.close()
    producer.send("t", b"x")
    producer.send("t", b"y")
    del producer
    assert ends("unlucky")
    assert "unlucky: 2 records were not delivered" in caplog.text


def test_consumers_and_admins_end_quietly(broker: Driver) -> None:
    program = """
    admin, consumer = mk.Admin(address), mk.Consumer(address)
    admin.create_topics("t")
    consumer.assign(("t", 0))
    consumer.poll(200)
    """
    began = time.monotonic()
    done = run(program, broker.address)
    assert (done.returncode, done.stderr) == (0, "")
    assert time.monotonic() - began < 20


def test_daemon_threads_that_use_a_client_end_quietly(broker: Driver) -> None:
    program = """
    mk.Admin(address).create_topics("t")
    consumer, producer = mk.Consumer(address), mk.Producer(address)
    consumer.assign(("t", 0))

    def produce():
        while True:
            producer.send("t", b"x").result()

    for work in (lambda: list(consumer), produce):
        threading.Thread(target=work, daemon=True).start()
    time.sleep(0.5)
    """
    done = run(program, broker.address)
    assert (done.returncode, done.stderr) == (0, "")
    assert records(broker) > 0


def start(program: str, address: str | None) -> subprocess.Popen[str]:
    """Run the program until it prints "ready"."""
    pipe = subprocess.PIPE
    command = [sys.executable, "-c", HEAD + program, str(address)]
    child = subprocess.Popen(command, stdin=pipe, stdout=pipe, stderr=pipe, text=True)
    assert child.stdout is not None
    assert child.stdout.readline() == "ready\n"
    return child


def test_it_arrives_after_ctrl_c_too(broker: Driver) -> None:
    child = start(SEND_FIVE + "print('ready', flush=True); time.sleep(60)", broker.address)
    child.send_signal(signal.SIGINT)
    _, told = child.communicate(timeout=120)
    assert told.endswith("KeyboardInterrupt\n")
    assert records(broker) == 5


def test_what_a_broker_that_is_gone_did_not_get_is_told(broker: Driver) -> None:
    program = f"""
import minikafka.engine.runtime.ending
minikafka.engine.runtime.ending.EXIT_TIMEOUT_S = 1.5
{SEND_FIVE.replace("address, ", 'address, metadata_recovery_strategy="none", ')}
producer.flush()
print("ready", flush=True)
input()
{SEND_FIVE.replace("producer = ", "another = ")}
"""
    child = start(program, broker.address)
    broker.close()
    began = time.monotonic()
    _, told = child.communicate("\n", timeout=120)
    assert time.monotonic() - began < 20
    assert "minikafka: producer: 5 records may be lost: no broker had acknowledged" in told
    assert f"cannot reach {broker.address} (Connection refused); trying again" in told


def test_a_broker_that_is_gone_takes_nothing_from_the_others(broker: Driver) -> None:
    program = """
import minikafka.engine.runtime.ending
minikafka.engine.runtime.ending.EXIT_TIMEOUT_S = 1.5
gone = mk.local_broker()
with gone as other:
    for client_id in "abc":
        mk.Producer(other.address, client_id=client_id, linger_ms=20_000).send("t", b"x")
    for client_id in "defg":
        mk.Producer(address, client_id=client_id, linger_ms=20_000).send("t", b"x")
"""
    done = run(program, broker.address)
    assert sorted(re.findall(r"minikafka: (\w+): 1 record may be lost", done.stderr)) == [*"abc"]
    assert records(broker) == 4


def test_what_an_interrupted_or_hurried_close_gives_up_is_told(broker: Driver) -> None:
    """The program has already closed its producer, so nothing more is reported at exit."""
    program = f"""
import minikafka.engine.producer.producer
minikafka.engine.producer.producer.INTERRUPTED_CLOSE_MS = 100
with mk.Producer(address) as first:
    first.send("t", b"so that the topic is there")
hurried = mk.Producer(address, client_id="hurried", linger_ms=2_000)
hurried.send("t", b"x")
{SEND_FIVE}
print("ready", flush=True)
input()
hurried.close(timeout_ms=0)
threading.Timer(0.5, os.kill, (os.getpid(), {signal.SIGINT.value})).start()
with producer:
    pass
"""
    child = start(program, broker.address)
    broker.close()
    _, told = child.communicate("\n", timeout=120)
    assert told.endswith("KeyboardInterrupt\n")
    assert "hurried: 1 record may be lost: no broker had acknowledged it when" in told
    assert "producer: 5 records may be lost: no broker had acknowledged them when" in told
    assert told.count("may be lost") == 2


def test_a_fork_leaves_the_clients_to_its_parent(broker: Driver) -> None:
    program = (
        SEND_FIVE
        + """
child = os.fork()
if child == 0:
    for call in (producer.flush, lambda: producer.send("t", b"x"), lambda: producer.statistics()):
        try:
            call()
        except Exception as error:
            print(error)
    producer.close()
    mk.Producer(address).send("t", b"from the child")
    sys.exit()
os.waitpid(child, 0)
producer.send("t", b"from the parent")
"""
    )
    done = run(program, broker.address)
    assert (
        done.stdout.splitlines()
        == ["producer belongs to the parent process: create a new client"] * 3
    )
    assert (done.returncode, done.stderr, records(broker)) == (0, "", 7)


def test_what_a_worker_process_has_sent_arrives_too(broker: Driver) -> None:
    program = """
    import multiprocessing

    def work():
        mk.Producer(address).send("t", b"from a worker")

    unused = mk.Producer(address)
    workers = [multiprocessing.get_context("fork").Process(target=work) for _ in range(3)]
    for worker in workers:
        worker.start()
    for worker in workers:
        worker.join()
    """
    done = run(program, broker.address)
    assert (done.returncode, done.stderr, records(broker)) == (0, "", 3)
