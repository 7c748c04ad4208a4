"""Plays short stories with a learner's Kafka.

    @story("Log.append", promise="A power failure loses no batch that `append` has returned for.")
    def power_failure(run):
        '''What happens, for the learner.'''
        …
        assert log.end_offset == 6, "what went wrong, for the learner"

A story looks at what happens: files, responses, and their times. It never looks at the code, so any
right solution passes. The learner sees the first story that fails, and its picture at that moment.
An exported Kafka is tested with the installed stories, so a story may call only methods that
existed when its task was added.

A hard function is built in *stages*, each of which adds one promise. `stages` sorts its stories
into them. Stage 1 is the ordinary case, which the simplest version of the function passes. A
function that keeps the first two promises must pass the stories of those two stages.

The stories have no transaction marker, and no fetch of 0 bytes.
`pytest -s tests/lab/course/build_kafka -k mutants` counts the small changes of our answers that
they notice.
"""

from __future__ import annotations

import warnings
from collections import defaultdict
from collections.abc import Awaitable, Callable, Iterator, Sequence
from contextlib import closing, contextmanager, redirect_stdout, suppress
from dataclasses import dataclass, replace
from functools import partial
from typing import Any

from minikafka import viz
from minikafka.lab.course.build_kafka.diagnosis import in_words, slip, values_at
from minikafka.lab.course.build_kafka.kafka import Kafka, definitions, find, prints_in
from minikafka.lab.course.build_kafka.printed import Printed
from minikafka.lab.course.exercises.verdict import MAX_EVENTS, Verdict
from minikafka.lab.course.helpers.diagrams import show_logs
from minikafka.node import MS
from minikafka.record.builder import BatchBuilder
from minikafka.record.records import Record, records_in
from minikafka.simulator.event_limit import OverBudget, budget
from minikafka.simulator.hardware import Link
from minikafka.simulator.simulator import Simulator
from minikafka.tiny.tasks import Tasks
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.fetch import FetchRequest
from minikafka.wire.messages.produce import ProduceRequest
from minikafka.wire.topics import partitions_of, with_partitions

Play = Callable[["Run"], None]

TITLE = "What your function did"
METADATA_LOG = "A broker keeps its topics in a log too, the metadata log, which runs the same code."


@dataclass(frozen=True, slots=True)
class LessonStory:
    """`play` has a docstring that says what happens. `promise` is what must hold in it."""

    play: Play
    promise: str
    stage: str = ""

    @property
    def told(self) -> str:
        return " ".join((self.play.__doc__ or "").split())


STORIES: dict[str, list[LessonStory]] = defaultdict(list)
"""The stories for each function, the simplest first."""


def story(*functions: str, promise: str = "") -> Callable[[Play], Play]:
    def add(play: Play) -> Play:
        for name in functions:
            STORIES[name].append(LessonStory(play, promise))
        return play

    return add


def stages(name: str, *rows: tuple[str, *tuple[Play, ...]]) -> None:
    """Sort all stories of a function into stages. Each row has a title, and then its stories."""
    left = {each.play: each for each in STORIES[name]}
    STORIES[name] = [replace(left.pop(play), stage=row[0]) for row in rows for play in row[1:]]
    assert not left, f"a story of {name} has no stage"


