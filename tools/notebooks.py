"""Build the notebooks: scripts in notebooks/src become executed .ipynb files beside that folder.

    python tools/notebooks.py              build and execute all of them
    python tools/notebooks.py 00 03        only those whose names have these prefixes
    python tools/notebooks.py --check      write nothing; fail if a stored notebook differs
    python tools/notebooks.py --record 04  also replace the outputs that differ in every run

The scripts (py:percent) are the source, because they are readable in a diff. The notebooks are
committed too, so that a reader without a kernel sees their outputs, and `pytest --nbval` can
compare those with a fresh run. Two builds give the same file: cell ids are numbered, and widget
state, the random ids of views and execution times are left out. A cell with the tag
"nbval-ignore-output" differs in every run, so it keeps its stored output. Such cells share their
brokers and clients with the others that need sockets, so all of a notebook are recorded again when
the code of one of those changes.

A build first corrects the chapters' minutes (timings.py). If they have changed, it also builds the
notebooks that show them.

A script that has translations becomes one notebook per language (editions.py).

Each drawing (SVG, or a plotly figure) is also stored as PNG, because code hosts may not show the
other forms. Pixels depend on fonts, so a PNG is never compared, and is kept until its drawing
changes.
"""

from __future__ import annotations

import argparse
import base64
import json
import os
import subprocess
import sys
import tokenize
from copy import deepcopy
from io import StringIO
from pathlib import Path
from typing import TYPE_CHECKING, Any

import nbformat
import timings
from editions import Edition, TranslationError, editions
from kernels import NbclientManager
from nbclient import NotebookClient

from bench.chromium import chromium, executable, png_of_svg, with_palette
from minikafka.lab.course.chapters import MINUTES
from minikafka.lab.course.exercises import untouched
from minikafka.lab.course.notebook_copies import CONTENTS

if TYPE_CHECKING:
    from playwright.sync_api import Browser

ROOT = Path(__file__).resolve().parent.parent
NOTEBOOKS = ROOT / "notebooks"
WIDGET_VIEW = "application/vnd.jupyter.widget-view+json"
SVG, PLOTLY, PNG = "image/svg+xml", "application/vnd.plotly.v1+json", "image/png"
EARLIER = "earlier copies"
VARIES = "nbval-ignore-output"

Notebook = Any  # nbformat's NotebookNode: a dict with attribute access


def main(arguments: list[str] | None = None) -> int:
    """Returns the process's exit code: 1 if a translation or a checked notebook is outdated."""
    parser = argparse.ArgumentParser(description="Build and execute the notebooks.")
    parser.add_argument("names", nargs="*", help="name prefixes of the notebooks to build")
    parser.add_argument("--check", action="store_true", help="change nothing, report differences")
    parser.add_argument("--record", action="store_true", help="record the real-time cells again")
    options = parser.parse_args(arguments)
    every = editions(NOTEBOOKS / "src")
    sources = [each for each in every if each.file.startswith(tuple(options.names) or "")]
    if not sources:
        parser.error(f"no notebook starts with {', '.join(options.names)}")
    recorded = sources if options.record else []
    if not options.check:
        changed = _update_minutes()
        sources = [each for each in every if each in sources or each.script in changed]
    problems = []
    for source in sources:
        try:
            if not _build(source, check=options.check, record=source in recorded):
                problems.append(f"notebooks/{source.file} is out of date: run `make notebooks`")
        except TranslationError as error:  # the other notebooks still need their new minutes
            advice = f"Correct that file, and run `make notebooks ARGS={source.file}`."
            problems.append(f"{error}\n{advice}")
    for problem in problems:
        print(problem)
    return 1 if problems else 0


def _update_minutes() -> list[Path]:
    """Returns the scripts whose notebooks must be built again, among the other changed files."""
    changed = timings.update()
    for path in changed:
        print(f"{path.relative_to(ROOT)}  has new minutes")
    contents = (NOTEBOOKS / "src" / CONTENTS).with_suffix(".py")
    return [*changed, contents] if MINUTES in changed else changed


