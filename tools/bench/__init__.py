"""Benchmarks of the broker, clients, simulator and widgets, many compared with Apache Kafka.

`make bench ARGS=--help` lists them (commands.py). The tests also use the modules that start servers
and browsers: servers.py, cluster_servers.py, connect.py, chromium.py and lab.py.
"""
