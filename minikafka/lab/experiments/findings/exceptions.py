"""Decides which exceptions of a story's programs are findings, for a search and a sweep alike.

                                                    without a fault     after a fault
      a program fails with its own error            a finding           a finding
      it fails with a KafkaError, and stays down    a finding           a finding
      it fails with a KafkaError, and restarts      a finding           expected
      a thread, task, job or child dies unhandled   a finding           a finding
      a callback raises                             a finding           a finding

An exception that is expected (simulator/programs/failures.py) is never a finding.

After a fault, a later kill or restart of the program excuses a KafkaError in a thread. It excuses
any error of a task, a job or a child, because the program might still have asked for that result.
But a kill that is a part of the story itself excuses it only if the program had no time to ask.

An error that the story has asked for counts as a fault: one from a script's fake module, or a
KafkaError that the story's own code raises. For an error of fencing or of a rebalance, so does a
second member of a group or a second producer with the same transactional id. A kill is never a
failure.

A `KafkaError` counts as the cause if the program raises it, raises another error `from` it, or
calls `sys.exit` soon after it.

Deleting a topic or adding partitions is a fault only after the first program has started. A job's
error is handled if the script cancels the job, or reads one of the same type and line.
"""

from __future__ import annotations

import logging
from collections.abc import Iterator, Sequence
from contextlib import contextmanager

from minikafka.lab.experiments.findings.count_work import faults_of
from minikafka.lab.experiments.findings.late_work import GROUP_REQUESTS
from minikafka.lab.experiments.findings.traffic import events_of
from minikafka.lab.experiments.findings.verdicts import Harm
from minikafka.node import MS, NEVER
from minikafka.simulator.programs.deaths import Death
from minikafka.simulator.programs.process import Process
from minikafka.simulator.replay.fault_phrases import Act
from minikafka.simulator.simulator import Simulator
from minikafka.trace import Event, Trace
from minikafka.wire.messages.create_partitions import CreatePartitionsRequest
from minikafka.wire.messages.delete_topics import DeleteTopicsRequest
from minikafka.wire.messages.init_producer_id import InitProducerIdRequest


def crashes(sim: Simulator) -> Iterator[Harm]:
    """The first two rows of the table, which no fault excuses."""
    for process in sim.processes.values():
        deaths = [each for each in process._deaths if each.kind == "program"]
        is_down = process.error is not None and not process._is_recovering
        for death in deaths:
            is_final = is_down and death is deaths[-1]
            if not death.is_expected and (is_final or not death.is_kafka_error):
                yield _harm(process, death)


def unprovoked(sim: Simulator, acts: Sequence[Act] = ()) -> Iterator[Harm]:
    """The failures that no fault has caused, even if the program has recovered."""
    deaths = [*unhandled(sim)]
    if not deaths:
        return
    fault_at = first_fault(sim, acts)
    rival_at = _first_rival(sim)
    for process, death in deaths:
        has_rival = death.is_fencing and rival_at <= death.time
        # Even a later fault can keep a program from asking for a result.
        until = sim.now if death.kind in ("task", "job", "child") else death.time
        if until < fault_at and not (_is_asked_for(process, death) or has_rival):
            yield _harm(process, death)


def _is_asked_for(process: Process, death: Death) -> bool:
    if process._script:
        return death.is_from_story and not death.is_assertion
    return death.is_kafka_error and not death.is_from_library


def in_background(sim: Simulator, acts: Sequence[Act] = ()) -> Iterator[Harm]:
    """The last two rows of the table."""
    for process, death in unhandled(sim):
        ends = events_of(sim, process.name, "process_failed", "process_killed", "process_started")
        later = (it for it in ends if it.time >= death.time + (it.kind == "process_started"))
        end = next(later, None)
        is_excused = end is not None and death.is_kafka_error
        if end is not None and death.kind in ("task", "job", "child"):
            is_by_story = end.kind == "process_killed" and not acts
            is_excused |= not (is_by_story and death.was_ignored_until(end.time))
        if death.kind != "program" and not is_excused:
            yield _harm(process, death)


def unhandled(sim: Simulator) -> Iterator[tuple[Process, Death]]:
    """The errors that their programs have not handled, and that are not expected."""
    for process in sim.processes.values():
        deaths = [it for it in process._deaths if not it.is_expected and it.is_unhandled()]
        fatal = {repr(each) for each in deaths if each.kind == "program"}
        for death in deaths:
            if death.kind == "program" or repr(death) not in fatal:
                yield process, death


def first_fault(sim: Simulator, acts: Sequence[Act] = ()) -> int:
    """When an act or the story itself has first disturbed the run. NEVER if neither has."""
    assert sim.trace is not None
    servers = {host.name for host in sim._servers_by_address.values()}
    events = [each for each in faults_of(sim) if each.kind != "process_failed"]
    events += [each for each in sim.trace.of("stopped") if each.node in servers]
    events += [*sim.trace.of("dropped"), *_topic_changes(sim.trace)]
    # A delay leaves no event.
    times = [act.at_ms * MS for act in acts if act.what not in ("widen", "wait")]
    return min([*times, *(each.time for each in events)], default=NEVER)


def _topic_changes(trace: Trace) -> list[Event]:
    """A change that is requested before any program starts is set-up, even if a broker lags."""
    started_at = min((each.time for each in trace.of("process_started")), default=0)
    for event in trace.of("sent"):
        body = getattr(event.what, "body", None)
        is_change = isinstance(body, CreatePartitionsRequest | DeleteTopicsRequest)
        if is_change and event.time >= started_at:
            changes = trace.of("topic_deleted", "partitions_created")
            return [each for each in changes if each.time >= event.time]
    return []


def _first_rival(sim: Simulator) -> int:
    """When a group or a transactional id has got its second user, who can fence the first."""
    assert sim.trace is not None
    owners: dict[tuple[str, str], str] = {}
    for event in sim.trace.of("sent"):
        body = getattr(event.what, "body", None)
        if isinstance(body, GROUP_REQUESTS):
            name = "group", body.group_id
        elif isinstance(body, InitProducerIdRequest) and body.transactional_id:
            name = "transaction", body.transactional_id
        else:
            continue
        place = sim.network._place(event.node)
        if owners.setdefault(name, place) != place:
            return event.time
    return NEVER


def _harm(process: Process, death: Death) -> Harm:
    subject = death.subject(process.name)
    details = f"It fails at {death.line}." if death.line else ""
    return Harm(death.time / MS, "failed", f"{subject} fails with {death.summary}", details)


def first_failure(sim: Simulator, acts: Sequence[Act] = ()) -> Harm | None:
    """The earliest failure that is not expected."""
    return min([*crashes(sim), *unprovoked(sim, acts), *in_background(sim, acts)], default=None)


@contextmanager
def reporting_failures(sim: Simulator) -> Iterator[None]:
    """Play a story in this block. Its result names a failure, so no run logs a traceback.

    A story often raises because its program has failed, so its exception names that failure too.
    """

    def is_other(record: logging.LogRecord) -> bool:
        errors = [each.error for each in sim.processes.values() if each.error]
        return not (record.exc_info and record.exc_info[1] in errors)

    logger = logging.getLogger("minikafka.client")
    logger.addFilter(is_other)
    sim._failures.is_judged = True
    try:
        yield
    except Exception as error:
        if failure := first_failure(sim):
            error.add_note(str(failure))
        raise
    finally:
        logger.removeFilter(is_other)
