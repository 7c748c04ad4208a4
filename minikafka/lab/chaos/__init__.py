"""Our own search for the engine's bugs: `minikafka chaos` and `minikafka fuzz`.

chaos.py       `Chaos` plays one schedule, and looks for harm
schedules.py   invents schedules, writes them down and shrinks them
faults.py, operations.py, secured.py    what a schedule does to the cluster
workload.py, transactional_workload.py  its clients
invariants.py, history.py, unclean.py   its judges
fuzz.py        malformed frames
"""

from minikafka.lab.chaos.chaos import Chaos as Chaos
