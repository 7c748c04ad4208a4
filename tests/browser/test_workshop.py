"""The workshop as a slide deck: on screens, on paper, and given from its speaker's notes."""

import re
import shutil

import pytest
from pages.frame import WORDS

from tests.lab.course.workshop import AUDIT, OPEN_TASK, RESTART, TASKS, edited, solved

from .test_site import TWO_FRAMES, Visit

DECKS = ["workshop.html", "workshop.ko.html"]
BUILT_PAGES = DECKS
SMALLEST = 16.5 / 540  # 16.5 pt, as a share of the height of a slide of 7.5 in
SMALLEST_ON_LAPTOP = 9 / 540


def open_deck(browser, server, name=DECKS[0], width=1280, height=720):
    visit = Visit(browser, server, name, reduced_motion="reduce")
    visit.page.set_default_timeout(120_000)
    visit.page.set_viewport_size({"width": width, "height": height})
    return visit


LOOK = """() => {
  const stage = document.querySelector("main").getBoundingClientRect();
  const slide = document.querySelector(".slide.shown");
  const room = slide.getBoundingClientRect();
  const scale = stage.width / slide.offsetWidth;
  const texts = document.createTreeWalker(slide, NodeFilter.SHOW_TEXT);
  const seen = [], sizes = [], outside = [];
  for (let text; (text = texts.nextNode()); ) {
    const node = text.parentElement, range = new Range();
    range.selectNode(text);
    const box = range.getBoundingClientRect();
    if (!text.data.trim() || !node.checkVisibility() || !box.width) continue;
    const hasNoRoom = box.left >= room.right;
    if (node.closest(".mk-now, .mk-stalled") && hasNoRoom) continue; // it is left out as a whole
    const frame = (node.closest(".mk-first, .editor") ?? slide).getBoundingClientRect();
    const overflows = box.right > frame.right + scale || box.bottom > frame.bottom + scale;
    if (overflows) outside.push(text.data);
    seen.push(text.data);
    const isForSpeaker = node.closest("header button, .mk-motion, .actions, .mk-reason button");
    if (isForSpeaker) continue;
    const enlarged = node.getScreenCTM?.().a ?? scale;
    sizes.push(parseFloat(getComputedStyle(node).fontSize) * enlarged / stage.height);
  }
  return { seen: seen.join(" "), smallest: Math.min(...sizes), outside };
}"""


def look(page):
    """The words that the room can read. They must all be large enough, and none may be cut off."""
    page.evaluate(TWO_FRAMES)
    page.evaluate(TWO_FRAMES)
    found = page.evaluate(LOOK)
    assert found["outside"] == [], page.url
    is_projected = page.locator("#mk-projector").get_attribute("aria-pressed") == "true"
    assert found["smallest"] >= (SMALLEST if is_projected else SMALLEST_ON_LAPTOP) - 1e-5, page.url
    return " ".join(found["seen"].split())


@pytest.mark.sample(every=4)
@pytest.mark.parametrize(
    ("name", "width", "height"),
    [(DECKS[0], 1280, 720), (DECKS[0], 1920, 1080), (DECKS[1], 1024, 768)],
)
def test_each_slide_fills_the_projector_with_large_text(browser, server, name, width, height):
    visit = open_deck(browser, server, name, width, height)
    page = visit.page
    page.evaluate("localStorage['minikafka.projector'] = true")  # as a chapter's button does
    visit.go(name)
    for slide in page.locator(".slide").all():
        look(page)
        for button in slide.locator(".mk-skip, .flip").all():
            button.click()
            look(page)
        page.keyboard.press("PageDown")
    stage = page.locator("main").bounding_box()
    assert (stage["width"], stage["height"]) == pytest.approx((width, width * 9 / 16), abs=0.1)
    visit.leave()


