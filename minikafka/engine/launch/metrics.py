"""Serves a broker's metrics over HTTP, in the Prometheus text format.

      minikafka broker --metrics 127.0.0.1:9404 …
      curl 127.0.0.1:9404/metrics

      kafka_server_requests_total{api="Produce"} 120.0
      kafka_server_request_seconds_bucket{api="Fetch",le="0.5"} 37.0
      kafka_server_errors_total{api="Produce",error="MESSAGE_TOO_LARGE"} 1.0
      kafka_log_end_offset{topic="orders",partition="0"} 4711.0
      kafka_server_replicamanager_underreplicatedpartitions 0.0

Without `--metrics`, a broker only counts the requests per API. With it, the driver reports every
request and response to a `Meter`, which records sizes, errors and latency. Latency runs from the
arrival of the complete request until the response is queued for its socket, so it includes the time
that a fetch waits for data. All other metrics are read from the broker at the time of the scrape.

As in Kafka, a broker reports the alarms (alarms.py) of the partitions that it leads, and counts the
ISR changes that it has proposed. A replica that the controller removes, because it has fenced its
broker, is not counted as a shrink. Each controller reports the alarms of the whole cluster.

With MINIKAFKA_HTTP_CREDENTIALS, a scrape needs that password. The metrics name all topics and
groups, so a broker with TLS, SASL or ACLs serves them beyond loopback only with a password.

Differs: Kafka's brokers do not report consumer lag. Here a group's coordinator does, for the
partitions of which it has an in-sync replica.

Not done: Kafka's other JMX metrics, and the phases of a request (queue, local, remote). Rates and
percentiles are left to Prometheus.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from typing import TYPE_CHECKING, Any

from minikafka.engine import alarms
from minikafka.engine.launch.credentials import CHALLENGE, Credentials
from minikafka.engine.runtime.accepting import server_socket
from minikafka.node import WorldStopped
from minikafka.support.extras import needs
from minikafka.wire.messages import REQUESTS

with needs("--metrics", "metrics"):
    from prometheus_client import CollectorRegistry, start_http_server
    from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily, Metric
    from prometheus_client.process_collector import ProcessCollector

    from minikafka.engine.runtime.meter import Meter

if TYPE_CHECKING:
    from minikafka.engine.broker.broker import Broker
    from minikafka.engine.replica.partition import PartitionStatistics
    from minikafka.engine.runtime.tcp import Driver

PER_PARTITION: tuple[tuple[str, str, Callable[[PartitionStatistics], int]], ...] = (
    ("kafka_log_start_offset", "The first offset.", lambda p: p.log_start_offset),
    ("kafka_log_high_watermark", "The end of committed records.", lambda p: p.high_watermark),
    ("kafka_log_end_offset", "The offset of the next record.", lambda p: p.log_end_offset),
    ("kafka_log_size_bytes", "Size of all segments.", lambda p: p.size_bytes),
    ("kafka_log_segments", "Segments.", lambda p: len(p.segments)),
)
OF_BROKERS = (alarms.UNDER_REPLICATED, alarms.UNDER_MIN_ISR, alarms.ISR_SHRINKS, alarms.ISR_EXPANDS)
OF_CONTROLLERS = (alarms.OFFLINE, alarms.ACTIVE_CONTROLLERS, alarms.UNCLEAN_ELECTIONS)


def serve_metrics(
    driver: Driver, broker: Broker, host: str, port: int
) -> tuple[int, Callable[[], None]]:
    """Serve http://host:port/metrics in a thread, and return the port and a stop function.

    While the broker starts or stops, only process metrics are available. Raises OSError
    or ConfigError.
    """
    credentials = Credentials()
    config = broker.config
    listeners = [config.of_listener(each.name) for each in config.every_listener]
    if config.authorizer_class_name or any(it.uses_sasl or it.uses_tls for it in listeners):
        credentials.require_for(host)
    registry = CollectorRegistry(auto_describe=True)  # for /metrics?name[]=…
    server_socket(host, port).close()  # on Windows, the HTTP server would share a busy port
    server, thread = start_http_server(port, host, registry)
    metrics: Any = server.get_app()

    def guarded(request: dict[str, Any], begin: Any) -> Any:
        if credentials.admit(request.get("HTTP_AUTHORIZATION", "")):
            return metrics(request, begin)
        begin("401 Unauthorized", list(CHALLENGE.items()))
        return []

    server.set_app(guarded)  # the registry is empty until the guard is in place
    registry.register(_Collector(driver, broker))  # type: ignore[arg-type, unused-ignore]
    ProcessCollector(registry=registry)
    driver.network.meter = Meter(registry)

    def end() -> None:
        server.shutdown()
        server.server_close()
        thread.join()

    return server.server_port, end


class _Collector:
    def __init__(self, driver: Driver, broker: Broker) -> None:
        self._driver = driver
        self._broker = broker

    def describe(self) -> Iterator[Metric]:
        """Yield the metric families without values. The registry looks them up by name."""
        yield from _families({}, 0, 0, 0, ())
        yield from _alarm_families(dict.fromkeys((*OF_BROKERS, *OF_CONTROLLERS), 0), {})

    def collect(self) -> Iterator[Metric]:
        """Yield the metric families from one consistent snapshot."""
        try:
            self._driver._acquire()
        except WorldStopped:
            return
        try:
            if not self._driver.has_started:
                return
            now = self._broker.statistics() if self._broker.is_open else None
            values, lags = alarms_of(self._broker), lags_of(self._broker)
            counts = dict(self._broker.request_counts)
            connections = self._driver.connection_count
        finally:
            self._driver._release()
        if now is not None:
            yield from _families(
                counts, connections, now.parked_requests, now.fetch_sessions, now.partitions
            )
        yield from _alarm_families(values, lags)


def alarms_of(broker: Broker) -> dict[alarms.Alarm, int]:
    """The alarms that a node with this one's roles reports."""
    values: Counter[alarms.Alarm] = Counter()
    membership = getattr(broker, "membership", None)  # a stand-alone broker has both roles
    reported: list[alarms.Alarm] = []
    if broker.is_open and (membership is None or membership.is_broker):
        reported += OF_BROKERS
        for each in broker.replicas:
            if each.leadership is not None:
                min_isr = each.log.config.min_insync_replicas
                replicas, adding = len(each.image.replicas), len(each.image.adding_replicas)
                values.update(alarms.raised_by(True, replicas, len(each.isr), min_isr, adding))
        values[alarms.ISR_SHRINKS] = broker.replicas.isr_shrinks
        values[alarms.ISR_EXPANDS] = broker.replicas.isr_expands
    if membership is None or membership.listeners:
        reported += OF_CONTROLLERS
        for topic in broker.image.topics.values():
            values[alarms.OFFLINE] += sum(each.leader < 0 for each in topic.partitions.values())
        values[alarms.ACTIVE_CONTROLLERS] = int(broker.is_controller)
        values[alarms.UNCLEAN_ELECTIONS] = broker.unclean_elections
    return {alarm: values[alarm] for alarm in reported}


