"""Measure the time from a click on "kill" until the theatre has drawn the fork.

    python tools/fork_latency.py                      in JupyterLab
    python tools/fork_latency.py --site build/site    in the browser kernel, after `make site`
    python tools/fork_latency.py --seconds 60         with a longer run

"drawn" ends after the frame that shows the dead broker. "complete" ends when the rest of the run
has arrived and can be played. The exit status is 1 if a fork is not drawn within 300 ms.
"""

from __future__ import annotations

import argparse
import sys
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from inspect import getsource

from playwright.sync_api import Browser, Page

from bench.chromium import chromium
from bench.lab import in_jupyterlab
from minikafka.viz.replay import failover

LIMIT_MS = 300
CELL = """\
from minikafka import NewTopic, Simulator
from minikafka.viz import Theatre
from minikafka.viz.replay import then_runs
{story}
Theatre(failover, title="Measured")"""

SEEK = """(range, share) => {
  range.value = range.max * share;
  range.dispatchEvent(new Event("input"));
}"""
CLICK = """async button => {
  const root = button.closest(".mk-theatre"), began = performance.now();
  const until = async holds => {
    while (!holds()) await new Promise(requestAnimationFrame);
    await new Promise(painted => setTimeout(painted));
    return performance.now() - began;
  };
  button.click();
  return [
    await until(() => root.querySelector(".mk-picture svg").ariaLabel.includes("broker 3 is down")),
    await until(() => !root.querySelector("[role=status]").textContent.includes("Simulating")),
  ];
}"""


class _Quiet(SimpleHTTPRequestHandler):
    def log_message(self, format: str, *arguments: object) -> None:
        pass


@contextmanager
def on_site(folder: str, browser: Browser, source: str) -> Iterator[Page]:
    """Run `source` in the first cell of the contents page."""
    with ThreadingHTTPServer(("127.0.0.1", 0), partial(_Quiet, directory=folder)) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        page = browser.new_page(viewport={"width": 1280, "height": 1100}, reduced_motion="reduce")
        page.set_default_timeout(300_000)
        page.goto(f"http://127.0.0.1:{server.server_address[1]}/index.html")
        page.get_by_role("button", name="Run this chapter here").first.click()
        page.wait_for_selector("[data-kernel=ready]")
        editor = page.get_by_role("textbox").first
        editor.fill(source)
        editor.press("Shift+Enter")
        yield page
        server.shutdown()


def measure(page: Page) -> float:
    """Fork the original run at eight moments. Returns the longest time until a fork was drawn."""
    theatre, times = page.locator(".mk-theatre", has_text="Measured"), []
    theatre.get_by_role("button", name="more").click()
    for tenths in range(2, 10):
        theatre.get_by_role("slider").evaluate(SEEK, tenths / 10)
        theatre.get_by_role("button", name="Choose broker 3").click()
        page.wait_for_timeout(300)  # a reader moves the pointer to the menu
        drawn, complete = theatre.get_by_role("button", name="kill", exact=True).evaluate(CLICK)
        clock = theatre.locator(".mk-clock").inner_text()
        print(f"kill at {clock:>9}: drawn after {drawn:4.0f} ms, complete after {complete:4.0f} ms")
        times.append(float(drawn))
        theatre.press("z")
    return max(times)


def main() -> int:
    parser = argparse.ArgumentParser(description="Measure how fast the theatre draws a fork.")
    parser.add_argument("--site", metavar="FOLDER", help="use the browser kernel of this site")
    parser.add_argument("--seconds", type=int, default=12, help="how long the story runs")
    options = parser.parse_args()
    story = getsource(failover).replace("12_000", str(options.seconds * 1_000))
    opened = partial(on_site, options.site) if options.site else in_jupyterlab
    with chromium() as browser, opened(browser, CELL.format(story=story)) as page:
        return int(measure(page) > LIMIT_MS)


if __name__ == "__main__":
    sys.exit(main())
