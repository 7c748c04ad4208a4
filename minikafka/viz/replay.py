"""Runs with faults, and the short strings (*tokens*) that reproduce them.

      failover.7.12352.11000k3.11800c1-2

      story    seed   moment   11000 ms: kill broker 3   11800 ms: cut the link
                      (ms)                               between brokers 1 and 2

A token names a story (simulator/replay/stories.py) by its key in STORIES, by its name in the
current notebook, or with its module: `shop.tests:rush_hour`. Its acts have their short form
(simulator/replay/fault_phrases.py). A network's name follows the seed: `shop.7-one-rack.5000`.

      from minikafka.viz.replay import replay
      sim = replay("failover.7.12352.11000k3")      the simulator, stopped at that moment

      minikafka sim --at failover.7.12352.11000k3

A story may have settings: `shop~acks=1` is `shop(sim, acks=1)`. A TwoTheatres token has two groups
of them: `shop~acks=1~acks=all.7.5000.4000i3`.

People pass tokens around, so a token is only data. It opens built-in stories and those that the
user has passed as a story (viz/token_imports.py), and its size is limited. A run ends with its
story, which the token's acts can delay by at most three minutes.
"""

from __future__ import annotations

import json
import re
from collections.abc import Callable, Mapping
from dataclasses import astuple
from functools import partial, wraps
from inspect import isfunction, signature
from math import ceil
from numbers import Real
from typing import Any, NamedTuple
from urllib.parse import unquote
from weakref import WeakKeyDictionary

from minikafka.engine.admin import NewTopic
from minikafka.node import MS
from minikafka.ruleset import Rules
from minikafka.simulator.hardware import NETWORKS, Link
from minikafka.simulator.replay.fault_phrases import Act, parse_acts, quoted
from minikafka.simulator.replay.playback import ms_of
from minikafka.simulator.replay.stories import Story, check_acts, play, rack_of, with_settings
from minikafka.simulator.simulator import Simulator
from minikafka.support.numeric import plain
from minikafka.viz.kit.shortened_timeouts import shortens
from minikafka.viz.scene.scene import Scene, scene
from minikafka.viz.token_imports import allow, allowed


class Ending(NamedTuple):
    """A story that only lets time pass after its `opening`."""

    opening: Story
    ms: int
    aftermath_ms: int  # how long it continues after a fault


ENDINGS: WeakKeyDictionary[Story, Ending] = WeakKeyDictionary()
"""The stories that can fork from a checkpoint (forks.py)."""
AFTERMATH_MS = 16_000
"""Enough time for an election and a failover."""
LONGEST_MS = 90_000


def end_of(sim: Simulator, planned_us: int, aftermath_ms: int) -> int:
    """When a story in `ENDINGS` ends, in µs, given the faults so far."""
    faults = sim.trace.of("killed", "crashed", "paused", "cut", "stopped") if sim.trace else []
    needed_us = faults[-1].time + aftermath_ms * MS if faults else 0
    return max(planned_us, min(needed_us, LONGEST_MS * MS))


def then_runs(ms: int, aftermath_ms: int = AFTERMATH_MS) -> Callable[[Story], Story]:
    """A decorator that lets `ms` or more pass after a story, and enters it in `ENDINGS`."""

    def decorate(opening: Story) -> Story:
        @wraps(opening)
        def story(sim: Simulator) -> None:
            opening(sim)
            planned_us = sim.now + ms * MS
            while (left_us := end_of(sim, planned_us, aftermath_ms) - sim.now) > 0:
                sim.run(ms_of(left_us))

        ENDINGS[story] = Ending(opening, ms, aftermath_ms)
        return story

    return decorate


SHOP: dict[str, Any] = {"client_id": "shop", "metadata_recovery_strategy": "none"}
"""If a reader kills all brokers, the orders wait in the producer, and `send` does not raise."""


@then_runs(12_000)
@shortens({"request_timeout_ms": 3_000})
def failover(sim: Simulator) -> None:
    """A shop writes orders to three brokers, and billing reads them. Break something."""
    sim.cluster(brokers=3, group_initial_rebalance_delay_ms=0, offsets_topic_num_partitions=1)
    sim.admin().create_topics([NewTopic("orders", replicas=[[3, 1, 2], [1, 2, 3]])])
    shop = sim.producer(request_timeout_ms=3_000, **SHOP)
    billing = sim.consumer(
        client_id="billing",
        group_id="billing",
        auto_offset_reset="earliest",
        request_timeout_ms=3_000,
    )
    billing.subscribe("orders")
    sold = iter(range(1 << 30))
    sim.arrivals(0.006, lambda: shop.send("orders", b"tea", key=b"%d" % (next(sold) % 5)))

    def read() -> None:
        billing.poll()
        sim.call_later(50, read)

    read()


