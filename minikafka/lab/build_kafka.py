"""What the notebooks of *Build Kafka* use to try out a learner's Kafka.

    run = Run(my_kafka())               a simulator in which a message takes a millisecond
    run.start()                         starts one broker
    run.create()                        creates the topic `orders`
    run.produce(batch(3)).outcome       "success"
    whose_functions(run.kafka, "B1")    prints which of B1's functions have run

The checks prepare their runs with the same helpers, so a learner can repeat what a check has done.

B5  start_pair      a group of two members, before their SyncGroup
B6  lone_replica    a replica that only its caller changes
B7  start, elect    start the voters, and wait until one of them leads
    stand, Voter    let broker 1 be a candidate among voters whose answers you choose
    vote, lead      ask a voter for its vote; make broker 1 a leader with some records
B8  follow_record   print the calls on one record's way
    shop            a story for `search`

The tests of an exported Kafka use these:

TASKS, REQUIRED     the function of each exercise, and of each required one
read_export         loads the Kafka in a folder
is_written          whether the learner has written one of its functions
judge               runs the stories for one of its functions
search_faults       runs the whole Kafka with injected faults
"""

from minikafka.lab.course.build_kafka import REQUIRED, TASKS
from minikafka.lab.course.build_kafka.export import is_written, search_faults
from minikafka.lab.course.build_kafka.export import read as read_export
from minikafka.lab.course.build_kafka.judging import Run, batch, judge
from minikafka.lab.course.build_kafka.record_path import follow_record, whose_functions
from minikafka.lab.course.build_kafka.stories.coordinator import start_pair
from minikafka.lab.course.build_kafka.stories.failover import shop
from minikafka.lab.course.build_kafka.stories.partitions import lone_replica
from minikafka.lab.course.build_kafka.stories.raft import Voter, elect, lead, stand, start, vote

__all__ = [
    "REQUIRED",
    "TASKS",
    "Run",
    "Voter",
    "batch",
    "elect",
    "follow_record",
    "is_written",
    "judge",
    "lead",
    "lone_replica",
    "read_export",
    "search_faults",
    "shop",
    "stand",
    "start",
    "start_pair",
    "vote",
    "whose_functions",
]
