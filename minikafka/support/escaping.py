"""Makes text from users safe to show in a terminal or a picture."""

import json
import re

CONTROL = re.compile(r"[\x00-\x1f\x7f-\x9f\u2028-\u202e\u2066-\u2069\ud800-\udfff\ufffe\uffff]")
"""Characters that control a terminal, break a line, reorder text, or are invalid in XML."""


def escaped(text: str, keep: str = "") -> str:
    """Write control characters as JSON does, except for those in `keep`."""
    return CONTROL.sub(lambda it: it[0] if it[0] in keep else json.dumps(it[0])[1:-1], text)
