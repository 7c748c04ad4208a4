"""Unmodified confluent-kafka clients use three tiny brokers, which are killed at random."""

import time
from concurrent.futures import ThreadPoolExecutor
from random import Random

import pytest

import minikafka as mk
from minikafka.record.records import records_in
from tests.interop.test_tiny import tiny_cluster
from tests.release.test_kill_rounds import PARTITIONS, TOPIC, Clients, wait_until

pytestmark = pytest.mark.real_time


@pytest.mark.search("seeds", [range(8)])
def test_nothing_is_lost_or_repeated(seeds, tmp_path):
    """Each seed is a round of kills."""
    with tiny_cluster(tmp_path, 3) as nodes, ThreadPoolExecutor(6) as pool:
        address = ",".join(node.address for node in nodes)
        with mk.Admin(address) as admin:
            admin.create_topics([mk.NewTopic(TOPIC, 3, 3)])
        clients = Clients(address)
        history = clients.history

        def ends():
            with clients.lock:
                return {tp: each[-1][0] + 1 for tp, each in history.acknowledged.items()}

        def all_grow():
            before = ends()
            wait_until(
                lambda: all(ends().get(tp, 0) > before.get(tp, 0) + 9 for tp in PARTITIONS),
                "no writes",
            )

        writer = pool.submit(clients.write)
        readers = [pool.submit(clients.read, f"consumer-{number}") for number in (1, 2)]
        try:
            for number in seeds:
                random = Random(number)
                all_grow()
                victims = random.sample(nodes, 1 if number % 2 else random.choice((1, 2, 3)))
                for victim in victims:
                    time.sleep(random.random() / 4)  # at a random moment
                    victim.kill()
                if number % 2:
                    all_grow()  # the others take over
                list(pool.map(type(victim).start, victims))
            clients.stop_writing.set()
            writer.result()
            wait_until(lambda: history.commits == ends(), "the group has not caught up")
        finally:
            clients.stop_writing.set()
            clients.stop_reading.set()
        for reader in readers:
            reader.result()
        with mk.Admin(address) as admin:
            stored = admin.list_consumer_group_offsets("readers")
    history.stored_commits = {tp: stored[tp].offset for tp in PARTITIONS}
    history.subscribed = {TOPIC}
    for number, node in enumerate(nodes, 1):
        for tp in PARTITIONS:
            (file,) = node.data.glob(f"broker-*/{TOPIC}-{tp[1]}/*.log")
            records = {it.offset: (it.key, it.value) for it in records_in(file.read_bytes())}
            history.replicas[tp][f"broker-{number}"] = records
    print(f"{sum(ends().values())} records acknowledged")
    clients.check()
