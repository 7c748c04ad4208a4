"""A notebook as a page, and the files that all pages share.

    site = start(folder, notebooks)                  an empty folder
    site.add(Place("03_the_wire.html", "03 · The wire"), notebook)

    03_the_wire.html              prose, code, outputs; each widget's state as JSON
    assets/course-3f2a.css, .js   what every page needs
    assets/widget-91c4.js         a widget's module, once for all pages that show one
    assets/plotly-77d0.js         loaded only by pages that show a plotly figure
    minikafka-rules/raft.html     a file of rules, which the chapters link to

File names contain a content hash, so that a browser can cache them forever. Modules are strings in
ordinary scripts: a page that was opened from a folder cannot import files.
"""

from __future__ import annotations

import hashlib
import json
import re
import shutil
import tomllib
from dataclasses import dataclass, field
from functools import cached_property
from html import escape
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

from kernel.markup import code, markdown, plain

from minikafka.lab.course.opening import is_opening, without_animation
from minikafka.lab.course.source import COPIES, FILES, PACKAGE, SOURCES, link_to_pages, linked_files
from minikafka.viz import theme
from minikafka.viz.page import MOUNT, in_script, own_state

HERE = Path(__file__).parent
VIEW = "application/vnd.jupyter.widget-view+json"
STATE = "application/vnd.jupyter.widget-state+json"
PLOTLY = "application/vnd.plotly.v1+json"

WORDS = tomllib.loads((HERE / "words.toml").read_text(encoding="utf-8"))

Notebook = Any  # nbformat's NotebookNode
Cell = Any

_PAGE = """<!doctype html>
<html lang="{language}">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark">
<link rel="icon" href="data:,">
<title>{title}</title>
{styles}
</head>
<body class="mk" data-settings="{settings}">
<a class="skip" href="#text">{words[skip]}</a>
<nav aria-label="Course"><a href="{home}">minikafka</a><span>{title}</span>
<small id="status" role="status">{status}</small>{manual}{editions}
<button id="projector">{words[projector]}</button>{run}</nav>
<main id="text">
{cells}
</main>
<nav class="turn" aria-label="Chapters">{turn}</nav>
<footer><p><a href="manual.html">{words[manual]}</a> · <a href="api.html">{words[api]}</a> ·
<a href="events.html">{words[events]}</a></p><button id="clear">{words[clear]}</button></footer>
{scripts}
</body>
</html>
"""
_SOURCE = """<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<link rel="icon" href="data:,">
<title>{title}</title>
<link rel="stylesheet" href="{up}{style}">
</head>
<body class="mk">
<nav aria-label="Course"><a href="{up}index.html">minikafka</a><span>{title}</span></nav>
<main><pre class="code" tabindex="0"><code>{lines}</code></pre></main>
</body>
</html>
"""
_AS_SCRIPT = "(globalThis.modules ??= {{}})[document.currentScript.getAttribute('src')] = {};\n"
_EXERCISE = re.compile(r"\bcheck\(\s*\"")
_MARK = ".site-of-minikafka"


@dataclass(frozen=True, slots=True)
class Place:
    """Where a page is in the course: its file, its title, and its neighbours as (file, title)."""

    file: str
    title: str
    before: tuple[str, str] | None = None
    after: tuple[str, str] | None = None
    language: str = "en"
    home: str = "index.html"
    editions: tuple[tuple[str, str], ...] = ()
    """The same page in other languages, as (language, file)."""


