"""`TwoTheatres`: widget.py has its class, and two_theatres.js draws it."""
