"""playground.ipynb in JupyterLab: a real client writes while the reader presses the buttons."""

import re
import socket
from types import SimpleNamespace

import pytest

from tests.waiting import wait_until

from .test_lab import RAN, opened_and_run

confluent_kafka = pytest.importorskip("confluent_kafka", reason="needs confluent-kafka")

OUTPUTS = """() => JSON.stringify([...window.jupyterapp.shell.currentWidget.content.model.cells]
    .flatMap(cell => cell.sharedModel.outputs ?? []))"""
ON_SCREEN = """node => {
  const box = node.getBoundingClientRect();
  const room = node.closest(".jp-WindowedPanel-outer").getBoundingClientRect();
  return box.height > 0 && room.top <= box.top && box.bottom <= room.bottom;
}"""
# A movement lasts half a second, so polling could miss it.
NOTE_TEXTS = """node => {
  window.seen = new Set();
  const note = () => node.querySelectorAll("text").forEach(it => window.seen.add(it.textContent));
  new MutationObserver(note).observe(node, { subtree: true, childList: true, characterData: true });
}"""
EXECUTE = """async code => {
  const { kernel } = window.jupyterapp.shell.currentWidget.sessionContext.session;
  await kernel.requestExecute({ code }).done;
}"""
WRITE_TO_THE_NEW_LEADERS = """
with sim.producer(client_id="web", bootstrap_servers=brokers[0].address) as web:
    for partition in range(3):
        web.send("orders", b"cake", partition=partition)
"""


class Playground:
    """The notebook after Run All, and a real producer with these configs."""

    def __init__(self, browser, lab, configs):
        self.session = opened_and_run(browser, lab, "playground.ipynb")
        self.page = self.session.page
        self.picture = self.page.locator(".mk-widget", has_text="Your cluster")
        label = self.page.get_by_text(re.compile("^bootstrap.servers = [0-9]"))
        self.address = label.text_content(timeout=60_000).split()[-1]
        own = {"bootstrap.servers": self.address, "client.id": "shop", "log_level": 0}
        self.shop = confluent_kafka.Producer(own | configs)
        self.errors = []  # one for each record, which is None if it was acknowledged

    def is_on_screen(self):
        parts = self.picture, self.page.get_by_role("button", name="close the port")
        return all(part.evaluate(ON_SCREEN) for part in parts)

    def press(self, button):
        self.page.get_by_role("button", name=button).click(timeout=60_000)
        self.page.get_by_text(re.compile(rf"\d+ s: {button}")).wait_for(state="attached")

    def until_it_shows(self, words, is_writing=True):
        def write():
            for partition in range(3 * is_writing):
                self.shop.produce("orders", b"tea", partition=partition, on_delivery=self._report)
                self.shop.poll(0)
            return "|".join(self.picture.locator("text, .mk-now").all_text_contents())

        shown = wait_until(write, re.compile(words).search, within_s=120, pause_s=0.3)
        return re.search(words, shown)

    def _report(self, error, _):
        self.errors.append(error)

    def close(self):
        self.press("close the port")
        assert '"output_type":"error"' not in self.page.evaluate(OUTPUTS)
        assert self.session.complaints == []
        self.page.close()


def is_open(address):
    host, port = address.split(":")
    with socket.socket() as probe:
        return probe.connect_ex((host, int(port))) == 0


def test_an_isolated_leader_diverges_and_its_lost_records_go_after_the_heal(browser, lab):
    playground = Playground(browser, lab, {"acks": 1})
    with playground.shop as shop:
        playground.until_it_shows("shop")
        playground.press("isolate broker 2")  # each broker leads one partition
        playground.until_it_shows("Broker 2 still acts as the leader of orders-")
        assert shop.flush(120) == 0
        assert set(playground.errors) == {None}

    playground.page.evaluate(EXECUTE, WRITE_TO_THE_NEW_LEADERS)  # so that both logs go on
    end = len(playground.errors) // 3  # the old leader has taken all records of its partition
    diverged = rf"\|{end}\|(\d+) only here.*\|\1 acknowledged records are lost.* of (orders-\d)"
    count, partition = playground.until_it_shows(diverged, is_writing=False).groups()
    fork = end - int(count)
    playground.until_it_shows(rf"\|{fork + 1}\|{partition} leader", is_writing=False)

    playground.picture.evaluate(NOTE_TEXTS)
    playground.press("heal all links")
    deleted = playground.until_it_shows(r"^(?!.*only here).*\|(\d+) deleted", is_writing=False)[1]
    assert deleted == count
    assert f"deletes {deleted}" in playground.page.evaluate("[...window.seen]")

    playground.press("show the overview")  # it counts the losses in another way
    playground.page.get_by_text(f"{deleted} lost", exact=True).first.wait_for(state="attached")
    playground.close()


@pytest.mark.sample(every=2)
@pytest.mark.parametrize("height", [650, 1100])
def test_run_all_ends_on_the_whole_picture_in_a_slow_browser(browser, lab, height):
    """In a slow browser, JupyterLab centres the last cell after the picture has appeared."""

    def new_page(viewport):
        page = browser.new_page(viewport=viewport | {"height": height})
        page.context.new_cdp_session(page).send("Emulation.setCPUThrottlingRate", {"rate": 4})
        return page

    playground = Playground(SimpleNamespace(new_page=new_page), lab, {})
    assert wait_until(playground.is_on_screen)
    playground.close()


def test_a_killed_broker_loses_nothing_and_run_all_shows_the_cluster_again(browser, lab):
    playground = Playground(browser, lab, {"enable.idempotence": True})
    page = playground.page
    wait_until(playground.is_on_screen, bool, within_s=30)
    with playground.shop as shop:
        playground.until_it_shows("shop")
        playground.press("kill broker 2")
        playground.until_it_shows("killed.*every partition has a leader")
        assert shop.flush(120) == 0
        playground.press("restart broker 2")
        playground.until_it_shows("^(?!.*(killed|lost|out of sync))")
        assert shop.flush(120) == 0
    assert set(playground.errors) == {None}
    playground.press("show the overview")
    page.get_by_text(re.compile("had no working leader")).first.wait_for(state="attached")

    playground.session.command("notebook:run-all-cells")
    page.wait_for_function(RAN)
    playground.until_it_shows("^(?!.*shop).*All replicas are in sync", is_writing=False)
    wait_until(playground.is_on_screen, bool, within_s=30)
    assert page.get_by_text(re.compile(r"\d+ s: ")).count() == 0
    assert is_open(playground.address)
    playground.close()
    assert not is_open(playground.address)
