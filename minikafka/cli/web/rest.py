"""The REST proxy: version 2 of Confluent's API, as a program that also runs against Apache Kafka.

    POST /topics/orders            {"records": [{"key": "ada", "value": {"teas": 2}}]}
    GET  /topics/orders/records    [{"topic": "orders", "partition": 0, "offset": 0, …}]

All requests share one producer, so their records share batches. formats.py converts the records,
and consumers.py has the routes of a consumer.

Differs: Confluent's proxy answers a write with 200 even if records have failed. Here 200 means that
all are written.
Not done: version 3 of the API, and the formats that need a schema registry.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Collection, Mapping
from functools import partial
from itertools import accumulate, chain
from math import inf
from typing import Any
from urllib.parse import quote
from uuid import uuid4

from starlette.requests import Request
from starlette.responses import Response
from starlette.routing import Route

from minikafka.cli.web import formats
from minikafka.cli.web.consumers import JOIN_S, POLL_MS, Instance, now_s
from minikafka.cli.web.formats import parameter, read_body
from minikafka.cli.web.server import MAX_BODY_BYTES, HttpError, respond, serve
from minikafka.engine.admin.answers import PartitionDescription
from minikafka.engine.client.arguments import TopicPartition
from minikafka.engine.client.config import AdminConfig
from minikafka.engine.config import Config
from minikafka.engine.consumer.config import ConsumerConfig
from minikafka.engine.consumer.records import ConsumerRecord
from minikafka.engine.launch.credentials import Credentials
from minikafka.engine.producer.config import ProducerConfig
from minikafka.engine.program import App, AsyncConsumer
from minikafka.wire.errors import ErrorCode, KafkaError

MAX_CONSUMERS = 100
"""Each has a thread and connections. Running reads without state have the same limit."""
IDLE_S = 300.0
"""A consumer ends after this time without a request, as in Confluent's proxy."""
API_MS = 10_000
CREATE_MS = 3_000
"""How long a write waits for the broker to create its topic."""
CLOSE_MS = 3_000

INSTANCE = "/consumers/{group}/instances/{name}"
PARTITION = "/topics/{topic}/partitions/{partition}"
V3_STARTS, VERBS = ("", "/kafka"), ("GET", "POST", "PUT", "PATCH", "DELETE")
CONSUMER_CONFIGS = ("auto.offset.reset", "enable.auto.commit", "fetch.min.bytes", "isolation.level")
OWN_CONFIGS = ("acks", "transactional.id", "group.id", "group.instance.id")
"""Status 200 promises acks=all, and clients cannot share these ids."""
ERROR_CODES = {
    ErrorCode.UNKNOWN_TOPIC_OR_PARTITION: 40401,
    ErrorCode.ILLEGAL_GENERATION: 40903,
    ErrorCode.REBALANCE_IN_PROGRESS: 40903,
    ErrorCode.UNKNOWN_MEMBER_ID: 40903,
    ErrorCode.OFFSET_OUT_OF_RANGE: 40903,
    ErrorCode.TOPIC_AUTHORIZATION_FAILED: 40301,
    ErrorCode.GROUP_AUTHORIZATION_FAILED: 40301,
    ErrorCode.CLUSTER_AUTHORIZATION_FAILED: 40301,
    ErrorCode.MESSAGE_TOO_LARGE: 413,
    ErrorCode.INVALID_RECORD: 422,
    ErrorCode.INVALID_REGULAR_EXPRESSION: 422,
    ErrorCode.INVALID_TIMESTAMP: 422,
    ErrorCode.INVALID_TOPIC_EXCEPTION: 422,
}

Handler = Callable[[Request], Awaitable[object]]


async def proxy(
    app: App,
    listen: str,
    on_ready: Callable[[str], object],
    hosts: Collection[str] = (),
    credentials: Credentials | None = None,
    configs: Mapping[str, Any] = {},
) -> None:
    """The program. It runs until it is cancelled. Each client takes the `configs` that it knows."""
    running = Proxy(app, configs)
    await running.admin.describe_cluster()
    expiry = asyncio.create_task(running.end_idle_consumers())
    try:
        others = [Route(f"{start}/v3{{rest:path}}", _only_v2, methods=VERBS) for start in V3_STARTS]
        await serve([*running.routes(), *others], listen, on_ready, hosts, credentials)
    finally:
        expiry.cancel()
        await asyncio.gather(*map(running.end, list(running.instances)), return_exceptions=True)


def _only_v2(request: Request) -> Response:
    raise HttpError(404, "this proxy serves only version 2 of the API; see /openapi.json")


