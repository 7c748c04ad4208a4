"""Kafka Streams in Python: programs that read topics, keep state, and write topics.

    builder = StreamsBuilder()
    words = builder.stream("lines", value_serde="string").flat_map_values(str.split)
    counts = words.group_by(lambda key, word: word).count()
    counts.to_stream().to("counts", key_serde="string", value_serde="json")
    sim.process(builder.program(application_id="words"))

      dsl.py ─► topology.py ─► task.py ─► instance.py     on a cluster, with restoring.py
                                  │    └► driver.py       in a test, without one
                 operators.py, windows.py, joins.py, processor.py ─► stores.py

Not done: sliding windows, global tables, foreign-key joins, versioned stores, standby replicas, and
queries of another instance's state.
"""

from minikafka.streams.driver import TopologyTestDriver
from minikafka.streams.dsl import KStream, KTable, StreamsBuilder
from minikafka.streams.instance import StreamsProgram
from minikafka.streams.processor import Processor, ProcessorContext
from minikafka.streams.serdes import Serde, Windowed
from minikafka.streams.topology import StreamsError, Topology
from minikafka.streams.windows import JoinWindows, SessionWindows, TimeWindows

__all__ = [
    "JoinWindows",
    "KStream",
    "KTable",
    "Processor",
    "ProcessorContext",
    "Serde",
    "SessionWindows",
    "StreamsBuilder",
    "StreamsError",
    "StreamsProgram",
    "TimeWindows",
    "Topology",
    "TopologyTestDriver",
    "Windowed",
]
