"""Plays short stories with a learner's Kafka, and says what went wrong.

    @story("Log.append")
    def power_failure(run):
        '''What happens, for the learner.'''
        …
        assert log.end_offset == 6, "what went wrong, for the learner"

A story looks at what happens: files, responses, and their times. It never looks at the code, so any
right solution passes. The learner sees the first story that fails, and its picture at that moment.
"""

from __future__ import annotations

import ast
import re
import traceback
import warnings
from collections import defaultdict
from collections.abc import Awaitable, Callable
from contextlib import closing, suppress
from dataclasses import dataclass, replace
from functools import partial
from typing import Any

from minikafka import viz
from minikafka.lab.course.exercises.verdict import MAX_EVENTS, Verdict, accepted
from minikafka.lab.course.scratch.kafka import OURS, Kafka, definitions, find
from minikafka.node import MS
from minikafka.record.builder import BatchBuilder
from minikafka.record.records import Record, records_in
from minikafka.simulator.budget import OverBudget, budget
from minikafka.simulator.hardware import Link
from minikafka.simulator.simulator import Simulator
from minikafka.tiny.tasks import Tasks
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.fetch import FetchRequest
from minikafka.wire.messages.produce import ProduceRequest
from minikafka.wire.topics import partitions_of, with_partitions

AWAITED = {"ask", "ask_controller", "ask_for_votes", "decide", "leave", "sleep", "store", "wait"}
AWAITED |= {"wait_for_change", "wait_until_settled"}
ATTRIBUTES = {*re.findall(r"\.(\w+)", "".join(OURS.values()))}

LessonStory = Callable[["Run"], None]
STORIES: dict[str, list[LessonStory]] = defaultdict(list)
"""The stories for each function, the simplest first."""


def story(*functions: str) -> Callable[[LessonStory], LessonStory]:
    def add(play: LessonStory) -> LessonStory:
        for name in functions:
            STORIES[name].append(play)
        return play

    return add


def batch(count: int = 1, offset: int = 0, size: int = 3, epoch: int = 0, **fields: Any) -> bytes:
    """A batch of `count` records, each with a value of `size` bytes."""
    builder = BatchBuilder(**fields)
    for _ in range(count):
        builder.append(0, None, b"tea".ljust(size))
    return builder.build(offset, epoch)


@dataclass
class Job:
    """A task that a story has started. `outcome` is "success" or an error's name at its end."""

    outcome: str = "no response"
    value: Any = None
    took_ms: int | None = None

    @property
    def part(self) -> Any:
        """The result for the first partition of a response."""
        return next(iter(partitions_of(self.value).values()))


class Run:
    """The simulator of one story. A message takes a millisecond."""

    def __init__(self, kafka: Kafka) -> None:
        self.kafka, self.sim = kafka, Simulator(7, network=Link(latency_us=1_000, jitter_us=0))
        assert self.sim.trace is not None
        self.trace, self.since_ms = self.sim.trace, 0.0
        self.hosts: dict[int, Any] = {}
        self.nodes: list[Any] = []
        self.client = self.sim.host(Tasks("client"))

    def start(self, brokers: int = 1, parts: Any = (), of: int = 0, **configs: int) -> Any:
        """Start the first `brokers` of a cluster, which has `of` brokers. Returns broker 1."""
        addresses = [f"broker-{each + 1}:9092" for each in range(of or brokers)]

        def make(each: int) -> Any:
            config = self.kafka.Config(**configs)
            self.nodes.append(self.kafka.Broker(each, addresses, config, parts))
            return self.nodes[-1]

        for each in range(1, brokers + 1):
            self.hosts[each] = self.sim.server(partial(make, each), each)
        self.sim.run_until(lambda: all(it.node.may_serve() for it in self.hosts.values()), 8_000)
        for host in self.hosts.values():
            assert host.node.is_ready, f"after 8 s, no decision says that {host.name} is alive"
            assert host.node.may_serve(), f"the `serves_until` of {host.name} is not in the future"
        return self.hosts[1].node

    def create(self, partitions: int = 1, copies: int = 1) -> None:
        """Create the topic `orders`. The picture begins after that."""
        self.begin(self.hosts[1].node.create_topic("orders", partitions, copies), 1)
        self.sim.run_until(lambda: all(it.node.topics for it in self.hosts.values()), 3_000)
        for host in self.hosts.values():
            assert host.node.topics, (
                f"{host.name} never learns of the topic. Its creation is a record in the metadata "
                "log, which uses your function too, and which must commit that record"
            )
        self.since_ms = self.sim.now / MS

    def partition(self, broker: int = 1, index: int = 0) -> Any:
        return self.hosts[broker].node.partitions["orders", index]

    def records(self, broker: int = 1, index: int = 0) -> list[Record]:
        """What a partition's files hold."""
        files, path = self.hosts[broker].files, f"orders-{index}"
        return records_in(b"".join(files.read(f"{path}/{name}") for name in files.list(path)))

    def begin(self, work: Awaitable[Any], broker: int = 0) -> Job:
        """Start a task in a broker, or in the client."""
        host, job, began = self.hosts.get(broker, self.client), Job(), self.sim.now

        async def task() -> None:
            try:
                job.value, job.outcome = await work, "success"
            except KafkaError as error:
                job.outcome = error.code.name
            job.took_ms = (self.sim.now - began) // MS

        with host.entered():
            host.node.spawn(task())
        return job

    def send(self, request: object, broker: int = 1) -> Job:
        """Send a request, and give it 10 ms. It may take longer."""
        job = self.begin(self.client.node.ask(f"broker-{broker}:9092", request, 20_000))  # type: ignore[attr-defined]
        return self.wait(job, 10)

    def wait(self, job: Job, timeout_ms: float = 3_000) -> Job:
        self.sim.run_until(lambda: job.took_ms is not None, timeout_ms)
        if getattr(job.value, "NAME", "") in ("Produce", "Fetch") and job.part.error_code:
            job.outcome = ErrorCode(job.part.error_code).name
        return job

    def produce(self, records: bytes, index: int = 0, broker: int = 1, **fields: int) -> Job:
        data, fields = {("orders", index): {"records": records}}, {"acks": -1} | fields
        return self.send(with_partitions(ProduceRequest, data, timeout_ms=2_000, **fields), broker)

    def fetch(self, *offsets: int, entry: dict[str, int] | None = None, **fields: int) -> Job:
        """Fetch from broker 1, with an offset for each partition, and the fields of `entry`."""
        entry = {"partition_max_bytes": 1 << 20} | (entry or {})
        asked = {("orders", i): {"fetch_offset": at, **entry} for i, at in enumerate(offsets)}
        return self.send(with_partitions(FetchRequest, asked, **fields))

    def appoint(self, leader: int, **changes: Any) -> None:
        """Let broker 1, as the controller, give `orders-0` a leader in a new epoch."""
        old = (controller := self.hosts[1].node).topics["orders"][0]
        epochs = {"leader_epoch": old.leader_epoch + 1, "partition_epoch": old.partition_epoch + 1}
        self.begin(controller.decide([replace(old, leader=leader, **epochs | changes)]), 1)

    def count(self, name: str, ms: float, node: str) -> int:
        """Let time pass, and count the requests of this name that a node sends."""
        first = len(self.trace)
        self.sim.run(ms)
        sent = [it.what for it in self.trace.events[first:] if (it.kind, it.node) == ("sent", node)]
        return sum(type(each.body).__name__ == f"{name}Request" for each in sent)

    def close(self) -> None:
        """End the tasks. Python would later warn of those that have not started."""
        for task in [task for node in self.nodes for task in node.waiting]:
            with suppress(Exception):
                task.close()

    def draw(self) -> object:
        title, now_ms = "What your function did", self.sim.now / MS
        if not self.hosts:
            return viz.LogStrip(self.trace, title=title)
        if len(self.hosts) > 1:
            view = "replicas" if self.since_ms else "raft"
            return viz.Theatre(self.trace, at_ms=now_ms, view=view, title=title)
        return viz.SpaceTime(self.trace, since_ms=self.since_ms, title=title)