def _target(source: Edition) -> Path:
    return NOTEBOOKS / source.file


def _build(source: Edition, *, check: bool, record: bool) -> bool:
    """Execute one script and store it. With `check`, return whether the stored one matches."""
    target = _target(source)
    notebook = execute(source)
    stored = _read(target) if target.exists() else None
    if check:
        return stored is not None and _repeatable(stored) == _repeatable(notebook)
    if _note_untouched(source, notebook):
        notebook = execute(source)  # now its exercises say "Your turn"
    if stored is not None and not record:
        keep_recordings(notebook, stored)
    _add_png(notebook, stored)
    target.write_text(_text(notebook), encoding="utf-8")
    print(f"{target.relative_to(ROOT)}  {target.stat().st_size / 1000:.0f} kB")
    return True


def keep_recordings(notebook: Notebook, stored: Notebook) -> None:
    """Give the cells that differ in every run their stored outputs, unless their code is new."""
    new_cells, old_cells = _real_cells(notebook), _real_cells(stored)
    if [*map(_tokens, new_cells)] != [*map(_tokens, old_cells)]:
        return
    for new, old in zip(new_cells, old_cells, strict=True):
        if VARIES in new.metadata.tags:
            new.outputs = old.outputs
            for output in new.outputs:
                if "execution_count" in output:
                    output.execution_count = new.execution_count


def _tokens(cell: Notebook) -> list[str]:
    """A cell's code without its comments, which cannot change its output."""
    tokens = tokenize.generate_tokens(StringIO(cell.source + "\n").readline)
    return [each.string for each in tokens if each.type not in (tokenize.COMMENT, tokenize.NL)]


def _real_cells(notebook: Notebook) -> list[Notebook]:
    """The cells that work outside the simulator, or depend on one that does."""
    tags = {VARIES, "needs-sockets"}
    return [cell for cell in notebook.cells if tags.intersection(cell.metadata.get("tags", ()))]


def _note_untouched(source: Edition, notebook: Notebook) -> bool:
    """Store the fingerprints of a notebook's exercises. Returns whether they have changed."""
    found = " ".join(
        output.metadata.fingerprint
        for cell in notebook.cells
        if 'check("' in cell.source
        for output in cell.get("outputs", [])
        if "fingerprint" in output.get("metadata", {})
    )
    known = json.loads(untouched.FILE.read_bytes())
    if known.get(source.name, "") == found:
        return False
    # Readers may have the committed notebook, but none has a draft.
    replaced = [each for each in _committed(source).split() if each not in found.split()]
    earlier = dict.fromkeys([*known[EARLIER].split(), *replaced])
    known |= {source.name: found, EARLIER: " ".join(earlier)}
    untouched.FILE.write_text(json.dumps(known, indent=1, sort_keys=True) + "\n", encoding="utf-8")
    return True


def _committed(source: Edition) -> str:
    """A notebook's fingerprints in the last commit. Without git, those in the file."""
    command = ["git", "show", f"HEAD:./{untouched.FILE.name}"]
    try:
        text = subprocess.check_output(
            command, cwd=untouched.FILE.parent, stderr=subprocess.DEVNULL
        )
    except OSError, subprocess.CalledProcessError:
        text = untouched.FILE.read_bytes()
    return str(json.loads(text).get(source.name, ""))


def run(source: Edition) -> Notebook:
    """A script as an executed notebook, including the state of its widgets.

    The reader's progress file is ignored, so the notebook contains no predictions.
    """
    notebook = source.read()
    notebook.metadata = {
        "kernelspec": {
            "display_name": "Python 3 (ipykernel)",
            "language": "python",
            "name": "python3",
        },
        "language_info": {"name": "python"},
    }
    notebook.nbformat_minor = 5
    client = NotebookClient(
        notebook,
        kernel_manager_class=NbclientManager,
        timeout=120,
        record_timing=False,
        coalesce_streams=True,
        resources={"metadata": {"path": str(_target(source).parent)}},
    )
    client.execute(env={**os.environ, "MINIKAFKA_PROGRESS": ""})
    for cell in notebook.cells:
        if cell.cell_type == "code":  # a finished progress line leaves an empty output
            cell.outputs = [output for output in cell.outputs if output.get("data") != {}]
    return notebook


