"""Workers in the simulator."""

import json
import socket
import subprocess
import sys
from collections import defaultdict
from types import MappingProxyType, SimpleNamespace

import pytest

import minikafka as mk
from minikafka.connect import DataError, Record, RetriableError, Sink, Source, Worker
from minikafka.connect.api import Conflict
from minikafka.engine.config import ConfigError

pytestmark = pytest.mark.slow

NUMBERS = {"connector.class": "Numbers", "tasks.max": 2}
COLLECT = {"connector.class": "Collect", "topics": "numbers", "tasks.max": 2}


def outside():
    """Another system, with a source and a sink for it. The sink keeps only what it has flushed."""
    system = SimpleNamespace(count=0, rows=[], acknowledged=[], error=None, starts=0)

    class Numbers(Source):
        max_tasks = 2

        async def start(self):
            self.partition = {"task": self.context.task}
            self.next = (self.context.offset(self.partition) or {"next": 0})["next"]

        async def poll(self):
            await self.app.sleep(200)
            task, numbers = self.context.task, range(self.next, system.count)[:5]
            system.polled = self.next = self.next + len(numbers)
            return [
                Record(
                    "numbers",
                    [task, number],
                    partition=task,
                    source_partition=self.partition,
                    source_offset={"next": number + 1},
                )
                for number in numbers
            ]

        def acknowledged(self, record, offset):
            system.acknowledged.append((*record.value, offset))

    class Collect(Sink):
        async def start(self):
            self.buffer = []
            system.starts += 1
            if system.error is not None:
                raise system.error

        async def put(self, records):
            for record in records:
                if record.value == "unwanted":
                    self.context.reject(record, DataError("no such column"))
                else:
                    self.buffer.append(record.value)
            await self.app.sleep(100)

        async def flush(self):
            system.rows += self.buffer
            self.buffer = []

    system.plugins = [Numbers, Collect]
    return system


def cluster(seed=1, brokers=1):
    sim = mk.Simulator(seed=seed)
    hosts = sim.cluster(brokers) if brokers > 1 else [sim.broker()]
    with sim.admin() as admin:
        admin.create_topics([mk.NewTopic("numbers", 2, brokers)])
    return sim, hosts


def start(sim, system, connectors=None, name=None, **settings):
    worker = Worker(connectors, plugins=system.plugins, **settings)
    process = sim.process(worker, name)
    assert sim.run_until(lambda: worker.is_ready, 60_000)
    return worker, process


def call(sim, worker, change):
    child = worker.soon(change)
    assert sim.run_until(lambda: not child.alive, 60_000)
    sim.run(1_500)
    if child.error is not None:
        raise child.error
    return child.result


def states(worker, name):
    status = worker.connectors.status(name)
    return [each["state"] for each in (status["connector"], *status["tasks"])]


def read(sim, topic):
    with sim.consumer(auto_offset_reset="earliest", consumer_timeout_ms=500) as consumer:
        consumer.assign(consumer.partitions_for(topic))
        return list(consumer)


def write(sim, *values):
    with sim.producer() as producer:
        for value in values:
            producer.send("numbers", value, b'"k"', partition=0, headers={"h": b"1"})


def run_with_faults(seed):
    """Every number arrives, and none arrives before all smaller ones of its task."""
    (sim, brokers), system = cluster(seed, brokers=3), outside()
    small = {"offset_storage_partitions": 4, "status_storage_partitions": 1}
    connectors = {"numbers": NUMBERS, "collect": COLLECT}
    workers = {name: start(sim, system, connectors, name, **small) for name in "ab"}
    random = sim.random_for("faults")
    sim.run(3_000)
    for _ in range(4):
        system.count += 30
        sim.run(random.uniform(0, 1_500))
        process, broker = workers[random.choice("ab")][1], random.choice(brokers)
        others = [each.name for each in brokers if each is broker or random.random() < 0.5]
        fault, repair = random.choice(
            [
                (process.kill, process.restart),
                (process.pause, process.resume),
                (broker.kill, broker.restart),
                (lambda: [sim.cut(process.name, each) for each in others], sim.heal),  # noqa: B023
            ]
        )
        fault()
        sim.run(random.choice([100, 3_000, 14_000]))
        repair()
    expected = {(task, number) for task in (0, 1) for number in range(system.count)}
    for _ in range(120):
        sim.run(1_000)
        healthy = all(
            worker.is_ready and states(worker, name) == ["RUNNING"] * 3
            for worker, _ in workers.values()
            for name in connectors
        )
        if healthy and set(map(tuple, system.rows)) == expected:
            break
    assert set(map(tuple, system.rows)) == expected
    assert healthy
    assert all(process.alive for _, process in workers.values())
    reached = defaultdict(int)
    for task, number in system.rows:
        assert number <= reached[task]
        reached[task] = max(reached[task], number + 1)


