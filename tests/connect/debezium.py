"""Runs the same connectors in Apache's worker with Debezium and in ours, on one database."""

import json
import time
from contextlib import contextmanager

import minikafka as mk
from bench import connect
from bench.servers import Minikafka
from tests.connect.apache import POSTGRES, apache_worker
from tests.connect.databases import postgres_server
from tests.waiting import wait_until


class Pair:
    def __init__(self, server, broker, workers):
        self.server, self.broker, self.workers, self.count = server, broker, workers, 0

    def run(self, tables, changes, settings):
        """The records of Debezium and ours, by topic. An insert into `public.z` ends a step."""
        db, self.count = self.server.database(), self.count + 1
        db(f"CREATE TABLE z (id int PRIMARY KEY); {tables}")
        names = [f"theirs{self.count}", f"ours{self.count}"]
        for name, worker in zip(names, self.workers, strict=True):
            own = {"topic.prefix": name, "slot.name": name, "publication.name": name}
            usual = {"plugin.name": "pgoutput", "publication.autocreate.mode": "filtered"}
            worker.create(name, POSTGRES, db.capture | usual | own | settings)
        try:
            self._reach(db, names, range(1, 1000))
            for each in changes:
                db(each)
            self._reach(db, names, range(1000, 2000))
            return [self._records(name) for name in names]
        finally:
            for name, worker in zip(names, self.workers, strict=True):
                worker.request("DELETE", f"/connectors/{name}")
            wait_until(
                lambda: not db("SELECT 1 FROM pg_replication_slots WHERE active"), within_s=300
            )

    def _reach(self, db, names, numbers):
        """Write markers until both connectors have sent one of them as a change."""
        for number in numbers:
            db(f"INSERT INTO z VALUES ({number}); UPDATE z SET id = id WHERE id = {number}")
            time.sleep(0.2)
            for name, worker in zip(names, self.workers, strict=True):
                status = worker.request("GET", f"/connectors/{name}/status")[1]
                assert "FAILED" not in status, status
            if all(self._has_sent(name, numbers) for name in names):
                return
        raise AssertionError("a connector sends nothing")

    def _has_sent(self, name, numbers):
        markers = self._read([f"{name}.public.z"], name).get("shop.public.z", ())
        rows = [value["payload"] for _, value, _ in markers]
        return any(each["op"] != "r" and each["after"]["id"] in numbers for each in rows)

    def _records(self, name):
        with mk.Admin(self.broker.address) as admin:
            topics = [each for each in admin.list_topics() if each.startswith(f"{name}.")]
        return self._read([each for each in topics if each != f"{name}.public.z"], name)

    def _read(self, topics, name):
        def parsed(data):
            return data and json.loads(data.decode().replace(name, "shop"))

        found = {}
        with mk.Admin(self.broker.address) as admin:
            topics = {*topics} & {*admin.list_topics()}
        with mk.Consumer(self.broker.address, auto_offset_reset="earliest") as consumer:
            consumer.assign([(each, 0) for each in topics])
            for place, end in (
                consumer.end_offsets(consumer.assignment()) if topics else {}
            ).items():
                while consumer.position(place) < end:
                    for each in consumer.poll(100):
                        headers = {key: value.decode() for key, value in each.headers}
                        record = parsed(each.key), parsed(each.value), headers
                        found.setdefault(each.topic.replace(name, "shop"), []).append(record)
        return found


@contextmanager
def pair(place):
    with (
        postgres_server() as server,
        Minikafka(place / "broker") as broker,
        apache_worker(place / "apache", broker.address) as theirs,
        connect.Worker(place / "ours", broker.address) as ours,
    ):
        yield Pair(server, broker, (theirs, ours))
