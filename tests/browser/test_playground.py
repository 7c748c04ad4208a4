"""playground.ipynb in JupyterLab: a real client writes while the reader presses the buttons."""

import re
import socket

import pytest

from tests.waiting import wait_until

from .test_lab import RAN, SHOW, opened_and_run

confluent_kafka = pytest.importorskip("confluent_kafka", reason="needs confluent-kafka")

OUTPUTS = """() => JSON.stringify([...window.jupyterapp.shell.currentWidget.content.model.cells]
    .flatMap(cell => cell.sharedModel.outputs ?? []))"""


def is_open(address):
    host, port = address.split(":")
    with socket.socket() as probe:
        return probe.connect_ex((host, int(port))) == 0


def press(page, cell, button):
    page.evaluate(SHOW, cell)
    page.get_by_role("button", name=button).click(timeout=60_000)
    page.get_by_text(re.compile(rf"\d+ s: {button}")).first.wait_for(state="attached")


def test_a_button_kills_a_broker_while_a_real_client_writes(browser, lab):
    session = opened_and_run(browser, lab, "playground.ipynb")
    page = session.page
    (address,) = re.findall(r"bootstrap.servers = ([\d.:]+)", page.evaluate(OUTPUTS))
    configs = {"bootstrap.servers": address, "client.id": "shop", "log_level": 0}
    reports = []

    def write_until_it_shows(words):
        def write():
            for partition in range(3):
                shop.produce("orders", b"tea", partition=partition, on_delivery=report)
            shop.poll(0)
            return page.locator(".mk-widget", has_text="Your cluster").text_content()

        wait_until(write, lambda shown: re.search(words, shown), within_s=120, pause_s=0.3)

    def report(error, _):
        reports.append(error)

    with confluent_kafka.Producer(configs | {"enable.idempotence": True}) as shop:
        page.evaluate(SHOW, "watch = ")
        write_until_it_shows("HW [1-9]")
        press(page, "watch = ", "kill broker 2")
        write_until_it_shows("fenced")
        assert shop.flush(120) == 0
        press(page, "watch = ", "restart broker 2")
        write_until_it_shows("^(?!.*(fenced|under-replicated))")
        assert shop.flush(120) == 0
    assert set(reports) == {None}

    page.evaluate(SHOW, "Overview(sim)")
    page.locator(".jp-CodeCell .cm-content", has_text="Overview(sim)").click()
    session.command("notebook:run-cell")
    page.wait_for_function(RAN)
    page.get_by_text(re.compile("had no working leader")).first.wait_for(state="attached")

    assert is_open(address)
    press(page, "def close()", "close the port")
    assert not is_open(address)
    assert '"output_type":"error"' not in page.evaluate(OUTPUTS)
    page.close()
