"""`Microscope`: widget.py has its class, and microscope.js draws it."""