@pytest.mark.release
@pytest.mark.parametrize(
    ("name", "width", "height"),
    [(DECKS[0], 1280, 720), (DECKS[0], 1366, 650), (DECKS[1], 1366, 768)],
)
def test_a_laptop_shows_the_solved_code_a_hint_and_the_picture(
    browser, server, name, width, height
):
    visit = open_deck(browser, server, name, width, height)
    page = visit.page
    answers = [*map(solved, TASKS), OPEN_TASK]
    for slide in page.locator(".slide").all():
        look(page)
        if slide.get_attribute("data-layout") == "task":
            slide.locator("textarea").fill(answers.pop(0))
            slide.locator("> header > button").first.click()
            look(page)
            editor = slide.locator(".editor")
            assert editor.evaluate("it => it.scrollHeight <= it.clientHeight"), page.url
            code = editor.bounding_box()
            assert code["x"] + code["width"] < slide.locator(".mk-picture").bounding_box()["x"]
        page.keyboard.press("PageDown")
    assert not answers
    visit.leave()


NUMBERS = """editor => [...editor.querySelectorAll(".line")].map(line => {
  const number = getComputedStyle(line, "::before");
  return [number.content, parseFloat(number.top)];
})"""


@pytest.mark.parametrize(("width", "wraps"), [(1280, False), (390, True)])
def test_the_editor_numbers_each_line_once(browser, server, width, wraps):
    visit = open_deck(browser, server, width=width, height=800)
    editor = visit.page.locator(".slide[data-layout=task] .editor").first
    while not editor.is_visible():
        visit.page.keyboard.press("PageDown")
    code = f'a = """one\ntwo"""\n\n# {"long " * 12}\nb = 1\n'
    editor.locator("textarea").fill(code)
    contents, tops = zip(*editor.evaluate(NUMBERS), strict=True)
    assert contents == ("counter(line)",) * 6
    height = editor.locator("textarea").evaluate("it => getComputedStyle(it).lineHeight")
    rows = [round((top - tops[0]) / float(height.removesuffix("px"))) for top in tops]
    assert rows == ([0, 1, 2, 3, 5, 6] if wraps else [0, 1, 2, 3, 4, 5])
    assert editor.locator("pre").text_content() == f"{code}\n"
    visit.leave()


def touch(browser, server, name, width, height):
    """Only a mobile browser widens its window for a page that is too wide."""
    screen = {"width": width, "height": height}
    return Visit(browser, server, name, viewport=screen, is_mobile=True, has_touch=True)


@pytest.mark.sample(every=3)
@pytest.mark.parametrize(("width", "height"), [(820, 1100), (1180, 820), (844, 390)])
def test_a_tablet_shows_the_whole_slide_also_after_it_is_turned(browser, server, width, height):
    visit = touch(browser, server, f"{DECKS[0]}#4", width, height)
    for across, down in (width, height), (height, width), (width, height):
        visit.page.set_viewport_size({"width": across, "height": down})
        visit.page.evaluate(TWO_FRAMES)
        stage = visit.page.locator("main").bounding_box()
        assert stage["width"] == pytest.approx(min(across, down * 16 / 9), abs=1)
        assert stage["x"] == pytest.approx((across - stage["width"]) / 2, abs=1)
        assert stage["y"] == pytest.approx((down - stage["height"]) / 2, abs=1)
    visit.leave()


@pytest.mark.release
@pytest.mark.parametrize(("name", "width"), [(DECKS[0], 390), (DECKS[1], 360)])
def test_a_phone_shows_each_slide_as_one_readable_column(browser, server, name, width):
    visit = touch(browser, server, name, width, 800)
    page = visit.page
    for slide in page.locator(".slide").all():
        for button in slide.locator(".mk-skip").all():
            button.tap()
        page.evaluate(TWO_FRAMES)
        assert slide.is_visible()
        assert slide.evaluate("it => it.scrollWidth") == width, page.url
        assert page.evaluate(LOOK)["smallest"] * 800 >= 9, page.url  # px
        for code in slide.locator("pre:visible, textarea").all():
            assert code.evaluate("it => it.scrollWidth <= it.clientWidth"), page.url
        for editor in slide.locator("textarea").all():  # it wraps like the coloured text below it
            assert editor.evaluate("it => it.scrollHeight <= it.clientHeight + 2"), page.url
        page.locator("nav > button", has_text="→").tap()
    for button in page.locator("nav > button:visible").all():
        box = button.bounding_box()
        assert box["height"] >= 32 and box["x"] + box["width"] <= width
        assert box["y"] + box["height"] <= 800
    visit.leave()


