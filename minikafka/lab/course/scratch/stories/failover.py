"""Stories for the whole Kafka. A broker that is silent for 2 s counts as dead."""

from __future__ import annotations

from dataclasses import replace
from itertools import pairwise
from typing import Any

from minikafka.lab.course.exercises.verdict import MAX_EVENTS
from minikafka.lab.course.scratch.judging import Run, batch, story
from minikafka.node import MS
from minikafka.simulator.budget import OverBudget, budget
from minikafka.simulator.hardware import Link
from minikafka.simulator.simulator import Simulator
from minikafka.tiny.tasks import NOBODY
from minikafka.wire.messages.broker_heartbeat import BrokerHeartbeatRequest

SURVIVES = "A record that was acknowledged survives its leader."
QUIET = "While nothing fails, nothing changes."
REPLACED = "A broker is fenced when it has been silent for the session timeout, and not before."
RETURNS = "A broker that returns takes its roles again."
IN_ORDER = "Each decision builds on the one before."
LEASE = "A broker stops serving before the controller can replace it."
STEADY = "A broker sends a heartbeat after each interval, and soon tries again if one fails."


def start(run: Run, copies: int = 3, **configs: int) -> tuple[Any, Any]:
    """Each broker leads a partition. Returns the controller's machine, and another."""
    run.start(3, run.kafka.PARTS, broker_session_timeout_ms=2_000, **configs)
    run.create(3, copies)
    controller = next(it for it in run.hosts.values() if it.node.metadata.is_leader)
    return controller, run.hosts[controller.node_id % 3 + 1]


def leader_of(host: Any, first: Any) -> int:
    """Who leads the partition that `first` has led at first, as far as `host` knows."""
    return int(host.node.topics["orders"][first.node_id - 1].leader)


def failover_of(host: Any) -> Any:
    return host.node.handlers[BrokerHeartbeatRequest].__self__  # in older exports too


def isolate(run: Run, host: Any) -> None:
    for other in run.hosts.values():
        if other is not host:
            run.sim.cut(host.name, other.name)


def expect_state(run: Run, isr: list[int], alive: list[int], leaders: list[int]) -> None:
    """Broker 1 leads a partition on the brokers 3, 2, 1 and 4. One of `leaders` must lead next."""
    if not run.hosts:
        run.start(1, run.kafka.PARTS, min_insync_replicas=2)
    broker = run.hosts[1].node
    run.picture = None
    failover = failover_of(run.hosts[1])
    old = run.kafka.broker.State("orders", 0, 1, [3, 2, 1, 4], [*isr], 7, 9)
    new = failover.without_dead(old, dict.fromkeys(alive, 0))
    case = f"broker 1 leads, the ISR is {isr}, and {alive} are alive."
    assert isinstance(new, type(old)) and old.isr == isr, (
        "return a `State`, and leave `old` as it is"
    )
    assert new.leader in leaders, (
        f"{case} The next leader is {new.leader}, not {' or '.join(map(str, leaders))}"
    )
    left = [replica for replica in isr if replica in alive] or isr
    assert new.isr == left, f"{case} The next ISR is {new.isr}, not {left}"
    epoch = 7 if new.leader == 1 else 8
    assert new.leader_epoch == epoch, (
        f"{case} `leader_epoch` goes from 7 to {new.leader_epoch}. It adds 1 if the leader changes"
    )
    assert new.partition_epoch == 9, "leave `partition_epoch` to `decide`"
    wanted = run.kafka.partitions.with_isr(broker, old, left)
    assert new.eligible == wanted.eligible, f"{case} `eligible` is not what `with_isr` makes it"


@story(
    "Failover.without_dead", promise="A live leader keeps its epoch, and the ISR keeps its order."
)
def keeps_the_leader(run: Run) -> None:
    """Nobody dies. Then a follower does. Then the ISR has another order than the replicas."""
    expect_state(run, isr=[3, 2, 1], alive=[1, 2, 3, 4], leaders=[1])
    expect_state(run, isr=[3, 2, 1], alive=[1, 3, 4], leaders=[1])
    expect_state(run, isr=[1, 3, 2], alive=[1, 2, 3, 4], leaders=[1])


