"""Plays a story with acts, and goes on until their consequences have played out.

      ├── the story ──────────── kill ──┤
                                 ├── aftermath ──── restart ┤
                                                    ├── aftermath ──────┤

After the story has returned, only what it has scheduled goes on, such as `sim.arrivals`.
"""

import logging
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from functools import partial
from typing import NamedTuple

from minikafka.node import MS
from minikafka.ruleset import RuleError, Rules
from minikafka.simulator.hardware import Link
from minikafka.simulator.programs.deaths import is_kafka_error
from minikafka.simulator.replay.failover import failover_ms, longest_ms
from minikafka.simulator.replay.fault_phrases import Act
from minikafka.simulator.replay.stories import Story, play, stop
from minikafka.simulator.simulator import Simulator
from minikafka.trace import trace_of
from minikafka.viz.kit.run import duration
from minikafka.viz.theatre.stories import STORIES
from minikafka.wire.messages.join_group import JoinGroupRequest

OVERTIME_MS = 150_000
"""A story is stuck if its acts make it this much longer. A send times out after 120 s."""
RECOVERY_MS = 5_000
"""After a timeout, the nodes and the clients get this long to react."""
LEAST_MS = 12_000
"""A restarted broker may have to wait for its old session to expire."""
SESSION_MS = 45_000
"""A group misses a member after this time, which is also longer than `request.timeout.ms`."""
NOTICED = "kill", "close"
"""The faults of a node that close its connections. After the others, its peers wait in vain."""


class Performance(NamedTuple):
    """One run of a story. Its `notes` say what has become of the story itself."""

    sim: Simulator
    notes: Sequence[str] = ()


class Script:
    """A story with all that is fixed about it. Raises the story's own bugs.

    A run with exactly the `concluded` acts ends where the story ends or raises, as in a search.
    """

    def __init__(
        self,
        story: Story,
        seed: int,
        rules: Rules,
        network: Link | str | None,
        concluded: Sequence[Act] | None = None,
    ) -> None:
        self._story, self._seed, self._rules, self._network = story, seed, rules, network
        self.concluded = concluded
        self._plain = self._perform((), limit_ms=None, reach_ms=0)

    def perform(self, acts: Sequence[Act], reach_ms: int = 0) -> Performance:
        """Play the story with these acts, which are in order. Some of them may miss.

        An act up to `reach_ms` happens even if the run would otherwise be over by then.
        """
        if not acts:
            return self._plain
        limit_ms = self._plain.sim.now // MS + sum(act.wait_ms for act in acts) + OVERTIME_MS
        for act in acts:
            if act.at_ms <= limit_ms + 1:
                limit_ms = max(limit_ms, act.at_ms + OVERTIME_MS)
        return self._perform(acts, limit_ms, reach_ms)

    def _perform(self, acts: Sequence[Act], limit_ms: int | None, reach_ms: int) -> Performance:
        notes: list[str] = []
        is_playing = True
        is_built_in = getattr(self._story, "func", self._story) in STORIES.values()
        raises_bugs = not acts and self.concluded is None

        def give_up(sim: Simulator) -> None:
            if is_playing:
                notes.append(f"The story was still running after {duration(sim.now)}.")
                stop()

        def performed(sim: Simulator) -> None:
            nonlocal is_playing
            sim._failures.is_judged = True  # so a program's failure does not end the run
            if limit_ms is not None:
                sim.call_later(limit_ms, partial(give_up, sim))
            with _noting_errors(sim, notes, raises_bugs), sim._watching_sleep(self._story):
                self._story(sim)
            is_playing, ended = False, sim.now
            if acts != self.concluded:
                _play_out(sim, acts, reach_ms, notes)
            if sim.now > ended and not notes and not is_built_in:
                notes.append(f"The story’s own code ends at {duration(ended)}.")

        with _without_tracebacks():
            sim = play(performed, self._seed, acts, rules=self._rules, network=self._network)
        is_playing = sim._failures.is_judged = False  # the reader may let it run on
        return Performance(sim, notes[:1])


def _play_out(sim: Simulator, acts: Sequence[Act], reach_ms: int, notes: list[str]) -> None:
    """An act may follow the story's end, but not the aftermath of the acts before it."""

    def run_to(ms: int) -> None:
        while sim.now < ms * MS:  # a scheduled call may block beyond that time, or raise
            with _noting_errors(sim, notes, raises_bugs=False):
                sim.run(ms - (sim.now - 0.5) / MS)

    end_ms = 0
    for act in acts:
        if act.at_ms > end_ms:
            run_to(end_ms)
            if act.at_ms > max(reach_ms, sim.now // MS + 1):  # a click follows the frame it hits
                break
        end_ms = max(end_ms, act.at_ms + _aftermath_ms(sim, act))
    run_to(end_ms)


def _aftermath_ms(sim: Simulator, act: Act) -> int:
    """The longest timeout that an act can start, and the time to recover from it."""
    timeouts_ms = [LEAST_MS, failover_ms(sim)]
    is_noticed = act.what == "mend" or (act.what in NOTICED and not act.program)
    if sim.cluster_hosts() and not is_noticed:
        timeouts_ms += [SESSION_MS, longest_ms(sim, "replica_lag_time_max_ms", 30_000) * 3 // 2]
        timeouts_ms += _sessions_ms(sim) if act.program else ()
    return max(timeouts_ms) + RECOVERY_MS


def _sessions_ms(sim: Simulator) -> Iterator[int]:
    """The session timeouts of the consumer protocol, and of each classic member."""
    yield longest_ms(sim, "group_consumer_session_timeout_ms", SESSION_MS)
    for event in trace_of(sim).of("sent"):
        if isinstance(request := getattr(event.what, "body", None), JoinGroupRequest):
            yield request.session_timeout_ms


@contextmanager
def _noting_errors(sim: Simulator, notes: list[str], raises_bugs: bool) -> Iterator[None]:
    """A fault can make a story raise anything. Without one, most exceptions are its own bugs."""
    try:
        yield
    except RuleError:
        raise
    except Exception as error:
        if raises_bugs and not (isinstance(error, AssertionError) or is_kafka_error(error)):
            raise
        what = f"{type(error).__name__}: {error}".partition("\n")[0].rstrip(":. ")
        notes.append(f"At {duration(sim.now)}, the story raised {what}.")


@contextmanager
def _without_tracebacks() -> Iterator[None]:
    """A fault can make any call of a program fail. The theatre says so, so it is not logged."""

    def is_bug(record: logging.LogRecord) -> bool:
        return not (record.exc_info and is_kafka_error(record.exc_info[1]))

    logging.getLogger("minikafka.client").addFilter(is_bug)
    try:
        yield
    finally:
        logging.getLogger("minikafka.client").removeFilter(is_bug)
