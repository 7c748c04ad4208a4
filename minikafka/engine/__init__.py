"""The complete Kafka: brokers, controllers, clients, and the driver for real sockets and files.

ARCHITECTURE.md has its map. In this folder's docstrings, a path such as log/log.py starts here.
"""
