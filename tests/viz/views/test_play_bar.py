"""The time slider of a replay, under a mouse, a finger and the keyboard."""

import pytest

pytest.importorskip("anywidget", reason="needs the lab extra")

from minikafka import viz
from tests.viz.opened import ADVANCE, STOP_CLOCK, Opened
from tests.viz.views.helpers import click, steps_of
from tests.viz.views.helpers import show as show
from tests.viz.views.test_view import each_view, shared_run

pytestmark = pytest.mark.slow


def slider_of(page):
    return page.get_by_role("slider", name="Time", exact=True)


def frame_of(page):
    return page.inner_text(".mk-now"), page.inner_html(".mk-picture svg")


def progress_of(page):
    return float(page.get_attribute(".mk-first", "data-progress"))


def marks_of(page):
    boxes = [mark.bounding_box() for mark in page.locator(".mk-marks span").all()]
    return [(box["x"] + box["width"] / 2, box["y"] + box["height"] / 2) for box in boxes]


@pytest.mark.sample(every=4)
@each_view
def test_dragging_to_each_mark_shows_its_caption(show, view):
    widget = view(shared_run())
    page, sentences = show(widget), [step["sentence"] for step in steps_of(widget)]
    marks = marks_of(page)
    assert len(marks) == len(sentences) > 1
    page.mouse.move(*marks[-1])
    page.mouse.down()
    for (x, y), sentence in reversed([*zip(marks, sentences, strict=True)]):
        if not any(0 < abs(x - other) < 5 for other, _ in marks):  # the keys reach these
            page.mouse.move(x + 1, y, steps=2)
            assert page.inner_text(".mk-now") == sentence
    for x, progress in (marks[-1][0] + 30, 1), (0, 0):
        page.mouse.move(x, marks[0][1])
        assert progress_of(page) == progress
    page.mouse.up()


@pytest.mark.release
def test_a_moment_looks_the_same_from_both_sides_and_play_continues_from_it(show):
    page = show(viz.Groups(), is_live=False)
    page.evaluate(STOP_CLOCK)
    slider, frames = slider_of(page), {}
    for ms in [*range(300, 9_000, 700), *reversed(range(300, 9_000, 700))]:
        slider.fill(str(ms))
        said, _ = frame_of(page)
        shown = page.locator(".mk-picture text").all_text_contents(), progress_of(page), said
        assert frames.setdefault(ms, shown) == shown
    assert len({progress for _, progress, _ in frames.values()}) > 10
    slider.fill("1000")
    click(page, "play")
    page.evaluate(ADVANCE, 1_000)
    click(page, "pause")
    assert int(slider.input_value()) == pytest.approx(2_000, abs=110)


def test_the_keys_step_backwards_and_forwards(show):
    view = viz.Groups()
    page, sentences = show(view, is_live=False), [step["sentence"] for step in steps_of(view)]
    slider = slider_of(page)
    for sentence in reversed(sentences[:-1]):
        slider.press("ArrowLeft")
        assert page.inner_text(".mk-now") == slider.get_attribute("aria-valuetext") == sentence
    slider.press("Home")
    slider.press("Shift+ArrowRight")
    assert slider.input_value() == "100" and 0 < progress_of(page) < 0.1
    for _ in sentences * 2:
        slider.press("ArrowRight")
    assert progress_of(page) == 1
    click(page, "back")
    assert page.inner_text(".mk-now") == sentences[-2]
    slider.press("End")
    assert page.inner_text(".mk-now") == sentences[-1]


def test_the_arrow_keys_still_move_the_slider_of_a_setting(show):
    page = show(viz.Batching(), is_live=False)
    setting = page.locator(".mk-controls input").first
    before = int(setting.input_value())
    setting.press("ArrowRight")
    assert int(setting.input_value()) == before + 1 and progress_of(page) == 1


def test_a_finger_drags_the_slider(browser, tmp_path):
    phone = {"viewport": {"width": 390, "height": 800}, "has_touch": True, "is_mobile": True}
    opened = Opened.of(browser, viz.Groups(), tmp_path, **phone)
    page = opened.page
    touch = page.context.new_cdp_session(page)
    (first, y), *_, (last, _) = marks_of(page)
    seen = []
    for kind, x in ("Start", last), ("Move", last - 30), ("Move", last - 70), ("Move", first):
        points = [{"x": x, "y": y}]
        touch.send("Input.dispatchTouchEvent", {"type": f"touch{kind}", "touchPoints": points})
        opened.drawn()
        seen.append(progress_of(page))
    assert seen == sorted(set(seen), reverse=True)
    assert slider_of(page).bounding_box()["height"] >= 28
    opened.close()


def test_the_slider_of_a_tall_comparison_stays_in_the_window(show):
    page = show(viz.Microscope(a={"linger_ms": 0}, b={"linger_ms": 20}))
    assert page.locator(".mk-picture").bounding_box()["height"] > 720
    for part in slider_of(page), page.locator(".mk-now"):
        box = part.bounding_box()
        assert box["y"] + box["height"] <= 720
