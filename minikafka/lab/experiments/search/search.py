"""Searches for the faults that harm a reader's own story, under the reader's own rules.

    def shop(sim, acks="all"): ...               a story (simulator/replay/stories.py)
    found = search(shop, {"acks": 1}, seeds=200)
    found                                        the harm in a sentence, and the acts that cause it
    found.theatre()                              that moment in the theatre
    print(found.pytest())                        a test that fails in the same way

      a run without faults ─► for each seed, invent faults ─► judge the run ─► shrink the faults
      (its nodes, its length)       (program_faults.py, plans.py)

The faults are acts, so the theatre can play the very same run from them. A story starts its own
clients, and the judge needs none of them. It reads the trace for lost and duplicated records
(simulator/account/), watches the brokers (invariants.py), notes what the story and its
programs raise (findings/exceptions.py), and takes the count of their work (findings/count_work.py).

Clients cannot see a broken invariant or an exception in a node. After such a harm, the search tries
20 more seeds for one that they can see. That finding then names the invariant too.
"""

from __future__ import annotations

import json
import logging
import re
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from concurrent.futures import Executor
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from functools import cache, partial
from inspect import iscoroutinefunction
from typing import TYPE_CHECKING, Any

from minikafka.engine.broker.member import Member
from minikafka.engine.program import AsyncioProgram
from minikafka.lab.experiments.findings.count_work import LONG_PATIENCE_MS, counting
from minikafka.lab.experiments.findings.exceptions import (
    crashes,
    first_failure,
    in_background,
    reporting_failures,
)
from minikafka.lab.experiments.findings.traffic import last_arrivals_ms
from minikafka.lab.experiments.findings.verdicts import WORK, explained, harms_of_work
from minikafka.lab.experiments.findings.verdicts import Harm as Harm
from minikafka.lab.experiments.parallel import bar, fan_out, progress, seeds_of
from minikafka.lab.experiments.search.determinism_check import check_libraries, doubt
from minikafka.lab.experiments.search.invariants import Invariants, Violation
from minikafka.lab.experiments.search.plans import Plan, hold_ms, period
from minikafka.lab.experiments.search.program_faults import runs_of
from minikafka.lab.experiments.search.shrinking import shrink
from minikafka.lab.experiments.search.source_export import Script
from minikafka.lab.experiments.search.summary import Report, describe, warnings_of
from minikafka.lab.experiments.search.three_partitions import THREE_PARTITIONS, rehearse_wider
from minikafka.lab.experiments.tracebacks import with_short_traceback
from minikafka.node import MS, NEVER
from minikafka.ruleset import RuleError, Rules, RuleSet
from minikafka.simulator.account.totals import ACKS_0_NOTE, Tally
from minikafka.simulator.hardware import Link, links_of
from minikafka.simulator.machine import SimulatedBroker
from minikafka.simulator.programs.process import closing_programs
from minikafka.simulator.programs.real_sleep import SleepWatch
from minikafka.simulator.replay.failover import require_outcome
from minikafka.simulator.replay.fault_phrases import Act, parse_acts
from minikafka.simulator.replay.stories import check_acts, play, with_settings
from minikafka.simulator.simulator import Simulator
from minikafka.support.garbage import collecting_rarely
from minikafka.support.numeric import plain_scalar
from minikafka.trace import Event
from minikafka.wire.errors import KafkaError

if TYPE_CHECKING:
    from minikafka.viz import Theatre

OVERTIME_MS = 150_000
"""A story is stuck if faults make it this much longer. A send times out after 120 s."""
PATIENCE = 20
"""After a broken invariant, this many more seeds may show what it costs the clients."""
VISIBLE = ("lost", "duplicated", "assertion", "stuck", "failed", *WORK)
"""The kinds of harm that a client can see. The other kinds name an invariant or an exception."""
UNCAUGHT = "The rest of the story did not run. If faults may cause this error, catch it there."
NOT_FLUSHED = "A producer still had records when its program ended. Flush it before the exit."
MEANINGS = {
    "SingleLeader": "two nodes lead in the same epoch",
    "MonotonicEpoch": "a node returns to an earlier epoch",
    "MonotonicHighWatermark": "a node takes back records that it had committed",
    "ConsistentCommittedData": "two replicas have committed different records at one offset",
    "MajorityReachedHighWatermark": "the quorum commits a record that no majority has",
    "LeaderInIsr": "a replica leads although it is not in sync",
    "WeakIsr": "an in-sync replica lacks committed records",
    "StrongIsr": "an in-sync replica lacks committed records",
    "LossIsReported": "a broker hides that it has lost records",
}


