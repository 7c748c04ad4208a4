"""Stories for the whole Kafka. A broker that is silent for 2 s counts as dead."""

from __future__ import annotations

from dataclasses import asdict, replace
from itertools import pairwise
from typing import Any

from minikafka.lab.course.build_kafka.judging import Run, batch, stages, story
from minikafka.lab.course.build_kafka.stories.segments import listed
from minikafka.lab.course.exercises.verdict import MAX_EVENTS
from minikafka.lab.course.helpers.diagrams import show_logs
from minikafka.node import MS
from minikafka.simulator.event_limit import OverBudget, budget, events_left
from minikafka.simulator.hardware import Link
from minikafka.simulator.simulator import Simulator
from minikafka.tiny.tasks import NOBODY
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.broker_heartbeat import BrokerHeartbeatRequest

SURVIVES = "A record that was acknowledged survives its leader."
NEXT_LEADER = "A live member of the ISR leads, in the next leader epoch."
QUIET = "While nothing fails, nothing changes."
REPLACED = "A broker is fenced when it has been silent for the session timeout, and not before."
RETURNS = "A broker that returns takes its roles again."
IN_ORDER = "Each decision builds on the one before."
GOES_ON = "After a `KafkaError`, the loop goes on with its next round."
LEASE = "A broker stops serving one interval before the controller can fence it."
STEADY = "A broker sends a heartbeat after each interval, and soon tries again if one fails."


def renew_budget(run: Run) -> None:
    """Give each 50 ms of a story a whole budget of events.

    These stories are long, and a right loop may wake every millisecond. A loop that lets no time
    pass still uses up its budget.
    """
    if events_left.get() is not None:  # a notebook's own run has no budget
        events_left.set(iter(range(MAX_EVENTS, 0, -1)))
        run.sim.call_later(50, lambda: renew_budget(run))


def start_brokers(run: Run, count: int, timeout_ms: int = 2_000, **configs: int) -> Any:
    run.picture = None
    renew_budget(run)
    return run.start(count, run.kafka.PARTS, broker_session_timeout_ms=timeout_ms, **configs)


def start(run: Run, copies: int = 3, **configs: int) -> tuple[Any, Any]:
    """Each broker leads a partition. Returns the controller's machine, and another."""
    start_brokers(run, 3, **configs)
    run.create(3, copies)
    controller = next(it for it in run.hosts.values() if it.node.metadata.is_leader)
    run.describe = lambda: describe(run)
    return controller, run.hosts[controller.node_id % 3 + 1]


def describe(run: Run) -> str:
    (host,) = (it for it in run.hosts.values() if it.alive and it.node.metadata.is_leader)
    alive = sorted(failover_of(host).alive)
    return f"the controller is {host.name}, and its `self.alive` has {alive}"


def leader_of(host: Any, first: Any) -> int:
    """Who leads the partition that `first` has led at first, as far as `host` knows."""
    return int(host.node.topics["orders"][first.node_id - 1].leader)


def failover_of(host: Any) -> Any:
    return host.node.handlers[BrokerHeartbeatRequest].__self__  # in any export


def show_copies(run: Run, title: str, index: int) -> None:
    logs = {it.name: run.partition(it.node_id, index) for it in run.hosts.values() if it.alive}
    run.picture = lambda: show_logs(title, logs)


def isolate(run: Run, host: Any) -> None:
    for other in run.hosts.values():
        if other is not host:
            run.sim.cut(host.name, other.name)


