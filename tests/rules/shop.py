"""A simulated cluster for the stories that show what a wrong rule does."""

import minikafka as mk
from minikafka.lab.museum import EXHIBITS

T0 = ("t", 0)


class Shop:
    """Brokers 1 to 3, and the topic t, which they follow in that order of preference."""

    def __init__(self, rules, controllers=1, topic=(), seed=3, **configs):
        self.sim = mk.Simulator(seed, rules=rules)
        configs = {"min_insync_replicas": 2, "replica_lag_time_max_ms": 2_000, **configs}
        self.hosts = {host.name: host for host in self.sim.cluster(3, controllers, **configs)}
        self.admin = self.sim.admin()
        self.admin.create_topics([mk.NewTopic("t", 1, 3, configs=dict(topic))])
        self.elect(1, 2, 3)
        self._sent = []

    @property
    def acknowledged(self):
        return [value for value, future in self._sent if future.done() and not future.error()]

    def broker(self, node_id):
        return self.hosts[f"broker-{node_id}"]

    def elect(self, *replicas):
        self.admin.reassign_partitions({T0: replicas})
        self.admin.elect_leaders()
        self.sim.run(1_000)

    def cut(self, name, *others):
        """Cut a node off from these nodes, or else from all other brokers and controllers."""
        for other in others or sorted(self.hosts.keys() - {name}):
            self.sim.cut(name, other)

    def write(self, *values, wait_ms=200, **configs):
        """Send each value, and wait a little for its acknowledgement."""
        producer = self.sim.producer(linger_ms=0, **configs)
        for value in values:
            future = producer.send("t", value)
            self._sent.append((value, future))
            self.sim.run_until(future.done, wait_ms)

    def read(self):
        return [record.value for record in read(self.sim)]

    def lost(self):
        """The acknowledged values that a new consumer does not get."""
        found = self.read()
        return [value for value in self.acknowledged if value not in found]


def harm_of(name):
    """The kind of harm that an exhibit of the museum does. With our rules, it must do none."""
    assert not EXHIBITS[name].play(rules={})
    return EXHIBITS[name].play().harm.kind


def read(sim):
    consumer = sim.consumer(auto_offset_reset="earliest")
    consumer.assign([T0])
    return [record for _ in range(10) for record in consumer.poll(500)]


def alone(rules, **topic):
    """A simulator with one broker, and the topic t with these configs."""
    sim = mk.Simulator(3, rules=rules)
    sim.broker(log_retention_check_interval_ms=1_000, log_cleaner_backoff_ms=1_000)
    configs = {name.replace("_", "."): value for name, value in topic.items()}
    sim.admin().create_topics([mk.NewTopic("t", configs=configs)])
    return sim
