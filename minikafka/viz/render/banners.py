"""A verdict as HTML, with a colour and a sign.

The styles are inline and the background is translucent, so that a banner also works in an untrusted
notebook, and in both themes.
"""

from __future__ import annotations

import re
from html import escape

PASSED = "✓", "22, 150, 110"
FAILED = "✗", "225, 55, 45"
OPEN = "○", "74, 132, 251"
PROGRESS = "◐", OPEN[1]


def banner(kind: tuple[str, str], heading: str, text: str) -> str:
    """`kind` is one of the four above. Indented lines and words in backticks are shown as code."""
    sign, colour = kind
    style = (
        f"border-left: 4px solid rgb({colour}); background-color: rgba({colour}, 0.12); "
        "padding: 8px 12px; line-height: 1.5; white-space: pre-wrap"
    )
    html = re.sub(r"`([^`\n]+)`", r"<code>\1</code>", escape(text, quote=False))
    lines = "\n".join(
        f'<span style="font-family: monospace">{line}</span>' if line.startswith(" ") else line
        for line in html.split("\n")
    )
    return f'<div class="mk-verdict" style="{style}"><b>{sign} {heading}</b> {lines}</div>'


def fold(summary: str, text: str) -> str:
    """A long text that a click opens."""
    code = f'<pre style="max-height: 24em; overflow: auto; margin: 4px 0">{escape(text)}</pre>'
    return f"<details><summary>{escape(summary)}</summary>{code}</details>"
