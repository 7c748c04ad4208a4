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
"""

from minikafka.lab.course.build_kafka.judging import Run, batch
from minikafka.lab.course.build_kafka.record_path import follow_record, whose_functions
from minikafka.lab.course.build_kafka.stories.coordinator import start_pair
from minikafka.lab.course.build_kafka.stories.failover import shop
from minikafka.lab.course.build_kafka.stories.partitions import lone_replica
from minikafka.lab.course.build_kafka.stories.raft import Voter, elect, lead, stand, start, vote

__all__ = [
    "Run",
    "Voter",
    "batch",
    "elect",
    "follow_record",
    "lead",
    "lone_replica",
    "shop",
    "stand",
    "start",
    "start_pair",
    "vote",
    "whose_functions",
]
