"""Exercises for chapter 07: the quorum."""

from __future__ import annotations

from contextlib import suppress
from functools import partial
from itertools import pairwise

from minikafka.engine.admin import Admin, NewTopic
from minikafka.lab.course.exercises.rule_check import Cafe, Replaced, RuleJudge, drawn, seconds
from minikafka.simulator.account.totals import Tally
from minikafka.simulator.simulator import Simulator
from minikafka.wire.errors import KafkaError


def split_vote(sim: Simulator) -> str:
    """07.2: a term has two candidates and no winner."""
    assert sim.trace is not None, "this run has no trace."
    candidates: dict[int, list[str]] = {}
    won: dict[int, str] = {}
    for event in sim.trace.of("quorum_role"):
        role, term = event.what["role"], event.what["epoch"]
        node = f"node {event.node.rpartition('-')[2]}"
        if role == "Candidate":
            candidates.setdefault(term, []).append(node)
        elif role == "Leader":
            won[term] = node
    for term, nodes in candidates.items():
        if len(nodes) > 1 and term not in won:
            return f"{' and '.join(nodes)} split the vote in term {term}."
    assert len(won) >= 2, "the leader has not changed. Kill it, and give the others time to vote."
    last = max(won)
    assert len(candidates.get(last, [])) <= 1, (
        f"term {last} had two candidates, but the third controller broke the tie."
    )
    raise AssertionError(
        f"{won[last]} was the only candidate in term {last}. "
        "For a split vote, two timers must run out together."
    )


def two_changes(sim: Simulator) -> str:
    """07.3: the leader of orders-0 changes twice, and no acknowledged record is lost."""
    assert sim.trace is not None, "this run has no trace."
    leads = [
        event
        for event in sim.trace.of("leads")
        if (event.what["topic"], event.what["partition"]) == ("orders", 0)
    ]
    changes = [new for old, new in pairwise(leads) if new.node != old.node]
    assert changes, (
        "orders-0 has had one leader. Kill the broker with the crown, and let time pass."
    )
    lost = Tally(sim.trace).ever_lost
    assert not lost, f"{lost[-1][1]} acknowledged records are lost."
    assert len(changes) > 1, (
        f"one change, to {changes[0].node}. The next change needs a majority of controllers."
    )
    served = [
        event
        for event in sim.trace.of("batch_acknowledged")
        if event.time > changes[1].time and event.what["partition"] == 0
    ]
    assert served, "no order was acknowledged between the second change and the end of the run."
    who = " → ".join([leads[0].node, *(event.node for event in changes)])
    return f"{who}, and no acknowledged record was lost."


# --- the stories for the learner's rule (rule_check.py) ---


def _winners(cafe: Cafe) -> list[tuple[int, str]]:
    """The term and the winner of each election so far."""
    roles = cafe.trace.of("quorum_role")
    leaders = [each for each in roles if each.what["role"] == "Leader"]
    return [(each.what["epoch"], each.node.replace("broker-", "node ")) for each in leaders]


def _two_candidates(rules: Replaced) -> None:
    """The cluster starts. Nodes 1 and 2 cannot reach each other, and both ask 3 to vote."""

    def count_leaders(cafe: Cafe) -> None:
        for (term, one), (other_term, other) in pairwise(_winners(cafe)):
            if term == other_term:
                raise cafe.harm(f"term {term} has two leaders, {one} and {other}")
        cafe.sim.heal()

    def disturb(cafe: Cafe) -> None:
        cafe.sim.call_later(1, partial(cafe.sim.cut, "broker-1", "broker-2"))
        cafe.sim.call_later(1_460, partial(count_leaders, cafe))

    Cafe(rules, controllers=0, before=disturb)


def _without_pre_votes(rules: Replaced) -> Cafe:
    """A pre-vote compares the logs too, and would hide the mistakes of a vote."""
    return Cafe({**rules, "grants_pre_vote": lambda *given: True}, controllers=0)


def _create_menu(cafe: Cafe, node: int) -> str:
    admin = Admin(cafe.hosts[node].address or "", world=cafe.sim)
    admin.create_topics([NewTopic("menu", 1, 1)])
    return f"the topic menu was committed at {seconds(cafe.sim.now)}"


def _require_menu(cafe: Cafe, promise: str, stale: str) -> None:
    """Wait for an election. The controller that lacks the topic must not win."""
    seen = len(_winners(cafe))
    for _ in range(Cafe.PATIENCE_MS // 10):
        cafe.sim.run(10)  # before a follower notices the harm, which would end the story
        for term, winner in _winners(cafe)[seen:]:
            if winner == stale:
                raise cafe.harm(f"{promise} and is gone: {stale} leads term {term} without it")
            return
    raise cafe.harm(f"at {seconds(cafe.sim.now)}, there is still no new leader")


def _shorter_log(rules: Replaced) -> None:
    """Node 3 is cut off from the leader, misses a new topic, and becomes a candidate. In this
    story, every pre-vote is granted."""
    cafe = _without_pre_votes(rules)
    cafe.cut(1, 3)
    _require_menu(cafe, _create_menu(cafe, 1), "node 3")


def _older_log(rules: Replaced) -> None:
    """The leader is isolated, and writes many records that it cannot commit. The next leader
    commits a topic, and is killed. Then the old leader returns. Every pre-vote is granted."""
    cafe = _without_pre_votes(rules)
    stray = Admin("broker-1:9092", world=cafe.sim, default_api_timeout_ms=1_000)
    cafe.cut(1, 2, 3)
    with suppress(KafkaError):
        stray.create_topics([NewTopic("ghost", 20, 1)])
    _require_menu(cafe, "the topic orders was committed", "nobody")
    leader = int(_winners(cafe)[-1][1][-1])
    promise = _create_menu(cafe, leader)
    cafe.hosts[leader].kill()
    cafe.sim.heal()
    _require_menu(cafe, promise, "node 1")


exercise_1 = RuleJudge(
    "grants_vote",
    (_two_candidates, _shorter_log, _older_log),
    "Each term had at most one leader, and each leader had every committed record.",
)
exercise_2 = drawn(split_vote, "Election")
exercise_3 = drawn(two_changes)
