"""A user's own story under faults. Import the public names from `minikafka.lab`.

search/        `search`, `verify` and `feed`: which faults harm a story?
sweep/         `sweep`: every combination of some settings
findings/      what has gone wrong in one run, for both of them; `count_work`
parallel.py    spreads the runs over processes, if worker_check.py finds the same code there
rehearsal.py   `rehearse`: failures in a copy of a real cluster
scenarios.py   the runs of `minikafka sim`
"""
