"""Notices a loop around a blocking client that would never end in virtual time.

      while not consumer.poll():     no time passes: a warning, and then its polls begin to wait
      while not future.done():       no time passes: Deadlock
      for record in consumer:        no record comes: Deadlock if none can come, or else a warning
      while True: consumer.poll(500) the same, but only a warning if the loop has a way to end

On a real broker, such a loop waits idly. Here it would keep a core busy, and fill the trace. All
limits are counts or virtual times, so a seed still repeats.
"""

from __future__ import annotations

from collections import Counter
from math import inf
from typing import Any

from minikafka.node import MS, Node
from minikafka.simulator.callers import loop_only_waits, loop_sleeps
from minikafka.trace import warn_caller

FEW_CALLS = 10
"""After this many calls at one instant, a loop that only waits counts as endless."""
MANY_CALLS = 10_000
"""After this many, any loop does."""
PATIENCE_US = 600_000 * MS
"""Twice the longest default timeout that can hold back a record, max.poll.interval.ms."""

STANDS_STILL = "virtual time passes only in a call that waits, and not in time.sleep"
POLL = f"{STANDS_STILL}. Give poll a timeout: consumer.poll(timeout_ms=1_000)"
SEND = f"{STANDS_STILL}. Write sim.run(1_000) to let a second pass"
QUESTIONS = {
    "future.done()": f"{STANDS_STILL}. Call future.result() instead, or await it in a program",
    "assignment()": "a consumer gets partitions only in poll. Add poll(timeout_ms=100) to the loop",
}
ITERATION = (
    "`for record in consumer` never ends by itself. Leave it with `break`, or create the consumer "
    "with consumer_timeout_ms=10_000, so that it ends after 10 s without a record"
)
LOOP = "To stop when no more come, write `while records := consumer.poll(timeout_ms=10_000)`"
NO_RECORD = (
    ". If you have expected a first record by now, check the topic's name. Also, a new consumer "
    "skips the earlier records unless it has auto_offset_reset='earliest'"
)


class Deadlock(Exception):
    """A blocking call or a loop can never end, because nothing that it waits for can happen."""


def longest_timeout_ms(node: Node) -> float:
    """The longest time that the user has set for a node. A node of the user's may do anything."""
    if not type(node).__module__.startswith("minikafka."):
        return inf
    config: Any = getattr(node, "config", None)
    times = [
        value
        for name, default in getattr(config, "DEFAULTS", {}).items()
        if name.endswith("_ms") and not name.startswith("log_")
        if (value := getattr(config, name)) and value != default
    ]
    return max(times, default=0.0)


def _is_endless(repeats: int) -> bool:
    return repeats >= MANY_CALLS or (repeats == FEW_CALLS and loop_only_waits())


class LoopGuard:
    """Watches how the user's code calls one client."""

    def __init__(self, sim: Any, name: str) -> None:
        self._sim = sim
        self._name = name
        self._warned: list[str] = []
        self._moment: object = None
        self._repeats: Counter[object] = Counter()
        self._sent_at = -1
        self._has_sent_twice = False  # at one instant
        self._spin_ms = 0  # how long a poll without a timeout waits, once its loop is endless
        self._has_read = False
        self._iterating_since = self._poll_began = 0
        self._instant_polls = 0  # the empty polls since time has last passed
        self._empty_polls = 0  # those that have waited since the last record
        self._idle_us = 0  # how long they have waited
        self._quiet_us = 0  # the last part of that time, in which nobody could have sent a record

    def on_send(self) -> None:
        sim = self._sim
        sim.sends += 1
        if self._sent_at == sim.now and not self._has_sent_twice:
            self._has_sent_twice = True
            if not sim.is_advancing and loop_sleeps():
                self._warn("sends all its records at one instant, because", SEND)
        self._sent_at = sim.now

    def on_pending(self, question: str, subject: object = None) -> None:
        """One of the `QUESTIONS` is about to get the answer "not yet"."""
        if self._sim.is_advancing and not self._sim.running:  # as in `run_until(future.done)`
            return
        repeats = self._count_repeats((question, subject)) - self._repeats["poll"]  # they will wait
        if _is_endless(repeats):
            self._repeats.clear()
            raise Deadlock(f"{question} will never change, because {QUESTIONS[question]}")
        if repeats == FEW_CALLS:
            self._warn(f"keeps being asked for {question}, but", QUESTIONS[question])

    def on_iteration(self) -> None:
        self._iterating_since = self._sim.now
        self._forget_idleness()

    def before_poll(self, timeout_ms: float) -> float:
        """Returns the timeout to use. That of an endless loop grows, so that it needs few polls."""
        if self._poll_began < self._sim.now:
            self._poll_began = self._sim.now
            self._instant_polls = 0
        if self._spin_ms and timeout_ms * MS < 1:
            return max(self._spin_ms, self._idle_us / MS / 100)
        if self._empty_polls > 5 * MANY_CALLS and self._quiet_us and loop_only_waits():
            return max(timeout_ms, self._idle_us / MS / 100)
        return timeout_ms

    def after_poll(self, count: int, *, is_iterating: bool = False) -> None:
        """A poll has found `count` records. `is_iterating` is for a `for` loop without an end."""
        sim = self._sim
        waited_us = sim.now - self._poll_began
        if count:
            self._has_read = True
            self._forget_idleness()
        elif waited_us:
            self._on_idle(waited_us, is_iterating)
        else:
            self._instant_polls += 1
            if self._instant_polls == FEW_CALLS or (self._instant_polls == 2 and loop_sleeps()):
                self._warn("keeps polling at one instant, because", POLL)
            if _is_endless(self._count_repeats("poll")):
                self._spin_ms = 60_000 if loop_sleeps() else 1  # it would sleep after each poll
        if is_iterating and count and sim.now - self._iterating_since > PATIENCE_US:
            self._warn("is still in its loop after 10 virtual minutes:", ITERATION)

    def _on_idle(self, waited_us: int, is_iterating: bool) -> None:
        self._empty_polls += 1
        self._idle_us += waited_us
        self._quiet_us = 0 if self._sim.has_plans() else self._quiet_us + waited_us
        is_long = self._idle_us >= PATIENCE_US
        if self._empty_polls < (FEW_CALLS if is_long else 5 * MANY_CALLS):
            return
        idle = f"has got no record for {self._idle_us / 1e6:,.0f} virtual seconds"
        advice = (ITERATION if is_iterating else LOOP) + ("" if self._has_read else NO_RECORD)
        patience_us = max(PATIENCE_US, 2 * self._sim.longest_timeout_ms * MS)
        if self._quiet_us >= patience_us and (is_iterating or self._spin_ms or loop_only_waits()):
            self._forget_idleness()
            raise Deadlock(f"{self._name} {idle}, and nothing is scheduled to send one. {advice}")
        self._warn(f"{idle}.", advice)

    def _forget_idleness(self) -> None:
        self._empty_polls = self._idle_us = self._quiet_us = 0

    def _count_repeats(self, subject: object) -> int:
        """How often the user has asked about this while nothing has happened."""
        moment = self._sim.now, self._sim.count, self._sim.sends
        if moment != self._moment:
            self._moment = moment
            self._repeats.clear()
        self._repeats[subject] += 1
        return self._repeats[subject]

    def _warn(self, problem: str, advice: str) -> None:
        if not any(advice in each for each in self._warned) and self._sim.warns_of_loops:
            self._warned.append(advice)
            warn_caller(f"{self._name} {problem} {advice}")
