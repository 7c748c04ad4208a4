"""Every page of the course site works from a file server or a folder, with no external requests.

Set MINIKAFKA_SCREENS to a folder to save screenshots of all pages.
"""

from __future__ import annotations

import json
import os
import re
import shutil
import subprocess
import sys
from collections import Counter
from html import unescape
from pathlib import Path
from typing import Any
from urllib.parse import unquote

import pytest

pytest.importorskip("nbclient", reason="needs nbclient to execute notebooks")

from markdown_it.common.utils import escapeHtml as escape
from website import places

import minikafka as mk
from minikafka import lab
from minikafka.lab.course.chapters import CHAPTERS, LESSONS
from minikafka.ruleset import NAMES
from minikafka.trace import KINDS
from tests.viz.theatre.visits import Reader

from .test_lab import assert_closed, assert_open
from .test_sliders import SHOP, UNDER_SLIDERS, assert_side_by_side

ROOT = Path(__file__).parent.parent.parent
SCREENS = os.environ.get("MINIKAFKA_SCREENS")
PAGES = ["index.html", *(Path(chapter.file).stem + ".html" for chapter in CHAPTERS + LESSONS)]
SAMPLE = PAGES[:2]
BUILT_PAGES = [*SAMPLE, "glossary.html", "questions.html"]  # the chapters link to the terms
MANUAL = ["manual.html", "manual-configs.html", "manual-widgets.html", "manual-teaching.html"]
SOURCE = ["source.html", "minikafka-source/tiny/raft.html"]
ADDRESS, REPOSITORY = "https://example.org/minikafka/", "https://example.org/code"
PLAYED = ".mk-widget[data-moment]:has(.mk-play)"
STEPPED = ".mk-widget:not([data-moment]):has(.mk-step)"
TWO_FRAMES = "() => new Promise(done => requestAnimationFrame(() => requestAnimationFrame(done)))"


def build(folder: Path, only: set[str] | None) -> None:
    """Does what `make site` does. With `only`, the other notebooks' pages are empty files."""
    arguments = ["--folder", str(folder), "--address", ADDRESS, "--repository", REPOSITORY]
    program = f"import website; exit(website.main({arguments}, {only}))"
    done = subprocess.run(
        [sys.executable, "-c", program], cwd=ROOT / "tools", capture_output=True, text=True
    )
    assert done.returncode == 0, done.stdout + done.stderr
    for name in places() if only else ():
        (folder / f"{name.name}.html").touch()
    (folder / "build.log").write_text(done.stderr)


class Visit:
    """A page in its own browser. `wrong` collects its errors and external requests."""

    def __init__(self, browser: Any, home: str, name: str, **options: Any) -> None:
        options.setdefault("viewport", {"width": 1280, "height": 900})
        self.context = browser.new_context(**options)
        self.page = self.context.new_page()
        self.home = home
        self.wrong: list[str] = []
        self.requested: list[str] = []
        self.page.on("pageerror", lambda error: self.wrong.append(str(error)))
        self.page.on("console", lambda m: m.type == "error" and self.wrong.append(m.text))
        self.page.on("request", self._requested)
        self.go(name)

    def go(self, name: str) -> None:
        self.page.goto(f"{self.home}/{name}")
        self.page.wait_for_function("globalThis.minikafka?.widgets")

    def _requested(self, request: Any) -> None:
        self.requested.append(request.url)
        if not request.url.startswith((self.home, "blob:", "data:")):
            self.wrong.append(f"asked for {request.url}")

    def leave(self) -> None:
        self.context.close()
        assert self.wrong == []


