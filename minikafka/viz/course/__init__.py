"""The cards of the course: widget.py has their classes, and course.js draws them."""
