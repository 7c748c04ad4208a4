"""The search finds the museum's bugs and spares our rules. Sweeps run on Dask, and Ctrl-C works."""

import os
import signal
import subprocess
import sys
import time
from functools import partial

import psutil
import pytest

from minikafka.lab import museum, search, sweep
from minikafka.viz.theatre.stories import failover

SEARCHABLE = [exhibit for exhibit in museum.EXHIBITS.values() if exhibit.acts]
CELL = """
import minikafka as mk
from minikafka.lab import search, sweep

def shop(sim, linger_ms=0, acks="all"):
    sim.cluster(brokers=3, controllers=1, min_insync_replicas=2)
    sim.admin().create_topics([mk.NewTopic("orders", replication_factor=3)])
    till = sim.producer(acks=acks, linger_ms=linger_ms)
    sim.arrivals(0.05, lambda: till.send("orders", b"tea"))
    sim.run(2_000)
"""


def safe_failover(sim):
    """With min.insync.replicas=1, the last replica in sync can lose records in a power failure."""
    sim.cluster = partial(sim.cluster, min_insync_replicas=2)
    failover(sim)


@pytest.mark.parametrize("exhibit", SEARCHABLE, ids=lambda exhibit: exhibit.name)
def test_the_search_finds_an_exhibit_within_500_seeds(exhibit):
    found = exhibit.search(500)
    print(f"\n{exhibit.name}: {found!r}")
    assert found.harm.kind == exhibit.play().harm.kind


@pytest.mark.parametrize(
    "story", [museum.shop, museum.changing_leaders, museum.steady_quorum, safe_failover]
)
@pytest.mark.search("seeds", [range(12)])
def test_the_search_finds_nothing_with_our_rules(story, seeds):
    """Like Apache Kafka, a cluster can lose unflushed records if all replicas stop uncleanly."""

    def with_flushes(sim):
        sim.cluster = partial(sim.cluster, log_flush_interval_messages=1)
        story(sim)

    for seed in seeds:
        found = search(story, seeds=[seed], workers=1)
        if found and "One broker lost power, and another was killed" in found.harm.details:
            found = search(with_flushes, seeds=[seed], workers=1)
        assert not found, found


@pytest.mark.real_time
def test_a_story_from_a_cell_gives_the_same_results_on_dask():
    from distributed import Client, LocalCluster

    cell = {"__name__": "__main__"}
    exec(CELL, cell)
    shop, grid = cell["shop"], {"linger_ms": [0, 50], "acks": [1, "all"]}
    options = {"seeds": 3, "acts": ["1.5 s: kill broker-1"]}
    rows, found = sweep(shop, grid, **options, workers=1), search(shop, {"acks": 1}, workers=1)
    assert found and sweep(shop, grid, **options, workers=2) == rows
    others = {*psutil.Process().children(recursive=True)}  # the servers of earlier tests
    closed = {"host": "127.0.0.1", "dashboard_address": None, "worker_dashboard_address": None}
    with (
        LocalCluster(n_workers=2, threads_per_worker=1, **closed) as cluster,
        Client(cluster) as client,
    ):
        processes = {psutil.Process(), *psutil.Process().children(recursive=True)} - others
        sockets = [each for process in processes for each in process.net_connections("inet")]
        assert {each.laddr.ip for each in sockets if each.status == "LISTEN"} == {"127.0.0.1"}
        for _ in range(2):  # the first search leaves cancelled runs behind
            assert repr(search(shop, {"acks": 1}, workers=client.get_executor())) == repr(found)
        assert sweep(shop, grid, **options, workers=client.get_executor()) == rows


@pytest.mark.real_time
@pytest.mark.skipif(sys.platform == "win32", reason="sends SIGINT to a process group")
@pytest.mark.parametrize("call", ["search(shop, ", "sweep(shop, {'acks': [1]}, "])
def test_ctrl_c_stops_a_script_and_its_workers(call, tmp_path):
    """The script has no `if __name__ == "__main__"`, as a reader's would not."""
    (tmp_path / "script.py").write_text(f"{CELL}{call}seeds=100_000, workers=2)\n")
    command = [sys.executable, str(tmp_path / "script.py")]
    with subprocess.Popen(command, stderr=subprocess.PIPE, text=True, process_group=0) as script:
        time.sleep(6)
        children = psutil.Process(script.pid).children(recursive=True)
        os.killpg(script.pid, signal.SIGINT)
        errors = script.communicate(timeout=5)[1]
    assert len(children) >= 2 and errors.count("KeyboardInterrupt") == 1, errors
    left = psutil.wait_procs(children, 3)[1]
    assert not [child for child in left if child.status() != psutil.STATUS_ZOMBIE]
