"""The theatre in a browser: its menu, its three views, undo, and the copied line."""

import re

import pytest
from playwright.sync_api import expect

from minikafka.lab import search
from minikafka.viz import Theatre, TwoTheatres
from tests.viz.theatre.stories import shop, with_a_program
from tests.viz.theatre.visits import Reader, break_the_quorum
from tests.viz.views.helpers import show as show


@pytest.fixture
def visit(show):
    def opened(theatre, width=840, is_live=True):
        page = show(theatre, is_live)
        page.evaluate("width => document.querySelector('main').style.width = `${width}px`", width)
        page.evaluate("() => new Promise(done => requestAnimationFrame(() => setTimeout(done)))")
        return Reader(page.locator(".mk-theatre"))

    return opened


@pytest.mark.parametrize("width", [840, 340])
def test_a_reader_kills_two_nodes_repairs_one_and_undoes_that(visit, width):
    theatre = Theatre("election", seed=82, view="raft")
    heir = break_the_quorum(visit(theatre, width), leader=3)
    assert [act.partition(": ")[2] for act in theatre.acts] == ["kill node-3", f"kill node-{heir}"]
    assert sum(host.alive for host in theatre.sim.cluster_hosts()) == 1


@pytest.mark.parametrize("width", [840, 340])
@pytest.mark.parametrize(
    ("view", "endings"),
    [
        (
            "brokers",
            ["Broker 3 is down, but every", "nobody has taken over", "every partition has"],
        ),
        ("replicas", ["broker 1 took over", "nobody has taken over", "broker 2 took over"]),
    ],
)
def test_a_reader_kills_two_leaders_of_a_partition(visit, view, endings, width):
    theatre = Theatre("kafka_failover", view=view, at_ms=8_000)
    reader = visit(theatre, width)
    for (node, offer), ending in zip(
        [(3, "kill"), (1, "kill"), (3, "restart")], endings, strict=True
    ):
        reader.click(f"broker {node}")
        reader.choose(offer)
        reader.ends_with(ending)
    assert theatre.acts[0] == "8.001 s: kill broker-3"
    assert theatre.sim.leader_of("orders", 0).node_id == 2 and not theatre.price.lost


def test_the_replay_goes_on_from_the_click_and_tells_the_act(visit):
    reader = visit(Theatre("failover", at_ms=6_000))
    reader.page.emulate_media(reduced_motion="no-preference")
    reader.click("broker 3")
    reader.choose("pause")
    expect(reader.button("pause")).to_be_visible()
    reader.says("Broker 3 is paused.")
    assert 6 <= reader.seconds < 10


def test_the_menu_offers_what_suits_the_state(visit):
    acts = ["3 s: kill broker-3", "4 s: pause broker-2", "5 s: isolate broker-1"]
    reader = visit(Theatre("failover", acts=acts, at_ms=2_500))
    reader.click("broker 3")
    assert reader.offers == ["kill", "pause", "isolate", "power off"]
    expect(reader.menu).to_contain_text("loses what is not flushed")
    reader.page.keyboard.press("Escape")
    reader.to_end()
    offers = {
        "broker 3 (down)": ["restart"],
        "broker 2 (paused)": ["resume", "kill", "isolate", "power off"],
        "broker 1": ["reconnect", "kill", "pause", "power off"],
        "link: broker 1 – broker 2 (cut)": ["repair"],
        "link: broker 2 – broker 3": ["cut"],
    }
    reader.button("break at").click()
    for target, expected in offers.items():
        reader.menu.get_by_role("combobox").select_option(label=target)
        assert reader.offers == expected


def test_a_fault_that_the_caption_tells_has_happened(visit):
    reader = visit(Theatre("failover", acts=["5 s: kill broker-3"], at_ms=5_000))
    reader.widget.press("Shift+ArrowLeft")
    reader.says("Broker 3 is killed.")
    reader.click("broker 3")
    assert reader.offers == ["restart"]


def test_the_keyboard_is_enough(visit):
    theatre = Theatre("failover", at_ms=5_000)
    reader = visit(theatre)
    reader.button("break at").press("Enter")
    for key in "ArrowDown", "Tab", "Tab", "ArrowDown", "Enter":
        reader.page.keyboard.press(key)
    reader.ends_with("Broker 2 is paused")
    assert theatre.acts == ["5.001 s: pause broker-2"]
    expect(reader.button("break at")).to_be_focused()


@pytest.mark.parametrize(
    ("view", "link"), [("raft", "node-1 and node-2"), ("replicas", "broker-1 and broker-3")]
)
def test_a_link_can_be_clicked(visit, view, link):
    theatre = Theatre("kafka_failover", view=view, at_ms=5_000)
    reader = visit(theatre)
    one, other = (reader.box_of(name.replace("-", " ")) for name in link.split(" and "))
    middle = [(one["x"] + other["x"] + one["width"]) / 2, (one["y"] + other["y"]) / 2 + 9]
    if view == "replicas":  # that arrow passes a row on the right
        figure = reader.widget.locator(".mk-picture svg").bounding_box()
        middle[0] = figure["x"] + figure["width"] - 10
    reader.page.mouse.click(*middle)
    reader.choose("cut")
    assert theatre.acts == [f"5.001 s: cut the link between {link}"]


