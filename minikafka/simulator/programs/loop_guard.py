"""Notices a loop around a blocking client that would never end in virtual time.

      while not consumer.poll():     no time passes: a warning, and then its polls begin to wait
      while not future.done():       no time passes: Deadlock
      for record in consumer:        no record comes: Deadlock if none can come, or else a warning
      while True: consumer.poll(500) a warning, and Deadlock only after MOST_STEPS

On a real broker, such a loop waits idly. Here it would keep a core busy, and fill the trace. All
limits are counts or virtual times, so a seed still repeats.

No call says that a loop has ended. So a poll belongs to a loop by its *site*, which is the line
that calls it and the lines that have called that line.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable
from math import inf
from typing import Any

from minikafka.node import MS, Node
from minikafka.simulator.listening.lock import is_beside
from minikafka.simulator.programs.loop_source import (
    call_site,
    loop_calls_helper,
    loop_only_waits,
    loop_sleeps,
)
from minikafka.trace import warn_caller

FEW_CALLS = 10
"""After this many calls at one instant, a loop that only waits counts as endless."""
MANY_CALLS = 10_000
"""After this many, any loop does."""
PATIENCE_US = 600_000 * MS
"""Twice the longest default timeout that can hold back a record, max.poll.interval.ms."""
MOST_STEPS = 1_000_000
"""The limit for polls without a record. Each event in them is a step, and so is each poll, because
it may cause no event. An idle day on one broker has up to 700,000 events."""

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
LOOP = (
    "To stop when no more come, write `while records := consumer.poll(timeout_ms=10_000)`. "
    "To wait for a long time, use sim.run or one long poll"
)
STOP = "If its loop never ends, press the stop button or Ctrl-C."
NO_RECORD = (
    ". If you have expected a first record by now, check the topic's name. Also, a new consumer "
    "skips the earlier records unless it has auto_offset_reset='earliest'"
)


class Deadlock(Exception):
    """A blocking call or a loop can never end, because nothing that it waits for can happen."""


def is_own(node: Node) -> bool:
    """Whether the user has written this node's class."""
    return not type(node).__module__.startswith("minikafka.")


def longest_timeout_ms(node: Node) -> float:
    """The longest time that the user has set for a node. A node of the user's may do anything."""
    if is_own(node):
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
    if repeats == FEW_CALLS:
        return loop_only_waits() and not loop_calls_helper()
    return repeats >= MANY_CALLS


