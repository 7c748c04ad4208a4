"""The public names, for type checkers and for `lazy_loader`."""

__version__: str
from .engine.admin import Acl as Acl
from .engine.admin import Admin as Admin
from .engine.admin import NewTopic as NewTopic
from .engine.broker.broker import Broker as Broker
from .engine.client.arguments import OffsetAndMetadata as OffsetAndMetadata
from .engine.client.arguments import TopicPartition as TopicPartition
from .engine.config import ConfigError as ConfigError
from .engine.consumer.consumer import Consumer as Consumer
from .engine.consumer.consumer import Wakeup as Wakeup
from .engine.consumer.member import CommitFailed as CommitFailed
from .engine.consumer.member import FencedInstanceId as FencedInstanceId
from .engine.consumer.member import RebalanceInProgress as RebalanceInProgress
from .engine.consumer.membership import SubscriptionPattern as SubscriptionPattern
from .engine.disk.files import RealFiles as RealFiles
from .engine.launch.running import run as run
from .engine.launch.running import run_async as run_async
from .engine.launch.serve import local_broker as local_broker
from .engine.producer.errors import TransactionError as TransactionError
from .engine.producer.producer import Producer as Producer
from .engine.program import App as App
from .engine.program import asyncio_program as asyncio_program
from .engine.runtime.capture import Capture as Capture
from .engine.runtime.tcp import Sockets as Sockets
from .node import Channel as Channel
from .node import Node as Node
from .ruleset import RuleError as RuleError
from .simulator.hardware import Hardware as Hardware
from .simulator.hardware import Link as Link
from .simulator.programs.scripts.script import script as script
from .simulator.programs.supervisor import supervise as supervise
from .simulator.simulator import Simulator as Simulator
from .trace import Trace as Trace
from .wire.errors import AuthenticationError as AuthenticationError
from .wire.errors import ErrorCode as ErrorCode
from .wire.errors import KafkaError as KafkaError
