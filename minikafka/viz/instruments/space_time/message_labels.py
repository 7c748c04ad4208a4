"""The words and the colour of a message's arrow."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from minikafka.node import Request, Response
from minikafka.record.batch import batches
from minikafka.viz.kit.trace_index import FOLLOWER_FETCH, api_of
from minikafka.wire.errors import ErrorCode

SETUP_APIS = frozenset(
    ["ApiVersions", "Metadata", "InitProducerId", "FindCoordinator", "ListOffsets"]
)
"""Requests that set up a client. They are hidden by default."""
MAX_NUMBERS = 3
"""The maximum number of offsets in an arrow's label, which has one per partition."""


def idea_of(api: str) -> str:
    return {"Produce": "write", "Fetch": "read", FOLLOWER_FETCH: "commit"}.get(api, "rule")


def words_of(message: Request | Response) -> tuple[str, str]:
    """An arrow's label: the kind of message and its main values."""
    body = message.body
    name = type(body).__name__
    if name == "ProduceRequest":
        parts = [data for topic in body.topic_data for data in topic.partition_data]
        count = sum(
            header.record_count for data in parts for _, header in batches(data.records or b"")
        )
        size = sum(len(data.records or b"") for data in parts)
        return "Produce", f"{count} record{'s' * (count != 1)} · {size:,} B"
    if name == "ProduceResponse":
        answers = [each for topic in body.responses for each in topic.partition_responses]
        title = "error" if any(each.error_code for each in answers) else "ack"
        return _outcome(title, answers, "base offset", [each.base_offset for each in answers])
    if name == "FetchRequest":
        asked = [each for topic in body.topics for each in topic.partitions]
        return "Fetch", _short_list("from", [each.fetch_offset for each in asked]) or "same offsets"
    if name == "FetchResponse":
        found = [each for topic in body.responses for each in topic.partitions]
        size = sum(len(each.records or b"") for each in found)
        if body.throttle_time_ms:
            return "throttled", f"wait {body.throttle_time_ms:,} ms"
        used = [each for each in found if each.records] or found
        return _outcome(f"{size:,} B", found, "HW", [each.high_watermark for each in used])
    return _describe_cluster_message(name, body) or (
        api_of(message),
        "response" if isinstance(message, Response) else "",
    )


def _describe_cluster_message(name: str, body: Any) -> tuple[str, str] | None:
    """The label for a vote or an ISR change; None for other messages."""
    if name not in ("VoteRequest", "VoteResponse", "AlterPartitionRequest"):
        return None
    parts = [each for topic in body.topics for each in topic.partitions]
    if name == "AlterPartitionRequest":
        isrs = [sorted(state.broker_id for state in each.new_isr_with_epochs) for each in parts]
        return "AlterPartition", _short_list("ISR", [" ".join(map(str, isr)) for isr in isrs])
    if not parts:
        return None
    if name == "VoteResponse":
        return "granted" if parts[0].vote_granted else "refused", ""
    return ("Pre-vote", "") if parts[0].pre_vote else ("Vote", f"term {parts[0].replica_epoch}")


def _outcome(title: str, parts: list[Any], words: str, numbers: list[int]) -> tuple[str, str]:
    """The first error in a response, or else one number per partition."""
    codes = [ErrorCode.of(each.error_code) for each in parts]
    failed = [code.name for code in codes if code is not ErrorCode.NONE]
    return title, failed[0] if failed else _short_list(words, numbers)


def _short_list(words: str, numbers: Sequence[int | str]) -> str:
    more = ", …" if len(numbers) > MAX_NUMBERS else ""
    return f"{words} {', '.join(map(str, numbers[:MAX_NUMBERS]))}{more}" if numbers else ""
