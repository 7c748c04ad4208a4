"""`Election`: widget.py has its class, and election.js draws it."""
