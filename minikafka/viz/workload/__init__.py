"""A workload: one producer, one broker, one partition and one consumer, under given settings.

`Batching()`, `Fetching()` and `Microscope` draw it, and two exercises set goals for it.

    arrivals.py      when the records arrive, and their values
    trial.py         the settings, and the story that runs them
    measurements.py  the latencies and counts of a run
"""
