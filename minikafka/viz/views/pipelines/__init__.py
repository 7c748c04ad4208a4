"""`Pipelines`: widget.py has its class, and pipelines.js draws it."""
