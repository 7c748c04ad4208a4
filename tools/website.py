"""The course and the manual as a website that loads nothing from other servers: `make site`.

    python tools/website.py                  into build/site
    python tools/website.py --folder DIR     into another folder
    python tools/website.py --no-kernel      without "Run this chapter here"

Serve it with any file server: python -m http.server -b 127.0.0.1 -d build/site. The notebooks are
executed again, one per processor, because the stored ones lack the state of their widgets.
"""

from __future__ import annotations

import argparse
import os
import sys
from collections.abc import Container
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import IPython  # noqa: F401  (the import can fail if two threads start it at the same time)
from editions import Edition, TranslationError, editions
from kernel.build import DownloadError, add_kernel
from kernel.markup import markdown
from pages import reference
from pages.manual import Manual
from pages.page import Place, start

from minikafka.lab.course.chapters import IN_READING_ORDER
from minikafka.lab.course.copies import CONTENTS
from notebooks import NOTEBOOKS, ROOT, run


def main(arguments: list[str] | None = None, only: Container[str] | None = None) -> int:
    """With `only`, write just the notebooks' pages that have these file names."""
    parser = argparse.ArgumentParser(description="Write the course as web pages.")
    parser.add_argument("--folder", type=Path, default=ROOT / "build" / "site")
    parser.add_argument("--no-kernel", action="store_true", help="leave out the browser kernel")
    options = parser.parse_args(arguments)
    folder = options.folder
    try:
        pages = {page: at for page, at in places().items() if only is None or at.file in only}
        site = start(folder, NOTEBOOKS)
        Manual(site, ROOT).write()
    except (OSError, TranslationError) as error:
        sys.exit(str(error))
    if not options.no_kernel:
        try:
            site.worker = add_kernel(folder)
        except (DownloadError, OSError) as error:
            print(f'Building the pages without "Run this chapter here": {error}', file=sys.stderr)
    with ThreadPoolExecutor(os.cpu_count()) as pool:
        for place, notebook in zip(pages.values(), pool.map(run, pages), strict=True):
            site.add(place, notebook)
    for file, title, write in reference.PAGES:
        html = markdown(f"# {title}\n\n{write()}", link=lambda target: target)
        site.add_prose(Place(file, title), html)
    size = sum(path.stat().st_size for path in folder.rglob("*") if path.is_file())
    print(f"{folder / 'index.html'}  {len(pages)} notebooks, {size / 1e6:.1f} MB")
    print(f"To serve it: python3 -m http.server -b 127.0.0.1 -d {folder}")
    return 0


def places() -> dict[Edition, Place]:
    """Every notebook in all its languages. The contents page and the chapters have neighbours."""
    files = [CONTENTS, *(chapter.file for chapter in IN_READING_ORDER)]
    order = [Path(file).stem for file in files]
    pages = editions(NOTEBOOKS / "src")
    links = {page: (f"{page.name}.html", _title(page)) for page in pages}
    found = {}
    for page in pages:
        around = [None, *(links[page.sibling(file)] for file in files), None]
        i = order.index(page.script.stem) if page.script.stem in order else None
        others = [each for each in pages if each.script == page.script and each != page]
        found[page] = Place(
            *links[page],
            before=None if i is None else around[i],
            after=None if i is None else around[i + 2],
            language=page.language,
            home=links[page.sibling(CONTENTS)][0],
            editions=tuple((each.language, links[each][0]) for each in others),
        )
    return found


def _title(page: Edition) -> str:
    return str(page.read().cells[0].source.splitlines()[0].removeprefix("# "))


if __name__ == "__main__":
    sys.exit(main())
