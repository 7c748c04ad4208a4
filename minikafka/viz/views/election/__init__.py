"""The view `Election`: a Raft election. widget.py has its class, and election.js draws it."""
