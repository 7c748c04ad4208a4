"""A user's own story under faults. Import the public names from `minikafka.lab`.

searching.py   `search` and `verify`; repeating.py and pasting.py help them
strikes.py     what each seed tries; plans.py plays it, and traffic.py finds the commits
feeding.py     `feed`: the usual story of a consumer; widening.py gives it three partitions
failures.py    which exceptions of a program are findings
sweeping.py    `sweep`: every combination of some settings; measuring.py and rows.py help it
work.py        `count_work`: what a story's programs have lost or repeated
catching_up.py whether missing work is lost, or only late; commits.py decides it item by item
verdicts.py    the harm of a run, in words; coverage.py describes a search without harm
parallel.py    spreads the runs over processes
rehearsal.py   `rehearse`: failures in a copy of a real cluster
museum.py      bugs from the history of Kafka and Raft
scenarios.py   the runs of `minikafka sim`
"""
