"""Two theatres with one playhead: their differences, and injecting a fault into both at once."""

from __future__ import annotations

import re
import xml.etree.ElementTree as ElementTree
from pathlib import Path
from typing import Any

import pytest

pytest.importorskip("anywidget", reason="needs the lab extra")

from minikafka.engine.admin import NewTopic
from minikafka.simulator.simulator import Simulator
from minikafka.viz import TwoTheatres
from minikafka.viz.render.javascript import run
from minikafka.viz.replay import Take, replay, scene_of, settings_in, settings_text
from minikafka.viz.twins import twins
from tests.viz.opened import Opened
from tests.viz.render.test_static import ALLOWED, REFUSED, SVG


def till(sim: Simulator, acks: int | str = "all", controllers: int = 0) -> None:
    """Five orders a second. Broker 3 leads."""
    sim.cluster(brokers=3, controllers=controllers, broker_session_timeout_ms=3_000)
    sim.admin().create_topics([NewTopic("orders", replicas=[[3, 1, 2]])])
    producer = sim.producer(acks=acks, client_id="till", request_timeout_ms=1_000)
    sim.arrivals(0.005, lambda: producer.send("orders", b"tea"))
    sim.run(7_000)


@pytest.fixture(scope="module")
def both() -> TwoTheatres:
    """Broker 3 is cut off, with each setting."""
    return TwoTheatres(till, {"acks": 1}, {"acks": "all"}, acts=["4000i3"], quorum=False)


@pytest.mark.slow
def test_only_the_setting_differs(both: TwoTheatres) -> None:
    assert both.names == ["acks = 1", "acks = all"]
    a, b = both.prices
    assert a.lost > 0 and b.lost == 0
    assert a.acknowledged == b.acknowledged, "the same customers"
    cuts = [[cut[0] for cut in story["cuts"]] for story in both.stories]
    assert cuts == [[4_000_000] * 4] * 2, "the same fault"
    assert repr(both).startswith(f"TwoTheatres(acks = 1: {a.lost} of {a.acknowledged} lost; ")


@pytest.mark.slow
def test_what_a_reader_does_happens_in_both() -> None:
    both = TwoTheatres(till, {"acks": 1}, {"acks": "all"})
    assert [price.lost for price in both.prices] == [0, 0]
    calm = both.stories
    both.request = {"act": "4000i3"}
    assert both.prices[0].lost > 0 and both.response["error"] == ""
    assert all(story["cuts"] for story in both.stories)
    assert [fork["words"] for fork in both.forks] == ["", "isolate broker 3"]
    both.fork = 0
    assert both.stories == calm


@pytest.mark.slow
def test_a_call_out_warns_before_records_are_lost(both: TwoTheatres) -> None:
    a, b = (run("theatre", "inWords", story=story, time=6_000_000) for story in both.stories)
    assert re.search(r"Only broker 3 has the last 1\d acknowledged records of orders-0\.", a)
    assert "acknowledged" not in b and "The leader of orders-0 is cut off." in b


@pytest.mark.slow
def test_a_token_reopens_both_runs_or_one(both: TwoTheatres) -> None:
    assert both.token == f"{__name__}:till~acks=1~acks=all.7..4000i3"
    again = TwoTheatres(both.token)
    assert (again.names, again.stories) == (both.names, both.stories)
    assert scene_of(replay(both.token.replace("~acks=all", ""))).price == both.prices[0]
    with pytest.raises(ValueError, match="names two runs"):
        replay(both.token)
    with pytest.raises(ValueError, match="do not match the story"):
        replay("failover~acks=1.7.0")


@pytest.mark.slow
def test_a_story_can_be_given_by_its_name() -> None:
    named = TwoTheatres("election", {}, {})
    assert named.token.startswith("election~~.")
    assert named.stories == TwoTheatres(named.token).stories
    with pytest.raises(TypeError, match="two dicts of settings"):
        TwoTheatres("election")
    with pytest.raises(ValueError, match="no story 'elektion'"):
        TwoTheatres("elektion", {}, {})


@pytest.mark.parametrize("value", [1, "1", "all", "", True, None, 0.5, "a.7.1~b,c=d:e", ["a", 2]])
def test_a_setting_survives_its_token(value: Any) -> None:
    token = str(Take("shop" + settings_text({"x": value, "y": 1}) + settings_text({})))
    assert settings_in(Take.parse(token).story) == [{"x": value, "y": 1}, {}]


@pytest.mark.slow
def test_an_act_that_cannot_be_done_changes_nothing() -> None:
    both = TwoTheatres(till, {"acks": 1}, {"acks": "all"}, acts=["4000k1"])
    told = both.stories
    both.request = {"act": "nonsense"}
    assert both.acts == ["4000k1"] and both.stories == told
    assert "'nonsense' is not an act" in both.response["error"]
    both.request = {"act": "5000k2"}
    assert both.response["error"] == ""


