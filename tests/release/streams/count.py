"""Count.java, with minikafka.streams. The first process keeps its state in SQLite."""

import sys
from pathlib import Path

import minikafka as mk
from minikafka.streams import StreamsBuilder

address, folder = sys.argv[1:]
builder = StreamsBuilder()
counts = builder.stream("words").group_by(lambda key, word: word).count()
counts.to_stream().to("counts", value_serde="json")
store = {"default_dsl_store": "sqlite", "state_dir": folder} if folder.endswith("0") else {}
program = builder.program(
    "count",
    processing_guarantee="exactly_once_v2",
    commit_interval_ms=1_000,
    session_timeout_ms=3_000,
    heartbeat_interval_ms=500,
    **store,
)
mk.run(program, address, name=Path(folder).name)
