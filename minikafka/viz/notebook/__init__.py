"""Connects a widget to a notebook, and saves its picture there. A view uses none of this itself.

Each widget has a class, an ES module and a style sheet, and no build step.
The browser gets a story once and plays it. The kernel only learns the playhead's position.

A widget is closed when its cell runs again or is deleted, which frees its memory. It stays open
while another cell shows it, or while it is in a box of ipywidgets or is the last result of
`interact`. A closed widget opens again when it is displayed. After a click, it waits for a busy
kernel for 8 s, and shows a later result when that arrives.
"""

from minikafka.support.extras import needs, require_versions

with needs("a widget", "lab"):
    import anywidget  # noqa: F401
    import ipywidgets
    import traitlets

# With older ones, our imports fail: cells.py needs `_instances`, and base.py a class keyword.
require_versions("a widget", {ipywidgets: "8.0.3", traitlets: "5.12"})