@pytest.mark.sample(where=lambda seed: seed == 1)
@pytest.mark.parametrize("seed", [1, 2])
def test_faults_lose_no_record(seed):
    run_with_faults(seed)


@pytest.mark.parametrize("fault", ["cut", "cut and kill", "pause"])
def test_no_old_record_or_offset_follows_those_of_a_successor(fault):
    (sim, (broker,)), system = cluster(), outside()
    source = {"connector.class": "Numbers", "producer.override.linger.ms": 100}
    workers = [start(sim, system, {"n": source}, name) for name in "ab"]
    system.count = 1
    sim.run(8_000)
    owner = workers[0][0].connectors.status("n")["tasks"][0]["worker_id"]
    process = workers["ab".index(owner)][1]
    system.count = 2
    if fault == "pause":  # while the record lingers
        assert sim.run_until(lambda: system.polled == 2, 1_000)
        sim.run(10)
        process.pause()
    else:
        sim.cut(owner, broker.name)
        sim.run(1_000)
        if fault == "cut and kill":
            process.kill()
    system.count = 4
    sim.run(15_000)
    process.resume() if fault == "pause" else sim.heal()
    sim.run(5_000)
    assert [json.loads(each.value)["payload"][1] for each in read(sim, "numbers")] == [0, 1, 2, 3]


def test_a_late_offset_does_not_replace_that_of_a_successor():
    (sim, (broker,)), system = cluster(), outside()
    workers = [start(sim, system, {"n": {"connector.class": "Numbers"}}, name) for name in "ab"]
    system.count = 1
    sim.run(8_000)
    system.count = 2
    assert sim.run_until(lambda: len(system.acknowledged) == 2, 1_000)
    sim.cut(workers[0][0].connectors.status("n")["tasks"][0]["worker_id"], broker.name)
    system.count = 4
    sim.run(15_000)
    sim.heal()
    sim.run(5_000)
    offsets = [json.loads(each.value) for each in read(sim, "connect-offsets")]
    assert offsets == [{"next": 1}, {"next": 4}]


@pytest.mark.real_time
def test_a_producer_with_a_lease_resets_its_connections():
    async def send(app):
        producer = app.producer(max_block_ms=100)
        producer.send_only_while(lambda: True)
        with pytest.raises(mk.KafkaError):
            await producer.send("t", b"")
        connection, _ = await app.blocking(server.accept)
        await app.blocking(connection.recv, 1)
        await producer.close(0)
        return connection

    with socket.create_server(("127.0.0.1", 0)) as server:
        connection = mk.run(send, f"127.0.0.1:{server.getsockname()[1]}")
    with connection, pytest.raises(ConnectionResetError):
        while connection.recv(1 << 16):
            pass


def test_the_internal_topics_have_kafkas_formats():
    (sim, _), system = cluster(), outside()
    system.count = 2
    worker, _ = start(sim, system, {"n": {"connector.class": "Numbers"}}, "a")
    sim.run(5_000)
    call(sim, worker, worker.connectors.set_state("n", "STOPPED"))
    configs, offsets, statuses = (
        {record.key.decode(): record.value for record in read(sim, f"connect-{kind}")}
        for kind in ("configs", "offsets", "status")
    )
    properties = b'{"properties":{"connector.class":"Numbers","name":"n"}}'
    assert configs == {
        "connector-n": properties,
        "task-n-0": properties,
        "commit-n": b'{"tasks":1}',
        "target-state-n": b'{"state":"PAUSED","state.v2":"STOPPED"}',
    }
    assert offsets == {'["n",{"task":0}]': b'{"next":2}'}
    assert {*statuses} == {
        "status-connector-n",
        "status-task-n-0",
        "status-topic-numbers:connector-n",
    }
    status = json.loads(statuses["status-connector-n"])
    assert {*status} == {"state", "trace", "worker_id", "generation", "version"}
    assert (status["state"], status["worker_id"]) == ("STOPPED", "a")
    assert read(sim, "numbers")[0].value == b'{"schema":null,"payload":[0,0]}'
    assert system.acknowledged == [(0, 0, 0), (0, 1, 1)]


