"""Random clusters with random faults: the counter is right, and the picture is readable.

THEATRE_SEEDS=100-150 tries other seeds.
"""

from __future__ import annotations

import os
from functools import cache
from pathlib import Path
from random import Random
from typing import Any

import pytest

pytest.importorskip("anywidget", reason="needs the lab extra")

from minikafka.engine.admin import NewTopic
from minikafka.lab.experiments.scenarios import read_all
from minikafka.simulator.replay.fault_phrases import FOR_LINKS, Act
from minikafka.simulator.replay.stories import begin, play
from minikafka.simulator.simulator import Simulator
from minikafka.viz import Theatre
from tests.viz.opened import Opened

pytestmark = pytest.mark.slow

SEEDS = range(*map(int, os.environ.get("THEATRE_SEEDS", "4-8").split("-")))
FAULTS = ("kill", "power", "pause", "isolate", "isolate", "mend", *FOR_LINKS)


@cache
def random_run(seed: int) -> tuple[Simulator, int, list[Any]]:
    """A run that ends with all faults repaired, its partition count, and its sent records."""
    random, sent = Random(seed), []
    brokers, partitions = 1 + seed % 7, random.choice([1, 2, 5])

    def story(sim: Simulator) -> None:
        hosts = sim.cluster(
            brokers, random.choice([0, 0, 1, 3, 5, 7]), broker_session_timeout_ms=2_500,
            group_initial_rebalance_delay_ms=0, offsets_topic_num_partitions=1,
            offsets_topic_replication_factor=1,
        )  # fmt: skip
        configs = {"unclean.leader.election.enable": random.random() < 0.5}
        topic = NewTopic("payments", partitions, random.randint(1, brokers), configs=configs)
        sim.admin().create_topics([topic])
        acks = random.choice([1, "all"])
        producer = sim.producer(
            acks=acks, request_timeout_ms=1_000, metadata_recovery_strategy="none"
        )

        def send() -> None:
            value = b"%d" % len(sent)
            sent.append((value, producer.send("payments", value, key=value)))

        stops = [sim.arrivals(0.005, send)]
        for _ in range(random.randrange(4)):
            consumer = sim.consumer(group_id="billing")
            consumer.subscribe("payments")
            stops.append(sim.arrivals(0.02, consumer.poll))
        ids = range(1, len(hosts) + 1)
        for _ in range(5):
            sim.run(random.randrange(500, 2_000))
            what, nodes = random.choice(FAULTS), random.sample(ids, min(2, len(ids)))
            begin(sim, Act(0, what, *nodes[: 1 + (what in FOR_LINKS)]))
        sim.run(2_000)
        for stop in stops:
            stop()
        for node in ids:
            begin(sim, Act(0, "mend", node))
        sim.run(3_000)
        producer.flush()

    return play(story, seed), partitions, sent


PROBLEMS = """async () => {
  const svg = document.querySelector(".mk-picture svg");
  const range = document.querySelector(".mk-bar input"), found = new Set();
  for (let step = 1; step <= 15; step++) {
    range.value = range.max * step / 15;
    range.dispatchEvent(new Event("input"));
    await new Promise(requestAnimationFrame);
    const texts = [...svg.querySelectorAll("text:not([stroke])")]
      .map(node => [node.textContent, node.getBBox()]);
    texts.forEach(([words, a], i) => {
      if (a.x < 0 || a.x + a.width > svg.viewBox.baseVal.width) found.add(`outside: ${words}`);
      for (const [other, b] of texts.slice(0, i)) {
        const wide = Math.min(a.x + a.width, b.x + b.width) - Math.max(a.x, b.x);
        const tall = Math.min(a.y + a.height, b.y + b.height) - Math.max(a.y, b.y);
        if (wide > 1 && tall > 4) found.add(`${range.value} ms: ${words} overlaps ${other}`);
      }
    });
    const broken = document.querySelector(".mk-widget").innerHTML.match(/.{30}(NaN|undefined)/);
    if (broken) found.add(broken[0]);
  }
  const height = svg.parentNode.offsetHeight + range.closest(".mk-bar").offsetHeight;
  return [...found, ...height > 600 ? [`${height} px tall`] : []];
}"""


@pytest.mark.sample(where=lambda seed: seed == SEEDS[0])
@pytest.mark.parametrize("seed", SEEDS)
def test_the_picture_fits_and_no_texts_overlap(browser: Any, seed: int, tmp_path: Path) -> None:
    opened = Opened.of(browser, Theatre(random_run(seed)[0]), tmp_path)
    for width in (1280, 853):  # the second is 1280 px at 150 %
        opened.page.set_viewport_size({"width": width, "height": 900})
        opened.drawn()
        assert opened.page.evaluate(PROBLEMS) == [], width
    opened.close()


# In the two extra runs, an only replica loses power, and a broker changes its role twice at once.
@pytest.mark.parametrize("seed", [*SEEDS, 1798158908, 1798172657])
def test_lost_records_are_those_that_a_consumer_does_not_find(seed: int) -> None:
    sim, partitions, sent = random_run(seed)
    sim.run(3_000)
    logs = [read_all(sim, "payments", number) for number in range(partitions)]
    results = [(value, future.result()) for value, future in sent if future.error() is None]
    lost = sum(logs[at.partition][at.offset : at.offset + 1] != [value] for value, at in results)
    theatre = Theatre(sim, at_ms=sim.now // 1_000)
    assert theatre.price[:2] == (len(results), lost)
    assert "has no leader" not in theatre.text()
    assert all(until < sim.now for _, until in theatre.stories[0]["leaderless"])
