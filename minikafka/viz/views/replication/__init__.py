"""`Replication`: widget.py has its class, and replication.js draws it."""
