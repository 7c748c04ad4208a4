"""Starts brokers and controllers on real sockets and files."""
