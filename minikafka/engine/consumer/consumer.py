"""The consumer's public API.

    with Consumer("localhost:9092", group_id="readers") as consumer:
        consumer.subscribe("greetings")
        while True:
            for record in consumer.poll(timeout_ms=1_000):
                print(record.offset, record.value)

A consumer's state is one number per partition: its position, the offset of the next record to read.
The broker does not delete a record once it is read, so reading it again only requires changing the
position (`seek`).

Consumers with the same group.id share the partitions of the topics that they subscribe to. When
they commit, the group stores their positions, so that any member can resume from there. A consumer
can also choose its own partitions with `assign`, which needs no group.

The same object works in the simulator (`Consumer(…, world=sim)`), where a blocking call advances
virtual time. Blocking consumers take turns there, so give `poll` a timeout: a rebalance waits until
each of them has called it. To run several loops side by side, write programs (program.py).
"""

from __future__ import annotations

import re
import sys
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from functools import partial
from itertools import groupby
from math import inf
from operator import attrgetter
from typing import TYPE_CHECKING, Any, NamedTuple

from minikafka.engine.client.arguments import (
    INT32_MAX,
    INT64_MAX,
    LONGEST_MS,
    OffsetAndMetadata,
    TopicPartition,
    checked_offsets,
    function,
    milliseconds,
    regular_expression,
    topic_names,
    utf8,
    whole_number,
)
from minikafka.engine.client.facade import given_configs, given_rules, warn
from minikafka.engine.client.node import Pending
from minikafka.engine.client.waiting import finish, waits
from minikafka.engine.config_help import lists_configs
from minikafka.engine.consumer.config import ConsumerConfig
from minikafka.engine.consumer.lookups import Lookups, Partitions
from minikafka.engine.consumer.membership import ListenerCall, Membership, SubscriptionPattern
from minikafka.engine.consumer.node import ConsumerNode
from minikafka.engine.consumer.partition import NO_EPOCH
from minikafka.engine.consumer.records import ConsumerRecord
from minikafka.engine.consumer.statistics import ConsumerStatistics
from minikafka.node import MS, World, WorldStopped
from minikafka.ruleset import Rules
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.primitives import MAX_STRING_BYTES

ITERATION_POLL_MS = 1_000
"""The longest time that the iterator waits in one poll."""

CLOSE_TIMEOUT_MS = 30_000
"""How long `close` waits for the brokers at most, as in Kafka."""

NOTHING_TO_READ = (
    "nothing is assigned; call assign([('my-topic', 0)]) first, or set group.id and call "
    "subscribe('my-topic')"
)
_NOT_SUBSCRIBED = "nothing is assigned; call subscribe('my-topic') first, to join the group"

Offsets = Mapping[tuple[str, int], int | OffsetAndMetadata]
Deserializer = Callable[[bytes], Any]
Listener = Callable[[list[TopicPartition]], object]
CommitCallback = Callable[[dict[TopicPartition, OffsetAndMetadata], KafkaError | None], None]


class Wakeup(Exception):
    """Raised by a blocking consumer call that `Consumer.wakeup` interrupted.

    This corresponds to `WakeupException` in the Java client.
    """


class GroupMetadata(NamedTuple):
    """A consumer's identity in its group, as returned by `Consumer.group_metadata`.

    Until the consumer joins, `generation_id` is -1 and `member_id` is empty. With
    `group.protocol=consumer`, `generation_id` is the member epoch.
    """

    group_id: str
    generation_id: int
    member_id: str
    group_instance_id: str | None


