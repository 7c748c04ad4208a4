"""The built-in stories under a reader's clicks: the pace and the controls."""

import random

import pytest

pytest.importorskip("anywidget", reason="needs the lab extra")


from minikafka import viz
from tests.viz.opened import ADVANCE, STOP_CLOCK
from tests.viz.views.helpers import click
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


@pytest.mark.sample(every=9)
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
