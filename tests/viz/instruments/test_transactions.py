"""Programs and transactions in the theatre, the log strip and the text picture."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

import pytest

pytest.importorskip("anywidget", reason="needs the lab extra")

import minikafka as mk
from minikafka.simulator.replay.stories import play
from minikafka.viz import LogStrip, SegmentBrowser, Theatre, picture
from tests.viz.opened import Opened

from .test_theatre import KERNEL, RESPOND

NAME = "my.app (1)"


async def write(app: Any) -> None:
    producer = app.producer(transactional_id="a")
    await producer.init_transactions()
    for end in producer.commit_transaction, producer.abort_transaction, None:
        producer.begin_transaction()
        await producer.send("out", b"tea")
        await producer.flush()
        await (end() if end else app.sleep(60_000))


async def fail(app: Any) -> None:
    raise KeyError("<b>price")


def story(sim: mk.Simulator) -> None:
    sim.cluster(brokers=3, transaction_state_log_num_partitions=1)
    sim.admin().create_topics([mk.NewTopic("out", replication_factor=3)])
    sim.process(write, NAME)
    sim.process(fail)
    sim.run(3_000)


@pytest.fixture(scope="module")
def theatre() -> Theatre:
    return Theatre(story, at_ms=4_300)


@pytest.mark.slow
def test_the_pictures_agree_with_the_broker(theatre: Theatre) -> None:
    assert theatre.sim is not None
    text, strip = picture(theatre.sim), LogStrip(theatre.sim.trace)
    assert text.count("[0+ 1C 2x 3A 4?|") == text.count("LSO 4") == 3 and "__" not in text
    assert all(words in theatre.svg() for words in ("LSO 4", ">C<", ">A<", "open transaction"))
    assert all(words in strip.svg() for words in (">tea<", ">commit<", ">abort<", "open"))


def test_the_segment_browser_names_markers(theatre: Theatre) -> None:
    still = SegmentBrowser("out-0", files=theatre.sim.broker_hosts()[0].files, offset=3).svg()
    assert "1 · commit" in still and "3 · abort" in still


def test_a_program_is_one_node(theatre: Theatre) -> None:
    scene = theatre.stories[0]
    assert scene["producers"] == [NAME] and "-producer-" not in json.dumps(scene["messages"])
    assert f"program {NAME}: running; program fail-1: failed" in theatre.text()
    assert "KeyError(" in theatre.svg() and "<b>" not in theatre.svg()


@pytest.mark.usefixtures("expected_failures")
@pytest.mark.slow
def test_a_fork_is_the_run_from_time_0() -> None:
    acts = [f"3 s: kill program {NAME}", f"3.5 s: restart program {NAME}"]
    forked = Theatre(story, acts=acts)
    assert [each[:4] for each in forked.sim.trace] == [e[:4] for e in play(story, 7, acts).trace]
    assert Theatre(story, token=forked.token).stories[-1] == forked.stories[-1]


def test_the_reader_breaks_a_program(theatre: Theatre, browser: Any, tmp_path: Path) -> None:
    opened = Opened.of(browser, theatre, tmp_path)
    opened.page.evaluate(KERNEL)
    for name, key, letter in (NAME, "k", "k"), (NAME, "p", "z"), ("fail-1", "r", "m"):
        opened.page.get_by_role("button", name=f"Choose program {name}").click()
        opened.widget.press(key)
        theatre.request = {"id": letter, "act": opened.page.evaluate(RESPOND), "preview": True}
        assert theatre.request["act"].startswith(f"4300{letter}@")
        (scene,) = json.loads(theatre.response["preview"])
        assert 4_300_000 in [time for time, *_ in scene["programs"][name]]
    opened.page.locator(".mk-picture text", has_text=NAME).click(force=True)
    assert opened.page.locator(".mk-menu b").inner_text() == NAME
    assert not opened.wrong