@story("Failover.without_dead", promise=SURVIVES)
def has_a_follower_that_lags(run: Run) -> None:
    """A follower cannot reach its leader, which acknowledges a record without it, and dies."""
    controller, victim = start(run, replica_lag_time_max_ms=1_000)
    index = victim.node_id - 1
    run.sim.cut(victim.name, run.hosts[victim.node_id % 3 + 1].name)
    run.wait(run.produce(batch(), index, victim.node_id))
    victim.kill()
    run.sim.run(3_000)
    leader = leader_of(controller, victim)
    assert leader not in (NOBODY, victim.node_id), (
        f"{controller.name} is in sync, but does not lead"
    )
    assert run.records(leader, index), (
        f"the acknowledged record is lost. The new leader of orders-{index}, broker-{leader}, is "
        "alive, but was not in the ISR"
    )


@story("Failover.without_dead", promise=f"{SURVIVES} So only a live member of the ISR may lead.")
def loses_the_isr(run: Run) -> None:
    """The leader dies alone, with one follower, and with the whole ISR."""
    expect_state(run, isr=[2, 1, 4], alive=[2, 3, 4], leaders=[2, 4])
    expect_state(run, isr=[2, 1, 4], alive=[3, 4], leaders=[4])
    expect_state(run, isr=[2, 1], alive=[3, 4], leaders=[NOBODY])


@story("Failover.decide", "Failover.watch", "Failover.send_heartbeats", promise=QUIET)
def is_quiet(run: Run) -> None:
    """Three brokers start, and nothing fails for 5 s."""
    _, other = start(run)
    run.picture = None
    appends = len(run.trace.of("append"))
    run.sim.run_until(lambda: not other.node.may_serve(), 3_000)
    assert other.node.may_serve(), f"{other.name} is healthy, but stops serving"
    count = run.count("BrokerHeartbeat", 2_000, other.name)
    assert 3 <= count <= 5, f"{other.name} sends {count} heartbeats in 2 s, not one every 500 ms"
    assert len(run.trace.of("append")) == appends, (
        "nothing fails, but the controller stores decisions"
    )


@story("Failover.decide", "Failover.watch", promise=f"{REPLACED} {RETURNS}")
def dies(run: Run) -> None:
    """A leader acknowledges a record, and is killed. Later it returns."""
    controller, victim = start(run)
    index, log = victim.node_id - 1, controller.node.metadata.log
    run.wait(run.produce(batch(), index, victim.node_id))
    run.sim.run(1_000)
    victim.kill()
    before, heard_at = log.end_offset, _last_heartbeat(run, victim)
    run.sim.run_until(lambda: leader_of(controller, victim) != victim.node_id, 3_000)
    silent_ms = (run.sim.now - heard_at) // MS
    assert silent_ms < 2_600, f"{victim.name} still leads after {silent_ms} ms of silence"
    assert silent_ms >= 2_000, f"{victim.name} is replaced after only {silent_ms} ms of silence"
    appends = [it.what for it in run.trace.of("append") if it.node == controller.name]
    assert appends[-1]["base_offset"] == before, "one decision must be one batch: call `store` once"
    run.sim.run(100)
    outcome = run.wait(run.produce(batch(), index, leader_of(controller, victim)), 200).outcome
    assert outcome == "success", f"a write to the next leader gets {outcome}"
    victim.restart()
    run.sim.run(2_000)
    assert len(run.records(victim.node_id, index)) == 2, f"{victim.name} returns, but takes no role"
    expect_steps(run, controller)


def _last_heartbeat(run: Run, host: Any) -> int:
    sent = (it for it in run.trace.of("sent") if it.node == host.name)
    return max(it.time for it in sent if type(it.what.body).__name__ == "BrokerHeartbeatRequest")


def expect_steps(run: Run, controller: Any) -> None:
    """Each stored state of a partition builds on the one before."""
    log = controller.node.metadata.log
    states = [value for kind, value in log.entries(0, log.end_offset) if kind == "partition"]
    for index in range(3):
        epochs = [each["partition_epoch"] for each in states if each["index"] == index]
        for before, after in pairwise(epochs):
            if after != before + 1:
                run.picture = None
                run.broken_promise = IN_ORDER
                raise AssertionError(
                    f"a state of orders-{index} has the partition epoch {after}, and the one "
                    f"before it has {before}. Each must add 1 to the latest"
                )


@story("Failover.decide", promise=RETURNS)
def restarts(run: Run) -> None:
    """A leader restarts so quickly that the controller does not fence it."""
    controller, other = start(run)
    other.kill()
    other.restart()
    run.sim.run(1_500)
    assert other.node.is_ready, (
        f"no decision says that {other.name} has restarted. It keeps its id, but its value in "
        "`alive` is new"
    )
    outcome = run.wait(run.produce(batch(), other.node_id - 1, other.node_id), 200).outcome
    assert outcome == "success", f"{other.name} has not taken its roles: a write gets {outcome}"
    expect_steps(run, controller)