@pytest.mark.sample(where=lambda name: name in (*SAMPLE, "events.html", MANUAL[2], *SOURCE))
@pytest.mark.parametrize(
    "name", [*PAGES, "questions.html", "index.ko.html", "api.html", "events.html", *MANUAL, *SOURCE]
)
def test_every_page_lives(browser: Any, server: str, folder: Path, name: str) -> None:
    """Each page is accessible, has no broken links, shows and plays everything, and fits a phone.

    tests/viz/widgets/test_every_widget.py runs the axe engine on the widgets.
    """
    visit = Visit(browser, server, name, color_scheme="dark")
    page = visit.page
    page.evaluate("document.querySelectorAll('.mk-skip').forEach(node => node.click())")
    assert page.locator(".widget > .mk-widget").count() == page.locator(".widget").count()
    assert_accessible(page)
    assert_linked(folder, name, page.evaluate(TARGETS))
    assert not re.search(r"manual's\s+page\s+[^<\s]", page.inner_html("main"))

    page.evaluate("document.querySelectorAll('details').forEach(node => { node.open = true; })")
    page.evaluate(TWO_FRAMES)
    for strip in page.locator(PLAYED).all():
        strip.press("End")
        page.evaluate(TWO_FRAMES)
        last = int(strip.get_attribute("data-moment"))
        strip.locator(".mk-back").dblclick()  # between two moments, the first step ends at one
        page.wait_for_function(
            "([node, n]) => +node.dataset.moment < n", arg=[strip.element_handle(), last]
        )
        strip.press("Home")
        page.evaluate(TWO_FRAMES)
        track = strip.locator(".mk-track input").element_handle()
        start = track.input_value()
        strip.press(" ")
        page.wait_for_function("([track, start]) => +track.value > +start", arg=[track, start])
        strip.press("End")
    for model in page.locator(STEPPED).all():
        node, before = model.element_handle(), model.inner_html()
        model.locator(".mk-step").click()
        page.wait_for_function("([node, before]) => node.innerHTML !== before", arg=[node, before])
    for plot in page.locator(".plot").all():
        plot.scroll_into_view_if_needed()
        plot.locator(".main-svg").first.wait_for()
    assert any("/plotly-" in each for each in visit.requested) == bool(
        page.locator(".plot").count()
    )
    assert set(PAGES[2:]) <= {
        each.get_attribute("href") for each in page.locator("#mk-menu a").all()
    }
    for device, width in (("desk", 1280), ("phone", 390)):
        page.set_viewport_size({"width": width, "height": 900})
        page.evaluate(TWO_FRAMES)
        assert page.evaluate("document.documentElement.scrollWidth") <= width
        for table in page.locator(".mk-widget table").all():
            assert table.evaluate("node => node.offsetWidth <= node.parentNode.offsetWidth")
        for table in page.locator(".prose table:not(:has(td:nth-child(3)))").all():  # as in a task
            assert table.evaluate("node => node.scrollWidth <= node.clientWidth")
        if SCREENS:
            page.screenshot(path=Path(SCREENS, f"{Path(name).stem}-{device}.png"), full_page=True)
    visit.leave()


TARGETS = """() => [...document.querySelectorAll("a, img")]
  .map(node => node.getAttribute("href") ?? node.getAttribute("src"))"""


def assert_accessible(page: Any) -> None:
    from axe_playwright_python.sync_playwright import Axe

    options = {"resultTypes": ["violations"]}  # describing what is right takes longer
    found = Axe().run(page, context={"exclude": [[".mk-widget"]]}, options=options)
    violations = found.response["violations"]
    assert [(each["id"], [node["target"] for node in each["nodes"]]) for each in violations] == []


def assert_linked(folder: Path, name: str, targets: list[str]) -> None:
    """Check that all link targets exist and that the contents page links to every chapter."""
    for target in targets:
        path, _, fragment = target.partition("#")
        if not path.startswith(("http", "data:")):
            assert not path or (folder / path).is_file(), target
            where = (folder / (path or name)).read_bytes()
            assert not fragment or f'id="{escape(fragment)}"'.encode() in where, target
    assert name != PAGES[0] or set(PAGES) <= set(targets)


def test_the_site_has_the_whole_manual_and_all_that_it_links_to(folder: Path) -> None:
    names = {path.name for path in folder.glob("manual*.html")}
    assert {f"manual-{path.stem.lower()}.html" for path in ROOT.glob("docs/*.md")} <= names
    for name in (*names, "api.html"):
        text = (folder / name).read_text(encoding="utf-8")
        targets = re.findall(r'<\w+ [^>]*\b(?:href|src|srcset)="([^"]+)"', text)
        assert_linked(folder, name, targets)
        assert not [each for each in targets if each.startswith((".", "/")) or "/." in each]


