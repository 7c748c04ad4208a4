"""The activity of docs/class-cluster.md with twenty participants.

Screenshots of the projector, and the text of each terminal, are in the test's temporary directory.
"""

import pytest

from tests.cli.classroom import do_the_activity, needs_linux

pytestmark = pytest.mark.real_time


@needs_linux
def test_twenty_participants_do_the_activity(browser, tmp_path):
    page = browser.new_page(viewport={"width": 1920, "height": 1080})

    def look(moment):
        page.screenshot(path=tmp_path / f"{moment}.png", full_page=True)

    cluster, participants = do_the_activity(tmp_path, 20, page, look)
    for number, terminal in enumerate([cluster, *participants]):
        (tmp_path / f"terminal-{number}.txt").write_text(terminal.text)
