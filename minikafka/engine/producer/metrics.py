"""The producer's metrics, with Kafka's names.

    metrics = producer.statistics().metrics
    metrics.batch_size_avg, metrics.records_per_request_avg       (15_900.0, 143.0)
    producer.statistics().topics["clicks"].byte_rate              (212.4)
    producer.statistics().nodes[1].request_latency_avg            (1.8)

      metrics.sample.window.ms = 30 s, metrics.num.samples = 2

      ┌────────────────┬─────────┐
      │ 8,000 records  │ 1,000   │ now      averages and maxima: over both windows
      └────────────────┴─────────┘          rates: 9,000 records in 40 s, 225 per second
      0 s              30 s      40 s       totals: since the producer started

Counting happens per batch and per request, never per record, and costs a few additions in the
current window. Averages and rates are computed on demand.

The producer, each topic and each broker have their own windows, which begin with their first event.
Still, a batch is counted only once: its counters are shared by the topic's window and the
producer's window, until one of the two ends (`Meters.counts`).

As in Kafka, a rate's time span is padded with whole windows until it covers metrics.num.samples - 1
of them. A producer that sends 1,000 records per second therefore reports 143 after its first 5
seconds (5,000 in 35 s). To get an accurate rate sooner, subtract two totals.

Sources: `SenderMetricsRegistry`, `SenderMetrics`, `BufferPool`, `Rate`, `SampledStat`.

Not done: the producer's metrics for sockets (requests and bytes, in total and per broker), record
sizes, throttle times, and metadata age.
"""

from __future__ import annotations

from collections import defaultdict, deque
from dataclasses import dataclass
from functools import partial

from minikafka.node import MS

SECOND_US = 1_000_000


@dataclass(frozen=True, slots=True)
class ProducerMetrics:
    """Rates are per second, and times are in ms. None means no data yet (NaN in Kafka)."""

    record_send_rate: float
    record_send_total: int  # includes retries
    record_retry_rate: float
    record_retry_total: int
    record_error_rate: float
    record_error_total: int
    batch_split_rate: float
    batch_split_total: int
    batch_size_avg: float | None  # as sent: compressed, with its header
    batch_size_max: int | None
    records_per_request_avg: float | None
    record_queue_time_avg: float | None  # from opening a batch to sending it
    record_queue_time_max: float | None
    request_latency_avg: float | None
    request_latency_max: float | None
    compression_rate_avg: float | None  # compressed / uncompressed size; lower is better
    requests_in_flight: int
    waiting_threads: int  # waiting for memory
    buffer_total_bytes: int
    buffer_available_bytes: int
    bufferpool_wait_ratio: float  # the fraction of time that sends waited for memory
    bufferpool_wait_time_ns_total: int
    buffer_exhausted_rate: float
    buffer_exhausted_total: int  # records that timed out while waiting for memory


@dataclass(frozen=True, slots=True)
class TopicMetrics:
    """The metrics for one topic (`producer-topic-metrics`)."""

    record_send_rate: float
    record_send_total: int
    byte_rate: float
    byte_total: int
    compression_rate: float | None
    record_retry_rate: float
    record_retry_total: int
    record_error_rate: float
    record_error_total: int


@dataclass(frozen=True, slots=True)
class NodeMetrics:
    """The metrics for one broker (`producer-node-metrics`)."""

    request_latency_avg: float | None
    request_latency_max: float | None


class Counts:
    """The counters for one window, or the sum of several."""

    __slots__ = (
        "batches", "exhausted", "failed", "latency_max_us", "latency_us", "queue_max_us",
        "queue_us", "ratios", "records", "requests", "responses", "retried", "size_bytes",
        "size_max_bytes", "splits", "waited_us",
    )  # fmt: skip

    def __init__(self) -> None:
        self.requests = self.batches = self.records = 0  # sent
        self.size_bytes = self.size_max_bytes = 0  # batch sizes
        self.ratios = 0.0  # the sum of the batches' compression ratios
        self.queue_us = self.queue_max_us = 0  # batch queue times
        self.responses = self.latency_us = self.latency_max_us = 0  # request latencies
        self.retried = self.failed = 0  # records
        self.splits = 0
        self.waited_us = self.exhausted = 0  # time spent waiting for memory; timeouts

    def batch(self, records: int, size_bytes: int, ratio: float, queue_us: int) -> None:
        """Count a sent batch."""
        self.batches += 1
        self.records += records
        self.size_bytes += size_bytes
        self.ratios += ratio
        self.queue_us += queue_us
        if size_bytes > self.size_max_bytes:
            self.size_max_bytes = size_bytes
        if queue_us > self.queue_max_us:
            self.queue_max_us = queue_us

    def answer(self, latency_us: int) -> None:
        self.responses += 1
        self.latency_us += latency_us
        if latency_us > self.latency_max_us:
            self.latency_max_us = latency_us

    def add(self, other: Counts) -> None:
        for name in self.__slots__:
            mine, theirs = getattr(self, name), getattr(other, name)
            setattr(self, name, max(mine, theirs) if "_max_" in name else mine + theirs)