def expect_state(run: Run, isr: list[int], alive: list[int], leaders: list[int]) -> None:
    """Broker 1 leads a partition on the brokers 3, 2, 1 and 4. One of `leaders` must lead next."""
    if not run.hosts:
        start_brokers(run, 1, min_insync_replicas=2)
    broker = run.hosts[1].node
    failover = failover_of(run.hosts[1])
    old = run.kafka.broker.State("orders", 0, 1, [3, 2, 1, 4], [*isr], 7, 9)
    with run.during(f"Broker 1 leads, the ISR is {isr}, and {alive} are alive."):
        new = failover.without_dead(old, dict.fromkeys(alive, 0))
    case = f"broker 1 leads, the ISR is {isr}, and {alive} are alive."
    assert isinstance(new, type(old)) and old.isr == isr, (
        "return a `State`, and leave `old` as it is"
    )
    assert new.leader in leaders, (
        f"{case} The next leader is {new.leader}, but must be {' or '.join(map(str, leaders))}"
    )
    left = [replica for replica in isr if replica in alive] or isr
    assert new.isr, f"{case} Your next ISR is empty, so nobody knows which disks have every order"
    assert new.isr == left, f"{case} The next ISR is {new.isr}, but must be {left}"
    epoch = 7 if new.leader == 1 else 8
    assert new.leader_epoch == epoch, (
        f"{case} `leader_epoch` goes from 7 to {new.leader_epoch}. It adds 1 if the leader changes"
    )
    assert new.partition_epoch == 9, "leave `partition_epoch` to `decide`"
    wanted = run.kafka.partitions.with_isr(broker, old, left)
    assert new.eligible == wanted.eligible, f"{case} `eligible` is wrong. Use `with_isr` to set it"


@story("Failover.without_dead", promise=NEXT_LEADER)
def loses_only_the_leader(run: Run) -> None:
    """All replicas are in sync, and the leader dies."""
    expect_state(run, isr=[3, 2, 1, 4], alive=[2, 3, 4], leaders=[2, 3, 4])


@story(
    "Failover.without_dead", promise="A live leader keeps its epoch, and the ISR keeps its order."
)
def keeps_the_leader(run: Run) -> None:
    """Nobody dies. Then followers do. Then the ISR has another order than the replicas."""
    expect_state(run, isr=[3, 2, 1], alive=[1, 2, 3, 4], leaders=[1])
    expect_state(run, isr=[3, 2, 1], alive=[1, 3, 4], leaders=[1])
    expect_state(run, isr=[2, 1], alive=[1, 3, 4], leaders=[1])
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
    assert leader in run.hosts and leader != victim.node_id, (
        f"{controller.name} is in sync, but does not lead"
    )
    show_copies(run, f"{victim.name} has died, and broker-{leader} leads", index)
    assert run.records(leader, index), (
        f"the acknowledged record is lost. The new leader of orders-{index}, broker-{leader}, is "
        "alive, but was not in the ISR"
    )


@story("Failover.without_dead", promise=NEXT_LEADER)
def loses_the_leader(run: Run) -> None:
    """The leader dies alone, and then with one follower."""
    expect_state(run, isr=[2, 1, 4], alive=[2, 3, 4], leaders=[2, 4])
    expect_state(run, isr=[2, 1, 4], alive=[3, 4], leaders=[4])


@story("Failover.without_dead", promise="When a broker returns, the state says if it may lead.")
def loses_the_isr(run: Run) -> None:
    """The whole ISR dies, and two other replicas are alive."""
    expect_state(run, isr=[2, 1], alive=[3, 4], leaders=[NOBODY])


def lone_controller(run: Run, store: Any) -> Any:
    """A `Failover` whose tasks have ended, and whose decisions go to `store`. 4 is fenced."""
    broker = start_brokers(run, 1)
    run.close()
    broker.waiting.clear()
    broker.metadata.store = store
    for topic, index, leader, replicas, isr in (
        ("orders", 0, 3, [3, 1, 4], [3, 1]),
        ("orders", 1, 1, [1, 2], [1, 2]),
        ("orders", 2, NOBODY, [4], [4]),
        ("payments", 0, 2, [2, 3], [2, 3]),
        ("__consumer_offsets", 0, 3, [3], [3]),
    ):
        state = run.kafka.broker.State(topic, index, leader, replicas, isr, 7, 9)
        broker.topics.setdefault(topic, {})[index] = state
    failover = failover_of(run.hosts[1])
    failover.alive = {1: 11, 2: 22, 3: 33}
    return failover