def test_every_anchor_is_unique_and_every_link_finds_its_anchor(folder: Path) -> None:
    """A browser takes the first element with an id, so a second one cannot be reached."""
    pages = {path: path.read_text(encoding="utf-8") for path in folder.rglob("*.html")}
    named = re.compile(r'<\w+ [^<>]*(?<![\w-])id="([^"]+)"')
    ids = {path: [*map(unescape, named.findall(text))] for path, text in pages.items()}
    for path, text in pages.items():
        assert [name for name, count in Counter(ids[path]).items() if count > 1] == [], path
        for file, anchor in set(re.findall(r'<a [^<>]*href="([^":#]*)#([^"]+)"', text)):
            target = folder / unquote(file) if file else path
            is_built = pages[target] != ""
            assert not is_built or unquote(unescape(anchor)) in ids[target], (
                path.name,
                file,
                anchor,
            )
    assert '<h2 id="search">' in pages[folder / "manual-experiments.html"]


def test_the_reference_has_every_public_name_and_event(folder: Path) -> None:
    api = (folder / "api.html").read_text(encoding="utf-8")
    for name in (*mk.__all__, *lab.__all__, *NAMES, "Finding", "Rows", "Exhibit"):
        assert f'<h3 id="{name}">' in api
    anchors = re.findall(r'<h\d [^>]*id="(.*?)"', api)
    assert len(anchors) == len(set(anchors))
    assert "but without waiting for the result." in api
    assert 'href="manual-configs.html#producer"' in api
    events = (folder / "events.html").read_text(encoding="utf-8")
    for kind in KINDS:
        assert f'<h2 id="{kind}">' in events
    assert "<code>base_offset</code>" in events
    assert '<button id="mk-run"' not in api + events and "Ellipsis" not in api
    assert "Recorded in" not in events.partition('<h2 id="closed">')[2].partition("<h2")[0]


def test_the_first_screen_says_what_this_is_and_where_to_start(
    browser: Any, server: str, folder: Path
) -> None:
    visit = Visit(browser, server, "index.html")
    page = visit.page
    page.set_viewport_size({"width": 1280, "height": 720})
    start = page.get_by_role("link", name="Start the course")
    picture = page.locator(".front .mk-first")
    for part in page.get_by_text("Learn how Apache Kafka works"), picture, start:
        assert part.evaluate("node => node.getBoundingClientRect().bottom") < 720
    assert page.locator("main :is(img, .mk-first)").count() == 1
    assert not page.locator("#mk-run").is_visible() and "Start here" not in page.inner_text("main")
    page.get_by_role("link", name="Teach it").click()
    assert page.locator(":target + p a").first.get_attribute("href") == "workshop.html"
    assert page.locator(".front").get_by_text("Repository").get_attribute("href") == REPOSITORY
    preview = page.locator("[property='og:image']").get_attribute("content")
    assert (folder / preview.removeprefix(ADDRESS)).read_bytes().startswith(b"\x89PNG")
    wheel = page.get_by_role("link", name="download its package").get_attribute("href")
    assert f'pip install "./{wheel}[lab]"' in page.inner_text("main")
    start.click()
    page.wait_for_url(f"**/{PAGES[1]}")
    visit.leave()


@pytest.mark.parametrize(("width", "height"), [(390, 664), (360, 560)])
def test_a_phones_first_screen_says_what_kafka_is(
    browser: Any, server: str, width: int, height: int
) -> None:
    """The heights are what a browser's own bars leave."""
    screen = {"width": width, "height": height}
    visit = Visit(browser, server, "index.html", viewport=screen, is_mobile=True)
    for words in "Kafka is a system that stores records", "Start the course":
        box = visit.page.get_by_text(words).bounding_box()
        assert box["y"] + box["height"] <= height, words
    visit.leave()


