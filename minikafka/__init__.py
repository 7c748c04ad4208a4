"""minikafka: Apache Kafka reimplemented in Python, for learning and testing.

The same client classes work in the simulator and against a real broker:

      import minikafka as mk

      sim = mk.Simulator(seed=7)                 # a simulation in virtual time
      broker = sim.broker()
      producer = sim.producer(linger_ms=5)

      producer = mk.Producer("127.0.0.1:9092")   # the same class, on real sockets

To read the source of a small but complete Kafka, start with tiny/__init__.py.

Public names are imported on first use, so `import minikafka` is fast and a simulation never loads
socket code.

PYTEST_DONT_REWRITE: this marker stops pytest from warning if minikafka was imported before pytest.
"""

from __future__ import annotations

import sys
from typing import TYPE_CHECKING, Any

from minikafka.compat import import_hook
from minikafka.version import __version__ as __version__

if TYPE_CHECKING:
    from minikafka.engine.admin import Acl, Admin, NewTopic
    from minikafka.engine.broker.broker import Broker
    from minikafka.engine.client.arguments import OffsetAndMetadata, TopicPartition
    from minikafka.engine.config import ConfigError
    from minikafka.engine.consumer.consumer import Consumer, Wakeup
    from minikafka.engine.consumer.member import CommitFailed, RebalanceInProgress
    from minikafka.engine.consumer.membership import SubscriptionPattern
    from minikafka.engine.disk.files import RealFiles
    from minikafka.engine.launch.running import run, run_async
    from minikafka.engine.launch.serve import local_broker
    from minikafka.engine.producer.errors import TransactionError
    from minikafka.engine.producer.producer import Producer
    from minikafka.engine.program import App, asyncio_program
    from minikafka.engine.runtime.capture import Capture
    from minikafka.engine.runtime.tcp import Sockets
    from minikafka.node import Channel, Node
    from minikafka.ruleset import RuleError
    from minikafka.simulator.hardware import Hardware, Link
    from minikafka.simulator.programs.scripts.script import script
    from minikafka.simulator.programs.supervisor import supervise
    from minikafka.simulator.simulator import Simulator
    from minikafka.trace import Trace
    from minikafka.wire.errors import AuthenticationError, ErrorCode, KafkaError

sys.meta_path.insert(0, import_hook.Finder())

_MODULES = {
    "Acl": "engine.admin",
    "Admin": "engine.admin",
    "App": "engine.program",
    "AuthenticationError": "wire.errors",
    "Broker": "engine.broker.broker",
    "Capture": "engine.runtime.capture",
    "Channel": "node",
    "CommitFailed": "engine.consumer.member",
    "RebalanceInProgress": "engine.consumer.member",
    "ConfigError": "engine.config",
    "Consumer": "engine.consumer.consumer",
    "ErrorCode": "wire.errors",
    "Hardware": "simulator.hardware",
    "KafkaError": "wire.errors",
    "Link": "simulator.hardware",
    "NewTopic": "engine.admin",
    "Node": "node",
    "OffsetAndMetadata": "engine.client.arguments",
    "Producer": "engine.producer.producer",
    "RealFiles": "engine.disk.files",
    "RuleError": "ruleset",
    "Simulator": "simulator.simulator",
    "Sockets": "engine.runtime.tcp",
    "SubscriptionPattern": "engine.consumer.membership",
    "TopicPartition": "engine.client.arguments",
    "Trace": "trace",
    "TransactionError": "engine.producer.errors",
    "Wakeup": "engine.consumer.consumer",
    "asyncio_program": "engine.program",
    "local_broker": "engine.launch.serve",
    "run": "engine.launch.running",
    "run_async": "engine.launch.running",
    "supervise": "simulator.programs.supervisor",
    "script": "simulator.programs.scripts.script",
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
    "RealFiles",
    "RebalanceInProgress",
    "RuleError",
    "Simulator",
    "Sockets",
    "SubscriptionPattern",
    "TopicPartition",
    "Trace",
    "TransactionError",
    "Wakeup",
    "asyncio_program",
    "local_broker",
    "run",
    "run_async",
    "script",
    "supervise",
]


def __getattr__(name: str) -> Any:
    home = _MODULES.get(name)
    if home is None:
        if loaded := sys.modules.get(import_hook.new_name(f"{__name__}.{name}")):
            return loaded  # a subpackage under its old name
        stem = name.removesuffix("Client")  # KafkaProducer, AdminClient, …
        ours = [known for known in _MODULES if stem.endswith(known)]
        hint = f"; it is called {ours[0]} here" if ours else ""
        if name in ("bootstrap_servers", "topic", "group", "stop", "kill", "restart"):
            hint = "; to use the pytest fixture, give the test an argument named minikafka"
        if name in ("lab", "viz", "tiny", "streams", "connect"):
            hint = f"; import it first: from minikafka import {name}"
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}{hint}")
    from importlib import import_module

    value = getattr(import_module(f"{__name__}.{home}"), name)
    globals()[name] = value
    return value


def __dir__() -> list[str]:
    return sorted([*globals(), *_MODULES])
