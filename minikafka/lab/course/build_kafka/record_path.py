"""A record's way from `send` to `poll`: as a map, and call by call. And whose functions ran."""

from __future__ import annotations

import sys
from dataclasses import dataclass
from textwrap import fill
from types import FrameType

from minikafka.lab.course.build_kafka import OPTIONAL, READING_ORDER, TASKS
from minikafka.lab.course.build_kafka.kafka import Kafka
from minikafka.lab.course.build_kafka.lessons import own_functions
from minikafka.node import MS
from minikafka.simulator.hardware import Link
from minikafka.simulator.simulator import Simulator
from minikafka.viz.render.shapes import Picture
from minikafka.viz.render.static import svg, themed

PIECES = {
    "B3": (0, 0, "producer", "collects a batch"),
    "B2": (1, 0, "leader", "takes the write"),
    "B1": (2, 0, "log", "stores it"),
    "B6": (3, 0, "followers", "copy it"),
    "B4": (4, 0, "consumer", "asks the leader for it"),
    "B7": (0, 1, "voters", "elect a controller"),
    "B8": (1, 1, "controller", "chooses the leader"),
    "B5": (4, 1, "coordinator", "stores how far it is"),
}
"""The column, the row and the words of each notebook's box. The record travels along row 0."""
BACKGROUND = ("Segment.", "Raft.", "Failover.", "Group.", "Replica.belongs_in_isr")
"""These functions run all the time, or do not know which log they serve."""
NEWS = {
    "high_watermark": "★ its high watermark is now {offset}",
    "batch_acknowledged": "★ the record is acknowledged",
}
WIDE, GAP, TOPS, TALL = 146, 14, (20, 188), 142


@dataclass(frozen=True, slots=True)
class Map:
    """The pieces of a Kafka, with one of them marked, and the learner's functions filled in."""

    lesson: str
    own: tuple[str, ...]

    def __repr__(self) -> str:
        way = " → ".join(piece for _, row, piece, _ in PIECES.values() if row == 0)
        return f"{way}. You are at: {PIECES[self.lesson][2]}. Yours: {len(self.own)} functions."

    def _repr_svg_(self) -> str:
        picture = Picture(5 * WIDE + 4 * GAP, TOPS[1] + TALL - 14, label=repr(self))
        picture.text(0, 10, "A record's way, from send to poll", size=13, bold=1)
        legend = "● yours    ○ still ours"
        picture.text(picture.width, 10, legend, "ink-2", text_anchor="end")
        for lesson in PIECES:
            self._draw_box(picture, lesson)
        for column, row in (0, 0), (1, 0), (2, 0), (3, 0), (0, 1):
            x, y = column * (WIDE + GAP) + WIDE + 2, TOPS[row] + 24
            picture.polygon([(x, y - 7), (x + 10, y), (x, y + 7)], fill="edge" if row else "write")
        for column in 1, 4:
            x, y = column * (WIDE + GAP) + WIDE // 2, TOPS[1] - 7
            picture.polygon([(x - 7, y), (x, y - 13), (x + 7, y)], fill="edge")
        return themed(svg(picture))

    def _draw_box(self, picture: Picture, lesson: str) -> None:
        column, row, piece, job = PIECES[lesson]
        x, y, is_here = column * (WIDE + GAP), TOPS[row], lesson == self.lesson
        look = ("write-soft", "write", 3) if is_here else ("surface", "edge", 1)
        tall = TALL - 16 * row
        picture.rect(x, y, WIDE, tall, rx=8, fill=look[0], stroke=look[1], stroke_width=look[2])
        picture.text(x + 8, y + 21, f"{lesson} · {piece}", size=14, bold=1)
        picture.text(x + 8, y + 38, job, "ink-2")
        names = [TASKS[task] for task in READING_ORDER[lesson] if task not in OPTIONAL]
        for place, name in enumerate(names):
            is_own, line = name in self.own, y + 60 + 18 * place
            picture.circle(x + 13, line - 4, 4, fill="commit" if is_own else "none", stroke="ink-2")
            words = name.partition(".")[2]
            picture.text(x + 23, line, words, "ink" if is_own else "ink-2", bold=int(is_own))


def show_map(lesson: str) -> Map:
    """Draw a record's path from producer to consumer, highlighting one lesson's component.

        show_map("B1")

    The diagram also marks the functions that you have written so far. Use it as the last line of a
    cell. Raises ValueError unless `lesson` is one of "B1" to "B8".
    """
    _check_lesson(lesson)
    return Map(lesson, tuple(own_functions()))


def _check_lesson(lesson: str) -> None:
    if lesson not in PIECES:
        raise ValueError(f"there is no notebook {lesson!r}; they are B1 to B8")


def whose_functions(kafka: Kafka, lesson: str) -> None:
    """Print which of a lesson's functions have run in a Kafka of `my_kafka()`, and whose they are.

    Raises ValueError unless `lesson` is from "B1" to "B8".
    """
    _check_lesson(lesson)
    names = [TASKS[task] for task in READING_ORDER[lesson]]
    yours = [name for name in kafka.own if name in kafka.called]
    rows = {
        "Your functions that ran": [name for name in names if name in yours],
        "Our functions that ran": [name for name in names if name in kafka.called - {*yours}],
        "This run did not call": [name for name in names if name not in kafka.called],
        "Yours from other lessons that ran": [name for name in yours if name not in names],
    }
    for words, found in rows.items():
        if found:
            print(fill(f"{words}: {', '.join(found)}.", 92))
    if kafka.warning:
        print(fill(kafka.warning, 92))


def follow_record(kafka: Kafka) -> None:
    """Send one record through three brokers to a consumer, and print the calls on its way."""
    sim = Simulator(seed=7, network=Link(latency_us=1_000, jitter_us=0))
    kafka.cluster(sim, brokers=3, default_replication_factor=3)
    place = sim, sim.address(), "orders"
    shop = kafka.Producer(*place, "shop")
    billing = kafka.Consumer(*place, "billing", group_id="billing", auto_offset_reset="earliest")
    shop.send(b"tea")  # this one finds the brokers, and makes the consumer join its group
    billing.poll(10_000)
    sim.run(300)
    assert sim.trace is not None
    trace, first_event = sim.trace, len(sim.trace)
    began, calls = sim.now, dict[tuple[int, str, str], int]()

    def note(frame: FrameType, event: str, _: object) -> None:
        name, variables = frame.f_code.co_qualname, frame.f_locals
        if event != "call" or name not in TASKS.values() or name == "Tasks.poll":
            return
        owner = variables["self"]
        log = getattr(owner, "log", owner)
        if getattr(log, "topic", "orders") == "orders" and not name.startswith(BACKGROUND):
            node = getattr(owner, "broker", None) or getattr(owner, "node", owner)
            words = f"{name:26} {'yours' if name in kafka.own else 'ours'}"
            calls.setdefault((sim.now, node.name, words), len(trace))

    before = sys.getprofile()
    sys.setprofile(note)
    try:
        shop.send(b"cake")
        (record,) = billing.poll(10_000)[0]
        billing.commit()
    finally:
        sys.setprofile(before)
    places: dict[tuple[int, str, str], float] = dict(calls)
    for number, event in enumerate(trace.events[first_event:], first_event):
        if event.kind in NEWS and event.what["topic"] == "orders":
            places[event.time, event.node, NEWS[event.kind].format(**event.what)] = number + 0.5
    for time, node, words in sorted(places, key=lambda line: (line[0], places[line])):
        print(f"{(time - began) / MS:6.1f} ms  {node:9} {words}")
    print(f"billing has read {record.value!r} at offset {record.offset}.")
