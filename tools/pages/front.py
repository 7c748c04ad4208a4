"""The top of the front page, which says what minikafka is, and its end, which says how to get it.

The contents notebook stands between them. It has neither part, because whoever opens it as a
notebook has already installed minikafka.
"""

from __future__ import annotations

import subprocess
import sys
from html import escape
from pathlib import Path

from kernel.markup import markdown

from pages.frame import WORDS, Place
from pages.page import Notebook, Site

_TOP = """<div class="front">
<div>{about}
<a class="start" href="{first_chapter}">{words[front_start]}</a>
{links}</div>
<figure><picture>{sources}<img alt="{words[front_picture]}" src="{picture}"></picture>
<figcaption>{words[front_caption]}</figcaption></figure>
</div>"""
PREVIEW = "preview.png"
PICTURES = {
    "(prefers-reduced-motion: reduce) and (prefers-color-scheme: dark)": "failover-still-dark.svg",
    "(prefers-reduced-motion: reduce)": "failover-still.svg",
    "(prefers-color-scheme: dark)": "failover-dark.svg",
}


class FrontPage:
    """Raises OSError if the wheel of the project in `root` cannot be built."""

    def __init__(self, site: Site, root: Path) -> None:
        self.site, self.root = site, root
        build = [sys.executable, "-m", "hatchling", "build", "-t", "wheel", "-d"]
        done = subprocess.run([*build, site.folder.resolve()], cwd=root, capture_output=True)
        if done.returncode:
            raise OSError(f"the wheel could not be built:\n{done.stderr.decode(errors='replace')}")
        (self.wheel,) = site.folder.glob("*.whl")

    def add(self, place: Place, notebook: Notebook) -> None:
        """Write the contents notebook as the front page."""
        content = self.site.content_of(place, notebook)
        contents = content.html.replace("<h1 ", "<h2 ").replace("</h1>", "</h2>")
        content.html = f"{self._top(place)}\n{contents}\n{self._installation(place)}"
        content.has_cells_to_run = False  # so that the page has only one button to start
        self.site.write(place, content)

    def preview(self) -> str:
        """The path of the picture for shared links."""
        return self._figure(PREVIEW)

    def _top(self, place: Place) -> str:
        words = WORDS[place.language]
        links = markdown(words["front_links"], link=str)
        if repository := self.site.frame.repository:
            link = f' · <a href="{escape(repository)}">{words["repository"]}</a></p>'
            links = links.replace("</p>", link)
        in_browser = words["front_in_browser"] if self.site.frame.worker else ""
        about = f"# minikafka\n\n{place.description}\n\n{in_browser} {words['front_more']}"
        assert place.after is not None
        return _TOP.format(
            words=words,
            about=markdown(about, link=str),
            first_chapter=place.after.file,
            links=links,
            sources="".join(
                f'<source media="{media}" srcset="{self._figure(name)}">'
                for media, name in PICTURES.items()
            ),
            picture=self._figure("failover.svg"),
        )

    def _installation(self, place: Place) -> str:
        text = WORDS[place.language]["front_install"].format(wheel=self.wheel.name)
        return f'<div class="prose">{markdown(text, link=str, anchor=lambda _: "install")}</div>'

    def _figure(self, name: str) -> str:
        return self.site.asset(name, (self.root / "figures" / name).read_bytes())