class Site:
    """A folder of pages. Links in the chapters are relative to `notebooks`."""

    def __init__(self, folder: Path, notebooks: Path) -> None:
        self.folder, self._notebooks = folder, notebooks
        self.worker = ""
        """The path of the browser kernel's script. Without it, pages cannot run their cells."""
        (folder / "assets").mkdir(parents=True, exist_ok=True)
        tokens = {theme.LIGHT[name]: theme.DARK[name] for name in theme.LIGHT}
        script = "\n".join(
            (HERE / name).read_text(encoding="utf-8")
            for name in ("editor.js", "controls.js", "live.js", "slides.js", "site.js")
        )
        self._script = self.asset(
            "course.js", f"{MOUNT}\nconst DARK = {json.dumps(tokens)};\n{script}"
        )
        style = "".join(
            (HERE / name).read_text(encoding="utf-8") for name in ("site.css", "slides.css")
        )
        self._style = self.asset("course.css", theme.css() + style)
        for file in FILES:
            self.add_source(file, Path(COPIES, file.name))

    def add_source(self, file: Path, page: Path) -> None:
        """Write a source file as a page, with an anchor for each line."""
        coloured = code(file.read_text(encoding="utf-8"), file.suffix.removeprefix("."))
        lines = enumerate(coloured.split("\n"), 1)
        text = _SOURCE.format(
            title=file.relative_to(PACKAGE.parent).as_posix(),
            up="../" * len(page.parent.parts),
            style=self._style,
            lines="\n".join(f'<span id="L{number}">{line}</span>' for number, line in lines),
        )
        (self.folder / page).parent.mkdir(parents=True, exist_ok=True)
        (self.folder / page).with_suffix(".html").write_text(text, encoding="utf-8")

    def add(self, place: Place, notebook: Notebook) -> None:
        """Write a notebook as a page."""
        page = _Page(self, notebook, place)
        cells = "\n".join(page.cell(cell) for cell in notebook.cells)
        has_code = any(cell.cell_type == "code" for cell in notebook.cells)
        self._write(place, cells, page.styles, page.scripts, has_code=has_code)

    def add_prose(self, place: Place, html: str) -> None:
        """Write a page of the manual or of the reference."""
        self._write(place, f'<div class="prose manual">{html}</div>', [], [], has_code=False)

    def _write(
        self, place: Place, cells: str, styles: list[str], scripts: list[str], *, has_code: bool
    ) -> None:
        words = WORDS[place.language]
        settings = {"words": words}
        can_run = self.worker and has_code
        if can_run:  # a reader may draw a plot on any page
            settings |= {"worker": self.worker, "plotly": self.plotly}
        is_chapter = has_code and place.file != place.home
        styles = [self._style, *styles]
        scripts = [*scripts, self._script]
        text = _PAGE.format(
            title=escape(place.title),
            styles="\n".join(f'<link rel="stylesheet" href="{name}">' for name in styles),
            scripts="\n".join(f'<script src="{name}"></script>' for name in scripts),
            cells=cells,
            language=place.language,
            home=place.home,
            words=words,
            manual="" if is_chapter else f'<a href="manual.html">{words["manual"]}</a>',
            settings=escape(json.dumps(settings, ensure_ascii=False)),
            status=words["without_kernel"] if has_code and not can_run else "",
            run=f'<button id="run">{words["run"]}</button>' if can_run else "",
            editions="".join(
                f'<a lang="{language}" href="{file}">{WORDS[language]["language"]}</a>'
                for language, file in place.editions
            ),
            turn="".join(
                f'<a rel="{rel}" href="{there[0]}"><small>{label}</small>{escape(there[1])}</a>'
                for rel, label, there in (
                    ("prev", words["previous"], place.before),
                    ("next", words["next"], place.after),
                )
                if there
            ),
        )
        (self.folder / place.file).write_text(text, encoding="utf-8")

    @cached_property
    def plotly(self) -> str:
        """The path of plotly.js, which is written on first use."""
        from plotly.offline import get_plotlyjs

        return self.asset("plotly.js", get_plotlyjs())

    def asset(self, name: str, content: str | bytes) -> str:
        """Write a file, unless it already exists. Returns its path relative to the pages."""
        data = content.encode() if isinstance(content, str) else content
        stem, _, suffix = name.rpartition(".")
        path = f"assets/{stem}-{hashlib.sha256(data).hexdigest()[:8]}.{suffix}"
        if not (self.folder / path).exists():
            (self.folder / path).write_bytes(data)
        return path

    def link(self, target: str) -> str:
        """The target of a chapter's link on the site. A linked file is copied into the site.

        Raises FileNotFoundError if that file does not exist.
        """
        for path in linked_files(target):
            self.add_source(PACKAGE / path, Path(SOURCES, path))
        if (page := link_to_pages(target)) != target:
            return page.replace(".ipynb", ".html")
        parts = urlsplit(target)
        if parts.scheme or not parts.path:
            return target
        if parts.path.endswith(".ipynb"):
            return target.replace(".ipynb", ".html")
        file = self._notebooks / parts.path
        return self.asset(file.name, file.read_bytes())


