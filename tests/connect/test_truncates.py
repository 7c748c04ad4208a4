"""A sink's TRUNCATE never removes rows that came from elsewhere."""

import json

import pytest

import minikafka as mk
from tests.connect.databases import Sqlite
from tests.connect.test_database_pipelines import SINK, start

EU, US = "shop.public.eu", "shop.public.us"
ONE_TABLE = {"table.name.format": "eu"}


def router(regex, replacement):
    own = {"type": "RegexRouter", "regex": regex, "replacement": replacement}
    return {"transforms": "r"} | {f"transforms.r.{name}": text for name, text in own.items()}


def truncate_eu(folder, sinks, topics=(EU, US)):
    """The table us gets row 101, eu gets row 1, and eu is truncated. Returns ids and traces."""
    sim, copy = mk.Simulator(seed=1), Sqlite(folder / "b.db")
    sim.broker()
    with sim.admin() as admin:
        admin.create_topics([mk.NewTopic(name, 1, 1) for name in dict.fromkeys(topics)])

    def send(table, op, row):
        source = {"connector": "postgresql", "db": "shop", "schema": "public", "table": table}
        value = {"before": None, "after": row, "source": source, "op": op}
        with sim.producer() as producer:
            topic = topics[table == "us"]
            producer.send(topic, json.dumps(value).encode(), json.dumps(row).encode())

    send("us", "c", {"id": 101})
    send("eu", "c", {"id": 1})
    common = SINK | {"connection.url": copy.url, "delete.enabled": "true", "topics": ""}
    worker, _ = start(sim, folder, {f"out{i}": common | it for i, it in enumerate(sinks)})
    sim.run(6_000)
    send("eu", "t", None)
    sim.run(3_000)
    tasks = [
        task
        for name in worker.connectors.names()
        for task in worker.connectors.status(name)["tasks"]
    ]
    failures = [task["trace"] for task in tasks if task["state"] == "FAILED"]
    return sorted(number for (number,) in copy("SELECT id FROM eu")), failures


@pytest.mark.slow
@pytest.mark.parametrize(
    "sinks",
    [
        [{"topics": f"{EU}, {US}", **ONE_TABLE}],
        [{"topics.regex": r"shop\..*", "tasks.max": "2", **ONE_TABLE}],
        [{"topics": f"{EU},{US}", **router("shop.*", "eu")}],
        [{"topics": EU, **router(r".*\.(.*)", "$1")}, {"topics": US, "table.name.format": "EU"}],
    ],
    ids=["list", "regex", "router", "connectors"],
)
def test_a_table_that_two_topics_feed_is_not_truncated(sinks, tmp_path):
    ids, (trace,) = truncate_eu(tmp_path, sinks)
    assert ids == [1, 101] and f"would also remove the rows of {US}" in trace


@pytest.mark.slow
def test_a_topic_that_two_tables_feed_is_not_truncated(tmp_path):
    ids, (trace,) = truncate_eu(tmp_path, [{"topics": "all", **ONE_TABLE}], ("all", "all"))
    assert ids == [1, 101] and f"would also remove the rows of {US}" in trace


@pytest.mark.slow
@pytest.mark.parametrize("topics", [(EU, US), ("shop.a.eu", "shop.b.us")])
def test_a_table_with_one_origin_is_truncated(topics, tmp_path):
    elsewhere = {"topics": topics[1], "connection.url": f"jdbc:sqlite:{tmp_path / 'c.db'}"}
    sinks = [{"topics.regex": "shop.*", **router(r".*\.(.*)", "$1")}, elsewhere | ONE_TABLE]
    assert truncate_eu(tmp_path, sinks, topics) == ([], [])
