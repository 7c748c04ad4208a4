"""The REST proxy, judged by confluent-kafka and kafka-bridge-client."""

import asyncio
import re
import signal
import socket
import subprocess
import sys
import time
from base64 import b64decode, b64encode
from functools import partial
from itertools import count
from pathlib import Path

import confluent_kafka
import pytest
import requests
from kafka_bridge_client import KafkaBridgeConsumer, KafkaBridgeProducer

import minikafka as mk
from minikafka.cli.web import formats, rest
from tests.waiting import wait_until

NAMES = (f"name-{n}" for n in count())


def media(form):
    return "application/json" if form == "plain" else f"application/vnd.kafka.{form}.v2+json"


@pytest.fixture(scope="module")
def broker():
    with mk.local_broker(group_initial_rebalance_delay_ms=50) as broker:
        yield broker.address


@pytest.fixture(scope="module")
def start(in_thread):
    def start(address, **more):
        program = partial(rest.proxy, listen="127.0.0.1:0", **more)
        return in_thread(lambda ready: mk.run_async(partial(program, on_ready=ready), address))

    return start


@pytest.fixture(scope="module")
def url(broker, start):
    with start(broker) as url:
        yield url


@pytest.fixture
def topic():
    return next(NAMES)


def write(url, topic, records, form="plain"):
    headers = {"Content-Type": media(form)}
    return requests.post(f"{url}/topics/{topic}", json={"records": records}, headers=headers)


def fill(broker, topic, *values):
    with mk.Producer(broker) as producer:
        for value in values:
            producer.send(topic, value)


def consumer(url, topic, form="json", group=None, **more):
    config = {"format": form, "auto.offset.reset": "earliest", **more}
    base = requests.post(f"{url}/consumers/{group or topic}", json=config).json()["base_uri"]
    assert requests.post(f"{base}/subscription", json={"topics": [topic]}).status_code == 204
    return base


def offsets(url, **query):
    return [each["offset"] for each in requests.get(f"{url}/records", query).json()]


def committed(broker, topic):
    with mk.Admin(broker) as admin:
        return admin.list_consumer_group_offsets(topic)[topic, 0].offset


def code(response):
    assert str(response.json()["error_code"]).startswith(str(response.status_code))
    return response.json()["error_code"]


CASES = {
    "binary": ("/w==", b"\xff", "AAE=", b"\0\1", "gA==", b"\x80"),
    "json": ("k", b'"k"', {"둘": [1.5, None]}, '{"둘":[1.5,null]}'.encode(), "aA==", b"h"),
    "text": ("k", b"k", '둘 "x"', '둘 "x"'.encode(), "aA==", b"h"),
    "plain": ("k", b"k", {"a": "1"}, b'{"a":"1"}', "둘", "둘".encode()),
}


@pytest.mark.parametrize("form", CASES)
def test_confluent_kafka_reads_what_is_written_and_the_reverse(url, broker, topic, form):
    key, key_bytes, value, value_bytes, header, header_bytes = CASES[form]
    headers = [{"key": "h", "value": header}, {"key": "h", "value": None}]
    pairs = [("h", header_bytes), ("h", None)]
    record = {"key": key, "value": value, "headers": headers, "timestamp": 1_700_000_000_123}
    assert write(url, topic, [record], form).json()["offsets"][0]["offset"] == 0
    theirs = confluent_kafka.Consumer(
        {"bootstrap.servers": broker, "group.id": "theirs", "fetch.wait.max.ms": 10}
    )
    theirs.assign([confluent_kafka.TopicPartition(topic, 0, 0)])
    got = theirs.poll(60)
    theirs.close()
    assert (got.key(), got.value(), got.headers()) == (key_bytes, value_bytes, pairs)
    assert got.timestamp()[1] == record["timestamp"]

    producer = confluent_kafka.Producer({"bootstrap.servers": broker})
    producer.produce(topic, value_bytes, key_bytes, headers=pairs, timestamp=record["timestamp"])
    assert producer.flush(60) == 0
    read = requests.get(f"{url}/topics/{topic}/records?offset=1", headers={"Accept": media(form)})
    assert read.json() == [{"topic": topic, "partition": 0, "offset": 1, **record}]


