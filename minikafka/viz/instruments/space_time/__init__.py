"""`SpaceTime`: widget.py has its class, and space_time.js draws it."""
