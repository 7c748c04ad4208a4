"""The broker process: it runs the brokers, and carries out the commands on its standard input."""

from __future__ import annotations

import json
import os
import signal
import sys
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import ExitStack
from difflib import get_close_matches
from functools import partial
from shutil import rmtree
from tempfile import mkdtemp
from typing import Any, NamedTuple, cast

from minikafka.engine.admin import Admin, NewTopic
from minikafka.engine.broker.api_table import APIS
from minikafka.engine.broker.settings.config import BrokerConfig
from minikafka.engine.broker.settings.file import read_arguments
from minikafka.engine.broker.settings.listeners import PLAINTEXT, Endpoint
from minikafka.engine.client.arguments import (
    INT32_MAX,
    TopicPartition,
    milliseconds,
    topic_name,
    whole_number,
)
from minikafka.engine.disk import system
from minikafka.engine.group import classic_member, consumer
from minikafka.engine.launch.serve import broker_driver, local_config, running_in_thread
from minikafka.engine.runtime.accepting import written
from minikafka.engine.runtime.tcp import Driver
from minikafka.engine.security import scram
from minikafka.testing import ERRORS, STOP
from minikafka.testing.faults import NO_PRODUCER_ID, OWN_CLIENT_ID, FaultyBroker, Rule, Rules
from minikafka.testing.security import listener_configs
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.leave_group import MemberIdentity

QUICK_GROUPS = {"group_initial_rebalance_delay_ms": 0, "offsets_topic_num_partitions": 1}
"""By default, a new group waits 3 s for more members, and the first group creates 50 partitions."""

MAX_BROKERS = 9
TIMEOUT_MS = 60_000
REPORTED = (*ERRORS.values(), KafkaError)


class State(NamedTuple):
    """The first line of input. A process that stops or is killed hands it to the next one."""

    brokers: int
    configs: Mapping[str, object]
    directory: str  # the test's working directory when it first started the broker
    security: tuple[str, Mapping[str, str], Mapping[str, str]]  # protocol, users, TLS configs
    temporary: str = ""
    listeners: Sequence[str] = ()  # by broker, once they have started
    counts: list[int] | None = None  # of the faults so far


