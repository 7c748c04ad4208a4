"""100,000 changing rows go from PostgreSQL to SQLite while processes are killed."""

import json
import subprocess
import sys
import time
from contextlib import ExitStack
from random import Random

import pytest

from bench.servers import Minikafka, free_ports
from tests.connect.databases import Sqlite, postgres_server

pytestmark = pytest.mark.real_time

ROWS, KILLS = 100_000, 20

SINK = {
    "connector.class": "io.confluent.connect.jdbc.JdbcSinkConnector",
    "topics": "shop.public.orders",
    "table.name.format": "orders",
    "insert.mode": "upsert",
    "pk.mode": "record_key",
    "delete.enabled": "true",
    "auto.create": "true",
    "tasks.max": "2",
    "errors.retry.delay.max.ms": "1000",
}
SOURCE = {
    "connector.class": "io.debezium.connector.postgresql.PostgresConnector",
    "topic.creation.default.partitions": "2",
    "errors.retry.delay.max.ms": "1000",
}
CREATE = f"""CREATE TABLE orders (id int PRIMARY KEY, name text, price numeric(30,10), note text);
ALTER TABLE orders ALTER note SET STORAGE EXTERNAL;
INSERT INTO orders SELECT n, '주문 ' || n, n / 7.0, CASE n % 500 WHEN 0 THEN repeat('x', 9000) END
FROM generate_series(1, {ROWS}) n"""
CHANGE = """UPDATE orders SET price = price + 0.0000000001 WHERE id % 100 = {a};
UPDATE orders SET name = NULL WHERE id % 500 = 0;
DELETE FROM orders WHERE id % 1000 = {b};
UPDATE orders SET id = id + 1000000 * {round} WHERE id % 1000 = {c} AND id < 1000000;
INSERT INTO orders SELECT -1000 * {round} - n, 'new', n FROM generate_series(1, 100) n"""


class WorkerProcess:
    def __init__(self, broker, folder, port):
        self.folder, self.log = folder, folder / f"worker-{port}.txt"
        self.command = [sys.executable, "-m", "minikafka", "connect", "-b", broker.address]
        self.command += ["--listen", f"127.0.0.1:{port}", "--set", "session.timeout.ms=6000"]
        self.command += ["--set", f"allowed.paths={folder}"]
        self.command += [folder / "in.json", folder / "out.json"]

    def start(self):
        with self.log.open("ab") as log:
            self.process = subprocess.Popen(self.command, stdout=log, stderr=log)

    def kill(self):
        self.process.kill()
        self.process.wait()


def test_the_tables_end_equal(tmp_path):
    random, target, broker = Random(1), Sqlite(tmp_path / "copy.db"), Minikafka(tmp_path / "broker")

    def copied():
        query = "SELECT id, name, price, note FROM orders ORDER BY id"
        return target(query) if target("SELECT * FROM sqlite_master") else []

    def wait_for(condition, seconds):
        end = time.monotonic() + seconds
        while not condition():
            logs = [each.log.read_text(encoding="utf-8")[-2000:] for each in workers]
            assert time.monotonic() < end, "\n".join(logs)
            time.sleep(1)

    with postgres_server() as server, ExitStack() as stack:
        shop = server.database()
        shop(CREATE)
        (tmp_path / "in.json").write_text(json.dumps(SOURCE | shop.capture), encoding="utf-8")
        sink = SINK | {"connection.url": target.url}
        (tmp_path / "out.json").write_text(json.dumps(sink), encoding="utf-8")
        workers = [WorkerProcess(broker, tmp_path, port) for port in free_ports(2)]
        for each in (broker, *workers):
            each.start()
            stack.callback(each.kill)
        wait_for(copied, 120)  # so the first kills fall into the first copy
        for round in range(1, KILLS + 1):
            if round == 6:  # the other kills fall among the changes
                wait_for(lambda: target("SELECT 1 FROM orders WHERE id = -5100"), 600)
            numbers = {"a": random.randrange(100), "b": random.randrange(1, 1000)}
            shop(CHANGE.format(round=round, c=random.choice([0, 500, round]), **numbers))
            time.sleep(random.uniform(0, 0.7))
            victim = broker if round % 3 == 0 else workers[round % 2]
            victim.kill()
            if round == KILLS // 2:
                server.stop()
                server.start()
            victim.start()
            time.sleep(random.uniform(1, 6))
            print(f"round {round}:", *target("SELECT count(*), min(id) FROM orders"))
        expected = shop("SELECT id, name, price, note FROM orders ORDER BY id")
        expected = [(number, name, str(price), note) for number, name, price, note in expected]
        wait_for(lambda: copied() == expected, 600)
        print(f"{len(expected)} rows are equal")