@pytest.mark.parametrize("name", DECKS)
def test_an_extra_leads_to_the_open_task_and_back(browser, server, name):
    visit = open_deck(browser, server, f"{name}#8")
    visit.page.locator(".shown > header > button").nth(2).click()
    visit.page.locator(".shown .helps a").click()
    visit.page.wait_for_url("**#21")
    visit.page.go_back()
    visit.page.wait_for_url("**#8")
    visit.leave()


def test_a_remote_control_turns_the_slide_in_both_windows(browser, server):
    visit = open_deck(browser, server, "workshop.html#2")
    page, shown = visit.page, visit.page.locator(".slide.shown")
    with page.expect_popup() as opened:
        page.keyboard.press("n")
    speaker = opened.value
    shown.get_by_role("button", name="step").click()
    speaker.locator("article").get_by_text("2 · Kafka keeps a log").wait_for()
    page.keyboard.press("PageDown")
    speaker.locator("article").get_by_text("3 · Task 1").wait_for()
    assert "Show the controls once" in speaker.locator("article").inner_text()
    assert speaker.locator(".slide.shown > header h2").inner_text() == "Task 2: read"
    assert "6:00 – 14:00" in speaker.locator("aside").inner_text()
    speaker.wait_for_function("document.querySelector('time').textContent !== '0:00'")
    assert "Show the controls once" not in page.locator("body").inner_text()
    shown.locator("textarea, .code").last.click()
    page.keyboard.press("PageDown")
    assert page.url.endswith("#4")
    speaker.locator("article").get_by_text("4 · Task 2").wait_for()
    speaker.keyboard.press("PageUp")
    page.wait_for_url("**#3")
    visit.leave()


def test_printing_gives_one_slide_on_each_page(browser, server):
    visit = open_deck(browser, server)
    pages = re.findall(rb"/Type /Page\b", visit.page.pdf(prefer_css_page_size=True))
    assert len(pages) == visit.page.locator(".slide").count()
    visit.leave()


class Teacher:
    """Does what the notes say. Each method returns what the room can read after it."""

    def __init__(self, page):
        self.page = page
        self.slide = page.locator(".slide.shown")
        self.pressed = set()

    def look(self):
        return look(self.page)

    def press(self, name):
        self.pressed.add(name)
        self.page.get_by_role("button", name=name, exact=True).click()
        if name in ("Start Python", "Run"):
            self.page.wait_for_selector("[data-kernel=ready]")
        if name in ("replay", "step"):
            self.slide.locator("[data-progress]:not([data-progress='1'])").wait_for()
        self.slide.get_by_role("button", name="pause").wait_for(state="detached")
        return f"{self.look()} {self.page.locator('#mk-status').inner_text()}"

    def run(self, code):
        if self.slide.locator("textarea").is_hidden():
            self.page.keyboard.press("Escape")
        self.slide.locator("textarea").fill(code)
        self.page.keyboard.press("Shift+Enter")
        self.page.wait_for_selector("[data-kernel=ready]")
        return self.look()

    def solve(self, task, edits=None):
        return self.run(edited(solved(task), edits or {}))


