"""Plays a schedule of faults against a simulated cluster under load, and looks for harm.

      make chaos ARGS="--swarm --seeds 0:4000"        on all cores; prints the seeds that fail
      make chaos ARGS="--swarm --seeds 17 --shrink"   what is needed to make seed 17 fail

      the schedule         faults (faults.py) and operators (operations.py) act (schedules.py),
        │                  while clients write and read (workload.py)
        ▼
      all but one heal     the healthy nodes must take over, and accept writes
        ▼
      everything heals     every ISR must fill, every partition must accept a write, and the
        │                  group must catch up
        ▼
      the verdict          history.py compares what the clients saw with every replica

promises.py has the checks that apply after every turn, on top of the invariants of `search`.

Each stage may take 120 s of virtual time. With `security`, a guest without permission must be
unable to write to a topic or to delete it, and is never locked out. With clerks, each request must
have its two entries exactly once, and committed offsets do not expire.

The search has these limits:

- An operator can give up a partition's records: by allowing unclean elections, or by leaving it
  with one complete replica, which then loses data. It may need an unclean election, and its
  replicas must agree in the end. The same applies to `scratch`.
- Unless `trusts.killed.logs` is true, the last leader may lose a partition's end (unclean.py).
- Retention by size must keep a minimum of the newest records of `orders`. Other retention may
  delete any prefix.
- Commits are not checked once they may have expired, or if records of `__consumer_offsets` were
  given up. Transactions are not checked if records of one of their topics were given up.
- An operator's step may fail, and its answer is not checked. Latency is not checked either.
- A producer's requests are duplicated only after it has written to each partition. As in Kafka, a
  copy could otherwise overtake its first batch.
- With `transaction.version` 1, no requests are duplicated or replayed. As in Kafka, a copy could
  end the next transaction.
- One broker is never replaced, because a client needs one of its `bootstrap.servers`.
- A node that still runs and leads may block its partitions while it is cut off from others, as in
  Kafka.
- A voter loses its disk only at `kraft.version` 1, and only if two other voters have theirs.
- It rarely or never reaches these: an event while a coordinator loads its log or a voter installs a
  snapshot; a late first batch or verification; several changes in one metadata update; the
  truncation of compacted records; a timer that outlives its coordinator; and a lost EndQuorumEpoch.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from functools import partial
from typing import Any

from minikafka.engine.group.coordinator import TOPIC as GROUP_TOPIC
from minikafka.engine.producer.producer import DeliveryFuture
from minikafka.lab.experiments.search.invariants import Violation, read_batches
from minikafka.record.records import decode
from minikafka.ruleset import RuleError, Rules
from minikafka.simulator.machine import SimulatedBroker
from minikafka.simulator.simulator import Simulator
from minikafka.wire.errors import KafkaError
from tests.chaos.faults import CHECK_MS, MIN_ISR, Machines
from tests.chaos.operations import Operator
from tests.chaos.schedules import (
    CLERK_STEPS,
    CONSUMER_STEPS,
    FAULT_PERIOD_MS,
    LEDGER,
    MACHINE_STEPS,
    MISHAP_STEPS,
    OPERATOR_STEPS,
    REPLAY_STEPS,
    REQUESTS,
    SCRATCH,
    STEPS,
    Fault,
    Setup,
    invent,
)
from tests.chaos.secured import SecuredSimulator
from tests.chaos.transactional_workload import Clerks
from tests.chaos.unclean import UncleanStops
from tests.chaos.workload import GROUP, WRITES_PER_MS, Workload

LAST_MS = 11_000
"""How long a schedule runs after its last fault starts. By then a dead broker is fenced."""
RECOVERY_MS = 120_000
"""How long the cluster may take for each stage of its recovery."""
LONGEST_MS = 900_000
"""A schedule that has not finished by then is stuck."""
SETTINGS = (
    "seed", "brokers", "controllers", "kraft.version", "topics", "protocols", "subscription",
    "static", "careless", "burst", "tail.ms", "idle.ms", "clerks", "transaction.version",
    "security", "trusts.killed.logs",
)  # fmt: skip
SECTIONS = (
    "cluster", "producer", "reader", "classic", "consumer", "clerk",
    "orders", "prices", SCRATCH, LEDGER,
)  # fmt: skip
"""The prefixes of Kafka configs. `classic` and `consumer` are the two group protocols."""


class Chaos(Workload):
    """Runs one schedule in a simulated cluster."""

    def __init__(
        self,
        seed: int,
        faults: Sequence[Fault] | None = None,
        controllers: int = 0,
        setup: Setup | None = None,
        rules: Rules = None,
    ) -> None:
        """`controllers` adds dedicated controller nodes. Only explicit `faults` affect them.
        `rules` replaces functions of `minikafka.rules`. The checks do not use them.

        Raises ValueError for an unknown setting or node.
        """
        count, invented = invent(seed)
        self.faults = invented if faults is None else list(faults)
        kind = SecuredSimulator if (setup or {}).get("security") == "true" else Simulator
        super().__init__(kind(seed, trace=False, rules=rules), setup or {})
        self.sim._warns_of_nesting = False  # the operator's steps may overlap
        self.sim._trusts_killed_logs = self.setup.get("trusts.killed.logs") == "true"
        usual: dict[str, Any] = {
            "min_insync_replicas": MIN_ISR,
            "offsets_topic_num_partitions": 2,
            "group_initial_rebalance_delay_ms": 0,
            "metadata_log_max_record_bytes_between_snapshots": self.random.choice(
                (500, 5_000, 1 << 20)
            ),
            "replica_lag_time_max_ms": self.random.choice((1_000, 5_000, 30_000)),
        }
        hosts = self.sim.cluster(
            brokers=int(self.setup.get("brokers", count)),
            controllers=int(self.setup.get("controllers", controllers)),
            **usual | self.keywords("cluster"),
        )
        self.invariants = UncleanStops(hosts)
        self.machines = Machines(self.sim, hosts, self.invariants)
        self.hosts = self.machines.hosts
        self.operator = Operator(self, self.machines)
        self.clerks = Clerks(self, self.machines)
        self._probes: dict[tuple[str, int], DeliveryFuture | None] = {}
        self._check_names()

    def _check_names(self) -> None:
        for name in self.setup:
            if name not in SETTINGS and name.partition(".")[0] not in SECTIONS:
                known = ", ".join([*SETTINGS, *(f"{each}.CONFIG" for each in SECTIONS)])
                raise ValueError(f"unknown setting {name}; the settings are {known}")
        for fault in self.faults:
            names = fault.target, fault.other
            for kind, name in zip(STEPS[fault.what].split(), names, strict=False):
                is_node = kind in ("node", "end") and name.startswith(("broker", "controller"))
                if is_node and name not in self.hosts:
                    raise ValueError(f"{str(fault).strip()}: the nodes are {', '.join(self.hosts)}")

    def outcome(self) -> str | None:
        """Run the schedule. Returns the violated invariant or the unexpected exception, if any.

        Raises RuleError, which is a mistake in a replaced rule and says nothing about the cluster.
        """
        try:
            self.play()
        except RuleError:
            raise
        except Violation as violation:
            return str(violation)
        except Exception as error:
            return f"{type(error).__name__}: {error}"
        return None

    def play(self) -> None:
        """Raises Violation."""
        sim, setup = self.sim, self.setup
        sim.call_later(LONGEST_MS, self.give_up)
        self.admin = sim.admin()
        self.admin.create_topics([self.operator.new_topic(name) for name in self.topics])
        if "kraft.version" in setup:
            self.admin.update_features({"kraft.version": int(setup["kraft.version"])})
        if setup.get(f"{SCRATCH}.unclean.leader.election.enable") == "true":
            self.invariants.lossy_topics.add(SCRATCH)
        if "transaction.version" in setup and (level := int(setup["transaction.version"])) < 2:
            self.admin.update_features({"transaction.version": level}, downgrade=True)
        if "clerks" in setup:
            self.admin.create_topics([self.operator.new_topic(each) for each in (REQUESTS, LEDGER)])
            self.clerks.start()
        if isinstance(sim, SecuredSimulator):
            sim.invite_guest(self.topics[0])
        self.producers = [self.producer() for _ in range(2)]
        for protocol in setup.get("protocols", "classic,classic").split(","):
            self.read(self.reader(protocol=protocol))
        rate = WRITES_PER_MS / (5 if "clerks" in setup else 1)  # the clerks are the main load
        ends = [
            sim.arrivals(rate, partial(self.write, producer, number))
            for number, producer in enumerate(self.producers)
        ]
        if setup.get("careless") == "true":
            careless = sim.producer(acks=1, enable_idempotence=False, **self.keywords("producer"))
            ends += [sim.arrivals(rate, partial(self.write_carelessly, careless))]
            ends += [partial(careless.close, 0)]
        for fault in self.faults:
            sim.call_later(fault.at_ms, partial(self.begin, fault))
        ends_ms = max((each.at_ms + each.for_ms for each in self.faults), default=0)
        begins_ms = max((each.at_ms for each in self.faults), default=0)
        last_ms = begins_ms + int(setup.get("tail.ms", LAST_MS))
        sim.run(max(min(ends_ms + 2_000, last_ms, FAULT_PERIOD_MS), begins_ms))
        for end in ends:
            end()
        self.clerks.heal()
        self.heal_and_wait()
        if "clerks" in setup:
            self.check_transactions()
        sim.run(int(setup.get("idle.ms", 0)))
        self.is_over = True
        self.check_records()

    def give_up(self) -> None:
        raise Violation("Progress: a call never returned")

    # --- steps ---
    def begin(self, fault: Fault) -> None:
        """Start a step and schedule its end. Skip it if it is not possible now."""
        is_from_producer = fault.what == "duplicate" and fault.target.startswith("producer")
        if is_from_producer and not self.has_written_everywhere():
            return  # as in Kafka, a copy could overtake a producer's first batch
        is_copying = fault.what in ("duplicate", "replay")
        if is_copying and self.setup.get("transaction.version") in ("0", "1"):
            return  # before KIP-890, a copy of an EndTxn or a marker can end the next transaction
        if fault.what in CLERK_STEPS:
            self.clerks.begin(fault)
        elif fault.what in (*MACHINE_STEPS, *MISHAP_STEPS, *REPLAY_STEPS):
            self.machines.begin(fault)
        elif fault.what in OPERATOR_STEPS:
            self.operator.perform(fault)
        elif fault.what in CONSUMER_STEPS:
            self.change_group(fault)

    # --- liveness ---
    def heal_and_wait(self) -> None:
        """End the faults in two stages, and wait until the cluster works again."""
        outsider = self.machines.last_victim
        if outsider is not None:
            self.machines.heal(but=outsider)
            self._wait(
                f"MajorityProgress: without {outsider.name}", lambda: self._stalled(outsider)
            )
        self.machines.heal()
        self.admin = self.sim.admin()  # the brokers that the first one knew may all be replaced
        self._wait("Recovery: after healing", self._repair)
        if not any(future.error() is None for each in self.sent.values() for future in each):
            raise Violation("Progress: no record was acknowledged")
        self._probes.clear()
        self._wait("Progress: after healing", self._unwritable)
        if not self.consumers:
            self.read(self.reader("consumer-1"))
        self._wait("GroupProgress: after healing", self._unread)
        self.admin.describe_quorum()
        self.admin.list_consumer_groups()

    def _wait(self, name: str, problems: Callable[[], Any]) -> None:
        deadline = self.sim.now + RECOVERY_MS * 1000
        while found := list(problems()):
            if self.sim.now >= deadline:
                raise Violation(f"{name}, {'; '.join(found)}")
            self.sim.run(CHECK_MS)

    def _stalled(self, outsider: SimulatedBroker) -> Iterator[str]:
        """Describe what the healthy nodes should achieve without the outsider, but have not.

        Kafka leaves a leader in place as long as the controller hears from it. So nothing is
        demanded where the outsider still runs and leads.
        """
        invariants, node_id = self.invariants, outsider.node.static.node_id
        is_running = outsider.alive and not outsider.is_paused
        for member in invariants.members.values():
            voters = member.quorum.voters
            if len(invariants.intact(voters) - {node_id}) < voters.majority:
                return
        if is_running and invariants.members[node_id].is_controller:
            return
        for topic, index, each in [*invariants.image.partitions()]:
            healthy = {*each.replicas} - {node_id}
            if (is_running and each.leader == node_id) or not healthy & {*each.complete_replicas}:
                continue
            if each.leader not in healthy or not healthy <= {*each.isr}:
                yield f"{topic.name}-{index} has leader {each.leader} and ISR {each.isr}"
            elif len(healthy) >= min(invariants.min_isr(topic.name), len(each.replicas)):
                yield from self._probe(topic.name, index)

    def _repair(self) -> list[str]:
        """Like `unrecovered`, but the operator elects leaders where no complete replica is left.

        A controller that knows neither such a replica nor the last leader gets no help.
        """
        invariants = self.invariants
        given_up = [
            (topic.name, index)
            for topic, index, each in invariants.image.partitions()
            if each.leader < 0
            and (each.complete_replicas or each.last_known_elr)
            and {*each.complete_replicas} <= invariants.unflushed
            and (topic.name, index, topic.topic_id) in invariants.unprotected
        ]
        if given_up:
            with suppress(KafkaError):
                self.admin.elect_leaders(given_up, unclean=True)
        return self.unrecovered()

    def unrecovered(self) -> list[str]:
        """Describe the nodes and partitions that have not recovered, and the pending records."""
        invariants = self.invariants
        problems = [
            f"{topic.name}-{index} has leader {each.leader} and ISR {each.isr} of {each.replicas}"
            for topic, index, each in invariants.image.partitions()
            if {*each.isr} != {*each.replicas} or each.leader < 0 or each.is_reassigning
        ]
        problems += [
            f"{host.name} has not rejoined"
            for node_id, host in invariants.hosts.items()
            if not invariants.is_current(node_id)
        ]
        return problems + [
            f"{sum(not each.done() for each in futures)} records of key {key!r} are pending"
            for key, futures in self.sent.items()
            if not all(each.done() for each in futures)
        ]

    def _unwritable(self) -> Iterator[str]:
        for topic, index, _ in [*self.invariants.image.partitions()]:
            yield from self._probe(topic.name, index)

    def _probe(self, topic: str, index: int) -> Iterator[str]:
        """Write a record to a partition of the load, and report it until that has succeeded."""
        future = self._probes.get((topic, index))
        if topic not in self.topics or (future and future.done() and not future.error()):
            return
        if future is None or future.done():
            key = b"probe-%d" % index
            self._probes[topic, index] = self.send(self.producers[0], topic, key, index)
        yield f"{topic}-{index} accepts no write"

    def _unread(self) -> Iterator[str]:
        """Describe the subscribed partitions whose last write is not yet read and committed."""
        history, subscribed = self.history, self.subscribed()
        for tp, future in self._probes.items():
            assert future is not None
            offset = future.result().offset
            if tp[0] not in subscribed or offset < self._deleted(tp):
                continue
            if not any(each == offset for each, _ in reversed(history.polled[tp])):
                yield f"the group has not read offset {offset} of {tp[0]}-{tp[1]}"
            elif history.commits.get(tp, 0) <= offset:
                self._uncommitted |= self.consumers.keys()  # a commit may have failed in part
                yield f"the group has not committed offset {offset + 1} of {tp[0]}-{tp[1]}"

    # --- the verdict ---
    def _deleted(self, tp: tuple[str, int]) -> int:
        """The offset below which a replica has deleted records, if it was allowed to."""
        start_offset = self.invariants.start_offsets.get(tp, 0)
        return (
            start_offset
            if tp[0] == SCRATCH
            else min(start_offset, self.operator.may_delete_below(tp))
        )

    def check_transactions(self) -> None:
        """Let the clerks finish, kill them, and raise the first anomaly as a Violation."""
        self._wait("unprocessed: after healing", self.clerks.unprocessed)
        self.clerks.stop()
        self.sim.run(CHECK_MS)  # their last requests arrive
        self._wait("hanging-transaction: after its timeout", self.clerks.hanging)
        for anomaly in self.clerks.anomalies():
            raise Violation(anomaly)

    def check_records(self) -> None:
        """Add the end state to the history, and raise its first anomaly as a Violation."""
        history, invariants = self.history, self.invariants
        stored = self.admin.list_consumer_group_offsets(GROUP)
        history.subscribed = self.subscribed()
        unprotected = {key[:2] for key in invariants.unprotected}
        history.unprotected = unprotected | {
            tp for tp in (*history.acknowledged, *history.polled) if tp[0] == SCRATCH
        }
        for key, losses in invariants.losses.items():
            history.given_up[key[:2]] = {offset for each in losses for offset in each.offsets}
        if invariants.has_given_up(GROUP_TOPIC):
            history.forget_commits()
        for topic, index, image in invariants.image.partitions():
            tp: Any = topic.name, index
            if topic.name not in self.topics:
                continue
            history.deleted[tp] = self._deleted(tp)
            if topic.name in history.subscribed or not self.may_have_expired():
                history.stored_commits[tp] = stored[tp].offset if tp in stored else -1
            for node_id in image.replicas:
                member = invariants.members[node_id]
                log = member.replicas.partition(*tp).log
                history.replicas[tp][member.name] = {
                    record.offset: (record.key, record.value)
                    for batch in read_batches(log, 0, log.log_end_offset)
                    for record in decode(*batch)
                }
                if log.config.compact:
                    history.compacted.add(topic.name)
        for anomaly in history.anomalies():
            raise Violation(anomaly)
        invariants.check_groups()
