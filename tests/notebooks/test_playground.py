"""The cells of playground.ipynb, without a browser. tests/browser presses its buttons."""

import json
import re
import socket
from pathlib import Path

import pytest

import minikafka as mk
from minikafka.engine.launch.ports import free_port
from tests.waiting import wait_until

pytestmark = pytest.mark.real_time

NOTEBOOK = Path(__file__).parents[2] / "notebooks/playground.ipynb"
CELLS = [cell for cell in json.loads(NOTEBOOK.read_bytes())["cells"] if "outputs" in cell]


class Page(dict):
    """The names of the notebook. `picture` is the result of the cell with the cluster."""

    def __init__(self):
        self.port = free_port()
        self.code = ["".join(cell["source"]).replace("19094", str(self.port)) for cell in CELLS]
        self.run_all()

    def run_all(self):
        self.run(*self.code)

    def run(self, *cells):
        exec("\n".join(cells).replace("(Cluster(sim", "(picture := Cluster(sim"), self)

    def press(self, text):
        widgets = [each for row in self["rows"] for each in row]
        (button,) = [each for each in widgets if getattr(each, "description", "") == text]
        button.click()

    def wait_for(self, words):
        def shown():
            return " ".join(re.findall(r">([^<>]+)</text", self["picture"].svg(840)))

        wait_until(shown, lambda text: re.search(words, text), within_s=120, pause_s=0.3)


@pytest.fixture
def page():
    page = Page()
    yield page
    page["picture"].close()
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
        assert "start the demo" in page["status"].value
        page.run(*page.code[cells])
        for offset in range(2):
            assert shop.send("orders", b"cake", partition=0).result().offset == offset
    assert page["status"].value == ""
    assert not [each for each in recwarn if "listener" in str(each.message)]
    page.wait_for("shop")
    page.press("start the demo")
    page.wait_for("writer")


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
    page.press("restart broker 2")
    assert "broker-2 is running" in page["status"].value


def test_another_port_is_used_if_the_usual_one_is_taken(page, capsys):
    page.press("close the port")
    assert page["demo"].disabled
    with socket.create_server(("127.0.0.1", page.port)):
        page.run_all()
    assert f"Port {page.port} is taken" in capsys.readouterr().out
    assert page["address"].value.endswith(page["kafka"].bootstrap_servers)


def test_no_cell_needs_globals_and_no_stored_output_is_the_repr_of_a_widget():
    assert not [cell for cell in CELLS if "globals()" in "".join(cell["source"])]
    for path in NOTEBOOK.parent.rglob("*.ipynb"):
        for cell in json.loads(path.read_bytes())["cells"]:
            bundles = [output.get("data", {}) for output in cell.get("outputs", [])]
            texts = ["".join(it["text/plain"]) for it in bundles if it.keys() == {"text/plain"}]
            assert not [text for text in texts if "(children=" in text], path.name
