"""Exercises for chapter 06: replication."""

from __future__ import annotations

from collections.abc import Mapping
from functools import partial
from typing import Any

from minikafka.engine.admin import NewTopic
from minikafka.engine.config import ConfigError
from minikafka.lab.course.exercises.rule_check import (
    Cafe,
    Replaced,
    RuleJudge,
    draw,
    drawn,
    seconds,
)
from minikafka.simulator.simulator import Simulator
from minikafka.trace import Trace
from minikafka.wire.errors import KafkaError

BROKERS = 3
TIMEOUT_MS = 3_000


def exercise_2(answer: Mapping[str, Any]) -> str:
    """06.2: survive one broker failure, and never acknowledge a record that has only one copy."""
    still_open = [name for name, value in answer.items() if value is ...]
    assert not still_open, f"fill in {' and '.join(still_open)}."
    acks, copies = str(answer["acks"]), answer["replication_factor"]
    assert copies in range(1, BROKERS + 1), (
        f"{copies!r} replicas: each needs its own broker, and there are {BROKERS}."
    )
    least = answer["min_insync_replicas"]
    try:
        is_taken, one_dead = _try_order(acks, copies, least, dead=1)
        is_alone, two_dead = _try_order(acks, copies, least, dead=BROKERS - 1)
    except (ConfigError, KafkaError) as error:
        raise AssertionError(f"{error}.") from None
    assert not is_alone, (
        "two brokers died, and an order held by only one broker was acknowledged.",
        partial(draw, "Replication", two_dead, "Two brokers are down"),
    )
    assert is_taken, (
        "one broker died, and no more orders were acknowledged.",
        partial(draw, "Replication", one_dead, "One broker is down"),
    )
    return "the topic accepts orders with one broker down, and rejects them with two."


def _try_order(acks: str, copies: int, least: int, dead: int) -> tuple[bool, Simulator]:
    """Whether an order is acknowledged while `dead` other brokers are down, and the run."""
    sim = Simulator(seed=26)
    hosts = sim.cluster(brokers=BROKERS, controllers=1)
    configs = {"min.insync.replicas": str(least)}
    admin = sim.admin()
    admin.create_topics([NewTopic("orders", 1, copies, configs=configs)])
    shop = sim.producer(
        acks=acks, linger_ms=0, delivery_timeout_ms=TIMEOUT_MS, request_timeout_ms=1_000
    )
    (partition,) = admin.describe_topics(["orders"])["orders"].partitions
    followers = [each for each in partition.replicas if each != partition.leader]
    others = {host.node.static.node_id for host in hosts[:BROKERS]} - set(partition.replicas)
    for broker in [*followers, *sorted(others)][:dead]:
        hosts[broker - 1].kill()
    sim.run(10_000)  # their sessions expire
    try:
        shop.send("orders", b"tea").result()
    except KafkaError:
        return False, sim
    sim.run(10)  # an order that does not wait must arrive too
    return acks != "0", sim  # acks=0 has no acknowledgement


def lose_one(sim: Simulator) -> str:
    """06.3: lose a record that was acknowledged with acks=1."""
    from minikafka.viz.kit.price import price_of

    trace = sim.trace
    assert trace is not None, "this run has no trace."
    assert not {"all", "0"} & _acks(trace), "the shop must use acks=1."
    acknowledged, lost, *_ = price_of(trace)
    if lost:
        return f"{lost} of {acknowledged} acknowledged orders were lost."
    assert trace.of("killed", "crashed", "paused", "cut"), (
        "nothing has happened to any broker. Which one must fail?"
    )
    leaders = [event.node for event in trace.of("leads") if event.what["topic"] == "orders"]
    assert len(set(leaders)) > 1, (
        "orders-0 has the same leader, or none. A running follower must take over."
    )
    has_all = f"{leaders[-1]} took over, and has all acknowledged orders."
    assert not trace.of("cut"), f"{has_all} Your cut did not keep that broker from copying them."
    raise AssertionError(
        f"{has_all} What keeps the followers from "
        "copying while the shop can still reach the leader?"
    )


def _acks(trace: Trace) -> set[str]:
    """The acks settings used by a run's producers."""
    bodies = [event.what.body for event in trace.of("sent")]
    asked = {body.acks for body in bodies if type(body).__name__ == "ProduceRequest"}
    return {"all" if acks == -1 else str(acks) for acks in asked}


# --- the stories for the learner's rule (rule_check.py) ---

_cafe = partial(Cafe, view="Replication")


def _leader_dies(rules: Replaced) -> None:
    """Broker 2 is in sync, but gets cut off from the leader. The shop sends an order. Then the
    leader is killed."""
    cafe = _cafe(rules)
    cafe.order()
    cafe.cut(1, 2)
    cafe.order(may_wait=True)
    cafe.hosts[1].kill()
    cafe.await_leader()


def _follower_dies(rules: Replaced) -> None:
    """Broker 3 is killed, and leaves the ISR. The shop sends an order."""
    cafe = _cafe(rules)
    cafe.hosts[3].kill()
    cafe.order()


def _two_are_enough(rules: Replaced) -> None:
    """min.insync.replicas is 2. Broker 3 is killed, so the ISR has exactly two members."""
    cafe = _cafe(rules, {"min.insync.replicas": 2})
    cafe.hosts[3].kill()
    cafe.order()


def _one_is_enough(rules: Replaced) -> None:
    """min.insync.replicas is 1. Both followers are killed, and the shop sends an order."""
    cafe = _cafe(rules)
    cafe.hosts[2].kill()
    cafe.hosts[3].kill()
    cafe.order()


def _leader_is_alone(rules: Replaced) -> None:
    """min.insync.replicas is 2, and both followers are cut off until they leave the ISR. An order
    is written with acks=1, and billing polls. Then the leader is killed."""
    cafe = _cafe(rules, {"min.insync.replicas": 2})
    cafe.order()
    cafe.cut(1, 2, 3)
    cafe.sim.producer(client_id="app", acks=1).send("orders", b"order 1").result()
    billing = cafe.sim.consumer(client_id="billing")
    billing.assign([("orders", 0)])
    billing.seek(("orders", 0), 1)
    if billing.poll(4_000):
        cafe.orders.append((1, f"order 1 was read by billing at {seconds(cafe.sim.now)}"))
    cafe.hosts[1].kill()
    cafe.await_leader()


def _follower_joins(rules: Replaced) -> None:
    """Broker 2 catches up. The controller adds it to the ISR, but the leader does not get the
    response. Broker 2 is cut off again, the shop sends an order, and the leader is killed."""
    cafe = _cafe(rules)
    cafe.cut(1, 2)
    cafe.order()
    cafe.sim.cut("controller-4", "broker-1", both_ways=False)
    cafe.sim.heal("broker-1", "broker-2")
    cafe.sim.run(500)
    cafe.cut(1, 2)
    cafe.order(may_wait=True)
    cafe.sim.heal("controller-4")
    cafe.hosts[1].kill()
    cafe.await_leader()


exercise_1 = RuleJudge(
    "high_watermark",
    (
        _leader_dies,
        _follower_dies,
        _two_are_enough,
        _one_is_enough,
        _leader_is_alone,
        _follower_joins,
    ),
    "Orders were committed, and every committed order survived.",
)
exercise_3 = drawn(lose_one)
