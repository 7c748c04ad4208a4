"""`Groups`: widget.py has its class, and groups.js draws it."""
