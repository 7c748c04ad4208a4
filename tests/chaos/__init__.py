"""The search for the engine's own bugs: `make chaos` and `make fuzz`. Begin with README.md.

chaos.py       `Chaos` plays one schedule, and looks for harm
schedules.py   invents schedules, and writes them down
faults.py, operations.py, secured.py    what a schedule does to the cluster
workload.py, transactional_workload.py  its clients
history.py, promises.py, unclean.py     its judges, beside the invariants of `search`
fuzz.py, malformed_frames.py            malformed frames, in this process or over a socket
chaos_command.py, fuzz_command.py       the two commands
"""
