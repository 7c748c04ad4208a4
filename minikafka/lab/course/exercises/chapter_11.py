"""Exercises for chapter 11: the laboratory. The search is imported late, because that is slow."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

from minikafka.engine.admin import NewTopic
from minikafka.lab.course.exercises.verdict import Judge, Verdict, accepted, not_yet
from minikafka.simulator.simulator import Simulator

SCHEDULES = (
    ["2 s: cut the link between broker-1 and broker-2", "2.5 s: kill broker-1"],
    ["2 s: cut the link between broker-1 and broker-2", "4 s: repair broker-2"],
    ["2 s: kill broker-2", "3 s: power off broker-1", "3.5 s: restart broker-1"],
)
"""Each of them needs another setting to be harmless."""


def bakery(sim: Simulator, acks: int | str, min_isr: int, idempotence: bool) -> None:
    sim.cluster(brokers=2, controllers=1, min_insync_replicas=min_isr)
    sim.admin().create_topics([NewTopic("orders", replication_factor=2)])
    shop = sim.producer(acks=acks, enable_idempotence=idempotence, request_timeout_ms=1_000)
    sim.arrivals(0.01, lambda: shop.send("orders", b"bun"))
    sim.run(5_000)


def safe_settings(settings: dict[str, Any]) -> Verdict:
    """11.1: acks=all, two in-sync replicas and idempotence are all needed."""
    from minikafka.lab.experiments.search.search import judge

    if str(settings.get("acks")) == "0":
        return not_yet("with acks=0 nothing is acknowledged, so the shop cannot notice a loss.")
    for acts in SCHEDULES:
        if found := judge(bakery, settings, acts=acts):
            return not_yet(repr(replace(found, notes=())))  # the reader cannot change the story
    return accepted("in these three runs, no acknowledged order is lost or written twice.")


def written_twice(acts: list[str]) -> Verdict:
    """11.2: a schedule makes the producer retry a batch that is already in the log."""
    from minikafka.lab import museum
    from minikafka.lab.experiments.search.search import judge

    if not acts or len(acts) > 2:
        return not_yet("write one or two acts, such as '2 s: pause broker-1'.")
    found = judge(museum.shop, rules={"batch_verdict": museum.always_new}, acts=acts)
    if found.harm is None or found.harm.kind != "duplicated":
        return not_yet("no record is written twice. Let the leader append a batch, but not answer.")
    return accepted(str(found.harm))


def own_promise(story: Any) -> Verdict:
    """11.3: the story's assertion fails if a follower never leaves the ISR, and only then."""
    from minikafka.lab.experiments.search.search import judge

    if found := judge(story):
        return not_yet(f"your story fails with our rules too. {found.harm}")
    found = judge(story, rules={"stays_in_sync": lambda *given: True})
    if found.harm is None:
        return not_yet("your story passes with the wrong rule. What does the shop wait for?")
    return accepted(f"your story notices the wrong rule. {found.harm}")


EXERCISES: dict[str, Judge] = {"11.1": safe_settings, "11.2": written_twice, "11.3": own_promise}