def test_two_workers_share_the_tasks_and_take_over():
    (sim, _), system = cluster(), outside()
    (_, a), (worker, _) = (start(sim, system, {"n": NUMBERS, "c": COLLECT}, name) for name in "ab")

    def owners():
        return sorted(each["worker_id"] for each in worker.connectors.status("n")["tasks"])

    system.count = 3
    sim.run(9_000)
    assert owners() == ["a", "b"]
    a.kill()
    system.count = 6
    sim.run(14_000)
    assert owners() == ["b", "b"]
    assert sorted(system.rows) == [[task, number] for task in (0, 1) for number in range(6)]


def test_a_restarted_worker_does_not_wait_for_its_old_session():
    (sim, _), system = cluster(), outside()
    _, process = start(sim, system, {"n": NUMBERS, "c": COLLECT})
    sim.run(5_000)
    process.kill()
    process.restart()
    system.count = 1
    sim.run(2_000)
    assert len(system.rows) == 2


def test_a_worker_that_has_lost_its_tasks_writes_nothing_more():
    (sim, _), system = cluster(), outside()
    (_, a), _ = (start(sim, system, {"n": NUMBERS, "c": COLLECT}, name) for name in "ab")
    sim.run(9_000)
    a.pause()
    system.count = 3
    sim.run(14_000)
    a.resume()
    sim.run(5_000)
    assert len(read(sim, "numbers")) == len(system.rows) == 6


def change_tasks_max(seed, counts, frozen_ms, recreates=False):
    """Each partition holds one row, whose versions must be stored in order.

    A worker is frozen while the other one changes the sink's config and the rows change twice.
    """
    (sim, _), stored = cluster(seed), {0: [], 1: []}

    class Rows(Sink):
        async def put(self, records):
            for record in records:
                stored[record.partition].append(record.value)

    def update(version):
        with sim.producer() as producer:
            for partition in stored:
                producer.send("numbers", b"%d" % version, partition=partition)

    config = {"connector.class": "Rows", "topics": "numbers", "tasks.max": counts[0]}
    system = SimpleNamespace(plugins=[Rows])
    workers = [start(sim, system, {"rows": config}, name) for name in "ab"]
    sim.run(8_000)
    (_, process), (other, _) = workers[:: 1 if seed % 2 else -1]

    async def change():
        for count in counts[1:]:
            if recreates:
                await other.connectors.delete("rows")
            await other.connectors.put("rows", config | {"tasks.max": count})

    process.pause()
    other.soon(change())
    for version in 1, 2:
        update(version)
        sim.run(frozen_ms / 2)
    process.resume()
    sim.run(15_000)
    assert [versions[-1] for versions in stored.values()] == [2, 2]
    assert all(versions == sorted(versions) for versions in stored.values())
    assert states(other, "rows") == ["RUNNING"] * (1 + counts[-1])
    call(sim, other, other.connectors.delete("rows"))
    assert not other.connectors.store.switches


@pytest.mark.sample(where=lambda seed: seed == 1)
@pytest.mark.parametrize("seed", [1, 2])
@pytest.mark.parametrize("counts", [(1, 2), (2, 1), (2, 3, 1)])
def test_a_change_of_tasks_max_leaves_no_stale_row(seed, counts):
    change_tasks_max(seed, counts, 2_500, recreates=len(counts) > 2)


def test_the_place_of_a_bad_record_is_readable():
    class Unplaced(Source):
        async def poll(self):
            return [Record("numbers", object(), source_offset=MappingProxyType({"n": 1}))]

    sim, _ = cluster()
    system = SimpleNamespace(plugins=[Unplaced])
    worker, _ = start(sim, system, {"s": {"connector.class": "Unplaced"}})
    sim.run(5_000)
    first = worker.connectors.status("s")["connector"]["trace"].partition("\n")[0]
    assert first.endswith('(a record for numbers at {"n":1})')


