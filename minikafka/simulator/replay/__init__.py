"""Plays a story with faults."""
