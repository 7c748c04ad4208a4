"""Lets real clients join a simulated cluster (docs/listening.md).

      a real client ── bytes ──► Connection ── requests ──► OutsideClient ──► the simulated network
                                 connections.py             client.py, a node
                                      │
                                 names.py decides to which node a connection belongs

      listener.py has the thread that reads the sockets, and runs each event when it is due
      lock.py keeps that thread and the user's code apart

Nothing is added to the brokers: they get the same messages as from a simulated client. So every
fault works as usual, and the trace has all that the wire shows.
"""
