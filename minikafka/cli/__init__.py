"""The command line. Related commands share a file:

main.py          finds the command, and prints errors
common.py        shared options and output
hints.py         suggestions for commands and options that do not exist
reach.py         checks that a broker is listening at an address
broker.py        run a broker
nodes.py         run a cluster on this machine
storage.py       prepare a node's data directory
cluster.py       show and change topics, configs and quotas
steer.py         show the quorum, elect leaders, move partitions
groups.py        show and reset consumer group offsets
transactions.py  show and abort transactions
position.py      where to start reading: the beginning, an offset, a time
produce.py       send the lines in a file as records
lines.py         reads lines in the encoding that a file declares
records.py       print the records in a topic or a file
chaos.py         test a simulated cluster with random faults
lab.py           open the course
sim.py           run a scenario in the simulator
fuzz.py          test a broker with malformed requests
bench.py         run the benchmarks
"""

import sys

try:
    from minikafka.cli.main import main as main
except KeyboardInterrupt:  # Ctrl-C during the import: there is nothing to stop yet
    sys.exit(130)