@pytest.mark.parametrize(("dialect", "stored"), [("confluent", 3), ("strimzi", 2)])
def test_kafka_bridge_client_works_in_both_dialects(url, broker, topic, dialect, stored):
    sent = [{"key": "k", "value": b"%d" % n} for n in range(3)]
    assert KafkaBridgeProducer(url, 60).sends(topic, sent, binary=True)
    theirs = KafkaBridgeConsumer(
        topic, bootstrap_server=url, group_id=topic, auto_offset_reset="earliest",
        enable_auto_commit=False, consumer_name="one", proxy=dialect,
    )  # fmt: skip

    async def read():
        async with theirs:
            records = await theirs.poll_records(max_bytes=10_000, timeout=0)
            await theirs.commit()
            return [b64decode(each["value"]) for each in records]

    handlers = {number: signal.getsignal(number) for number in (signal.SIGINT, signal.SIGTERM)}
    try:
        assert asyncio.run(read()) == [b"0", b"1", b"2"]  # the first read is not empty
    finally:
        for number, handler in handlers.items():
            signal.signal(number, handler)
    assert committed(broker, topic) == stored


def test_a_failed_read_skips_nothing(url, broker, topic):
    fill(broker, topic, b"0", b"not JSON", b"2")
    base = consumer(url, topic)
    assert offsets(base) == [0]
    for _ in range(2):
        failed = requests.get(f"{base}/records")
        assert code(failed) == 406 and f"{topic}-0 at offset 1" in failed.text
    assert requests.post(f"{base}/offsets").status_code == 200
    assert committed(broker, topic) == 1
    place = {"topic": topic, "partition": 0}
    requests.post(f"{base}/positions", json={"offsets": [place | {"offset": 2}]})
    assert offsets(base) == [2]
    requests.post(f"{base}/positions/beginning", json={"partitions": [place]})
    assert offsets(base) == [0]


def test_max_bytes_and_head_skip_nothing(url, broker, topic):
    fill(broker, topic, b"x" * 1_000, b"1", b"2")
    base = consumer(url, topic, "text")
    assert requests.head(f"{base}/records").status_code == 405
    assert offsets(base, max_bytes=500) == [0]
    assert offsets(base, max_bytes=150) == [1]
    assert requests.delete(base).status_code == 204
    assert committed(broker, topic) == 2


def test_a_client_that_has_gone_skips_nothing(url, broker, topic):
    fill(broker, topic, b"0")
    base = consumer(url, topic)
    assert offsets(base) == [0]
    with pytest.raises(requests.Timeout):
        requests.get(f"{base}/records?timeout=60000", timeout=0.05)
    fill(broker, topic, b"1")
    assert offsets(base, timeout=10_000) == [1]


def test_only_null_is_a_tombstone_and_numbers_keep_their_digits(url, topic):
    values = ["null", "0", "false", "{}", '""', "0.12345678901234567890123", "1e999"]
    body = '{"records":[' + ",".join(f'{{"value":{each}}}' for each in values) + "]}"
    requests.post(f"{url}/topics/{topic}", body, headers={"Content-Type": media("json")})
    read = partial(requests.get, f"{url}/topics/{topic}/records")
    stored = [each["value"] for each in read(headers={"Accept": media("text")}).json()]
    assert stored == [None, *values[1:]]
    assert all(f'"value":{each},' in read().text for each in values)