@pytest.mark.release
@pytest.mark.skipif(not shutil.which("npm"), reason="needs npm to download MiniSearch")
def test_the_menu_leads_to_a_section_to_the_notebook_and_to_the_source(
    browser: Any, server: str
) -> None:
    visit = Visit(browser, server, PAGES[1])
    page, menu = visit.page, visit.page.locator("#mk-menu")
    with page.expect_download() as download:
        menu.get_by_text("Download the notebook").click()
    assert download.value.suggested_filename == CHAPTERS[0].file
    page.set_viewport_size({"width": 390, "height": 800})
    assert not menu.is_visible()
    page.get_by_role("button", name="Contents").click()
    menu.get_by_text("Summary").click()
    assert not menu.is_visible() and page.inner_text(":target") == "Summary"
    page.get_by_role("button", name="Contents").click()
    menu.get_by_text("tiny/broker.py").click()
    page.get_by_role("button", name="Contents").click()
    menu.get_by_text("Broker", exact=True).click()
    assert page.inner_text(":target").startswith("class Broker")
    page.get_by_role("button", name="Search").click()
    page.get_by_role("searchbox").fill("kafka")
    page.locator(".search li").first.wait_for()
    assert_accessible(page)
    visit.leave()


@pytest.mark.skipif(not shutil.which("npm"), reason="needs npm to download MiniSearch")
def test_the_search_works_without_a_server(browser: Any, folder: Path) -> None:
    visit = Visit(browser, folder.as_uri(), "minikafka-rules/raft.html")
    page = visit.page
    assert not [each for each in visit.requested if "search" in each.rpartition("/")[2]]
    page.keyboard.press("/")
    box, results = page.get_by_role("searchbox"), page.locator(".search li a")
    box.fill("kafka")
    results.first.wait_for()
    for query, first in {
        "high watermark": "Glossary › high watermark",
        "idempotnce": "Glossary › idempotence",
        "why not just call": "00 · The whole game › Why not just call the billing service?",
        "linger_ms": "Configs › Producer",
        "acks": "Configs › Producer",  # and not a cell with `acks = …`
        "What is a topic?": "Glossary › topic",
        "Please explain a pre-vote in Kafka": "Glossary › pre-vote",
        "checksums": "Glossary › checksum",
        "my_kafka": "API reference › my_kafka",
        "install": "Learn Kafka by running it › Install it",
        "pytest": "Test a program that uses Kafka",
        "lesson plan": "Teaching with minikafka",
        "What is compaction?": "Glossary › compaction",  # and not the manual's page
        "Address already in use": "Command line › Write and read",
        "ModuleNotFoundError: No module named 'anywidget'": "Linux, macOS and Windows › Extras",
    }.items():
        box.fill(query)
        assert results.first.inner_text() == first
    box.fill("workshop")
    assert "Teaching with minikafka" in results.all_inner_texts()[:2]
    box.fill("<img src=x> zzzzzz")
    assert not page.locator(".search img").count()
    box.fill("zzzzzz")
    assert page.inner_text(".search [role=status]") == "Sections found: 0"
    box.fill("linger.ms")
    box.press("ArrowDown")
    page.keyboard.press("Enter")
    page.wait_for_url("**/manual-configs.html#producer*")
    line = page.locator("li", has_text="linger.ms = 5").element_handle()
    page.wait_for_function("node => node.getBoundingClientRect().bottom < innerHeight", arg=line)
    visit.leave()


