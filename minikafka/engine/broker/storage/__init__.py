"""A node's data directory: its identity, how it is formatted, and how it joins a cluster."""
