"""Replication and Failover say what their runs did. The tests count in the trace themselves."""

import random
import re

import pytest

pytest.importorskip("anywidget", reason="needs the lab extra")

from playwright.sync_api import expect

from minikafka import tiny
from minikafka.lab.course.scratch.kafka import Kafka, texts_with
from minikafka.viz import Failover, Replication, Theatre, WireExplorer
from minikafka.viz.static import still_svg
from minikafka.viz.views.three_logs import ORDERS

from .first_views import click, says
from .first_views import show as show

pytestmark = pytest.mark.slow
either_kafka = pytest.mark.parametrize("kafka", [None, tiny], ids=["engine", "tiny"])


def events(view, *kinds):
    return [each for each in view.sim.trace.of(*kinds) if each.what["topic"] == "orders"]


def words_in(svg):
    return re.findall(r">([^<>]+)</text>", svg)


def frame(view, progress):
    return words_in(still_svg(view.files, width=810, progress=progress, **view._shown))


def stored_orders(view, broker):
    """The orders in a broker's files."""
    (host,) = [host for host in view.sim.broker_hosts() if host.name == broker]
    names = [name for name in host.files.list("orders-0") if name.endswith(".log")]
    data = b"".join(host.files.read(f"orders-0/{name}") for name in names)
    return [order for order in ORDERS if order.encode() in data]


@either_kafka
def test_the_times_of_replication_are_those_of_the_trace(kafka):
    view, draw = Replication(kafka=kafka), random.Random(6)
    for _ in range(12):
        view.delay_ms = draw.choice([20, 50, 100, 200])
        view.offset = offset = draw.randint(1, 4)
        began = events(view, "batch_opened")[offset].time
        leader, *copies = [it for it in events(view, "append") if it.what["base_offset"] == offset]
        copies.sort(key=lambda event: event.node)
        rises = [it for it in events(view, "high_watermark") if it.node == leader.node]
        committed = next(it for it in rises if it.what["offset"] > offset)
        happened = [*copies, committed, events(view, "batch_acknowledged")[offset]]
        expected = [int((event.time - began) / 1_000 + 0.5) for event in happened]

        said = view.text()
        assert [int(ms) for ms in re.findall(r"(\d+) ms", said)] == expected
        assert re.findall(r"roker (\d)", said) == [event.node[-1] for event in copies]
        assert f"“{ORDERS[offset]}”" in said and "Only then" in said
        drawn = re.findall(r"(\d+) ms", " ".join(frame(view, 1)[:-2]))
        assert set(map(int, drawn)) == set(expected)
        assert expected[2] >= 2 * view.delay_ms  # the copy, and the next fetch


def test_the_high_watermark_is_drawn_after_the_copies_and_before_the_acknowledgement():
    view = Replication(delay_ms=200)
    stages = []
    for step in range(41):
        words = frame(view, step / 40)
        stage = words.count("2"), words.count("3"), words.count("4")  # the numbered discs
        if stage not in stages:
            stages.append(stage)
    assert stages == [(0, 0, 0), (1, 0, 0), (2, 0, 0), (2, 1, 0), (2, 1, 1)]


@either_kafka
def test_the_survivors_of_a_failover_are_those_on_the_new_leaders_disk(kafka):
    view = Failover(kafka=kafka)
    choices = [(acks, fault) for acks in (1, "all") for fault in ("kill", "cut off")]
    random.Random(8).shuffle(choices)
    for acks, fault in choices:
        view.acks, view.fault = acks, fault
        old, new = events(view, "leads")
        acknowledged = sum(it.what["records"] for it in events(view, "batch_acknowledged"))
        assert acknowledged == 4
        lost = [order for order in ORDERS[:4] if order not in stored_orders(view, new.node)]
        assert len(lost) == view.price.lost and bool(lost) == (acks == 1)

        who, losses, *_ = re.split(r"\. ", view.text())
        failed = view.sim.trace.of("killed", "cut")[0]
        assert re.findall(r"roker (\d)", who) == [old.node[-1], new.node[-1]]
        assert who.endswith(f"after {(new.time - failed.time) / 1e6:.1f} s")
        assert ("killed" in who) == (fault == "kill")
        assert re.findall(r"“(\w+)”", losses) == lost
        assert frame(view, 1).count("but lost") == len(lost)
        assert "but lost" not in frame(view, 0)

        view.fault = ""
        early = [it for it in events(view, "batch_acknowledged") if it.time <= failed.time]
        count = sum(it.what["records"] for it in early)
        assert re.findall(r"“(\w+)”", view.text().split(".")[0]) == list(ORDERS[:count])


def test_a_learners_hasty_leader_is_not_said_to_wait():
    texts = texts_with({})
    waits = "self.rules.acknowledges(acks, end_offset, self.high_watermark)"
    assert waits in texts["broker"]
    kafka = Kafka(texts | {"broker": texts["broker"].replace(waits, "True")})
    assert "The leader did not wait" in Replication(kafka=kafka).text()
    assert "“pie” is lost" in Failover(kafka=kafka, acks="all", fault="kill").text()


def test_a_reader_sends_and_slows_a_follower(show):
    view = Replication()
    page = show(view)
    click(page, "send an order")
    says(page, "fetched “pie”")
    page.get_by_role("slider").press("End")
    expect(page.get_by_text("slow follower")).to_be_visible()
    page.get_by_role("button", name="send an order").press("Enter")
    says(page, "fetched “soup”")
    page.wait_for_function("document.querySelector('.mk-first').dataset.progress === '1'")
    assert (view.delay_ms, view.offset, view.at_ms) == (200, 3, 6_400)
    says(page, view.text())


@pytest.mark.parametrize("is_live", [True, False])
def test_a_reader_breaks_the_leader_and_more_shows_that_run(show, is_live):
    page = show(Failover(acks="all"), is_live=is_live)
    click(page, "kill the leader")
    says(page, "No acknowledged order is lost")
    page.get_by_role("radio", name="all").press("ArrowLeft")
    says(page, "“pie” is lost")
    page.get_by_role("button", name="cut off the leader").press("Enter")
    says(page, "“pie” and “soup” are lost")
    click(page, "more")
    page.locator(".mk-theatre .mk-picture text").first.wait_for()
    page.locator(".mk-theatre").press("End")
    expect(page.locator(".mk-numbers")).to_contain_text("2 lost")


def test_the_theatre_draws_the_last_records_of_a_log_that_is_far_behind():
    acts = ["5 s: kill broker-3"]
    words = words_in(Theatre("kafka_failover", acts=acts, at_ms=13_544, view="plain").svg())
    assert "stored on disk: 16 orders" in words and "a copy: 16 orders" in words
    assert words.count("15") == words.count("33 behind") == 2


def test_the_theatre_crosses_out_only_the_acknowledged_records_that_are_lost():
    for acks, count in (1, 2), ("all", 0):
        view = Failover(acks=acks, fault="cut off")
        view.at_ms = 12_000
        assert Theatre.svg(view).count('stroke="#FFFFFF" stroke-width="2"') == count


def test_a_field_can_be_selected_and_shows_its_letters():
    frame_bytes = bytes.fromhex("0000001f 0024 0000 00000001 ffff 00000011")
    view = WireExplorer(frame_bytes + b"\0alice\0green-tea!", field="auth_bytes")
    assert view.selected == [2, 0] and "·alice·green-tea!" in words_in(view.svg())
    with pytest.raises(ValueError, match="has no field 'password'"):
        WireExplorer(frame_bytes, field="password")
