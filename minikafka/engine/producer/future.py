"""What `Producer.send` returns: a future for the outcome of one record."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import Any, NamedTuple, Self

from minikafka.engine.client.arguments import (
    function,
    milliseconds,
)
from minikafka.engine.client.waiting import finish
from minikafka.engine.producer.accumulator import NO_OFFSET, ProducerBatch
from minikafka.wire.errors import ErrorCode, KafkaError


class RecordMetadata(NamedTuple):
    """The topic, partition, offset and timestamp of a delivered record.

    With `acks=0`, the broker sends no response, so `offset` is -1. Otherwise, if the topic has
    `message.timestamp.type=LogAppendTime`, `timestamp_ms` is the broker's timestamp.
    """

    topic: str
    partition: int
    offset: int
    timestamp_ms: int


class DeliveryFuture:
    """The result of `Producer.send`, which completes when the record is acknowledged or fails.

    Call `result` to wait for it, or `add_callback` to be notified.
    """

    __slots__ = ("_batch", "_index")

    def __init__(self, batch: ProducerBatch, index: int) -> None:
        self._batch = batch
        self._index = index

    def __repr__(self) -> str:
        topic, partition = self._batch.key
        state = self.error() or self._metadata().offset if self.done() else "waiting"
        return f"DeliveryFuture({topic}-{partition}: {state})"

    def _locate(self) -> tuple[ProducerBatch, int]:
        """The record's current batch and its index in that batch."""
        return self._batch.find(self._index)

    def done(self) -> bool:
        """Return True if the record was acknowledged or has failed."""
        batch, _ = self._batch.find(self._index)
        if not batch.done and (guard := getattr(batch.owner, "_guard", None)):
            guard.on_pending("future.done()", self)
        return batch.done

    def error(self) -> KafkaError | None:
        """Return the record's error, or None if it was delivered or is still pending."""
        batch, index = self._locate()
        return batch.error_of(index)

    def result(self, timeout_ms: float | None = None) -> RecordMetadata:
        """Wait for the record to be delivered, and return its `RecordMetadata`.

        Raises the record's `KafkaError` if delivery failed. If the record is still pending after
        `timeout_ms`, raises `KafkaError` with the code `REQUEST_TIMED_OUT`.
        """
        app = self._batch.owner._app
        if app is not None:
            return app._call(partial(self._result, timeout_ms))  # type: ignore[no-any-return]
        return self._known() if self.done() else finish(self._result(timeout_ms))

    async def _result(self, timeout_ms: float | None) -> RecordMetadata:
        if not self.done():
            producer = self._batch.owner
            await producer._outcome(producer._wait_for(self.done, timeout_ms))
        return self._known(timeout_ms)

    def _known(self, timeout_ms: float | None = 0) -> RecordMetadata:
        batch, index = self._locate()
        if not batch.done:
            why = f"{self} after {timeout_ms:g} ms{batch.owner._trouble}"
            raise KafkaError(ErrorCode.REQUEST_TIMED_OUT, why)
        if (error := batch.error_of(index)) is not None:
            raise error
        return self._metadata()

    def get(self, timeout: float | None = None) -> RecordMetadata:
        """Like `result`, but with a timeout in seconds, as in kafka-python."""
        return self.result(None if timeout is None else milliseconds(timeout) * 1_000)

    @property
    def topic(self) -> str:
        """The record's topic. Short for `result(0).topic`, so it raises unless delivery succeeded.

        With `topic`, `partition` and `offset`, a callback written for kafka-python can treat the
        future as the record's metadata.
        """
        return self._known().topic

    @property
    def partition(self) -> int:
        """The record's partition. Short for `result(0).partition`."""
        return self._known().partition

    @property
    def offset(self) -> int:
        """The record's offset. Short for `result(0).offset`."""
        batch, index = self._locate()
        if batch.done and batch.base_offset != NO_OFFSET and batch.error_of(index) is None:
            return batch.base_offset + index  # faster than building all the metadata
        return self._known().offset

    def add_callback(self, callback: Callable[..., Any], *args: Any, **kwargs: Any) -> Self:
        """Call `callback(*args, future, **kwargs)` when the record is acknowledged or fails.

        If the record fails and the future has an errback by then, the callback is skipped. If the
        future is already done, the callback runs shortly afterwards.

        Callbacks run one at a time in the producer's thread, and delay its handling of the next
        response. Keep them short, and do not make blocking calls in them. You can call `send`, as
        long as it does not have to block. Exceptions raised by a callback are logged.

        A callback that is added after the producer was closed runs immediately, in the caller's
        thread.
        """
        if not callable(callback):
            function("callback", callback, "print")
        if args or kwargs:
            callback = partial(callback, *args, **kwargs)
        return self._when_done(partial(self._call_back, callback))

    def add_errback(self, errback: Callable[..., Any], *args: Any, **kwargs: Any) -> Self:
        """Call `errback(*args, error, **kwargs)` instead of the callbacks if the record fails."""
        function("errback", errback, "print")
        self._batch.errbacks |= 1 << self._index
        return self._when_done(partial(self._err_back, partial(errback, *args, **kwargs)))

    def _when_done(self, call: Callable[[], None]) -> Self:
        self._batch.owner._add_callback(self._batch, self._index, call)
        return self

    def _call_back(self, callback: Callable[[DeliveryFuture], Any]) -> None:
        if not (self._batch.errbacks >> self._index & 1 and self.error()):
            self._batch.owner._tell(self, callback)

    def _err_back(self, errback: Callable[[KafkaError], Any]) -> None:
        if (error := self.error()) is not None:
            self._batch.owner._tell(self, lambda _: errback(error))

    def _metadata(self) -> RecordMetadata:
        batch, index = self._locate()
        offset = NO_OFFSET if batch.base_offset == NO_OFFSET else batch.base_offset + index
        appended_ms = batch.log_append_time_ms
        timestamp_ms = batch.timestamp_of(index) if appended_ms == -1 else appended_ms
        return RecordMetadata(*batch.key, offset, timestamp_ms)