def lags_of(broker: Broker) -> dict[tuple[str, str, str], int]:
    """The lag of the groups that this broker coordinates, by group, topic and partition."""
    if not broker.is_open:
        return {}
    ends = {
        (each.topic, each.index): each.high_watermark
        for each in broker.replicas
        if broker.config.node_id in each.isr
    }
    return {
        (group, topic, str(index)): alarms.lag(ends[topic, index], committed.value.offset)
        for shard in broker.groups.shards.values()
        if shard.is_loaded
        for group in shard.offsets
        for (topic, index), committed in shard.offsets.of(group).items()
        if (topic, index) in ends
    }


def _alarm_families(
    values: dict[alarms.Alarm, int], lags: dict[tuple[str, str, str], int]
) -> Iterator[Metric]:
    for alarm, value in values.items():
        kind = CounterMetricFamily if alarm in alarms.COUNTERS else GaugeMetricFamily
        yield kind(alarm.metric, alarm.meaning, value)
    labels = ["consumergroup", "topic", "partition"]
    family = GaugeMetricFamily(alarms.LAG.metric, alarms.LAG.meaning, labels=labels)
    for key, lag in lags.items():
        family.add_metric(key, lag)
    yield family


def _families(
    counts: dict[int, int],
    connections: int,
    parked: int,
    sessions: int,
    partitions: Sequence[PartitionStatistics],
) -> Iterator[Metric]:
    requests = CounterMetricFamily("kafka_server_requests", "Requests handled.", labels=["api"])
    for key, count in sorted(counts.items()):
        requests.add_metric([REQUESTS[key].NAME], count)
    yield requests
    yield GaugeMetricFamily("kafka_server_connections", "Open connections.", connections)
    yield GaugeMetricFamily("kafka_server_parked_requests", "Fetches waiting for data.", parked)
    yield GaugeMetricFamily("kafka_server_fetch_sessions", "Fetch sessions (KIP-227).", sessions)
    for name, text, value_of in PER_PARTITION:
        family = GaugeMetricFamily(name, text, labels=["topic", "partition"])
        for partition in partitions:
            family.add_metric([partition.topic, str(partition.partition)], value_of(partition))
        yield family
