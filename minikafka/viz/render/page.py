"""A widget as one HTML file: no kernel, no network, the same module and style sheet.

notebook/mount.js replaces the kernel. Browser tests open such pages, which load much faster than
JupyterLab. `make site` does the same with whole chapters (tools/pages/).
"""

from __future__ import annotations

import json
from html import escape
from pathlib import Path
from typing import TYPE_CHECKING, Any
from zlib import crc32

if TYPE_CHECKING:
    from anywidget import AnyWidget

    from minikafka.viz.notebook.base import Widget

MOUNT = (Path(__file__).parents[1] / "notebook" / "mount.js").read_text(encoding="utf-8")

_PAGE = """<!doctype html>
<html lang="en"{attributes}>
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<link rel="icon" href="data:,">
<title>{title}</title>
<style>
{css}

body {{ margin: 0; padding: 24px 20px; background: var(--mk-page); }}
#widget {{ margin: 0 auto; max-width: 1160px; }}
</style>
</head>
<body class="mk">
<main id="widget"></main>
<script type="application/json" id="state">{state}</script>
<script type="module">
{mount}
const state = JSON.parse(document.getElementById("state").textContent);
window.minikafka = await mount({module}, state, document.getElementById("widget"));
</script>
</body>
</html>
"""

# JupyterLab runs the script before or after it attaches the output. A custom element starts in both
# cases, and stops when the output is removed.
_RECORDING = """<{tag} style="display:block"><p>{invitation}</p></{tag}>
<script type="module">
{mount}
if (!customElements.get("{tag}")) customElements.define("{tag}", class extends HTMLElement {{
  connectedCallback() {{
    this.parentNode.classList.remove("jp-RenderedHTMLCommon"); // JupyterLab's styles for prose
    this.replaceChildren(Object.assign(document.createElement("style"), {{ textContent: {css} }}));
    this.view = mount({module}, {state}, this.appendChild(document.createElement("div")));
    this.view.then(() => autoplay(this));
  }}
  disconnectedCallback() {{ this.view.then(view => view.remove()); }}
}});
</script>
"""


def page(
    widget: AnyWidget, *, title: str = "minikafka", scheme: str | None = None, size: str = ""
) -> str:
    """The page's HTML. `scheme` "light" or "dark" fixes the theme; otherwise it follows the system.

    `size` "projector" makes everything larger.
    """
    attributes = f' data-theme="{scheme}"' if scheme else ""
    attributes += f' data-size="{size}"' if size else ""
    state = own_state(widget.get_state())
    return page_of(str(widget._esm), str(widget._css), state, title, attributes)


def page_of(module: str, css: str, state: dict[str, Any], title: str, attributes: str = "") -> str:
    """The HTML of a page with a widget's module. This needs no package of the `lab` extra."""
    return _PAGE.format(
        attributes=attributes,
        title=escape(title),
        css=css,
        state=in_script(state),
        module=in_script(module),
        mount=MOUNT,
    )


def recording(widget: Widget) -> str:
    """The widget as an HTML output that plays without a kernel, in a trusted notebook."""
    parts = {
        "css": in_script(str(widget._css)),
        "module": in_script(str(widget._esm)),
        "state": in_script(own_state(widget.get_state())),
    }
    tag = f"mk-recording-{crc32(''.join(parts.values()).encode()):08x}"
    return _RECORDING.format(tag=tag, invitation=escape(widget.invitation), mount=MOUNT, **parts)


def own_state(state: dict[str, Any]) -> dict[str, Any]:
    """The traits that a widget adds to those of AnyWidget."""
    from anywidget import AnyWidget

    machinery = set(AnyWidget.class_traits(sync=True))
    own = sorted(name for name in state if name not in machinery and not name.startswith("_"))
    return {name: state[name] for name in own}


def in_script(value: Any) -> str:
    """JSON that is safe inside a script element."""
    text = json.dumps(value, ensure_ascii=False, separators=(",", ":"))
    return text.replace("</", "<\\/").replace("<!--", "\\u003c!--")
