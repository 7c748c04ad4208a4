"""Brokers on real ports for the sections "At work", which use confluent-kafka.

That client has no wheels for some laptops. So a cell imports it inside the `with` block, and if the
import fails, the block shows the output that is stored in the original chapter.
"""

from __future__ import annotations

import json
import linecache
from collections.abc import Iterator
from contextlib import contextmanager
from traceback import walk_tb

from minikafka.lab.course.helpers.optional_packages import has_package
from minikafka.lab.course.notebook_copies import originals


@contextmanager
def real_brokers(count: int = 1) -> Iterator[str]:
    """Run brokers on free local ports, and yield their address for `bootstrap.servers`.

        with real_brokers() as address, mk.Producer(address) as shop:
            shop.send("orders", b"tea")

    When the block ends, the brokers stop and their data is discarded. As in Apache Kafka, the
    default replication factor is 1. Unlike in Apache Kafka, a new consumer group does not wait for
    more members before its first rebalance.

    A `with` block cannot span notebook cells. To keep the brokers for several cells:

        from contextlib import ExitStack

        stack = ExitStack()
        address = stack.enter_context(real_brokers())

    Call `stack.close()` in a later cell to stop them.
    """
    from minikafka.testing import run_cluster  # a browser cannot import it

    with run_cluster(count, default_replication_factor=1) as brokers:
        try:
            yield brokers.bootstrap_servers
        except ModuleNotFoundError as error:
            is_client = (error.name or "").partition(".")[0] == "confluent_kafka"
            if not is_client or (output := _recorded_output(error)) is None:
                raise
            has_package("confluent-kafka", otherwise="With it, you would see:")
            print(output, end="")


def _recorded_output(error: Exception) -> str | None:
    """What the cell that has raised this error prints. None if the reader has changed the cell."""
    files = (frame.f_code.co_filename for frame, _ in walk_tb(error.__traceback__))
    running = ["".join(linecache.getlines(file)).strip() for file in files]
    for path in sorted(originals().glob("0*.ipynb")):
        for cell in json.loads(path.read_bytes())["cells"]:
            if "".join(cell["source"]) in running:
                return "".join(line for output in cell["outputs"] for line in output["text"])
    return None