class Idleness:
    """What the current loop's polls have done since the last record.

    A simulator's consumers share it, because one loop may poll several of them.
    """

    def __init__(self) -> None:
        self.sites: dict[object, object] = {}  # a poll from any other site begins a new loop
        self.has_warned = False
        self.clear()

    def clear(self) -> None:
        self.polls = 0  # only those that have waited
        self.steps = 0
        self.waited_us = 0
        self.quiet_us = 0  # the last part of that time, in which nobody could have sent a record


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
        self._idle: Idleness = sim._idleness
        self._has_read = False
        self._iterating_since = 0
        self._polled_at = 0  # when the last poll has ended
        self._instant_polls = 0  # the empty polls since time has last passed
        self._busy_site: object = None  # polls from here wait, although they have no timeout
        self._busy_ms = 0  # for at least this time
        self._is_endless = False  # whether the loop at that site counts as endless

    def on_send(self) -> None:
        sim = self._sim
        sim._sends += 1
        if self._sent_at == sim.now and not self._has_sent_twice:
            self._has_sent_twice = True
            if not sim._is_advancing and loop_sleeps():
                self._warn("sends all its records at one instant, because", SEND)
        self._sent_at = sim.now

    def on_pending(self, question: str, subject: object = None) -> None:
        """One of the `QUESTIONS` is about to get the answer "not yet"."""
        if is_beside(self._sim):  # time passes by itself
            return
        if self._sim._is_advancing and not self._sim._running:  # as in `run_until(future.done)`
            return
        repeats = self._count_repeats((question, subject)) - self._repeats["poll"]  # they will wait
        if _is_endless(repeats):
            self._repeats.clear()
            raise Deadlock(f"{question} will never change, because {QUESTIONS[question]}")
        if repeats == FEW_CALLS:
            self._warn(f"keeps being asked for {question}, but", QUESTIONS[question])

    def on_iteration(self) -> None:
        self._iterating_since = self._sim.now
        self._idle.clear()

    def poll(self, poll: Callable[[float], int], timeout_ms: float, is_iterating: bool) -> int:
        """Call `poll`, which counts its records. `is_iterating` is for a `for` without an end."""
        sim, idle = self._sim, self._idle
        if is_beside(sim):
            return poll(timeout_ms)
        if self._polled_at < sim.now:  # time has passed outside of the polls, so no loop is busy
            self._busy_site = None
            self._instant_polls = 0
        site = None if is_iterating else self._enter_loop()
        is_endless = is_iterating
        if timeout_ms * MS < 1 and site == self._busy_site:
            timeout_ms = self._busy_ms
            is_endless = self._is_endless
            if is_endless:  # the timeout grows, so that the loop needs few polls
                timeout_ms = max(timeout_ms, idle.waited_us / MS / 100)
        began, events = sim.now, sim.count
        count = poll(timeout_ms)
        self._polled_at = sim.now
        if sim.now > began:
            self._instant_polls = 0
        if count:
            self._has_read = True
            idle.clear()
            if is_iterating and sim.now - self._iterating_since > PATIENCE_US:
                self._warn("is still in its loop after 10 virtual minutes:", ITERATION)
        elif sim.now > began:
            idle.steps += 1 + sim.count - events
            self._on_idle(sim.now - began, is_iterating, is_endless)
        else:
            self._on_instant_poll(site)
        return count

    def _enter_loop(self) -> object:
        """Returns the site of this poll. The limit is checked first, so one long poll may end."""
        idle = self._idle
        site, codes = call_site()
        if site not in idle.sites:
            idle.sites[site] = codes
            idle.has_warned = False
            idle.clear()
            self._repeats.clear()
        if idle.steps >= MOST_STEPS:
            self._stop(f"its loop has reached the limit of {MOST_STEPS:,} events and polls", LOOP)
        return site

    def _on_instant_poll(self, site: object) -> None:
        self._instant_polls += 1
        if self._instant_polls == FEW_CALLS or (self._instant_polls == 2 and loop_sleeps()):
            self._warn("keeps polling at one instant, because", POLL)
        repeats = self._count_repeats("poll")
        if _is_endless(repeats):
            self._busy_site = site
            self._busy_ms = 60_000 if loop_sleeps() else 1  # it would sleep after each poll
            self._is_endless = True
        elif repeats == FEW_CALLS and loop_sleeps() and loop_only_waits():
            self._busy_site = site  # a helper may end it, but MANY_CALLS sleeps can take hours
            self._busy_ms = 1_000
            self._is_endless = False

    def _on_idle(self, waited_us: int, is_iterating: bool, is_endless: bool) -> None:
        sim, idle = self._sim, self._idle
        idle.polls += 1
        idle.waited_us += waited_us
        is_quiet = is_endless and not any(each.alive for each in sim.processes.values())
        idle.quiet_us = idle.quiet_us + waited_us if is_quiet and not sim._has_plans() else 0
        if idle.polls < (FEW_CALLS if idle.waited_us >= PATIENCE_US else 5 * MANY_CALLS):
            return
        if idle.quiet_us >= max(PATIENCE_US, 2 * sim._longest_timeout_ms * MS):
            self._stop("nothing is scheduled to send one", ITERATION if is_iterating else LOOP)
        if is_iterating:
            self._warn(f"{self._no_record()}.", self._advice(ITERATION))
        elif not idle.has_warned:
            idle.has_warned = True
            warn_caller(f"{self._name} {self._no_record()}. {STOP} {self._advice(LOOP)}")

    def _stop(self, reason: str, advice: str) -> None:
        problem = f"{self._name} {self._no_record()}, and {reason}"
        self._busy_site = None
        self._idle.clear()
        raise Deadlock(f"{problem}. {self._advice(advice)}")

    def _no_record(self) -> str:
        return f"has got no record for {self._idle.waited_us / 1e6:,.0f} virtual seconds"

    def _advice(self, advice: str) -> str:
        return advice if self._has_read else advice + NO_RECORD

    def _count_repeats(self, subject: object) -> int:
        """How often the user has asked about this while nothing has happened."""
        moment = self._sim.now, self._sim.count, self._sim._sends
        if moment != self._moment:
            self._moment = moment
            self._repeats.clear()
        self._repeats[subject] += 1
        return self._repeats[subject]

    def _warn(self, problem: str, advice: str) -> None:
        if not any(advice in each for each in self._warned):
            self._warned.append(advice)
            warn_caller(f"{self._name} {problem} {advice}")
