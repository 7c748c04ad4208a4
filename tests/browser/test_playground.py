"""playground.ipynb in JupyterLab: a real client writes while the reader presses the buttons."""

import re
import shutil
import socket
from importlib.metadata import version
from types import SimpleNamespace

import pytest
from packaging.version import Version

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
# The cell runs as if the reader had pressed Ctrl+Enter in it.
RUN_NEW_CELL = """source => {
  const notebook = window.jupyterapp.shell.currentWidget.content;
  notebook.model.sharedModel.addCell({ cell_type: "code", source });
  notebook.activeCellIndex = notebook.widgets.length - 1;
  notebook.deselectAll();
  window.jupyterapp.commands.execute("notebook:run-cell");
}"""
HIDE_SUBSHELLS = """() => {
  const { kernel } = window.jupyterapp.shell.currentWidget.sessionContext.session;
  Object.defineProperty(kernel, "supportsSubshells", { value: false });
}"""
# In one task of the browser, so the click is made before the kernel can disable the button.
EXECUTE_AND_CLICK = """(button, code) => {
  const { kernel } = window.jupyterapp.shell.currentWidget.sessionContext.session;
  kernel.requestExecute({ code });
  button.click();
}"""
WRITE_TO_THE_NEW_LEADERS = """
with sim.producer(client_id="web", bootstrap_servers=brokers[0].address) as web:
    for partition in range(3):
        web.send("orders", b"cake", partition=partition)
"""


class Playground:
    """The notebook after Run All, and a real producer with these configs."""

    def __init__(self, browser, lab, configs, file="playground.ipynb", slowdown=1):
        self.session = opened_and_run(browser, lab, file, slowdown)
        self.page = self.session.page
        self.picture = self.page.locator(".mk-widget", has_text="Your cluster")
        label = self.page.get_by_text(re.compile("^bootstrap.servers = [0-9]"))
        self.address = label.text_content(timeout=60_000).split()[-1]
        own = {"bootstrap.servers": self.address, "client.id": "shop", "log_level": 0}
        self.shop = confluent_kafka.Producer(own | configs)
        self.errors = []  # one for each record, which is None if it was acknowledged

    def is_on_screen(self):
        parts = self.picture, self.button("close the port")
        return all(part.evaluate(ON_SCREEN) for part in parts)

    def button(self, text):
        return self.page.get_by_role("button", name=text)

    def press(self, button):
        self.button(button).click(timeout=60_000)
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


@pytest.mark.release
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


@pytest.mark.release
@pytest.mark.skipif(
    Version(version("jupyterlab")) < Version("4.4") or Version(version("ipykernel")).major < 7,
    reason="needs subshells",
)
def test_the_buttons_and_the_picture_work_while_a_cell_runs(browser, lab, lab_folder):
    # JupyterLab may save the new cell, which the other tests must not run.
    shutil.copy(lab_folder / "playground.ipynb", lab_folder / "losses.ipynb")
    playground = Playground(browser, lab, {}, "losses.ipynb")
    page = playground.page
    page.evaluate(RUN_NEW_CELL, "count_losses()")
    playground.until_it_shows("shop", is_writing=False)
    playground.press("isolate broker 1")
    playground.until_it_shows("only here", is_writing=False)
    playground.press("pause broker 1")
    playground.until_it_shows("paused", is_writing=False)
    playground.press("resume broker 1")
    assert not page.evaluate(RAN)

    page.wait_for_function(RAN, timeout=120_000)
    lost = re.search(r"(\d+) of them are lost", page.evaluate(OUTPUTS))[1]
    assert int(lost) > 0
    playground.press("show the overview")
    page.get_by_text(f"{lost} lost", exact=True).first.wait_for(state="attached")
    playground.close()


@pytest.mark.release
def test_without_subshells_a_running_cell_disables_the_buttons_and_no_click_fires_late(
    browser, lab, tmp_path
):
    playground = Playground(browser, lab, {})
    page, end = playground.page, tmp_path / "end"
    page.evaluate(HIDE_SUBSHELLS)
    playground.press("pause broker 3")
    playground.session.command("notebook:run-all-cells")
    playground.button("pause broker 3").wait_for()
    page.wait_for_function(RAN)

    wait = f"import os\nwhile not os.path.exists({str(end)!r}): time.sleep(0.1)"
    playground.button("kill broker 1").evaluate(EXECUTE_AND_CLICK, wait)
    page.get_by_text("Disabled while a cell runs").wait_for()
    assert page.locator(".mk-buttons").get_by_role("button", disabled=False).count() == 0
    playground.button("kill broker 2").click(force=True)
    with playground.shop:
        playground.until_it_shows("shop")
    end.touch()

    page.get_by_text("“kill broker 1” was ignored, because a cell was running.").wait_for()
    playground.press("kill broker 3")
    assert playground.button("restart broker").all_text_contents() == ["restart broker 3"]
    playground.close()


@pytest.mark.release
@pytest.mark.parametrize("height", [650, 1100])
def test_run_all_ends_on_the_whole_picture_in_a_slow_browser(browser, lab, height):
    """In a slow browser, JupyterLab centres the last cell after the picture has appeared."""

    def new_page(viewport):
        return browser.new_page(viewport=viewport | {"height": height})

    playground = Playground(SimpleNamespace(new_page=new_page), lab, {}, slowdown=4)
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