def test_only_one_of_two_concurrent_creations_succeeds():
    (sim, _), system = cluster(), outside()
    workers = [start(sim, system, name=name)[0] for name in "ab"]
    for _ in range(2):  # the name is free again after a deletion
        calls = [
            worker.soon(worker.connectors.create("c", {**COLLECT, "topics": topic}))
            for worker, topic in zip(workers * 2, "wxyz", strict=True)
        ]
        sim.run(1_000)
        (winner,) = (each.result for each in calls if not isinstance(each.error, Conflict))
        assert [worker.connectors.info("c") for worker in workers] == [winner, winner]
        call(sim, workers[0], workers[0].connectors.delete("c"))


def test_a_system_that_is_down_is_retried_and_the_status_says_so():
    (sim, _), system = cluster(), outside()
    system.error = RetriableError("the database is down")
    write(sim, b"1")
    worker, _ = start(sim, system, {"c": {**COLLECT, "tasks.max": 1}})
    sim.run(20_000)
    assert states(worker, "c") == ["RUNNING", "RESTARTING"]
    assert "the database is down" in worker.connectors.task_status("c", 0)["trace"]
    assert 4 < system.starts < 9
    system.error = None
    sim.run(11_000)
    assert (states(worker, "c"), system.rows) == (["RUNNING", "RUNNING"], [1])


def test_a_bad_record_fails_the_task_and_its_connector():
    (sim, _), system = cluster(), outside()
    write(sim, b'{"plain":1}', b"{broken", b"3")
    worker, _ = start(sim, system, {"c": {**COLLECT, "tasks.max": 1}})
    connectors = worker.connectors
    sim.run(5_000)
    call(sim, worker, connectors.restart("c", only_failed=True))
    assert (states(worker, "c"), system.starts) == (["FAILED", "FAILED"], 2)
    assert "at offset 1 of numbers-0" in connectors.status("c")["connector"]["trace"]
    assert system.rows == [{"plain": 1}]
    (stored,) = call(sim, worker, connectors.offsets("c"))
    skip = [{**stored, "offset": {"kafka_offset": 2}}]
    with pytest.raises(ConfigError, match="stop the connector"):
        call(sim, worker, connectors.alter_offsets("c", skip))
    call(sim, worker, connectors.set_state("c", "STOPPED"))
    call(sim, worker, connectors.alter_offsets("c", skip))
    call(sim, worker, connectors.set_state("c", "RUNNING"))
    assert (states(worker, "c"), system.rows) == (["RUNNING", "RUNNING"], [{"plain": 1}, 3])


def test_a_dead_letter_keeps_its_bytes_and_says_what_was_wrong():
    (sim, _), system = cluster(), outside()
    write(sim, b"1", b"{broken", b'"unwanted"', b"4")
    errors = {
        "errors.tolerance": "all",
        "errors.deadletterqueue.topic.name": "dead",
        "errors.deadletterqueue.context.headers.enable": True,
    }
    start(sim, system, {"c": COLLECT | errors})
    sim.run(6_000)
    assert system.rows == [1, 4]
    letters = read(sim, "dead")
    assert [(each.key, each.value) for each in letters] == [
        (b'"k"', b"{broken"),
        (b'"k"', b'"unwanted"'),
    ]
    first, second = (
        {name.removeprefix("__connect.errors."): value for name, value in each.headers}
        for each in letters
    )
    assert (len(first), first["h"], first["offset"]) == (11, b"1", b"1")
    assert (first["stage"], second["stage"]) == (b"VALUE_CONVERTER", b"TASK_PUT")
    assert b"no such column" in second["exception.message"]


def test_offsets_outlive_a_deleted_connector_until_they_are_reset():
    (sim, _), system = cluster(), outside()
    system.count = 1
    worker, _ = start(sim, system, {"n": NUMBERS})
    connectors = worker.connectors
    sim.run(5_000)
    call(sim, worker, connectors.delete("n"))
    assert (connectors.names(), connectors.topics("n")) == ([], [])
    call(sim, worker, connectors.create("n", NUMBERS))
    call(sim, worker, connectors.set_state("n", "PAUSED"))
    assert (states(worker, "n"), len(system.acknowledged)) == (["PAUSED"] * 3, 2)
    call(sim, worker, connectors.set_state("n", "STOPPED"))
    call(sim, worker, connectors.alter_offsets("n", None))
    call(sim, worker, connectors.set_state("n", "RUNNING"))
    assert len(system.acknowledged) == 4


