"""A simulated cluster for tests about what a restarted broker may and may not keep."""

import minikafka as mk


def trusting_cluster(sim: mk.Simulator, *nodes, **configs):
    """Its brokers trust a killed replica's log, as on real disks, and fail over at once."""
    sim._trusts_killed_logs = True
    return sim.cluster(*nodes, **{"fast_failover_enable": True, **configs})
