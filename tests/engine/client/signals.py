"""Programs that get a signal in the middle of a client call, and the checks that follow.

`Steps` sends the signal at a chosen step of the main thread. `random_round` sends it from another
process at a random time. The ordinary suite runs a sample of both, and the release suite more.
"""

from __future__ import annotations

import json
import signal
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from itertools import count
from pathlib import Path
from random import Random
from types import FrameType
from typing import Any

import minikafka as mk
from minikafka.node import WorldStopped

PACKAGE = str(Path(mk.__file__).parent)
_topics = count()


class Steps:
    """Sends SIGTERM at step `at`. A step is a point in minikafka where CPython runs handlers."""

    def __init__(self, at: int, handler: str = "") -> None:
        self.left = at
        # Python ignores an exception in a finalizer, and a generator's last step is one.
        raises = handler == "raise" or "exit" in handler
        self._skipped = ("__del__", "<genexpr>") if raises else ()
        self.was_sent = False

    def _step(self, frame: FrameType, event: str, argument: object) -> None:
        if event in ("call", "c_return") and frame.f_code.co_filename.startswith(PACKAGE):
            self.left -= 1
            if self.left == -1 and frame.f_code.co_name not in self._skipped:
                self.was_sent = True
                signal.raise_signal(signal.SIGTERM)

    @contextmanager
    def handled_by(self, handler: Callable[[], object]) -> Iterator[None]:
        def handle(number: int, frame: FrameType | None) -> None:
            handler()

        before = signal.signal(signal.SIGTERM, handle)
        try:
            sys.setprofile(self._step)
            yield
        finally:
            sys.setprofile(None)
            assert signal.signal(signal.SIGTERM, before) is handle
            assert signal.getsignal(signal.SIGINT) is signal.default_int_handler


def new_topic(address: str) -> str:
    topic = f"t{next(_topics)}"
    with mk.Admin(address) as admin:
        admin.create_topics(topic)
    return topic


def stored(address: str, topic: str) -> list[bytes]:
    with mk.Consumer(address, auto_offset_reset="earliest", max_poll_records=100_000) as consumer:
        consumer.assign((topic, 0))
        (end,) = consumer.end_offsets((topic, 0)).values()
        values: list[bytes] = []
        while len(values) < end:
            records = consumer.poll(30_000)
            assert records
            values += [record.value or b"" for record in records]
        return values


PRODUCER_HANDLERS = "raise", "exit", "close", "close and exit", "flush", "send"


def interrupt_producers(address: str, handler: str, stride: int) -> int:
    """Interrupt every `stride`th step of a producer's life. Returns the number of rounds."""
    topic = new_topic(address)
    accepted: list[tuple[bytes, mk.DeliveryFuture]] = []
    rounds = 0
    while _interrupt_producer(address, topic, handler, rounds * stride, accepted):
        rounds += 1
    values = stored(address, topic)
    assert len(set(values)) == len(values)
    for value, future in accepted:
        assert values[future.result(0).offset] == value
    return rounds


def _interrupt_producer(
    address: str, topic: str, handler: str, at: int, accepted: list[tuple[bytes, Any]]
) -> bool:
    # Three records fill a batch, and the seventh has to wait for memory.
    producer = mk.Producer(address, batch_size=500, buffer_memory=1_000, linger_ms=60_000)
    producer.partitions_for(topic)
    called: list[object] = []
    added = 0

    def send(name: object) -> mk.DeliveryFuture:
        value = f"{at} {name}".encode().ljust(120)
        future = producer.send(topic, value)
        accepted.append((value, future))
        return future

    def handle() -> None:
        if handler == "raise":
            raise KeyboardInterrupt
        with suppress(WorldStopped):
            if handler == "send":
                send("handler")
            if handler == "flush":
                producer.flush()
        if "close" in handler:
            producer.close()
            assert all(future.done() for _, future in accepted[-10:])
        if "exit" in handler:
            sys.exit()

    steps, ended_by = Steps(at, handler), None
    try:
        with steps.handled_by(handle):
            for number in range(8):
                send(number).add_callback(called.append)
                added += 1
            producer.flush()
            send("last")
            producer.close()
    except (KeyboardInterrupt, SystemExit, WorldStopped) as error:
        ended_by = type(error)
    producer.close()
    assert len(called) >= added
    if steps.was_sent and handler != "close":
        expected = {"raise": KeyboardInterrupt, "send": None, "flush": None}
        assert ended_by is expected.get(handler, SystemExit), at
    return steps.left < 0


CONSUMER_HANDLERS = "raise", "close", "close and exit", "commit"


