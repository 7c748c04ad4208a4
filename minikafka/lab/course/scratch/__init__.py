"""*Build Kafka*: a learner writes functions of the tiny Kafka, and gets a Kafka of their own.

def append(self, batch): …  ─►  check("B1.1", append)  ─►  the progress file
                                       │ short stories              │
minikafka/tiny/ ───────────────────────┴──────────────► my_kafka() ◄┘ ─► a folder

kafka.py      puts a learner's functions into the source of `tiny/`, and loads it
judging.py    plays a story, and says what went wrong
stories/      the stories, in a file for each notebook
lessons.py    checks a learner's functions, keeps them, and shows ours
folder.py     writes their Kafka to a folder, with its tests
"""

LESSONS = {
    "segments": ("Log.append", "Segment.position_of", "Log.recover_segment"),
    "broker": ("Tasks.poll", "Partition.write", "Log.read"),
    "batching": ("Producer.send", "Producer.linger", "Producer.seal"),
    "fetcher": ("Broker.handle_fetch", "Consumer.talk_to", "Consumer.poll"),
    "coordinator": ("Group.begin_generation", "Group.sync", "Group.watch"),
    "partitions": ("Replica.copy", "Replica.follow", "Replica.on_fetch"),
    "raft": ("Raft.enter", "Raft.handle_vote", "Raft.campaign"),
    "failover": ("Failover.decide", "Failover.watch", "Failover.send_heartbeats"),
}
FUNCTIONS = {
    f"B{lesson}.{number}": name
    for lesson, names in enumerate(LESSONS.values(), 1)
    for number, name in enumerate(names, 1)
}
"""The function of each exercise."""
