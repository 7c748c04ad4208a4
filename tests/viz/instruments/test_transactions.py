"""Transactions in the log strip, the segment browser and the text picture."""

from __future__ import annotations

from typing import Any

import pytest

pytest.importorskip("anywidget", reason="needs the lab extra")

import minikafka as mk
from minikafka.simulator.replay.stories import play
from minikafka.viz import LogStrip, SegmentBrowser, picture


async def write(app: Any) -> None:
    producer = app.producer(transactional_id="a")
    await producer.init_transactions()
    for end in producer.commit_transaction, producer.abort_transaction, None:
        producer.begin_transaction()
        await producer.send("out", b"tea")
        await producer.flush()
        await (end() if end else app.sleep(60_000))


def story(sim: mk.Simulator) -> None:
    sim.cluster(brokers=3, transaction_state_log_num_partitions=1)
    sim.admin().create_topics([mk.NewTopic("out", replication_factor=3)])
    sim.process(write)
    sim.run(3_000)


@pytest.fixture(scope="module")
def sim() -> mk.Simulator:
    return play(story, 7)


@pytest.mark.slow
def test_the_pictures_agree_with_the_broker(sim: mk.Simulator) -> None:
    text, strip = picture(sim), LogStrip(sim.trace)
    assert text.count("[0+ 1C 2x 3A 4?|") == text.count("LSO 4") == 3 and "__" not in text
    assert all(words in strip.svg() for words in (">tea<", ">commit<", ">abort<", "open"))


def test_the_segment_browser_names_markers(sim: mk.Simulator) -> None:
    still = SegmentBrowser("out-0", files=sim.broker_hosts()[0].files, offset=3).svg()
    assert "1 · commit" in still and "3 · abort" in still
