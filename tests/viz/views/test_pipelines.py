"""Pipelines against a log: the model's rules, its picture, and its buttons."""

import re

import pytest

pytest.importorskip("anywidget", reason="needs the lab extra")

from playwright.sync_api import expect

from minikafka.viz import Pipelines
from tests.viz.javascript import evaluated
from tests.viz.views.frames import frames_of, texts_in
from tests.viz.views.helpers import click, says, steps_of
from tests.viz.views.helpers import show as show

BROKEN = (8, "break", "search")


def world_after(acts, seconds):
    """The model's last state, with the "lags" of the targets that are behind."""
    state = Pipelines()._shown | {"acts": acts, "tick": seconds}
    world = evaluated("pipelines", "state => filmOf(state).steps.at(-1).world", **state)
    lags = {reader["name"]: world["end"] - reader["position"] for reader in world["readers"]}
    return world | {"lags": {name: lag for name, lag in lags.items() if lag}}


def test_while_all_is_well_nothing_is_lost():
    world = world_after([], 60)
    assert (world["lost"], world["waited"], world["end"], world["lags"]) == (0, 0, 240, {})


@pytest.mark.parametrize(("name", "pipelines"), [("archive", 24), ("support", 25)])
def test_a_new_system_costs_a_pipeline_for_each_partner_or_one_program(name, pipelines):
    text = Pipelines(acts=[(8, "add", name)], seconds=20).text()
    assert f"need {pipelines} pipelines, or 10 programs with one log" in text


def test_a_new_target_reads_the_log_from_its_beginning():
    assert world_after([(8, "add", "archive")], 8)["lags"] == {"archive": 32}


@pytest.mark.parametrize(("seconds", "harm"), [(13, 0), (20, 14)])
def test_a_broken_target_fills_the_buffers_and_then_sources_drop_or_wait(seconds, harm):
    world = world_after([BROKEN], seconds)
    assert (world["lost"], world["waited"]) == (harm, harm)
    assert world["lags"] == {"search": 4 * (seconds - 8)} and world["end"] == 4 * seconds


@pytest.mark.slow
def test_after_the_repair_it_catches_up():
    worlds = [world_after([BROKEN, (20, "repair", "search")], 20 + more) for more in range(8)]
    assert [world["lags"].get("search", 0) for world in worlds] == [48, 40, 32, 24, 16, 8, 0, 0]
    assert worlds[-1]["lost"] <= worlds[0]["lost"] + 2


def test_what_waits_in_a_source_is_lost_with_it():
    world = world_after([BROKEN, (11, "break", "shop")], 12)
    assert (world["lost"], world["end"]) == (3, 47)


def test_the_static_forms_show_a_break_and_each_number_has_its_unit():
    view = Pipelines()
    assert repr(view) == "Pipelines(4 × 5 versus 4 + 5)"
    assert "lost 14 records" in view.text() and "search is 48 records behind" in view.text()
    assert view.svg() == Pipelines(acts=[BROKEN], seconds=20).svg()
    labels = "|".join(steps_of(view)[-1]["labels"])
    assert "pipelines|4 × 5 = 20|14|records lost|14 s|blocked in total" in labels
    assert "programs|4 + 5 = 9|0|records lost|0 s|blocked in total" in labels
    assert "written" not in labels


@pytest.mark.slow
@pytest.mark.parametrize("width", [300, 810])
def test_a_replay_with_every_action_is_readable_and_short(width):
    acts = [BROKEN, (20, "add", "stock"), (20, "add", "archive"), (21, "break", "clicks")]
    view = Pipelines(acts=[*acts, (40, "repair", "search")], seconds=60)
    assert steps_of(view, width)
    frames = frames_of(view, width, every_ms=1_000)
    assert len(frames) <= 31 and texts_in(frames[-1], "5 × 6 = 30")


@pytest.mark.parametrize("count", [1, 6])
def test_the_fewest_and_the_most_systems(count):
    assert steps_of(Pipelines(sources=count, targets=count, seconds=1))


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ({"sources": 7}, "sources must be"),
        ({"seconds": 0}, "seconds must be"),
        ({"acts": [(9, "break", "search")]}, "the second of an action must be"),
        ({"acts": [(8, "swap", "search")]}, '"add", "break" or "repair"'),
        ({"acts": [(8, "break", "archive")]}, "cannot break 'archive'; choose from shop"),
        ({"acts": [(8, "add", "shop")]}, "cannot add 'shop'; choose from support"),
    ],
)
def test_impossible_arguments_are_refused(arguments, message):
    with pytest.raises(ValueError, match=re.escape(message)):
        Pipelines(**arguments)


def test_the_buttons_work_without_a_kernel(show):
    page = show(Pipelines(), is_live=False)
    page.emulate_media(reduced_motion="reduce")
    says(page, "4 sources and 5 targets need 20 pipelines, or 9 programs")
    place = page.locator(".mk-controls").bounding_box()
    click(page, "break search")
    says(page, "search is 48 records behind")
    click(page, "repair search")
    says(page, "With one log, nothing is lost.")
    click(page, "add archive")
    says(page, "need 24 pipelines, or 10 programs")
    expect(page.get_by_role("button", name="no more targets")).to_be_disabled()
    assert page.locator(".mk-controls").bounding_box() == place
    click(page, "start again")
    says(page, "need 20 pipelines")


def test_a_click_plays_and_reaches_the_kernel(show):
    view = Pipelines()
    page = show(view)
    click(page, "break search")
    says(page, "search breaks")
    says(page, "search is 48 records behind")
    assert (view.acts, view.tick) == ([[*BROKEN]], 20)
