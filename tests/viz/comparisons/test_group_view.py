"""`GroupView`: its costs, and its protocols on one time axis."""

from __future__ import annotations

import re
from typing import Any

import pytest

pytest.importorskip("anywidget", reason="needs the lab extra")

from minikafka.engine.admin import NewTopic
from minikafka.simulator.simulator import Simulator
from minikafka.viz import GroupView
from minikafka.viz.views.groups.scenario import PROTOCOLS
from tests.viz.views.frames import frames_of, texts_in


def owners(panel):
    lanes = panel["state"]["film"]["times"]["lanes"]
    return "".join(sorted(lane[-1]["who"] for lane in lanes))


@pytest.mark.slow
def test_only_the_eager_protocol_revokes_partitions_that_stay() -> None:
    view = GroupView([(500, "join", "C")], seconds=4)
    for panel in view.panels:
        assert view.costs[panel["name"]].revoked == (6 if panel["name"] == "eager" else 2)
        assert owners(panel) == "AABBCC"


@pytest.mark.slow
def test_a_dead_member_stops_its_own_partitions_or_those_of_an_eager_group() -> None:
    costs = GroupView([(500, "kill", "B"), (600, "join", "D")], members=3, seconds=9).costs
    assert 6 * 4 < costs.pop("eager").unread_s < 6 * 7
    for cost in costs.values():  # two partitions, for a session and a heartbeat more or less
        assert 2 * 5 < cost.unread_s < 2 * 7


@pytest.mark.slow
@pytest.mark.parametrize("protocol", PROTOCOLS)
def test_a_slow_member_loses_its_partitions_and_work_is_repeated(protocol: str) -> None:
    view = GroupView([(0, "slow", "B")], protocols=[protocol], seconds=14)
    assert view.costs[protocol].repeated > 0
    assert "B too slow" in view.svg()


@pytest.mark.slow
def test_a_calm_run_costs_nothing() -> None:
    view = GroupView([], seconds=2)
    assert {cost[:3] for cost in view.costs.values()} == {(0, 0, 0)}
    assert view.svg().count(">orders-5<") == len(PROTOCOLS)


@pytest.mark.slow
def test_the_replay_tells_each_act():
    said = " ".join(dict.fromkeys(frame["sentence"] for frame in frames_of(GroupView())))
    assert re.search("C joins. B is killed. D joins. .* of B times out.* A becomes slow.", said)


@pytest.mark.slow
def test_the_protocols_replay_on_one_clock_within_30_s():
    view = GroupView([(3_000, "kill", "B")], seconds=14)
    frames = frames_of(view)
    times = [frame["time"] for frame in frames]
    assert times == sorted(times) and len(frames) / 4 <= 30.25
    assert "B is killed." in {frame["sentence"] for frame in frames}
    for frame in frames:
        kills = texts_in(frame, "B killed")
        assert len({label["x"] for label in kills}) <= 1
        assert len(kills) == (3 if frame["time"] > 3e6 else 0) or abs(frame["time"] - 3e6) < 2
    for protocol, cost in view.costs.items():
        assert f"{cost.unread_s:g} s with {protocol}" in view.text()


@pytest.mark.slow
def test_a_member_can_be_changed_in_the_instant_in_which_it_joins() -> None:
    acts = [(0, "join", "C"), (0, "slow", "C"), (0, "join", "D"), (0, "kill", "D")]
    for panel in GroupView(acts, seconds=3).panels:
        assert "C" in owners(panel) and "D" not in owners(panel)


def test_a_recorded_run_shows_one_group_and_its_lag() -> None:
    sim = Simulator(seed=1)
    sim.broker(offsets_topic_num_partitions=1)
    sim.admin().create_topics([NewTopic("orders")])
    producer = sim.producer()
    for _ in range(7):
        producer.send("orders", b"tea").result()
    for name, offset in (("audit", 1), ("<b>", 4)):
        consumer = sim.consumer(group_id=name, client_id=name, enable_auto_commit=False)
        consumer.subscribe("orders")
        consumer.poll(5_000)
        consumer.commit({("orders", 0): offset})
    assert GroupView(sim.trace, group="audit").costs["audit"].lag == 6
    view = GroupView(sim, group="<b>")
    assert view.costs["<b>"].lag == 3
    assert "&lt;b&gt;" in view.svg() and "<b>" not in view.svg() and "audit" not in view.svg()
    with pytest.raises(ValueError, match="recorded run"):
        GroupView(sim, members=3)


@pytest.mark.parametrize(
    ("source", "options", "message"),
    [
        (["5000k3"], {}, r"an act is \(ms, what, member\)"),
        ([(30_000, "kill", "A")], {}, "outside the 30 s"),
        ([(0, "join", "A")], {}, "needs a new name"),
        ([], {"partitions": 0}, "partitions must be a whole number"),
        ([], {"protocols": ["lazy"]}, "the protocols are eager, cooperative"),
        ([(0, "leave", "A"), (500, "kill", "A")], {}, "A is not running at 500 ms"),
        (Simulator(), {}, "No group member"),
        (Simulator(trace=False), {}, "without trace=False"),
    ],
)
def test_a_mistake_is_explained(source: Any, options: Any, message: str) -> None:
    with pytest.raises(ValueError, match=message):
        GroupView(source, **options)
