"""Plays the story of `feed` with three partitions, if the story leaves their number to `feed`.

Whatever goes wrong there is a finding. The cause may be a test that can judge only one partition,
but a run cannot tell that from a wrong program, so the finding says how to keep one partition.
"""

from __future__ import annotations

from dataclasses import replace
from typing import Any

from minikafka.lab.experiments.findings.traffic import events_of
from minikafka.lab.experiments.findings.verdicts import Harm
from minikafka.simulator.programs.process import closing_programs
from minikafka.simulator.replay.fault_phrases import Act
from minikafka.simulator.replay.stories import fed_topics
from minikafka.simulator.simulator import Simulator
from minikafka.wire.messages.consumer_group_heartbeat import ConsumerGroupHeartbeatRequest
from minikafka.wire.messages.fetch import FetchRequest
from minikafka.wire.messages.join_group import JoinGroupRequest

THREE_PARTITIONS = Act(0, "widen", 3)


def fed_ends(sim: Simulator) -> dict[int, int]:
    """The end offset of each partition to which `feed` has sent records."""
    assert sim.trace is not None
    batches = sim.trace.of("batch_acknowledged")
    from_story = [each for each in batches if sim.network._place(each.node) not in sim.processes]
    fed = [each.what for each in from_story if each.node.startswith("feed")]
    return {batch["partition"]: batch["base_offset"] + batch["records"] for batch in fed}


def _why_not_wider(sim: Simulator) -> str:
    """Why the story of this run cannot have three partitions. Empty if it can."""
    assert sim.trace is not None
    topics = fed_topics(sim) if sim.processes else []
    created = [each.what for each in sim.trace.of("topic_created") if each.what["topic"] in topics]
    if not created or created[0]["partitions"] > 1:
        return "the story chooses the partitions. With several, give the records different keys"
    for name in sim.processes:
        kinds = {type(getattr(each.what, "body", None)) for each in events_of(sim, name, "sent")}
        if FetchRequest in kinds and not kinds & {JoinGroupRequest, ConsumerGroupHeartbeatRequest}:
            return f"no group assigns partitions to {name}"
    return ""


@closing_programs()
def rehearse_wider(trial: Any, rehearsal: Simulator) -> Harm | str:
    """Play three partitions without faults. Returns the harm, or why no fault gets them, or ""."""
    if why := _why_not_wider(rehearsal):
        return why
    trial = replace(trial, acts=(THREE_PARTITIONS,))
    sim, harm, _ = trial.play()
    if isinstance(harm, Harm):
        return harm
    if len(fed_ends(sim)) == 1:
        return "their keys lead to the same one of three"
    if not any(each._script for each in sim.processes.values()):
        return "only a script gets more under faults. Without faults, three did no harm"
    return ""