def expect_decision(
    run: Run, alive: dict[int, int], returned: int = NOBODY, may_store_all: bool = False
) -> None:
    entries: list[Any] = []

    async def store(*more: Any) -> None:
        entries.extend(more)

    failover = lone_controller(run, store)
    states = [state for topic in failover.broker.topics.values() for state in topic.values()]
    elected = [failover.elect(old, alive) for old in states]
    run.wait(run.begin(failover.decide(alive, returned), 1))
    assert [dict(value) for kind, value in entries if kind == "brokers"] == [alive], (
        f'`alive` has changed to {alive}, so exactly one entry "brokers" must say that'
    )
    assert returned == NOBODY or entries[0][0] == "brokers", 'the entry "brokers" is not the first'
    stored = {(it["topic"], it["index"]): it for kind, it in entries if kind == "partition"}
    for old, new in zip(states, elected, strict=True):
        got = stored.get((old.topic, old.index))
        name = f"{old.topic}-{old.index} (leader {old.leader}, ISR {old.isr})"
        if new == old and returned not in old.replicas:
            assert may_store_all or not got, f"nothing changes for {name}, but its state is stored"
            continue
        why = f"has a role that broker {returned} does not know"
        if new != old:
            why = f"gets the leader {new.leader} and the ISR {new.isr} from `elect`"
        assert got, f"{name} {why}, but its state is not stored"
        for field, value in asdict(replace(new, partition_epoch=10)).items():
            assert got[field] == value, f"{name} is stored with {field}={got[field]}, not {value}"


@story("Failover.decide", promise="Each changed state is stored, with the next `partition_epoch`.")
def stores_changes(run: Run) -> None:
    """Broker 3 dies. It leads two partitions, follows one, and has no replica of two others. Each
    has the leader epoch 7, and the partition epoch 9."""
    expect_decision(run, {1: 11, 2: 22}, may_store_all=True)


@story("Failover.decide", promise="A state that has not changed is not stored.")
def stores_only_changes(run: Run) -> None:
    """Broker 3 dies. It has no replica of two partitions."""
    expect_decision(run, {1: 11, 2: 22})


@story("Failover.decide", promise="A state can change although the live brokers stay the same.")
def has_a_new_topic(run: Run) -> None:
    """Broker 3 is already fenced, but it leads a partition of a new topic."""
    kinds: list[str] = []

    async def store(*entries: Any) -> None:
        kinds.extend(kind for kind, _ in entries)

    failover = lone_controller(run, store)
    del failover.alive[3]
    run.wait(run.begin(failover.decide(dict(failover.alive)), 1))
    assert "partition" in kinds, "`elect` gives that partition a new leader, but no state is stored"


@story("Failover.decide", promise="All of a decision takes effect, or its caller gets an error.")
def cannot_store(run: Run) -> None:
    """Broker 3 dies, which changes three partitions. `store` raises a `KafkaError`."""
    sizes = []

    async def store(*entries: Any) -> None:
        sizes.append(len(entries))
        raise KafkaError(ErrorCode.REQUEST_TIMED_OUT)

    failover = lone_controller(run, store)
    job = run.wait(run.begin(failover.decide({1: 11, 2: 22}), 1))
    assert sizes[0] == 4, f"the decision has 4 entries, but the first `store` gets {sizes[0]}"
    assert 3 in failover.alive, "nothing is stored, but `self.alive` has changed"
    assert job.outcome != "success", "nothing is stored, but the caller of `decide` gets no error"


@story("Failover.decide", promise=RETURNS)
def repeats_states(run: Run) -> None:
    """Broker 4 was fenced, and returns. `elect` changes no state. Each partition epoch is 9."""
    expect_decision(run, {1: 11, 2: 22, 3: 33, 4: 44}, returned=4)


@story("Failover.decide", promise="The next state of a partition comes from `elect`.")
def asks_elect(run: Run) -> None:
    """Broker 2 has restarted, so its incarnation changes from 22 to 23."""
    expect_decision(run, {1: 11, 2: 23, 3: 33}, returned=2)


