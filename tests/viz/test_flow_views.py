"""Segments, Fetching and Groups say only what their runs have done, on the engine and on tiny."""

import re
from collections import Counter
from functools import cache
from random import Random

import pytest

pytest.importorskip("anywidget", reason="needs the lab extra")

from minikafka import tiny
from minikafka.lab.course.scratch.kafka import Kafka, our_code, texts_with
from minikafka.viz import Fetching, Groups, GroupView, Segments, microscope
from minikafka.viz.static import still_svg
from minikafka.viz.views.fetching.widget import STOPS
from minikafka.viz.views.groups.widget import SCENES
from minikafka.wire.messages import consumer_protocol as protocol
from minikafka.wire.topics import partitions_of

from .first_views import click, says
from .first_views import show as show

on_both = pytest.mark.parametrize("kafka", [None, tiny], ids=["engine", "tiny"])
groups_of = cache(lambda kafka: Groups(kafka=kafka))


def messages(trace, kind, name):
    return [event for event in trace.of(kind) if type(event.what.body).__name__ == name]


def assert_it_draws(view):
    for width, progress in ((450, 0), (450, 0.5), (810, 0.3), (810, 0.7), (810, 1)):
        drawn = still_svg(view.files, width=width, progress=progress, **view._shown)
        assert not re.search("NaN|undefined|Infinity", drawn)


@pytest.mark.slow
@on_both
def test_segments_tells_the_appends_and_rolls_of_the_trace(kafka):
    view, random = Segments(kafka=kafka), Random(1)
    for _ in range(60):
        if is_append := random.random() < 0.45:
            view.act("append")
        else:
            view.offset = random.choice([each for each in range(36) if each != view.offset])
        events = [e for e in view.sim.trace.of("append", "roll") if e.what["topic"] == "orders"]
        sizes = [e.what["size_bytes"] for e in events if e.kind == "append"]
        bases = sorted({0, *(e.what["base_offset"] for e in events if e.kind == "roll")})
        offset, last, said = view.offset, len(sizes) - 1, view.text()
        assert [file["base"] for file in view.log["files"]] == bases
        if is_append and "no room" in said:
            assert last == 35
        elif is_append and last in bases:
            assert said.startswith(f"Record {last} did not fit") and f"{last:04}.log" in said
        elif is_append:
            assert f"{bases[-1]:04}.log, which now has {sum(sizes[bases[-1] :]):,} of" in said
        elif offset > last:
            assert f"offset {last}." in said and ("OUT_OF_RANGE" in said) == (offset > last + 1)
        elif "newest" in said:
            assert kafka is None and offset + 1 in (*bases, last + 1)
        else:
            base = max(each for each in bases if each <= offset)
            walked = (offset - base) % 5  # an entry follows every 4,096 bytes
            assert f"{base:04}.log" in said and f"record {offset}" in said
            assert (f"index to record {offset - walked}," in said) == (offset - base >= 5)
            assert (f"past {walked} record" in said) == (walked > 0)
        assert_it_draws(view)
    assert last == 35


def test_segments_draws_no_jump_for_a_broker_that_ignores_its_index():
    walking = """def position_of(self, offset):
    found = (at for at, header in self.headers(0) if header.last_offset >= offset)
    return next(found, self.size_bytes)"""
    view = Segments(kafka=Kafka(texts_with({"Segment.position_of": walking})))
    assert "starts at byte 0, and walks past 8 records" in view.text()
    with pytest.raises(ValueError, match="choose append"):
        view.act("delete")