@pytest.mark.skipif(not shutil.which("npm"), reason="needs npm to download MiniSearch")
def test_the_search_leads_to_a_method(browser: Any, folder: Path) -> None:
    visit = Visit(browser, folder.as_uri(), "glossary.html")
    page = visit.page
    page.keyboard.press("/")
    box, results = page.get_by_role("searchbox"), page.locator(".search li a")
    for query, method in {
        "Producer.send": "Producer.send",
        'producer.send("a.b")': "Producer.send",
        "mk.Producer.flu": "Producer.flush",
        "tiny.Producer.send": "tiny.Producer.send",
        "sim.cut": "Simulator.cut",
        "delete_topics": "Admin.delete_topics",
        "delete_top": "Admin.delete_topics",
        "broker.kill": "SimulatedBroker.kill",
        "sim.network.set_link": "Network.set_link",
    }.items():
        box.fill(query)
        assert results.first.get_attribute("href") == f"api.html#{method}", query
    box.fill("node_id")  # a config, and also a property
    assert results.first.inner_text().startswith("Configs")
    box.fill("commit")  # an ordinary word, and also a method
    assert results.all_inner_texts().index("API reference › Consumer.commit") == 5
    box.fill("Simulator.cut")
    box.press("Enter")
    page.wait_for_url("**/api.html#Simulator.cut")
    assert page.inner_text("h4:target") == "Simulator.cut"
    page.wait_for_function("document.querySelector(':target').getBoundingClientRect().top < 200")
    assert all(
        each.startswith("minikafka") for each in page.locator(".sections a").all_inner_texts()
    )
    visit.leave()


@pytest.mark.skipif(not shutil.which("npm"), reason="needs npm to download MiniSearch")
def test_the_search_finds_the_common_questions(browser: Any, folder: Path) -> None:
    visit = Visit(browser, folder.as_uri(), "glossary.html")
    visit.page.keyboard.press("/")
    box, results = visit.page.get_by_role("searchbox"), visit.page.locator(".search li")
    for query, answer in {
        "why Kafka": "What is Apache Kafka",
        "rebalancing": "What is a rebalance",
        "pubsub": "publish/subscribe",
        "kafak vs rabitmq": "RabbitMQ",
        "DLQ": "dead letter queue",
        "message duplication": "duplicate messages",
        "What if a consumer goes down?": "consumer crashes",
        "How do I retry a message (e.g., after 60s)?": "retry a failed message",
        "What is offset in Kafka? How is it managed?": "What is an offset",
        "my consumer never gets any data": "not receiving",
        "Is it possible to use Kafka without ZooKeeper?": "run without",
        "UNKNOWN_TOPIC_OR_PARTITION": "topic does not exist",
        "NotLeaderOrFollowerException": "new leader",
        "notleaderorfollowerexception": "new leader",
        "recordtoolargeexception": "too large",
        "unknown_topic_or_partition": "topic does not exist",
        "org.apache.kafka.common.errors.RecordTooLargeException: The message is 20": "too large",
        "WARN [Producer] Connection to node -1 (/kafka:9092) could not be established": "No broker",
        "Failed to resolve kafka:9092": "host name",
        "java.net.UnknownHostException: kafka": "host name",
        "dial tcp: lookup kafka: no such host": "in Docker",
    }.items():
        box.fill(query)
        title = results.first.locator("a").inner_text()
        assert title.startswith("Common questions") and answer in title, query
    box.fill("PKIX path building failed")
    box.press("Enter")
    visit.page.wait_for_url("**/questions.html#*")
    row = visit.page.locator("tr", has_text="PKIX").element_handle()
    visit.page.wait_for_function("row => row.getBoundingClientRect().top < innerHeight", arg=row)
    visit.leave()


@pytest.mark.release
def test_the_usual_words_find_their_chapter(browser: Any, folder: Path) -> None:
    visit = Visit(browser, folder.as_uri(), "glossary.html")
    visit.page.keyboard.press("/")
    results = visit.page.locator(".search li a")
    for query, chapter in {
        "message ordering": "01",
        "duplicate messages": "04",
        "why does my consumer get no messages": "05",
        "high watermak": "06",
        "leader election": "07",
        "data loss": "08",
        "dead letter queue": "15",
        "Avro magic byte": "15",
        "consumer lag": "16",
    }.items():
        visit.page.get_by_role("searchbox").fill(query)
        results.first.wait_for()
        others = [it for it in results.all_inner_texts() if not it.startswith("Common questions")]
        assert chapter in [title[:2] for title in others[:2]], query
    visit.leave()