class _Judge(Invariants):
    """Notes the first broken invariant and lets the run continue, to see what comes of it."""

    def __init__(self, sim: Simulator, hosts: list[SimulatedBroker], harms: list[Harm]) -> None:
        super().__init__(hosts)
        self._sim, self._harms = sim, harms
        self._server_count = len(sim._servers_by_address)
        assert sim.trace is not None
        sim.trace.listeners.append(self._on_event)

    def _on_event(self, _: int, event: Event) -> None:
        if event.kind == "crashed":
            self.unflushed |= {each for each, host in self.hosts.items() if host.name == event.node}

    def _watch_added_brokers(self) -> None:
        self._server_count = len(self._sim._servers_by_address)
        for host in self._sim.cluster_hosts():
            if isinstance(host.node, Member) and host not in self.hosts.values():
                self.watch(host)

    def check(self, host: SimulatedBroker) -> None:
        if len(self._sim._servers_by_address) != self._server_count:
            self._watch_added_brokers()
        try:
            if not self._harms:
                super().check(host)
        except Violation as violation:
            name = str(violation).partition(":")[0]
            self._harms.append(Harm(self._sim.now / MS, name, MEANINGS[name], str(violation)))


class _Stuck(BaseException):
    """Ends a story that waits for ever. Not an Exception, which a story might catch."""


@dataclass(frozen=True)
class Trial:
    """One run of a story, with these settings, rules and acts."""

    story: Callable[..., object]
    settings: Mapping[str, Any]
    rules: Mapping[str, Callable[..., Any]]
    seed: int
    acts: tuple[Act, ...] = ()
    limit_ms: int | None = None
    nodes: Mapping[int, str] = field(default_factory=dict)  # the names, by id
    programs: tuple[str, ...] = ()
    network: Link | str | None = None

    @classmethod
    def of(
        cls,
        story: Any,
        settings: Mapping[str, Any] | None,
        rules: Rules,
        seed: int,
        network: Link | str | None = None,
    ) -> Trial:
        """Check a reader's arguments. Raises TypeError, ValueError or RuleError."""
        if isinstance(story, str):
            from minikafka.viz.theatre.stories import find  # only a name needs the pictures

            story = find(story)
        if not callable(story) or iscoroutinefunction(story):
            raise TypeError(f"a story is a plain function that takes a simulator, not {story!r}")
        if not isinstance(settings, Mapping | None):
            raise TypeError(f"settings must be a dict, such as {{'acks': 1}}, not {settings!r}")
        settings = {name: plain_scalar(value) for name, value in (settings or {}).items()}
        with_settings(story, settings)
        if network is not None:
            links_of(network)
        return cls(story, settings, RuleSet.of(rules).replaced, plain_scalar(seed), network=network)

    @property
    def functions(self) -> list[object]:
        return [self.story, *self.rules.values()]

    def perform(self, sim: Simulator) -> BaseException | None:
        """Play the story until it ends, raises or is stuck. Returns what it has raised."""
        if self.limit_ms is not None:
            waits_ms = sum(act.wait_ms for act in self.acts)
            sim.call_later(self.limit_ms + waits_ms, partial(_give_up, sim))
        try:
            with reporting_failures(sim), SleepWatch(sim, self.story):
                self.story(sim, **self.settings)
        except RuleError:
            raise
        except (Exception, _Stuck) as error:
            return error
        return None

    def play(self) -> tuple[Simulator, Harm | None, BaseException | None]:
        """Returns the finished simulator, the most visible harm, and what the story has raised."""
        harms: list[Harm] = []
        raised = []

        def watched(sim: Simulator) -> None:
            sim.call_later(0, partial(_watch, sim, harms))
            with _quiet_clients():
                raised.append(self.perform(sim))

        sim = play(watched, self.seed, self.acts, rules=self.rules, network=self.network)
        assert sim.trace is not None
        tally, error = Tally(sim.trace), raised[0]
        harms += [*crashes(sim), *harms_of_work(sim)]
        harms += _losses(tally)
        for time, _, count in tally.repeats[:1]:
            harms.append(Harm(time / MS, "duplicated", _records(count, "record", "written twice")))
        if error is not None:
            harms.append(Harm(sim.now / MS, *_describe(error)))
        if not any(harm.kind in VISIBLE for harm in harms):  # or else it explains that harm
            harms += filter(None, [first_failure(sim, self.acts or sim._invented_acts)])
        first = min(harms, key=lambda harm: (harm.kind not in VISIBLE, harm.at_ms), default=None)
        if first is None:
            return sim, None, error
        if harms[0].kind in MEANINGS and first is not harms[0] and harms[0].at_ms <= first.at_ms:
            cause = f"An invariant was broken at {harms[0].at_ms / 1_000:.2f} s. {harms[0].details}"
            first = first._replace(details=f"{cause}\n{first.details}")
        return sim, explained(sim, first), error

    def rehearse(self) -> tuple[Trial, Simulator, Harm | None]:
        """Play without faults, to learn the nodes and the length. Raises the story's mistakes."""
        sim, harm, error = self.play()
        if error is not None and not isinstance(error, AssertionError):
            ours = replace(self, rules={}).play()[2] if self.rules else error
            if ours is not None:
                raise ours
        nodes = {host.node_id: host.name for host in sim.cluster_hosts()}
        limit_ms, programs = sim.now // MS + OVERTIME_MS, tuple(sim.processes)
        return replace(self, limit_ms=limit_ms, nodes=nodes, programs=programs), sim, harm