def error_code(error: KafkaError) -> int:
    """Confluent's code for an error. 50003 means that the request may succeed later."""
    return ERROR_CODES.get(error.code, 50003 if error.retriable else 50002)


async def _answer(handler: Handler, request: Request) -> Response:
    if request.method == "HEAD":  # Starlette adds it to GET, and a read would lose its records
        raise HttpError(405, "use GET")
    try:
        result = await handler(request)
    except KafkaError as error:
        raise HttpError(error_code(error), str(error)) from error
    except ValueError as error:  # a client has refused an argument
        raise HttpError(422, str(error)) from error
    if result is None:
        return Response(status_code=204)
    return result if isinstance(result, Response) else respond(result)


class Proxy:
    def __init__(self, app: App, configs: Mapping[str, Any] = {}) -> None:
        def known_to(kind: type[Config]) -> dict[str, Any]:
            names = [name for name in configs if name in kind.TABLE and name not in OWN_CONFIGS]
            return kind.TABLE.parse_given({name: configs[name] for name in names})

        self._app = app
        admin = {"request_timeout_ms": API_MS} | known_to(AdminConfig)
        admin.setdefault("default_api_timeout_ms", max(API_MS, admin["request_timeout_ms"]))
        self.admin = app.admin(**admin)
        producer = {"linger_ms": 0, "max_block_ms": CREATE_MS, "request_timeout_ms": API_MS}
        producer |= known_to(ProducerConfig)
        retries_ms = producer["linger_ms"] + producer["request_timeout_ms"] + 2 * API_MS
        self._producer = app.producer(**{"delivery_timeout_ms": retries_ms} | producer)
        self._member_configs = known_to(ConsumerConfig)
        # A wrong combination must fail at the start, not in each request.
        ConsumerConfig.of(self._member_configs, group_id="g", bootstrap_servers="broker:9092")
        self.instances: dict[tuple[str, str], Instance] = {}
        self._readers = asyncio.Semaphore(MAX_CONSUMERS)

    def routes(self) -> list[Route]:
        of_instance = [
            ("POST", "/subscription", Instance.subscribe),
            ("GET", "/subscription", Instance.subscription),
            ("DELETE", "/subscription", Instance.unsubscribe),
            ("POST", "/assignments", Instance.assign),
            ("GET", "/assignments", Instance.assignment),
            ("POST", "/positions", Instance.seek),
            ("POST", "/positions/beginning", Instance.seek_to_beginning),
            ("POST", "/positions/end", Instance.seek_to_end),
            ("POST", "/offsets", Instance.commit),
            ("GET", "/offsets", Instance.committed),
            ("GET", "/records", Instance.records),
        ]
        table: list[tuple[str, str, Handler]] = [
            ("GET", "/openapi.json", self.openapi),
            ("GET", "/brokers", self.brokers),
            ("GET", "/topics", self.topics),
            ("GET", "/topics/{topic}", self.topic),
            ("POST", "/topics/{topic}", self.write),
            ("GET", "/topics/{topic}/records", self.read),
            ("GET", "/topics/{topic}/partitions", self.partitions),
            ("GET", PARTITION, self.partition),
            ("POST", PARTITION, self.write),
            ("GET", f"{PARTITION}/records", self.read),
            ("GET", f"{PARTITION}/offsets", self.offsets),
            ("POST", "/consumers/{group}", self.create),
            ("DELETE", INSTANCE, self.delete),
            *[
                (verb, INSTANCE + path, partial(self._use, call))
                for verb, path, call in of_instance
            ],
        ]
        return [Route(path, partial(_answer, call), methods=[verb]) for verb, path, call in table]

    # --- metadata ---
    async def openapi(self, request: Request) -> object:
        return formats.OPENAPI

    async def brokers(self, request: Request) -> object:
        return {"brokers": sorted((await self.admin.describe_cluster()).brokers)}

    async def topics(self, request: Request) -> object:
        return sorted(await self.admin.list_topics())

    async def topic(self, request: Request) -> object:
        name, partitions = request.path_params["topic"], await self.partitions(request)
        (found,) = (await self.admin.describe_configs([("topic", name)])).values()
        configs = {key: entry.value for key, entry in found.items()}
        return {"name": name, "configs": configs, "partitions": partitions}

    async def partitions(self, request: Request) -> list[dict[str, Any]]:
        """The topic's partitions, or only the one that the path names."""
        topic, index = request.path_params["topic"], parameter(request, "partition", -1)
        found = await self._describe(topic, index)
        return list(map(_partition_in_json, found if index < 0 else [found[index]]))

    async def _describe(self, topic: str, needed: int) -> tuple[PartitionDescription, ...]:
        found = (await self.admin.describe_topics([topic]))[topic].partitions
        if needed >= len(found):
            raise HttpError(40402, f"topic {topic} has no partition {needed}")
        return found

    async def partition(self, request: Request) -> object:
        return (await self.partitions(request))[0]

    async def _chosen(self, request: Request) -> list[TopicPartition]:
        topic = request.path_params["topic"]
        return [TopicPartition(topic, each["partition"]) for each in await self.partitions(request)]

    async def offsets(self, request: Request) -> object:
        (chosen,) = await self._chosen(request)
        async with self._readers, self._consumer() as consumer:
            return {
                "beginning_offset": (await consumer.beginning_offsets(chosen))[chosen],
                "end_offset": (await consumer.end_offsets(chosen))[chosen],
            }

    # --- records ---
    async def write(self, request: Request) -> object:
        """Check all records before the first is sent, so that bad input writes nothing."""
        topic, form = request.path_params["topic"], formats.written_format(request)
        in_path, records = parameter(request, "partition", -1), []
        for index, given in enumerate((await read_body(request, "Records"))["records"]):
            partition = in_path if in_path >= 0 else given.get("partition")
            record = formats.to_record(given, form, f"body.records[{index}]")
            records.append(record | {"partition": partition})
        await self._require(topic, max((each["partition"] or 0 for each in records), default=0))
        futures, failures = [], []
        try:
            for record in records:
                futures.append(await self._producer.send(topic, **record))
        except KafkaError as error:
            failures = [error] * (len(records) - len(futures))
        await self._producer._wait_for(lambda: all(each.done() for each in futures[::-1]), None)
        outcomes = [each.error() or each for each in futures] + failures
        body = {"offsets": list(map(_outcome_in_json, outcomes))}
        if errors := [each for each in outcomes if isinstance(each, KafkaError)]:
            # An invalid record decides the status, not the valid ones that failed with it.
            errors.sort(key=lambda each: each.code is ErrorCode.OPERATION_NOT_ATTEMPTED)
            code = error_code(errors[0])
            text = f"{len(errors)} of {len(records)} records were not acknowledged: {errors[0]}"
            return respond({"error_code": code, "message": text, **body}, int(str(code)[:3]))
        return body

    async def _require(self, topic: str, partition: int) -> None:
        """The producer's request creates the topic, if the broker allows that."""
        try:
            if partition in await self._producer.partitions_for(topic):
                return
        except KafkaError as error:
            if error.code is not ErrorCode.REQUEST_TIMED_OUT:
                raise
        await self._describe(topic, partition)

    async def read(self, request: Request) -> Response:
        """Read committed records from an offset on, without a group and without state.

        Several partitions are merged by offset. One offset cannot be the position in all of them,
        because a shorter partition's next record would get an offset that the reader has passed.
        """
        form = next(iter(formats.accepted_formats(request)), "plain")
        if form not in formats.FORMATS:
            raise HttpError(40601, f"the formats are {', '.join(formats.FORMATS)}, not {form}")
        offset, count = parameter(request, "offset", 0), parameter(request, "count", 100)
        max_bytes = min(parameter(request, "max_bytes", MAX_BODY_BYTES), MAX_BODY_BYTES)
        until_s = now_s() + parameter(request, "timeout", 0) / 1_000
        chosen = await self._chosen(request)
        if offset > 0 and len(chosen) > 1:
            path = f"/topics/{chosen[0].topic}/partitions/N/records"
            raise HttpError(422, f"each partition has its own offsets, so page through {path}")
        records: list[ConsumerRecord] = []
        page_end = inf
        reader = partial(self._consumer, auto_offset_reset="none", isolation_level="read_committed")
        async with self._readers, reader() as consumer:
            firsts, ends = (
                await consumer.beginning_offsets(chosen),
                await consumer.end_offsets(chosen),
            )
            consumer.assign(chosen)
            for each, end in ends.items():
                wanted = min(offset, end) if offset >= 0 else end + offset
                consumer.seek(each, max(wanted, firsts[each]))
            while not await request.is_disconnected():
                records, page_end = _lowest(records, count, max_bytes, page_end)
                positions = {each: await consumer.position(each) for each in chosen}
                consumer.pause(*[each for each in chosen if positions[each] >= page_end])
                is_behind = any(positions[each] < min(ends[each], page_end) for each in chosen)
                if not is_behind and (records or now_s() >= until_s):
                    break
                if now_s() > until_s + JOIN_S:
                    raise HttpError(50003, f"the records did not arrive within {JOIN_S} s")
                records += [each for each in await consumer.poll(POLL_MS) if each.offset >= offset]
        return formats.page(records[:count], form, max_bytes)[0]

    # --- consumers ---
    def _consumer(self, **configs: Any) -> AsyncConsumer:
        defaults = {
            "allow_auto_create_topics": False,
            "default_api_timeout_ms": API_MS,
            "fetch_max_wait_ms": POLL_MS,
            "fetch_max_bytes": MAX_BODY_BYTES,
        }
        return self._app.consumer(**defaults | configs)

    async def create(self, request: Request) -> object:
        try:
            given = await read_body(request, "Consumer")
            group, name = request.path_params["group"], given.get("name") or f"rest-{uuid4()}"
            if "/" in name or name in (".", "..") or len(name) > 249:
                raise ValueError("the name must fit into a path: no slash, at most 249 characters")
            if not str(given.get("consumer.request.timeout.ms") or 0).isdecimal():
                raise ValueError("consumer.request.timeout.ms must be a number of milliseconds")
            if (group, name) in self.instances:
                raise HttpError(40902, f"group {group} already has a consumer {name}")
            if len(self.instances) >= MAX_CONSUMERS:
                raise HttpError(429, f"the limit of {MAX_CONSUMERS} consumers is reached")
            named = {"enable.auto.commit": given.get("auto.commit.enable"), **given}
            configs = {key: named[key] for key in CONSUMER_CONFIGS if named.get(key) is not None}
            lower = {key.replace(".", "_"): str(value).lower() for key, value in configs.items()}
            consumer = self._consumer(group_id=group, **self._member_configs | lower)
        except (HttpError, ValueError) as error:
            code = getattr(error, "code", 422)
            raise HttpError(42204 if code == 422 else code, str(error)) from error
        self.instances[group, name] = Instance(consumer, self.admin, given)
        path = INSTANCE.format(group=quote(group), name=quote(name))
        return {"instance_id": name, "base_uri": str(request.base_url).rstrip("/") + path}

    def _key(self, request: Request) -> tuple[str, str]:
        group, name = request.path_params["group"], request.path_params["name"]
        if (group, name) not in self.instances:
            hint = f"a consumer ends after {IDLE_S:g} s without a request, and with its proxy"
            raise HttpError(40403, f"group {group} has no consumer {name}; {hint}")
        return group, name

    async def _use(self, method: Callable[..., Awaitable[object]], request: Request) -> object:
        instance = self.instances[self._key(request)]
        async with instance.lock:
            if instance.is_deleted:
                raise HttpError(40403, "the consumer was deleted")
            try:
                return await method(instance, request)
            finally:
                instance.used_at_s = now_s()

    async def delete(self, request: Request) -> None:
        await self.end(self._key(request))

    async def end(self, key: tuple[str, str]) -> None:
        instance = self.instances.pop(key)
        instance.is_deleted = True
        async with instance.lock:
            await instance.consumer.close(CLOSE_MS)

    async def end_idle_consumers(self) -> None:
        while True:
            await asyncio.sleep(1)
            for key in list(self.instances):
                each = self.instances.get(key)
                if each and not each.lock.locked() and now_s() > each.used_at_s + IDLE_S:
                    await self.end(key)


