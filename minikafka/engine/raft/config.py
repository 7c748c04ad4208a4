"""Metadata quorum configs, with Kafka's names and defaults (QuorumConfig, KIP-595).

leader   ── BeginQuorumEpoch every 1 s to voters that do not fetch; resigns after 3 s
            without a majority
follower ── Fetch, Fetch, …; asks for votes after 2 s without a response
others   ── ask for votes after a random 1 to 2 s, to avoid split votes
"""

from __future__ import annotations

from minikafka.engine.config import Config, at_least, boolean, int_, long


class QuorumConfig(Config, kind="quorum"):
    """A quorum member's configs."""

    controller_quorum_election_timeout_ms: int = int_(
        1000, "A voter waits between one and two times this value for a leader or for votes."
    )
    controller_quorum_fetch_timeout_ms: int = int_(
        2000,
        "A follower whose fetches fail for this long asks for votes. A leader resigns if no "
        "majority has fetched for 1.5 times this long. A value of 500 ms or less causes needless "
        "elections, because a leader without new records holds each fetch for 500 ms.",
        at_least(0),
    )
    controller_quorum_election_backoff_max_ms: int = int_(
        1000, "The longest wait of a successor after the leader resigns.", at_least(0)
    )
    controller_quorum_request_timeout_ms: int = int_(
        2000, "How long a member waits for a response from another member.", at_least(0)
    )
    controller_quorum_retry_backoff_ms: int = int_(
        20, "How long a member waits before it retries a failed request.", at_least(0)
    )
    controller_quorum_auto_join_enable: bool = boolean(
        False, "Whether a controller that is not a voter adds itself to the voters."
    )
    controller_quorum_fetch_max_bytes: int = int_(
        1 << 20, "The maximum size in bytes of the records in one fetch.", at_least(1)
    )
    controller_quorum_fetch_snapshot_max_bytes: int = int_(
        1 << 20, "The maximum size in bytes of a snapshot chunk in one fetch.", at_least(1)
    )
    metadata_log_max_record_bytes_between_snapshots: int = long(
        20 << 20, "A snapshot is due when the log has grown by this many bytes.", at_least(1)
    )
