"""On a fresh page of the site, every control works, and the page has one column."""

import re
import shutil

import pytest

from tests.viz.theatre.visits import Reader, break_the_quorum

from .test_site import PAGES, TWO_FRAMES, Visit

pytestmark = pytest.mark.skipif(not shutil.which("npm"), reason="needs npm to download Pyodide")

GAME, PRODUCER, GROUPS = "00_the_whole_game.html", "04_the_producer.html", "09_groups.html"
SERVICE = "15_a_service_that_survives.html"
BUILT_PAGES = [GAME]  # the tests of other chapters are in the release suite
STATUSES = "cells => cells.map(cell => cell.dataset.status ?? '')"


@pytest.fixture
def open_page(browser, server):
    visits = []

    def open_page(name, home=server, **options):
        visits.append(visit := Visit(browser, home, name, reduced_motion="reduce", **options))
        visit.page.set_default_timeout(300_000)
        visit.page.evaluate(TWO_FRAMES)
        assert not [each for each in visit.requested if re.search("/(kernel|plotly)-", each)]
        return visit.page

    yield open_page
    for visit in visits:
        visit.leave()


def wait_for_python(page):
    page.wait_for_selector("[data-kernel=ready], [data-kernel=failed]")
    page.evaluate(TWO_FRAMES)
    assert page.locator("pre.error, .notice").all_inner_texts() == []


def drawing(cell):
    cell.page.evaluate(TWO_FRAMES)
    return cell.locator(".mk-picture").first.text_content()


@pytest.mark.release
def test_impatient_clicks_start_python_and_send_one_order(open_page):
    page = open_page(GAME)
    cell = page.locator(".cell").first
    send = cell.get_by_role("button", name="send an order")
    before = drawing(cell)
    send.click(click_count=3)
    assert cell.get_by_role("progressbar").is_visible()
    assert "recording" not in cell.inner_text()
    wait_for_python(page)
    after = drawing(cell)
    assert after != before
    assert cell.evaluate("node => node.contains(document.activeElement)")
    assert page.locator(".cell").evaluate_all(STATUSES)[:2] == ["ok", ""]

    cell.get_by_role("button", name="Run").click()
    wait_for_python(page)
    assert drawing(cell) == before
    send.click()
    cell.locator(".mk-picture", has_text=after).wait_for()

    own_run = page.locator(".cell", has_text="def read(")
    own_run.get_by_role("button", name="Run").click()
    wait_for_python(page)
    assert drawing(cell) == after  # no cell has run twice


@pytest.mark.release
def test_a_finger_breaks_the_quorum_on_a_phone(open_page):
    page = open_page("07_who_leads.html", viewport={"width": 375, "height": 667}, has_touch=True)
    reader = Reader(page.locator(".mk-theatre"), press=page.touchscreen.tap)
    reader.undo()  # the chapter's own kill
    break_the_quorum(reader, leader=3)
    assert page.evaluate("document.documentElement.scrollWidth") <= 375


# Asks for the code of each module again, and prints the files that Python must compile for that.
COMPILED = """
import colorsys, sys
compiled = set()
sys.addaudithook(lambda event, arguments: event == "compile" and compiled.add(arguments[1]))
for module in [*sys.modules.values()]:
    spec = getattr(module, "__spec__", None)
    if spec and spec.has_location and spec.origin.endswith((".py", ".pyc")):
        spec.loader.get_code(spec.name)
print(*filter(None, compiled))
"""


def test_python_starts_from_bytecode_and_still_shows_the_source(open_page):
    """Python starts only once, because that takes most of the time."""
    page = open_page(GAME)
    cell = page.locator(".cell").first
    editor = cell.get_by_role("textbox")

    def run(code):
        editor.fill(code)
        editor.press("Shift+Enter")
        page.wait_for_selector("[data-kernel=ready], [data-kernel=failed]")
        return cell.locator(".outputs").inner_text().strip()

    # No page needs colorsys, so it shows that the test notices a module without bytecode.
    assert re.fullmatch(r"\S+/colorsys\.py", run(editor.input_value() + COMPILED))

    run("import inspect, json, traitlets, minikafka as mk")
    for name, source in {
        "json": "def loads(",
        "json.loads": "def loads(",
        "json.JSONDecoder": "class JSONDecoder(",
        "traitlets.HasTraits": "class HasTraits(",
        "mk.Simulator": "class Simulator",
        "mk.Simulator.run": "def run(",
    }.items():
        assert source in run(f"print(inspect.getsource({name}))")
    for code, file in {
        "json.loads('{')": "python314.zip/json/decoder.py",
        "traitlets.Int().validate(None, 'a')": "site-packages/traitlets/traitlets.py",
        "mk.Simulator().run('a')": "site-packages/minikafka/simulator/",
    }.items():
        assert re.search(rf'File "/lib/\S*{file}\S*", line \d+, in \w+\n    \w', run(code))