@then_runs(20_000, aftermath_ms=33_000)  # its clients wait 30 s for a silent broker
def kafka_failover(sim: Simulator) -> None:
    """The shop with one partition, and with no timeout shortened."""
    sim.cluster(brokers=3)
    sim.admin().create_topics([NewTopic("orders", replicas=[[3, 1, 2]])])
    shop = sim.producer(**SHOP)
    billing = sim.consumer(client_id="billing", auto_offset_reset="earliest")
    billing.assign([("orders", 0)])
    sim.arrivals(0.004, lambda: shop.send("orders", b"tea"))
    sim.arrivals(0.02, billing.poll)


@then_runs(25_000)
def election(sim: Simulator) -> None:
    """Three nodes without clients."""
    sim.cluster(brokers=3)


STORIES: dict[str, Story] = {each.__name__: each for each in (failover, kafka_failover, election)}


MAX_TOKEN_LENGTH = 4_000
MAX_ACTS = 64
"""The limit for a token. A theatre plays one run for each act."""


class Take(NamedTuple):
    """A parsed token: a story, its seed, its acts, and optionally a moment."""

    story: str
    seed: int = 7
    acts: tuple[Act, ...] = ()
    at_ms: int | None = None
    network: Link | str | None = None

    @property
    def world(self) -> str:
        """The seed and the network, as a token has them."""
        if isinstance(self.network, Link):
            fields = (quoted(json.dumps(value)) for value in astuple(self.network))
            return f"{self.seed}-link={','.join(fields)}"
        return f"{self.seed} {self.network or ''}".strip().replace(" ", "-")

    def __str__(self) -> str:
        at = "" if self.at_ms is None else str(self.at_ms)
        return ".".join([self.story, self.world, at, *map(str, self.acts)])

    @classmethod
    def parse(cls, token: str) -> Take:
        """Raises ValueError."""
        if len(token) > MAX_TOKEN_LENGTH:
            raise ValueError(f"a token has at most {MAX_TOKEN_LENGTH:,} characters")
        # Module names contain dots too.
        act = r"\.\d+[a-z](?:\d*[@=][\w%-]+|[\d-]*)"
        world = rf"(-?\d+)(?:-({'|'.join(NETWORKS).replace(' ', '-')}|link=[\w%,-]+))?"
        found = re.fullmatch(rf"(.+?)\.{world}\.(\d{{0,12}})((?:{act})*)", token.strip())
        if found is None or not found[1].isprintable():
            raise ValueError(f"{token!r} is not a valid token; example: failover.7.12352.11000k3")
        story, seed, network, at, acts = found.groups()
        parsed = tuple(map(Act.parse, acts.split(".")[1:]))
        if len(parsed) > MAX_ACTS or story.count("~") > 2:
            raise ValueError(f"a token has at most {MAX_ACTS} acts and two groups of settings")
        return cls(story, int(seed), parsed, int(at) if at else None, _network_in(network))

    def at(self, at_ms: float | None) -> Take:
        """The same run at another moment. It is rounded up, so an event at `at_ms` has happened."""
        if at_ms is None:
            return self
        if not isinstance(at_ms, Real) or not 0 <= at_ms < 1e12:
            raise ValueError(f"at_ms must be a number of milliseconds, at least 0, not {at_ms!r}")
        return self._replace(at_ms=ceil(at_ms))

    @property
    def sides(self) -> list[Take]:
        """The two runs in a TwoTheatres token. Any other token has one."""
        name, *groups = self.story.split("~")
        return [self._replace(story=f"{name}~{group}") for group in groups] or [self]


def _network_in(text: str | None) -> Link | str | None:
    """The network that a token names. Raises ValueError."""
    if text is None or not text.startswith("link="):
        return text and text.replace("-", " ")
    try:
        return Link(*map(_value, unquote(text.removeprefix("link=")).split(",")))
    except TypeError as error:
        raise ValueError(f"the token's link is not valid: {error}") from None