@dataclass(slots=True)
class _Page:
    """Turns cells into HTML, and collects the styles and scripts that they need."""

    site: Site
    notebook: Notebook
    place: Place
    styles: list[str] = field(default_factory=list)
    scripts: list[str] = field(default_factory=list)
    sources: list[str] = field(default_factory=list)

    def cell(self, cell: Cell) -> str:
        """A cell as HTML. An opening's widget (lab/course/opening.py) comes before its code."""
        if cell.cell_type == "markdown":
            return f'<div class="prose">{markdown(without_animation(cell), self.site.link)}</div>'
        # The browser stores a reader's edit under this key, which survives changes to other cells.
        identity = f"{self.place.file} {self.sources.count(cell.source)} {cell.source}"
        key = hashlib.sha256(identity.encode()).hexdigest()[:12]
        self.sources.append(cell.source)
        source = f'<pre class="code" tabindex="0"><code>{code(cell.source)}</code></pre>'
        if cell.metadata.get("jupyter", {}).get("source_hidden"):
            summary = escape(cell.source.partition("\n")[0].removeprefix("# "))  # as in JupyterLab
            source = f"<details><summary>{summary}</summary>{source}</details>"
        if is_opening(cell):
            return f'<div class="cell opening" data-key="{key}">{self.outputs(cell)}{source}</div>'
        kind = "cell exercise" if _EXERCISE.search(cell.source) else "cell"
        return f'<div class="{kind}" data-key="{key}">{source}\n{self.outputs(cell)}</div>'

    def outputs(self, cell: Cell) -> str:
        words = WORDS[self.place.language]
        outputs = "".join(map(self.output, cell.outputs))
        if _EXERCISE.search(cell.source):
            hint = words["exercise" if self.site.worker else "exercise_without_kernel"]
            outputs = f'<p class="to-do">{hint}</p>{outputs}'
        return f'<div class="outputs">{outputs}</div>'

    def output(self, output: Any) -> str:
        if output.output_type == "stream":
            return f'<pre class="output" tabindex="0">{plain(output.text)}</pre>'
        if output.output_type == "error":
            return f'<pre class="output" tabindex="0">{plain(chr(10).join(output.traceback))}</pre>'
        return self.bundle(output.data)

    def bundle(self, data: dict[str, Any]) -> str:
        """The richest form of a value that a page without a kernel can show."""
        if VIEW in data and (widget := self._model(data[VIEW]["model_id"])):
            return widget
        if PLOTLY in data:
            return self._plot(data[PLOTLY])
        if "text/html" in data:
            return f'<div class="output">{data["text/html"]}</div>'
        if "text/markdown" in data:
            return f'<div class="prose">{markdown(data["text/markdown"], self.site.link)}</div>'
        if "image/svg+xml" in data:
            return f'<figure class="output">{data["image/svg+xml"]}</figure>'
        if "image/png" in data:
            picture = f"data:image/png;base64,{data['image/png'].strip()}"
            words = escape(data.get("text/plain", "a picture"))
            return f'<figure class="output"><img alt="{words}" src="{picture}"></figure>'
        return f'<pre class="output" tabindex="0">{plain(data.get("text/plain", ""))}</pre>'

    def _model(self, model_id: str) -> str:
        """One of our widgets, or a box of them. It is empty if a part needs a kernel."""
        models = self.notebook.metadata["widgets"][STATE]["state"]
        state = models[model_id.removeprefix("IPY_MODEL_")]["state"]
        if "_esm" in state:
            return self._widget(state)
        if state["_model_name"] == "HTMLModel":
            return f'<div class="output">{state["value"]}</div>'
        classes = ["box", *["row"] * (state["_model_name"] == "HBoxModel"), *state["_dom_classes"]]
        parts = [] if "mk-live" in classes else [*map(self._model, state.get("children", ()))]
        if not parts or not all(parts):
            return ""
        inside = "".join(f"<div>{part}</div>" for part in parts)
        return f'<div class="{escape(" ".join(classes))}">{inside}</div>'

    def _widget(self, state: dict[str, Any]) -> str:
        module = self.site.asset("widget.js", _AS_SCRIPT.format(in_script(state["_esm"])))
        self._need(self.scripts, module)
        if state.get("_css"):
            self._need(self.styles, self.site.asset("widget.css", state["_css"]))
        data = in_script(own_state(state))
        return (
            f'<div class="widget" data-module="{module}"></div>'
            f'<script type="application/json">{data}</script>'
        )

    def _plot(self, figure: dict[str, Any]) -> str:
        self._need(self.scripts, self.site.plotly)
        return (
            f'<div class="plot"></div><script type="application/json">{in_script(figure)}</script>'
        )

    @staticmethod
    def _need(what: list[str], name: str) -> None:
        if name not in what:
            what.append(name)


def start(folder: Path, notebooks: Path) -> Site:
    """Prepare an empty site folder. Raises FileExistsError if it contains other files."""
    mark = folder / _MARK
    if mark.exists():
        shutil.rmtree(folder)
    elif folder.exists() and any(folder.iterdir()):
        raise FileExistsError(f"{folder} is not empty, and does not contain an earlier site")
    site = Site(folder, notebooks)
    mark.touch()
    return site
