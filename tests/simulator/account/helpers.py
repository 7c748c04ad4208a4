"""Small clusters, and a client that stands for another library."""

import minikafka as mk
from minikafka.node import NEVER, Channel, Closed, Request, Response
from minikafka.simulator.account import account_of
from minikafka.simulator.account.fates import fate_of


def one_broker(**configs):
    """The topic t has two partitions."""
    sim = mk.Simulator(seed=7)
    broker = sim.broker(
        group_initial_rebalance_delay_ms=0,
        group_min_session_timeout_ms=100,
        offsets_topic_num_partitions=1,
        transaction_state_log_num_partitions=1,
        **configs,
    )
    sim.admin().create_topics([mk.NewTopic("t", 2)])
    return sim, broker


def two_brokers():
    """Broker 1 leads t-0, and a silent broker is replaced after about a second."""
    sim = mk.Simulator(seed=7)
    first, second, _ = sim.cluster(
        brokers=2,
        controllers=1,
        unclean_leader_election_enable=True,
        broker_heartbeat_interval_ms=300,
        broker_session_timeout_ms=1_000,
        group_initial_rebalance_delay_ms=0,
        group_min_session_timeout_ms=100,
    )
    sim.admin().create_topics([mk.NewTopic("t", replicas=[[1, 2]])])
    sim.run(100)
    return sim, first, second


def fates(sim, until=None):
    account = account_of(sim.trace, until)
    return [fate_of(send, account.last) for send in account.writes.sends]


class Library(mk.Node):
    """Sends the test's requests to one broker. The account knows only its messages."""

    def __init__(self, sim, name="library", broker=1):
        super().__init__(name)
        self.sim = sim
        self.channel = Channel(name, f"broker-{broker}:9092")
        self.request_count = 0
        self.response = None
        self.host = sim.host(self)

    def ask(self, body, version):
        """Returns the response, or None if it takes more than 20 ms."""
        self.request_count += 1
        self.response = None
        with self.host.entered():
            self.outbox.append(Request(self.channel, body, version, self.request_count, self.name))
        self.sim.run(20)
        return self.response

    def reconnect(self, reason="no response"):
        with self.host.entered():
            self.outbox.append(Closed(self.channel, reason))
        self.channel = Channel(self.name, self.channel.server)
        self.sim.run(20)

    def receive(self, now, message):
        if isinstance(message, Response):
            self.response = message.body

    def poll(self, now):
        return NEVER
