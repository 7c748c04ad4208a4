"""Pictures in a narrow JupyterLab window: live, saved by a reader, and as they are shipped."""

import json
import re
from base64 import b64decode

import pytest
from playwright.sync_api import expect

from .test_lab import opened_and_run
from .test_sliders import SHOP
from .test_two_days import write

NARROW = {"width": 640, "height": 3000}
SIZES = "images => images.map(it => [it.src, it.width / it.naturalWidth])"


def smallest_letters(page):
    """The size on the screen of the smallest text in each saved picture, in px."""
    images = page.locator(".mk-saved img:visible")
    images.first.wait_for(timeout=60_000)
    for source, scale in images.evaluate_all(SIZES):
        drawing = b64decode(source.partition(",")[2]).decode()
        yield scale * min(map(float, re.findall(r'font-size="([\d.]+)"', drawing)))


def reopened(browser, lab, name):
    page = browser.new_page(viewport=NARROW)
    page.goto(lab.format(path=name))
    return page


@pytest.mark.release
def test_two_views_stack_and_their_saved_pictures_stay_readable(browser, lab, lab_folder):
    write(lab_folder / "narrow.ipynb", SHOP, "one(2)", "two(3)")
    session = opened_and_run(browser, lab, "narrow.ipynb")
    views = session.page.locator(".widget-hbox .mk-first")
    views.get_by_text("order 2").first.wait_for()
    session.page.set_viewport_size(NARROW)
    session.page.wait_for_function(
        "() => document.querySelector('.widget-hbox').offsetWidth < 640", timeout=10_000
    )
    upper, lower = (each.bounding_box() for each in views.all())
    assert upper["x"] == lower["x"] and upper["y"] + upper["height"] <= lower["y"]
    sentence = session.page.locator(".mk-now").first.inner_text()
    session.command("docmanager:save")
    session.page.close()

    saved = json.loads((lab_folder / "narrow.ipynb").read_bytes())
    saved["cells"][0]["source"] = "# A changed notebook is not trusted."
    (lab_folder / "untrusted.ipynb").write_text(json.dumps(saved))
    page = reopened(browser, lab, "untrusted.ipynb")
    expect(page.locator(".mk-saved img:visible")).to_have_count(3, timeout=60_000)
    assert min(smallest_letters(page)) >= 10
    first, box = page.locator(".mk-saved:visible").all()
    assert sentence in first.inner_text() and "the cells above" in first.inner_text()
    upper, lower = (each.bounding_box() for each in box.locator("img").all())
    assert upper["x"] == lower["x"] and upper["y"] < lower["y"]
    assert first.evaluate("node => node.scrollWidth <= node.parentNode.clientWidth")
    page.close()


def test_a_chapter_that_has_not_run_is_readable(browser, lab):
    page = reopened(browser, lab, "04_the_producer.ipynb")
    assert min(smallest_letters(page)) >= 10
    assert "were sent in" in page.locator(".mk-saved:visible").first.inner_text()
    page.close()
