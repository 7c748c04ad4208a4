"""The cards of the course: widget.py has their classes, and course.js draws them."""

import minikafka.viz.widgets  # noqa: F401  (it names the extra, if that is missing)