@lists_configs(ConsumerConfig)
class Consumer(Lookups):
    """A Kafka consumer, which reads records on its own or as a member of a consumer group.

        with mk.Consumer("127.0.0.1:9092", auto_offset_reset="earliest") as consumer:
            consumer.assign([("orders", 0)])  # with a group_id: consumer.subscribe("orders")
            for record in consumer.poll(1_000):
                print(record.offset, record.value)

    Pass Kafka's consumer configs as keyword arguments in snake case, or as one dict with Kafka's
    names: `Consumer({"bootstrap.servers": "localhost:9092"})`. An unknown or invalid config raises
    `ConfigError`. You can also pass:

    - `key_deserializer`, `value_deserializer`: functions that convert a key or value from bytes,
      such as `json.loads`. Without them, keys and values are bytes.
    - `consumer_timeout_ms`: when you iterate over the consumer, the loop ends after this long
      without a record. By default, it waits forever.
    - `rules`: replacements, by name, for functions in `minikafka.rules`. These functions make
      Kafka's decisions, such as which member reads which partition.
    - `world`: where the client runs. The default is real sockets, and `sim.consumer()` passes the
      simulator. Pass `mk.Sockets(trace=True)` to record a real client's events.

    Wherever a method takes a partition, you can pass a `TopicPartition` or a plain
    `(topic, partition)` pair. Methods that need an assigned partition, such as `seek`, raise
    `ValueError` if it is not assigned.
    """

    def __init__(
        self,
        bootstrap_servers: str | Sequence[str] | Mapping[str, Any],
        *,
        world: World | None = None,
        rules: Rules = None,
        key_deserializer: Deserializer | None = None,
        value_deserializer: Deserializer | None = None,
        consumer_timeout_ms: float = inf,
        **configs: object,
    ) -> None:
        if key_deserializer is not None:
            function("key_deserializer", key_deserializer, "bytes.decode")
        if value_deserializer is not None:
            function("value_deserializer", value_deserializer, "bytes.decode")
        self._key_deserializer, self._value_deserializer = key_deserializer, value_deserializer
        self._iteration_ms = milliseconds(consumer_timeout_ms, "consumer_timeout_ms")
        if TYPE_CHECKING:
            ConsumerConfig(**configs)  # type: ignore[arg-type]  # for Tab (config_help.py)
        self.config = ConsumerConfig.of(given_configs(bootstrap_servers, configs))
        self._node = ConsumerNode(self.config, given_rules(rules, world))
        self._listeners: dict[str, Listener | None] = {}  # keyed by `subscribe` argument name
        self._listener = ""  # the name of the running listener
        self._callbacks: list[Callable[[], None]] = []  # pending `commit_async` callbacks
        self._is_woken = False
        self._may_yield = False  # whether the iterator may go on without another poll
        self._in_progress: list[ConsumerRecord] = []  # the records being processed
        self._failure: tuple[ConsumerRecord, Exception] | None = None  # for the next poll to raise
        super().__init__(self._node, world)

    # --- as a member of a group ----------------------------------------------------
    def subscribe(
        self,
        topics: str | Iterable[str] = (),
        *,
        pattern: str | re.Pattern[str] | SubscriptionPattern | None = None,
        on_assign: Listener | None = None,
        on_revoke: Listener | None = None,
        on_lost: Listener | None = None,
    ) -> None:
        """Subscribe to topics, sharing their partitions with the other members of `group.id`.

        This replaces any earlier subscription. The group assigns partitions to its members, and
        rebalances them when a member joins or leaves.

        - `topics`: a topic name or a list of names.
        - `pattern`: a regular expression to use instead of `topics`. It must match the whole topic
          name, and also applies to topics that are created later. The consumer does the matching,
          unless you pass a `SubscriptionPattern`, which the broker evaluates.
        - `on_assign`: called when partitions are assigned to this consumer. Call `seek` here to
          choose where to start reading.
        - `on_revoke`: called before this consumer gives up partitions. Commit finished work here.
        - `on_lost`: called instead of `on_revoke` when a commit would fail, because the group has
          removed this consumer, or because it closes during a rebalance. Defaults to `on_revoke`.

        Each callback receives a list of partitions. Callbacks run inside `poll`, and `on_revoke` or
        `on_lost` also runs when `close` or `unsubscribe` leaves the group.
        """
        if isinstance(topics, SubscriptionPattern):
            raise TypeError(f"pass a pattern as subscribe(pattern={topics!r})")
        chosen = topic_names(topics)
        if pattern is not None and chosen:
            raise ValueError("subscribe takes topics or a pattern, not both")
        for name in chosen:
            if name.startswith("^"):  # how librdkafka marks a pattern
                raise ValueError(f"pass a pattern as subscribe(pattern={name!r})")
        matching = None if pattern is None else self._checked_pattern(pattern)
        listeners = {"on_assign": on_assign, "on_revoke": on_revoke, "on_lost": on_lost}
        for name, listener in listeners.items():
            if listener is not None:
                function(name, listener, "print")
        if matching is None and not chosen:
            if self._app is not None:
                raise ValueError("subscribe needs topics; to stop reading, await unsubscribe()")
            self.unsubscribe()
            return
        group = self._group("subscribe")
        with self._entered():
            if self._node.partitions and not group.is_subscribed:
                raise ValueError("partitions are assigned; call unsubscribe() before subscribe")
            group.subscribe(chosen, matching)
        self._listeners = {**listeners, "on_lost": on_lost or on_revoke}

    def _checked_pattern(self, given: object) -> re.Pattern[str] | SubscriptionPattern:
        """The broker checks the syntax of a SubscriptionPattern, so `poll` raises that error."""
        if not isinstance(given, SubscriptionPattern):
            return regular_expression("pattern", given)
        if not isinstance(given.pattern, str):
            raise TypeError(f"{given!r} must hold a string such as 'orders-.*'")
        if not 0 < len(utf8("pattern", given.pattern)) <= MAX_STRING_BYTES:
            raise ValueError(f"a SubscriptionPattern must be 1 to {MAX_STRING_BYTES} bytes")
        if self.config.group_protocol == "classic":
            raise ValueError("a SubscriptionPattern needs group.protocol = consumer")
        return given

    def subscription(self) -> list[str]:
        """Return the subscribed topics, or the topics that currently match the pattern.

        With a `SubscriptionPattern`, the result includes only topics in this consumer's assignment.
        """
        group = self._node.group
        return list(group.topics) if group is not None else []

    @waits
    async def unsubscribe(self) -> None:
        """Leave the group and stop reading, including from partitions set with `assign`.

        If `enable.auto.commit` is on, the current positions are committed first.
        """
        self._require_open()
        await self._leave_group(self.config.default_api_timeout_ms)
        with self._entered():
            self._node.assign([])

    def group_metadata(self) -> GroupMetadata:
        """Return this consumer's group metadata, for `Producer.send_offsets_to_transaction`."""
        group = self._group("group_metadata")
        with self._quietly():
            generation, member_id = group.identity()
            return GroupMetadata(group.group_id, generation, member_id, group.instance_id)

    def enforce_rebalance(self, reason: str = "requested by the application") -> None:
        """Trigger a rebalance on the next `poll`. Requires `group.protocol=classic`."""
        group = self._group("enforce_rebalance")
        with self._entered():
            group.enforce_rebalance(reason)

    async def _call_listener(self, group: Membership, call: ListenerCall) -> None:
        """An exception in the listener reaches poll's caller, but does not stop the rebalance."""
        listener = self._listeners.get(call.listener)
        self._listener = call.listener
        try:
            if listener is not None:
                await self._outcome(listener(list(call.partitions)))
        finally:
            self._listener = ""
            with suppress(WorldStopped), self._entered():  # it may have been closed meanwhile
                group.listener_done(call)

    async def _leave_group(self, timeout_ms: float) -> float:
        """Commit (with enable.auto.commit), call `on_revoke` or `on_lost`, and leave the group.

        Returns how much of `timeout_ms` is left.
        """
        self._node.add_report("stops_reading")
        group = self._node.group
        if group is None:
            return timeout_ms
        began = self._host._monotonic_us()
        with self._entered() as now:
            group.commits.auto_commit(now)
        if (
            not await self._wait(lambda: not group.commits.is_busy(), timeout_ms)
            and self._trouble.warn
        ):
            self._trouble.warn(f"a commit was not confirmed in {timeout_ms:g} ms{self._trouble}")
        left_ms = max(0, timeout_ms - (self._host._monotonic_us() - began) / MS)
        try:
            self._call_callbacks()
        finally:
            if group.is_subscribed:
                await self._give_up_partitions(group)
        return left_ms

    async def _give_up_partitions(self, group: Membership) -> None:
        name = "on_lost" if group.loses_partitions() else "on_revoke"
        listener, partitions = self._listeners.get(name), self.assignment()
        try:
            if listener is not None and partitions and not self._listener:
                self._listener = name
                await self._outcome(listener(partitions))
        finally:
            self._listener = ""
            with suppress(WorldStopped), self._entered() as now:
                group.leave(now)

    # --- committed offsets ---------------------------------------------------------
    @waits
    async def commit(self, offsets: Offsets | None = None, timeout_ms: float | None = None) -> None:
        """Commit the consumer's current positions, or the given `offsets`, and wait for the result.

        Commit the offset of the next record to read: after processing offset 41, call
        `commit({("my-topic", 0): 42})`. To store a metadata string with the offset, pass an
        `OffsetAndMetadata` instead of the number.

        A poll loop has to expect two errors, and can go on after both. `RebalanceInProgress` means
        that the consumer is rejoining its group, as a cooperative member does while it reads.
        `CommitFailed` means that it is no longer a member. Other failures raise `KafkaError`, such
        as the fatal `FencedInstanceId`.
        """
        done: Pending[None] = Pending()
        self._commit(
            offsets,
            timeout_ms,
            lambda _, error: done.succeed(None) if error is None else done.fail(error),
        )
        await self._ask(done)
        self._call_callbacks()

    def commit_async(
        self, offsets: Offsets | None = None, callback: CommitCallback | None = None
    ) -> None:
        """Commit offsets like `commit`, but without waiting for the result.

        When the commit completes, `callback(offsets, error)` is called, where `error` is a
        `KafkaError` or None. Without a callback, a failed commit is logged.

        The callback runs in your thread, during a later call to `poll`, `commit`, `unsubscribe` or
        `close`. If the callback raises an exception, it propagates from that call.
        """
        if callback is not None:
            function("callback", callback, "print")

        def done(chosen: dict[TopicPartition, OffsetAndMetadata], error: KafkaError | None) -> None:
            if callback is not None:
                self._callbacks.append(partial(callback, chosen, error))
            elif error is not None:
                self._trouble.report(f"an asynchronous commit failed: {error}")

        self._commit(offsets, None, done)

    def _commit(
        self, offsets: Offsets | None, timeout_ms: float | None, done: CommitCallback
    ) -> None:
        group = self._group("commit")
        given = None if offsets is None else checked_offsets(offsets)
        timeout = self._api_timeout(timeout_ms)
        with self._entered() as now:
            chosen = group.commits.positions() if given is None else given
            group.commits.commit(chosen, now + int(timeout * MS), partial(done, chosen))

    def _call_callbacks(self) -> None:
        """Run the callbacks for completed commits. Raises the first exception; logs the others."""
        first: Exception | None = None
        while self._callbacks:
            try:
                self._callbacks.pop(0)()
            except Exception as error:
                if first is not None:
                    warn(self.name, f"a commit callback raised {error!r}", error)
                first = first or error
        if first is not None:
            raise first

    # --- assignment and positions ------------------------------------------------------------
    def assign(self, partitions: Partitions) -> None:
        """Assign partitions to this consumer manually, replacing the previous assignment.

        Partitions that were already assigned keep their positions. A new partition starts at the
        group's committed offset if the consumer has a `group.id`. If there is no committed offset,
        `auto.offset.reset` applies. Call `seek` to start somewhere else.
        """
        chosen = TopicPartition.several(partitions)
        group = self._node.group
        with self._quietly() as now:
            if group is not None:
                if group.is_subscribed:
                    raise ValueError("the consumer is subscribed; call unsubscribe() before assign")
                group.commits.auto_commit(now)
            self._node.assign(chosen)

    def assignment(self) -> list[TopicPartition]:
        """Return the partitions that are currently assigned to this consumer."""
        if not self._node.partitions and self._guard is not None and self._app is None:
            self._guard.on_pending("assignment()")
        return sorted(self._node.partitions)

    def seek(
        self, partition: tuple[str, int], offset: int, leader_epoch: int | None = None
    ) -> None:
        """Set the offset of the next record to read from a partition.

        If the offset is out of range, `auto.offset.reset` applies.

        Pass the `leader_epoch` of the record before `offset` to let the consumer detect log
        truncation, after which the offset may belong to a different record (KIP-320).
        """
        tp = TopicPartition.of(partition)
        offset = whole_number("offset", offset, INT64_MAX)
        epoch = NO_EPOCH if leader_epoch is None else leader_epoch
        epoch = whole_number("leader_epoch", epoch, INT32_MAX, NO_EPOCH)
        with self._quietly():
            self._node.seek(tp, offset, epoch)

    def seek_to_beginning(self, *partitions: tuple[str, int]) -> None:
        """Seek to the first record of the given partitions (default: all assigned partitions)."""
        self._seek_to("earliest", partitions)

    def seek_to_end(self, *partitions: tuple[str, int]) -> None:
        """Seek to the end of the given partitions (default: all assigned partitions)."""
        self._seek_to("latest", partitions)

    def seek_to_committed(self) -> None:
        """Seek to the group's committed offsets, for example after an aborted transaction.

        A partition with no committed offset is rewound to where this consumer started reading it.
        """
        self._group("seek_to_committed")
        with self._entered():
            self._node.seek_to_committed()

    def positions(self) -> dict[TopicPartition, OffsetAndMetadata]:
        """Return the offsets that `commit()` would commit now.

        Pass the result to `Producer.send_offsets_to_transaction` to commit them in a transaction.
        """
        group = self._group("positions")
        with self._quietly():
            return group.commits.positions()

    def _seek_to(self, reset: str, partitions: tuple[tuple[str, int], ...]) -> None:
        with self._quietly():
            # An empty list, which `on_assign` may receive, means no partitions.
            chosen = _each(partitions) if partitions else list(self._node.partitions)
            for tp in chosen:
                self._node.seek_to(tp, reset)

    @waits
    async def position(self, partition: tuple[str, int], timeout_ms: float | None = None) -> int:
        """Return the offset of the next record that `poll` will return from a partition.

        Blocks until the position is known. Raises `KafkaError` if it cannot be determined, with the
        code `REQUEST_TIMED_OUT` if `timeout_ms` expires. The timeout defaults to
        `default.api.timeout.ms`.
        """
        tp = TopicPartition.of(partition)
        timeout = self.config.default_api_timeout_ms if timeout_ms is None else timeout_ms
        with self._entered():
            state = self._node.state(tp)
        await self._wait_or_wake(
            lambda: state.position is not None or state.trouble() is not None, timeout
        )
        with self._quietly():
            position = self._node.position_of(state)
        if position is not None:
            return position
        if (trouble := state.trouble()) is not None:
            raise trouble
        why = f"no position found for {tp} in {timeout:g} ms{self._node.trouble}"
        raise KafkaError(ErrorCode.REQUEST_TIMED_OUT, why)

    def current_lag(self, partition: tuple[str, int]) -> int | None:
        """Return how many offsets the consumer is behind the end of a partition.

        Returns None if the lag is not known yet.
        """
        tp = TopicPartition.of(partition)
        with self._quietly():
            return self._node.lag_of(self._node.state(tp))

    def pause(self, *partitions: tuple[str, int]) -> None:
        """Stop returning records from these partitions until you call `resume`.

        Records that were already fetched are kept, and returned after you resume.
        """
        self._pause(partitions, True)

    def resume(self, *partitions: tuple[str, int]) -> None:
        """Resume reading from partitions that were paused with `pause`."""
        self._pause(partitions, False)

    def _pause(self, partitions: tuple[tuple[str, int], ...], paused: bool) -> None:
        chosen = _each(partitions)
        with self._entered():
            for state in [self._node.state(tp) for tp in chosen]:
                state.paused = paused
                self._node.add_report("pause_set", key=state.tp, is_paused=paused)
        if paused:
            self._may_yield = False

    # --- records -------------------------------------------------------------------
    def poll(self, timeout_ms: float = 0) -> list[ConsumerRecord]:
        """Return the next records, waiting up to `timeout_ms` for at least one to arrive.

        The list holds at most `max.poll.records` records, and is empty if the timeout expires.

        In a group, the consumer's assignment changes only during `poll`. Call it at least once
        every `max.poll.interval.ms`, or the consumer loses its partitions to other members.

        Raises `KafkaError` if a partition cannot be read. The next call retries from the same
        position, unless you `seek` first. If a deserializer raises an exception, `poll` returns the
        records before the failing one, and the next call raises the exception. If there are no such
        records, it raises immediately.
        """
        return self._take(self._blocking_poll(milliseconds(timeout_ms)))

    def _blocking_poll(self, timeout_ms: float, is_iterating: bool = False) -> int:
        if self._guard is None:
            return finish(self._poll(timeout_ms))
        count: int = self._guard.poll(lambda ms: finish(self._poll(ms)), timeout_ms, is_iterating)
        return count

    def _take(self, count: int) -> list[ConsumerRecord]:
        """Hand the next `count` unread records to the program."""
        unread = self._node.unread
        records = done = unread[: -count - 1 : -1]
        if self._key_deserializer is not None or self._value_deserializer is not None:
            done = []
            for record in records:
                try:
                    done.append(self._deserialized(record))
                except Exception as error:
                    if not done:
                        raise
                    self._failure = record, error
                    records = records[: len(done)]
                    break
        if self._node.trace is not None:
            for _, part in groupby(records, attrgetter("topic", "partition")):
                self._node.record_poll(list(part))
        count = len(records)
        if not count or unread[: -count - 1 : -1] != records:  # a signal handler called `seek`
            return []
        self._in_progress = records
        del unread[-count:]  # last: until here, an exception leaves the positions unchanged
        return done

    async def _poll(self, timeout_ms: float) -> int:
        """Wait for records, and return their number. They stay at the end of `node.unread`."""
        node, group = self._node, self._node.group
        if self._listener:
            raise RuntimeError(f"{self._listener} must not call poll: poll is waiting for it")
        records: list[ConsumerRecord] = []
        if self._in_progress:
            node.add_report("next_poll")  # the program is done with the last records
        self._in_progress = []
        deadline = self._host._monotonic_us() + int(timeout_ms * MS)
        is_over = timeout_ms <= 0
        try:
            while True:
                if self._callbacks or self._is_woken:
                    self._call_callbacks()
                    self._maybe_raise_wakeup()
                with self._entered() as now:
                    call = group.on_poll(now) if group is not None else None
                    if not node.partitions and (group is None or not group.is_subscribed):
                        raise ValueError(NOTHING_TO_READ if group is None else _NOT_SUBSCRIBED)
                    if not node.has_polled:
                        node.has_polled = True
                        node.add_report("first_poll")
                    if call is None:
                        records = node.take(self.config.max_poll_records)
                        self._return_unread(records)
                    will_wait = call is None and not records and not is_over
                    node.in_poll = will_wait
                    node.is_poll_turn = True
                if group is not None and call is not None:
                    await self._call_listener(group, call)
                elif will_wait:
                    left_us = max(0, deadline - self._host._monotonic_us())
                    left_ms = (left_us + 0.5) / MS  # 0.5 prevents rounding down
                    is_over = not await self._wait(self._has_news, left_ms)
                elif not records and (refusal := self._trouble.refusal):
                    raise refusal.with_traceback(None)  # a short wait may miss every attempt
                else:
                    return len(records)
        except KeyboardInterrupt:
            if group is not None:
                group.was_interrupted = hasattr(sys, "ps1")  # a notebook keeps running
            raise
        finally:
            node.in_poll = False

    def _has_news(self) -> bool:
        return self._is_woken or bool(self._callbacks) or self._node.has_news()

    def wakeup(self) -> None:
        """Interrupt a blocking call, such as `poll` or `commit`, from another thread.

        The interrupted call raises `Wakeup`. If no call is in progress, the next blocking call
        raises it instead. `close` is never interrupted.
        """
        with self._entered():
            self._is_woken = True

    def _maybe_raise_wakeup(self) -> None:
        if self._is_woken:
            self._is_woken = False
            raise Wakeup("wakeup was called")

    async def _wait_or_wake(self, done: Callable[[], bool], timeout_ms: float | None) -> None:
        """Wait until `done()` or the timeout. Raises Wakeup if `wakeup` comes first."""
        await self._wait(lambda: done() or self._is_woken, timeout_ms)
        if not done():
            self._maybe_raise_wakeup()

    async def _ask[T](self, lookup: Pending[T]) -> T:
        await self._wait_or_wake(lambda: lookup.done, None)
        return lookup.result()

    def _deserialized(self, record: ConsumerRecord) -> ConsumerRecord:
        """Apply the deserializers to the key and the value. None stays None."""
        key, value = record.key, record.value
        if self._failure is not None:
            (failed, failure), self._failure = self._failure, None
            if failed is record:  # a second attempt could succeed, and hide the exception
                raise failure
        try:
            if key is not None and self._key_deserializer is not None:
                key = self._key_deserializer(key)
            if value is not None and self._value_deserializer is not None:
                value = self._value_deserializer(value)
        except Exception as error:
            place = f"{record.topic}-{record.partition} at offset {record.offset}"
            error.add_note(f"while deserializing {place}; seek to the next offset to skip it")
            raise
        return record._replace(key=key, value=value)

    def _return_unread(self, records: Sequence[ConsumerRecord]) -> None:
        """Rewind to the first of these records, so that the next poll returns them again."""
        self._node.unread += reversed(records)

    def __iter__(self) -> Iterator[ConsumerRecord]:
        """Yield records as they arrive, until `break` or consumer_timeout_ms without a record.

        The position advances with each record, so a record that the loop has not reached, or that
        cannot be deserialized, is neither committed nor lost.
        """
        unread, left_ms = self._node.unread, self._iteration_ms
        is_traced = self._node.trace is not None
        is_endless = left_ms >= LONGEST_MS
        if self._guard is not None:
            self._guard.on_iteration()
        while left_ms > 0:
            wait_ms = min(left_ms, ITERATION_POLL_MS)
            if is_endless:
                self._may_yield = self._blocking_poll(wait_ms, is_iterating=True) > 0
            else:
                self._may_yield = finish(self._poll(wait_ms)) > 0
            left_ms = self._iteration_ms if self._may_yield else left_ms - wait_ms
            while unread and self._may_yield:
                self._in_progress = []
                record = unread[-1]
                done = self._deserialized(record)
                if is_traced:
                    self._node.record_poll([record])
                if unread and unread[-1] is record:  # unless a signal handler called `seek`
                    self._in_progress = [record]
                    del unread[-1]
                    yield done

    def statistics(self) -> ConsumerStatistics:
        """Return a snapshot of the consumer's positions, lag and Kafka fetch metrics."""
        with self._quietly() as now:
            return self._node.statistics(now)

    # --- closing -------------------------------------------------------------------
    @waits
    async def close(self, timeout_ms: float = CLOSE_TIMEOUT_MS) -> None:
        """Leave the group and close the consumer, committing first if `enable.auto.commit` is on.

        Waits for the brokers up to `timeout_ms` or `request.timeout.ms`, whichever is shorter. It
        is safe to call more than once.

        If you call `close` directly, the automatic commit covers every record that `poll` returned,
        whether or not you processed it. A `with` block also closes the consumer, but if the block
        raises an exception, the records from the last `poll` are not committed, because your code
        may not have finished processing them.

        A static member (one with a `group.instance.id`) stays in the group, and its partitions are
        not reassigned until its session times out.
        """
        if self._closed:
            return
        left_ms = min(milliseconds(timeout_ms), self.config.request_timeout_ms)
        try:
            left_ms = await self._leave_group(left_ms)
        except WorldStopped:
            if self._is_running():  # a listener has used another client, which was closed
                raise
        except KeyboardInterrupt:  # the user does not want to wait for the whole timeout
            left_ms = min(left_ms, 1_000)
            raise
        finally:
            await self._shut_down(left_ms)
        self._call_callbacks()  # for commits in `on_revoke`

    def _is_running(self) -> bool:
        with suppress(WorldStopped), self._quietly():
            return True
        return False

    async def _shut_down(self, timeout_ms: float) -> None:
        """Leave the group, end the fetch sessions, and close the connections."""
        try:
            with self._host.entered() as now:
                self._closed = True
                if self._node.group is not None:
                    self._node.group.leave(now)
                self._node.close()
            if timeout_ms > 0:
                await self._wait(self._node.is_over, timeout_ms)
        except WorldStopped:
            pass
        finally:
            self._closed = True
            self._host.close()

    def _end(self, timeout_ms: float) -> str | None:
        """Shut down a consumer that is still open when Python exits. For internal use.

        Nothing is committed, because the application may not have finished processing its last
        records. The consumer still leaves its group, so that its partitions are reassigned
        immediately, unless it is a static member.
        """
        if not self._closed:
            finish(self._shut_down(timeout_ms=0))
        return None

    def __enter__(self) -> Consumer:
        return self

    def __exit__(self, kind: object, *exception: object) -> None:
        if kind is not None:
            self._return_unfinished()
        self.close()

    def _return_unfinished(self) -> None:
        """Rewind to the records in progress, unless `seek` has rewound further."""
        node = self._node
        positions = {
            tp: node.position_of(state) or 0 for tp, state in list(node.partitions.items())
        }
        self._return_unread(
            [
                record
                for record in self._in_progress
                if record.offset < positions.get(TopicPartition(record.topic, record.partition), 0)
            ]
        )


def _each(partitions: tuple[Any, ...]) -> list[TopicPartition]:
    """Accept partitions either as separate arguments or as a single list."""
    is_list = len(partitions) == 1 and isinstance(partitions[0], list)
    return TopicPartition.several(partitions[0] if is_list else partitions)
