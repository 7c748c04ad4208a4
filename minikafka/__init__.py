"""minikafka: Apache Kafka reimplemented in Python, for learning and testing.

    import minikafka as mk

    sim = mk.Simulator(seed=7)                 # a simulation in virtual time
    broker = sim.broker()
    producer = sim.producer(linger_ms=5)
    producer = mk.Producer("127.0.0.1:9092")   # the same class, on real sockets

Call `help` on the part that you need, such as `help(mk.Simulator)`:

    Simulator, Link, Hardware     simulate brokers, clients and faults
    Producer, Consumer, Admin     the clients, in the simulator or on real sockets
    App, script, run              run your own program in either world
    local_broker                  start a real broker in this process
    minikafka.viz                 draw a run in a notebook
    minikafka.lab                 search for faults and compare configs; the course's helpers
    minikafka.testing             a broker for your tests, also as a pytest fixture
    minikafka.streams, .connect   Kafka Streams and Kafka Connect
    minikafka.rules, .tiny        Kafka's decisions, and a small but complete Kafka to read

The rest of this page is the reference for the names in `minikafka` itself.

(The marker PYTEST_DONT_REWRITE stops pytest from warning if minikafka was imported first.)
"""

import lazy_loader

from minikafka.version import __version__ as __version__

# Each name in __init__.pyi is imported on first use, so a simulation never loads socket code.
_load, __dir__, __all__ = lazy_loader.attach_stub(__name__, __file__)


def __getattr__(name: str) -> object:
    if name in __all__:
        return _load(name)
    stem = name.removesuffix("Client")  # KafkaProducer, AdminClient, …
    ours = [known for known in __all__ if stem.endswith(known)]
    hint = f"; it is called {ours[0]} here" if ours else ""
    if name in ("bootstrap_servers", "topic", "group", "stop", "kill", "restart"):
        hint = "; to use the pytest fixture, give the test an argument named minikafka"
    if name in ("lab", "viz", "tiny", "streams", "connect", "testing", "rules"):
        hint = f"; import it first: from minikafka import {name}"
    raise AttributeError(f"module {__name__!r} has no attribute {name!r}{hint}")