def test_a_sink_finds_new_topics_and_partitions():
    (sim, _), system = cluster(), outside()
    start(
        sim, system, {"c": {"connector.class": "Collect", "topics.regex": "num.*", "tasks.max": 3}}
    )
    write(sim, b"1")
    sim.run(5_000)
    sim.admin().create_partitions({"numbers": 4})
    with sim.producer() as producer:
        producer.send("numbers", b"2", partition=3)
        producer.send("numerals", b"3")
        producer.send("other", b"4")
    sim.run(5_000)
    assert sorted(system.rows) == [1, 2, 3]


def test_a_task_that_does_not_stop_is_cancelled():
    stopped = []

    class Stuck(Source):
        async def poll(self):
            await self.app.sleep(1e9)

        async def stop(self):
            stopped.append(True)

    sim, _ = cluster()
    worker, _ = start(sim, SimpleNamespace(plugins=[Stuck]), {"s": {"connector.class": "Stuck"}})
    sim.run(4_000)
    call(sim, worker, worker.connectors.set_state("s", "PAUSED"))
    sim.run(5_000)
    assert (states(worker, "s"), stopped) == (["PAUSED", "PAUSED"], [True])


def test_offsets_change_only_after_a_starting_task_has_stopped():
    class Slow(Source):
        async def start(self):
            await self.app.sleep(4_000)

    sim, _ = cluster()
    worker, _ = start(sim, SimpleNamespace(plugins=[Slow]), {"s": {"connector.class": "Slow"}})
    sim.run(4_000)

    async def stop_and_reset():
        await worker.connectors.set_state("s", "STOPPED")
        await worker.connectors.alter_offsets("s", None)
        return states(worker, "s")

    assert call(sim, worker, stop_and_reset()) == ["STOPPED"]


def test_a_worker_refuses_a_topic_that_would_lose_its_configs():
    sim, _ = cluster()
    sim.expect(ConfigError)
    process = sim.process(Worker(config_storage_topic="numbers"))
    sim.run(2_000)
    assert "cleanup.policy=compact" in str(process.error)


def test_the_core_loads_nothing_of_connect():
    code = (
        "import sys, minikafka, minikafka.cli.main, minikafka.cli.broker\n"
        "import minikafka.engine.launch.serve\n"
        "print([name for name in sys.modules if name.startswith('minikafka.connect')])"
    )
    assert subprocess.check_output([sys.executable, "-c", code], text=True).strip() == "[]"


@pytest.mark.parametrize("protocol", ["classic", "consumer"])
def test_a_sink_survives_refused_commits(protocol):
    """The coordinator refuses a sink's commits while somebody else is a member of its group."""
    (sim, _), system = cluster(), outside()
    worker, _ = start(sim, system, {"collect": COLLECT})
    admin = sim.admin()
    with sim.consumer(
        group_id="connect-collect", group_protocol=protocol, enable_auto_commit=False
    ) as visitor:
        visitor.subscribe("numbers")
        visitor.poll(5_000)
        for value in b"1", b"2":
            write(sim, value)
            visitor.poll(1_000)
            sim.run(2_000)
        assert admin.list_consumer_group_offsets("connect-collect") == {}
    sim.run(2_000)
    assert system.rows == [1, 2]
    assert states(worker, "collect") == ["RUNNING"] * 3
    assert admin.list_consumer_group_offsets("connect-collect")["numbers", 0].offset == 2


def test_a_source_creates_its_topic_with_the_cleanup_policy_of_its_settings():
    sim, system = mk.Simulator(seed=1), outside()
    sim.broker()
    creation = {"partitions": 2, "cleanup.policy": "compact,delete", "compression.type": "gzip"}
    settings = {f"topic.creation.default.{name}": value for name, value in creation.items()}
    system.count = 1
    start(sim, system, {"numbers": NUMBERS | settings})
    sim.run(20_000)
    (configs,) = sim.admin().describe_configs([("topic", "numbers")]).values()
    assert configs["cleanup.policy"].value == "compact,delete"
    assert configs["compression.type"].value == "gzip"
