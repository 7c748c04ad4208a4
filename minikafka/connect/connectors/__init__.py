"""The connectors that come with minikafka."""
