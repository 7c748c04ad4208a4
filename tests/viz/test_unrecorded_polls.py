"""Of another library's consumer, a picture knows only what it has fetched and committed."""

import re

import pytest

pytest.importorskip("anywidget", reason="needs the lab extra")
pytest.importorskip("kafka", reason="needs kafka-python")


import minikafka as mk
from minikafka import viz
from minikafka.simulator.account import account_of
from minikafka.viz.picture import picture
from minikafka.viz.views.overview.widget import Overview

pytestmark = pytest.mark.slow

SCRIPT = """
import time
from kafka import KafkaConsumer
configs = {"group_id": "billing", "auto_offset_reset": "earliest", "max_poll_records": 3}
for order in KafkaConsumer("orders", **configs):
    time.sleep(0.5)
"""


def billing(folder, ms):
    """It fetches all 20 orders at once, and later fetches the last ones again."""
    sim = mk.Simulator(seed=1)
    sim.broker()
    with sim.producer() as shop:
        for number in range(20):
            shop.send("orders", b"order %d" % number)
    path = folder / "billing.py"
    path.write_text(SCRIPT)
    sim.process(mk.script(str(path)))
    sim.run(ms)
    return sim


def test_the_lag_counts_from_the_commit(tmp_path):
    sim = billing(tmp_path, 10_500)
    committed = account_of(sim.trace).history.partitions["orders", 0].commits["billing"].last
    lag = 20 - committed
    assert 0 < lag < 20
    text = str(picture(sim.trace))
    assert f"committed {committed}, lag {lag}" in text and "read" not in text
    assert f"group billing committed {committed}" in viz.LogStrip(sim.trace).svg()
    assert f">commit lag {lag}<" in viz.Cluster(sim).svg()


def test_a_record_that_is_fetched_again_counts_once(tmp_path):
    view = viz.Fetching(billing(tmp_path, 20_000))
    assert sum(fetch["records"] for fetch in view.scene["fetches"]) > 20
    assert "fetched 20 records" in view.text()
    assert not re.search(r"\breads?\b|jumped|moves", view.svg())


TWO_GROUPS = """
from kafka import KafkaConsumer
configs = {"auto_offset_reset": "earliest", "enable_auto_commit": False}
billing = KafkaConsumer("orders", group_id="billing", **configs)
audit = KafkaConsumer(TOPIC, group_id="audit", **configs)
for consumer in billing, audit, audit:
    next(consumer)
    consumer.commit()
"""


@pytest.mark.parametrize("topic", ["orders", "refunds"])
def test_each_group_of_a_script_has_its_own_lag(tmp_path, topic):
    sim = mk.Simulator(seed=1)
    sim.broker()
    with sim.producer() as shop:
        for name in ["orders", "refunds"] * 5:
            shop.send(name, b"tea")
    path = tmp_path / "both.py"
    path.write_text(TWO_GROUPS.replace("TOPIC", repr(topic)))
    sim.process(mk.script(str(path)))
    sim.run(20_000)
    assert re.search("billing .* lag 4", picture(sim)) and re.search("audit .* lag 3", picture(sim))
    if topic == "refunds":
        lags = {curve["name"]: curve["points"][-1][1] for curve in Overview(sim).scene["curves"]}
        assert lags == {"billing": 4, "audit": 3}
