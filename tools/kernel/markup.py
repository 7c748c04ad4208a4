"""Markdown and code as HTML: tables, folded answers, links from chapter to chapter.

    markdown("See [chapter 02](02_segments.ipynb).", link)     link(target) returns the new target
    code("x = 1")                                              with a class for each token

Markdown-it and Pygments are already installed, because `rich` depends on them.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Callable
from html import escape

from markdown_it import MarkdownIt
from markdown_it.token import Token
from pygments import highlight
from pygments.formatters import HtmlFormatter
from pygments.lexers import get_lexer_by_name
from pygments.util import ClassNotFound


def jupyter_anchor(heading: str) -> str:
    return heading.replace(" ", "-")


def numbered(anchor: str, seen: Counter[str]) -> str:
    """An anchor that is unique on its page, because one that repeats gets a number."""
    earlier = seen[anchor]
    seen[anchor] += 1
    return f"{anchor}-{earlier}" if earlier else anchor


def markdown(
    text: str, link: Callable[[str], str], anchor: Callable[[str], str] = jupyter_anchor
) -> str:
    """A text as HTML. `link` rewrites each target, and `anchor` gives each heading its id."""
    tokens = _MARKDOWN.parse(text)
    _change(tokens, link, anchor)
    html = str(_MARKDOWN.renderer.render(tokens, _MARKDOWN.options, {}))
    return html.replace("<pre>", '<pre tabindex="0">')  # the keyboard can then scroll wide code


def code(text: str, language: str = "python") -> str:
    """Highlighted code, as the content of a `pre` element."""
    try:
        lexer = get_lexer_by_name(language, stripnl=False)
    except ClassNotFound:
        return escape(text, quote=False)
    return str(highlight(text, lexer, _FORMATTER)).rstrip("\n")


def plain(text: str) -> str:
    """A program's output, without terminal colours."""
    return escape(re.sub(r"\x1b\[[0-9;]*m", "", text), quote=False)


_FORMATTER = HtmlFormatter(nowrap=True, classprefix="c-")
_MARKDOWN = MarkdownIt("commonmark", {"html": True}).enable(["table", "strikethrough"])
_MARKDOWN.options["highlight"] = lambda text, language, _: code(text, language) if language else ""


def _change(tokens: list[Token], link: Callable[[str], str], anchor: Callable[[str], str]) -> None:
    """Rewrite links, give headings their ids, and let the keyboard scroll tables."""
    for i, token in enumerate(tokens):
        _change(token.children or [], link, anchor)
        for name in ("href", "src"):
            if isinstance(target := token.attrGet(name), str):
                token.attrSet(name, link(target))
        if token.type == "table_open":
            token.attrSet("tabindex", "0")
        if token.type == "heading_open":
            token.attrSet("id", anchor(tokens[i + 1].content))