class Commands:
    """The running brokers. `RunningBroker` calls the public methods, and documents them."""

    def __init__(self, stack: ExitStack, state: State) -> None:
        """Closing `stack` stops the brokers and deletes their temporary files."""
        self.faults = Rules()
        self.faults.counts = state.counts or []
        self.state = state._replace(temporary=state.temporary or mkdtemp(prefix="minikafka-"))
        stack.callback(rmtree, self.state.temporary, ignore_errors=True)
        self.running = stack.enter_context(ExitStack())

    def start(self) -> str:
        """Start the brokers, and return their addresses."""
        configs, login = _secured(self.state)
        self.drivers = _drivers(self.state, configs)
        for driver in self.drivers:
            cast(FaultyBroker, driver.node).faults = self.faults
            self.running.enter_context(running_in_thread(driver))
        if len(self.drivers) > 1:
            self._wait("startup", lambda member: member.is_ready(len(self.drivers)))
        if not self.state.listeners:
            self._add_users(self.state.security[1])
        listeners = [_listeners(broker) for broker, _ in self._brokers()]
        self.state = self.state._replace(listeners=listeners, counts=self.faults.counts)
        address = ",".join(str(driver.address) for driver in self.drivers)
        own = [list(broker.advertised_at)[-1] for broker, _ in self._brokers()]
        admin = Admin(own if login else address, client_id=OWN_CLIENT_ID, **login)
        self.admin = self.running.enter_context(admin)
        return address

    def _add_users(self, users: Mapping[str, str]) -> None:
        """Store each user's SCRAM credentials. Broker 1 is the controller."""
        for user, password in users.items():
            records = []
            for mechanism in scram.MECHANISMS:
                salt, iterations = os.urandom(16), scram.MIN_ITERATIONS
                salted = scram.salted_password(mechanism, password, salt, iterations)
                records.append(scram.credential(user, mechanism, salt, salted, iterations))
            with self.drivers[0].entered() as now:
                controller = cast(FaultyBroker, self.drivers[0].node)
                controller.decisions.propose(records, now, lambda now, error: None)
        count = len(users) * len(scram.MECHANISMS)
        self._wait("adding the users", lambda broker: len(broker.image.security) >= count)

    def leave(self, is_clean: bool) -> State:
        """Return the state for the next process. `main` then ends this one at once."""
        if is_clean:
            self.running.close()
        return self.state

    def create_topic(self, name: str, partitions: int) -> None:
        self.admin.create_topics([NewTopic(name, partitions)])
        self._wait(f"creating {name}", lambda broker: name in broker.image.topics)

    def fail_produce(
        self, error: str | int, topic: str | None, client_id: str | None, times: int | None
    ) -> int:
        if topic is not None:
            topic_name(topic)
        return self._add(
            Rule(
                "Produce",
                client_id,
                times,
                refuses=lambda batch: topic in (None, batch.topic),
                error=_error_code(error),
            )
        )

    def delay_response(self, api: str, ms: float, client_id: str | None, times: int | None) -> int:
        delay_ms = milliseconds(ms, "ms")
        if delay_ms < 0:
            raise ValueError(f"ms must be at least 0, not {ms}")
        return self._add(Rule(api, client_id, times, delay_ms=delay_ms))

    def lose_request(self, api: str, client_id: str | None, times: int | None) -> int:
        return self._add(Rule(api, client_id, times, loses_request=True))

    def lose_response(self, api: str, client_id: str | None, times: int | None) -> int:
        return self._add(Rule(api, client_id, times, loses_response=True))

    def fence_producer(self, topic: str, client_id: str | None) -> int:
        """Fence the producer id, not just its epoch, which a producer can bump on its own."""
        fenced = {
            batch.producer_id
            for broker, _ in self._brokers()
            for batch in broker.seen_batches
            if batch.topic == topic and client_id in (None, batch.client_id)
        } - {NO_PRODUCER_ID}
        if not fenced:
            raise ValueError(
                f"no idempotent producer{_with_id(client_id)} has sent records to {topic!r}; "
                "set enable.idempotence, and flush a record first"
            )
        return self._add(
            Rule(
                "Produce",
                client_id,
                times=None,
                refuses=lambda batch: batch.producer_id in fenced,
                error=ErrorCode.INVALID_PRODUCER_EPOCH,
            )
        )

    def count(self, number: int) -> int:
        return self.faults.counts[number]

    def heal(self) -> None:
        self.faults.clear()
        for broker, _ in self._brokers():
            broker.heal()

    def break_connections(self, client_id: str | None) -> int:
        _check_client_id(client_id)
        count = 0
        for broker, now in self._brokers():
            for channel, client in list(broker.clients.items()):
                if client_id in (None, client):
                    broker.disconnect(channel, now)
                    count += 1
        return count

    def end_session(self, group_id: str, client_id: str | None) -> None:
        self._wait(
            "loading the groups",
            lambda broker: all(shard.is_loaded for shard in broker.groups.shards.values()),
        )
        removed = []
        for broker, now in self._brokers():
            for shard in broker.groups.shards.values():
                if group := shard.groups.get(group_id):
                    members = [
                        MemberIdentity(member_id)
                        for member_id, member in group.members.items()
                        if client_id in (None, _client_id(member))
                    ]
                    removed += shard.member_group(group_id).leave(members, now)
        if not removed:
            raise ValueError(
                f"group {group_id!r} has no member{_with_id(client_id)}; "
                "poll until the consumer has joined"
            )

    def move_leader(self, topic: str, index: int) -> int:
        """Do what an operator would: put another replica first, and elect the preferred leader."""
        tp = TopicPartition.of((topic, index))
        partitions = self.admin.describe_topics([topic])[topic].partitions
        if index >= len(partitions):
            raise ValueError(f"{topic} has no partition {index}")
        replicas = partitions[index].replicas
        if len(replicas) == 1:
            raise ValueError(
                f"{tp} has only one replica; use the minikafka_cluster fixture or run_cluster()"
            )
        after = replicas.index(partitions[index].leader) + 1
        order = [*replicas[after:], *replicas[:after]]
        self.admin.reassign_partitions({tp: order})
        self.admin.elect_leaders([tp])

        def has_moved(broker: FaultyBroker) -> bool:
            image = broker.image.topics.get(topic)
            return image is not None and image.partitions[index].leader == order[0]

        self._wait(f"moving the leader of {tp}", has_moved)
        return order[0]

    def _add(self, rule: Rule) -> int:
        names = [api.name for api in APIS.values() if api.on_broker]
        if rule.api not in names:
            raise _unknown("API", rule.api, names)
        _check_client_id(rule.client_id)
        if rule.times is not None:
            whole_number("times", rule.times, INT32_MAX, least=1)
        return self.faults.add(rule)

    def _brokers(self) -> Iterator[tuple[FaultyBroker, int]]:
        """Yield each broker and the current time, while the broker's thread is paused."""
        for driver in self.drivers:
            with driver.entered() as now:
                yield cast(FaultyBroker, driver.node), now

    def _wait(self, what: str, is_done: Callable[[Any], bool]) -> None:
        """Wait until a condition holds on all brokers."""
        for driver in self.drivers:
            if not driver.wait(partial(is_done, driver.node), TIMEOUT_MS):
                raise TimeoutError(f"{what} took more than {TIMEOUT_MS} ms")


