"""`minikafka watch` and the alarms against Apache Kafka, and what watching costs.

Run with `-s` to see the figures. Screenshots are in each test's temporary directory.
"""

import json
import time
from collections import Counter
from pathlib import Path
from urllib.request import urlopen

import pytest

import minikafka as mk
from bench.cluster_servers import ApacheNode, Cluster, MinikafkaNode
from bench.servers import free_port, java
from bench.stopwatch import Watch
from minikafka.cli.local_cluster import format_only_controller
from minikafka.engine import alarms
from minikafka.engine.watch.watcher import Watcher
from tests.cli.watching import kill_the_controller_under_a_page, scrape, shows, watching
from tests.waiting import wait_until

pytestmark = pytest.mark.real_time


class Ours(MinikafkaNode):
    def launch(self):
        if self.directory.name == "1":
            format_only_controller(self.file)
        super().launch()

    def command(self):
        self.metrics = f"127.0.0.1:{free_port()}"
        return [*super().command(), "--metrics", self.metrics]

    def alarms(self):
        return scrape(f"http://{self.metrics}/metrics")


class Apache(ApacheNode):
    def command(self):
        program = Path(__file__).with_name("KafkaWithAlarms.java")
        files = self.directory / "server.properties", self.directory / "alarms.txt"
        return java(str(program), *map(str, files), options=self.jvm)

    def alarms(self):
        return scrape((self.directory / "alarms.txt").as_uri())


def test_the_page_shows_apache_kafka_lose_its_controller(browser, tmp_path):
    page = browser.new_page()

    def look(moment):
        for scheme in ("light", "dark"):
            page.emulate_media(color_scheme=scheme)
            page.screenshot(path=tmp_path / f"{moment}-{scheme}.png")

    with Cluster(tmp_path, [ApacheNode] * 3, offsets_topic_num_partitions="3") as cluster:
        kill_the_controller_under_a_page(cluster, page, look)


@pytest.mark.parametrize("kind", [Ours, Apache])
def test_the_same_failures_raise_the_same_alarms(kind, tmp_path):
    """Node 1 is the only controller. The numbers are in the order of `alarms.ALARMS`."""
    configs = {"replica_lag_time_max_ms": "3000", "broker_session_timeout_ms": "12000"}
    with (
        Cluster(tmp_path, [kind] * 3, controllers=1, **configs) as cluster,
        mk.Admin(cluster.nodes[1].address) as admin,
        Watcher(cluster.address) as watcher,
    ):

        def expect(nodes, *numbers):
            def read():
                total = sum((Counter(cluster.nodes[node].alarms()) for node in nodes), Counter())
                return tuple(int(total[alarm.metric]) for alarm in alarms.ALARMS[:7])

            def is_wanted(found):
                if kind is Ours:
                    return found == numbers
                # Kafka does not count an ISR change whose metadata arrives before the response.
                is_at_most = found[4] <= numbers[4] and found[5] <= numbers[5]
                return is_at_most and (found[:4], found[6]) == (numbers[:4], numbers[6])

            found = wait_until(read, is_wanted)
            wait_until(watcher.view, lambda view: tuple(view["alarms"].values())[:4] == numbers[:4])
            print(kind.__name__, found, "watch:", *watcher.view()["alarms"].values())

        def create(name, replicas, **configs):
            topic = mk.NewTopic(name, replicas=[replicas], configs=configs)
            admin.create_topics([topic])

        create("lone", [3])
        create("orders", [1, 2, 3])
        create("strict", [1, 2, 3], **{"min.insync.replicas": "3"})
        create("risky", [2, 3], **{"min.insync.replicas": "1"})
        expect([1, 2, 3], 0, 0, 0, 1, 0, 0, 0)
        with mk.Producer(cluster.address, acks=1) as producer:
            for topic in ("orders", "strict", "risky"):
                producer.send(topic, b"tea").result()
            time.sleep(1)
            cluster.nodes[3].pause()  # the leaders remove it before the controller fences it
            for topic in ("orders", "strict", "risky"):
                producer.send(topic, b"tea").result()
        expect([1, 2], 1, 1, 3, 1, 3, 0, 0)
        cluster.nodes[2].kill()  # the controller removes it, which does not count as a shrink
        expect([1], 2, 2, 2, 1, 2, 0, 0)
        cluster.nodes[3].go_on()
        expect([1, 3], 1, 1, 2, 1, 2, 2, 0)
        admin.elect_leaders([("risky", 0)], unclean=True)
        expect([1, 3], 0, 1, 3, 1, 2, 2, 1)
        assert watcher.view()["alarms"]["UncleanLeaderElections"] == 1


def test_the_cost_and_the_delay_at_3000_partitions(browser, tmp_path):
    with Cluster(tmp_path) as cluster, mk.Admin(cluster.address) as admin:
        for number in range(30):
            admin.create_topics([mk.NewTopic(f"topic-{number:02}", 100, 3)])
        pids = [node.pid for node in cluster.nodes.values()]

        def cpu_percent():
            time.sleep(3)
            with Watch(*pids) as timed:
                time.sleep(15)
            return 100 * timed.cpu_s / timed.wall_s / len(pids)

        idle = cpu_percent()
        with watching(cluster.address) as url, mk.Producer(cluster.address) as producer:
            page = browser.new_page()
            page.goto(url)
            print(f"CPU of a broker: {idle:.1f} % idle, {cpu_percent():.1f} % watched")
            delays = []
            for number in range(1, 21):
                time.sleep(number % 5 / 10)
                producer.send("topic-00", b"tea", partition=0).result()
                start = time.monotonic()
                shows(page, f"HW {number}\ntopic-00-1:")
                delays.append(time.monotonic() - start)
            print(f"delay: median {sorted(delays)[10]:.2f} s, longest {max(delays):.2f} s")
            cluster.nodes[2].kill()
            shows(page, "UnderReplicatedPartitions 3,000")
            page.screenshot(path=tmp_path / "large.png")
            with urlopen(f"{url}/view?rows=100000") as response:
                assert len(json.load(response)["partitions"]) == 512
