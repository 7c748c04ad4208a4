"""The search of the site. MiniSearch runs it in the reader's browser (search.js).

    assets/search.js     the library and the text of every section, loaded when the search opens

It is an ordinary script, so it also works in a page that was opened from a folder.
"""

from __future__ import annotations

import json
from collections.abc import Iterable

from kernel.build import npm_files

from pages.frame import Place
from pages.outline import Section

FILE = "assets/search.js"
MINISEARCH = "minisearch@7.2.0"
MINISEARCH_SHA512 = (
    "dqT2XBYUOZOiC5t2HRnwADjhNS2cecp9u+TJRiJ1Qp/f5qjkeT5APcGPjHw+bz89Ms8Jp+cG4AlE+QZ/QnDglg=="
)
WEIGHTS = {"index": 0, "workshop": 0, "handout": 0, "api": 0.3, "events": 0.3}
"""Pages that repeat the chapters are left out, and the reference comes after the explanations."""


def library() -> str:
    """MiniSearch, with its licence. Raises DownloadError."""
    folder = npm_files(MINISEARCH, MINISEARCH_SHA512, ["LICENSE.txt", "dist/umd/index.js"])
    licence = (folder / "LICENSE.txt").read_text(encoding="utf-8")
    code = (folder / "index.js").read_text(encoding="utf-8")
    return f"/* {MINISEARCH}\n{licence}*/\n{code.partition('//# sourceMappingURL')[0]}"


def documents(pages: Iterable[tuple[Place, list[Section]]]) -> str:
    """A script that defines one document for each section."""
    found = [
        {
            "address": f"{place.file}#{section.anchor}",
            "page": place.title,
            "language": place.language,
            "weight": weight,
            "title": section.title,
            "blocks": section.blocks,
        }
        for place, sections in pages
        if (weight := WEIGHTS.get(place.file.partition(".")[0], 1))
        for section in sections
        if section.blocks
    ]
    return f"globalThis.sections = {json.dumps(found, ensure_ascii=False)};\n"
