"""Clients in programs that patch the standard library, with stand-ins for the usual libraries."""

from __future__ import annotations

import _thread
import select
import subprocess
import sys
from collections.abc import Iterator
from time import time_ns
from types import SimpleNamespace

import pytest

from minikafka.engine.runtime import system
from minikafka.testing import run_broker

ROUND_TRIP = """
def round_trip(producer):
    sent = producer.send(topic, b"tea").result()  # waits for linger.ms
    assert abs(sent.timestamp_ms - int(now_ms)) < 3_600_000
    with mk.Consumer(address) as consumer:
        consumer.assign([(topic, 0)])
        consumer.seek((topic, 0), sent.offset)
        assert next(iter(consumer)).value == b"tea"
        assert consumer.poll(10) == []
"""

FROZEN = """
import time
CLOCKS = {name: getattr(time, name) for name in (
    "time", "time_ns", "monotonic", "monotonic_ns", "perf_counter", "perf_counter_ns"
)}
FAKES = {
    name: (lambda: 4 * 10**18) if name.endswith("_ns") else (lambda: 4e9) for name in CLOCKS
}

def swap(old, new):  # as freezegun does, in every module
    by_id = {id(old[name]): new[name] for name in old}
    for name, module in list(sys.modules.items()):
        if name.startswith(("time", "minikafka")):
            for key, value in list(vars(module).items()):
                if id(value) in by_id:
                    setattr(module, key, by_id[id(value)])

swap(CLOCKS, FAKES)
import minikafka as mk
producer = mk.Producer(address, linger_ms=5)
for old, new in (FAKES, CLOCKS), (CLOCKS, FAKES), (FAKES, CLOCKS):
    round_trip(producer)
    swap(old, new)
round_trip(producer)
"""

WITHOUT_EPOLL = """
import select
vars(select).pop("epoll", None)  # as gevent does
import minikafka as mk
round_trip(mk.Producer(address, linger_ms=5))
"""


@pytest.fixture(scope="module")
def place() -> Iterator[list[str]]:
    with run_broker() as broker:
        yield [str(broker), broker.topic()]


@pytest.mark.slow
@pytest.mark.parametrize("program", [FROZEN, WITHOUT_EPOLL], ids=["frozen", "without epoll"])
def test_clients_work(program: str, place: list[str]) -> None:
    code = f"import sys\naddress, topic, now_ms = sys.argv[1:]\n{ROUND_TRIP}{program}"
    command = [sys.executable, "-c", code, *place, str(time_ns() // 10**6)]
    done = subprocess.run(command, capture_output=True, text=True, timeout=120)
    assert (done.returncode, done.stderr) == (0, "")


def test_the_real_time_is_taken_from_time_machine(monkeypatch: pytest.MonkeyPatch) -> None:
    hatch = SimpleNamespace(time=SimpleNamespace(time_ns=lambda: 17))
    monkeypatch.setitem(sys.modules, "time_machine", SimpleNamespace(escape_hatch=hatch))
    assert system.time_ns() == 17


@pytest.mark.parametrize(
    ("library", "replaces_poll", "replaces_threads", "uses_poll"),
    [
        ("gevent", True, True, True),
        ("gevent", True, False, False),
        ("eventlet", False, True, False),
    ],
)
def test_the_poller_suits_the_threads(
    library, replaces_poll, replaces_threads, uses_poll, monkeypatch
):
    replacement = type("Replacement", (), {"__module__": f"{library}.patched"})
    with monkeypatch.context() as patch:
        if replaces_poll:
            patch.setattr(select, "poll", replacement, raising=False)
            patch.delattr(select, "epoll", raising=False)
        if replaces_threads:
            patch.setattr(_thread, "start_new_thread", replacement)
        poller = system.open_poller(lambda: None)
    assert type(poller._poll) is (replacement if uses_poll else system.Select)