@pytest.mark.parametrize("width", [840, 340])
def test_a_program_can_be_clicked(visit, width):
    theatre = Theatre(with_a_program, at_ms=12_000)
    reader = visit(theatre, width)
    reader.click(re.compile(r"lag \d"))
    assert reader.offers == ["kill", "pause", "isolate"]
    reader.choose("kill")
    reader.ends_with("Nobody reads orders-0 now.")
    assert theatre.sim.processes["billing"].state == "killed"


def test_the_menu_lists_what_the_picture_leaves_out(visit):
    def large(sim):
        sim.cluster(brokers=8, controllers=3)
        sim.run(1_000)

    theatre = Theatre(large)
    reader = visit(theatre)
    reader.button("break at").click()
    targets = reader.menu.get_by_role("option").all_inner_texts()
    assert {"broker 8", *(it.name.replace("-", " ") for it in theatre.sim.cluster_hosts())} <= {
        *targets
    }
    assert len(targets) == 11 + 10  # and the links of the chosen node


def test_the_views_share_the_moment_and_need_no_kernel(visit):
    reader = visit(Theatre("failover", acts=["5 s: kill broker-3"], at_ms=9_000), is_live=False)
    for view, words in (
        ("election", "time: 9.00 s"),
        ("failover", "controller"),
        ("cluster", "topic"),
    ):
        reader.widget.get_by_role("radio", name=view).click()
        expect(reader.widget.locator(".mk-picture")).to_contain_text(words)
        expect(reader.widget.locator(".mk-picture")).to_contain_text("killed")
        assert reader.seconds == 9
    reader.click("broker 1")
    reader.menu.get_by_role("button", name="kill").click()
    reader.says("This is a recording.")


def test_undo_brings_back_the_acts_that_an_earlier_one_has_replaced(visit):
    theatre = Theatre("failover", acts=["9 s: kill broker-3"], at_ms=4_000)
    reader = visit(theatre)
    reader.click("broker 1")
    reader.choose("kill")
    assert theatre.acts == ["4.001 s: kill broker-1"]
    reader.undo()
    assert theatre.acts == ["9 s: kill broker-3"] and reader.seconds == 4
    reader.undo()
    assert theatre.acts == []


@pytest.mark.parametrize(
    "call",
    [
        "Theatre('failover', seed=3, network='one region', partitions=['orders-1'])",
        "Theatre(lambda sim: shop(sim, acks=1))",
        "TwoTheatres(shop, {'acks': 1}, {'acks': 'all'}, seed=2)",
    ],
)
def test_the_copied_line_opens_the_same_moment(visit, call):
    names = {"Theatre": Theatre, "TwoTheatres": TwoTheatres, "shop": shop}
    names["story"] = lambda sim: shop(sim, acks=1)  # a function without a name
    theatre = eval(call, names)
    reader = visit(theatre)
    reader.click("broker 3")
    reader.choose("isolate")
    reader.widget.get_by_role("radio", name="failover").click()
    reader.widget.press("ArrowLeft")
    caption = reader.caption.inner_text()
    reader.button("copy").click()
    reader.says("Theatre")
    again = eval(reader.caption.inner_text().removeprefix("Copied: "), names)
    assert again.runs == theatre.runs and again.view == "replicas"
    assert caption in again.text()


def test_the_copied_line_of_a_finding_ends_where_the_finding_does(visit):
    theatre = search(shop, {"acks": 1}, seeds=20, workers=1).theatre()
    reader = visit(theatre)
    reader.button("copy").click()
    reader.says("Theatre")
    again = eval(reader.caption.inner_text().removeprefix("Copied: "), globals())
    assert (again.sim.now, again.price) == (theatre.sim.now, theatre.price)


def test_a_finished_run_says_that_breaking_it_needs_a_story(visit):
    reader = visit(Theatre(Theatre("failover").sim))
    assert not reader.button("break at").count()
    reader.click("broker 1")
    reader.says("pass that story to Theatre")


def test_two_theatres_break_together(visit):
    both = TwoTheatres(shop, {"acks": 1}, {"acks": "all"}, at_ms=4_000, view="replicas")
    reader = visit(both)
    reader.widget.locator(".mk-picture text", has_text=re.compile("^broker 3$")).last.click(
        force=True
    )
    reader.choose("isolate")
    reader.ends_with("B (acks = all):")
    assert both.prices[0].lost > 0 == both.prices[1].lost
    reader.says(f"{both.prices[0].lost} records are lost")