def execute(source: Edition) -> Notebook:
    """Execute a script and return a notebook that is byte-for-byte reproducible."""
    notebook = run(source)
    notebook.metadata.pop("widgets", None)
    notebook.metadata["language_info"] = {"name": "python"}
    for number, cell in enumerate(notebook.cells):
        cell["id"] = f"c{number:03d}"
        cell.metadata = {k: v for k, v in cell.metadata.items() if k in ("tags", "jupyter")}
        for data in _bundles(cell):
            if len(data) > 1:
                data.pop(WIDGET_VIEW, None)  # it refers to a kernel that has ended
    return notebook


def _bundles(cell: Notebook) -> list[dict[str, Any]]:
    """The mime bundles of a cell's outputs."""
    return [output["data"] for output in cell.get("outputs", []) if "data" in output]


def _read(path: Path) -> Notebook:
    return nbformat.read(path, as_version=4)  # type: ignore[no-untyped-call]


def _text(notebook: Notebook) -> str:
    return str(nbformat.writes(notebook)) + "\n"  # type: ignore[no-untyped-call]


def _drawing(data: dict[str, Any]) -> str | None:
    """The source of a PNG: the text of an SVG, or of a plotly figure."""
    if SVG in data:
        return str(data[SVG])
    return json.dumps(data[PLOTLY], sort_keys=True) if PLOTLY in data else None


def _repeatable(notebook: Notebook) -> str:
    """The text of a notebook, without what can differ between two builds."""
    notebook = deepcopy(notebook)
    for cell in notebook.cells:
        if VARIES in cell.metadata.get("tags", ()):
            cell.outputs = []
        for data in _bundles(cell):
            if _drawing(data):
                data.pop(PNG, None)
    return _text(notebook)


def _add_png(notebook: Notebook, stored: Notebook | None) -> None:
    known = {
        _drawing(data): data[PNG]
        for cell in (stored.cells if stored is not None else [])
        for data in _bundles(cell)
        if PNG in data
    }
    bundles = [data for cell in notebook.cells for data in _bundles(cell) if _drawing(data)]
    missing = [data for data in bundles if _drawing(data) not in known]
    if missing and executable() is not None:
        with chromium() as browser:
            for data in missing:
                png = png_of_svg(browser, data[SVG]) if SVG in data else _plotted(browser, data)
                known[_drawing(data)] = base64.b64encode(png).decode() + "\n"
    elif missing:
        print("Chromium is not installed: some drawings are stored without a PNG")
    for data in bundles:
        if _drawing(data) in known:
            data[PNG] = known[_drawing(data)]


def _plotted(browser: Browser, data: dict[str, Any]) -> bytes:
    """A plotly figure as PNG."""
    from plotly.offline import get_plotlyjs

    figure = {**data[PLOTLY], "config": {"staticPlot": True}}
    figure["layout"] = {"width": 720, "height": 360, **figure["layout"]}
    page = browser.new_page(device_scale_factor=1.5)
    try:
        page.set_content("<body style='margin:0'><div></div>")
        page.add_script_tag(content=get_plotlyjs())
        page.evaluate("figure => Plotly.newPlot(document.querySelector('div'), figure)", figure)
        width, height = (figure["layout"][name] for name in ("width", "height"))
        page.set_viewport_size({"width": width, "height": height})
        return with_palette(page, page.screenshot())
    finally:
        page.close()


if __name__ == "__main__":
    sys.exit(main())
