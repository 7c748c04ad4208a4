"""The cards of the course: widget.py has their classes, and course.js draws them."""

import minikafka.viz.notebook  # noqa: F401  (it names the extra, if that is missing)
