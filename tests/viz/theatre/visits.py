"""Uses a theatre as a reader does, on a plain page, in JupyterLab or on the website."""

import re

from playwright.sync_api import expect

WAIT_MS = 120_000
WORKING = "The story runs again"


class Reader:
    def __init__(self, widget, press=None):
        self.press = press or widget.page.mouse.click
        self.widget, self.page = widget, widget.page
        self.menu, self.caption = widget.get_by_role("dialog"), widget.locator(".mk-now")

    def button(self, name):
        return self.widget.locator(".mk-controls, .mk-motion").get_by_role("button", name=name)

    @property
    def seconds(self):
        return float(self.button("break at").inner_text().split()[2])

    @property
    def offers(self):
        return self.menu.locator("strong").all_inner_texts()

    def box_of(self, words):
        pattern = re.compile(f"^{words}$") if isinstance(words, str) else words
        label = self.widget.locator(".mk-picture text", has_text=pattern).last
        label.scroll_into_view_if_needed()
        return label.bounding_box()

    def click(self, words):
        """Click on the label with these words in the picture."""
        box = self.box_of(words)
        self.press(box["x"] + box["width"] / 2, box["y"] + box["height"] / 2)

    def choose(self, offer):
        self._changing_acts(self.menu.get_by_role("button", name=re.compile(f"^{offer} ")))

    def undo(self):
        self._changing_acts(self.button("undo"))

    def _changing_acts(self, button):
        note = self.widget.locator(".mk-small")
        before = note.text_content()
        button.click()
        expect(note).not_to_have_text(before, timeout=WAIT_MS)
        expect(self.caption).not_to_contain_text(WORKING)

    def to_end(self):
        expect(self.caption).not_to_contain_text(WORKING, timeout=WAIT_MS)
        self.widget.locator(".mk-track input").dispatch_event("keydown", {"key": "End"})

    def says(self, words):
        expect(self.caption).to_contain_text(words, timeout=WAIT_MS)

    def ends_with(self, words):
        self.to_end()
        self.says(words)


def break_the_quorum(reader, leader):
    """In a run of "election" with the seed 82: kill the leader and its heir, repair, and undo."""
    reader.to_end()
    for _ in range(15):  # into the middle of the quiet time
        reader.widget.press("Shift+ArrowLeft")
    assert 5 < reader.seconds < 25
    reader.click(f"node {leader}")
    reader.choose("kill")
    reader.ends_with(f"The leader, node {leader}, was killed.")
    heir = re.search(r"Node (\d) won term", reader.caption.inner_text())[1]

    reader.click(f"node {heir}")
    reader.choose("kill")
    reader.ends_with("One node of three is not a majority.")

    reader.click(f"node {leader}")
    assert reader.offers == ["restart"]
    reader.choose("restart")
    reader.ends_with(re.compile(rf"node {leader} restarted\. .*Node [^{heir}] won term"))

    reader.undo()
    reader.ends_with("One node of three is not a majority.")
    return int(heir)
