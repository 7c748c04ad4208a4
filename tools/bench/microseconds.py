"""Breaks down the time that the broker spends on one small Produce request.

    client                                  broker                                    client
    send ─► wait, receive, cut, decode, turn, handle, append, check, write, encode, send ─► receive
            └──────── one round of the driver, and what the driver does in between ────┘

    PYTHONPATH=tools python -m bench.microseconds

One thread alternates between client and broker. It sends a request with one 100-byte record, runs
one round of the driver, and reads the response. No thread has to wake up, so the cost of a round is
stable, and medians remove the noise of other processes. A stopwatch then times each stage. Its
overhead is the increase in the round time, and an equal share is subtracted for each reading.

Finally, a client in a separate process sends the requests, as in real use. The broker then sleeps
between requests, which adds the cost of sleeping, waking up and cold caches.
"""

from __future__ import annotations

import os
import signal
import socket
import tempfile
import time
from collections.abc import Callable
from contextlib import suppress
from itertools import pairwise
from statistics import median
from types import SimpleNamespace
from typing import Any
from unittest.mock import patch

from minikafka.engine.broker.broker import Broker
from minikafka.engine.broker.settings.config import BrokerConfig
from minikafka.engine.disk.files import RealFiles
from minikafka.engine.log import log
from minikafka.engine.runtime import network, tcp
from minikafka.engine.runtime.loop import Loop
from minikafka.engine.runtime.stream import FrameReader
from minikafka.node import Channel, Request
from minikafka.record.builder import BatchBuilder
from minikafka.wire.connection import encode_request
from minikafka.wire.messages.create_topics import CreatableTopic, CreateTopicsRequest
from minikafka.wire.messages.produce import PartitionProduceData, ProduceRequest, TopicProduceData

ROUNDS, WARM_UP, AT_A_TIME = 10_000, 1_000, 200
BETWEEN = "driver: between the stages"
PRODUCE_VERSION = 10  # the version that librdkafka uses


class Stopwatch:
    """Records when each watched call begins and ends. It does nothing else, to stay fast."""

    def __init__(self) -> None:
        self.marks: list[tuple[str, int]] = []

    def watched(self, stage: str, function: Callable[..., Any]) -> Callable[..., Any]:
        mark, clock = self.marks.append, time.perf_counter_ns

        def timed(*arguments: Any, **named: Any) -> Any:
            mark((stage, clock()))
            result = function(*arguments, **named)
            mark((stage, clock()))
            return result

        return timed

    def laps(self) -> list[list[tuple[str, int]]]:
        """Return and clear the outermost calls, each as a list of (stage, ns) between marks."""
        laps: list[list[tuple[str, int]]] = []
        begun: list[str] = []
        for (stage, at), (_, until) in pairwise(self.marks):
            if not begun:
                laps.append([])
            if begun[-1:] == [stage]:
                begun.pop()
            else:
                begun.append(stage)
            if begun:
                laps[-1].append((begun[-1], until - at))
        self.marks.clear()
        return laps


class Pair:
    """A broker with its driver, and a connected client."""

    def __init__(self, directory: str) -> None:
        broker = Broker(BrokerConfig.of({"node.id": 1}))
        self.driver = tcp.Driver(broker, RealFiles(directory), None)
        host, _, port = self.driver.listen("127.0.0.1", 0).rpartition(":")
        self.driver.start()
        self.client = socket.create_connection((host, int(port)))
        self.driver.run_round()
        topic = CreatableTopic(name="load", num_partitions=1, replication_factor=1)
        self.request = frame(CreateTopicsRequest(topics=[topic]), 7)
        self.ask(self.driver.run_round)
        batch = BatchBuilder()
        batch.append(int(1000 * time.time()), None, b"x" * 100)
        data = TopicProduceData("load", partition_data=[PartitionProduceData(0, batch.build())])
        self.request = frame(ProduceRequest(acks=-1, topic_data=[data]), PRODUCE_VERSION)

    def ask(self, make_round: Callable[[], None]) -> int:
        """Send one request and read the response. Returns the driver's round time, in ns."""
        self.client.send(self.request)
        began = time.perf_counter_ns()
        make_round()
        ended = time.perf_counter_ns()
        self.client.recv(4096)
        return ended - began

    def watch(self, stopwatch: Stopwatch) -> None:
        """Wrap each stage's function with the stopwatch."""
        (served,) = self.driver.network.connections.values()
        poller, sock = self.driver.network.poller, served.sock
        poll = stopwatch.watched("wait: epoll_wait", poller.poll)
        receive = stopwatch.watched("receive: recv", sock.recv_into)
        send = stopwatch.watched("send: send", sock.send)
        replaced: list[tuple[Any, str, Any]] = [
            (self.driver.network, "poller", SimpleNamespace(poll=poll)),
            (served, "sock", SimpleNamespace(recv_into=receive, send=send)),
        ]
        for owner, name, stage in (
            (FrameReader, "feed", "extract the frame"),
            (network, "decode_request", "decode"),
            (Loop, "turn", "run the turn"),
            (Broker, "receive", "handle"),
            (log.Log, "append", "append to the log"),
            (log, "check_append", "check the batch"),
            (RealFiles, "write_out", "write: pwritev"),
            (network, "encode_response", "encode"),
        ):
            replaced.append((owner, name, stopwatch.watched(stage, getattr(owner, name))))
        for each in replaced:
            patch.object(*each).start()


def frame(body: Any, version: int) -> bytes:
    parts = encode_request(Request(Channel("", ""), body, version, 1, "rdkafka"))
    return b"".join(parts)  # type: ignore[arg-type]  # no file slices


def with_client_process(pair: Pair) -> float:
    """The CPU time per request when the client is a separate process, in ns."""
    client = os.fork()
    if client == 0:
        with suppress(OSError):
            while True:
                pair.ask(lambda: None)
        os._exit(0)
    try:
        for _ in range(WARM_UP):
            pair.driver.run_round()
        began = time.thread_time_ns()
        for _ in range(ROUNDS):
            pair.driver.run_round()
        return (time.thread_time_ns() - began) / ROUNDS
    finally:
        os.kill(client, signal.SIGKILL)
        os.waitpid(client, 0)


def measure() -> dict[str, float]:
    """Nanoseconds per request: per stage, in total, and with a separate client process."""
    with tempfile.TemporaryDirectory() as directory:
        pair = Pair(directory)
        whole_ns = median([pair.ask(pair.driver.run_round) for _ in range(ROUNDS)][WARM_UP:])
        stopwatch = Stopwatch()
        pair.watch(stopwatch)
        make_round = stopwatch.watched(BETWEEN, pair.driver.run_round)
        laps = []
        for _ in range(ROUNDS // AT_A_TIME):
            for _ in range(AT_A_TIME):
                pair.ask(make_round)
            laps += stopwatch.laps()
        patch.stopall()
        beside_ns = with_client_process(pair)
        pair.client.close()
        pair.driver.stop()
        pair.driver.run()  # completes the shutdown
    watched_ns = median(sum(ns for _, ns in lap) for lap in laps)
    mark_ns = (watched_ns - whole_ns) / len(laps[-1])
    stages = {
        stage: median(sum(ns - mark_ns for name, ns in lap if name == stage) for lap in laps)
        for stage in dict(laps[-1])
    }
    return {**stages, "total": whole_ns, "CPU, with a client in another process": beside_ns}


if __name__ == "__main__":
    for name, ns in measure().items():
        print(f"{name:40}{ns / 1000:6.1f} µs")