def settings_text(settings: Mapping[str, Any]) -> str:
    """Settings as part of a token, such as "~acks=all,unclean=true"."""

    def text(value: Any) -> str:
        is_word = isinstance(value, str) and _value(value) == value
        written = value if is_word else json.dumps(value, skipkeys=True, default=lambda _: "?")
        return quoted(written)

    return "~" + ",".join(f"{name}={text(value)}" for name, value in plain({**settings}).items())


def settings_in(name: str) -> list[dict[str, Any]]:
    """The groups of settings after the name of a story."""
    groups = [[pair.partition("=") for pair in each.split(",")] for each in name.split("~")[1:]]
    return [{key: _value(unquote(text)) for key, _, text in pairs if key} for pairs in groups]


def _value(text: str) -> Any:
    try:
        return json.loads(text)
    except ValueError, RecursionError:
        return text


def name_of(story: Story) -> str:
    """The name in a token of a story that the user has passed. From now on, tokens may run it."""
    allow(story)
    known = [name for name, each in STORIES.items() if each is story]
    name = getattr(story, "__qualname__", "story")
    module = getattr(story, "__module__", "__main__")
    if known:
        return known[0]
    return name if module == "__main__" and name not in STORIES else f"{module}:{name}"


def is_token(text: str) -> bool:
    """Whether a string is a token, and not just the name of a story such as `shop.tests:rush`."""
    return "." in text.rpartition(":")[2]


def find(name: str, story: Story | None = None) -> Story:
    """The story with this name, or `story` instead, with the name's settings. Raises ValueError."""
    if story is not None and not (isfunction(story) and len(signature(story).parameters) > 1):
        return story  # it takes no settings, or already has them
    found, groups = story or _built_in_or_allowed(name.partition("~")[0]), settings_in(name)
    if not groups:
        return found
    if len(groups) > 1:
        sides = " or ".join(side.story for side in Take(name).sides)
        raise ValueError(f"{name} names two runs; use TwoTheatres, or choose {sides}")
    return with_settings(found, groups[0])


def _built_in_or_allowed(name: str) -> Story:
    story: Story | None = STORIES.get(name.removeprefix(f"{__name__}:")) or allowed(name)
    if story is None:
        raise ValueError(
            f"no story {name!r}; use {', '.join(STORIES)}, or the name of a function "
            "that this process has already shown in a theatre. To run any other story that you "
            "trust, pass story=FUNCTION or --story MODULE:FUNCTION, as in "
            "replay(TOKEN, story=FUNCTION) or Theatre(story=FUNCTION, token=TOKEN)"
        )
    return story


def replay(
    token: str,
    story: Story | Simulator | None = None,
    rules: Rules = None,
    at_ms: float | None = None,
) -> Simulator:
    """Run a token up to its moment, or up to `at_ms`.

    On its own, a token opens only a built-in story, or a function that this process has already
    shown in a theatre. Pass any other function as `story`, which gets the token's settings. For a
    token from `Theatre(sim)`, pass `sim`. A token names no rule, so pass the `rules` that its
    theatre had.
    """
    from minikafka.viz.instruments.theatre.forks import Forks  # imported here to avoid a cycle

    take = Take.parse(token).at(at_ms)
    if isinstance(story, Simulator):
        sim = Forks(story, story.seed, rules).play(parse_acts(take.acts), take.at_ms)
    else:
        shown = partial(_showing_failures, find(take.story, story))
        sim = play(shown, take.seed, take.acts, take.at_ms, rules, take.network)
    past = [act for act in take.acts if take.at_ms is None or act.at_ms < take.at_ms]
    check_acts(past, sim, sim.now)
    return sim


def _showing_failures(story: Story, sim: Simulator) -> None:
    sim._failures.is_judged = True
    story(sim)


def scene_of(sim: Simulator) -> Scene:
    """The scene of a simulator's trace, with its racks and its controllers' timeouts."""
    if sim.trace is None:
        raise ValueError(f"{sim!r} has no trace; create it with trace=True")
    result = scene(sim.trace)
    if hosts := [
        host for host in sim.cluster_hosts() if host.name in result.quorum and host._is_engine
    ]:
        config = hosts[0].node.quorum.config
        result.fetch_timeout_us = config.controller_quorum_fetch_timeout_ms * 1_000
        result.session_timeout_us = hosts[0].node.config.broker_session_timeout_ms * 1_000
    result.racks = {host.name: rack for host in sim.broker_hosts() if (rack := rack_of(host))}
    return result
