"""LiveChart without a browser. tests/browser/test_lab.py moves a slider in JupyterLab."""

import pytest

pytest.importorskip("plotly", reason="needs the lab extra")

import plotly.graph_objects as go
from ipywidgets import Checkbox, Dropdown, IntSlider

from minikafka.lab.course.live import LiveChart


def bars(count, kind=go.Bar, is_large=False):
    return go.Figure([kind(y=[6 // count]) for _ in range(count or 1)], {"title": f"{count} bars"})


def test_each_control_redraws_the_figure_and_an_error_is_shown():
    count, kind = IntSlider(2), Dropdown(options=[("bars", go.Bar), ("dots", go.Scatter)])
    _, problem, figure = (
        LiveChart(bars, count=count, kind=kind, is_large=Checkbox())._box().children
    )
    count.value = 0
    assert "ZeroDivisionError" in problem.value and len(figure.data) == 2
    count.value, kind.value = 3, go.Scatter
    assert [(trace.type, trace.y) for trace in figure.data] == [("scatter", (2,))] * 3
    assert (figure.layout.title.text, problem.value) == ("3 bars", "")


def test_without_jupyter_it_is_the_figure_for_the_values():
    forms = LiveChart(bars, count=IntSlider(2))._repr_mimebundle_()
    assert len(forms["application/vnd.plotly.v1+json"]["data"]) == 2
    assert forms["text/plain"] == "LiveChart(count=2)"


def test_a_number_is_not_a_control():
    with pytest.raises(TypeError, match="count must be a control"):
        LiveChart(bars, count=3)
