"""`GroupView`: widget.py has its class, and group_view.js draws it."""