@pytest.mark.parametrize(
    ("bad", "expected"),
    [
        ({"value": "not base64"}, 422),
        ({"value": 1234}, 422),
        ({"vaule": "AA=="}, 422),
        ({"partition": 1}, 40402),
        ({"partition": True}, 422),
        ({"timestamp": 1 << 63}, 422),
        ({"headers": [{"value": "AA=="}]}, 422),
        ({"value": b64encode(bytes(formats.MAX_RECORD_BYTES + 1)).decode()}, 413),
        (None, 422),
    ],
)
def test_a_bad_record_writes_nothing(url, topic, bad, expected):
    assert code(write(url, topic, [{"value": "AA=="}, bad], "binary")) == expected
    assert write(url, topic, [{"value": 1}]).json()["offsets"][0]["offset"] == 0


def test_an_invalid_record_decides_the_status_of_its_batch(url, broker, topic):
    with mk.Admin(broker) as admin:
        admin.create_topics(mk.NewTopic(topic, configs={"cleanup.policy": "compact"}))
    assert code(write(url, topic, [{"key": "tea", "value": 1}, {"value": 2}])) == 422


def test_200_means_written(url, broker, topic):
    with mk.Admin(broker) as admin:
        admin.create_topics(mk.NewTopic(topic, 2, configs={"max.message.bytes": 200}))
    response = write(
        url, topic, [{"value": 1, "partition": 0}, {"value": "x" * 500, "partition": 1}]
    )
    assert code(response) == 413
    assert [each["offset"] for each in response.json()["offsets"]] == [0, None]


def test_a_read_without_state(url, broker, topic):
    fill(broker, topic, b"1", b"text", b"3", b"4")
    with mk.Admin(broker) as admin:
        admin.delete_records({(topic, 0): 1})
    path = f"{url}/topics/{topic}/partitions/0"
    assert [each["value"] for each in requests.get(f"{path}/records").json()] == ["text", 3, 4]
    assert (offsets(path, offset=-1), offsets(path, offset=2, count=1)) == ([3], [2])
    assert offsets(path, offset=9) == offsets(path, offset=4, timeout=1) == []
    assert requests.get(f"{path}/offsets").json() == {"beginning_offset": 1, "end_offset": 4}
    replicas = [{"broker": 1, "leader": True, "in_sync": True}]
    described = requests.get(f"{url}/topics/{topic}").json()
    assert described["partitions"] == [{"partition": 0, "leader": 1, "replicas": replicas}]
    assert topic in requests.get(f"{url}/topics").json()


def paging_of_the_manual():
    page = (Path(__file__).parents[3] / "docs" / "rest.md").read_text(encoding="utf-8")
    names = {}
    exec(re.search(r"```python\n(.*?)```", page, re.DOTALL)[1], names)
    return names["read_all"]


@pytest.fixture(scope="module")
def uneven(broker):
    """A topic with gaps, sizes that vary and an empty partition, and its committed values."""
    with mk.Admin(broker) as admin:
        admin.create_topics(mk.NewTopic("uneven", 4))
    values = []
    with mk.Producer(broker, transactional_id="uneven") as producer:
        producer.init_transactions()
        for round in range(6):
            producer.begin_transaction()
            new = [f"{round}-{n}-" + "x" * (n % 7 * 100) for n in range(75)]
            for n, value in enumerate(new):
                producer.send("uneven", value.encode(), partition=(n + round) % 5 % 3)
            producer.flush()
            if round in (1, 5):
                producer.abort_transaction()
            else:
                producer.commit_transaction()
                values += new
    return values


@pytest.mark.parametrize("limits", [{}, {"count": 40}, {"max_bytes": 20_000}])
def test_paging_reads_every_record_once(url, uneven, limits):
    records = paging_of_the_manual()(url, "uneven", **limits)
    assert sorted(each["value"] for each in records) == sorted(uneven)


@pytest.mark.parametrize("limits", [{"count": 1}, {"max_bytes": 1}])
def test_the_smallest_pages_skip_nothing(url, broker, topic, limits):
    with mk.Admin(broker) as admin:
        admin.create_topics(mk.NewTopic(topic, 2))
    write(url, topic, [{"value": n, "partition": n % 2} for n in range(5)])
    records = paging_of_the_manual()(url, topic, **limits)
    assert sorted(each["value"] for each in records) == [0, 1, 2, 3, 4]