def test_a_prediction_made_from_a_folder_is_compared_and_remembered(
    browser: Any, folder: Path
) -> None:
    """Opened without any server."""
    visit = Visit(browser, folder.as_uri(), PAGES[1])
    card = visit.page.locator(".mk-card")
    assert_closed(card)
    card.get_by_role("button", name="1", exact=True).click()
    assert_open(card, "✗ You predicted 1. The answer: 4.")
    visit.page.reload()
    assert_open(card, "✗ You predicted 1. The answer: 4.")
    visit.go("index.html")
    visit.page.locator(".mk-progress .mk-more").click()
    visit.page.get_by_text("1 prediction, 0 right").wait_for()
    visit.go(PAGES[1])
    card.get_by_role("button", name="Ask again").click()
    assert_closed(card)
    visit.page.reload()
    assert_closed(card)
    visit.leave()


def test_answers_fold_and_exercises_can_be_edited(browser: Any, server: str) -> None:
    visit = Visit(browser, server, PAGES[1])
    answer = visit.page.locator("details:has(pre)").first
    code = answer.locator("pre")
    assert not code.is_visible()
    answer.locator("summary").click()
    assert code.is_visible()
    assert visit.page.locator(".exercise textarea").count() == len(CHAPTERS[0].exercises)
    visit.leave()


@pytest.mark.release
def test_a_skipped_question_opens_only_its_own_card(browser: Any, server: str) -> None:
    visit = Visit(browser, server, "04_the_producer.html")
    first, *others = visit.page.locator(".mk-card").all()
    first.get_by_role("button", name="Skip").click()
    first.locator(".mk-picture text").first.wait_for()
    assert others and not any(each.locator(".mk-first").is_visible() for each in others)
    visit.leave()


@pytest.mark.release
def test_the_opening_needs_no_python_and_the_projector_stays_on(browser: Any, server: str) -> None:
    visit = Visit(browser, server, "index.html", reduced_motion="reduce")
    page = visit.page
    page.get_by_role("button", name="Projector", exact=True).first.click()
    visit.go("index.ko.html")
    page.get_by_role("button", name="kill the leader").click()
    page.get_by_text("No acknowledged record is lost").wait_for()
    assert page.locator("html[lang=ko][data-size=projector]").count() == 1
    visit.leave()


