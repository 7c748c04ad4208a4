"""Keys, values, headers and ids come from other people, so pictures and dumps escape them."""

from __future__ import annotations

import json
from collections.abc import Callable
from functools import cache
from pathlib import Path
from typing import Any
from xml.etree import ElementTree

import pytest
from click.testing import CliRunner

pytest.importorskip("anywidget", reason="needs the lab extra")

from minikafka import viz
from minikafka.cli.consume_and_dump import dump_log
from minikafka.engine.admin import NewTopic
from minikafka.simulator.simulator import Simulator
from minikafka.support.escaping import escaped

ODD = "\x1b\nZ\x00\x9b\uffff"
LOG = "00000000000000000000.log"


@cache
def run() -> Any:
    sim = Simulator(seed=1)
    sim.cluster(brokers=1, group_initial_rebalance_delay_ms=0, offsets_topic_num_partitions=1)
    sim.admin().create_topics([NewTopic("t", configs={"cleanup.policy": "compact"})])
    data = ODD.encode()
    sim.producer(client_id=f"p{ODD}").send("t", data, data, headers=[(ODD, data)]).result()
    consumer = sim.consumer(client_id=f"c{ODD}", group_id=ODD, auto_offset_reset="earliest")
    consumer.subscribe("t")
    assert consumer.poll(5_000)
    consumer.commit()
    return sim


def produce(sim: Any) -> Any:
    return next(e.what for e in sim.trace.of("sent") if "Produce" in type(e.what.body).__name__)


WIDGETS: dict[str, Callable[[Any], Any]] = {
    "Compaction": lambda sim: viz.Compaction(sim.trace, "t"),
    "GroupView": lambda sim: viz.GroupView(sim),
    "LogStrip": lambda sim: viz.LogStrip(sim.trace),
    "SegmentBrowser": lambda sim: viz.SegmentBrowser("t-0", files=sim.broker_hosts()[0].files),
    "SpaceTime": lambda sim: viz.SpaceTime(sim.trace),
    "Theatre": lambda sim: viz.Theatre(sim.trace, at_ms=sim.now // 1_000),
    "WireExplorer": lambda sim: viz.WireExplorer(produce(sim)),
}


def is_safe(text: str) -> bool:
    return not {*"\x1b\x00\x9b\uffff"} & {*text} and "\nZ" not in text


@pytest.mark.slow
@pytest.mark.parametrize("name", WIDGETS)
def test_a_widget_escapes_them(name: str) -> None:
    widget = WIDGETS[name](run())
    ElementTree.fromstring(widget.svg())
    assert is_safe(widget.svg()) and is_safe(widget.text()) and is_safe(repr(widget))


def test_a_text_picture_escapes_them() -> None:
    text = viz.picture(run())
    assert is_safe(text) and r"\u001b\nZ" in text


def test_dump_log_escapes_them(tmp_path: Path) -> None:
    (tmp_path / LOG).write_bytes(run().broker_hosts()[0].files.read(f"t-0/{LOG}"))
    text, rows = (
        CliRunner().invoke(dump_log, [str(tmp_path / LOG), "--records", *more], color=True).output
        for more in ([], ["--json"])
    )
    assert is_safe(text) and text.count(r"\u001b\nZ\u0000\u009b\uffff") == 3
    assert is_safe(rows) and json.loads(rows.splitlines()[-1])["key"] == ODD


def test_other_text_stays() -> None:
    text = "주문 é\u00a0👩\u200d💻 \\n"
    assert escaped(text) == text


@pytest.mark.slow
@pytest.mark.parametrize("view", ["brokers", "raft", "replicas"])
@pytest.mark.parametrize("names", [("constructor", "toString"), ("__proto__", "valueOf")])
def test_a_client_may_be_named_like_a_javascript_property(
    names: tuple[str, str], view: str
) -> None:
    sim = Simulator(seed=7)
    sim.cluster(brokers=3)
    sim.producer(client_id=names[0]).send("orders", b"tea").result()
    reader = sim.consumer(client_id=names[1], auto_offset_reset="earliest")
    reader.assign([("orders", 0)])
    assert reader.poll(2_000)
    theatre = viz.Theatre(sim, view=view)
    drawn = theatre.svg() + theatre.text()
    assert not any(word in drawn for word in ("NaN", "undefined", "native code"))
    assert view != "brokers" or all(f">{name}<" in drawn for name in names)
