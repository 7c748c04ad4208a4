"""The search of the site. MiniSearch runs it in the reader's browser (search.js).

    assets/search.js     the library and the text of every section, loaded when the search opens

It is an ordinary script, so it also works in a page that was opened from a folder.
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterable

from kernel.build import npm_files

from pages.frame import Place
from pages.outline import Section

FILE = "assets/search.js"
MINISEARCH = "minisearch@7.2.0"
MINISEARCH_SHA512 = (
    "dqT2XBYUOZOiC5t2HRnwADjhNS2cecp9u+TJRiJ1Qp/f5qjkeT5APcGPjHw+bz89Ms8Jp+cG4AlE+QZ/QnDglg=="
)
WEIGHTS = {
    r"workshop|handout": 0,  # they repeat the chapters
    r"api|events|manual-(changelog|fidelity|contributing)": 0.3,
    r"manual|\d_": 1,  # and Build Kafka
    r"": 3,
}
"""The first pattern that matches the start of a page's file gives its weight in the results."""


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
            "members": section.members,
        }
        for place, sections in pages
        if (weight := next(WEIGHTS[start] for start in WEIGHTS if re.match(start, place.file)))
        for section in sections
        if section.blocks
    ]
    return f"globalThis.sections = {json.dumps(found, ensure_ascii=False)};\n"
