"""Our own search for the engine's bugs: `minikafka chaos` and `minikafka fuzz`.

chaos.py       `Chaos` plays one schedule, and looks for harm
schedules.py   invents schedules, writes them down and shrinks them
faults.py, operations.py, secured.py    what a schedule does to the cluster
workload.py, transactional_workload.py  its clients
invariants.py, history.py, unclean.py   its judges
fuzz.py        malformed frames
"""

import lazy_loader

# A user's search needs only the judges.
__getattr__, __dir__, __all__ = lazy_loader.attach_stub(__name__, __file__)