@pytest.mark.release
def test_a_chapter_runs_in_the_browser(browser: Any, server: str, folder: Path) -> None:
    """Python starts only once, because that takes most of the time."""
    if not shutil.which("npm"):
        pytest.skip("needs npm to download Pyodide")
    assert list(folder.glob("kernel-*")), (folder / "build.log").read_text()
    visit = Visit(browser, server, PAGES[1], reduced_motion="reduce")
    page = visit.page
    page.set_default_timeout(300_000)
    logs = page.locator(".cell", has_text="def read(").locator(".outputs")
    logs.locator(".mk-picture text").first.wait_for()
    native = logs.inner_text()
    page.get_by_role("button", name="Run this chapter here").click()
    page.wait_for_selector("[data-kernel=ready], [data-kernel=failed]")
    assert page.locator("pre.error").all_inner_texts() == []
    assert page.locator("#mk-status").inner_text().startswith("Ready.")
    assert logs.inner_text() == native
    assert not [each for each in visit.requested if "plotly" in each]
    at_work = page.locator("[data-status=skipped]")
    assert at_work.count() == 1 and "b'tea'" in at_work.locator(".outputs").inner_text()
    at_work.scroll_into_view_if_needed()
    at_work.locator(".mk-picture text", has_text="tea").first.wait_for()

    card = page.locator(".mk-card")
    assert_closed(card)
    card.get_by_role("button", name="Skip").click()
    assert_open(card, "The answer: 4.")
    assert "Your turn" in page.locator(".mk-verdict").inner_text()

    key = page.locator(".cell", has_text='check("00.1"').get_attribute("data-key")
    cell = page.locator(f"[data-key='{key}']")
    editor = cell.get_by_role("textbox")

    def run(code: str) -> str:
        editor.fill(code)
        editor.press("Shift+Enter")
        page.wait_for_selector("[data-kernel=ready]")
        return cell.locator(".outputs").inner_text()

    run("sim")
    cell.locator(".mk-findings").get_by_text("Failover(sim)").first.wait_for()
    assert_accessible(page)

    run('from minikafka.viz import Theatre\nTheatre("kafka_failover", at_ms=4_000, view="plain")')
    reader = Reader(cell.locator(".mk-theatre"))
    reader.click("broker 3")
    reader.choose("kill")
    reader.ends_with("Broker 3 is down, but every partition has a leader.")

    assert run('check("00.1", (10, 4, 6))').startswith("✓ accepted")
    assert cell.locator(".c-mi").all_inner_texts() == ["10", "4", "6"]
    assert "is gone" in run('check("06.1", rule=lambda old, end, *others: end)')
    cell.locator(".mk-first").get_by_text("What your rule did").first.wait_for()
    right = "from minikafka.rules.partitions import high_watermark\n"
    assert run(right + 'check("06.1", rule=high_watermark)').startswith("✓ accepted")
    assert "def rolls(" in run('from minikafka.lab import show_rule\nshow_rule("rolls")')
    assert_linked(folder, PAGES[1], [cell.get_by_role("link").get_attribute("href")])
    sliders = "from ipywidgets import IntSlider\nfrom minikafka.lab import LiveChart\n"
    draw = "lambda n: {'layout': {'title': {'text': f'{n} partitions'}}}"
    assert "3 partitions" in run(f"{sliders}LiveChart({draw}, n=IntSlider(3))")
    cell.get_by_role("slider").press("ArrowRight")
    cell.get_by_text("4 partitions").wait_for()
    for code in UNDER_SLIDERS.values():
        run(SHOP + code)
        cell.get_by_text("order 2").first.wait_for()
        cell.get_by_role("slider", name="count").press("ArrowRight")
        cell.get_by_text("order 3").first.wait_for()
    assert_side_by_side(cell)
    assert_accessible(page)
    printed = run('print("<b>text</b>")\n1 / 0')
    assert "<b>text</b>" in printed and "ZeroDivisionError" in printed
    assert run("from minikafka.viz import Pipelines\nPipelines().svg()").startswith("'<svg")
    for code in ("with mk.local_broker() as real: on_socket = 1", "on_socket"):
        assert run(code) == "" and cell.get_attribute("data-status") == "skipped"
    assert "NameError" in run("misspelt")
    assert_accessible(page)
    cell.get_by_role("button", name="Restore the original").click()
    assert "NameError" not in cell.inner_text() and "Your turn" in cell.inner_text()

    editor.fill("while True: pass")
    editor.press("Shift+Enter")
    with page.workers[0].expect_event("close", timeout=300_000):
        page.get_by_role("button", name="Stop", exact=True).click()
    visit.go(PAGES[1])
    assert editor.input_value() == "while True: pass"  # before Python is started
    assert "This is your edit" in cell.inner_text() and "Your turn" not in cell.inner_text()
    note = "node => getComputedStyle(node, '::before').content"
    later = page.locator(".cell", has_text="with sim.listen(").locator(".outputs")
    assert "without your edit" in later.evaluate(note) and logs.evaluate(note) == "none"
    cell.get_by_role("button", name="Restore the original").click()
    assert later.evaluate(note) == "none"
    assert "log_end, position, lag = ..." in editor.input_value()
    assert "This is your edit" not in cell.inner_text() and "Your turn" in cell.inner_text()
    visit.go("index.html")
    assert page.locator(".mk-progress").get_attribute("data-accepted") == "00.1 06.1"
    page.once("dialog", lambda dialog: dialog.accept())
    page.get_by_role("button", name="Clear my progress").click()
    page.wait_for_selector(".mk-progress[data-accepted='']")
    visit.leave()