@pytest.mark.slow
@on_both
def test_fetching_counts_the_fetches_of_the_trace(kafka, monkeypatch):
    traces, read = [], microscope._RunBuilder.read

    def watched(builder, first_event):
        traces.append(builder.sim.trace)
        read(builder, first_event)

    monkeypatch.setattr(microscope._RunBuilder, "read", watched)
    view = Fetching(kafka=kafka)
    pairs = [(a, b) for a in STOPS["fetch_min_bytes"] for b in STOPS["fetch_max_wait_ms"]]
    for least, wait_ms in Random(1).sample(pairs, len(pairs)):
        chosen = dict(zip(STOPS, (least, wait_ms), strict=True))
        view.knobs = {**view.knobs, "a": view.knobs["a"] | chosen}
        trace, counts, waits, sizes = traces[-1], Counter(), [], set()
        appends = [e.time for e in trace.of("append") if e.what["topic"] == "records"][1:]
        asked = messages(trace, "delivered", "FetchRequest")
        for request, response in zip(asked, messages(trace, "sent", "FetchResponse"), strict=False):
            if len(waits) == 12:
                break
            size = sum(len(it.records or b"") for it in partitions_of(response.what.body).values())
            is_over = response.time - request.time >= wait_ms * 1_000
            assert is_over or size >= least
            counts["waited for" if is_over else "had enough"] += 1
            sizes.add(size)
            counts["came back empty"] += size == 0
            waits += [response.time - at for at in appends[len(waits) :][: size // 200]]
        said = view.text()
        found = re.findall(r"(\d+) (waited for|had enough|came back empty)", said)
        assert {words: int(count) for count, words in found} == +counts
        assert f"12 records with {counts['waited for'] + counts['had enough']} fetches" in said
        assert said.endswith(f"was {round(max(waits) / 1_000) or 'under 1'} ms.")
        piles = re.findall(r">([\d,]+) B<", view.svg(810))
        assert {int(each.replace(",", "")) for each in piles} <= sizes
        assert_it_draws(view)


@pytest.mark.slow
@on_both
def test_groups_tells_what_the_members_have_sent_and_received(kafka):
    view = groups_of(kafka)
    for scene in Random(1).sample([*SCENES], len(SCENES)):
        view.scene = scene
        what, name = scene.split()
        trace, said = view.run.play("eager").trace, view.text()
        before, after = {}, {}
        for event in messages(trace, "delivered", "SyncGroupResponse"):
            data = protocol.unpack(protocol.ConsumerProtocolAssignment, event.what.body.assignment)
            owners = before if event.time < 5_000_000 else after
            owners |= {index: event.node for _, index in partitions_of(data)}
        moved = {str(index): after[index] for index in range(3) if after[index] != before[index]}
        assert dict(re.findall(r"partition (\d) to (\w)", said)) == moved
        has_told = bool(messages(trace, "sent", "LeaveGroupRequest"))
        assert ("told the group" in said) == has_told == (what == "leave" and kafka is None)
        assert ("went on without it" in said) == (what != "join" and not has_told)

        lag, most, committed = 0, 0, Counter()
        for event in trace.of("high_watermark", "delivered"):
            if event.kind == "high_watermark" and event.what["topic"] == "orders":
                lag += 1
            elif type(getattr(event.what, "body", None)).__name__ == "OffsetCommitRequest":
                for place, entry in partitions_of(event.what.body).items():
                    lag -= entry.committed_offset - committed[place]
                    committed[place] = entry.committed_offset
            most = max(most, lag)
        assert said.endswith(f"the lag reached {most}.")
        if "went on without it" in said and name in before.values():
            (died,) = [e.time for e in trace.of("killed", "stopped") if e.node == name]
            taken = messages(trace, "delivered", "SyncGroupResponse")[-1].time
            pause_s = float(re.search(r"no reader for ([\d.]+) s", said)[1])
            expelled_s = float(re.search(r"after ([\d.]+) s", said)[1])
            assert pause_s == pytest.approx((taken - died) / 1e6, abs=0.15)
            assert 5 <= expelled_s <= pause_s
        assert view.story == view.scenes[scene]
        assert_it_draws(view)


@pytest.mark.slow
@on_both
def test_each_scene_begins_as_the_one_before_it_has_ended(kafka):
    owners = {}
    for scene, story in groups_of(kafka).scenes.items():
        steps = [each["owners"] for each in story["lanes"][0]["partitions"]]
        first = [[name for at, name, _ in each if at == 0][-1] for each in steps]
        last = [each[-1][1] for each in steps]
        count = SCENES[scene]
        assert owners.setdefault(count, first) == first
        assert owners.setdefault(count + (1 if "join" in scene else -1), last) == last


def test_a_pause_is_that_of_one_partition():
    view = GroupView([(500, "kill", "B")], protocols=["eager"], seconds=8)
    pause_s = float(re.search(r"of 6 pause, up to ([\d.]+) s", view.svg())[1])
    assert 5 < pause_s < 7 and view.costs["eager"].unread_s > 2 * pause_s
    assert "pause," not in GroupView([], protocols=["eager"], seconds=1).svg()


@pytest.mark.parametrize("view", [Segments, Fetching, Groups])
@on_both
def test_it_fits_a_laptop_and_more_opens_the_larger_widget(show, view, kafka):
    page = show(view(kafka=kafka))
    assert page.locator(".mk-widget").bounding_box()["height"] <= 560
    assert page.locator(".mk-controls :is(button, input)").count() <= 4
    page.get_by_role("button", name="more").press("Enter")
    page.locator(".mk-widget:not(.mk-first) .mk-picture text").first.wait_for()


def test_a_reader_appends_and_asks_for_offsets(show):
    page = show(Segments())
    click(page, "append a record")
    says(page, "Record 23 went to the end")
    page.get_by_role("button", name="append a record").press("Enter")
    says(page, "Record 24 did not fit")
    page.locator(".mk-picture").get_by_text("7", exact=True).click()
    says(page, "to record 5, and walks past 2 records to record 7")
    page.get_by_role("slider").press("ArrowRight")
    says(page, "For offset 8")


def test_without_a_kernel_a_reader_moves_the_sliders_of_a_fetch(show):
    page = show(Fetching(), is_live=False)
    page.get_by_role("slider").first.press("Home")
    says(page, "12 had enough bytes")
    page.get_by_role("slider").last.click(position={"x": 2, "y": 5})
    says(page, "came back empty")


@pytest.mark.parametrize("is_live", [True, False])
def test_a_reader_adds_stops_and_kills_consumers(show, is_live):
    page = show(Groups(), is_live)
    click(page, "kill a consumer")
    page.locator(".mk-picture").get_by_text("the group waits for C’s heartbeats").first.wait_for()
    click(page, "add a consumer")
    says(page, "C has joined")
    page.get_by_role("button", name="stop a consumer").press("Enter")
    says(page, "C has stopped, and told the group")
    page.keyboard.press("Tab")
    page.keyboard.press("Space")
    says(page, "B was killed")
    page.keyboard.press("Space")
    says(page, "Add a consumer first")
    click(page, "more")
    page.locator(".mk-widget:not(.mk-first)").get_by_text("B is killed").first.wait_for()


def test_a_reader_goes_from_a_search_that_cannot_be_drawn_to_one_that_can(show):
    pick = "self.segments[after - 1]"
    tries = "next(it for it in self.segments if it.position_of(offset) < it.size_bytes)"
    kafka = Kafka(texts_with({"Log.read": our_code("Log.read").replace(pick, tries)}))
    page = show(Segments(kafka=kafka))
    says(page, "cannot draw this search, because it reads other files too")
    page.locator(".mk-picture").get_by_text("7", exact=True).click()
    says(page, "walks past 2 records to record 7")
    page.locator(".mk-picture").get_by_text("14", exact=True).click()
    says(page, "finds record 14 in")
