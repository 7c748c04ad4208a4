"""Kafka's decisions, as short pure functions. Start reading here.

      batching.py     which partition a record goes to, and when its batch is sent
      broker.py       whether a batch is written, and when it is acknowledged
      segments.py     when a log begins a new file, and what it forgets
      partitions.py   which records are committed, who is in sync, where a follower truncates
      fetcher.py      how far a reader may read, and when it gets an answer
      coordinator.py  who is in a group, and who reads which partition
      raft.py         who leads the controllers, and which of their decisions are final
      failover.py     when a node counts as dead, and who takes over
      transactions.py which writes count together, and which producer may make them
      access.py       who may do what with a topic, a group or the cluster

These functions are not a model of the broker and the clients. They are the code that these execute,
in the simulator and on sockets. The rest of the package collects their arguments and carries out
their answers. So you can replace one, and watch what happens:

      def hasty(high_watermark, log_end_offset, follower_end_offsets, isr, joining, min_isr):
          return log_end_offset

      sim = mk.Simulator(seed=7, rules={"high_watermark": hasty})

A rule takes plain values, changes nothing, and imports nothing from the rest of the package.
Offsets named `end` are exclusive. `minikafka/ruleset.py` says which answers are possible at all.
"""
