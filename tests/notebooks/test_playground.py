"""The cells of playground.ipynb, without a browser. tests/browser presses its buttons."""

import json
import re
import socket
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

import minikafka as mk
from minikafka.engine.launch.ports import free_port
from tests.waiting import wait_until

pytestmark = pytest.mark.real_time

NOTEBOOK = Path(__file__).parents[2] / "notebooks/playground.ipynb"
CELLS = [cell for cell in json.loads(NOTEBOOK.read_bytes())["cells"] if "outputs" in cell]


class Page(dict):
    """The names of the notebook. `box` is the result of the cell with the cluster."""

    def __init__(self):
        self.port = free_port()
        self.code = ["".join(cell["source"]).replace("19094", str(self.port)) for cell in CELLS]
        self.run_all()

    def run_all(self):
        self.run(*self.code)

    def run(self, *cells):
        exec("\n".join(cells).replace("\nwith_buttons(", "\nbox = with_buttons("), self)
        self.picture, self.buttons, _ = self["box"].children

    def press(self, text):
        self.buttons.press(text)
        assert re.fullmatch(rf"\d+ s: {text}", self.buttons.status)

    def enabled(self, words=""):
        buttons = [button for row in self.buttons.rows for button in row]
        return [text for text, is_enabled in buttons if is_enabled and words in text]

    def wait_for(self, words):
        def shown():
            return " ".join(re.findall(r">([^<>]+)</text", self.picture.svg(840)))

        wait_until(shown, lambda text: re.search(words, text), within_s=120, pause_s=0.3)


@pytest.fixture
def page():
    page = Page()
    yield page
    page.picture.close()
    page["kafka"].close()


@pytest.mark.parametrize(
    "cells", [slice(None), slice(-2, -1)], ids=["all cells", "the cluster's cell"]
)
def test_a_second_run_forgets_the_old_cluster_and_a_client_goes_on(page, cells, recwarn):
    """The client has seen a later leader epoch than the new cluster has."""
    with mk.Producer(page["kafka"].bootstrap_servers, client_id="shop") as shop:
        page["sim"].leader_of("orders").close()
        shop.send("orders", b"tea", partition=0).result()
        page.press("start the demo")
        page.run(*page.code[cells])
        for offset in range(2):
            assert shop.send("orders", b"cake", partition=0).result().offset == offset
    assert page.buttons.status == ""
    assert not [each for each in recwarn if "listener" in str(each.message)]
    page.wait_for("shop")
    page.press("start the demo")
    page.wait_for("writer")


@pytest.mark.release
def test_the_demo_starts_and_stops_and_leaves_the_picture_to_another_group(page):
    sim = page["sim"]
    page.press("start the demo")
    page.wait_for("writer.*reader.*demo")
    page.press("stop the demo")
    page.wait_for("no reader")
    sent = len(sim.records())
    with mk.Consumer(page["kafka"].bootstrap_servers, client_id="mine", group_id="own") as mine:
        mine.subscribe("orders")
        wait_until(lambda: mine.poll(200) or mine.assignment(), bool, within_s=60)
        page.wait_for("mine.*own")
    assert len(sim.records()) == sent

    page.press("start the demo")
    wait_until(sim.reads, lambda reads: len(reads) > sent + 1, within_s=60)
    values = [row["value"] for row in sim.records()]
    assert values == [b"tea-%d" % number for number in range(1, len(values) + 1)]


def test_an_isolated_broker_does_not_look_like_a_killed_one(page):
    page.press("isolate broker 1")
    page.wait_for("^(?!.*killed).*broker 1 cut off")
    page.press("heal all links")
    page.press("kill broker 1")
    page.wait_for("^(?!.*cut off).*broker 1 killed")


def test_the_buttons_offer_only_what_is_possible_also_after_a_fault_from_a_cell(page):
    assert page.enabled("heal") == []
    for pressed, offered in [
        ("pause", "kill resume isolate"),
        ("resume", "kill pause isolate"),
        ("pause", "kill resume isolate"),
        ("isolate", "kill resume"),
        ("kill", "restart"),
        ("restart", "kill pause"),
    ]:
        page.press(f"{pressed} broker 1")
        assert page.enabled("broker 1") == [f"{verb} broker 1" for verb in offered.split()]
        assert page["brokers"][0].is_paused == ("resume" in offered)
    page.press("heal all links")
    assert page.enabled("isolate broker 1") and not page.enabled("heal")

    page["brokers"][1].kill()
    wait_until(lambda: page.enabled("restart broker 2"))
    page.buttons.press("pause broker 2")
    assert page.buttons.status == "“pause broker 2” failed: it is not possible now"
    page["kafka"].close()
    wait_until(page.enabled, ["show the overview"].__eq__)
    assert page.buttons.caption == "The port is closed"


@pytest.mark.sample(every=3)
@pytest.mark.parametrize(
    ("acks", "fault", "has_losses"),
    [(1, "isolate", True), ("all", "isolate", False), (1, None, False)],
)
def test_the_example_counts_the_losses_that_the_simulator_counts(
    page, capsys, acks, fault, has_losses
):
    pytest.importorskip("confluent_kafka", reason="needs confluent-kafka")
    sim = page["sim"]
    with ThreadPoolExecutor() as pool:
        counting = pool.submit(page["count_losses"], acks, seconds=25 if fault else 3)
        page.wait_for("shop")
        if fault:
            page.press(f"{fault} broker 1")
        counting.result()
    acknowledged, lost = map(int, re.findall(r"\d+", capsys.readouterr().out))
    assert acknowledged == (250 if fault else 30)
    assert lost == sum(row["fate"] == "lost" for row in sim.records())
    assert (lost > 0) == has_losses


@pytest.mark.release
def test_the_same_fault_loses_orders_in_a_second_run_too(page, capsys):
    pytest.importorskip("confluent_kafka", reason="needs confluent-kafka")
    sim = page["sim"]
    for _ in range(2):
        sent = len(sim.records())
        with ThreadPoolExecutor() as pool:
            counting = pool.submit(page["count_losses"], seconds=25)
            wait_until(sim.records, lambda rows, sent=sent: len(rows) > sent + 3, pause_s=0.5)
            page.press("isolate broker 1")
            counting.result()
        acknowledged, lost = map(int, re.findall(r"\d+", capsys.readouterr().out))
        assert acknowledged == 250 and lost > 0


def test_run_all_needs_no_confluent_kafka(page, monkeypatch):
    monkeypatch.setitem(sys.modules, "confluent_kafka", None)
    page.run_all()
    page.press("kill broker 1")
    assert "restart broker 1" in page.enabled()


def test_another_port_is_used_if_the_usual_one_is_taken(page, capsys):
    page.press("close the port")
    assert page.enabled() == ["show the overview"]
    with socket.create_server(("127.0.0.1", page.port)):
        page.run_all()
    assert f"Port {page.port} is taken" in capsys.readouterr().out
    assert page.buttons.caption.endswith(page["kafka"].bootstrap_servers)


def test_no_cell_needs_globals_and_no_stored_output_is_the_repr_of_a_widget():
    assert not [cell for cell in CELLS if "globals()" in "".join(cell["source"])]
    for path in NOTEBOOK.parent.rglob("*.ipynb"):
        for cell in json.loads(path.read_bytes())["cells"]:
            bundles = [output.get("data", {}) for output in cell.get("outputs", [])]
            texts = ["".join(it["text/plain"]) for it in bundles if it.keys() == {"text/plain"}]
            assert not [text for text in texts if "(children=" in text], path.name
