"""Runs the cells of a chapter's section "At work", and starts Apache Kafka for them."""

import json
import linecache
from contextlib import contextmanager
from itertools import dropwhile
from pathlib import Path
from typing import NamedTuple

import pytest

import minikafka as mk
from bench.cluster_servers import ApacheNode, Cluster
from bench.servers import Unavailable, kafka_libraries
from tests.waiting import wait_until

NOTEBOOKS = Path(__file__).parents[2] / "notebooks"
PRINTING = ["01", "02", "05", "06", "09"]
DRAWING = ["00", "01", "04", "08", "09", "12"]


class Cell(NamedTuple):
    code: str
    is_real_time: bool
    printed: str  # the stored output, unless it differs from run to run


def cells_at_work(chapter):
    cells = json.loads(min(NOTEBOOKS.glob(f"{chapter}_*")).read_bytes())["cells"]
    found = []
    for cell in dropwhile(lambda it: "## At work" not in "".join(it["source"]), cells):
        if cell["cell_type"] == "code":
            is_real_time = "real-time" in cell["metadata"].get("tags", ())
            outputs = [] if is_real_time else cell["outputs"]
            assert all("text" in it for it in outputs), 'give a picture the tag "real-time"'
            printed = "".join(line for output in outputs for line in output["text"])
            found.append(Cell("".join(cell["source"]), is_real_time, printed))
    return found


def run(code, names, monkeypatch):
    """Run a cell as a kernel does, which keeps its source for tracebacks."""
    monkeypatch.setitem(linecache.cache, "<cell>", (0, None, code.splitlines(True), "<cell>"))
    exec(compile(code, "<cell>", "exec"), names)


@contextmanager
def apache_kafka(folder, brokers=1, on_start=lambda address: None, controllers=None, **configs):
    try:
        kafka_libraries()
    except Unavailable as error:
        pytest.skip(str(error))
    configs = {"default_replication_factor": 1, "min_insync_replicas": 1} | configs
    texts = {name: str(value) for name, value in configs.items()}
    with Cluster(folder, [ApacheNode] * brokers, controllers, **texts) as cluster:
        on_start(cluster.address)
        with mk.Admin(cluster.address) as admin:  # a node answers before the others have joined
            wait_until(lambda: len(admin.describe_cluster().brokers) == brokers, within_s=90)
        yield cluster


def wait_for_topic(cluster, topic):
    """Apache Kafka's brokers hear of a new topic after its creator has."""
    from confluent_kafka.admin import AdminClient

    for node in cluster.nodes.values():
        settings = {"bootstrap.servers": node.address}
        wait_until(
            lambda it=settings: topic in AdminClient(it).list_topics(timeout=60).topics, within_s=90
        )
    log_of(cluster.address, topic)  # its leader is ready


def log_of(address, topic, **configs):
    """The partition and the value of each record."""
    with mk.Consumer(address, auto_offset_reset="earliest", **configs) as reader:
        reader.assign(reader.partitions_for(topic))
        ends = reader.end_offsets(reader.assignment())
        records = []
        while any(reader.position(partition) < end for partition, end in ends.items()):
            records += reader.poll(500)
    records.sort(key=lambda it: (it.partition, it.offset))
    return [(it.partition, it.value.decode()) for it in records]