def judge(kafka: Kafka, name: str) -> Verdict:
    """Play the stories for a function such as "Log.append"."""
    if not __debug__:
        raise RuntimeError("the stories use `assert`, so they cannot run with `python -O`")
    file, _ = find(name)
    for play in STORIES[name]:
        run = Run(kafka)
        try:
            with warnings.catch_warnings(), closing(run), budget(MAX_EVENTS):
                warnings.filterwarnings("ignore", "coroutine .* was never awaited")
                play(run)
        except (Exception, OverBudget) as error:  # a learner's code may raise anything
            told = " ".join((play.__doc__ or "").split())
            hint = _slip(definitions(kafka.texts[file]).get(name))
            words = _in_words(error, name).rstrip(".")
            why = f"{words}{'' if words.endswith('?') else '.'}{hint}\nThe story: {told}"
            return Verdict(False, why, run.draw)
    return accepted(f"`{name}` has passed.")


def _in_words(error: BaseException, name: str) -> str:
    """What has ended a story, with the last line of the learner's function that has led to it."""
    frames = [*traceback.walk_tb(error.__traceback__)]
    pairs = zip(frames, traceback.extract_tb(error.__traceback__), strict=True)
    lines = [(frame.f_code, place.line) for (frame, _), place in pairs]
    tiny = [(it.co_qualname, line) for it, line in lines if it.co_filename.startswith("<my_kafka")]
    own = [line for function, line in tiny if re.match(rf"{re.escape(name)}\b", function)]
    if isinstance(error, OverBudget):
        where = f"Your function is at `{own[-1]}`" if own else "Your function has returned"
        return f"the run does not end. {where}. Is a loop endless, or is a timeout 0?"
    if isinstance(error, AssertionError) and not tiny:
        return str(error)
    text = f"{type(error).__name__}: {error}".rstrip(".: ")
    if type(error) is NameError:
        text += ". Is `self.` missing? A notebook's variable needs a name in CAPITALS"
    if own:
        return f"your line `{own[-1]}` raises {text}"
    if isinstance(error, KafkaError):
        return f"the run ends with the error {error}"
    place = f"the line `{tiny[-1][1]}` in {tiny[-1][0]}" if tiny else "the story"
    return f"{place} raises {text}. What does your function return, and what does it store?"


def _slip(function: ast.AST | None) -> str:
    """A sentence about a likely slip in a function that has failed, if there is one."""
    nodes = [*ast.walk(function)] if function else []
    for node in (it for it in nodes if not isinstance(it, ast.Await | ast.Call | ast.IfExp)):
        for call in ast.iter_child_nodes(node):
            called = ast.unparse(call.func) if isinstance(call, ast.Call) else ""
            if called.rpartition(".")[2] in AWAITED:
                return f" Without `await`, the call of `{called}` does nothing."
    read = {it.id for it in nodes if isinstance(it, ast.Name) and isinstance(it.ctx, ast.Load)}
    for target in (target for it in nodes if isinstance(it, ast.Assign) for target in it.targets):
        is_unknown = isinstance(target, ast.Attribute) and target.attr not in ATTRIBUTES
        if is_unknown or (isinstance(target, ast.Name) and target.id not in read):
            return f" You set `{ast.unparse(target)}`, but nothing reads it."
    return ""