@story("Failover.decide", promise=RETURNS)
def has_the_only_copy(run: Run) -> None:
    """A broker with the only copy of a partition is killed. It returns after it was fenced."""
    _, victim = start(run, copies=1)
    run.picture = None  # it would not show this broker's partition
    victim.kill()
    run.sim.run(3_000)
    victim.restart()
    run.sim.run(2_000)
    outcome = run.wait(run.produce(batch(), victim.node_id - 1, victim.node_id), 200).outcome
    assert outcome == "success", f"{victim.name} returns, but takes no role. A write gets {outcome}"


@story("Failover.watch", promise=REPLACED)
def loses_the_controller(run: Run) -> None:
    """After 3 s, the controller is cut off. The other two elect a new one."""
    controller, _ = start(run)
    run.sim.run(3_000)
    isolate(run, controller)
    others = [it for it in run.hosts.values() if it is not controller]
    run.sim.run_until(lambda: any(it.node.metadata.is_leader for it in others), 6_000)
    run.sim.run(1_500)
    for host in run.hosts.values():
        assert others[0].node.topics["orders"][host.node_id - 1].leader_epoch == 0, (
            f"the new controller fences {host.name} before it has waited 2 s for it"
        )
    run.sim.run(1_500)
    assert leader_of(others[0], controller) != controller.node_id, "nobody fences the old one"


@story("Failover.watch", promise=REPLACED)
def is_elected_again(run: Run) -> None:
    """The controller is cut off, and returns as a follower. 3 s later, its successor is killed, and
    it becomes the controller again."""
    first, second = start(run)
    third = run.hosts[second.node_id % 3 + 1].node
    third.metadata.campaign = lambda: third.sleep(1)  # it never stands for election
    isolate(run, first)
    run.sim.run_until(lambda: second.node.metadata.is_leader, 6_000)
    run.sim.heal()
    run.sim.run_until(lambda: first.node.metadata.state.leader == second.node_id, 6_000)
    run.sim.run(3_000)
    second.kill()
    run.sim.run_until(lambda: first.node.metadata.is_leader, 6_000)
    run.sim.run(1_500)
    assert second.node_id in failover_of(first).alive, (
        f"{first.name} fences {second.name} before it has waited 2 s for it. Its `heard_at` must "
        "begin anew each time that it becomes the controller"
    )


@story("Failover.watch", promise=IN_ORDER)
def is_busy(run: Run) -> None:
    """A broker is killed. The controller's messages take 150 ms, and it stores other states."""
    controller, victim = start(run)
    victim.kill()
    for host in run.hosts.values():
        run.sim.network.set_link(controller.name, host.name, Link(latency_us=150_000))
    run.sim.run(1_300)

    async def keep_proposing(broker: Any = controller.node) -> None:
        for _ in range(8):
            await run.kafka.partitions.wait_until_settled(broker)
            old = broker.topics["orders"][0]
            await broker.decide([replace(old, partition_epoch=old.partition_epoch + 1)])

    run.wait(run.begin(keep_proposing(), controller.node_id))
    expect_steps(run, controller)


@story("Failover.watch", promise=IN_ORDER)
def is_overtaken(run: Run) -> None:
    """Another task fences a dead broker. That decision needs 300 ms to take effect."""
    controller, victim = start(run)
    victim.kill()
    run.sim.run(100)
    for host in run.hosts.values():
        run.sim.network.set_link(controller.name, host.name, Link(latency_us=300_000))
    failover = failover_of(controller)
    alive = {it: start for it, start in failover.alive.items() if it != victim.node_id}
    run.begin(failover.decide(alive), controller.node_id)
    run.sim.run(1_000)
    log = controller.node.metadata.log
    decisions = [value for kind, value in log.entries(0, log.end_offset) if kind == "brokers"]
    run.picture = None
    assert victim.node_id not in dict(decisions[-1]), (
        f"{victim.name} was fenced, but your next decision calls it alive. Read `self.alive` only "
        "after `wait_until_settled`"
    )