def _lowest(
    records: list[ConsumerRecord], count: int, max_bytes: int, end: float
) -> tuple[list[ConsumerRecord], float]:
    """The records with the lowest offsets that fill a page, and the offset before which it ends.

    `end` is the end so far. The first offset is kept even if its records do not fit.
    """
    records = sorted(records, key=lambda each: (each.offset, each.partition))
    for index, size_bytes in enumerate(accumulate(map(_size_bytes, records))):
        if index >= count or size_bytes > max_bytes:
            end = min(end, max(records[index].offset, records[0].offset + 1))
            break
    return [each for each in records if each.offset < end], end


def _size_bytes(record: ConsumerRecord) -> int:
    parts = record.key, record.value, *chain(*record.headers)
    return sum(len(part or b"") for part in parts)


def _partition_in_json(partition: PartitionDescription) -> dict[str, Any]:
    replicas = [
        {
            "broker": id,
            "leader": id == partition.leader,
            "in_sync": id in partition.in_sync_replicas,
        }
        for id in partition.replicas
    ]
    return {"partition": partition.partition, "leader": partition.leader, "replicas": replicas}


def _outcome_in_json(outcome: Any) -> dict[str, Any]:
    if isinstance(outcome, KafkaError):
        code = 2 if outcome.retriable else 1
        return {"partition": None, "offset": None, "error_code": code, "error": str(outcome)}
    return {
        "partition": outcome.partition,
        "offset": outcome.offset,
        "error_code": None,
        "error": None,
    }
