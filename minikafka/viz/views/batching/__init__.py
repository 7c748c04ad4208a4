"""`Batching`: widget.py has its class, and batching.js draws it."""
