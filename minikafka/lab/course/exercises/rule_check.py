"""Judges a learner's rule by running the engine with it.

    check("06.1", rule=mine)  ─►  story 1, story 2, …  ─►  no harm: accepted
                                           └─► BrokenPromise("order 1 is gone")

A *story* is a short simulation in which one part of a rule matters. It raises `BrokenPromise` when
a promise is broken: something is lost, or something does not happen. It never looks at the rule's
answers, so any rule that keeps the promises passes. The simplest stories come first, and the
learner sees the first harm, with the story's docstring, the call that has caused it, and a widget
at that moment.

The stories have no lost vote, aborted transaction or record without a key.
"""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from functools import partial, wraps
from inspect import signature
from typing import Any

from minikafka import viz
from minikafka.engine.admin import NewTopic
from minikafka.lab.course.exercises.loop_limit import EndlessLoop, limited
from minikafka.lab.course.exercises.verdict import MAX_EVENTS, Judge, Verdict, not_yet, verdict_of
from minikafka.node import MS
from minikafka.ruleset import RuleError, RuleSet
from minikafka.simulator.event_limit import OverBudget, budget, counted
from minikafka.simulator.hardware import Link
from minikafka.simulator.simulator import Simulator
from minikafka.wire.errors import KafkaError

Replaced = dict[str, Callable[..., Any]]
TITLE = "What your rule did"


class BrokenPromise(Exception):
    """A broken promise, in one sentence. `draw` makes a widget that shows it."""

    def __init__(self, sentence: str, draw: Callable[[], object]) -> None:
        super().__init__(sentence)
        self.draw = draw


class Calls:
    """A learner's answers in one story. After a harm, they show which call has caused it."""

    def __init__(self, name: str, rule: Callable[..., Any]) -> None:
        self.name, self.usual = name, getattr(RuleSet, name)
        self.answers: list[Any] = []
        self.unusual: list[tuple[int, str]] = []
        """The number and the text of each call in which the usual rule would answer otherwise."""

        @wraps(rule)
        def recorded(*values: Any, **named: Any) -> Any:
            given = (
                dict(zip(signature(getattr(RuleSet, name)).parameters, values, strict=False))
                | named
            )
            usual = self.usual(**given)
            call = f"{name}({', '.join(f'{each}={value!r}' for each, value in given.items())})"
            try:
                with limited(rule):
                    answer = rule(*values, **named)
            except EndlessLoop as loop:
                raise EndlessLoop(f"{loop}, when it is called as {call}") from None
            if answer != usual:
                self.unusual.append((len(self.answers), f"{call} returned {answer!r}"))
            self.answers.append(answer)
            return answer

        self.rule = counted(recorded)  # a node may spin within one event

    def culprit(self, story: Callable[[Replaced], None]) -> str:
        """A line with the first call after which even the usual rule cannot prevent the harm."""

        def is_too_late(call: tuple[int, str]) -> bool:
            answers = iter(self.answers[: call[0] + 1])
            try:
                with budget(MAX_EVENTS):
                    story({self.name: lambda *values: next(answers, self.usual(*values))})
            except BrokenPromise, OverBudget, RuleError, KafkaError, AssertionError:
                return True
            return False

        if not self.unusual:
            return ""
        at = bisect_left(self.unusual, True, hi=len(self.unusual) - 1, key=is_too_late)
        return f"\nThe call that did it: {self.unusual[at][1]}."


@dataclass(frozen=True, slots=True)
class RuleJudge:
    """The judge for one rule. `promise` says what an accepted rule has achieved."""

    name: str
    stories: Sequence[Callable[[Replaced], None]]
    promise: str

    def __call__(self, rule: Any) -> Verdict | str:
        if not callable(rule):
            return not_yet(f"pass the function itself, as in rule={self.name}, not {rule!r}.")
        for story in self.stories:
            told = "The story: " + " ".join((story.__doc__ or story.__name__).split())
            calls = Calls(self.name, rule)
            try:
                story({self.name: calls.rule})
            except OverBudget:
                spins = f"your rule makes the cluster spin: {MAX_EVENTS:,} events were not enough"
                return not_yet(f"{spins}. Does it make a node try again almost at once?\n{told}")
            except BrokenPromise as harm:
                return not_yet(f"{harm}.\n{told}{calls.culprit(story)}", harm.draw)
            except RuleError as error:
                return not_yet(f"{error}.".replace("the rule", "your rule", 1) + f"\n{told}")
            except (KafkaError, AssertionError) as error:  # nodes check their own invariants
                why = f"with your rule, the story cannot go on: {error}"
                return not_yet(f"{why}.\n{told}{calls.culprit(story)}")
        return f"your rule did no harm in {len(self.stories)} stories. {self.promise}"


