"""The view `Offsets`: logs and their readers. widget.py has its class, and offsets.js draws it."""
