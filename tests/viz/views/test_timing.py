"""The sliders of Batching and Fetching, with and without a kernel."""

import json

import pytest

pytest.importorskip("anywidget", reason="needs the lab extra")

import minikafka as mk
from minikafka import tiny
from minikafka.viz import Batching, Fetching

each_view = pytest.mark.parametrize("kind", [Batching, Fetching])


@pytest.mark.sample(every=3)
@pytest.mark.slow
@each_view
@pytest.mark.parametrize("kafka", [None, tiny], ids=["engine", "tiny"])
def test_the_stored_runs_are_those_of_the_kernel_and_of_the_result(kind, kafka):
    view = kind(kafka=kafka)
    assert not view.stored, "they are only needed in a browser"
    stored = view.get_state()["stored"]
    assert len(json.dumps(stored)) < 100_000
    for cell, place in [*stored["places"].items()][::4]:
        view.knobs = {"a": dict(zip(view.stops, map(int, cell.split("/")), strict=True))}
        assert stored["runs"][place] == {"scene": view.scene, "note": view.note, "missing": ""}
        total, result = view.scene["total"], view.result.a
        if kind is Batching:
            assert total["requests"] == result.requests
        else:
            assert total["fetches"] == sum(result.fetches_because.values())


@each_view
def test_only_the_sliders_of_the_built_in_story_can_be_set(kind):
    with pytest.raises(ValueError, match="must have the keys"):
        kind().knobs = {"a": {"acks": 1}}
    own = kind(mk.Simulator())
    with pytest.raises(TypeError, match="built-in"):
        own.knobs = {"a": {}}
    with pytest.raises(AttributeError, match="only the built-in"):
        _ = own.result


def test_a_run_that_fails_is_explained_until_the_slider_moves_on():
    view = Batching()
    before = view.knobs
    view.knobs = {"a": before["a"] | {"linger_ms": -1}}
    assert "linger.ms" in view.missing
    view.knobs = before
    assert view.text() == Batching().text()