@contextmanager
def _quiet_clients() -> Iterator[None]:
    """Their log of each fault would bury the verdict. A user who wants it sets its level."""
    loggers = [each for each in map(logging.getLogger, ("kafka", "aiokafka")) if not each.level]
    for logger in loggers:
        logger.setLevel(logging.CRITICAL + 1)
    try:
        yield
    finally:
        for logger in loggers:
            logger.setLevel(logging.NOTSET)


def _watch(sim: Simulator, harms: list[Harm]) -> None:
    """Watch the story's cluster as soon as it exists. A stand-alone broker has no invariants."""
    if hosts := [host for host in sim.cluster_hosts() if isinstance(host.node, Member)]:
        _Judge(sim, hosts, harms)
    elif not sim.cluster_hosts() and sim.now < OVERTIME_MS * MS:
        sim.call_later(100, partial(_watch, sim, harms))


def _give_up(sim: Simulator, extensions: int = 0) -> None:
    """A story gets more time for each `count_work` that is still waiting, or has waited longer."""
    assert sim.trace is not None
    waits = len(sim.trace.of("work_overdue")) + (sim in counting)
    if extensions >= waits:
        raise _Stuck
    sim.call_later(LONG_PATIENCE_MS, partial(_give_up, sim, extensions + 1))


def _losses(tally: Tally) -> Iterator[Harm]:
    for time, count in tally.ever_lost[:1]:
        words = _records(count, "acknowledged record", "lost")
        yield Harm(time / MS, "lost", words, ACKS_0_NOTE if tally.has_acks_0 else "")
    for time, count in tally.left_behind[:1]:
        yield Harm(time / MS, "lost", _records(count, "record", "lost"), NOT_FLUSHED)


def _records(count: int, noun: str, fate: str) -> str:
    return f"1 {noun} is {fate}" if count == 1 else f"{count} {noun}s are {fate}"


def _describe(error: BaseException) -> tuple[str, ...]:
    text = str(error).partition("\n")[0].rstrip(".")
    if isinstance(error, _Stuck):
        return "stuck", "the story is still waiting, long after it should have ended"
    if isinstance(error, AssertionError):
        return "assertion", text or "an assertion of the story fails"
    words = f"the run ends with {type(error).__name__}: {text}"
    if isinstance(error, KafkaError):
        return type(error).__name__, words, UNCAUGHT
    return type(error).__name__, words


