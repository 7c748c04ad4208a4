"""The group view: its numbers, its controls, and its page."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest

pytest.importorskip("anywidget", reason="needs the lab extra")

from minikafka.engine.admin import NewTopic
from minikafka.simulator.simulator import Simulator
from minikafka.viz import GroupView
from minikafka.viz.instruments.group_view.group_run import PROTOCOLS
from tests.viz.opened import Opened

LINES = """table => [
  table.offsetWidth <= table.parentNode.offsetWidth,
  ...[...table.querySelectorAll("th[scope=row]")].map(cell => {
    const range = document.createRange();
    range.selectNodeContents(cell);
    return range.getClientRects().length;
  }),
]"""


def owners(lane: dict[str, Any]) -> str:
    return "".join(sorted(partition["owners"][-1][1] for partition in lane["partitions"]))


@pytest.mark.slow
def test_only_the_eager_protocol_revokes_partitions_that_stay() -> None:
    view = GroupView([(500, "join", "C")], seconds=4)
    for lane in view.story["lanes"]:
        assert view.costs[lane["name"]].revoked == (6 if lane["name"] == "eager" else 2)
        assert owners(lane) == "AABBCC"
        assert lane["generations"][-1][0] >= 500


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
    assert "B polls too late" in view.text()


@pytest.mark.slow
def test_a_calm_run_costs_nothing_and_undo_returns_to_it() -> None:
    view = GroupView([], seconds=2)
    assert {cost[:3] for cost in view.costs.values()} == {(0, 0, 0)}
    calm = view.story
    view.act(900, "slow", "A")
    view.act(100, "leave", "A")
    assert view.run.acts == ((100, "leave", "A"),)
    assert {owners(lane) for lane in view.story["lanes"]} == {"BBBBBB"}
    with pytest.raises(ValueError, match="A is not running at 500 ms"):
        view.act(500, "kill", "A")
    for _ in range(3):
        view.undo()
    assert view.story == calm


@pytest.mark.slow
def test_a_member_can_be_changed_in_the_instant_in_which_it_joins() -> None:
    acts = [(0, "join", "C"), (0, "slow", "C"), (0, "join", "D"), (0, "kill", "D")]
    for lane in GroupView(acts, seconds=3).story["lanes"]:
        assert [member["name"] for member in lane["members"]] == [*"ABCD"]
        assert ("C", "slow") in [each["owners"][-1][1:] for each in lane["partitions"]]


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
    assert GroupView(sim).costs["audit"].lag == 6
    view = GroupView(sim, group="<b>")
    assert view.costs["<b>"].lag == 3
    assert "&lt;b&gt;" in view.svg() and "<b>" not in view.svg() and "audit" not in view.svg()
    with pytest.raises(ValueError, match="recorded run"):
        view.act(0, "join")


@pytest.mark.parametrize(
    ("source", "options", "message"),
    [
        (["5000k3"], {}, r"an act is \(ms, what, member\)"),
        ([(30_000, "kill", "A")], {}, "outside the 30 s"),
        ([(0, "join", "A")], {}, "needs a new name"),
        ([], {"partitions": 0}, "partitions must be a whole number"),
        ([], {"protocols": ["lazy"]}, "the protocols are eager, cooperative"),
        (Simulator(), {}, "no member of a group"),
        (Simulator(trace=False), {}, "keeps no trace"),
    ],
)
def test_a_mistake_is_explained(source: Any, options: Any, message: str) -> None:
    with pytest.raises(ValueError, match=message):
        GroupView(source, **options)


def test_keys_and_clicks_change_the_group(browser: Any, tmp_path: Path) -> None:
    view = GroupView([], seconds=4, at_ms=500)
    opened = Opened.of(browser, view, tmp_path)
    page, status = opened.page, opened.page.locator(".mk-controls p")

    def press(keys: str) -> None:
        """Press keys, and relay the request and its response as a kernel would."""
        for key in keys:
            opened.press(key)
        view.request = page.evaluate("minikafka.model.get('request')")
        page.evaluate(
            "state => Object.entries(state).forEach(each => minikafka.model.set(...each))",
            {"story": view.story, "response": view.response},
        )
        opened.drawn()

    assert "Run this cell" in status.inner_text()
    press("")
    opened.press("k")
    assert status.inner_text() == "Choose a member first."
    for keys in ("a", ".1s", ".f", "3l", "z"):
        press(keys)
    assert view.run.acts == ((500, "join", "C"), (1_000, "slow", "A"), (1_500, "mend", "A"))
    page.locator(".mk-picture").get_by_text("B", exact=True).first.click()
    page.get_by_role("button", name="kill").click()
    press("")
    assert "B is killed" in opened.text()
    press(".k")
    assert "B is not running" in status.inner_text()
    assert opened.barriers() == []
    for keys in ("", "p"):
        press(keys)
        top, bar = (page.locator(part).bounding_box() for part in (".mk-picture", ".mk-bar"))
        assert bar["y"] + bar["height"] - top["y"] <= 600
    assert "member C" in opened.text() and "cooperative" not in opened.text()
    opened.close()


@pytest.mark.slow
def test_the_table_keeps_each_protocol_on_one_line(browser: Any, tmp_path: Path) -> None:
    opened = Opened.of(browser, GroupView([(500, "kill", "B")], seconds=8), tmp_path)
    for width in (1440, 1000, 900, 390):
        opened.page.set_viewport_size({"width": width, "height": 900})
        opened.drawn()
        assert opened.page.locator(".mk-costs").evaluate(LINES) == [True, 1, 1, 1]
    opened.close()
