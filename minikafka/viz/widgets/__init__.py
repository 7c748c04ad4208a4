"""What the widgets share. Each has a class, an ES module and a style sheet, and no build step.

The browser gets a story once and plays it. The kernel only learns the playhead's position.
"""

from minikafka.extras import needs

with needs("a widget", "lab"):
    import anywidget  # noqa: F401
