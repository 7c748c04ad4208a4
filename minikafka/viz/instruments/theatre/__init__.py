"""`Theatre`: widget.py has its class, and theatre.js draws it."""