def seconds(time_us: float) -> str:
    return f"{time_us / MS / 1_000:.1f} s"


def draw(view: str, sim: Simulator, title: str) -> object:
    """A run in the view of this name. If no replica has failed, `Replication` has more to show."""
    made = getattr(viz, view)(sim, title=title)
    return viz.Replication(sim, title=title) if view == "Failover" and made.missing else made


def drawn(judge: Judge, view: str = "Failover") -> Judge:
    """A judge of a learner's run whose verdict, good or bad, also draws that run."""

    def exercise(sim: Simulator) -> Verdict:
        try:
            result = judge(sim)
        except AssertionError as failure:
            result = failure
        return replace(verdict_of(result), draw=partial(draw, view, sim, "Your run"))

    return exercise


class Shop:
    """One broker and the topic `orders`, for stories about timing. `view` draws their harm."""

    def __init__(self, rules: Replaced, view: str = "Fetching", **topic: Any) -> None:
        self._view = view
        self.sim = Simulator(7, network=Link(latency_us=2_000), rules=rules)
        self.sim.broker()
        self.sim.admin().create_topics([NewTopic("orders", **topic)])
        self._began = 0

    def begin(self) -> None:
        """Start the clock, and the picture."""
        self._began = self.sim.now

    @property
    def elapsed_ms(self) -> int:
        return (self.sim.now - self._began) // MS

    def harm(self, sentence: str) -> BrokenPromise:
        shown = {"since_ms": self._began / MS, "title": TITLE}
        return BrokenPromise(sentence, lambda: getattr(viz, self._view)(self.sim, **shown))


class Cafe:
    """Three brokers and the topic `orders`, which they lead in the order 1, 2, 3.

    `topic` has its configs. `before` gets this object before the cluster starts. `view` draws a
    harm. Without dedicated `controllers`, the story is about their election, so that is drawn.
    """

    PATIENCE_MS = 45_000  # the shop waits 30 s for a broker that has lost power
    FAILOVER_MS = 11_000

    def __init__(
        self,
        rules: Replaced,
        topic: dict[str, Any] | None = None,
        controllers: int = 1,
        before: Callable[[Cafe], object] = id,
        view: str = "Failover",
    ) -> None:
        self.sim = Simulator(7, network=Link(15_000, jitter_us=8_000), rules=rules)
        assert self.sim.trace is not None
        self.trace, self.hosts = self.sim.trace, {}
        self._view = view if controllers else "Election"
        self.orders: list[tuple[int, str]] = []
        """For each order that must survive, its offset and the reason."""
        self.sim.call_later(self.PATIENCE_MS, self._require_start)
        before(self)
        hosts = self.sim.cluster(3, controllers, replica_lag_time_max_ms=2_000)
        self.hosts = dict(enumerate(hosts, 1))
        self.sim.admin().create_topics([NewTopic("orders", 1, 3, configs=topic)])
        self.producer = self.sim.producer(client_id="shop", linger_ms=0)

    def harm(self, sentence: str) -> BrokenPromise:
        """A harm ends the story, so its picture ends at the current moment."""
        return BrokenPromise(sentence, partial(draw, self._view, self.sim, TITLE))

    def _require_start(self) -> None:
        if not self.hosts:
            waited = f"after {seconds(self.sim.now)}, the cluster has still not started"
            raise self.harm(f"{waited}, because the controllers have no leader")

    def cut(self, node: int, *others: int) -> None:
        for other in others:
            self.sim.cut(self.hosts[node].name, self.hosts[other].name)

    def order(self, *, may_wait: bool = False) -> None:
        """Send an order with acks=all. Unless it `may_wait`, it must be acknowledged."""
        sent, name = self.sim.now, f"order {len(self.orders)}"
        future = self.producer.send("orders", name.encode())
        self.sim.run_until(future.done, 400 if may_wait else self.PATIENCE_MS)
        if future.done() and not future.error():
            why = f"{name} was acknowledged at {seconds(self.sim.now)}"
            self.orders.append((future.result().offset, why))
        elif not may_wait:
            when = f"was sent at {seconds(sent)}, and at {seconds(self.sim.now)}"
            raise self.harm(f"{name} {when} the shop is still waiting")

    def await_leader(self) -> None:
        """Give the controller time to choose a leader, which must then have every order."""
        seen = len(self.trace.of("leads"))
        self.sim.run(self.FAILOVER_MS)
        for event in self.trace.of("leads")[seen:]:
            for offset, why in self.orders:
                if offset >= event.what["offset"]:  # later, a retry may fill that offset again
                    raise self.harm(f"{why} and is gone: {event.node} leads without it")