def test_one_offset_cannot_page_through_several_partitions(url, broker, topic):
    with mk.Admin(broker) as admin:
        admin.create_topics(mk.NewTopic(topic, 2))
    write(url, topic, [{"value": n, "partition": n % 2} for n in range(5)])
    path = f"{url}/topics/{topic}"
    assert (offsets(path), offsets(path, count=1)) == ([0, 0, 1, 1, 2], [0])
    assert offsets(path, offset=-1) == [1, 2]
    assert code(requests.get(f"{path}/records?offset=3")) == 422


def test_the_clients_get_their_configs(start, broker, topic):
    configs = {
        "group.protocol": "consumer",
        "max.request.size": "500",
        "request.timeout.ms": "60000",
    }
    with start(broker, configs=configs | {"group.id": "ignored"}) as url, mk.Admin(broker) as admin:
        assert code(write(url, topic, [{"value": "x" * 1_000}])) == 413
        write(url, topic, [{"value": 1}])
        assert offsets(consumer(url, topic)) == [0]
        assert admin.list_consumer_groups()[topic].type == "consumer"


def test_paging_reads_a_compacted_topic(start):
    configs = {"cleanup.policy": "compact", "segment.ms": 1, "min.cleanable.dirty.ratio": 0}
    with mk.local_broker(log_cleaner_backoff_ms=20) as broker, start(broker.address) as url:
        with mk.Admin(broker.address) as admin:
            admin.create_topics(mk.NewTopic("t", 2, configs=configs))
        write(url, "t", [{"key": str(n % 8), "value": n, "partition": n % 2} for n in range(300)])
        time.sleep(0.01)  # the next record begins a new segment
        write(url, "t", [{"key": "last", "value": 300 + n, "partition": n} for n in range(2)])
        deadline = time.monotonic() + 60
        while len(offsets(f"{url}/topics/t")) > 10:
            assert time.monotonic() < deadline
        records = paging_of_the_manual()(url, "t", count=3)
        assert sorted(each["value"] for each in records) == [*range(292, 302)]


def test_what_confluents_clients_send_is_accepted_or_explained(url, topic):
    post = partial(requests.post, f"{url}/topics/{topic}", headers={"Content-Type": media("json")})
    body = {"key_schema": None, "value_schema_id": None, "records": [{"value": 1}]}
    assert post(json=body).status_code == 200
    assert "no schema registry" in post(json=body | {"value_schema_id": 1}).json()["message"]
    base = consumer(url, topic, "JSON", **{"auto.offset.reset": "EARLIEST"})
    read = requests.get(f"{base}/records", headers={"Accept": media("json")})
    assert [each["value"] for each in read.json()] == [1]
    for path in "/v3", "/v3/clusters", "/kafka/v3/clusters/a/topics/t/records":
        for response in requests.get(url + path), requests.post(url + path, json={}):
            assert code(response) == 404 and "only version 2" in response.json()["message"]


def test_a_null_setting_of_a_consumer_counts_as_absent(url, broker, topic):
    fill(broker, topic, b"1", b"2")
    settings = {"auto.commit.enable": "false", "enable.auto.commit": None}
    base = consumer(url, topic, **settings)
    assert offsets(base) == [0, 1]
    first = {"offsets": [{"topic": topic, "partition": 0, "offset": 0}]}
    assert requests.post(f"{base}/offsets", json=first).status_code == 200
    requests.delete(base)
    assert offsets(consumer(url, topic, **settings)) == [1]


def test_patterns_and_assignments(url, broker, topic):
    fill(broker, f"{topic}.{'a' * 60}", b"1")
    config = {"auto.offset.reset": "earliest", "auto.commit.enable": "false", "name": "a b?"}
    base = requests.post(f"{url}/consumers/{topic}", json=config).json()["base_uri"]
    requests.post(f"{base}/subscription", json={"topic_pattern": rf"{topic}\.((a*)*b|a+)"})
    assert offsets(base) == [0]
    assigned = requests.get(f"{base}/assignments").json()
    assert code(requests.post(f"{base}/assignments", json=assigned)) == 40903
    requests.delete(f"{base}/subscription")
    assert requests.post(f"{base}/assignments", json=assigned).status_code == 204
    assert offsets(base) == [0]
    requests.post(f"{base}/offsets", json={})
    assert requests.get(f"{base}/offsets", json=assigned).json()["offsets"][0]["offset"] == 1