@story("Failover.decide", "Failover.watch", "Failover.send_heartbeats", promise=QUIET)
def is_quiet(run: Run) -> None:
    """Three brokers start, and nothing fails for 5 s."""
    controller, other = start(run)
    log = controller.node.metadata.log
    first, appends, timers = log.end_offset, len(run.trace.of("append")), run.sim._fired
    run.sim.run(100)
    assert run.sim._fired - timers < 130 * len(run.hosts), (
        "your loop wakes up more than once in a millisecond. `sleep` counts milliseconds"
    )
    run.sim.run_until(lambda: not other.node.may_serve(), 3_000)
    assert other.node.may_serve(), f"{other.name} is healthy, but stops serving"
    count = run.count("BrokerHeartbeat", 2_000, other.name)
    entries = [*log.entries(first, log.end_offset)]
    for alive in (dict(value) for kind, value in entries if kind == "brokers"):
        fenced = [host.name for host in run.hosts.values() if host.node_id not in alive]
        assert not fenced, f"all are healthy, but a decision fences {listed(fenced)}"
    assert 3 <= count <= 5, f"{other.name} sends {count} heartbeats in 2 s, not one every 500 ms"
    assert len(run.trace.of("append")) == appends, (
        "nothing fails, but the metadata log gets new entries: "
        + (listed(sorted({f'"{kind}"' for kind, _ in entries})) if entries else "an empty batch")
    )


@story("Failover.decide", "Failover.watch", promise=f"{REPLACED} {RETURNS}")
def dies(run: Run) -> None:
    """The session timeout is 2 s. A leader acknowledges a record, is killed, and later returns."""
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
    assert appends[-1]["base_offset"] == before, (
        f"fencing {victim.name} takes several `store` calls"
    )
    run.sim.run(100)
    outcome = run.wait(run.produce(batch(), index, leader_of(controller, victim)), 200).outcome
    assert outcome == "success", f"a write to the next leader gets {outcome}"
    victim.restart()
    run.sim.run(2_000)
    assert len(run.records(victim.node_id, index)) == 2, f"{victim.name} returns, but takes no role"
    expect_steps(run, controller)
    show_copies(run, f"{victim.name} was replaced, and has returned", index)


def expect_fenced(run: Run, witness: Any, victim: Any, within_ms: float = 2_600) -> None:
    failover = failover_of(witness)
    is_fenced = run.sim.run_until(lambda: victim.node_id not in failover.alive, within_ms)
    silent_ms = (run.sim.now - _last_heartbeat(run, victim)) // MS
    assert is_fenced, f"{victim.name} is not fenced after {silent_ms} ms of silence"


@story("Failover.watch", promise=REPLACED)
def die_in_turn(run: Run) -> None:
    """The session timeout is 1.2 s. Two of five brokers die, 400 ms apart. They lead nothing."""
    controller = run.hosts[start_brokers(run, 5, 1_200).metadata.state.leader]
    first, second, witness, _ = (host for host in run.hosts.values() if host is not controller)
    first.kill()
    run.sim.run(400)
    second.kill()
    expect_fenced(run, witness, second, 1_750)


@story("Failover.watch", promise=GOES_ON)
def meets_errors(run: Run) -> None:
    """A broker is killed. The controller's next decision times out, but it stays the controller."""
    controller, victim = start(run)
    metadata = controller.node.metadata

    async def fail_once(*entries: Any) -> None:
        del metadata.store
        raise KafkaError(ErrorCode.REQUEST_TIMED_OUT)

    metadata.store = fail_once
    victim.kill()
    expect_fenced(run, controller, victim, 5_200)  # an error may start the timeout again


@story("Failover.watch", promise=f"{IN_ORDER} {GOES_ON}")
def cannot_settle(run: Run) -> None:
    """A broker is killed. An earlier decision takes 5 s, so `wait_until_settled` raises."""
    controller, victim = start(run)
    metadata = controller.node.metadata
    metadata.advance = lambda: None  # nothing is committed
    run.wait(run.begin(metadata.store(("note", "tea")), controller.node_id), 1)
    end = metadata.log.end_offset
    victim.kill()
    run.sim.run(5_000)
    assert metadata.log.end_offset == end, "the controller decides before the earlier decision ends"
    del metadata.advance
    expect_fenced(run, controller, victim, 3_500)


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
    outcome = run.wait(run.produce(batch(), other.node_id - 1, other.node_id), 200).outcome
    assert outcome == "success", f"{other.name} has not taken its roles: a write gets {outcome}"
    expect_steps(run, controller)


@story("Failover.decide", promise=RETURNS)
def has_the_only_copy(run: Run) -> None:
    """A broker with the only copy of a partition is killed. It returns after it was fenced."""
    _, victim = start(run, copies=1)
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
            f"{host.name} is fenced before the new controller has waited 2 s for it"
        )
    expect_fenced(run, others[0], controller, 1_500)


