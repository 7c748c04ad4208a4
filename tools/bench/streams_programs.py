"""The programs that streams.py measures. Both libraries use orjson.

python streams_programs.py LIBRARY ADDRESS WORKLOAD INPUT FOLDER
"""

from __future__ import annotations

import sys
from pathlib import Path
from typing import Any

WINDOW_MS = 10_000


def in_cents(order: dict[str, Any]) -> dict[str, Any]:
    return {"id": order["id"], "cents": order["amount"] * 100}


def minikafka(address: str, workload: str, topic: str, folder: str) -> None:
    import orjson

    from minikafka.engine.launch.running import run
    from minikafka.streams import Serde, StreamsBuilder, TimeWindows

    builder, json = StreamsBuilder(), Serde(orjson.dumps, orjson.loads)
    orders = builder.stream(topic, key_serde="string", value_serde=json)
    if workload == "map":
        results = orders.filter(lambda key, order: order["amount"] < 50).map_values(in_cents)
    elif workload == "windows":
        counts = orders.group_by_key().windowed_by(TimeWindows(WINDOW_MS)).count().to_stream()
        results = counts.map(lambda w, n: (w.key, {"start": w[1], "end": w[2], "value": n}))
    else:
        results = orders.group_by(lambda key, order: str(order["id"])).count().to_stream()
    results.to("out", key_serde="string", value_serde=json)
    store = "sqlite" if workload == "keys" else "in_memory"
    run(builder.program(Path(folder).name, default_dsl_store=store), address)


def quix(address: str, workload: str, topic: str, folder: str) -> None:
    from quixstreams import Application

    app = Application(
        address,
        consumer_group=Path(folder).name,
        auto_offset_reset="earliest",
        state_dir=folder,
        commit_every=20_000,
        producer_extra_config={"linger.ms": 100},
        loglevel="WARNING",
    )
    orders = app.dataframe(app.topic(topic))
    if workload == "map":
        results = orders.filter(lambda order: order["amount"] < 50).apply(in_cents)
    else:
        results = orders.tumbling_window(WINDOW_MS).count().current()
    results.to_topic(app.topic("out"))
    app.run()


if __name__ == "__main__":
    {"minikafka": minikafka, "quix": quix}[sys.argv[1]](*sys.argv[2:])
