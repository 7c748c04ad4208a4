"""A producer with a `transactional.id`. Its records count only when it commits them.

      call                   requests, with transaction.version 2   and before KIP-890
      init_transactions      InitProducerId                         the same
      begin_transaction      none                                   none
      send                   Produce                                AddPartitionsToTxn first
      send_offsets_to_…      TxnOffsetCommit                        AddOffsetsToTxn first
      commit_transaction     EndTxn, when all batches are written   the same
      abort_transaction      EndTxn                                 then InitProducerId

A call is a queue of requests, which are sent one at a time and retried. If one record fails, the
transaction can only be aborted. Every abort leads to a new epoch, in which sequence numbers start
over and late batches are refused. See Kafka's TransactionManager.

Differs: with the protocol from before KIP-890, our producer asks for a new epoch after every abort.
Java's does so only after some errors.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Mapping
from functools import partial
from typing import Any, Literal, NamedTuple

from minikafka.engine.client.arguments import OffsetAndMetadata, TopicPartition
from minikafka.engine.client.connections import Connection
from minikafka.engine.client.coordinator import TRANSACTION, Coordinator
from minikafka.engine.client.node import Pending
from minikafka.engine.producer.accumulator import PartitionQueue, ProducerBatch, ProducerId
from minikafka.engine.producer.config import ProducerConfig
from minikafka.engine.producer.errors import TransactionError
from minikafka.engine.producer.sender import SenderNode
from minikafka.node import MS, NEVER
from minikafka.record.batch import TRANSACTIONAL
from minikafka.ruleset import Rules
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages import add_partitions_to_txn, txn_offset_commit
from minikafka.wire.messages.add_offsets_to_txn import (
    AddOffsetsToTxnRequest,
    AddOffsetsToTxnResponse,
)
from minikafka.wire.messages.common import by_topic
from minikafka.wire.messages.end_txn import EndTxnRequest, EndTxnResponse
from minikafka.wire.messages.init_producer_id import InitProducerIdRequest, InitProducerIdResponse
from minikafka.wire.schema import RequestFor

LANE = "transaction"
CONCURRENT_BACKOFF_MS = 20
"""The markers of the previous transaction are being written, which takes little time."""

OLD_VERSIONS = {"Produce": 11, "AddPartitionsToTxn": 3, "TxnOffsetCommit": 4, "EndTxn": 4}
"""The last versions for a producer that adds its partitions itself."""

FATAL = (
    ErrorCode.PRODUCER_FENCED,
    ErrorCode.INVALID_PRODUCER_ID_MAPPING,
    ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
    ErrorCode.UNSUPPORTED_VERSION,
)

CallName = Literal[
    "init_transactions", "send_offsets_to_transaction", "commit_transaction", "abort_transaction"
]


type StepResponse = (
    InitProducerIdResponse
    | add_partitions_to_txn.AddPartitionsToTxnResponse
    | AddOffsetsToTxnResponse
    | txn_offset_commit.TxnOffsetCommitResponse
    | EndTxnResponse
)


class Step[R: StepResponse](NamedTuple):
    """A request for a coordinator. `then` gets its successful response."""

    coordinator: Coordinator
    body: RequestFor[R]
    then: Callable[[R], None]


class TransactionalSender(SenderNode):
    """See the module docstring. Calls in the wrong order raise ValueError."""

    transactional_id: str

    def __init__(self, config: ProducerConfig, rules: Rules = None) -> None:
        super().__init__(config, rules)
        self.is_open = False
        self.abortable: TransactionError | None = None
        """Why the open transaction cannot be committed."""
        self.retried: ErrorCode | None = None
        """Why the current request is being repeated."""
        self._coordinator = Coordinator(self, self.transactional_id, TRANSACTION)
        self._groups: dict[str, Coordinator] = {}
        self._is_old = False  # whether the cluster lacks KIP-890
        self._is_started = False  # whether a broker may know of the open transaction
        self._added: set[tuple[str, int]] = set()
        self._call: tuple[CallName, Pending[None]] | None = None  # until its caller has the result
        self._steps: deque[Step[Any]] = deque()
        self._is_asking = False
        self._attempts = self._not_before = 0
        self._gives_up_at = NEVER

    # --- the program's calls ---
    def init(self) -> Pending[None]:
        if self._resumes("init_transactions") is None:
            if self.producer is not None:
                raise ValueError("init_transactions has been called already")
            self._begin_call("init_transactions", self._init_step())
        return self._pending

    def begin(self) -> None:
        self._resumes(None)
        if self.producer is None:
            raise ValueError("call init_transactions before begin_transaction")
        if self.is_open:
            raise self.abortable or ValueError("a transaction is open: commit or abort it first")
        self.is_open = True
        self.emit("transaction_begun", transactional_id=self.transactional_id)

    def send_offsets(
        self, offsets: Mapping[TopicPartition, OffsetAndMetadata], member: Any
    ) -> Pending[None]:
        """`member` is a consumer's GroupMetadata."""
        self._resumes("send_offsets_to_transaction")  # a retry sends them again: they may differ
        self._require_transaction("send_offsets_to_transaction")
        row = txn_offset_commit.TxnOffsetCommitRequestPartition
        topics = by_topic(
            (topic, row(index, offset.offset, offset.leader_epoch, offset.metadata))
            for (topic, index), offset in offsets.items()
        )
        group_id, (name, producer_id, epoch) = member.group_id, self._ids
        body = txn_offset_commit.TxnOffsetCommitRequest(
            name, group_id, producer_id, epoch,
            member.generation_id, member.member_id, member.group_instance_id,
            [txn_offset_commit.TxnOffsetCommitRequestTopic(*topic) for topic in topics],
        )  # fmt: skip
        group = self._groups.setdefault(group_id, Coordinator(self, group_id))
        steps: list[Step[Any]] = [Step(group, body, _ignore)]
        if self._is_old:
            steps.insert(
                0, Step(self._coordinator, AddOffsetsToTxnRequest(*self._ids, group_id), _ignore)
            )
        self._begin_call("send_offsets_to_transaction", *steps if topics else ())
        return self._pending

    def commit(self) -> Pending[None]:
        if self._resumes("commit_transaction") is None:
            self._require_transaction("commit_transaction")
            self.accumulator.close_all("flush")
            self._begin_call("commit_transaction")
        return self._pending

    def abort(self, now: int) -> Pending[None]:
        if self._call is not None and self._call[0] == "send_offsets_to_transaction":
            self._call[1].fail(_aborted())
            self._call = None
        if self._resumes("abort_transaction") is None:
            if not self.is_open:
                raise ValueError("abort_transaction needs an open transaction")
            self._steps.clear()
            self._begin_call("abort_transaction")
            self._fail_all(now, _aborted())
        return self._pending

    def on_refused(self, error: KafkaError) -> None:
        """The transaction would be incomplete without the record, so it can only be aborted."""
        if self.is_open and not self._is_ending and self.abortable is None:
            why = f"a record of the transaction was refused: {error.message}"
            self.abortable = TransactionError(error.code, why, "abort")
            for queue in self._queues.values():
                queue.is_known = False  # the next record is checked, even if it fits an open batch

    def on_result(self, pending: Pending[None]) -> None:
        """Note that the program has learned how its call has ended."""
        if self._call is not None and self._call[1] is pending:
            self._call = None

    def prepare_close(self, now: int) -> None:
        """Abort an open transaction, or it would block consumers until it times out."""
        super().prepare_close(now)
        self._gives_up_at = now + self.config.request_timeout_ms * MS
        if self._call is not None and self._call[1].done:
            self._call = None
        if self.may_abort:
            self.abort(now)

    @property
    def unfinished(self) -> CallName | None:
        """The call whose result the program has not learned yet."""
        return None if self._call is None else self._call[0]

    @property
    def may_abort(self) -> bool:
        """Whether a transaction is open, and no commit or abort is waiting for its result."""
        is_ending = self.unfinished not in (None, "send_offsets_to_transaction")
        return self.is_open and self.fatal is None and not is_ending

    def _resumes(self, name: CallName | None) -> Pending[None] | None:
        """The earlier call of this name that has timed out. Nothing else may follow such a call."""
        if self.fatal is not None:
            raise self.fatal
        if self._call is None:
            return None
        if self._call[0] != name:
            raise ValueError(f"{self._call[0]} has not returned yet: call it again")
        return self._call[1]

    def _require_transaction(self, call: str) -> None:
        if (error := self.fatal or self.abortable) is not None:
            raise error
        if not self.is_open or self._is_ending:
            raise ValueError(f"{call} needs an open transaction: call begin_transaction")

    def _begin_call(self, name: CallName, *steps: Step[Any]) -> None:
        if self._running != name:  # overlapping calls that send offsets share their result
            self._call, self.retried = (name, Pending()), None
        self._steps += steps

    @property
    def _pending(self) -> Pending[None]:
        assert self._call is not None
        return self._call[1]

    @property
    def _running(self) -> CallName | None:
        return None if self._call is None or self._call[1].done else self._call[0]

    @property
    def _is_ending(self) -> bool:
        return self._running in ("commit_transaction", "abort_transaction")

    @property
    def _ids(self) -> tuple[str, int, int]:
        return self.transactional_id, *(self.producer or ProducerId(-1, -1))

    # --- batches ---
    def _batch_for(self, *arguments: Any) -> ProducerBatch | None:
        self._require_transaction("send")
        batch = super()._batch_for(*arguments)
        if batch is not None:
            batch.attributes |= TRANSACTIONAL
        return batch

    def _has_id(self, now: int) -> bool:
        return False  # only init_transactions asks for one

    def _send_due(self, now: int) -> None:
        new = [key for key in self.accumulator.busy if self._is_old and key not in self._added]
        if not new:
            super()._send_due(now)
        elif not self._steps:
            listed = [add_partitions_to_txn.AddPartitionsToTxnTopic(*it) for it in by_topic(new)]
            body = add_partitions_to_txn.AddPartitionsToTxnRequest([], *self._ids, listed)
            self._steps.append(Step(self._coordinator, body, lambda _: self._added.update(new)))

    def _send_produce(self, *arguments: Any) -> None:
        self._is_started = True
        super()._send_produce(*arguments)

    def _maybe_restart(self, queue: PartitionQueue) -> None:
        """Only the coordinator can raise the epoch, so a gap ends the transaction (`work`)."""

    def _fail(self, now: int, batch: ProducerBatch, error: KafkaError) -> None:
        error = self._named(error, None)
        super()._fail(now, batch, error)
        if self.abortable is None and self._running != "abort_transaction":
            self.abortable = TransactionError(error.code, error.message, "abort")

    # --- requests ---
    def has_work(self) -> bool:
        return super().has_work() or self._running is not None

    def is_idle(self) -> bool:
        return super().is_idle() and not self._is_ending

    def work(self, now: int) -> None:
        if any(queue.restart_wanted for queue in self.accumulator.busy.values()):
            self._on_error(now, KafkaError(ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER))
        if self.abortable is None:
            super().work(now)
        if self.abortable is not None and self._running != "abort_transaction":
            self._on_error(now, self.abortable)
        if self._is_ending and self._gives_up_at <= now:
            self._fail_fatally(now, TransactionError(ErrorCode.REQUEST_TIMED_OUT, None, "give up"))
        elif self._is_ending:
            self.wake_at(self._gives_up_at)
        if not (self._steps or self._is_asking):
            self._continue_call()
        if self._steps and not self._is_asking:
            self._ask(now, self._steps[0])

    def _continue_call(self) -> None:
        """Finish the running call, or begin its EndTxn once no batch is left."""
        if self._running is None:
            return
        if not (self._is_ending and self.is_open):
            self._pending.succeed(None)
        elif not self.accumulator.busy and not self._has_batches_in_flight():
            is_commit = self._running == "commit_transaction"
            if self._is_started:
                body = EndTxnRequest(*self._ids, is_commit)
                self._steps.append(
                    Step(self._coordinator, body, partial(self._on_ended, is_commit))
                )
            else:
                self._close_transaction(is_commit)
                self._pending.succeed(None)

    def _has_batches_in_flight(self) -> bool:
        """An abort fails them at once, but their responses still change the queues."""
        is_abort = self._running == "abort_transaction"
        return is_abort and any(queue.in_flight for queue in self._queues.values())

    def _ask[R: StepResponse](self, now: int, step: Step[R]) -> None:
        if now < self._not_before:
            self.wake_at(self._not_before)
        elif (connection := step.coordinator.ready(now, LANE)) is not None:
            if isinstance(step.body, InitProducerIdRequest):
                self._choose_protocol(connection)
            else:
                self._is_started = True
            self._is_asking = True
            at_most = OLD_VERSIONS.get(step.body.NAME) if self._is_old else None
            step.coordinator.send(now, connection, step.body, partial(self._on_step, step), at_most)
        elif (error := step.coordinator.take_error()) is not None:
            self._on_error(now, error)

    def _choose_protocol(self, connection: Connection) -> None:
        self._is_old = connection.features.get("transaction.version", 0) < 2
        self.produce_at_most = OLD_VERSIONS["Produce"] if self._is_old else None

    def _on_step[R: StepResponse](self, step: Step[R], now: int, response: R | KafkaError) -> None:
        self._is_asking = False
        if not self._steps or self._steps[0] is not step:
            return  # the transaction has failed or is being aborted
        error = response if isinstance(response, KafkaError) else _first_error(response)
        self.retried = None if error is None else error.code
        is_unknown_abort = (
            error is not None
            and error.code == ErrorCode.INVALID_TXN_STATE
            and self._is_old
            and self._running == "abort_transaction"
        )  # its first request has not arrived, and the new epoch will refuse it
        if error is None or is_unknown_abort:
            self._attempts = 0
            self._steps.popleft().then(response)
        elif error.code == ErrorCode.CONCURRENT_TRANSACTIONS:
            self._not_before = now + CONCURRENT_BACKOFF_MS * MS
        elif error.retriable:
            step.coordinator.on_error(error.code)
            self._not_before = now + self.backoff.delay_us(self._attempts, self.random)
            self._attempts += 1
        elif error.code is ErrorCode.INVALID_TXN_STATE and isinstance(step.body, EndTxnRequest):
            why = "the transaction has ended already, probably after transaction.timeout.ms"
            self._fail_fatally(now, TransactionError(error.code, why, "give up"))
        else:
            self._on_error(now, self._named(error, step.body))

    def _named(self, error: KafkaError, request: object) -> KafkaError:
        """Name the resource in a broker's denial."""
        if error.code is ErrorCode.GROUP_AUTHORIZATION_FAILED and hasattr(request, "group_id"):
            return KafkaError(error.code, f"group {request.group_id}: {error.message}")
        is_own = error.code is ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED
        if is_own and not isinstance(error, TransactionError):
            return KafkaError(error.code, f"{self.transactional_id}: {error.code.description}")
        return error

    def _init_step(self) -> Step[InitProducerIdResponse]:
        name, *own = self._ids
        body = InitProducerIdRequest(name, self.config.transaction_timeout_ms, *own)
        return Step(self._coordinator, body, self._learn_epoch)

    def _learn_epoch(self, response: InitProducerIdResponse | EndTxnResponse) -> None:
        self._set_producer_id(ProducerId(response.producer_id, response.producer_epoch))
        assert self.producer is not None
        for queue in self._queues.values() if self._running == "abort_transaction" else ():
            queue.restart(self.producer)

    def _on_ended(self, is_commit: bool, response: EndTxnResponse) -> None:
        self._close_transaction(is_commit)
        if not self._is_old:
            self._learn_epoch(response)
        elif not is_commit:
            self._steps.append(self._init_step())

    def _close_transaction(self, is_commit: bool) -> None:
        self.is_open = self._is_started = False
        self.abortable = None
        self._added.clear()
        result = "commit" if is_commit else "abort"
        self.emit("transaction_ended", transactional_id=self.transactional_id, result=result)

    # --- errors ---
    def _on_error(self, now: int, error: KafkaError) -> None:
        """End the transaction, or the producer if an abort cannot help."""
        if error.code in FATAL or self._running in ("init_transactions", "abort_transaction"):
            why = error.reason if isinstance(error, TransactionError) else error.message
            self._fail_fatally(now, TransactionError(error.code, why, "give up"))
            return
        self.abortable = self.abortable or TransactionError(error.code, error.message, "abort")
        self._stop_work(now, self.abortable)

    def _fail_fatally(self, now: int, error: KafkaError) -> None:
        self.fatal = error
        self._stop_work(now, error)

    def _stop_work(self, now: int, error: KafkaError) -> None:
        self._steps.clear()
        self._fail_all(now, error)
        if self._running is not None:
            self._pending.fail(error)


def _ignore(response: StepResponse) -> None:
    pass


def _aborted() -> KafkaError:
    return KafkaError(ErrorCode.INVALID_TXN_STATE, "the transaction was aborted")


def _first_error(response: StepResponse) -> KafkaError | None:
    """The error in a response. For several partitions, one that a retry cannot mend comes first."""
    if isinstance(response, add_partitions_to_txn.AddPartitionsToTxnResponse):
        topics = response.results_by_topic_v3_and_below
        codes = [
            (topic.name, partition.partition_error_code)
            for topic in topics
            for partition in topic.results_by_partition
        ]
    elif isinstance(response, txn_offset_commit.TxnOffsetCommitResponse):
        codes = [
            (topic.name, partition.error_code)
            for topic in response.topics
            for partition in topic.partitions
        ]
    else:
        codes = [("", response.error_code)]
    denied = ErrorCode.TOPIC_AUTHORIZATION_FAILED
    errors = [
        KafkaError(code, f"topic {topic}: {denied.description}" if code == denied else None)
        for topic, code in codes
        if code not in (0, ErrorCode.OPERATION_NOT_ATTEMPTED)
    ]
    return min(errors, key=lambda error: error.retriable, default=None)
