"""A request for every API, with the permissions that it requires.

The topics t and u exist, and the groups g and c and the transactional id x use both. Most requests
name t, u and a missing topic, while the permissions cover only t.
"""

from collections.abc import Callable
from typing import Any, NamedTuple

from minikafka.engine.broker.forwarding import Principal
from minikafka.node import Channel, Request
from minikafka.wire import messages as m
from minikafka.wire.connection import encode_request
from minikafka.wire.schema import encode
from minikafka.wire.types import ZERO_UUID, joined

from .secured import acl
from .talk import batch_of

BROKER, CONTROLLER = "broker", "controller"
BOTH = BROKER, CONTROLLER
TOPICS = "t", "u", "missing"
NODE, ADMIN, VIEWER = ["CLUSTER_ACTION CLUSTER"], ["ALTER CLUSTER"], ["DESCRIBE CLUSTER"]
MEMBER, OWNER, READER = "READ GROUP g", "WRITE TRANSACTIONAL_ID x", "READ TOPIC t"
UNKNOWN_ID = bytes(range(16))


class Case(NamedTuple):
    """`fields` describes the request: see `build`. It may be a function of the version."""

    key: int
    needs: list[str]
    fields: Any = None
    listeners: tuple[str, ...] = (BROKER,)
    others: tuple[list[str], ...] = ()
    """Further permissions to try, which may or may not be sufficient."""
    versions: range = range(100)
    shows: Callable[[Any], Any] = lambda response: None
    """The part of a response that depends on the permissions, apart from its errors."""
    label: str = ""

    @property
    def name(self):
        return f"{m.REQUESTS[self.key].NAME} {self.label}".strip()

    @property
    def partial(self):
        """The permissions without one of the required ones, for each of them."""
        return [[each for each in self.needs if each != left_out] for left_out in self.needs]

    @property
    def permissions(self):
        return [[], *self.partial, *self.others, self.needs]

    def request(self, version, ids):
        fields = self.fields(version) if callable(self.fields) else self.fields
        return build(m.REQUESTS[self.key], fields or {}, version, ids)


def error_code(response):
    return response.error_code


def build(cls, fields, version, ids):
    """A struct from nested dicts, without the fields that this version lacks.

    A `topic_id` is given as the topic's name. Where a version has the id, the name is left out.
    """
    values = {}
    for field in cls.FIELDS:
        if field.name in fields and version in field.versions:
            value, kind = fields[field.name], getattr(field.kind, "element", field.kind)
            if field.name == "topic_id":
                value = ids.get(value, UNKNOWN_ID) if value else ZERO_UUID
            elif isinstance(value, dict):
                value = build(kind.cls, value, version, ids)
            elif isinstance(value, list) and hasattr(kind, "cls"):
                value = [build(kind.cls, e, version, ids) if type(e) is dict else e for e in value]
            values[field.name] = value
    return cls(**values)


def topics(names=TOPICS, **fields):
    """An entry for each topic, under all names that the schemas have for that field."""
    return [{"name": name, "topic": name, "topic_id": name, **fields} for name in names]


def named(*names, **fields):
    return [{"name": name, **fields} for name in names]


def resources(*wanted, **fields):
    return [{"resource_type": kind, "resource_name": name, **fields} for kind, name in wanted]


def names(field, key="name"):
    return lambda response: sorted(getattr(each, key) for each in getattr(response, field))


def fetch(**fields):
    return {"topics": topics(partitions=[{"partition_max_bytes": 1}]), **fields}


def offset_fetch(wanted):
    groups = [{"group_id": name, "topics": wanted} for name in ("g", "c")]
    return {"group_id": "g", "topics": wanted, "groups": groups}


def fetched_offsets(response):
    listed = [topic for group in response.groups for topic in group.topics] + response.topics
    return sorted(each.committed_offset for topic in listed for each in topic.partitions)


def envelope(user):
    """A CreateTopics request that a broker forwards for this user."""
    inner = build(m.REQUESTS[19], CREATION, 7, {})
    frame = joined(encode_request(Request(Channel("client", "broker"), inner, 7, 1, "client")))
    return {
        "request_data": frame[4:],
        "request_principal": b"\0\0" + joined(encode(Principal("User", user), 0)),
        "client_host_address": bytes([127, 0, 0, 1]),
    }


def is_denied_inside(response):
    """Whether the response in an envelope has the code 29 after the topic's name and zero id."""
    return b"new" + bytes(16) + b"\0\x1d" in bytes(response.response_data or b"")