MINIMUM = '"min.insync.replicas": 2'
PLAY = {
    "Kafka in 90 minutes": [("press", "Projector", []), ("press", "Start Python", ["Ready"])],
    "Kafka keeps a log": [("look", ["lag 2"]), ("press", "replay", [])],
    "Task 1: send": [
        ("press", "Run", ["The goal is 4"]),
        ("press", "Code", []),
        ("solve", "send", ["The log has 4 orders"]),
        ("solve", "send", {"shop.flush()": ""}, ["has not reached the log"]),
    ],
    "Task 2: read": [
        ("solve", "read", ["b'pie'", "Billing has read 4 orders"]),
        ("solve", "read", {'"earliest"': '"earliest", "max_poll_records": 3'}, ["lag 1"]),
    ],
    "A second reader": [("press", "4", ["The answer: 0"])],
    "One topic, two logs": [("look", ["B read 1 record"])],
    "Task 3: add a key": [
        ("press", "Run", ["came before"]),
        ("solve", "key", ["Each customer's orders are in one partition"]),
        ("solve", "key", {"partitions=2": "partitions=3"}, ["orders-2"]),
    ],
    "Task 4: share": [
        ("press", "Run", ["1 unread"]),
        ("solve", "group", ["A and B have shared the work"]),
        ("solve", "group", AUDIT, ["B is not in the group"]),
    ],
    "A large group": [("press", "2", ["C, D and E have no partition"])],
    "A member dies": [
        ("look", ["no reader for 47 s", "1 record read twice"]),
        ("press", "replay", []),
    ],
    "Three copies": [("look", ["high watermark"]), ("press", "step", [])],
    "Task 5: survive a crash": [
        ("press", "Run", ["billing got: []", "The only copy was on the dead broker"]),
        ("solve", "kill", ["waited 10.2 s for a new leader"]),
        ("press", "replay", []),
        ("solve", "kill", RESTART, ["follower"]),
    ],
    "A faster shop": [("press", "2", ["but lost"])],
    "Task 6: lose nothing": [
        ("press", "Run", ["billing got: []", "no other replica is in sync"]),
        (
            "solve",
            "safe",
            {MINIMUM: MINIMUM.replace("2", "1")},
            ["the leader stopped waiting for its followers"],
        ),
        ("solve", "safe", {'acks="all"': "acks=1"}, ["but lost"]),
        ("solve", "safe", ["Billing got every order"]),
        ("solve", "safe", {MINIMUM: MINIMUM.replace("2", "3")}, ["too few copies are left"]),
    ],
    "Open task": [("run", OPEN_TASK, ["{b'ann': 7, b'kim': 5}"])],
}
"""For each slide, what its notes say to do, and the words that they promise after that."""


@pytest.mark.release
def test_each_note_does_what_it_promises(browser, server):
    """`PLAY` must have every quotation of a note, and must press every button that it names."""
    if not shutil.which("npm"):
        pytest.skip("needs npm to download Pyodide")
    visit = open_deck(browser, server)
    page = visit.page
    requests = []
    visit.context.on("request", lambda request: requests.append(request.url))
    html = page.request.get(page.url).text()
    notes = re.findall(r'(?s)<details class="notes">(.*?)</details>', html)
    assert len(notes) == page.locator(".slide").count()
    for note in notes:
        teacher, promised = Teacher(page), set()
        title = teacher.slide.locator("h1, h2").first.inner_text()
        for method, *arguments, words in PLAY.get(title, []):
            seen = getattr(teacher, method)(*arguments)
            assert [each for each in words if each not in seen] == [], (title, seen)
            promised.update(words)
        text = " ".join(re.sub(r"(?s)<code>.*?</code>", "", note).split())
        assert set(re.findall("&quot;(.*?)&quot;", text)) == promised, title
        assert set(re.findall(r"[Pp]ress(?:es)? <strong>(.*?)</", text)) <= teacher.pressed, title
        page.keyboard.press("PageDown")
    assert any("anywidget.zip" in url for url in requests)
    assert not any("plotly" in url for url in requests)
    visit.leave()


