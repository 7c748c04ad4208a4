"""`LogStrip`: widget.py has its class, and log_strip.js draws it."""
