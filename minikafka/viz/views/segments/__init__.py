"""`Segments`: widget.py has its class, and segments.js draws it."""