def test_errors_have_confluents_codes(url, topic):
    create = partial(requests.post, f"{url}/consumers/{topic}")
    base = create(json={"name": "c"}).json()["base_uri"]
    assert code(create(json={"name": "c"})) == 40902
    for bad in {"format": "avro"}, {"auto.offset.reset": "x"}, {"name": "a/b"}, {"nmae": "c"}:
        assert code(create(json=bad)) == 42204
    assert code(requests.get(f"{base}/records")) == 40903
    assert code(requests.get(f"{base}/records", headers={"Accept": media("json")})) == 40601
    assert code(requests.get(f"{base}/records?timeout=soon")) == 422
    assert code(requests.post(f"{base}/subscription", json={"topic_pattern": "("})) == 422
    assert code(requests.get(f"{base}x/records")) == 40403
    assert code(requests.get(f"{url}/topics/{topic}/records")) == 40401
    assert code(write(url, "no spaces", [{}])) == 422
    assert code(write(url, topic, [{}], "avro")) == 415
    assert "Content-Type" in write(url, topic, [{}], "avro").json()["message"]


def test_limits_and_a_broker_that_creates_no_topics(start, monkeypatch):
    for name, value in {"MAX_CONSUMERS": 1, "CREATE_MS": 100}.items():
        monkeypatch.setattr(rest, name, value)
    with mk.local_broker(auto_create_topics_enable=False) as broker, start(broker.address) as url:
        assert code(write(url, "missing", [{}])) == 40401
        create = partial(requests.post, f"{url}/consumers/g")
        base = create().json()["base_uri"]
        assert code(create()) == 429
        monkeypatch.setattr(rest, "now_s", lambda: float("inf"))
        wait_until(lambda: create().ok)
        assert code(requests.get(f"{base}/subscription")) == 40403


def test_the_description_lists_exactly_the_routes(url, broker):
    async def routes(app):
        return {(min(each.methods).lower(), each.path) for each in rest.Proxy(app).routes()}

    paths = requests.get(f"{url}/openapi.json").json()["paths"]
    assert {(verb, path) for path in paths for verb in paths[path]} == mk.run(routes, broker)


@pytest.mark.skipif(sys.platform == "win32", reason="Windows has no SIGTERM")
def test_the_command_prints_its_address_and_commits_when_it_stops(broker, topic):
    fill(broker, topic, b"1")
    command = [sys.executable, "-m", "minikafka", "rest", "-b", broker, "--listen", "127.0.0.1:0"]
    with subprocess.Popen(command, stdout=-1, stderr=-1, text=True) as process:
        try:
            assert offsets(consumer(process.stdout.readline().split()[-1], topic)) == [0]
        finally:
            process.terminate()
        assert (*process.communicate(timeout=60), process.returncode) == ("", "", 0)
    assert committed(broker, topic) == 1


@pytest.mark.parametrize(
    ("setup", "message"),
    [("pass", "choose another address"), ("sys.modules['uvicorn'] = None", 'install ".[rest]"')],
)
def test_the_command_explains_why_it_cannot_start(broker, setup, message):
    script = f"import sys; {setup}; from minikafka.cli import main; main()"
    with socket.create_server(("127.0.0.1", 0)) as busy:
        arguments = ["rest", "-b", broker, "--listen", f"127.0.0.1:{busy.getsockname()[1]}"]
        done = subprocess.run(
            [sys.executable, "-c", script, *arguments], capture_output=True, text=True
        )
    assert done.returncode == 1 and message in done.stderr and done.stderr.count("\n") == 1
