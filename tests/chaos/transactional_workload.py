"""The transactional programs of a chaos schedule, and the checks of their promises.

      requests ─► clerk-1, clerk-2 ─► ledger ─► auditor      each request becomes two entries, in
                  (one group)         (read_committed)       two partitions, exactly once

      aborted-read        a reader saw an entry of a transaction that was not committed
      torn-transaction    only some entries of a transaction are visible
      lost-transaction    a commit has returned, but its entries are not visible
      zombie-commit       an instance committed work that it began after its successor had started
      processed-twice     a request has more than two entries
      unprocessed         an acknowledged request has none, although the clerks have had time
      hanging-transaction a transaction is still open after its timeout
      wrong-index         a replica's transaction index lacks an abort that its log has

The first three are Jepsen's names. A clerk aborts some transactions on purpose, and is restarted
when it fails.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Any

from minikafka.engine.log.log import Log
from minikafka.engine.producer.errors import TransactionError
from minikafka.engine.program import App
from minikafka.lab.experiments.search.invariants import read_batches
from minikafka.record.control import ControlType, decode_control_key
from minikafka.record.records import decode
from minikafka.simulator.programs.process import Process
from minikafka.wire.errors import KafkaError
from tests.chaos.faults import Machines
from tests.chaos.schedules import LEDGER, PARTITIONS, REQUESTS, Fault
from tests.chaos.workload import Workload

REQUESTS_PER_MS = 0.004
TIMEOUT_MS = 8_000
ABORTED_SHARE = 0.15
RESTART_MS = 500
COMMIT_MS = 1
"""About as long as a commit and its markers take."""
TOPICS = (REQUESTS, LEDGER, "__consumer_offsets", "__transaction_state")


@dataclass(slots=True)
class Attempt:
    """What a clerk knows of one of its transactions."""

    is_zombie: bool
    entries: list[bytes] = field(default_factory=list)
    outcome: str = "open"  # then "aborted", or "committing" and perhaps "committed"


class Clerks:
    """Runs the programs, and remembers what they did."""

    def __init__(self, workload: Workload, machines: Machines) -> None:
        self.workload, self.sim = workload, workload.sim
        self.machines, self.invariants = machines, machines.invariants
        self.attempts: list[Attempt] = []
        self.acknowledged: list[bytes] = []
        self.audited: set[bytes] = set()
        self.processes: dict[str, Process] = {}
        self.is_closing = False  # no more requests are written
        self._kills: list[Fault] = []  # they wait for the next commit
        self._started: dict[str, list[str]] = {}  # by transactional id, the producers' names
        self._fenced: set[str] = set()

    def start(self) -> None:
        self.sim.process(self.request, "customer")
        self.sim.process(self.audit, "auditor")
        for number in range(1, int(self.workload.setup["clerks"]) + 1):
            self.processes[f"clerk-{number}"] = self.sim.process(self.work, f"clerk-{number}")

    # --- the programs ---
    async def request(self, app: App) -> None:
        def note(future: Any, value: bytes) -> None:
            if future.error() is None:
                self.acknowledged.append(value)

        producer = app.producer(request_timeout_ms=3_000, delivery_timeout_ms=600_000)
        number = 0
        while not self.is_closing:
            number += 1
            with suppress(KafkaError):
                future = await producer.send(REQUESTS, value := b"%d" % number, key=value)
                future.add_callback(lambda future, value=value: note(future, value))
            await app.sleep(app.random.expovariate(REQUESTS_PER_MS))

    async def audit(self, app: App) -> None:
        consumer = app.consumer(isolation_level="read_committed", auto_offset_reset="earliest")
        consumer.assign([(LEDGER, index) for index in range(PARTITIONS)])
        while True:
            self.audited.update(record.key or b"" for record in await consumer.poll(5_000))

    async def work(self, app: App) -> None:
        """Be a clerk, and begin again with new clients after an error that an abort cannot mend."""
        while True:
            with suppress(KafkaError):
                await self._serve(app, app.name.removesuffix("-clone"))
            if app.name.endswith("-clone"):
                return
            await app.sleep(RESTART_MS)

    async def _serve(self, app: App, name: str) -> None:
        configs = {"transaction_timeout_ms": TIMEOUT_MS, "request_timeout_ms": 3_000}
        protocol = self.workload.setup.get("protocols", "classic").split(",")[0]
        producer: Any = app.producer(
            transactional_id=name, **configs | self.workload.keywords("clerk")
        )
        consumer: Any = app.consumer(
            group_id="clerks", group_protocol=protocol, auto_offset_reset="earliest",
            enable_auto_commit=False, isolation_level="read_committed", max_poll_records=10,
            **self.workload.keywords(protocol),
        )  # fmt: skip
        try:
            earlier = [*self._started.setdefault(name, [])]  # overlapping starts have no order
            await producer.init_transactions()
            self._fenced.update(earlier)
            self._started[name].append(instance := f"{producer.name} at {app.now_ms}")
            consumer.subscribe(REQUESTS)
            while True:
                if records := await consumer.poll(2_000):
                    self.attempts.append(Attempt(is_zombie=instance in self._fenced))
                    await self._transact(app, producer, consumer, records)
        except KafkaError:
            await producer.close(0)
            await consumer.close(0)
            raise

    async def _transact(self, app: App, producer: Any, consumer: Any, records: list[Any]) -> None:
        number, attempt = len(self.attempts), self.attempts[-1]
        producer.begin_transaction()
        try:
            for record in records:
                for index in app.random.sample(range(PARTITIONS), 2):
                    attempt.entries.append(key := b"%s/%d/%d" % (record.value, number, index))
                    await producer.send(LEDGER, b"entry", key=key, partition=index)
                    await app.sleep(app.random.choice((0, 0, 10, 50)))
            await producer.send_offsets_to_transaction(
                consumer.positions(), consumer.group_metadata()
            )
            if app.random.random() >= ABORTED_SHARE:
                attempt.outcome = "committing"
                if self._kills:
                    self.sim.call_later(app.random.uniform(0, COMMIT_MS), self._kill)
                await producer.commit_transaction()
                attempt.outcome = "committed"
                return
        except TransactionError as error:
            if error.action != "abort":
                raise
        attempt.outcome = "aborted"
        await producer.abort_transaction()
        consumer.seek_to_committed()

    # --- faults ---
    def begin(self, step: Fault) -> None:
        """Start a step and schedule its end. Skip it if it is not possible now."""
        process, clone = self.processes.get(step.target), f"{step.target}-clone"
        if step.what == "kill-committing":
            self._kills.append(step._replace(what="kill"))
        if process is None or not process.alive or process.is_paused:
            return
        if step.what == "kill-clerk":
            process.kill()
        elif step.what == "pause-clerk":
            process.pause()
        elif clone not in self.processes:
            self.processes[clone] = self.sim.process(self.work, clone)
        elif not self.processes[clone].alive:
            self.processes[clone].restart()
        self.sim.call_later(step.for_ms, lambda: self._repair(step.target))

    def _kill(self) -> None:
        if self._kills and not self.is_closing:
            self.machines.begin(self._kills.pop(0))

    def _repair(self, name: str) -> None:
        if name not in self.processes:  # the schedule is over
            return
        if (clone := self.processes.get(f"{name}-clone")) is not None and clone.alive:
            clone.kill()
        self.processes[name].resume()
        if not self.processes[name].alive and self.processes[name].error is None:
            self.processes[name].restart()

    def heal(self) -> None:
        self.is_closing = True
        for name in [name for name in self.processes if not name.endswith("-clone")]:
            self._repair(name)

    def stop(self) -> None:
        """Kill the clerks, perhaps in the middle of a transaction."""
        while self.processes:
            if (process := self.processes.popitem()[1]).alive:
                process.kill()

    # --- the verdict ---
    @property
    def is_protected(self) -> bool:
        """False if records that the transactions depend on have been given up."""
        return not any(map(self.invariants.has_given_up, TOPICS))

    def unprocessed(self) -> Iterator[str]:
        """Describe the requests that the auditor has not seen yet."""
        for process in self.sim.processes.values():
            if process.error is not None:
                raise process.error
        seen = {entry.partition(b"/")[0] for entry in self.audited}
        missing = [each for each in self.acknowledged if each not in seen]
        if missing and self.is_protected:
            yield f"{len(missing)} requests have no entry, such as {missing[0]!r}"

    def hanging(self) -> Iterator[str]:
        """Describe the open transactions, by what each replica's log holds."""
        for name, log in self._logs() if self.is_protected else ():
            for producer_id, first_offset in _scan(log)[0].items():
                yield f"{name} has one of producer {producer_id} from offset {first_offset}"

    def _logs(self) -> Iterator[tuple[str, Log]]:
        for topic, index, image in self.invariants.image.partitions():
            for node_id in image.replicas if topic.name in TOPICS[1:3] else ():
                member = self.invariants.members[node_id]
                partition = member.replicas.partition(topic.name, index)
                yield f"{topic.name}-{index} on {member.name}", partition.log

    def anomalies(self) -> Iterator[str]:
        """Describe each broken promise, once all transactions have ended."""
        if not self.is_protected:
            return
        reader = self.sim.consumer(isolation_level="read_committed", auto_offset_reset="earliest")
        reader.assign([(LEDGER, index) for index in range(PARTITIONS)])
        # A broker that has been replaced, and does not know it yet, would report older ends.
        logs, visible = [log for _, log in self._logs() if log.topic == LEDGER], Counter[bytes]()
        ends = {(LEDGER, log.partition): log.log_end_offset for log in logs}
        while any(reader.position(tp) < end for tp, end in ends.items()):
            visible.update(record.key or b"" for record in reader.poll(1_000))
        for number, attempt in enumerate(self.attempts, 1):
            found = [each for each in attempt.entries if each in visible or each in self.audited]
            count = sum(each in visible for each in attempt.entries)
            what = f"transaction {number} ({attempt.outcome}) shows {len(found)} of its entries"
            if len(found) > count or (found and not attempt.outcome.startswith("commit")):
                yield f"aborted-read: {what}"
            elif 0 < count < len(attempt.entries):
                yield f"torn-transaction: {what}"
            elif not count and attempt.outcome == "committed":
                yield f"lost-transaction: {what}"
            elif count and attempt.is_zombie:
                yield f"zombie-commit: {what}"
        requests = Counter(entry.partition(b"/")[0] for entry in visible.elements())
        for request, count in requests.items():
            if count > 2:
                yield f"processed-twice: request {request!r} has {count} entries"
        for name, log in self._logs():
            indexed = log.producers.transactions.aborted(0, log.log_end_offset)
            for offset in sorted(_scan(log)[1] - {each.last_offset for each in indexed}):
                yield f"wrong-index: {name} lacks the abort at offset {offset}"


def _scan(log: Log) -> tuple[dict[int, int], set[int]]:
    """From a log's batches: where each open transaction begins, and where aborted ones end."""
    opened, aborted = dict[int, int](), set[int]()
    for data, position, header in read_batches(log, 0, log.log_end_offset):
        if header.is_control:
            kinds = [decode_control_key(each.key) for each in decode(data, position, header)]
            if opened.pop(header.producer_id, None) is not None and ControlType.ABORT in kinds:
                aborted.add(header.base_offset)
        elif header.is_transactional and header.record_count:
            opened.setdefault(header.producer_id, header.base_offset)
    return opened, aborted
