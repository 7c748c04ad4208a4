"""`Compaction`: widget.py has its class, and compaction.js draws it."""
