"""Kafka Connect: workers that run connectors, which copy data between Kafka and other systems."""

from minikafka.connect.connector import Connector, Record, RetriableError, Sink, Source
from minikafka.connect.schema import DataError, Schema
from minikafka.connect.worker import Worker

__all__ = [
    "Connector",
    "DataError",
    "Record",
    "RetriableError",
    "Schema",
    "Sink",
    "Source",
    "Worker",
]