class Meter:
    """The current windows, and the totals of the expired ones."""

    __slots__ = ("_before", "_count", "_ends_at", "_window_us", "_windows")

    def __init__(self, window_ms: int, count: int) -> None:
        self._window_us = max(window_ms * MS, 1)
        self._count = count
        self._windows: deque[tuple[int, list[Counts]]] = deque()  # each with its start time
        self._ends_at = 0  # the end of the last window
        self._before = Counts()

    def at(self, now: int) -> Counts:
        """The current window's counters that belong only to this meter."""
        return self._window(now)[0]

    def share(self, now: int, counts: Counts) -> int:
        """Add shared `counts` to the current window. Returns the end of that window."""
        self._window(now).append(counts)
        return self._ends_at

    def _window(self, now: int) -> list[Counts]:
        if now >= self._ends_at:
            late = (now - self._ends_at) % self._window_us if self._windows else 0
            self._windows.append((now - late, [Counts()]))
            self._ends_at = now - late + self._window_us
            self._forget(now)
        return self._windows[-1][1]

    def _forget(self, now: int) -> None:
        while self._windows and now - self._windows[0][0] >= self._count * self._window_us:
            for counts in self._windows.popleft()[1]:
                self._before.add(counts)
        if not self._windows:
            self._ends_at = 0

    def metrics(
        self, now: int, in_flight: int, waiting: int, total_bytes: int, free_bytes: int
    ) -> ProducerMetrics:
        recent, total, elapsed_us = self._sums(now)
        rate = partial(_rate, elapsed_us)
        return ProducerMetrics(
            record_send_rate=rate(recent.records),
            record_send_total=total.records,
            record_retry_rate=rate(recent.retried),
            record_retry_total=total.retried,
            record_error_rate=rate(recent.failed),
            record_error_total=total.failed,
            batch_split_rate=rate(recent.splits),
            batch_split_total=total.splits,
            batch_size_avg=_per(recent.size_bytes, recent.batches),
            batch_size_max=recent.size_max_bytes if recent.batches else None,
            records_per_request_avg=_per(recent.records, recent.requests),
            record_queue_time_avg=_per(recent.queue_us / MS, recent.batches),
            record_queue_time_max=recent.queue_max_us / MS if recent.batches else None,
            request_latency_avg=_per(recent.latency_us / MS, recent.responses),
            request_latency_max=recent.latency_max_us / MS if recent.responses else None,
            compression_rate_avg=_per(recent.ratios, recent.batches),
            requests_in_flight=in_flight,
            waiting_threads=waiting,
            buffer_total_bytes=total_bytes,
            buffer_available_bytes=free_bytes,
            bufferpool_wait_ratio=recent.waited_us / elapsed_us,
            bufferpool_wait_time_ns_total=total.waited_us * 1_000,
            buffer_exhausted_rate=rate(recent.exhausted),
            buffer_exhausted_total=total.exhausted,
        )

    def of_topic(self, now: int) -> TopicMetrics:
        recent, total, elapsed_us = self._sums(now)
        rate = partial(_rate, elapsed_us)
        return TopicMetrics(
            record_send_rate=rate(recent.records),
            record_send_total=total.records,
            byte_rate=rate(recent.size_bytes),
            byte_total=total.size_bytes,
            compression_rate=_per(recent.ratios, recent.batches),
            record_retry_rate=rate(recent.retried),
            record_retry_total=total.retried,
            record_error_rate=rate(recent.failed),
            record_error_total=total.failed,
        )

    def of_node(self, now: int) -> NodeMetrics:
        recent, _, _ = self._sums(now)
        return NodeMetrics(
            request_latency_avg=_per(recent.latency_us / MS, recent.responses),
            request_latency_max=recent.latency_max_us / MS if recent.responses else None,
        )

    def _sums(self, now: int) -> tuple[Counts, Counts, int]:
        """Return the recent counts, the totals, and the time that the recent counts cover."""
        self._forget(now)
        recent, total = Counts(), Counts()
        for _, window in self._windows:
            for counts in window:
                recent.add(counts)
        total.add(self._before)
        total.add(recent)
        return recent, total, self._elapsed_us(now)

    def _elapsed_us(self, now: int) -> int:
        elapsed = now - self._windows[0][0] if self._windows else 0
        missing = max(0, self._count - 1 - elapsed // self._window_us)
        return elapsed + missing * self._window_us or self._window_us


class Meters:
    """One meter for the producer, and one for each topic (by name) and each broker (by id)."""

    __slots__ = ("_shared", "parts", "total")

    def __init__(self, window_ms: int, count: int) -> None:
        self.total = Meter(window_ms, count)
        self.parts = defaultdict[str | int, Meter](partial(Meter, window_ms, count))
        self._shared: dict[str | int, tuple[int, Counts]] = {}  # each with its end time

    def counts(self, now: int, part: str | int) -> Counts:
        """The counters for a topic or a broker. They also count towards the producer's totals."""
        shared = self._shared.get(part)
        if shared is None or now >= shared[0]:
            counts = Counts()
            ends_at = min(meter.share(now, counts) for meter in (self.total, self.parts[part]))
            shared = self._shared[part] = ends_at, counts
        return shared[1]


def _rate(elapsed_us: int, count: int) -> float:
    return count * SECOND_US / elapsed_us


def _per(total: float, count: int) -> float | None:
    return total / count if count else None