X = {"transactional_id": "x", "producer_id": 4711}
G = {"group_id": "g", "member_id": "nobody", "protocol_type": "consumer", "protocol_name": "range"}
COMMITS = topics(partitions=[{"committed_offset": 1}])
CREATION = {
    "topics": named("new", "t", "u", num_partitions=1, replication_factor=1),
    "validate_only": True,
}
CONFIGS = {
    "resources": resources((2, "t"), (2, "u"), (2, "missing"), (4, ""), (32, "g"), (32, "c")),
    "validate_only": True,
}
LOGGERS = {"resources": resources((8, "1")), "validate_only": True}
FILTER = {
    "resource_type_filter": 2, "resource_name_filter": "nothing", "principal_filter": None,
    "host_filter": None, "operation": 1, "permission_type": 1,
}  # fmt: skip
OPERATIONS = {
    "include_topic_authorized_operations": True,
    "include_cluster_authorized_operations": True,
    "include_authorized_operations": True,
}
ELSEWHERE = {"cluster_id": "AAAAAAAAAAAAAAAAAAAAAQ", "broker_id": 77, "voter_id": 77}
"""A permitted request must not disturb the quorum, so it is for another cluster or node."""
ON_CONFIGS = "TOPIC t", "CLUSTER", "GROUP g"

