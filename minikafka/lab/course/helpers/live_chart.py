"""A view or a plotly figure that is drawn again whenever one of its ipywidgets controls changes.

    def shop(linger_ms): ...                          runs a simulation, and returns Batching(sim)
    LiveChart(shop, linger_ms=IntSlider(5, 0, 50))

This is `ipywidgets.interactive` with two additions. A saved notebook keeps the picture, so a reader
without a kernel sees it. And the browser keeps one widget, which gets the data of each new picture.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from minikafka.support.extras import needs
from minikafka.viz.render import banners


class LiveChart:
    """A diagram or chart that is redrawn whenever you change one of its ipywidgets controls.

        from ipywidgets import IntSlider
        from minikafka.viz import Batching

        def shop(linger_ms):
            sim = mk.Simulator(seed=7)
            sim.broker()
            sim.producer(linger_ms=linger_ms).send("orders", b"tea").result()
            return Batching(sim)

        LiveChart(shop, linger_ms=IntSlider(5, min=0, max=50))

    Use it as the last line of a cell. `draw` is called with the current value of each control as a
    keyword argument, and its result appears below the controls. It can return a view (a diagram
    from `minikafka.viz`), a plotly figure, or an `HBox` or `VBox` of views and other widgets.

    `ipywidgets.interact` also works, but a saved notebook keeps no image of its output.

    Redrawing a plotly figure resets its zoom. On the course website, only boxes, sliders,
    checkboxes and single-choice controls are rendered.
    """

    def __init__(self, draw: Callable[..., Any], /, **controls: Any):
        with needs("a live chart", "lab"):  # only now, so that `help(lab)` needs no extra
            from ipywidgets import ValueWidget

        for name, control in controls.items():
            if not isinstance(control, ValueWidget):
                raise TypeError(f"{name} must be a control, such as IntSlider(3), not {control!r}")
            control.description = getattr(control, "description", "") or name
            control.style.description_width = "initial"
            room = f"calc(230px + {len(control.description)}ch)"  # a long name squeezes a slider
            control.layout.width = control.layout.width or room
        self.draw, self.controls = draw, controls

    def __repr__(self) -> str:
        values = ", ".join(f"{name}={each.value!r}" for name, each in self.controls.items())
        return f"LiveChart({values})"

    def _repr_mimebundle_(self, **_: Any) -> dict[str, Any]:
        from minikafka.lab.course.helpers.live_chart_widgets import picture_of, saved_of

        return saved_of(self, picture_of(self))

    def _ipython_display_(self) -> None:
        from minikafka.lab.course.helpers.live_chart_widgets import display

        display(self)


def goal(is_met: bool, text: str, view: Any) -> Any:
    """Add a banner above a view that says whether a goal is met.

        from minikafka.viz import Batching

        requests = 3
        goal(requests <= 2, f"{requests} requests", Batching())

    `text` describes what the run achieved, and `view` is a diagram from `minikafka.viz`. Return the
    result from the `draw` function of a `LiveChart`.
    """
    with needs("a goal", "lab"):
        from ipywidgets import HTML, VBox

    kind, heading = (banners.PASSED, "Goal met:") if is_met else (banners.OPEN, "Goal not met:")
    return VBox([HTML(banners.banner(kind, heading, text)), view])
