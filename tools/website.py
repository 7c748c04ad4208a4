"""The course and the manual as a website that loads nothing from other servers: `make site`.

    python tools/website.py                  into build/site
    python tools/website.py --folder DIR     into another folder
    python tools/website.py --no-kernel      without "Run this chapter here"
    python tools/website.py --address URL --repository URL
                                             for a site that will be published

Serve it with any file server: python -m http.server -b 127.0.0.1 -d build/site. The notebooks are
executed again, one per processor, because the stored ones lack the state of their widgets.
"""

from __future__ import annotations

import argparse
import os
import re
import sys
from collections.abc import Container
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from itertools import chain, islice
from pathlib import Path
from urllib.parse import urlsplit

import IPython  # noqa: F401  (the import can fail if two threads start it at the same time)
from editions import Edition, TranslationError, editions
from kernel.build import DownloadError, add_kernel
from kernel.markup import markdown
from pages import reference, search
from pages.frame import WORDS, Link, Place
from pages.front import FrontPage
from pages.manual import Manual
from pages.page import Site, start
from pages.sources import add_sources, sources_of

from minikafka.lab.course.chapters import IN_READING_ORDER
from minikafka.lab.course.notebook_copies import CONTENTS
from notebooks import NOTEBOOKS, ROOT, run


def main(arguments: list[str] | None = None, only: Container[str] | None = None) -> int:
    """With `only`, write just the notebooks' pages that have these file names."""
    options = _parser().parse_args(arguments)
    folder = options.folder
    try:
        pages = {page: at for page, at in places().items() if only is None or at.file in only}
        site = start(folder, NOTEBOOKS)
        front = FrontPage(site, ROOT)
        site.frame.preview = front.preview()
        site.frame.address = options.address and f"{options.address.rstrip('/')}/"
        site.frame.repository = options.repository
        site.frame.chapters = {language: _chapters(language) for language in WORDS}
        _download(site, has_kernel=not options.no_kernel)
        Manual(site, ROOT).write()
    except (OSError, TranslationError) as error:
        sys.exit(str(error))
    add_sources(site)
    # The first kernel starts alone, because traitlets fails if two threads prepare its classes.
    first = [run(source) for source in islice(pages, 1)]
    with ThreadPoolExecutor(os.cpu_count()) as pool:
        notebooks = chain(first, pool.map(run, islice(pages, 1, None)))
        for place, notebook in zip(pages.values(), notebooks, strict=True):
            add = front.add if place.file == place.home else site.add
            add(place, notebook)
    for file, title, write in reference.PAGES:
        text = re.sub(r"(?<=\s)docs/([\w-]+)\.md(#[\w-]+)?", r"[\g<0>](manual-\1.html\2)", write())
        site.add_prose(Place(file, title), markdown(f"# {title}\n\n{text}", link=str))
    if site.frame.search:
        script = search.library() + search.documents(site.outlines)
        (folder / site.frame.search).write_text(script, encoding="utf-8")
    size = sum(path.stat().st_size for path in folder.rglob("*") if path.is_file())
    print(f"{folder / 'index.html'}  {len(pages)} notebooks, {size / 1e6:.1f} MB")
    print(f"To serve it: python3 -m http.server -b 127.0.0.1 -d {folder}")
    return 0


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(description="Write the course as web pages.")
    parser.add_argument("--folder", type=Path, default=ROOT / "build" / "site")
    parser.add_argument("--no-kernel", action="store_true", help="leave out the browser kernel")
    parser.add_argument("--address", type=_url, default="", help="where the site will be published")
    parser.add_argument("--repository", type=_url, default="", help="where its source is published")
    return parser


def _url(text: str) -> str:
    if text and urlsplit(text).scheme not in ("http", "https"):
        raise argparse.ArgumentTypeError(f"{text!r} does not begin with https:// or http://")
    return text


def _download(site: Site, *, has_kernel: bool) -> None:
    """Get the parts that need npm. The site is still useful without them."""
    try:
        search.library()
        site.frame.search = search.FILE
    except (DownloadError, OSError) as error:
        print(f"Building the pages without the search: {error}", file=sys.stderr)
    try:
        site.frame.worker = add_kernel(site.folder) if has_kernel else ""
    except (DownloadError, OSError) as error:
        print(f'Building the pages without "Run this chapter here": {error}', file=sys.stderr)


def _contents(language: str) -> Edition:
    return Edition((NOTEBOOKS / "src" / CONTENTS).with_suffix(".py"), language)


def _chapters(language: str) -> dict[str, list[Link]]:
    """The chapters of each path through the course, with their short titles."""
    chapters, headings = _contents(language).contents()
    paths: dict[str, list[Link]] = {}
    for chapter in chapters:
        if chapter.number in headings:
            path = paths[headings[chapter.number]] = []
        title = f"{chapter.number} · {chapter.title.partition(':')[0]}"
        path.append(Link(f"{Path(chapter.file).stem}.html", title))
    return paths


def places() -> dict[Edition, Place]:
    """Every notebook in all its languages. The contents page and the chapters have neighbours."""
    files = [CONTENTS, *(chapter.file for chapter in IN_READING_ORDER)]
    order = [Path(file).stem for file in files]
    pages = editions(NOTEBOOKS / "src")
    links = {page: Link(f"{page.name}.html", _title(page)) for page in pages}
    found = {}
    for page in pages:
        around = [None, *(links[page.sibling(file)] for file in files), None]
        i = order.index(page.script.stem) if page.script.stem in order else None
        others = [each for each in pages if each.script == page.script and each != page]
        place = Place(
            *links[page],
            before=None if i is None else around[i],
            after=None if i is None else around[i + 2],
            language=page.language,
            home=links[page.sibling(CONTENTS)].file,
            editions=tuple((each.language, links[each].file) for each in others),
        )
        found[page] = _described(place, page)
    return found


def _described(place: Place, page: Edition) -> Place:
    """Add what a shared link says about the front page or a chapter, and a chapter's files."""
    words = WORDS[page.language]
    if place.file == place.home:
        return replace(place, description=words["about"])
    chapters, _ = _contents(page.language).contents()
    for chapter in chapters:
        if chapter.file == page.file:
            description = f"{chapter.question} {words['about_a_chapter']}"
            return replace(place, description=description, sources=sources_of(chapter.number))
    return place


def _title(page: Edition) -> str:
    return str(page.read().cells[0].source.splitlines()[0].removeprefix("# "))


if __name__ == "__main__":
    sys.exit(main())
