"""The block of `with producer.transaction():` and `async with producer.transaction():`.

      begin ─► the block ─► send the consumer's positions ─► commit
                   └───────────────────┴─────────────────────────┴─► on an exception: abort, and
                                                                     seek the consumer back

The block uses the producer's public methods, so that a simulator records them. If its init or its
abort times out, the next block finishes that call. A commit is left to the program, which has to
learn the result.
"""

from __future__ import annotations

from contextlib import suppress
from typing import Any

from minikafka.engine.client.waiting import finish
from minikafka.engine.producer.errors import TransactionError
from minikafka.node import WorldStopped
from minikafka.wire.errors import ErrorCode

INTERRUPTED_ABORT_MS = 3_000
"""How long a block waits for its abort after Ctrl-C. The abort continues afterwards."""


class TransactionBlock:
    """See `Producer.transaction`."""

    def __init__(self, producer: Any, consumer: Any) -> None:
        self._producer, self._consumer = producer, consumer
        self._node, self._outcome = producer._transactional, producer._outcome
        if consumer is not None:
            if not hasattr(consumer, "seek_to_committed"):
                raise TypeError(f"transaction takes a Consumer, not {consumer!r}")
            self._group = consumer._group("a transaction's consumer")
            if consumer.config.enable_auto_commit:
                raise ValueError("a transaction's consumer needs enable_auto_commit=False")

    def __enter__(self) -> None:
        if self._producer._app is not None:
            raise TypeError("in a program, write `async with producer.transaction():`")
        finish(self.__aenter__())

    def __exit__(self, kind: object, error: BaseException | None, trace: object) -> None:
        finish(self.__aexit__(kind, error, trace))

    async def __aenter__(self) -> None:
        try:
            if self._node.producer is None or self._node.unfinished == "init_transactions":
                await self._outcome(self._producer.init_transactions())
            elif self._node.unfinished == "abort_transaction":
                await self._outcome(self._producer.abort_transaction())
            self._producer.begin_transaction()
        except TransactionError:
            self._seek_back()
            raise
        if self._consumer is not None:
            self._revocations = self._group.revocations

    async def __aexit__(self, kind: object, error: BaseException | None, trace: object) -> None:
        try:
            if error is None:
                if self._consumer is not None:
                    await self._send_positions()
                await self._outcome(self._producer.commit_transaction())
                return
        except BaseException as failure:
            await self._abort(failure)
            raise
        await self._abort(error)

    async def _send_positions(self) -> None:
        if self._group.revocations != self._revocations:  # their new owner repeats the records
            why = "the consumer has given up partitions during the transaction"
            raise TransactionError(ErrorCode.REBALANCE_IN_PROGRESS, why, "abort")
        offsets, member = self._consumer.positions(), self._consumer.group_metadata()
        try:
            await self._outcome(self._producer.send_offsets_to_transaction(offsets, member))
        except TransactionError as error:
            if error.action == "retry":  # the block aborts, so the call cannot be repeated
                raise TransactionError(error.code, error.reason, "abort") from None
            raise

    async def _abort(self, cause: BaseException) -> None:
        """Abort. Only a fatal error replaces the `cause`, and never Ctrl-C or a cancellation."""
        self._seek_back()
        producer, is_interrupt = self._producer, not isinstance(cause, Exception)
        if not self._node.may_abort or producer._closed:
            return
        try:
            if is_interrupt and producer._is_real:
                await producer._transact(lambda node, now: node.abort(now), INTERRUPTED_ABORT_MS)
            else:
                await self._outcome(producer.abort_transaction())
        except TransactionError as error:
            if not (is_interrupt or error.retriable):
                raise

    def _seek_back(self) -> None:
        if self._consumer is not None:
            with suppress(WorldStopped):
                self._consumer.seek_to_committed()
