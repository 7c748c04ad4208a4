"""Plays a run again with faults (acts.py): either a story, or a program's recorded calls."""
