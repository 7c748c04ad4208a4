"""Plays a run again with faults: either a story, or a program's recorded calls."""