@dataclass(frozen=True, repr=False)
class Finding:
    """The result of a search. It is truthy if the search found harm, such as a lost record.

    - `harm`: what went wrong, or None.
    - `summary`, `tried`: if no harm was found, a short and a full description of the runs.
    - `doubt`: a warning if the run may not be reproducible in a new process.
    - `notes`: warnings about a single run without harm, such as a slow shutdown.
    """

    trial: Trial
    harm: Harm | None
    tried: str = ""
    doubt: str = ""
    notes: tuple[str, ...] = ()
    summary: str = ""

    @property
    def seed(self) -> int:
        """The seed of the harmful run. Pass it to `verify`, with `acts`, to repeat the run."""
        return self.trial.seed

    @property
    def acts(self) -> list[str]:
        """The faults that cause the harm, as strings such as "5 s: kill broker-3"."""

        def name(found: re.Match[str]) -> str:
            return self.trial.nodes.get(int(found[1]), found[0])

        return [
            act.spelled if act.program else re.sub(r"broker-(\d+)", name, act.spelled)
            for act in self.trial.acts
        ]

    def __bool__(self) -> bool:
        return self.harm is not None

    def __repr__(self) -> str:
        end = "\n".join([*self.notes, self.doubt])
        if self.harm is None:
            return f"No harm found. {self.summary or self.tried}\n{end}".rstrip()
        how = "these acts:" if self.acts else "no acts."
        text = "\n  ".join([f"{self.harm}\nSeed {self.seed}, with {how}", *self.acts])
        return f"{text}\n{end}".rstrip()

    def theatre(self, **options: Any) -> Theatre:
        """Open the run in the `Theatre` widget, at the moment of the harm.

        `options` are passed to `Theatre`.
        """
        from minikafka.viz import Theatre

        trial = self.trial
        story = partial(trial.story, **trial.settings)
        if self.harm is not None:
            is_late = self.harm.kind in WORK and trial.acts  # work is counted long after its harm
            at_ms = trial.acts[0].at_ms if is_late else self.harm.at_ms
            options = {"at_ms": at_ms, "title": self.harm.brief} | options
        options = {"network": trial.network, "aftermath": False} | options
        return Theatre(story, seed=trial.seed, acts=trial.acts, rules=trial.rules, **options)

    def pytest(self) -> str:
        """Return the source of a pytest file that reproduces the harm as a failing test.

        The file includes the functions that you defined in notebook cells.
        """
        if self.harm is None:
            raise ValueError("no harm was found, so there is no failing test")
        trial, source = self.trial, Script("from minikafka.lab import verify")
        arguments = [
            source.of(trial.story),
            *([source.of(trial.settings)] if trial.settings else []),
        ]
        arguments += [f"rules={source.of(trial.rules)}"] if trial.rules else []
        if trial.network:
            as_code = source.of if isinstance(trial.network, Link) else json.dumps
            arguments.append(f"network={as_code(trial.network)}")
        call = f"verify({', '.join(arguments)}, seed={self.seed}, acts=acts)"
        body = ["acts = [", *(f"    {json.dumps(act)}," for act in self.acts), "]", call]
        body = [f"# {line}" for line in self.doubt.splitlines()] + body
        return source.text("\n    ".join(["def test_no_harm():", *body]) + "\n")


@with_short_traceback
def verify(
    story: Callable[..., object] | str,
    settings: Mapping[str, Any] | None = None,
    *,
    rules: Rules = None,
    seed: int = 7,
    acts: Iterable[str | Act] = (),
    network: Link | str | None = None,
) -> None:
    """Run a story with the given faults, and raise AssertionError if they cause harm.

        def shop(sim):
            sim.cluster(brokers=3, default_replication_factor=3)
            producer = sim.producer(acks="all")
            sim.arrivals(0.01, lambda: producer.send("orders", b"tea"))
            sim.run(4_000)

        verify(shop, acts=["3 s: kill broker-1"])

    Use it in a test to reproduce what `search` found. A story is a function that takes a simulator
    and runs a scenario. Harm includes a lost or duplicated record, a failed assertion, and an
    exception that the story or one of its programs does not handle.

    Raises ValueError if an act cannot happen as it is written, or if the story ends during a
    failover that may still lose acknowledged records.

    - `acts`: timed faults and repairs, such as `["3 s: kill broker-1"]`.
    - `seed`: the simulator's seed.
    - `settings`, `rules`, `network`: as for `search`.
    """
    __tracebackhide__ = True  # pytest then points at the caller
    with closing_programs():
        found, sim = _judge(Trial.of(story, settings, rules, seed, network), acts)
        if found:
            raise AssertionError(repr(found))
        require_outcome(sim)


