"""Plays the story of `feed` with three partitions, and decides who is to blame if that goes wrong.

A program that crashes or loses work there is wrong. But some tests can judge only one partition,
and a run cannot tell them from a wrong program. So in these cases, the search keeps one partition,
and its verdict begins with what has happened with three:

- The items may be offsets or running totals.
- A fake module asserts something, or the story's code raises only if records overtake each other.
- The story's other topics may need three partitions too.
"""

from __future__ import annotations

from dataclasses import replace
from typing import Any

from minikafka.lab.experiments.findings.exceptions import unhandled, unprovoked
from minikafka.lab.experiments.findings.traffic import events_of
from minikafka.lab.experiments.findings.verdicts import Harm
from minikafka.lab.experiments.search.feed import doubtful_counts, without_bursts
from minikafka.simulator.programs.process import closing_programs
from minikafka.simulator.replay.fault_phrases import Act
from minikafka.simulator.replay.stories import fed_topics
from minikafka.simulator.simulator import Simulator
from minikafka.wire.messages.consumer_group_heartbeat import ConsumerGroupHeartbeatRequest
from minikafka.wire.messages.fetch import FetchRequest
from minikafka.wire.messages.join_group import JoinGroupRequest

THREE_PARTITIONS = Act(0, "widen", 3)
UNDECIDED = "with three partitions and no fault"


def fed_ends(sim: Simulator) -> dict[int, int]:
    """The end offset of each partition to which `feed` has sent records."""
    assert sim.trace is not None
    batches = sim.trace.of("batch_acknowledged")
    from_story = [each for each in batches if sim.network.place(each.node) not in sim.processes]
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
    if harm and (
        may_need_one_partition(sim, harm)
        or _may_need_equal_topics(rehearsal, sim)
        or _needs_one_order(trial, sim)
    ):
        return f"{UNDECIDED}, {harm.words}"
    if isinstance(harm, Harm):
        return harm
    if len(fed_ends(sim)) == 1:
        return "their keys lead to the same one of three"
    if not any(each.script for each in sim.processes.values()):
        return "only a script gets more under faults. Without faults, three did no harm"
    return ""


def may_need_one_partition(sim: Simulator, harm: Harm | None) -> bool:
    """Whether the story itself may be unable to judge a run with three partitions."""
    assert sim.trace is not None
    deaths = [death for each in sim.processes.values() if each.script for death in each.deaths]
    if any(each.is_from_story and each.is_assertion for each in deaths):
        return True
    if any("Unrecognized partition" in each.summary for each in deaths):  # both clients say so
        return True
    if (harm and harm.kind == "failed") or any(unprovoked(sim)):
        return False
    return not sim.trace.of("work_counted") or sim in doubtful_counts


def _may_need_equal_topics(rehearsal: Simulator, wide: Simulator) -> bool:
    """Whether a function reads a second topic, as in a join, or a library may have refused one."""
    assert rehearsal.trace is not None
    topics = {each.what["topic"] for each in rehearsal.trace.of("topic_created")}
    others = {name for name in topics if not name.startswith("__")} - {*fed_topics(rehearsal)}
    if not others or any(each.script for each in wide.processes.values()):
        return False
    reads = (each for name in wide.processes for each in events_of(wide, name, "position"))
    is_refused = any(death.is_from_library for _, death in unhandled(wide))
    return is_refused or any(each.what["topic"] in others for each in reads)


def _needs_one_order(trial: Any, wide: Simulator) -> bool:
    """Whether the story's code has raised, but does not if all records keep their order."""
    if not any(death.is_from_story for _, death in unhandled(wide)):
        return False

    def story(sim: Simulator, **settings: Any) -> None:
        without_bursts.add(sim)
        trial.story(sim, **settings)

    _, harm, _ = replace(trial, story=story).play()
    return harm is None
