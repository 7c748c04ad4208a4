"""Widgets that are made of views, such as two settings on one time axis. See comparison.py."""
