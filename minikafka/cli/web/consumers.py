"""The REST proxy's consumers: the routes under /consumers/GROUP/instances/NAME.

A consumer lives in this process, and polls only during a read. Its position never passes a record
that no response has held:

    poll returns    5 6 7 8 9
    the response    5 6            7 is not JSON, or exceeds max_bytes, or the client has gone
    seek to             7

Differs: Confluent's proxy often answers the first read with no records. Here a read waits until the
consumer has joined its group and has fetched.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from typing import Any

from starlette.requests import Request
from starlette.responses import Response

from minikafka.cli.web.formats import accepted_formats, page, parameter, read_body
from minikafka.cli.web.server import MAX_BODY_BYTES, HttpError
from minikafka.engine.client.arguments import OffsetAndMetadata, TopicPartition
from minikafka.engine.consumer.records import ConsumerRecord
from minikafka.engine.group.regex import Regex, compile_regex
from minikafka.engine.program import AsyncAdmin, AsyncConsumer

POLL_MS = 200
"""How often a waiting read checks whether its client is still there."""
JOIN_S = 10
"""How long a read waits for the group and the first fetch, even if its timeout is shorter."""
MATCH_S = 5
"""How often a read looks for new topics that match the pattern."""


def now_s() -> float:
    return asyncio.get_running_loop().time()


def partitions_in(items: list[dict[str, Any]]) -> list[TopicPartition]:
    return [TopicPartition(each["topic"], each["partition"]) for each in items]


class Instance:
    """One consumer. Each public method handles a request, while the proxy holds `lock`."""

    def __init__(self, consumer: AsyncConsumer, admin: AsyncAdmin, given: dict[str, Any]) -> None:
        self.consumer, self._admin = consumer, admin
        self.lock = asyncio.Lock()
        self.used_at_s = now_s()
        self.is_deleted = False
        self._format = (given.get("format") or "binary").lower()
        self._timeout_ms = min(int(given.get("consumer.request.timeout.ms") or 1_000), 60_000)
        self._speaks_strimzi = "enable.auto.commit" in given
        self._is_joining = False
        self._pattern: Regex | None = None
        self._match_at_s = 0.0

    async def subscribe(self, request: Request) -> None:
        body = await read_body(request, "Subscription")
        topics, pattern = body.get("topics"), body.get("topic_pattern")
        if bool(topics) == bool(pattern):
            raise HttpError(40903, "a subscription needs either topics or a topic_pattern")
        if self.consumer.assignment() and not self.consumer.subscription():
            raise HttpError(40903, "partitions are assigned; delete the subscription first")
        self._pattern = compile_regex(pattern) if pattern else None
        await self._subscribe_to(topics or await self._matching_topics())

    async def _matching_topics(self) -> list[str]:
        """The consumer would use `re`, with which one pattern could stall the whole proxy."""
        assert self._pattern is not None
        self._match_at_s = now_s() + MATCH_S
        steps = self._pattern.select(await self._admin.list_topics())
        try:
            while True:
                next(steps)
                await asyncio.sleep(0)
        except StopIteration as end:
            return list(end.value)

    async def _subscribe_to(self, topics: list[str]) -> None:
        if not topics:
            await self.consumer.unsubscribe()
        elif set(topics) != set(self.consumer.subscription()):
            self.consumer.subscribe(topics, on_assign=self._on_assign)
            self._is_joining = True

    def _on_assign(self, partitions: object) -> None:
        self._is_joining = False

    async def subscription(self, request: Request) -> object:
        return {"topics": self.consumer.subscription()}

    async def unsubscribe(self, request: Request) -> None:
        self._pattern, self._is_joining = None, False
        await self.consumer.unsubscribe()

    async def assign(self, request: Request) -> None:
        chosen = partitions_in((await read_body(request, "Partitions"))["partitions"])
        if self._pattern or self.consumer.subscription():
            raise HttpError(40903, "the consumer is subscribed; delete the subscription first")
        await self.consumer.end_offsets(chosen)  # fails for a partition that does not exist
        self.consumer.assign(chosen)

    async def assignment(self, request: Request) -> object:
        return {"partitions": [each._asdict() for each in self.consumer.assignment()]}

    def _assigned(self, items: list[dict[str, Any]]) -> list[TopicPartition]:
        chosen = partitions_in(items)
        if others := set(chosen) - set(self.consumer.assignment()):
            hint = "a subscribed consumer gets its partitions during a read"
            raise HttpError(40903, f"{min(others)} is not assigned to this consumer; {hint}")
        return chosen

    async def seek(self, request: Request) -> None:
        offsets = (await read_body(request, "Positions"))["offsets"]
        for partition, each in zip(self._assigned(offsets), offsets, strict=True):
            self.consumer.seek(partition, each["offset"])

    async def seek_to_beginning(self, request: Request) -> None:
        await self._seek_to(request, self.consumer.beginning_offsets)

    async def seek_to_end(self, request: Request) -> None:
        await self._seek_to(request, self.consumer.end_offsets)

    async def _seek_to(self, request: Request, look_up: Callable[..., Awaitable[Any]]) -> None:
        """Look the offsets up now, so that a record written after the response is not skipped."""
        chosen = self._assigned((await read_body(request, "Partitions"))["partitions"])
        for partition, offset in (await look_up(chosen)).items():
            self.consumer.seek(partition, offset)

    async def commit(self, request: Request) -> object:
        """Confluent's clients name the last record that they have read, and Strimzi's the next."""
        given, offsets = (await read_body(request, "Commit")).get("offsets"), None
        if given is not None:
            step = 0 if self._speaks_strimzi else 1
            offsets = {
                (each["topic"], each["partition"]): OffsetAndMetadata(
                    each["offset"] + step, each.get("metadata") or ""
                )
                for each in given
            }
        await self.consumer.commit(offsets)
        return None if self._speaks_strimzi else []

    async def committed(self, request: Request) -> object:
        chosen = partitions_in((await read_body(request, "Partitions"))["partitions"])
        return {
            "offsets": [
                partition._asdict() | {"offset": found.offset, "metadata": found.metadata}
                for partition, found in (await self.consumer.committed(chosen)).items()
                if found is not None
            ]
        }

    async def records(self, request: Request) -> Response:
        if self._format not in (accepted_formats(request) or [self._format]):
            raise HttpError(40601, f"Accept does not name this consumer's format, {self._format}")
        max_bytes = parameter(request, "max_bytes", MAX_BODY_BYTES)
        records = await self._poll(request, parameter(request, "timeout", self._timeout_ms))
        count = 0
        try:
            is_wanted = not await request.is_disconnected()
            response, count = page(records if is_wanted else [], self._format, max_bytes)
            return response
        finally:
            firsts = {(each.topic, each.partition): each.offset for each in records[count:][::-1]}
            for partition, offset in firsts.items():
                self.consumer.seek(partition, offset)

    async def _poll(self, request: Request, timeout_ms: int) -> list[ConsumerRecord]:
        """Return the first records that arrive. A further poll could commit them too early."""
        consumer, began_s = self.consumer, now_s()
        while not self.is_deleted and not await request.is_disconnected():
            if self._pattern and now_s() >= self._match_at_s:
                await self._subscribe_to(await self._matching_topics())
            left_ms = timeout_ms - (now_s() - began_s) * 1_000
            wait_ms = min(POLL_MS, max(left_ms, 10))
            if consumer.subscription() or consumer.assignment():
                if records := await consumer.poll(wait_ms):
                    return records
            elif self._pattern:
                await asyncio.sleep(wait_ms / 1_000)
            else:
                raise HttpError(40903, "the consumer has no subscription and no assignment")
            is_behind = any(consumer.current_lag(each) != 0 for each in consumer.assignment())
            may_wait = (self._is_joining or is_behind) and now_s() < began_s + JOIN_S
            if left_ms <= wait_ms and not may_wait:
                break
        return []
