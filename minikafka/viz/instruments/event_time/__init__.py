"""`EventTime`: widget.py has its class, and event_time.js draws it."""
