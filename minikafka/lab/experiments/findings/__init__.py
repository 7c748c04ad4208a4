"""Decides what has gone wrong in one run of a search or a sweep, and puts it into words."""