CASES = [
    Case(0, ["WRITE TOPIC t"],
         {"acks": 1, "topic_data": topics(partition_data=[{"records": batch_of(b"x")}])},
         others=(["DESCRIBE TOPIC t"], ["WRITE TOPIC *", "DENY WRITE TOPIC u"])),
    Case(0, [OWNER, "WRITE TOPIC t"],
         {"acks": -1, "timeout_ms": 1_000, **X, "topic_data": topics(["t", "u"], partition_data=[
             {"records": batch_of(b"x", producer_id=4711, producer_epoch=0, base_sequence=0,
                                  transactional=True)}])},
         label="in a transaction"),
    Case(1, [READER], fetch(), others=(["DESCRIBE TOPIC t"], NODE)),
    Case(1, [READER], fetch(session_epoch=0), versions=range(7, 100), label="with a session"),
    Case(1, NODE, fetch(replica_id=77, replica_state={"replica_id": 77}),
         others=(["READ TOPIC *"],), label="of a follower"),
    Case(1, NODE, ELSEWHERE, (CONTROLLER,), versions=range(12, 100), label="of the metadata"),
    Case(2, ["DESCRIBE TOPIC t"],
         {"replica_id": -1, "topics": topics(partitions=[{"timestamp": -2}])},
         others=([READER], ["CREATE TOPIC t"], ["DESCRIBE TOPIC m…"], NODE)),
    Case(3, ["DESCRIBE TOPIC t"],
         {"topics": named(*TOPICS, "__consumer_offsets"), "allow_auto_topic_creation": False,
          **OPERATIONS},
         others=(["ALL TOPIC t", "DENY ALTER TOPIC *"], ["DESCRIBE TOPIC *"], ADMIN,
                 ["CREATE CLUSTER"], ["ALL CLUSTER"]),
         versions=range(4, 100)),
    Case(3, ["DESCRIBE TOPIC t"], {"topics": None}, versions=range(1, 100), shows=names("topics"),
         label="of all topics"),
    Case(3, ["DESCRIBE TOPIC t"], {"topics": topics(name=None)}, versions=range(12, 100),
         label="by id"),
    Case(3, ["DESCRIBE TOPIC auto…", "CREATE TOPIC auto…"],
         lambda version: {"topics": named(f"auto-{version}")}, label="that creates a topic"),
    Case(3, ["DESCRIBE TOPIC more…", "CREATE CLUSTER"],
         lambda version: {"topics": named(f"more-{version}")}, label="that creates any topic"),
    Case(8, [MEMBER, READER], {"group_id": "g", "topics": COMMITS}),
    Case(9, ["DESCRIBE GROUP g", "DESCRIBE TOPIC t"], offset_fetch(topics(partition_indexes=[0])),
         shows=fetched_offsets),
    Case(9, ["DESCRIBE GROUP g", "DESCRIBE TOPIC t"], offset_fetch(None), versions=range(2, 100),
         shows=fetched_offsets, label="of all topics"),
    Case(10, ["DESCRIBE GROUP g"], {"key": "g", "coordinator_keys": ["g", "c"]}),
    Case(10, ["DESCRIBE TRANSACTIONAL_ID x"],
         {"key_type": 1, "key": "x", "coordinator_keys": ["x", "y"]}, versions=range(1, 100),
         label="of a transaction"),
    *(Case(key, [MEMBER], G, others=(["DESCRIBE GROUP g"],)) for key in (11, 12, 14)),
    Case(13, [MEMBER], {**G, "members": [G]}),
    Case(15, ["DESCRIBE GROUP g"], {"groups": ["g", "c", "missing"], **OPERATIONS},
         others=(["ALL GROUP *"], [MEMBER], VIEWER)),
    Case(16, ["DESCRIBE GROUP g"], others=(VIEWER, [*VIEWER, "DENY ALL GROUP g"]),
         shows=names("groups", "group_id")),
    Case(17, [], {"mechanism": "PLAIN"}, BOTH),
    Case(18, [], {"client_software_name": "judge", "client_software_version": "1"}, BOTH),
    Case(19, ["CREATE TOPIC new", "DESCRIBE_CONFIGS TOPIC new"], CREATION, BOTH,
         others=(["CREATE CLUSTER"], ["CREATE TOPIC *"]), versions=range(5, 100),
         shows=lambda response: sorted((e.name, e.num_partitions, bool(e.configs))
                                       for e in response.topics)),
    Case(19, ["CREATE TOPIC new"], CREATION, BOTH, versions=range(5), label="without configs"),
    Case(20, ["DELETE TOPIC old"],
         {"topic_names": ["old", "u", "missing"], "topics": named("old", "u", "missing"),
          "timeout_ms": 9_000}, BOTH, others=(["DESCRIBE TOPIC *"],)),
    Case(20, ["DELETE TOPIC older"],
         {"topics": topics(["older", "u", "missing"], name=None), "timeout_ms": 9_000},
         others=(["DESCRIBE TOPIC *"],), versions=range(6, 100), label="by id"),
    Case(20, ["DELETE CLUSTER"], {"topic_names": ["missing"], "timeout_ms": 9_000}, BOTH,
         versions=range(6), label="of any topic"),
    Case(21, ["DELETE TOPIC t"], {"topics": topics(partitions=[{}]), "timeout_ms": 1_000},
         others=(["DELETE CLUSTER"],)),
    Case(22, ["WRITE TOPIC t"], {"transactional_id": None},
         others=(["IDEMPOTENT_WRITE CLUSTER"], [READER], ["ALL TOPIC a…"],
                 ["WRITE TOPIC ab…", "DENY WRITE TOPIC a…"], ["WRITE TOPIC a…", "DENY ALL TOPIC a"],
                 ["WRITE TOPIC t", "DENY WRITE TOPIC *"], ["WRITE TOPIC *", "DENY ALL TOPIC h…"])),
    Case(22, [OWNER], {"transactional_id": "x"}, others=(["WRITE TOPIC t"],),
         label="for transactions"),
    Case(23, ["DESCRIBE TOPIC t"], {"topics": topics(partitions=[{}])}, others=(NODE,)),
    Case(24, [OWNER, "WRITE TOPIC t"],
         {"v3_and_below_transactional_id": "x", "v3_and_below_producer_id": 4711,
          "v3_and_below_topics": topics([*TOPICS, "__consumer_offsets"], partitions=[0])},
         others=([OWNER, "WRITE TOPIC *"],), versions=range(4)),
    Case(24, NODE, {"transactions": [{**X, "topics": topics(partitions=[0])}]},
         others=([OWNER, "WRITE TOPIC *"],), versions=range(4, 100), label="from a broker"),
    Case(25, [OWNER, MEMBER], {**X, **G}),
    Case(26, [OWNER], X),
    Case(27, NODE, {"markers": [{**X, "topics": topics(["missing"], partition_indexes=[0, 1])}]},
         others=(ADMIN, ["WRITE TOPIC *"])),
    Case(28, [OWNER, MEMBER, READER], {**X, "group_id": "g", "topics": COMMITS}),
    Case(29, VIEWER, FILTER, BOTH),
    Case(30, ADMIN, {"creations": [acl("nobody", "READ TOPIC other")] * 2}, BOTH, (VIEWER,)),
    Case(31, ADMIN, {"filters": [FILTER] * 2}, BOTH, (VIEWER,)),
    Case(32, [f"DESCRIBE_CONFIGS {each}" for each in ON_CONFIGS], CONFIGS, BOTH,
         others=(["ALTER_CONFIGS TOPIC t", "DESCRIBE GROUP g"],)),
    Case(32, ["DESCRIBE_CONFIGS CLUSTER"], LOGGERS, BOTH, label="of loggers"),
    Case(33, [f"ALTER_CONFIGS {each}" for each in ON_CONFIGS], CONFIGS, BOTH),
    Case(34, ADMIN, {"dirs": [{"path": "/nowhere", "topics": topics(partitions=[0])}]}),
    Case(35, VIEWER, {"topics": topics(partitions=[0])}, shows=lambda it: len(it.results)),
    Case(36, [], None, BOTH),
    Case(37, ["ALTER TOPIC t"],
         {"topics": topics(count=2, assignments=None), "validate_only": True, "timeout_ms": 9_000},
         BOTH, (ADMIN,)),
    Case(38, [], {"max_lifetime_ms": -1}, BOTH, shows=error_code),
    Case(38, [], {"renewers": [{"principal_type": "Group", "principal_name": "g"}]},
         shows=error_code, label="with a bad renewer"),
    Case(38, ["CREATE_TOKENS USER User:ann"],
         {"owner_principal_type": "User", "owner_principal_name": "ann"}, BOTH,
         versions=range(3, 4), shows=error_code, label="for another user"),
    *(Case(key, [], None, BOTH, shows=error_code) for key in (39, 40)),
    Case(41, [], shows=error_code),
    Case(41, [], None, (CONTROLLER,), label="on a controller"),  # Kafka lists it, but fails
    Case(42, ["DELETE GROUP missing"], {"groups_names": ["missing", "g"]}, others=([MEMBER],)),
    Case(43, ADMIN, {"topic_partitions": topics(partitions=[0])}, BOTH, (["ALL TOPIC *"],)),
    Case(44, [f"ALTER_CONFIGS {each}" for each in ON_CONFIGS], CONFIGS, BOTH),
    Case(44, ["ALTER_CONFIGS CLUSTER"], LOGGERS, others=(NODE,), label="of a broker's loggers"),
    Case(44, NODE, LOGGERS, (CONTROLLER,), (["ALTER_CONFIGS CLUSTER"],),
         label="of a controller's loggers"),
    Case(45, ADMIN, {"topics": topics(partitions=[{"replicas": None}])}, BOTH),
    Case(46, VIEWER, {"topics": None}, BOTH),
    Case(47, ["DELETE GROUP g", READER],
         {**G, "topics": topics(partitions=[{"partition_index": 7}])}),
    Case(48, ["DESCRIBE_CONFIGS CLUSTER"], others=(VIEWER,)),
    Case(49, ["ALTER_CONFIGS CLUSTER"],
         {"entries": [{"entity": [{"entity_type": "user", "entity_name": "nobody"}]}],
          "validate_only": True}, BOTH, (ADMIN,)),
    Case(50, VIEWER, {"users": named("nobody")}),
    Case(51, ADMIN, {"deletions": named("nobody", mechanism=1)}, BOTH, (VIEWER,)),
    *(Case(key, NODE, ELSEWHERE, (CONTROLLER,), (ADMIN,))
      for key in (52, 53, 54, 56, 59, 62, 63, 67, 73, 82)),
    Case(55, VIEWER, {"topics": [{"topic_name": "__cluster_metadata", "partitions": [{}]}]}, BOTH),
    Case(57, ADMIN, {"feature_updates": [{"feature": "nothing", "max_version_level": 1}]}, BOTH),
    Case(58, NODE, envelope("admin"), (CONTROLLER,), (ADMIN,), shows=is_denied_inside),
    Case(58, NODE, envelope("nobody"), (CONTROLLER,), shows=is_denied_inside, label="for nobody"),
    Case(60, VIEWER, OPERATIONS, others=(["ALL CLUSTER"], ["CREATE CLUSTER"])),
    Case(60, ADMIN, {"endpoint_type": 2}, (CONTROLLER,), (VIEWER,), range(1, 100),
         label="of controllers"),
    Case(61, [READER], {"topics": topics(partition_indexes=[0])}, others=(["DESCRIBE TOPIC t"],)),
    Case(64, ADMIN, ELSEWHERE, BOTH, (NODE,)),
    Case(65, ["DESCRIBE TRANSACTIONAL_ID x", "DESCRIBE TOPIC t"], {"transactional_ids": ["x", "y"]},
         shows=lambda it: [e.topic for state in it.transaction_states for e in state.topics]),
    Case(66, ["DESCRIBE TRANSACTIONAL_ID x"], others=(VIEWER,),
         shows=names("transaction_states", "transactional_id")),
    Case(68, ["READ GROUP c", "DESCRIBE TOPIC t", "DESCRIBE TOPIC missing"],
         {**G, "group_id": "c", "member_epoch": 7, "subscribed_topic_names": ["t", "missing"]}),
    Case(69, ["DESCRIBE GROUP c", "DESCRIBE TOPIC t", "DESCRIBE TOPIC u"],
         {"group_ids": ["c", "g"], **OPERATIONS}),
    Case(71, []),
    Case(72, []),
    Case(74, ["DESCRIBE_CONFIGS CLUSTER"], others=(["DESCRIBE_CONFIGS TOPIC *"],)),
    Case(75, ["DESCRIBE TOPIC t"], {"topics": topics()}, others=(["ALL TOPIC *"],)),
    Case(75, ["DESCRIBE TOPIC t"], shows=names("topics"), label="of all topics"),
    *(Case(key, ADMIN, ELSEWHERE, BOTH, (NODE,)) for key in (80, 81)),
    Case(70, NODE, {"controller_id": 77}, (CONTROLLER,), (ADMIN,)),
]  # fmt: skip
