"""A notebook as a page, and the files that all pages share.

    site = start(folder, notebooks)                  an empty folder
    site.add(Place("03_the_wire.html", "03 · The wire"), notebook)

    03_the_wire.html              prose, code, outputs; each widget's state as JSON
    assets/course-3f2a.css, .js   what every page needs
    assets/widget-91c4.js         a widget's module, once for all pages that show one
    assets/plotly-77d0.js         loaded when the reader comes near a plotly figure
    notebooks/03_the_wire.ipynb   the notebook without its outputs, to download

File names contain a content hash, so that a browser can cache them forever. Modules are strings in
ordinary scripts: a page that was opened from a folder cannot import files.
"""

from __future__ import annotations

import ast
import hashlib
import json
import re
import shutil
from collections import Counter
from dataclasses import dataclass, field
from html import escape
from pathlib import Path
from typing import Any
from urllib.parse import urljoin, urlsplit

from kernel.controls import control_of
from kernel.markup import code, jupyter_anchor, markdown, numbered, plain
from plotly.offline import get_plotlyjs

from minikafka.lab.course.helpers.show_rule import PACKAGE, SOURCES, link_to_pages, linked_files
from minikafka.lab.course.opening_widget import is_opening, without_animation
from minikafka.viz.render import theme
from minikafka.viz.render.page import MOUNT, in_script, own_state
from pages.frame import WORDS, Content, Frame, Place
from pages.outline import Section, outline

HERE = Path(__file__).parent
VIEW = "application/vnd.jupyter.widget-view+json"
STATE = "application/vnd.jupyter.widget-state+json"
PLOTLY = "application/vnd.plotly.v1+json"
JAVASCRIPT = "application/javascript"
SCRIPTS = (
    "editor.js",
    "controls.js",
    "recordings.js",
    "live.js",
    "slides.js",
    "search.js",
    "site.js",
)
STYLES = "site.css", "frame.css", "slides.css"

Notebook = Any  # nbformat's NotebookNode
Cell = Any

_AS_SCRIPT = "(globalThis.modules ??= {{}})[document.currentScript.getAttribute('src')] = {};\n"
_EXERCISE = re.compile(r"\bcheck\(\s*\"")
_ONLY_A_DIAGRAM = re.compile(r'(from .*\n+)?show_(case|map)\("[\w.]+"\)')
_PAGE_OF_MANUAL = re.compile(r"(manual's\s+page\s+|매뉴얼의\s+)<em>([^<]+)</em>")
_MARK = ".site-of-minikafka"


