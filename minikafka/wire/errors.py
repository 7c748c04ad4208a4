"""Kafka's protocol error codes, and the exceptions that carry them.

A response reports an error as a number:

      ProduceResponse(… PartitionProduceResponse(index=0, error_code=6) …)
                                                                      │
      ErrorCode(6).name       "NOT_LEADER_OR_FOLLOWER"  ──────────────┘
      ErrorCode(6).retriable  True: the same request may succeed later
      ErrorCode(6).refresh    True: but ask for fresh metadata first

Numbers, names and the two properties are Kafka's (class `Errors`, and whether its exception is a
`RetriableException` or a `RefreshRetriableException`); the descriptions are ours. In messages the
field stays a plain int: creating the enum member while decoding would cost more than the rest of
the decoding.

There are four exceptions:

      KafkaError          the peer understood the request, and rejected it
      AuthenticationError a password, a certificate or the security protocol is wrong
      UnsupportedVersion  this message cannot be encoded in that version
      MalformedFrame      the bytes are not a valid frame; close the connection
"""

from __future__ import annotations

from enum import IntEnum

_LATER = 1  # a RetriableException
_REFRESH = 2  # a RefreshRetriableException: retriable, with fresh metadata or coordinator


class ErrorCode(IntEnum):
    """A Kafka protocol error code. `int(code)` is the number that is sent on the wire.

        int(mk.ErrorCode.NOT_LEADER_OR_FOLLOWER)  # 6
        mk.ErrorCode.of(3).name  # 'UNKNOWN_TOPIC_OR_PARTITION'

    Every `KafkaError` has an `ErrorCode` in its `code` attribute.
    """

    description: str
    """What went wrong, in one sentence."""
    retriable: bool
    """True if the same request may succeed when it is retried."""
    refresh: bool
    """True if the client must look up the leader or coordinator again before it retries."""

    # The defaults exist only for the type checker: `ErrorCode(6)` looks up a member.
    def __new__(cls, code: int, description: str = "", retry: int = 0) -> ErrorCode:
        member = int.__new__(cls, code)
        member._value_ = code
        member.description = description
        member.retriable = retry != 0
        member.refresh = retry == _REFRESH
        return member

    @classmethod
    def of(cls, code: int) -> ErrorCode:
        """Return the `ErrorCode` for a number, or `UNKNOWN_SERVER_ERROR` for an unknown number."""
        try:
            return cls(code)
        except ValueError:
            return cls.UNKNOWN_SERVER_ERROR

    UNKNOWN_SERVER_ERROR = -1, "The server encountered an unexpected error."
    NONE = 0, "No error."
    OFFSET_OUT_OF_RANGE = 1, "The offset is outside the range of the partition's log."
    CORRUPT_MESSAGE = 2, "A batch has a bad checksum or does not match its header.", _LATER
    UNKNOWN_TOPIC_OR_PARTITION = 3, "This broker has no such topic or partition.", _REFRESH
    INVALID_FETCH_SIZE = 4, "The fetch size is invalid."
    LEADER_NOT_AVAILABLE = 5, "The partition has no leader at the moment.", _REFRESH
    NOT_LEADER_OR_FOLLOWER = 6, "This broker does not lead the partition.", _REFRESH
    REQUEST_TIMED_OUT = 7, "The request did not finish within its timeout.", _LATER
    BROKER_NOT_AVAILABLE = 8, "The broker cannot be reached."
    REPLICA_NOT_AVAILABLE = 9, "This broker has no usable replica of the partition.", _REFRESH
    MESSAGE_TOO_LARGE = 10, "A batch is larger than max.message.bytes allows."
    STALE_CONTROLLER_EPOCH = 11, "The sender is a controller that has been replaced."
    OFFSET_METADATA_TOO_LARGE = 12, "The metadata of a committed offset is too long."
    NETWORK_EXCEPTION = 13, "The connection closed before the response arrived.", _REFRESH
    COORDINATOR_LOAD_IN_PROGRESS = 14, "The coordinator is still loading its state.", _LATER
    COORDINATOR_NOT_AVAILABLE = 15, "There is no coordinator at the moment.", _REFRESH
    NOT_COORDINATOR = 16, "This broker does not coordinate that key.", _REFRESH
    INVALID_TOPIC_EXCEPTION = 17, "The topic name is invalid, or not allowed in this operation."
    RECORD_LIST_TOO_LARGE = 18, "The batches do not fit into one segment."
    NOT_ENOUGH_REPLICAS = 19, "Fewer replicas are in sync than min.insync.replicas.", _LATER
    NOT_ENOUGH_REPLICAS_AFTER_APPEND = (
        20,
        "The batch was appended, but too few replicas remained in sync.",
        _LATER,
    )
    INVALID_REQUIRED_ACKS = 21, "acks must be -1, 0 or 1."
    ILLEGAL_GENERATION = 22, "The member's generation is not the group's current one."
    INCONSISTENT_GROUP_PROTOCOL = 23, "The member shares no assignor or type with the group."
    INVALID_GROUP_ID = 24, "The group id is invalid."
    UNKNOWN_MEMBER_ID = 25, "The group has no such member."
    INVALID_SESSION_TIMEOUT = 26, "The session timeout is outside the broker's bounds."
    REBALANCE_IN_PROGRESS = 27, "The group is rebalancing; rejoin it."
    INVALID_COMMIT_OFFSET_SIZE = 28, "The commit is too large."
    TOPIC_AUTHORIZATION_FAILED = 29, "The topic operation is not authorized."
    GROUP_AUTHORIZATION_FAILED = 30, "The group operation is not authorized."
    CLUSTER_AUTHORIZATION_FAILED = 31, "The cluster operation is not authorized."
    INVALID_TIMESTAMP = 32, "A record's timestamp is too far from the broker's clock."
    UNSUPPORTED_SASL_MECHANISM = 33, "The broker does not support this SASL mechanism."
    ILLEGAL_SASL_STATE = 34, "The request is invalid in the current SASL state."
    UNSUPPORTED_VERSION = 35, "This API version is not supported."
    TOPIC_ALREADY_EXISTS = 36, "A topic with this name already exists."
    INVALID_PARTITIONS = 37, "The number of partitions is invalid."
    INVALID_REPLICATION_FACTOR = 38, "The replication factor is below 1 or above the broker count."
    INVALID_REPLICA_ASSIGNMENT = 39, "The list of replicas is invalid."
    INVALID_CONFIG = 40, "A config is unknown or its value is not allowed."
    NOT_CONTROLLER = 41, "This node is not the active controller.", _LATER
    INVALID_REQUEST = 42, "The request is inconsistent or incomplete."
    UNSUPPORTED_FOR_MESSAGE_FORMAT = 43, "The batch format does not support this operation."
    POLICY_VIOLATION = 44, "A cluster policy forbids the request."
    OUT_OF_ORDER_SEQUENCE_NUMBER = 45, "The batch does not have the expected sequence number."
    DUPLICATE_SEQUENCE_NUMBER = 46, "The batch is already in the log."
    INVALID_PRODUCER_EPOCH = 47, "A newer instance of this producer has taken over."
    INVALID_TXN_STATE = 48, "The transaction's state does not allow this operation."
    INVALID_PRODUCER_ID_MAPPING = 49, "The producer id does not belong to the transactional id."
    INVALID_TRANSACTION_TIMEOUT = 50, "The timeout exceeds transaction.max.timeout.ms."
    CONCURRENT_TRANSACTIONS = 51, "The previous transaction is not finished yet.", _LATER
    TRANSACTION_COORDINATOR_FENCED = 52, "The marker comes from a replaced coordinator."
    TRANSACTIONAL_ID_AUTHORIZATION_FAILED = 53, "The principal may not use the transactional id."
    SECURITY_DISABLED = 54, "The cluster has no authorizer."
    OPERATION_NOT_ATTEMPTED = 55, "Another part of the request failed first."
    KAFKA_STORAGE_ERROR = 56, "The disk failed.", _REFRESH
    LOG_DIR_NOT_FOUND = 57, "The broker has no such log directory."
    SASL_AUTHENTICATION_FAILED = 58, "The credentials were rejected."
    UNKNOWN_PRODUCER_ID = 59, "The log has no state for this producer."
    REASSIGNMENT_IN_PROGRESS = 60, "The partition is being moved."
    DELEGATION_TOKEN_AUTH_DISABLED = 61, "Delegation tokens are disabled."
    DELEGATION_TOKEN_NOT_FOUND = 62, "There is no such delegation token."
    DELEGATION_TOKEN_OWNER_MISMATCH = 63, "The token belongs to another principal."
    DELEGATION_TOKEN_REQUEST_NOT_ALLOWED = 64, "This kind of connection cannot request tokens."
    DELEGATION_TOKEN_AUTHORIZATION_FAILED = 65, "The token operation is not authorized."
    DELEGATION_TOKEN_EXPIRED = 66, "The token has expired."
    INVALID_PRINCIPAL_TYPE = 67, "This principal type is not supported."
    NON_EMPTY_GROUP = 68, "The group still has members."
    GROUP_ID_NOT_FOUND = 69, "There is no such group."
    FETCH_SESSION_ID_NOT_FOUND = 70, "The broker has dropped this fetch session.", _LATER
    INVALID_FETCH_SESSION_EPOCH = 71, "The fetch session expects a different epoch.", _LATER
    LISTENER_NOT_FOUND = 72, "The leader lacks the listener that the client uses.", _REFRESH
    TOPIC_DELETION_DISABLED = 73, "delete.topic.enable is false."
    FENCED_LEADER_EPOCH = 74, "The leader epoch is older than the broker's.", _REFRESH
    UNKNOWN_LEADER_EPOCH = 75, "The leader epoch is newer than the broker's.", _LATER
    UNSUPPORTED_COMPRESSION_TYPE = 76, "This version does not support the batch's codec."
    STALE_BROKER_EPOCH = 77, "The broker has registered again with a newer epoch."
    OFFSET_NOT_AVAILABLE = 78, "A new leader does not know the high watermark yet.", _LATER
    MEMBER_ID_REQUIRED = 79, "Rejoin with the member id in this response."
    PREFERRED_LEADER_NOT_AVAILABLE = 80, "The preferred leader is not available.", _REFRESH
    GROUP_MAX_SIZE_REACHED = 81, "The group is full."
    FENCED_INSTANCE_ID = 82, "Another member now has this group.instance.id."
    ELIGIBLE_LEADERS_NOT_AVAILABLE = 83, "No replica is eligible to become leader.", _REFRESH
    ELECTION_NOT_NEEDED = 84, "The partition already has the requested leader.", _REFRESH
    NO_REASSIGNMENT_IN_PROGRESS = 85, "The partition is not being moved."
    GROUP_SUBSCRIBED_TO_TOPIC = 86, "The group is still subscribed to the topic."
    INVALID_RECORD = 87, "A record failed the broker's validation."
    UNSTABLE_OFFSET_COMMIT = 88, "A transaction that commits offsets is still open.", _LATER
    THROTTLING_QUOTA_EXCEEDED = 89, "The quota has been exceeded.", _LATER
    PRODUCER_FENCED = 90, "A newer producer uses the same transactional id."
    RESOURCE_NOT_FOUND = 91, "There is no such resource."
    DUPLICATE_RESOURCE = 92, "The request names a resource twice."
    UNACCEPTABLE_CREDENTIAL = 93, "The credential is too weak or malformed."
    INCONSISTENT_VOTER_SET = 94, "Sender and receiver have different voter sets."
    INVALID_UPDATE_VERSION = 95, "The feature cannot be set to this version."
    FEATURE_UPDATE_FAILED = 96, "The feature could not be updated."
    PRINCIPAL_DESERIALIZATION_FAILURE = 97, "A forwarded principal could not be read."
    SNAPSHOT_NOT_FOUND = 98, "There is no such snapshot."
    POSITION_OUT_OF_RANGE = 99, "The position is outside the snapshot."
    UNKNOWN_TOPIC_ID = 100, "This broker has no topic with this id.", _REFRESH
    DUPLICATE_BROKER_REGISTRATION = 101, "Another broker is using this id."
    BROKER_ID_NOT_REGISTERED = 102, "No broker is registered under this id."
    INCONSISTENT_TOPIC_ID = 103, "The topic's log has a different topic id.", _REFRESH
    INCONSISTENT_CLUSTER_ID = 104, "The request is meant for another cluster."
    TRANSACTIONAL_ID_NOT_FOUND = 105, "There is no such transactional id."
    FETCH_SESSION_TOPIC_ID_ERROR = 106, "A fetch session mixes topic names and ids.", _LATER
    INELIGIBLE_REPLICA = 107, "The new ISR contains an ineligible replica."
    NEW_LEADER_ELECTED = 108, "The change succeeded, and the partition has a new leader."
    OFFSET_MOVED_TO_TIERED_STORAGE = 109, "The offset is in remote storage only."
    FENCED_MEMBER_EPOCH = 110, "The coordinator has fenced the member; rejoin."
    UNRELEASED_INSTANCE_ID = 111, "A member with this instance id has not left yet."
    UNSUPPORTED_ASSIGNOR = 112, "The group cannot use this assignor."
    STALE_MEMBER_EPOCH = 113, "The member has missed an epoch; heartbeat first."
    MISMATCHED_ENDPOINT_TYPE = 114, "The request was sent to a controller instead of a broker."
    UNSUPPORTED_ENDPOINT_TYPE = 115, "This kind of endpoint is not supported."
    UNKNOWN_CONTROLLER_ID = 116, "There is no such controller."
    UNKNOWN_SUBSCRIPTION_ID = 117, "The telemetry subscription is unknown or outdated."
    TELEMETRY_TOO_LARGE = 118, "The pushed metrics are too large."
    INVALID_REGISTRATION = 119, "The controller rejected the broker's registration."
    TRANSACTION_ABORTABLE = 120, "The transaction has failed; abort it and continue."
    INVALID_RECORD_STATE = 121, "The shared record's state does not allow acknowledgement."
    SHARE_SESSION_NOT_FOUND = 122, "The broker has dropped this share session.", _LATER
    INVALID_SHARE_SESSION_EPOCH = 123, "The share session expects a different epoch.", _LATER
    FENCED_STATE_EPOCH = 124, "The share group's state has a newer epoch."
    INVALID_VOTER_KEY = 125, "The voter's id or directory does not match the receiver."
    DUPLICATE_VOTER = 126, "The node is already a voter."
    VOTER_NOT_FOUND = 127, "The node is not a voter."
    INVALID_REGULAR_EXPRESSION = 128, "The regular expression is not valid."
    REBOOTSTRAP_REQUIRED = 129, "The client's metadata is stale; start from bootstrap.servers."
    STREAMS_INVALID_TOPOLOGY = 130, "The topology is not valid."
    STREAMS_INVALID_TOPOLOGY_EPOCH = 131, "The topology's epoch is not valid."
    STREAMS_TOPOLOGY_FENCED = 132, "A newer topology is in use."
    SHARE_SESSION_LIMIT_REACHED = 133, "The broker has reached its share session limit.", _LATER


