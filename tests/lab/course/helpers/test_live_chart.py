"""LiveChart without a browser. tests/browser/test_lab.py moves a slider in JupyterLab."""

import gc
import weakref
from concurrent.futures import ThreadPoolExecutor
from functools import cache
from xml.etree import ElementTree

import pytest

pytest.importorskip("plotly", reason="needs the lab extra")

import plotly.graph_objects as go
from ipywidgets import Checkbox, Dropdown, HBox, IntSlider, Label, VBox, interactive
from ipywidgets.widgets.widget import _instances as open_widgets

import minikafka as mk
from minikafka.lab import LiveChart
from minikafka.lab.course.helpers.live_chart_widgets import Stage
from minikafka.viz import Offsets
from minikafka.viz.course.widget import Prediction
from minikafka.viz.notebook import cells


def bars(count, kind=go.Bar, is_large=False):
    return go.Figure([kind(y=[6 // count]) for _ in range(count or 1)], {"title": f"{count} bars"})


def plotted(holder):
    (output,) = holder.outputs
    return output["data"]["application/vnd.plotly.v1+json"]


@pytest.mark.slow
def test_each_control_redraws_the_figure_and_an_error_is_shown():
    count, kind = IntSlider(2), Dropdown(options=[("bars", go.Bar), ("dots", go.Scatter)])
    _, problem, figure = Stage(
        LiveChart(bars, count=count, kind=kind, is_large=Checkbox())
    ).children
    count.value = 0
    assert "ZeroDivisionError" in problem.value and len(plotted(figure)["data"]) == 2
    count.value, kind.value = 3, go.Scatter
    assert plotted(figure)["data"] == [{"type": "scatter", "y": [2]}] * 3
    assert (plotted(figure)["layout"]["title"]["text"], problem.value) == ("3 bars", "")


@pytest.mark.slow
def test_without_jupyter_it_is_the_figure_for_the_values():
    forms = LiveChart(bars, count=IntSlider(2))._repr_mimebundle_()
    assert len(forms["application/vnd.plotly.v1+json"]["data"]) == 2
    assert forms["text/plain"] == "LiveChart(count=2)"


def test_a_number_is_not_a_control():
    with pytest.raises(TypeError, match="count must be a control"):
        LiveChart(bars, count=3)


def orders(count):
    sim = mk.Simulator(seed=7)
    sim.broker()
    shop = sim.producer()
    for number in range(count):
        shop.send("orders", b"order %d" % number).result()
    return Offsets(sim, title=f"<{count}> orders")


def compared(count):
    return VBox([HBox([orders(1), orders(count)]), Label(f"{count} of 5")])


@pytest.mark.slow
@pytest.mark.parametrize("draw", [orders, compared])
def test_the_browser_keeps_its_widgets_and_a_replaced_view_is_freed(draw):
    count = IntSlider(2)
    before = {*open_widgets}
    stage = Stage(LiveChart(draw, count=count))
    shown, first, opened = stage.children[2], weakref.ref(stage.picture), len(open_widgets)
    for count.value in (0, 3, 4):
        assert stage.children[1].value == "" and stage.children[2] is shown
    gc.collect()
    assert first() is None and len(open_widgets) == opened
    screen = shown if draw is orders else shown.children[0].children[1]
    assert screen.title == "<4> orders"
    assert "4 records" in screen.film["steps"][-1]["sentence"]
    stage.close()
    assert {*open_widgets} == before


def test_a_slider_closes_what_its_function_has_made_but_nothing_of_another_thread():
    own, others = [], []

    def draw(count):
        own.append(Prediction())
        with ThreadPoolExecutor(1) as cell:
            others.extend(cell.submit(kind).result() for kind in (IntSlider, Prediction))
        return Label(str(count))

    count = IntSlider(2)
    Stage(LiveChart(draw, count=count))
    count.value = 3
    assert [each.comm is None for each in own] == [True, False]
    assert all(each.comm and each.layout.comm for each in others)


def test_a_cell_that_runs_beside_interact_is_not_a_part_of_its_call(monkeypatch):
    sliders = interactive(lambda: None)
    monkeypatch.setattr(sliders.out, "msg_id", "slider")
    header = {"msg_id": "cell"}
    monkeypatch.setattr(cells, "_message", lambda: {"header": header})
    assert cells.running_interact() is None
    header["msg_id"] = "slider"
    assert cells.running_interact() is sliders


@pytest.mark.slow
def test_a_function_may_return_an_earlier_box_again():
    count = IntSlider(2)
    stage = Stage(LiveChart(cache(compared), count=count))
    for count.value in (3, 2):
        _, problem, shown = stage.children
        assert problem.value == "" and shown.children[1].model_id in open_widgets
        assert shown.children[1].value == f"{count.value} of 5"


def test_views_are_saved_as_one_picture():
    forms = LiveChart(compared, count=IntSlider(2))._repr_mimebundle_()
    texts = [*ElementTree.fromstring(forms["image/svg+xml"]).itertext()]
    assert {"<1> orders", "<2> orders", "order 1"} <= {*texts}
    assert orders(2).text() in forms["text/plain"]


def test_a_function_that_returns_no_picture_is_refused():
    with pytest.raises(TypeError, match="must return a view or a plotly figure, not None"):
        Stage(LiveChart(lambda: None))