class Site:
    """A folder of pages. Links in the chapters are relative to `notebooks`."""

    def __init__(self, folder: Path, notebooks: Path) -> None:
        self.folder, self._notebooks = folder, notebooks
        self.outlines: list[tuple[Place, list[Section]]] = []
        """The pages that have been written so far, except for source files."""
        (folder / "assets").mkdir(parents=True, exist_ok=True)
        tokens = {theme.LIGHT[name]: theme.DARK[name] for name in theme.LIGHT}
        script = "\n".join((HERE / name).read_text(encoding="utf-8") for name in SCRIPTS)
        style = "".join((HERE / name).read_text(encoding="utf-8") for name in STYLES)
        self.frame = Frame(
            style=self.asset("course.css", theme.css() + style),
            script=self.asset(
                "course.js", f"{MOUNT}\nconst DARK = {json.dumps(tokens)};\n{script}"
            ),
            plotly=self.asset("plotly.js", get_plotlyjs()),
        )

    def add(self, place: Place, notebook: Notebook) -> None:
        """Write a notebook as a page."""
        self.write(place, self.content_of(place, notebook))

    def add_prose(self, place: Place, html: str) -> None:
        """Write a page of the manual or of the reference."""
        self.write(place, Content(f'<div class="prose manual">{html}</div>'))

    def add_source(self, file: Path, page: str) -> None:
        """Write a source file as a page, with an anchor for each line."""
        text, title = file.read_text(encoding="utf-8"), file.relative_to(PACKAGE.parent).as_posix()
        coloured = code(text, file.suffix.removeprefix("."))
        lines = "\n".join(
            f'<span id="L{number}">{line}</span>'
            for number, line in enumerate(coloured.split("\n"), 1)
        )
        listing = f'<pre class="code" tabindex="0"><code>{lines}</code></pre>'
        html = f'<div class="prose source"><h1>{title}</h1>{listing}</div>'
        place = Place(page, title, description=f"The file {title} of minikafka, a Kafka in Python.")
        sections = _definitions(text) if file.suffix == ".py" else []
        self._save(page, self.frame.around(place, Content(html), sections))

    def content_of(self, place: Place, notebook: Notebook) -> Content:
        """A notebook as HTML. This also writes the copy that readers download."""
        page = _Page(self, notebook, place)
        cells = [page.cell(cell) for cell in notebook.cells]
        download = f"notebooks/{place.file.removesuffix('.html')}.ipynb"
        self._save(download, _to_download(notebook, page.links if self.frame.address else {}))
        has_code = any(cell.cell_type == "code" for cell in notebook.cells)
        html = "\n".join(cells)
        return Content(
            html, page.styles, page.scripts, download, has_code, cells, _is_all_sockets(notebook)
        )

    def write(self, place: Place, content: Content) -> None:
        sections = outline(content.html)
        self.outlines.append((place, sections))
        self._save(place.file, self.frame.around(place, content, sections))

    def _save(self, file: str, text: str) -> None:
        (self.folder / file).parent.mkdir(parents=True, exist_ok=True)
        (self.folder / file).write_text(text, encoding="utf-8")

    def asset(self, name: str, content: str | bytes) -> str:
        """Write a file, unless it already exists. Returns its path relative to the pages."""
        data = content.encode() if isinstance(content, str) else content
        stem, _, suffix = name.rpartition(".")
        path = f"assets/{stem}-{hashlib.sha256(data).hexdigest()[:8]}.{suffix}"
        if not (self.folder / path).exists():
            (self.folder / path).write_bytes(data)
        return path

    def link_manual(self, html: str) -> str:
        """Link each "manual's page *Title*". A notebook cannot, because its copy has no manual.

        Raises FileNotFoundError if no page that has been written has that title.
        """
        pages = {place.title: place.file for place, _ in self.outlines}

        def linked(found: re.Match[str]) -> str:
            title = " ".join(found[2].split())
            if title not in pages:
                raise FileNotFoundError(f"the manual has no page with the title {title!r}")
            return f'{found[1]}<a href="{pages[title]}">{title}</a>'

        return _PAGE_OF_MANUAL.sub(linked, html)

    def link(self, target: str) -> str:
        """The target of a chapter's link on the site. A linked file is copied into the site.

        Raises FileNotFoundError if that file does not exist.
        """
        for path in linked_files(target):
            self.add_source(PACKAGE / path, f"{SOURCES}/{path.removesuffix('.py')}.html")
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
    anchors: Counter[str] = field(default_factory=Counter)
    links: dict[str, str] = field(default_factory=dict)
    """The address on the published site for each link in the text."""

    def cell(self, cell: Cell) -> str:
        """A cell as HTML. An opening's widget (opening_widget.py) comes before its code."""
        if cell.cell_type == "markdown":
            html = markdown(without_animation(cell), self.link, self.anchor)
            return f'<div class="prose">{self.site.link_manual(html)}</div>'
        if cell.outputs and all(JAVASCRIPT in output.get("data", ()) for output in cell.outputs):
            return ""  # it only controls JupyterLab
        words = WORDS[self.place.language]
        # The browser stores a reader's edit under this key, which survives changes to other cells.
        identity = f"{self.place.file} {self.sources.count(cell.source)} {cell.source}"
        key = hashlib.sha256(identity.encode()).hexdigest()[:12]
        self.sources.append(cell.source)
        source = f'<pre class="code" tabindex="0"><code>{code(cell.source)}</code></pre>'
        if cell.metadata.get("jupyter", {}).get("source_hidden"):
            summary = escape(cell.source.partition("\n")[0].removeprefix("# "))  # as in JupyterLab
            source = f"<details><summary>{summary}</summary>{source}</details>"
        elif _ONLY_A_DIAGRAM.fullmatch(cell.source):
            source = f"<details><summary>{words['diagram']}</summary>{source}</details>"
        if is_opening(cell):
            return f'<div class="cell opening" data-key="{key}">{self.outputs(cell)}{source}</div>'
        kind = "cell exercise" if _EXERCISE.search(cell.source) else "cell"
        if self.site.frame.worker and _needs_sockets(cell) and not _is_all_sockets(self.notebook):
            kind += " needs-sockets"
            source += f'<p class="to-do">{words["needs_sockets"]}</p>'
        return f'<div class="{kind}" data-key="{key}">{source}\n{self.outputs(cell)}</div>'

    def link(self, target: str) -> str:
        path = self.site.link(target)
        if not target.startswith("#"):
            self.links[target] = urljoin(self.site.frame.address, path)
        return path

    def anchor(self, heading: str) -> str:
        return numbered(jupyter_anchor(heading), self.anchors)

    def outputs(self, cell: Cell) -> str:
        words = WORDS[self.place.language]
        outputs = "".join(map(self.output, cell.outputs))
        if _EXERCISE.search(cell.source) and not self.site.frame.worker:
            outputs = f'<p class="to-do">{words["exercise_without_kernel"]}</p>{outputs}'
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
            return f'<figure class="output" tabindex="0">{data["image/svg+xml"]}</figure>'
        if "image/png" in data:
            picture = f"data:image/png;base64,{data['image/png'].strip()}"
            words = escape(data.get("text/plain", "a picture"))
            return f'<figure class="output"><img alt="{words}" src="{picture}"></figure>'
        return f'<pre class="output" tabindex="0">{plain(data.get("text/plain", ""))}</pre>'

    def _model(self, model_id: str) -> str:
        """A widget, with the same elements as controls.js gives it. It is empty if it has none."""
        models = self.notebook.metadata["widgets"][STATE]["state"]
        state = models[model_id.removeprefix("IPY_MODEL_")]["state"]
        if "_esm" in state:
            return self._widget(state)
        if control := control_of(state):
            return f'<div class="part" data-control="{escape(json.dumps(control))}"></div>'
        if state["_model_name"] == "HTMLModel":
            return f'<div class="output">{state["value"]}</div>'
        if state["_model_name"] == "ButtonModel":  # only a kernel could answer its click
            return f"<button disabled>{escape(state['description'])}</button>"
        if state["_model_name"] == "LabelModel":
            return f'<pre class="output">{plain(state["value"])}</pre>'
        parts = [*map(self._model, state.get("children", ()))]
        parts += map(self.output, state.get("outputs", ()))
        if not parts or not all(parts):
            return ""
        is_part = re.compile('<div class="(box|part)').match
        inside = "".join(it if is_part(it) else f'<div class="part">{it}</div>' for it in parts)
        classes = ["box", *["row"] * (state["_model_name"] == "HBoxModel"), *state["_dom_classes"]]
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
        return (
            f'<div class="plot"></div><script type="application/json">{in_script(figure)}</script>'
        )

    @staticmethod
    def _need(what: list[str], name: str) -> None:
        if name not in what:
            what.append(name)