@pytest.mark.release
@pytest.mark.skipif(not shutil.which("npm"), reason="needs npm to download Pyodide")
def test_each_common_question_runs_alone_and_can_be_restored(browser: Any, server: str) -> None:
    visit = Visit(browser, server, "questions.html")
    page = visit.page
    page.set_default_timeout(300_000)
    first, last = page.locator(".cell").first, page.locator(".cell").last
    outputs, editor = last.locator(".outputs"), last.get_by_role("textbox")
    restore = last.get_by_role("button", name="Restore the original")
    recorded = outputs.inner_text()

    first.get_by_role("textbox").fill("while True: pass")  # it would never let the last one run
    page.reload()
    assert outputs.evaluate("node => getComputedStyle(node, '::before').content") == "none"
    editor.fill("print('my edit')")
    last.get_by_role("button", name="Run", exact=True).click()
    outputs.get_by_text("my edit").wait_for()
    page.wait_for_selector("[data-kernel=ready]")
    assert page.locator("[data-status=ok]").count() == 1
    restore.click()
    assert outputs.inner_text() == recorded

    editor.fill("import time; time.sleep(2); print('my edit')")
    editor.press("Shift+Enter")
    restore.click()  # while it runs
    page.wait_for_selector("[data-kernel=ready]")
    assert outputs.inner_text() == recorded
    visit.leave()


@pytest.mark.release
def test_a_function_from_one_lesson_is_used_in_the_next(browser: Any, server: str) -> None:
    if not shutil.which("npm"):
        pytest.skip("needs npm to download Pyodide")
    visit = Visit(browser, server, "1_segments.html", reduced_motion="reduce")
    page = visit.page
    page.set_default_timeout(300_000)

    def run_all() -> None:
        page.get_by_role("button", name="Run this chapter here").click()
        page.wait_for_selector("[data-kernel=ready], [data-kernel=failed]")
        assert page.locator("pre.error").all_inner_texts() == []

    run_all()
    key = page.locator(".cell", has_text='check("Log.append"').get_attribute("data-key")
    cell = page.locator(f"[data-key='{key}']")
    answer = page.locator("details", has_text="def append(").first.locator("pre").text_content()
    for code, verdict in ((answer.replace(".flush()", ""), "Is each"), (answer, "accepted")):
        cell.get_by_role("textbox").fill(f'{code}\ncheck("Log.append", append)')
        cell.get_by_role("textbox").press("Shift+Enter")
        cell.locator(".outputs").get_by_text(verdict).wait_for()
    for name in ("2_broker.html", "3_batching.html", "8_failover.html"):
        visit.go(name)
        run_all()
        assert page.locator(".outputs", has_text="other lessons that ran: Log.append").count()
        assert page.locator("[data-status=skipped]").count() == (name != "3_batching.html")
    visit.leave()


def test_a_plot_has_the_theme_of_the_page(browser: Any, tmp_path: Path) -> None:
    import plotly.graph_objects as go
    from nbformat import v4
    from pages.frame import Place
    from pages.page import start

    from minikafka.viz.render.theme import DARK, LIGHT, plotly_template

    bars = go.Bar(x=["a", "b"], y=[1, 2], marker_color=LIGHT["commit"])
    figure = go.Figure(bars, layout={"template": plotly_template(), "title": "Bars"})
    data = {"application/vnd.plotly.v1+json": json.loads(figure.to_json())}
    cell = v4.new_code_cell("figure", outputs=[v4.new_output("display_data", data=data)])
    start(tmp_path / "site", tmp_path).add(Place("p.html", "P"), v4.new_notebook(cells=[cell]))
    visit = Visit(browser, (tmp_path / "site").as_uri(), "p.html", color_scheme="light")
    bar = visit.page.locator(".plot .bars path").first
    bar.wait_for()
    fill = "node => getComputedStyle(node).fill"
    for scheme, tokens in (("light", LIGHT), ("dark", DARK), ("light", LIGHT)):
        visit.page.emulate_media(color_scheme=scheme)
        visit.page.evaluate(TWO_FRAMES)
        wanted = "rgb({}, {}, {})".format(*bytes.fromhex(tokens["commit"][1:]))
        assert bar.evaluate(fill) == wanted
    visit.leave()
