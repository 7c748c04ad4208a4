"""Watches a real cluster through Kafka's protocol, with requests that only read.

    observer.py   the state machine that asks the brokers twice a second
    moments.py    the state at one moment, the history, and the part of it that a page shows
    watcher.py    the client that runs the observer

cli/web/watch.py serves the page, and viz/instruments/cluster_watch/widget.py is the widget.
"""