def test_the_page_says_so_if_minikafka_cannot_be_downloaded(browser, server):
    visit = Visit(browser, server, GAME)
    visit.context.route("**/minikafka.zip", lambda route: route.fulfill(status=404))
    visit.page.get_by_role("button", name="Run this chapter here").click()
    visit.page.wait_for_selector("[data-kernel=failed]", timeout=300_000)
    assert "minikafka.zip: HTTP 404" in visit.page.inner_text("#mk-status")
    visit.context.close()


@pytest.mark.release
def test_a_stored_slider_needs_no_python_and_keeps_its_value_when_python_starts(open_page):
    page = open_page(PRODUCER)
    first = page.locator(".cell").first
    before = drawing(first)
    linger = first.locator(".mk-controls input").first
    linger.press("End")
    chosen = drawing(first)
    assert chosen != before
    linger.press("Home")
    chosen = drawing(first)
    assert "linger.ms 0" in first.inner_text() and not page.workers

    chart = page.locator(".mk-live").first
    before = drawing(chart)
    chart.locator(".control input").press("End")
    wait_for_python(page)
    assert drawing(chart) != before and drawing(first) == chosen


@pytest.mark.release
def test_the_last_choice_in_a_menu_is_applied(open_page):
    page = open_page(GROUPS)
    first = page.locator(".cell").first
    before = drawing(first)
    first.get_by_role("button", name="stop a consumer").click()
    assert drawing(first) != before and not page.workers

    chart = page.locator(".mk-live").first
    menu = chart.get_by_role("combobox")
    page.locator(".cell", has=chart).first.get_by_role("button", name="Run").click()
    menu.select_option(index=2)
    menu.select_option(index=1)
    wait_for_python(page)
    assert (
        chart.locator("h2").inner_text() == "The cooperative protocol" and menu.input_value() == "1"
    )
    menu.select_option(index=0)
    chart.get_by_text("The eager protocol").wait_for()


@pytest.mark.release
def test_run_first_runs_the_cells_above(open_page):
    page = open_page(GAME)
    cell = page.locator(".exercise")
    cell.get_by_role("textbox").fill("shop.__name__")
    cell.get_by_role("button", name="Run").click()
    wait_for_python(page)
    assert cell.locator(".outputs").inner_text() == "'shop'"


@pytest.mark.release
def test_a_control_that_gets_no_answer_returns_to_its_picture(open_page, folder):
    page = open_page(GROUPS, folder.as_uri())
    menu = page.locator(".mk-live select")
    menu.select_option(index=1)
    assert "needs a file server" in page.inner_text(".notice") and menu.input_value() == "0"

    page = open_page(GROUPS)
    menu = page.locator(".mk-live select")
    menu.select_option(index=1)
    page.get_by_role("button", name="Stop", exact=True).click()
    assert not page.locator(".notice").count() and menu.input_value() == "0"


def test_a_cell_that_needs_sockets_says_so_and_has_no_dead_button(open_page):
    cell = open_page(GAME).locator(".cell", has_text="sim.listen(")
    assert "run it in JupyterLab" in cell.inner_text()
    assert cell.get_by_role("button").all_inner_texts() == ["replay", "back", "step"]


@pytest.mark.release
@pytest.mark.parametrize("name", [GROUPS, SERVICE])
def test_a_page_has_two_widths_on_one_axis_and_the_menu_shows_it(open_page, name):
    page = open_page(name)
    pictures = ".outputs > .widget > .mk-first, .mk-live, .mk-card, figure.output"
    parts = page.locator(f"main > .prose > p, .cell pre.code, {pictures}")
    for width in 1366, 1920:
        page.set_viewport_size({"width": width, "height": 650})
        page.reload()
        page.wait_for_function("globalThis.minikafka")
        boxes = [each.bounding_box() for each in parts.all() if each.is_visible()]
        assert len({round(box["width"]) for box in boxes}) == 2
        assert len({round(box["x"] + box["width"] / 2) for box in boxes}) == 1
        assert 50 < page.locator("#mk-menu [aria-current]").bounding_box()["y"] < 600


@pytest.mark.release
def test_a_still_can_be_read_on_a_phone(open_page):
    page = open_page(SERVICE)
    page.set_viewport_size({"width": 390, "height": 800})
    labels = page.locator("figure.output text", has_text=re.compile(r"\w"))
    assert min(labels.evaluate_all("all => all.map(it => it.getBoundingClientRect().height)")) >= 11
    assert page.evaluate("document.documentElement.scrollWidth") == 390


@pytest.mark.release
@pytest.mark.parametrize("name", PAGES[1:])
def test_every_chapter_knows_which_cells_need_sockets_and_keeps_its_opening(open_page, name):
    page = open_page(name)
    with_controls = page.locator(".mk-first:has(.mk-controls > *), .control").element_handles()
    page.get_by_role("button", name="Run this chapter here").click()
    wait_for_python(page)
    cells = page.locator(".cell")
    tagged = cells.evaluate_all("cells => cells.map(cell => cell.matches('.needs-sockets'))")
    assert cells.evaluate_all(STATUSES) == ["skipped" if each else "ok" for each in tagged]
    assert all(each.evaluate("node => node.isConnected") for each in with_controls)
