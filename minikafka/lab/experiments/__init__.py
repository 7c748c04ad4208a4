"""A user's own story under faults. Import the public names from `minikafka.lab`.

searching.py   `search` and `verify`; strikes.py, repeating.py and pasting.py help them
sweeping.py    `sweep`: every combination of some settings, measured
work.py        `count_work`: what a story's programs have lost or repeated
parallel.py    spreads the runs over processes
rehearsal.py   `rehearse`: failures in a copy of a real cluster
museum.py      bugs from the history of Kafka and Raft
scenarios.py   the runs of `minikafka sim`
"""
