"""Finds the keys that two producers have sent to different partitions, which breaks their order.

A request does not say how its partition was chosen, so the sentence states no cause. If a client of
another library is involved, it mentions the usual one as a general fact. Only the records after a
topic has last grown count, because growing moves keys too.
"""

from __future__ import annotations

from minikafka.simulator.account.sends import Write
from minikafka.simulator.account.texts import text_of
from minikafka.viz.kit.run import counted
from minikafka.viz.views.offsets.logs import Logs

HASHES = " Client libraries can hash keys differently."


def split_keys(logs: Logs, topic: str) -> str:
    """A sentence about the first two producers that disagree about a key of this topic, or ""."""
    growths = logs.run.events("partitions_created")
    since = max((moment for moment, event in growths if event.what["topic"] == topic), default=-1)
    writes = [write for write in logs.kept_writes[topic] if write.kept[0].written > since]
    if len({write.producer for write in writes}) < 2:
        return ""
    homes: dict[bytes, Write] = {}
    split: dict[bytes, Write] = {}
    for write in writes:
        for key in filter(None, write.keys):
            home = homes.setdefault(key, write)
            if home.partition is not write.partition and home.producer != write.producer:
                split.setdefault(key, write)
    if not split:
        return ""
    key, two = next(iter(split.items()))
    one = homes[key]
    pair = {one.producer, two.producer}
    others = sum({homes[it].producer, split[it].producer} == pair for it in split) - 1
    what = f"key “{text_of(key)}”" + (f" and {counted(others, 'other key')}" if others else "")
    who = f"{logs.name(one.producer)} and {logs.name(two.producer)}"
    return f"{who} sent {what} to different partitions." + HASHES * (
        one.is_foreign | two.is_foreign
    )
