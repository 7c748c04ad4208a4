"""Kafka's hash of a key, for `minikafka.lab`, whose lazy names must be in its own files."""

from minikafka.rules.batching import murmur2 as murmur2
