"""From one SQLite file to another, through workers in the simulator."""

import json
from datetime import UTC, datetime

import pytest

import minikafka as mk
from minikafka.connect import Worker
from tests.connect.databases import Sqlite

SINK = {
    "connector.class": "io.confluent.connect.jdbc.JdbcSinkConnector",
    "topics": "orders",
    "insert.mode": "upsert",
    "pk.mode": "record_key",
    "auto.create": "true",
}
SOURCE = {
    "connector.class": "JdbcSourceConnector",
    "mode": "timestamp+incrementing",
    "timestamp.column.name": "changed",
    "poll.interval.ms": "500",
    "batch.max.rows": "7",
    "transforms": "key",
    "transforms.key.type": "org.apache.kafka.connect.transforms.ValueToKey",
    "transforms.key.fields": "id",
}


def start(sim, folder, connectors, name="worker"):
    small = {"offset_storage_partitions": 4, "status_storage_partitions": 1}
    worker = Worker(connectors, allowed_paths=str(folder), **small)
    process = sim.process(worker, name)
    assert sim.run_until(lambda: worker.is_ready, 60_000)
    return worker, process


def copy_with_faults(seed, folder):
    """Rows change while workers and brokers fail, and the tables end equal. Returns the time."""
    sim, first, second = mk.Simulator(seed=seed), Sqlite(folder / "a.db"), Sqlite(folder / "b.db")
    brokers, random = sim.cluster(3), sim.random_for("faults")
    with sim.admin() as admin:
        admin.create_topics([mk.NewTopic("orders", 2, 3)])
    first("CREATE TABLE orders (id INTEGER PRIMARY KEY, name TEXT, changed TIMESTAMP)")
    connectors = {
        "in": SOURCE | {"connection.url": first.url},
        "out": SINK | {"connection.url": second.url, "tasks.max": "2"},
    }
    processes = [start(sim, folder, connectors, name)[1] for name in "ab"]

    async def shop(app):
        for number in range(40):
            now = datetime.fromtimestamp(app.now_ms // 1000, UTC).replace(tzinfo=None)
            for _ in range(3):
                row = app.random.randrange(50), f"주문 {number}", str(now)
                first("REPLACE INTO orders VALUES (?, ?, ?)", *row)
            await app.sleep(app.random.uniform(0, 1_500))

    writer = sim.process(shop)
    for _ in range(4):
        sim.run(random.uniform(0, 3_000))
        process, broker = random.choice(processes), random.choice(brokers)
        fault = random.choice(["kill", "pause", "broker", "cut"])
        if fault == "cut":
            sim.cut(process.name, broker.name)
        else:
            {"kill": process.kill, "pause": process.pause, "broker": broker.kill}[fault]()
        sim.run(random.choice([100, 2_000, 12_000]))
        repairs = {"kill": process.restart, "pause": process.resume, "broker": broker.restart}
        repairs.get(fault, sim.heal)()
    assert sim.run_until(lambda: not writer.alive, 60_000) and writer.error is None

    def is_equal():
        query = "SELECT * FROM orders ORDER BY id"
        return second("SELECT * FROM sqlite_master") and first(query) == second(query)

    for _ in range(60):
        sim.run(2_000)
        if is_equal():
            break
    assert is_equal(), f"seed {seed}"
    return sim.now


@pytest.mark.slow
@pytest.mark.parametrize("seed", [1])
def test_the_tables_end_equal_under_faults(seed, tmp_path):
    copy_with_faults(seed, tmp_path)


@pytest.mark.release
def test_a_seed_has_one_run(tmp_path_factory):
    assert len({copy_with_faults(3, tmp_path_factory.mktemp("run")) for _ in range(2)}) == 1


@pytest.mark.slow
@pytest.mark.parametrize(
    ("partitions", "state", "left"), [(1, "RUNNING", [2]), (2, "FAILED", None)]
)
def test_a_truncate_needs_a_topic_with_one_partition(partitions, state, left, tmp_path):
    sim, target = mk.Simulator(seed=1), Sqlite(tmp_path / "b.db")
    sim.broker()
    with sim.admin() as admin:
        admin.create_topics([mk.NewTopic("orders", partitions, 1)])
    with sim.producer() as producer:
        for op, row in (("c", {"id": 1}), ("t", None), ("c", {"id": 2})):
            value = {"before": None, "after": row, "source": {}, "op": op}
            producer.send(
                "orders", json.dumps(value).encode(), json.dumps(row).encode(), partition=0
            )
    steps = {"transforms": "flat,name", "transforms.flat.type": "ExtractNewRecordState"}
    steps |= {"transforms.name.type": "RegexRouter", "transforms.name.regex": "(.*)s"}
    steps |= {"transforms.name.replacement": "$1"}
    config = SINK | steps | {"connection.url": target.url, "delete.enabled": "true"}
    worker, _ = start(sim, tmp_path, {"out": config})
    sim.run(10_000)
    (task,) = worker.connectors.status("out")["tasks"]
    assert task["state"] == state
    if left:
        assert [number for (number,) in target('SELECT id FROM "order"')] == left
    else:
        assert "a topic with one partition" in task["trace"]


@pytest.mark.slow
def test_the_status_says_that_the_database_is_missing(tmp_path):
    sim = mk.Simulator(seed=1)
    sim.broker()
    config = SOURCE | {"connection.url": f"jdbc:sqlite:{tmp_path / 'a.db'}"}
    worker, _ = start(sim, tmp_path, {"in": config})
    sim.run(10_000)
    assert "a.db does not exist" in worker.connectors.status("in")["tasks"][0]["trace"]
    Sqlite(tmp_path / "a.db")
    sim.run(15_000)
    assert worker.connectors.status("in")["tasks"][0]["state"] == "RUNNING"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("settings", "step"),
    [
        ({"drop.tombstones": "true"}, "add delete.handling.mode=none"),
        ({"drop.tombstones": "false"}, "add delete.handling.mode=none"),
        ({"delete.handling.mode": "drop"}, "add drop.tombstones=false"),
        ({"drop.tombstones": "true", "delete.handling.mode": "none"}, None),
        ({"drop.tombstones": "true", "delete.tombstone.handling.mode": "tombstone"}, None),
    ],
)
def test_a_task_warns_if_one_older_setting_drops_deletes(settings, step, tmp_path, caplog):
    sim = mk.Simulator(seed=1, trace=False)
    sim.broker(group_initial_rebalance_delay_ms=0)
    sink = SINK | {"connection.url": Sqlite(tmp_path / "a.db").url, "transforms": "row"}
    settings = settings | {"type": "ExtractNewRecordState"}
    sink |= {f"transforms.row.{name}": value for name, value in settings.items()}
    worker, process = start(sim, tmp_path, {"out": sink})
    sim.run(2_000)
    (task,) = worker.connectors.status("out")["tasks"]
    process.kill()
    assert task["state"] == "RUNNING"
    assert task["trace"].endswith(step) if step else "trace" not in task
    assert caplog.text.count("keeps the deleted rows") == bool(step)