@story("Failover.watch", promise=REPLACED)
def is_elected_again(run: Run) -> None:
    """The controller is cut off during a decision, and returns as a follower. 3 s later, its
    successor is killed, and it becomes the controller again."""
    first, second = start(run)
    third = run.hosts[second.node_id % 3 + 1].node
    third.metadata.campaign = lambda: third.sleep(1)  # it never stands for election
    isolate(run, first)
    run.begin(first.node.metadata.store(("note", "tea")), first.node_id)  # it is never committed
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
    run.broken_promise = f"{REPLACED} The loop never ends."
    expect_fenced(run, first, second)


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
    assert victim.node_id not in dict(decisions[-1]), (
        f"{victim.name} was fenced, but your next decision calls it alive. Read `self.alive` only "
        "after `wait_until_settled`"
    )


@story("Failover.watch", promise=REPLACED)
def is_heard_in_time(run: Run) -> None:
    """A broker has been silent for too long, but the controller must first finish an earlier
    decision. Meanwhile, a heartbeat of that broker arrives."""
    controller, other = start(run)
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


@story("Failover.send_heartbeats", promise=STEADY)
def is_refused(run: Run) -> None:
    """The controller is killed, so each heartbeat fails at once."""
    controller, other = start(run)
    controller.kill()
    count = run.count("BrokerHeartbeat", 1_500, other.name)
    assert 5 <= count <= 150, f"{other.name} tries {count} times in 1.5 s, not about every 100 ms"


@story("Failover.send_heartbeats", promise=LEASE)
def is_cut_off(run: Run) -> None:
    """The session timeout is 2 s. Responses to a broker take 200 ms. Then it is cut off for 3 s,
    and returns."""
    controller, other = start(run)
    run.produce(batch())
    run.sim.network.set_link(controller.name, other.name, Link(latency_us=200_000))
    run.sim.run(2_000)
    until = other.node.serves_until
    run.sim.run_until(lambda: other.node.serves_until != until, 1_000)
    isolate(run, other)
    sent_at = _last_heartbeat(run, other)
    run.sim.run_until(lambda: not other.node.may_serve(), 3_000)
    lease_ms = round((other.node.serves_until - sent_at) / MS)
    margin = f"{abs(2_000 - lease_ms)} ms {'before' if lease_ms <= 2_000 else 'after'}"
    assert 1_490 <= lease_ms <= 1_510, (
        f"the lease of {other.name} ends {margin} the controller could fence "
        "it. The gap must be one interval, which is 500 ms"
    )
    run.sim.run(1_500)
    run.sim.heal()
    assert run.sim.run_until(other.node.may_serve, 5_000), f"{other.name} does not serve again"
    show_copies(run, f"{other.name} was cut off, and has a lease again", 0)


@story("Failover.send_heartbeats", promise=STEADY)
def is_patient(run: Run) -> None:
    """A single broker starts. The session timeout is 60 s."""
    start_brokers(run, 1, 60_000)
    took_ms = run.sim.now // MS  # this includes the controller's election
    assert took_ms < 1_000, (
        f"broker-1 has no lease for its first {took_ms} ms, so it serves no client in that time"
    )
    count = run.count("BrokerHeartbeat", 5_000, "broker-1")
    assert count >= 2, f"it sends {count} heartbeats in 5 s, but the interval is at most 2 s"


stages(
    "Failover.without_dead",
    ("replace a dead leader", loses_only_the_leader),
    ("keep a live leader, and remove dead followers", keeps_the_leader),
    ("lose no committed order", has_a_follower_that_lags, loses_the_leader),
    ("survive the death of the whole ISR", loses_the_isr),
)
stages(
    "Failover.decide",
    ("store the decision", stores_changes),
    ("store exactly what has changed", stores_only_changes, is_quiet, has_a_new_topic),
    ("store all or nothing", cannot_store),
    ("let a broker return", repeats_states, asks_elect, dies, restarts, has_the_only_copy),
)
stages(
    "Failover.watch",
    ("fence silent brokers", is_quiet, dies, die_in_turn),
    ("go on after an error", meets_errors),
    ("be patient as a new controller", loses_the_controller, is_elected_again),
    ("wait for earlier decisions", cannot_settle, is_overtaken, is_heard_in_time, is_busy),
)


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