def _secured(state: State) -> tuple[dict[str, object], dict[str, Any]]:
    """The configs that users, TLS or an authorizer add for the brokers, and for their client."""
    protocol, users, tls = state.security
    given = {name.replace(".", "_"): value for name, value in state.configs.items()}
    if protocol == PLAINTEXT and ("listeners" in given or not given.get("authorizer_class_name")):
        return {}, {}
    if "listeners" in given:
        raise ValueError("listeners cannot be set together with users or tls")
    configs, login = listener_configs(protocol, users, given.get("super_users", ""))
    kept = {name: value for name, value in {**tls, **configs}.items() if name not in given}
    return kept | {"super_users": configs["super_users"]}, login


def _drivers(state: State, secured: Mapping[str, object]) -> list[Driver]:
    configs = {**QUICK_GROUPS, **state.configs}
    given, _ = read_arguments(configs)
    (data,) = BrokerConfig.of(log_dirs=given.get("log.dirs", [state.temporary])).log_dirs
    data = os.path.join(state.directory, data)
    if whole_number("brokers", state.brokers, MAX_BROKERS, least=1) > 1:
        from minikafka.testing.cluster import cluster_drivers  # not needed for a single broker

        return cluster_drivers(state.brokers, configs, data, state.listeners, secured)
    configs |= secured
    if state.listeners:
        configs["listeners"] = state.listeners[0]
    return [broker_driver(local_config(configs), data, None, None, FaultyBroker)]


def _listeners(broker: FaultyBroker) -> str:
    """The broker's `listeners` config, with the ports that it has got."""
    return ",".join(
        f"{listener.name}://{written(listener.endpoint.host, Endpoint.parse(address).port)}"
        for listener, address in zip(
            broker.static.every_listener, broker.advertised_at, strict=True
        )
    )


def _client_id(member: classic_member.Member | consumer.Member) -> str:
    return (member if isinstance(member, classic_member.Member) else member.metadata).client_id


def _error_code(error: object) -> ErrorCode:
    codes = [code for code in ErrorCode if code is not ErrorCode.NONE]
    for code in codes:
        if error == code.name or (type(error) is int and error == code):
            return code
    raise _unknown("error", error, [code.name for code in codes])


def _unknown(what: str, given: object, names: Collection[str]) -> ValueError:
    spellings = {name.lower(): name for name in names}
    similar = get_close_matches(str(given).lower(), spellings, n=1)
    hint = f"; did you mean {spellings[similar[0]]!r}?" if similar else ""
    return ValueError(f"the broker has no {what} {given!r}{hint}")


def _check_client_id(client_id: object) -> None:
    if not isinstance(client_id, str | None):
        raise TypeError(f"client_id must be a str, not {client_id!r}")


def _with_id(client_id: str | None) -> str:
    return "" if client_id is None else f" with client.id {client_id!r}"


def _report(command_id: int, result: object) -> None:
    outcome = "ok"
    if isinstance(result, Exception):
        kinds = (name for name, kind in ERRORS.items() if isinstance(result, kind))
        outcome, result = next(kinds, "ValueError"), str(result)
    print(json.dumps([command_id, outcome, result]), flush=True)


def main(state: State) -> None:
    """Carry out commands until the input ends."""
    # fsync takes most of the time in a short test, and nothing has to survive a power failure.
    for module, name in (os, "fsync"), (os, "fdatasync"), (system, "fsync"):
        setattr(module, name, lambda number: None)
    signal.signal(signal.SIGTERM, lambda *_: sys.exit())  # so that `with` deletes the files
    with ExitStack() as stack:
        commands = Commands(stack, state)
        while (line := sys.stdin.readline().strip()) not in ("", STOP):
            command_id, name, arguments = json.loads(line)
            try:
                _report(command_id, getattr(commands, name)(*arguments))
            except REPORTED as error:
                _report(command_id, error)
            if name == "leave":
                os._exit(0)  # like a kill: nothing is closed, written or deleted


if __name__ == "__main__":
    main(State(*json.loads(sys.stdin.readline())))
