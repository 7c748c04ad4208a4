"""Exercises for chapter 00, the whole game: positions, rereading, files."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import Any

from minikafka import viz
from minikafka.engine.admin import NewTopic
from minikafka.engine.consumer.consumer import Consumer
from minikafka.engine.producer.producer import Producer
from minikafka.lab.course.exercises.chapter_02 import draw_files
from minikafka.lab.course.exercises.verdict import (
    MINUTE_MS,
    first_mistake,
)
from minikafka.simulator.simulator import Simulator
from minikafka.viz.kit.run import counted


def exercise_1(answer: tuple[Any, Any, Any]) -> str:
    """00.1: four of ten records have been read."""
    hints = {
        "log end": (10, "It is the next free offset, and offsets start at 0."),
        "position": (4, "It is the offset that the consumer reads next."),
        "lag": (6, "It is the number of records that are left to read."),
    }
    hint = first_mistake(answer, hints)
    assert not hint, (hint, None if ... in answer else _draw_four)
    return "log end 10, position 4, lag 6."


def _draw_four() -> object:
    sim = Simulator(seed=1)
    sim.broker()
    with sim.producer(client_id="shop") as shop:
        for letter in "abcdefghij":
            shop.send("orders", letter.encode())
    billing = sim.consumer(client_id="billing", auto_offset_reset="earliest", max_poll_records=4)
    billing.assign([("orders", 0)])
    billing.poll(1_000)
    return viz.Offsets(sim, title="Four of ten records have been read")


def exercise_2(answer: Callable[[Consumer], None]) -> str:
    """00.2: rewind a consumer to the beginning of all its partitions."""
    sim = Simulator(seed=2)
    sim.broker()
    partitions = [("notes", 0), ("notes", 1)]
    sim.admin().create_topics([NewTopic("notes", partitions=2)])
    with sim.producer() as producer:
        for number, value in enumerate([b"tea", b"pie", b"jam", b"bun", b"egg", b"fig"]):
            producer.send("notes", value, partition=number % 2)
    consumer = sim.consumer(client_id="audit", auto_offset_reset="earliest")
    consumer.assign(partitions)
    first = _read(consumer, 6)
    answer(consumer)
    again = _read(consumer, 6)
    draw = partial(viz.Offsets, sim, title="What your function did")
    assert again, ("the consumer stayed where it was: the next poll returned nothing.", draw)
    assert again == first, (
        f"{len(again)} of 6 records were read again. Rewind both partitions.",
        draw,
    )
    return "all 6 records were read twice, because reading does not remove them."


def _read(consumer: Consumer, count: int) -> list[tuple[int, int]]:
    """Poll until `count` records have arrived or a poll is empty. Returns their addresses."""
    found: list[tuple[int, int]] = []
    while len(found) < count and (records := consumer.poll(timeout_ms=1_000)):
        found += [(record.partition, record.offset) for record in records]
    return sorted(found)


def exercise_3(answer: Callable[[Simulator, Producer], None]) -> str:
    """00.3: a log of three files."""
    sim = Simulator(seed=3)
    broker = sim.broker()
    configs = {"segment.ms": str(10 * MINUTE_MS)}
    sim.admin().create_topics([NewTopic("logbook", configs=configs)])
    producer = sim.producer()
    answer(sim, producer)
    producer.flush()
    (log,) = [p for p in broker.node.statistics().partitions if p.topic == "logbook"]
    files, records = len(log.segments), log.log_end_offset - log.log_start_offset
    assert log.log_end_offset, "nothing was written to logbook."
    draw = partial(draw_files, sim, "What your function did", "logbook")
    assert files == 3, (
        f"the log has {counted(files, 'file')} and {counted(records, 'record')}. "
        "A record begins a new file if the last file is more than 10 minutes old.",
        draw,
    )
    assert records >= 3 and not log.log_start_offset, (
        f"three files, but only {records} of the three required records.",
        draw,
    )
    return f"{records} records in three files."
