"""The public API that was recorded for earlier releases is still available.

Four releases had the version 0.1.0. The files of all but the first also name their commit.
"""

from __future__ import annotations

from pathlib import Path

import pytest

from .api import api, broken

RELEASES = sorted(Path(__file__).parent.glob("api-*.txt"))


@pytest.mark.parametrize("release", RELEASES, ids=lambda path: path.stem)
def test_what_a_release_offered_is_still_there(release: Path) -> None:
    lost = broken(release.read_text(encoding="utf-8").splitlines(), api())
    advice = "Users rely on these. Keep the old form working, and do not edit the record:"
    assert not lost, "\n".join([advice, *lost])


EARLIER_IMPORTS = {
    "engine.admin": "Acl",
    "engine.security.scram": "client",
    "lab.course.billing": "run",
    "lab.course.databases": "Database",
    "lab.course.exercises.chapter_20": "SHOP",
    "lab.course.librdkafka": "has_librdkafka, has_trustme",
    "lab.course.processes": "RealCluster, still_of",
    "lab.course.scratch.judging": "Run, batch",
    "lab.course.scratch.stories.coordinator": "start_pair",
    "lab.course.scratch.stories.failover": "shop",
    "lab.course.scratch.stories.partitions": "lone_replica",
    "lab.course.scratch.stories.raft": "Voter, elect, lead, stand, start, vote",
    "lab.course.scratch.way": "follow_record",
    "simulator.hardware": "Link",
}
"""What the chapters imported from internal modules before they had public names."""


@pytest.mark.parametrize("module", EARLIER_IMPORTS)
def test_a_readers_copy_of_a_chapter_can_still_import_its_helpers(module: str) -> None:
    exec(f"from minikafka.{module} import {EARLIER_IMPORTS[module]}", {})


@pytest.mark.parametrize(
    ("old", "new", "reason"),
    [
        ("f(a, b=...)", "f(a, b=..., c=..., *, d=...)", None),
        ("f(a, *, b=...)", "f(a, **configs)", None),
        ("f(a)", "g(a)", "it is gone"),
        ("f(a)", "f(a, b)", "missing a required argument: 'b'"),
        ("f(a=...)", "f(a)", "missing a required argument: 'a'"),
        ("f(a, b)", "f(b, a)", "the place of a is now that of b"),
        ("f(a=...)", "f(*, a=...)", "too many positional arguments"),
        ("f(a)", "f(b)", "the place of a is now that of b"),
        ("f(*parts)", "f(*parts, more=...)", None),
        ("$ m make NAME --of -a", "$ m make --and --of -a", None),
        ("$ m make NAME --of", "$ m make NAME PLACE", "--of is gone, needs PLACE"),
        ("producer config linger.ms", "producer config acks", "it is gone"),
    ],
)
def test_a_broken_promise_is_named(old: str, new: str, reason: str | None) -> None:
    assert broken([old], [new]) == ([f"{old}: {reason}"] if reason else [])