def y_of(text: ElementTree.Element) -> float:
    shifts = re.findall(r"translate\(0 ([\d.]+)\)", text.get("transform", ""))
    return float(text.get("y", 0)) + sum(map(float, shifts))


@pytest.mark.parametrize("quorum", [False, True])
def test_the_still_picture_has_both_above_each_other(both: TwoTheatres, quorum: bool) -> None:
    both.quorum = quorum
    root = ElementTree.fromstring(both.svg())
    drawn = [each for each in root.iter() if each.tag.removeprefix(SVG) == "text"]
    places = {each.text: y_of(each) for each in drawn if "acks = " in str(each.text)}
    assert list(places) == ["A · acks = 1", "B · acks = all"]
    middle, height = places["B · acks = all"], float(root.get("height", 0))
    brokers = [y_of(each) for each in drawn if each.text == "broker 1"]
    in_b = len(brokers) // 2  # a box and a lane on each side
    assert max(brokers[:in_b]) < middle < min(brokers[in_b:]) <= max(brokers) < height
    assert any("controllers" in str(each.text) for each in drawn) == quorum
    for element in root.iter():
        assert element.tag.removeprefix(SVG) in ALLOWED and not REFUSED & set(element.attrib)
    told = root[0].text or ""
    assert "A, acks = 1: " in told and "B, acks = all: 0 of" in told


def test_they_play_together_and_are_broken_together(
    browser: Any, both: TwoTheatres, tmp_path: Path
) -> None:
    opened = Opened.of(browser, both, tmp_path)
    page = opened.page
    before = page.locator(".mk-clock").inner_text()
    assert before == "3.800 s", "just before the first fault"
    opened.press("End")
    lost = page.locator(".mk-numbers div:first-child strong").all_inner_texts()
    assert lost == [f"{price.lost} lost" for price in both.prices]
    assert page.get_by_role("button", name="Choose broker 1").count() == 0, "nobody is there"
    opened.press("z")
    opened.press("End")
    assert page.locator(".mk-numbers div:first-child strong").all_inner_texts() == ["0 lost"] * 2
    opened.widget.press("ArrowDown")
    opened.press("t")
    assert page.get_by_text(f'TwoTheatres("{__name__}:till~acks=1~acks=all.7.').is_visible()
    assert page.get_by_text(f"--story {__name__}:till").is_visible()

    page.evaluate("minikafka.model.set('answered', minikafka.model.get('asked'))")
    page.locator("section:nth-of-type(2) .mk-picture text", has_text="broker 2").first.click()
    assert page.locator(".mk-acts [aria-pressed=true]").inner_text() == "2"
    opened.press("k")
    act = page.evaluate("minikafka.model.get('request').act")
    assert act == f"{max(story['end'] for story in both.stories) // 1_000}k2"
    assert page.get_by_text("Simulating").is_visible()
    opened.close()


def test_they_stand_beside_each_other_where_there_is_room(
    browser: Any, both: TwoTheatres, tmp_path: Path
) -> None:
    opened = Opened.of(browser, both, tmp_path)
    for width, is_beside in ((1280, True), (800, True), (600, False)):
        opened.page.set_viewport_size({"width": width, "height": 900})
        opened.drawn()
        a, b = (each.bounding_box() for each in opened.page.locator(".mk-sides > section").all())
        assert (a["y"] == b["y"], a["x"] == b["x"]) == (is_beside, not is_beside)
    opened.close()


@pytest.mark.slow
@pytest.mark.parametrize("compare", [TwoTheatres, twins])
def test_an_act_must_be_possible(compare: Any) -> None:
    def idle(sim: Any, brokers: int) -> None:
        for _ in range(brokers):
            sim.broker()
        sim.run(100)

    if compare is twins:  # unlike a picture, its numbers would not show that one side was spared
        with pytest.raises(ValueError, match="the nodes are"):
            compare(idle, {"brokers": 0}, {"brokers": 1}, acts=["50k1"])
    else:
        compare(idle, {"brokers": 0}, {"brokers": 1}, acts=["50k1"])
    for act, error in (("50k9", "the nodes are"), ("9000k1", "too late")):
        with pytest.raises(ValueError, match=error):
            compare(idle, {"brokers": 1}, {"brokers": 1}, acts=[act])


def test_a_producer_with_acks_1_stays_with_the_former_leader(both: TwoTheatres) -> None:
    (targets,) = both.stories[0]["targets"].values()
    assert [broker for rows in targets.values() for _, broker in rows] == ["broker-3"]