@story("Failover.watch", promise=REPLACED)
def is_heard_in_time(run: Run) -> None:
    """A broker has been silent for too long, but the controller must first finish an earlier
    decision. Meanwhile, a heartbeat of that broker arrives."""
    controller, other = start(run)
    run.picture = None
    failover, metadata = failover_of(controller), controller.node.metadata
    run.sim.run_until(lambda: failover.heard_at.get(other.node_id) == run.sim.now, 1_000)
    metadata.advance = lambda: None  # nothing is committed
    run.begin(metadata.store(("note", "tea")), controller.node_id)
    run.sim.run(1)
    failover.heard_at[other.node_id] = run.sim.now - 3_000 * MS
    run.sim.run(800)
    del metadata.advance
    run.sim.run(600)
    assert controller.node.topics["orders"][other.node_id - 1].leader_epoch == 0, (
        f"{other.name} is fenced just after its heartbeat. Read `heard_at` only after "
        "`wait_until_settled`"
    )


@story("Failover.send_heartbeats", promise=LEASE)
def is_cut_off(run: Run) -> None:
    """Responses to a broker take 200 ms. Then it is cut off for 3 s, and returns."""
    controller, other = start(run)
    run.sim.network.set_link(controller.name, other.name, Link(latency_us=200_000))
    run.sim.run(2_000)
    until = other.node.serves_until
    run.sim.run_until(lambda: other.node.serves_until != until, 1_000)
    isolate(run, other)
    sent_at = _last_heartbeat(run, other)
    run.sim.run_until(lambda: not other.node.may_serve(), 3_000)
    served_ms = round((run.sim.now - sent_at) / MS)
    assert other.node.serves_until - sent_at in range(1_490 * MS, 1_510 * MS), (
        f"it may serve for 1500 ms after it has *sent* its last answered heartbeat, not {served_ms}"
    )
    run.sim.run(1_500)
    run.sim.heal()
    assert run.sim.run_until(other.node.may_serve, 5_000), "it never serves again"


@story("Failover.send_heartbeats", promise=STEADY)
def is_refused(run: Run) -> None:
    """The controller is killed, so each heartbeat fails at once."""
    controller, other = start(run)
    run.picture = None
    controller.kill()
    count = run.count("BrokerHeartbeat", 1_500, other.name)
    assert 5 <= count <= 30, f"{other.name} tries {count} times in 1.5 s, not about every 100 ms"


@story("Failover.send_heartbeats", promise=STEADY)
def is_patient(run: Run) -> None:
    """The session timeout is 60 s."""
    run.start(1, run.kafka.PARTS, broker_session_timeout_ms=60_000)
    run.picture = None
    count = run.count("BrokerHeartbeat", 5_000, "broker-1")
    assert count >= 2, f"it sends {count} heartbeats in 5 s, but the interval is at most 2 s"


def shop(sim: Simulator, kafka: Any) -> None:
    """For the search: a shop writes for 6 s, and a group of two must read each order, in order."""
    try:
        with budget(20 * MAX_EVENTS):
            _sell_and_read(sim, kafka)
    except OverBudget:
        raise AssertionError("the run does not end. A function may have an endless loop") from None


def _sell_and_read(sim: Simulator, kafka: Any) -> None:
    timing = {"broker_session_timeout_ms": 1_500, "replica_lag_time_max_ms": 2_000}
    topics = {"num_partitions": 2, "default_replication_factor": 3, "min_insync_replicas": 2}
    kafka.cluster(sim, **timing, **topics, log_segment_bytes=2_000)
    at, logs = (sim, sim.address(), "orders"), [dict[int, int](), dict[int, int]()]
    producer = kafka.Producer(*at, "shop", 2_000)
    member = {"group_id": "g", "session_timeout_ms": 6_000, "heartbeat_interval_ms": 500}
    members = [
        kafka.Consumer(*at, it, 2_000, auto_offset_reset="earliest", **member) for it in "ab"
    ]

    def read() -> None:
        for consumer in members:
            for index, records in (polled := consumer.poll(50)).items():
                for it in records:
                    number = logs[index].setdefault(it.offset, int(it.value))
                    assert number == int(it.value), "a record has changed after it was read"
            if polled:
                consumer.commit()

    count, end = 0, sim.now + 6_000 * MS
    while sim.now < end:
        producer.send(b"%d" % count, b"%d" % (count % 5))
        count += 1
        read()
    producer.flush()
    while sum(map(len, logs)) < count and sim.now < end + 90_000 * MS:
        read()
    numbers = [[*log.values()] for log in logs]
    assert sorted(numbers[0] + numbers[1]) == [*range(count)], "an order is missing or repeated"
    assert numbers == [*map(sorted, numbers)], "the orders are out of order"