LONGEST_MESSAGE = 1000


def cut(text: str) -> str:
    """Truncate `text` with "…" if it is too long for a response."""
    return text if len(text) <= LONGEST_MESSAGE else text[: LONGEST_MESSAGE - 1] + "…"


class KafkaError(Exception):
    """Raised when a Kafka operation fails. `code` is the `ErrorCode`, and `message` the reason.

        with mk.Admin("127.0.0.1:9092") as admin:
            try:
                admin.delete_topics(["no-such-topic"])
            except mk.KafkaError as error:
                print(error.code.name, error.retriable)

    Inside the broker, request handlers convert this exception to the `error_code` and
    `error_message` of a response. The client then raises it again.

    The message may quote a client's input, so it is truncated to 1,000 characters
    (`LONGEST_MESSAGE`). This ensures that it fits in a response, where a string is limited to
    32,767 bytes.
    """

    def __init__(self, code: ErrorCode | int, why: str | None = None) -> None:
        self.code = ErrorCode.of(code)
        self.message = cut(why or self.code.description)
        super().__init__(f"{self.code.name}: {self.message}")

    @property
    def retriable(self) -> bool:
        """True if the same request may succeed when it is retried."""
        return self.code.retriable

    def __reduce__(self) -> tuple[type[KafkaError], tuple[int, str]]:
        return type(self), (int(self.code), self.message)


class AuthenticationError(KafkaError):
    """Raised when authentication fails. Retrying with the same configs would fail again.

    The protocol has no error code for TLS failures, so they are reported as `INVALID_CONFIG`.
    """


class UnsupportedVersion(KafkaError):
    """A message contains a value that the chosen version cannot represent.

    Kafka's `UnsupportedVersionException`. Raised by the encoder, so no incorrect message reaches
    the wire.
    """

    def __init__(self, why: str) -> None:
        super().__init__(ErrorCode.UNSUPPORTED_VERSION, why)

    def __reduce__(self) -> tuple[type[UnsupportedVersion], tuple[str]]:  # type: ignore[override]
        return type(self), (self.message,)


class MalformedFrame(Exception):
    """A frame has an invalid length, count, string or API key.

    All code that reads bytes from a peer raises only this error. Afterwards, the position in the
    stream is unknown, so the connection must be closed.
    """