def _needs_sockets(cell: Cell) -> bool:
    return "needs-sockets" in cell.metadata.get("tags", ())


def _is_all_sockets(notebook: Notebook) -> bool:
    return all(_needs_sockets(cell) for cell in notebook.cells if cell.cell_type == "code")


def _definitions(source: str) -> list[Section]:
    """The classes, functions and methods of a Python file, as the sections of its page."""
    found = []
    for node in ast.parse(source).body:
        members = node.body if isinstance(node, ast.ClassDef) else []
        for each in (node, *members):
            if isinstance(each, ast.ClassDef | ast.FunctionDef | ast.AsyncFunctionDef):
                title = each.name if each is node else f"· {each.name}"
                found.append(Section(2, f"L{each.lineno}", title))
    return found


def _to_download(notebook: Notebook, links: dict[str, str]) -> str:
    """The text of a notebook file, with other targets for these links.

    It has no outputs, because Jupyter would not show the widgets of a downloaded notebook.
    """
    copy = json.loads(json.dumps(notebook))
    copy["metadata"].pop("widgets", None)
    for cell in copy["cells"]:
        cell["source"] = without_animation(cell)
        if cell["cell_type"] == "code":
            cell |= {"outputs": [], "execution_count": None}
            continue
        for target, address in links.items():
            cell["source"] = cell["source"].replace(f"]({target})", f"]({address})")
    return json.dumps(copy, indent=1, ensure_ascii=False)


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
