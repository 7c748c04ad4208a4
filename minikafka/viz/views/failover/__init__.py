"""`Failover`: widget.py has its class, and failover.js draws it."""
