"""The `Cluster` view: producers, brokers with their replicas, and consumers in one picture."""
