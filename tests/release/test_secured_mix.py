"""Our nodes and Apache Kafka's log in to each other, and the cluster survives kills."""

from contextlib import ExitStack

import pytest

from bench.cluster_servers import ApacheNode, MinikafkaNode
from tests.engine.security.conftest import pem  # noqa: F401
from tests.engine.security.test_secured_cluster import Cluster, survives_kills

pytestmark = pytest.mark.real_time


@pytest.mark.timeout(900)
@pytest.mark.parametrize("protocol", ["SSL", "SASL_SSL", "SASL_PLAINTEXT"])
def test_a_mixed_cluster(pem, tmp_path, protocol):  # noqa: F811
    with ExitStack() as stack:
        kinds = [MinikafkaNode, ApacheNode, MinikafkaNode]
        survives_kills(Cluster(stack, tmp_path, pem, kinds, protocol))