@closing_programs()
def judge(
    story: Callable[..., object] | str,
    settings: Mapping[str, Any] | None = None,
    *,
    rules: Rules = None,
    seed: int = 7,
    acts: Iterable[str | Act] = (),
    network: Link | str | None = None,
) -> Finding:
    """Play one schedule, and return its harm as `search` does."""
    return _judge(Trial.of(story, settings, rules, seed, network), acts)[0]


def _judge(trial: Trial, acts: Iterable[str | Act]) -> tuple[Finding, Simulator]:
    trial, rehearsal, harm = trial.rehearse()
    trial = replace(trial, acts=parse_acts(acts))
    sim, was_clear = rehearsal, harm is None
    if trial.acts:
        sim, harm, _ = trial.play()
        harm = harm or next(in_background(rehearsal), None)  # a kill may have hidden it
    usual_end = rehearsal.now if was_clear else NEVER  # harm may have ended the rehearsal too
    check_acts(trial.acts, sim, usual_end if harm else None)
    if harm:
        harm = check_libraries(replace(trial, acts=()), rehearsal, harm, was_clear)
    tried = f"Tried seed {trial.seed} with {len(trial.acts)} acts, and nothing else."
    return Finding(trial, harm, tried, notes=() if harm else (*warnings_of(sim),)), sim


@with_short_traceback
def search(
    story: Callable[..., object] | str,
    settings: Mapping[str, Any] | None = None,
    *,
    rules: Rules = None,
    seeds: int | Iterable[int] = 100,
    workers: int | Executor | None = None,
    network: Link | str | None = None,
) -> Finding:
    """Run a story with different faults for each seed, until a run causes harm.

        def shop(sim, acks):
            sim.cluster(brokers=3, default_replication_factor=3)
            producer = sim.producer(acks=acks)
            sim.arrivals(0.01, lambda: producer.send("orders", b"tea"))
            sim.run(4_000)

        print(search(shop, {"acks": 1}, seeds=20, workers=1))

    A story is a function that takes a simulator and runs a scenario. Harm includes a lost or
    duplicated record, a failed assertion, and an exception that the story or one of its programs
    does not handle. Returns a `Finding`, which is truthy if there was harm, and lists the seed and
    the faults that caused it.

    - `story`: the function to run, which is called as `story(sim, **settings)`.
    - `settings`: keyword arguments for the story.
    - `rules`: replacements for functions in `minikafka.rules`.
    - `seeds`: the number of seeds to try, or the seeds themselves.
    - `workers`: a number of processes, or any `concurrent.futures.Executor`. The default is one
      process per core. The result does not depend on this argument.
    - `network`: "one rack", "one region", "two regions" or a `Link`. The default is the same as
      for `Simulator`.

    Some faults last long enough for a failover and a rebalance. If the story is too short for that,
    the search pauses the story's own code near its end, while the cluster, the programs and
    `sim.arrivals` continue. A finding lists that as an act, such as "3.6 s: let 12000 ms pass".
    Raises ValueError if the story fails merely because of that wait, or if none of its records is
    acknowledged in a run without faults.

    Pass `workers=1` if you changed a variable inside an installed package, because worker processes
    may not see the change. If you pass your own executor, its workers also miss environment
    variables that you set after they started.

    The `finally` blocks of a killed program (an application started with `sim.process`) execute
    only after the run has ended. If they call something that you mock, put the `with patch(…)`
    around `search(…)` rather than inside the story.
    """
    chosen = seeds_of(seeds)
    with closing_programs():
        trial, sim, harm = Trial.of(story, settings, rules, chosen[0], network).rehearse()
    found = _search(trial, sim, harm, chosen, workers)
    if any(isinstance(each.program, AsyncioProgram) for each in sim.processes.values()):
        return replace(found, doubt=doubt(found.trial))
    return found


