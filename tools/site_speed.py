"""Measure the website's first click that needs Python: `python tools/site_speed.py [SITE …]`.

The default is build/site. Several sites take turns, so that other work slows all of them alike.
Each visit has a new Chromium with an empty cache. The time runs from the click to the answer, and
the CPU time is that of all of Chromium's processes.

The server limits the bandwidth itself, so that the limit also applies to the worker's requests.
Like `python -m http.server`, it compresses nothing.
"""

from __future__ import annotations

import sys
import threading
import time
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from itertools import product
from pathlib import Path
from statistics import median
from typing import Any

from bench.chromium import chromium

ROUNDS = 5
MEGABITS_PER_SECOND = None, 20
# The control, and the key that uses it.
CLICKS = {
    "00_the_whole_game.html": ("button:has-text('send an order')", "Enter"),
    "09_groups.html": (".mk-live select", "ArrowDown"),
}


class Server(ThreadingHTTPServer):
    """All connections share the bandwidth."""

    def __init__(self, site: Path) -> None:
        super().__init__(("127.0.0.1", 0), partial(Handler, directory=str(site)))
        self.megabits_per_second: int | None = None
        self.sent_bytes = 0
        self._busy_until = 0.0
        self._lock = threading.Lock()

    def wait_to_send(self, size_bytes: int) -> None:
        with self._lock:
            self.sent_bytes += size_bytes
            if self.megabits_per_second:
                # The 10 ms make up for a thread that has slept too long.
                self._busy_until = max(self._busy_until, time.monotonic() - 0.01)
                self._busy_until += 8 * size_bytes / (self.megabits_per_second * 1e6)
                time.sleep(max(0, self._busy_until - time.monotonic()))


class Handler(SimpleHTTPRequestHandler):
    server: Server

    def copyfile(self, source: Any, outputfile: Any) -> None:
        while chunk := source.read(32_768):
            self.server.wait_to_send(len(chunk))
            outputfile.write(chunk)

    def log_message(self, *_: Any) -> None:
        pass


def first_click(site: Path, name: str, megabits_per_second: int | None) -> tuple[float, ...]:
    """The seconds, the CPU seconds, and the downloaded megabytes."""
    with Server(site) as server, chromium() as browser:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        session = browser.new_browser_cdp_session()

        def counters() -> tuple[float, float, float]:
            processes = session.send("SystemInfo.getProcessInfo")["processInfo"]
            cpu_seconds = sum(each["cpuTime"] for each in processes)
            return time.monotonic(), cpu_seconds, server.sent_bytes / 1e6

        page = browser.new_page(reduced_motion="reduce")
        page.set_default_timeout(300_000)
        page.goto(f"http://127.0.0.1:{server.server_port}/{name}")
        selector, key = CLICKS[name]
        page.locator(selector).first.focus()
        page.wait_for_timeout(1_000)  # the page is still drawing
        server.megabits_per_second = megabits_per_second
        before = counters()
        page.keyboard.press(key)
        page.wait_for_function("/ready|failed/.test(document.body.dataset.kernel)", polling=50)
        after = counters()
        assert not page.locator("pre.error, .notice").count(), page.inner_text("#mk-status")
        server.shutdown()
        return tuple(end - start for start, end in zip(before, after, strict=True))


def main(sites: list[Path]) -> None:
    for name, limit in product(CLICKS, MEGABITS_PER_SECOND):
        print(f"{name}, {f'{limit} Mbit/s' if limit else 'no limit'}")
        rounds = [[first_click(site, name, limit) for site in sites] for _ in range(ROUNDS)]
        for site, visits in zip(sites, zip(*rounds, strict=True), strict=True):
            seconds, cpu_seconds, megabytes = zip(*visits, strict=True)
            print(
                f"  {site}: median {median(seconds):.1f} s"
                f" ({min(seconds):.1f} to {max(seconds):.1f}),"
                f" {median(cpu_seconds):.1f} s of CPU, {median(megabytes):.1f} MB",
                flush=True,
            )


if __name__ == "__main__":
    main([Path(each) for each in sys.argv[1:]] or [Path(__file__).parents[1] / "build" / "site"])
