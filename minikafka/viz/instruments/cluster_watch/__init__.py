"""`ClusterWatch`: widget.py has its class, and cluster_watch.js draws it."""
