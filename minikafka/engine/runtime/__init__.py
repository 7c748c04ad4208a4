"""Runs a node: the loop that both drivers share, and the driver for real sockets."""
