"""Quotas: client rate limits and throttling.

      producer_byte_rate = 1000 B/s          11 windows of one second
                                             ┌───┬───┬───┬─ … ─┬───┐
      request of 16,000 B     ──► charge ──► │   │   │   │     │16k│  16,000 B in (at least) 10 s
                                             └───┴───┴───┴─ … ─┴───┘  = 1,600 B/s: 600 over
      immediate response, throttle_time_ms = 600 / 1000 * 10 s = 6,000
      and the connection is muted for 6 s

No request is rejected or delayed: the response is sent immediately and says how long the client has
to wait (KIP-219). The channel stays muted for that time, in case the client does not wait (see
runtime/loop.py). All quotas share this mechanism, so an API only has to say what a request costs. A
fetch over its quota gets a response without records, and is not charged for them. Replication has
its own limits (replica/throttle.py).

Partition changes (KIP-599) use a token bucket instead, because they come in bursts. A request
passes while any tokens are left, and may leave a debt. Until the debt is repaid, newer clients get
THROTTLING_QUOTA_EXCEEDED.

All clients of a user share that user's quota; those that have not authenticated are the user
ANONYMOUS. A default quota applies to each user or client id separately.
See Kafka's ClientQuotaManager, its DefaultQuotaCallback, Rate and TokenBucket.

Not done: the quotas `request_percentage` and `connection_creation_rate` are stored and shown, but
have no effect.
Not done: the simulator drops the queued requests of a throttled connection when it closes. On
sockets they are still served, as in Kafka, unless the connection was reset.
Not done: only a request's records count towards a quota, not its other bytes.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING

from minikafka.engine.rates import MOST_US, Rate
from minikafka.engine.timers import Timer, Timers
from minikafka.node import MS, Channel, Request, Unmuted
from minikafka.wire.errors import ErrorCode, KafkaError

if TYPE_CHECKING:
    from minikafka.engine.broker.settings.config import BrokerConfig
    from minikafka.engine.metadata.image import MetadataImage, QuotaEntity
    from minikafka.node import Message

MAX_METERS = 10_000
"""Clients choose their own ids, so the number of meters is limited. At the limit, all are reset."""

Scope = tuple[str | None, str | None]
"""The user and client id that a meter applies to. None matches any value."""


class Bucket:
    """Gains `bound` tokens per second, up to `seconds` times that. Kafka's TokenBucket."""

    __slots__ = ("_filled_at", "seconds", "tokens")

    def __init__(self, seconds: float, bound: float, now: int) -> None:
        self.seconds = seconds
        self.tokens = seconds * bound
        self._filled_at = now

    def fill(self, bound: float, now: int) -> None:
        refill = (now - self._filled_at) / 1_000_000 * bound
        self.tokens = min(self.seconds * bound, self.tokens + refill)
        self._filled_at = now

    def debt_us(self, bound: float) -> int:
        return int(min(-self.tokens * 1_000_000 / bound, MOST_US)) if self.tokens < 0 else 0


class Mutes:
    """The channels that are temporarily muted."""

    def __init__(self, timers: Timers, outbox: list[Message | Unmuted]) -> None:
        self._timers = timers
        self._outbox = outbox
        self._ends: dict[Channel, Timer] = {}

    def __len__(self) -> int:
        return len(self._ends)

    def mute(self, channel: Channel, until: int) -> None:
        self.forget(channel)
        self._ends[channel] = self._timers.at(until, lambda now: self._unmute(channel))

    def forget(self, channel: Channel) -> None:
        timer = self._ends.pop(channel, None)
        if timer is not None:
            self._timers.cancel(timer)

    def _unmute(self, channel: Channel) -> None:
        del self._ends[channel]
        self._outbox.append(Unmuted(channel))


class Quotas:
    """The quotas in the metadata image, and each client's usage."""

    def __init__(self, image: MetadataImage, config: BrokerConfig) -> None:
        self._image = image
        self._config = config
        self._rates: dict[tuple[str, Scope], Rate] = {}
        self._buckets: dict[tuple[str, Scope], Bucket] = {}

    def bound(self, key: str, request: Request) -> tuple[Scope, float] | None:
        """The scope and the limit of the quota that applies to this client, or None."""
        quotas = self._image.quotas
        if quotas:
            user = request.channel.principal.partition(":")[2]
            for entity, scope in _candidates(user, request.client_id or ""):
                bound = quotas.get(entity, {}).get(key)
                if bound is not None:
                    return scope, bound
        return None

    def most_at_once(self, key: str, request: Request) -> float | None:
        """The largest response that can stay within the quota."""
        found = self.bound(key, request)
        config = self._config
        seconds = (config.quota_window_num - 1) * config.quota_window_size_seconds
        return None if found is None else found[1] * seconds

    def charge(self, key: str, request: Request, amount: int, now: int) -> int:
        """Count these bytes. Returns the throttle time in ms."""
        found = self.bound(key, request)
        if found is None:
            return 0
        scope, bound = found
        rate = self._rates.get((key, scope))
        if rate is None:
            if len(self._rates) >= MAX_METERS:
                self._rates.clear()
            window_us = self._config.quota_window_size_seconds * 1_000_000
            rate = self._rates[key, scope] = Rate(window_us, self._config.quota_window_num)
        rate.add(amount, now)
        return rate.excess_us(bound, now) // MS

    def refund(self, key: str, request: Request, amount: int, now: int) -> None:
        """Refund a charge for bytes that were not sent."""
        found = self.bound(key, request)
        if found is not None and (key, found[0]) in self._rates:
            self._rates[key, found[0]].add(-amount, now)

    def changes(self, key: str, request: Request, strict_from: int, now: int) -> Changes:
        """The mutation quota for one request. It is strict from version `strict_from` on."""
        found = self.bound(key, request)
        if found is None:
            return Changes(None, 0.0, strict=False)
        scope, bound = found
        bucket = self._buckets.get((key, scope))
        if bucket is None:
            if len(self._buckets) >= MAX_METERS:
                self._buckets.clear()
            config = self._config
            seconds = (
                config.controller_quota_window_num * config.controller_quota_window_size_seconds
            )
            bucket = self._buckets[key, scope] = Bucket(seconds, bound, now)
        bucket.fill(bound, now)
        return Changes(bucket, bound, strict=request.version >= strict_from)


class Changes:
    """Limits the partition changes in one request. Kafka's ControllerMutationQuota."""

    def __init__(self, bucket: Bucket | None, bound: float, *, strict: bool) -> None:
        self._bucket = bucket
        self._bound = bound
        self._strict = strict

    def charge(self, partitions: int) -> None:
        """Count this many changed partitions. Raises KafkaError THROTTLING_QUOTA_EXCEEDED."""
        if self._bucket is None:
            return
        if self._strict and self._bucket.tokens < 0:
            raise KafkaError(
                ErrorCode.THROTTLING_QUOTA_EXCEEDED, "The throttling quota has been exceeded."
            )
        self._bucket.tokens -= partitions

    @property
    def throttle_time_ms(self) -> int:
        return 0 if self._bucket is None else self._bucket.debt_us(self._bound) // MS


def _candidates(user_name: str, client_id: str) -> Iterator[tuple[QuotaEntity, Scope]]:
    """The entities that match this client, the most specific first, each with its scope."""
    both, user, client = (user_name, client_id), (user_name, None), (None, client_id)
    for name in (user_name, None):
        for own in (client_id, None):
            yield (("client-id", own), ("user", name)), both
        yield (("user", name),), user
    for own in (client_id, None):
        yield (("client-id", own),), client