def stages_of(name: str) -> list[str]:
    return list(dict.fromkeys(each.stage for each in STORIES[name] if each.stage))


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
    """The simulator of one story, or of a learner's own experiment. A message takes a millisecond.

    `picture` draws the run for a verdict. A story replaces it with a picture of the place where it
    can fail, or sets it to None if no picture shows that place. A story sets `broken_promise`
    if it fails on another promise than its own. While it prepares, or tries one of several cases,
    `situation` says so, and a verdict tells that instead of the story's docstring.

    Different mistakes can fail the same assertion, so its message must not guess at a cause.
    Instead, `describe` returns a sentence with the values that tell those mistakes apart.
    """

    def __init__(self, kafka: Kafka) -> None:
        self.kafka, self.sim = kafka, Simulator(7, network=Link(latency_us=1_000, jitter_us=0))
        assert self.sim.trace is not None
        self.trace, self.since_ms = self.sim.trace, 0.0
        self.hosts: dict[int, Any] = {}
        self.nodes: list[Any] = []
        self.client = self.sim.host(Tasks("client"))
        self.picture: Callable[[], object] | None = self.draw
        self.broken_promise = ""
        self.situation = ""
        self.describe: Callable[[], str] = lambda: ""

    @contextmanager
    def during(self, situation: str) -> Iterator[None]:
        """If the block fails, the situation stays for the verdict."""
        outer, self.situation = self.situation, situation
        yield
        self.situation = outer

    def start(self, brokers: int = 1, parts: Any = (), of: int = 0, **configs: int) -> Any:
        """Start the first `brokers` of a cluster, which has `of` brokers. Returns broker 1."""
        addresses = [f"broker-{each + 1}:9092" for each in range(of or brokers)]

        def make(each: int) -> Any:
            config = self.kafka.Config(**configs)
            self.nodes.append(self.kafka.Broker(each, addresses, config, parts))
            return self.nodes[-1]

        who = f"The cluster starts, with {brokers} of its {len(addresses)} brokers."
        if len(addresses) == 1:
            who = "A single broker starts, so it has no followers."
        with self.during(f"{who} {METADATA_LOG}"):
            for each in range(1, brokers + 1):
                self.hosts[each] = self.sim.server(partial(make, each), each)
            self.sim.run_until(
                lambda: all(it.node.may_serve() for it in self.hosts.values()), 8_000
            )
            for host in self.hosts.values():
                assert host.node.is_ready, f"after 8 s, no decision says that {host.name} is alive"
                assert host.node.may_serve(), (
                    f"the `serves_until` of {host.name} is {host.node.serves_until}, which is not "
                    f"in the future: `now` is {host.node.now}"
                )
        return self.hosts[1].node

    def create(self, partitions: int = 1, copies: int = 1) -> None:
        """Create the topic `orders`. The picture begins after that."""
        with self.during(f"The topic `orders` is created. {METADATA_LOG}"):
            self.begin(self.hosts[1].node.create_topic("orders", partitions, copies), 1)
            self.sim.run_until(lambda: all(it.node.topics for it in self.hosts.values()), 3_000)
            for host in self.hosts.values():
                metadata = host.node.metadata
                assert host.node.topics, (
                    f"{host.name} never learns of the topic. Its metadata log ends at offset "
                    f"{metadata.log.end_offset}, with the high watermark {metadata.high_watermark}"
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

    def expect_event(self, kind: str, when: str, **wanted: object) -> None:
        """The latest event of this kind has these fields. The pictures rely on each of them."""
        events = self.trace.of(kind)
        assert events, f"{when}, there is no `{kind}` event"
        for name, value in wanted.items():
            fields = events[-1].what
            got = f"{name}={fields[name]!r}" if name in fields else f"no `{name}`"
            is_right = name in fields and fields[name] == value
            assert is_right, f"{when}, the `{kind}` event has {got}. It needs {name}={value!r}"

    def close(self) -> None:
        """End the tasks. Python would later warn of those that have not started."""
        for task in [task for node in self.nodes for task in node.waiting]:
            with suppress(Exception):
                task.close()

    def draw(self) -> object:
        """The picture of a story that has chosen none.

        A story with one broker sends it handmade requests, which only their messages can show.
        """
        title = TITLE
        if not self.hosts:
            return viz.LogStrip(self.trace, title=title)
        if len(self.hosts) > 1:
            return self._draw_cluster()
        if any(each.what.get("topic") == "orders" for each in self.trace.of("append")):
            title += " (LEO: log end, HW: high watermark)"
        return viz.SpaceTime(self.trace, since_ms=self.since_ms, title=title)

    def _draw_cluster(self) -> object:
        """Until it has its topic, a cluster can fail only in its metadata log."""
        if self.since_ms:
            failover = viz.Failover(self.sim, title=TITLE)
            return viz.Cluster(self.sim, title=TITLE) if failover.missing else failover
        logs = {host.name: host.node.metadata for host in self.hosts.values()}
        return show_logs("The metadata logs at the end of the story", logs)


def judge(kafka: Kafka, name: str, only: Sequence[LessonStory] = ()) -> Verdict:
    """Play the stories for a function such as "Log.append", or `only` some of them.

    What the function prints is shown for one story: the one that fails, or else the first.
    """
    if not __debug__:
        raise RuntimeError("the stories use `assert`, so they cannot run with `python -O`")
    with warnings.catch_warnings():
        warnings.filterwarnings("ignore", "coroutine .* was never awaited")  # `slip` says it better
        return _judge(kafka, name, only)


def _judge(kafka: Kafka, name: str, only: Sequence[LessonStory]) -> Verdict:
    file, _ = find(name)
    outputs, picture, drawn = [], None, ""
    for each in only or STORIES[name]:
        run = Run(kafka)
        outputs.append(printed := Printed(name, run.sim))
        noting = kafka.noting_calls(file, printed.note_call)
        try:
            with closing(run), budget(MAX_EVENTS), redirect_stdout(printed), noting:
                each.play(run)
        except (Exception, OverBudget) as error:  # a learner's code may raise anything
            function = definitions(kafka.texts[file]).get(name)
            has_print = bool(function and prints_in(function))
            whole = printed.show("the story that fails", has_print)
            hint = slip(function)
            words = in_words(error, name).rstrip(".")
            lines = [f"{words}{'' if words.endswith('?') else '.'}{hint}", *values_at(error, name)]
            lines.append(f"The story: {run.situation or each.told}")
            with suppress(Exception):  # the function may have stored anything
                if facts := run.describe():
                    lines.append(f"At the end: {facts}.")
            # A crash has its line, and breaks no promise.
            is_told = isinstance(error, AssertionError)
            promise = run.broken_promise or each.promise
            if is_told and promise:
                lines.append(f"The promise: {promise}")
            held = 0
            if each.stage:
                held = stages_of(name).index(each.stage)
                lines = _with_stages(lines, stages_of(name), held + 1)
            picture = run.picture if is_told else None
            why = "\n".join(lines)
            return Verdict(False, why, picture, failed_story=each, stages_held=held, printed=whole)
        if run.picture:
            picture, drawn = run.picture, run.situation or each.told
    whole = outputs[0].show("the first story")
    if titles := stages_of(name):
        lines = [f"`{name}` has survived {len(STORIES[name])} runs, so all stages hold:"]
        lines += [f"✓ Stage {number}: {title}" for number, title in enumerate(titles, 1)]
    else:
        lines = [f"`{name}` has survived these runs:", *(f"✓ {it.told}" for it in STORIES[name])]
    if picture:
        lines.append(f"(The picture shows this story: {drawn})")
    if any(each.lines for each in outputs):
        lines.append("Your function still prints. To store it without that, remove the `print`.")
    return Verdict(True, "\n".join(lines), picture, printed=whole)


def _with_stages(lines: list[str], titles: list[str], place: int) -> list[str]:
    """Add to the lines of a refusal which stages hold."""
    lines = [f"in stage {place}, {lines[0]}", *lines[1:], ""]
    for number, title in enumerate(titles, 1):
        if number < place:
            lines.append(f"✓ Stage {number} holds: {title}")
        elif number == place == 1:
            lines.append(f"✗ Stage {number} fails: {title}")
        elif number == place:
            lines.append(f"→ Stage {number} is next: {title}")
        else:
            lines.append(f"○ Stage {number} is not tried yet: {title}")
    return lines
