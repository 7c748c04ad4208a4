"""The built-in stories under a reader's clicks: the pace, the controls, and what "more" opens."""

import random
import re

import pytest

pytest.importorskip("anywidget", reason="needs the lab extra")

from playwright.sync_api import expect

import minikafka as mk
from minikafka import viz
from tests.viz.opened import ADVANCE, STOP_CLOCK
from tests.viz.views.helpers import click, says, steps_of
from tests.viz.views.helpers import show as show
from tests.viz.views.test_view import each_view

pytestmark = pytest.mark.slow

CONTROLS = ".mk-controls :is(button, input)"
# Where each control is, at each of several widths of the page.
PLACES = """async controls => {
  const places = [];
  for (const width of [300, 425, 605, 840]) {
    document.querySelector("main").style.width = `${width}px`;
    for (const _ of "12") await new Promise(requestAnimationFrame);
    for (const { x, y } of controls.map(each => each.getBoundingClientRect())) places.push(x, y);
  }
  return places;
}"""


@pytest.mark.parametrize(
    ("view", "button", "first", "outcome"),
    [
        (viz.Failover, "kill the leader", "Broker 2 is killed", "“pie” is lost"),
        (viz.Replication, "send an order", "sends “cake”", "came the acknowledgement"),
        (viz.Election, "kill the leader", "Node 3 is killed", "Node 1 has won"),
    ],
)
def test_a_click_keeps_its_first_sentence_until_the_outcome(show, view, button, first, outcome):
    page = show(view(), is_live=False)
    page.evaluate(STOP_CLOCK)
    click(page, button)
    said = []
    for _ in range(8):
        page.evaluate(ADVANCE, 900)
        said.append(page.inner_text(".mk-now"))
    assert len(set(said)) == 2 and first in said[0] and outcome in said[-1]


@pytest.mark.sample(every=3)
@each_view
def test_no_control_moves(show, view):
    page, draw = show(view()), random.Random(7)
    page.emulate_media(reduced_motion="reduce")
    controls = page.locator(CONTROLS)
    places = controls.evaluate_all(PLACES)
    for _ in range(12):
        control = draw.choice(controls.all())
        if stops := control.get_attribute("max"):
            control.fill(str(draw.randint(0, int(stops))))
        else:
            control.click(force=True)
        page.evaluate("kernel({})")  # it answers in order, so this waits for the click's answer
        assert controls.evaluate_all(PLACES) == pytest.approx(places, abs=1)


def test_more_opens_at_the_moment_in_the_picture_and_less_returns_to_it(show):
    page = show(viz.Failover(), is_live=False)
    page.emulate_media(reduced_motion="reduce")
    click(page, "kill the leader")
    says(page, "“pie” is lost")
    click(page, "more")
    expect(page.locator(".mk-numbers")).to_contain_text(re.compile(r"^1\s*lost"))
    assert "down" not in page.locator(".mk-picture text").all_text_contents()
    assert page.locator(".mk-picture").get_by_text("killed").count()
    click(page, "less")
    for _ in range(2):
        click(page, "step")
    says(page, "Broker 2 is killed")
    click(page, "more")
    expect(page.locator(".mk-clock")).to_have_text("4.160 s")
    expect(page.locator(".mk-numbers")).to_contain_text(re.compile(r"^0\s*lost"))
    click(page, "less")
    says(page, "Broker 2 is killed")


@pytest.mark.parametrize("is_live", [False, True])
def test_more_returns_to_the_run_in_the_picture(show, is_live):
    page = show(viz.Failover(fault="kill"), is_live)
    click(page, "more")
    click(page, "Undo the last action")
    expect(page.locator(".mk-numbers")).to_contain_text(re.compile(r"^0\s*lost"))
    click(page, "less")
    says(page, "“pie” is lost")
    click(page, "more")
    expect(page.locator(".mk-numbers")).to_contain_text(re.compile(r"^1\s*lost"))


def test_a_kill_right_after_a_step_has_not_happened_behind_more(show):
    sim = mk.Simulator(seed=7)
    brokers = sim.cluster(3, default_replication_factor=3)
    sim.producer().send("orders", b"tea").result()
    for broker in brokers:
        broker.kill()
    view = viz.Failover(sim)
    page = show(view)
    for step in steps_of(view):
        click(page, "step")
        if "acknowledges" in step["sentence"]:
            break
    says(page, "acknowledges")
    click(page, "more")
    page.locator(".mk-picture").get_by_text("active controller").wait_for()
    assert not page.locator(".mk-picture").get_by_text("killed").count()


@pytest.mark.sample(every=4)
@each_view
def test_less_is_where_more_was(show, view):
    page = show(view(), is_live=False)
    for width in 300, 425, 700, 1_260:
        page.evaluate("width => document.querySelector('main').style.width = `${width}px`", width)
        box = page.locator(".mk-more").bounding_box()
        for kind in ".mk-behind", ".mk-first":
            page.mouse.click(box["x"] + box["width"] / 2, box["y"] + box["height"] / 2)
            expect(page.locator(f"{kind} .mk-picture text").first, f"{width} px").to_be_attached()


@pytest.mark.parametrize("is_own", [False, True])
def test_a_follower_of_the_new_leader_is_one_behind_more_too(show, is_own):
    view = viz.Election(at_ms=5_200)
    page = show(viz.Election(view.sim) if is_own else view)
    says(page, "won term 2")
    click(page, "more")
    expect(page.locator(".mk-clock")).to_have_text("4.986 s")
    assert {"killed", "follows 1"} <= {*page.locator(".mk-picture text").all_text_contents()}
