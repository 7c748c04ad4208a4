"""Opens a widget's page in Chromium to track its errors, network requests and playback."""

from __future__ import annotations

from pathlib import Path
from typing import Any

from minikafka.viz.render.page import page

TWO_FRAMES = "() => new Promise(done => requestAnimationFrame(() => requestAnimationFrame(done)))"
MORE = "document.querySelectorAll('.mk-brief .mk-more').forEach(n => n.click())"
STOP_CLOCK = """() => {
  const request = requestAnimationFrame;
  globalThis.clockMs = Math.ceil(performance.now());
  performance.now = () => clockMs;
  globalThis.requestAnimationFrame = callback => request(() => callback(clockMs));
}"""
ADVANCE = """async ms => {
  for (; ms > 0; ms -= 100) {
    await new Promise(requestAnimationFrame);
    clockMs += 100;
  }
}"""


class Opened:
    """The page of a widget; `wrong` collects errors and requests to anywhere but the page.

    With `more`, the widget's details are opened. A view stays as it is.
    """

    def __init__(self, browser: Any, file: str, *, more: bool = True, **options: Any) -> None:
        self._more = more
        options.setdefault("viewport", {"width": 1280, "height": 900})
        self.page = browser.new_page(**options)
        self.wrong: list[str] = []
        self.page.on("pageerror", lambda error: self.wrong.append(str(error)))
        self.page.on("console", lambda m: m.type == "error" and self.wrong.append(m.text))
        self.page.on("request", self._requested)
        self.page.goto(file)
        self.widget = self.page.locator(".mk-widget")
        self._wait()

    def _wait(self) -> None:
        self.widget.first.wait_for()
        if self._more:
            self.page.evaluate(MORE)
        self.drawn()

    def again(self) -> None:
        """Open the page as if for the first time."""
        self.page.evaluate("localStorage.clear()")
        self.page.emulate_media(color_scheme="light")
        self.page.set_viewport_size({"width": 1280, "height": 900})
        self.page.reload()
        self._wait()

    @classmethod
    def of(cls, browser: Any, widget: Any, folder: Path, *, scheme: str | None = None,
           size: str = "", **options: Any) -> Opened:  # fmt: skip
        """A widget by itself. `size` "projector" is the large form."""
        path = folder / f"{type(widget).__name__}-{scheme}-{size}.html"
        path.write_text(page(widget, scheme=scheme, size=size), encoding="utf-8")
        return cls(browser, path.as_uri(), **options)

    def _requested(self, request: Any) -> None:
        if not request.url.startswith(("file:", "blob:", "data:")):
            self.wrong.append(f"asked for {request.url}")

    @property
    def moment(self) -> int:
        self.drawn()
        return int(self.widget.get_attribute("data-moment"))

    def press(self, key: str) -> int:
        self.widget.press(key)
        return self.moment

    def drawn(self) -> None:
        """Wait until pending drawing has finished."""
        self.page.evaluate(TWO_FRAMES)

    def stop_clock(self) -> None:
        """From now on, the page's time passes only in `advance`."""
        self.page.evaluate(STOP_CLOCK)
        self.drawn()

    def advance(self, ms: int) -> None:
        """Let time pass on the stopped clock, 100 ms per frame."""
        self.drawn()
        self.page.evaluate(ADVANCE, ms)
        self.drawn()

    def unfold(self) -> None:
        """Open all folding sections."""
        self.page.evaluate("document.querySelectorAll('.mk-folding').forEach(n => n.open = true)")

    def text(self) -> str:
        return " ".join(self.page.locator(".mk-picture text").all_text_contents())

    def barriers(self, rule: str = "") -> list[str]:
        """The accessibility violations that axe finds: rule, location and message."""
        from axe_playwright_python.sync_playwright import Axe

        options = {"resultTypes": ["violations"]}  # describing what is right takes longer
        if rule:
            options["runOnly"] = [rule]
        found = Axe().run(self.page, context=".mk-widget", options=options).response["violations"]
        return [
            f"{each['id']}: {node['target']} {node['failureSummary']}"
            for each in found
            for node in each["nodes"]
        ]

    def close(self) -> None:
        self.page.close()
        assert not self.wrong
