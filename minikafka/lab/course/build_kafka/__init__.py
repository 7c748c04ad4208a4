"""*Build Kafka*: a learner writes functions of the tiny Kafka, and gets a Kafka of their own.

def append(self, batch): …  ─►  check("B1.1", append)  ─►  the progress file
                                       │ short stories              │
minikafka/tiny/ ───────────────────────┴──────────────► my_kafka() ◄┘ ─► a folder

storable.py     turns a function of a notebook into code that needs nothing from that notebook
kafka.py        puts a learner's functions into the source of `tiny/`, and loads it
judging.py      plays the stories
diagnosis.py    says what went wrong, and where
printed.py      shows what a function has printed, call by call
stories/        the stories, in a file for each notebook
lessons.py      checks a learner's functions, keeps them, and shows ours
record_path.py  draws a record's way, and says which of their functions have run
export.py       writes their Kafka to a folder, with its tests
migration.py    adapts the functions in a progress file of an earlier format
"""

LESSONS = {
    "segments": ("Log.append", "Segment.position_of", "Log.recover_segment"),
    "broker": ("Tasks.poll", "Partition.write", "Log.read"),
    "batching": ("Producer.send", "Producer.linger", "Producer.seal", "Partition.find_duplicate"),
    "fetcher": ("Broker.handle_fetch", "Consumer.talk_to", "Consumer.poll"),
    "coordinator": (
        "Group.begin_generation",
        "Group.sync",
        "Group.watch",
        "Coordinator.commit_offset",
    ),
    "partitions": (
        "Replica.copy",
        "Replica.follow",
        "Replica.on_fetch",
        "Replica.advance",
        "Replica.belongs_in_isr",
    ),
    "raft": (
        "Raft.enter",
        "Raft.handle_vote",
        "Raft.campaign",
        "Raft.ask_for_votes",
        "Raft.advance",
    ),
    "failover": (
        "Failover.decide",
        "Failover.watch",
        "Failover.send_heartbeats",
        "Failover.without_dead",
    ),
}
TASKS = {
    f"B{lesson}.{number}": name
    for lesson, names in enumerate(LESSONS.values(), 1)
    for number, name in enumerate(names, 1)
}
"""The function of each exercise. Progress files have these ids, so an id never changes."""
DECISIONS = ("B3.4", "B5.4", "B6.4", "B6.5", "B7.4", "B7.5", "B8.4")
"""In these, the learner writes what a rule of `minikafka/rules/` decides for our function."""
IDS = {name: exercise for exercise, name in TASKS.items()}
READING_ORDER = {
    "B1": ["B1.1", "B1.2", "B1.3"],
    "B2": ["B2.1", "B2.2", "B2.3"],
    "B3": ["B3.1", "B3.2", "B3.4", "B3.3"],
    "B4": ["B4.3", "B4.2", "B4.1"],
    "B5": ["B5.4", "B5.3", "B5.1", "B5.2"],
    "B6": ["B6.4", "B6.3", "B6.5", "B6.1", "B6.2"],
    "B7": ["B7.4", "B7.3", "B7.2", "B7.5", "B7.1"],
    "B8": ["B8.4", "B8.1", "B8.2", "B8.3"],
}
"""The tasks of each notebook. A reader knows a task by its place here, and by its function."""
OPTIONAL = ("B3.3", "B7.1", "B8.1", "B8.3")
REQUIRED = {exercise: name for exercise, name in TASKS.items() if exercise not in OPTIONAL}