def interrupt_consumers(address: str, handler: str, iterates: bool, stride: int) -> int:
    """Interrupt every `stride`th step of a consumer's life. Returns the number of rounds."""
    topic = new_topic(address)
    with mk.Producer(address) as producer:
        for number in range(6):
            producer.send(topic, b"%d" % number)
    rounds = 0
    with mk.Admin(address) as admin:
        while _interrupt_consumer(admin, address, topic, handler, iterates, rounds * stride):
            rounds += 1
    return rounds


def _interrupt_consumer(
    admin: mk.Admin, address: str, topic: str, handler: str, iterates: bool, at: int
) -> bool:
    group = f"{topic}-{at}"
    configs: dict[str, Any] = {"auto_offset_reset": "earliest", "max_poll_records": 2}
    consumer = mk.Consumer(address, group_id=group, value_deserializer=json.loads, **configs)
    consumer.subscribe(topic, on_assign=len, on_revoke=len)
    seen: list[mk.ConsumerRecord] = []

    def handle() -> None:
        if handler == "raise":
            raise KeyboardInterrupt
        if handler == "commit":
            with suppress(WorldStopped, mk.KafkaError):
                consumer.commit()
            return
        consumer.close()
        if "exit" in handler:
            sys.exit()

    def read() -> None:
        while len(seen) < 4:
            if iterates:
                seen.append(next(records))
            else:
                seen.extend(consumer.poll(30_000))

    steps, ended_by, records = Steps(at, handler), None, iter(consumer)
    try:
        with steps.handled_by(handle):
            read()
            consumer.commit()
            consumer.close()
    except (KeyboardInterrupt, SystemExit, WorldStopped) as error:
        ended_by = type(error)
    if handler == "raise" and len(seen) < 4:  # the consumer is still usable
        records = iter(consumer)
        read()
    consumer.close()
    assert [record.value for record in seen] == list(range(len(seen)))
    committed = admin.list_consumer_group_offsets(group).get(mk.TopicPartition(topic, 0))
    assert (committed.offset if committed else 0) <= len(seen), at
    if steps.was_sent and handler != "close":
        assert ended_by is {"raise": KeyboardInterrupt, "commit": None}.get(handler, SystemExit), at
    return steps.left < 0


PROGRAM = """
import signal, sys
import minikafka as mk
from minikafka.node import WorldStopped

address, topic, style, linger_ms, memory = sys.argv[1:]
producer = mk.Producer(address, linger_ms=int(linger_ms), buffer_memory=int(memory))
accepted = 0

def handle(*_):
    if "close" in style:
        producer.close()
    if "exit" in style:
        sys.exit()

def keep_sending():
    global accepted
    print("ready", flush=True)
    while True:
        producer.send(topic, b"%-500d" % accepted)
        accepted += 1

signal.signal(signal.SIGINT, signal.default_int_handler)
signal.signal(signal.SIGTERM, handle)
producer.partitions_for(topic)
try:
    keep_sending()
except (KeyboardInterrupt, WorldStopped):
    pass
finally:
    print(accepted, flush=True)
    if style != "Ctrl-C at exit":
        producer.close()
"""
STYLES = "Ctrl-C", "exit", "close", "close and exit", "Ctrl-C at exit", "Ctrl-C twice"


def random_round(address: str, seed: int) -> int:
    """Signal a producer process at a random time. Returns how many records it had accepted."""
    random, style, topic = Random(seed), STYLES[seed % len(STYLES)], new_topic(address)
    configs = random.choice(["0", "5"]), random.choice(["100000", "33554432"])
    command = [sys.executable, "-c", PROGRAM, address, topic, style, *configs]
    pipe = subprocess.PIPE
    with subprocess.Popen(command, stdout=pipe, stderr=pipe, text=True) as child:
        try:
            assert child.stdout is not None and child.stderr is not None
            assert child.stdout.readline() == "ready\n"
            time.sleep(0.005 + random.random() / 20)
            child.send_signal(signal.SIGINT if "Ctrl-C" in style else signal.SIGTERM)
            accepted = int(child.stdout.readline())
            if "twice" in style:
                time.sleep(random.random() / 200)
                child.send_signal(signal.SIGINT)
            code, told = child.wait(120), child.stderr.read()
        finally:
            child.kill()
    assert "twice" in style or (code, told) == (0, ""), (seed, told)
    assert "lost" not in told, (seed, told)
    numbers = [int(value) for value in stored(address, topic)]
    # The record of the interrupted `send` may have been sent too.
    assert numbers in (list(range(accepted)), list(range(accepted + 1))), (seed, told)
    with mk.Admin(address) as admin:
        admin.delete_topics(topic)
    return accepted
