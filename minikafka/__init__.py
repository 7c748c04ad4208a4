"""minikafka: Apache Kafka, small enough to read.

The public names are imported on first use, so that `import minikafka` costs nothing and a
simulation never loads socket code.

      import minikafka as mk

      sim = mk.Simulator(seed=7)                 # a world in virtual time …
      broker = sim.broker()
      producer = sim.producer(linger_ms=5)

      producer = mk.Producer("127.0.0.1:9092")   # … or a real one: the same object

PYTEST_DONT_REWRITE: with this word, pytest does not warn if the package was imported before it.
"""

from __future__ import annotations

import sys
from typing import TYPE_CHECKING, Any

from minikafka import moved
from minikafka.version import __version__ as __version__

if TYPE_CHECKING:
    from minikafka.admin import Acl, Admin, NewTopic
    from minikafka.broker.broker import Broker
    from minikafka.client.arguments import OffsetAndMetadata, TopicPartition
    from minikafka.config import ConfigError
    from minikafka.consumer.consumer import Consumer, Wakeup
    from minikafka.consumer.member import CommitFailed
    from minikafka.consumer.membership import SubscriptionPattern
    from minikafka.launch.running import run, run_async
    from minikafka.launch.serve import local_broker
    from minikafka.node import Channel, Node
    from minikafka.producer.errors import TransactionError
    from minikafka.producer.producer import Producer
    from minikafka.program import App
    from minikafka.ruleset import RuleError
    from minikafka.runtime.capture import Capture
    from minikafka.runtime.tcp import Sockets
    from minikafka.simulator.hardware import Hardware, Link
    from minikafka.simulator.simulator import Simulator
    from minikafka.trace import Trace
    from minikafka.wire.errors import AuthenticationError, ErrorCode, KafkaError

sys.meta_path.append(moved.Finder())

_MODULES = {
    "Acl": "admin",
    "Admin": "admin",
    "App": "program",
    "AuthenticationError": "wire.errors",
    "Broker": "broker.broker",
    "Capture": "runtime.capture",
    "Channel": "node",
    "CommitFailed": "consumer.member",
    "ConfigError": "config",
    "Consumer": "consumer.consumer",
    "ErrorCode": "wire.errors",
    "Hardware": "simulator.hardware",
    "KafkaError": "wire.errors",
    "Link": "simulator.hardware",
    "NewTopic": "admin",
    "Node": "node",
    "OffsetAndMetadata": "client.arguments",
    "Producer": "producer.producer",
    "RuleError": "ruleset",
    "Simulator": "simulator.simulator",
    "Sockets": "runtime.tcp",
    "SubscriptionPattern": "consumer.membership",
    "TopicPartition": "client.arguments",
    "Trace": "trace",
    "TransactionError": "producer.errors",
    "Wakeup": "consumer.consumer",
    "local_broker": "launch.serve",
    "run": "launch.running",
    "run_async": "launch.running",
}

__all__ = [
    "Acl",
    "Admin",
    "App",
    "AuthenticationError",
    "Broker",
    "Capture",
    "Channel",
    "CommitFailed",
    "ConfigError",
    "Consumer",
    "ErrorCode",
    "Hardware",
    "KafkaError",
    "Link",
    "NewTopic",
    "Node",
    "OffsetAndMetadata",
    "Producer",
    "RuleError",
    "Simulator",
    "Sockets",
    "SubscriptionPattern",
    "TopicPartition",
    "Trace",
    "TransactionError",
    "Wakeup",
    "local_broker",
    "run",
    "run_async",
]


def __getattr__(name: str) -> Any:
    home = _MODULES.get(name)
    if home is None:
        ours = [known for known in _MODULES if known in name]  # KafkaProducer, AdminClient, …
        hint = f"; it is called {ours[0]} here" if ours else ""
        if name in ("bootstrap_servers", "topic", "group", "stop", "kill", "restart"):
            hint = "; to use the pytest fixture, give the test an argument named minikafka"
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}{hint}")
    from importlib import import_module

    value = getattr(import_module(f"{__name__}.{home}"), name)
    globals()[name] = value
    return value


def __dir__() -> list[str]:
    return sorted([*globals(), *_MODULES])
