"""A wall clock that is set forward by mistake, and then corrected."""

import time

import minikafka as mk
from minikafka.engine.runtime import clock

DAY_NS = 86_400 * 10**9


def test_new_records_are_not_taken_for_old_ones(monkeypatch):
    monkeypatch.setattr(clock, "time_ns", lambda: time.time_ns() + 30 * DAY_NS)
    with mk.local_broker() as broker:
        monkeypatch.undo()
        with mk.Producer(broker.address) as producer:
            producer.send("new", b"v").result()
            producer.send("old", b"v", timestamp_ms=(time.time_ns() - 8 * DAY_NS) // 10**6).result()
        with broker.entered() as now:
            logs = broker.node.replicas.logs
            logs.apply_retention(now)
            assert [logs[name, 0].log_start_offset for name in ("new", "old")] == [0, 1]
