"""The picture of a partition's replicas, which `Replication` and `Failover` share."""
