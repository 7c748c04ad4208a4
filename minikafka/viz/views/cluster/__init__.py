"""`Cluster`: widget.py has its class, and cluster.js draws it."""
