"""`Offsets`: widget.py has its class, and offsets.js draws it."""