def _search(
    trial: Trial, sim: Simulator, harm: Harm | None, chosen: Sequence[int], workers: Any
) -> Finding:
    """`sim` and `harm` are those of the run without faults."""
    best = Finding(trial, harm)
    if harm is None:
        check_acts((), sim)
    if harm is not None and harm.kind in VISIBLE:
        return Finding(trial, check_libraries(trial, sim, harm, was_clear=False))
    stoppable = tuple(it.name for it in sim.processes.values() if it._script and it._had_handler)
    narrow = rehearse_wider(trial, sim)
    if isinstance(narrow, Harm):
        wide = replace(trial, acts=(THREE_PARTITIONS,))
        return Finding(wide, check_libraries(trial, sim, narrow, was_clear=harm is None))
    plan = Plan(
        trial,
        *period(sim),
        hold_ms=hold_ms(sim),
        awaits_work=bool(sim.trace and sim.trace.of("work_counted")),
        last_arrivals_ms=last_arrivals_ms(sim),
        stoppable=stoppable,
        can_widen=not narrow,
    )
    reports: list[Report] = []
    end = PATIENCE if best else len(chosen)
    with progress() as show:
        with fan_out(partial(_try_seed, plan), chosen, workers, trial.functions) as results:
            for done, runs in enumerate(results, 1):
                show(bar(done, len(chosen), "seeds"))
                reports += runs
                last = runs[-1]
                if last.harm is not None and (not best or last.harm.kind in VISIBLE):
                    best = Finding(replace(trial, seed=last.seed, acts=last.acts), last.harm)
                    end = done if last.harm.kind in VISIBLE else done + PATIENCE
                if done >= end:
                    break
        show("removing the acts that are not needed")
        if best.harm is not None:
            check_libraries(trial, sim, best.harm, was_clear=harm is None)
            return _shrunk(best.trial, best.harm)
    assert sim.trace is not None
    if (tally := Tally(sim.trace)).sent and not tally.acknowledged:
        raise ValueError(
            "no record of this story is acknowledged even without faults, so none can be lost; "
            "sim.records() shows why they fail or wait"
        )
    summary, tried = describe(plan, sim, reports, len(chosen), narrow)
    return Finding(trial, None, tried, summary=summary)


@collecting_rarely()
@closing_programs()
def _try_seed(plan: Plan, seed: int) -> list[Report]:
    """Play a seed's runs, up to the first with harm."""
    reports = []
    for strike, run in runs_of(replace(plan, trial=replace(plan.trial, seed=seed))):
        reports.append(Report.of(seed, strike, run))
        if run.harm:
            break
    return reports


def _shrunk(trial: Trial, harm: Harm) -> Finding:
    def unrepaired(acts: Sequence[Act]) -> set[object]:
        needs_nodes = harm.kind in ("lost work", "unfinished work")
        acts = [act for act in acts if act != THREE_PARTITIONS and not act.wait_ms]
        last = {act.program or act.nodes: act.what for act in acts if act.program or needs_nodes}
        return {name for name, what in last.items() if what != "mend"}

    @cache  # shrinking may try a schedule again
    @collecting_rarely()
    @closing_programs()
    def play_with(acts: tuple[Act, ...]) -> tuple[Harm | None, set[object]]:
        """The harm, and the acts that have missed."""
        sim, found, _ = replace(trial, acts=acts).play()
        return found, {*sim._missed_acts}

    def still_harms(acts: Sequence[Act]) -> bool:
        if unrepaired(acts) - unrepaired(before):  # even a correct program would miss its work
            return False
        found, _ = play_with(tuple(acts))
        return found is not None and found.kind == harm.kind

    before = [act for act in trial.acts if act.at_ms <= harm.at_ms]
    # Without its repairs, any story is stuck. And each run with a real wait takes many seconds.
    if harm.kind != "stuck" and "wait inside the operating system" not in harm.words:
        on_programs = [act for act in before if act.program or act.what in ("widen", "wait")]
        if any(act.step for act in before) and still_harms(on_programs):
            before = on_programs  # if there are two causes, the aimed kill names a line
        before = shrink(before, still_harms)
    repeated, missed = play_with.__wrapped__(tuple(before))
    before = [act for act in before if act not in missed]  # `verify` would refuse those
    trial = replace(trial, acts=tuple(before))
    if [act.what for act in before] == ["wait"] and not trial.rules:
        raise ValueError(
            "the story is too short for a failover or a rebalance, and it fails without any fault "
            f"if the search lets {before[0].wait_ms} ms pass near its end ({harm.words}). Make the "
            "story at least that much longer, or let its checks tolerate the wait"
        )
    if repeated:
        return Finding(trial, repeated)
    raise ValueError(
        f"seed {trial.seed} did harm only once ({harm.words}); a story and its rules must keep no "
        "state between runs, take random numbers from sim.random_for, and loop over no set"
    )
