"""`WireExplorer`: widget.py has its class, and wire_explorer.js draws it."""
