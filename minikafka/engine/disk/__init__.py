"""The interface to a disk (files.py), and what differs between operating systems (system.py)."""
