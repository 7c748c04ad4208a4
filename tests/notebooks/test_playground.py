"""The cells of playground.ipynb, without a browser. tests/browser presses its buttons."""

import json
from pathlib import Path

import pytest

import minikafka as mk
from minikafka.engine.launch.ports import free_port
from tests.waiting import wait_until

pytestmark = pytest.mark.real_time

NOTEBOOK = Path(__file__).parents[2] / "notebooks/playground.ipynb"
CELLS = json.loads(NOTEBOOK.read_bytes())["cells"]
CODE = ["".join(cell["source"]) for cell in CELLS if cell["cell_type"] == "code"]


def test_a_client_and_the_picture_go_on_when_the_first_cells_run_again():
    """The client has seen a later leader epoch than the new cluster has."""
    start, buttons, watch, *_ = (each.replace("19094", str(free_port())) for each in CODE)
    exec("\n".join([start, buttons, watch]), page := {})
    on_the_page = page["buttons"], page["status"]
    try:
        with mk.Producer(page["kafka"].bootstrap_servers) as shop:
            page["sim"].leader_of("orders").close()
            shop.send("orders", b"tea", partition=0).result()
            exec(f"{start}\n{buttons}", page)
            for offset in range(2):
                assert shop.send("orders", b"cake", partition=0).result().offset == offset
        wait_until(page["watch"].text, lambda text: "HW 2" in text, within_s=60)
        assert (page["buttons"], page["status"]) == on_the_page
    finally:
        page["watch"].close()
        page["kafka"].close()
