"""`Fetching`: widget.py has its class, and fetching.js draws it."""