@pytest.mark.release
def test_a_participant_gets_help_with_mistakes_and_can_stop_a_loop(browser, server):
    if not shutil.which("npm"):
        pytest.skip("needs npm to download Pyodide")
    visit = open_deck(browser, server, "workshop.html#3")
    page = visit.page
    participant = Teacher(page)
    code = TASKS["send"][0]
    seen = participant.run(edited(code, {'b"tea"': '"tea"'}))  # this starts Python
    assert 'shop.send("orders", "tea")' in seen and "producer.py" not in seen
    assert "must be the last one" in participant.run(f'{code}\nshop.send("orders", b"pie")')
    assert "Copy the line" in participant.press("Hint")

    participant.slide.locator("textarea").fill("while True: pass")
    page.keyboard.press("Shift+Enter")
    assert "Python has stopped" in participant.press("Stop")
    assert "hello" in participant.run('check = None\nprint("hello")')
    several = {"""b"tea")  # the topic, and the record's value""": '[b"tea", b"bun"])'}
    assert "takes one order" in participant.solve("send", several)
    assert "accepted" in participant.solve("send")

    page.keyboard.press("Escape")
    assert "Your turn" in participant.press("Restore the original")
    page.keyboard.press("ControlOrMeta+z")
    page.reload()
    assert participant.slide.locator("textarea").input_value() == solved("send")
    assert "Your turn" not in participant.look()

    page.set_viewport_size({"width": 390, "height": 500})
    participant.slide.get_by_role("button", name="Run", exact=True).click()
    verdict = participant.slide.locator(".mk-verdict", has_text="accepted").bounding_box()
    room = participant.slide.bounding_box()
    assert 0 <= verdict["y"] < verdict["y"] + verdict["height"] <= room["y"] + room["height"] + 1
    visit.leave()


@pytest.mark.release
@pytest.mark.parametrize("is_projected", [False, True])
def test_an_endless_poll_loop_shows_its_warning_while_it_runs(browser, server, is_projected):
    if not shutil.which("npm"):
        pytest.skip("needs npm to download Pyodide")
    visit = open_deck(browser, server, "workshop.html#4")
    participant = Teacher(visit.page)
    if is_projected:
        participant.press("Projector")
    loop = {"for record": "while True:\n  for record", "    billed.append": "      billed.append"}
    participant.slide.locator("textarea").fill(edited(solved("read"), loop))
    visit.page.keyboard.press("Shift+Enter")
    warning = participant.slide.get_by_text("If its loop never ends, press the stop button")
    warning.wait_for()
    assert warning.evaluate("it => it.scrollHeight <= it.clientHeight")
    assert participant.slide.locator(".mk-verdict, .widget").count() == 0
    assert "Python has stopped" in participant.press("Stop")
    if not is_projected:
        assert "record.value`, without" in participant.solve("read", {".value": ".value()"})
    visit.leave()


def test_the_menu_leads_to_a_slide(browser, server):
    visit = open_deck(browser, server, "workshop.html")
    visit.page.get_by_role("button", name="Contents").click()
    visit.page.get_by_role("link", name="4 · Task 2: read").click()
    visit.page.locator(".slide.shown > header").get_by_text("Task 2: read").wait_for()
    assert not visit.page.locator("#mk-menu").is_visible()
    visit.leave()


@pytest.mark.release
@pytest.mark.parametrize("name", DECKS)
def test_each_slide_that_can_be_edited_shows_it(browser, server, name):
    visit = open_deck(browser, server, name)
    notes = []
    for slide in visit.page.locator(".slide").all():
        for cell in slide.locator(".cell:has(textarea:visible)").all():
            assert cell.locator(".actions > button").first.is_visible(), visit.page.url
            if slide.get_attribute("data-layout") != "task":
                notes.append(look(visit.page))
        visit.page.keyboard.press("PageDown")
    editable = WORDS["ko" if ".ko." in name else "en"]["editable"]
    assert notes and all(editable in words for words in notes)
    visit.leave()


@pytest.mark.skipif(not shutil.which("npm"), reason="needs npm to download MiniSearch")
def test_the_search_finds_the_workshop(browser, server):
    visit = Visit(browser, server, "manual.html")
    visit.page.keyboard.press("/")
    visit.page.get_by_role("searchbox").fill("workshop")
    assert visit.page.locator(".search li a").first.inner_text() == "Kafka in 90 minutes"
    visit.leave()
