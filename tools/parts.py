"""The parts of the release suite. Run as a script, this prints their names.

A test file belongs to the first part that has a pattern for it. The last part takes every other
file, so the parts together leave nothing out. Each part should take at most 20 minutes on two
cores. It ends soonest if it has tests that compute beside tests that wait.
"""

from fnmatch import fnmatch

PARTS = {
    # Its test has a limit in real time, so nothing may run beside it.
    "many-partitions": "release/test_many_partitions.py",
    # Apache Kafka gives other results on a busy machine.
    "beside-kafka": "release/test_*_beside_kafka.py",
    "engine": """
        chaos/* engine/* record/* rules/* tiny/* wire/*
        release/test_chaos.py release/test_half_sent.py release/test_interrupts.py
        release/test_kill_rounds.py release/test_secured_mix.py release/test_tiny_*
        release/test_unclean_stops.py
    """,
    "clients": "cli/* interop/* simulator/* testing/* release/test_programs.py",
    "applications": """
        connect/* streams/* release/test_capture_* release/test_connect_* release/test_database_*
        release/test_mirror_* release/test_polling_* release/test_postgres_* release/test_streams*
    """,
    "experiments": """
        lab/experiments/* notebooks/test_experiments.py release/test_laboratory.py
        release/test_rehearsal.py release/test_watch.py lab/course/build_kafka/*
    """,
    "course": """
        lab/* notebooks/* release/test_chapter_programs.py release/test_class.py
        release/test_own_kafka.py release/test_questions.py release/test_scaling_out.py
    """,
    "site": """
        browser/test_firefox.py browser/test_first_click.py browser/test_site.py
        browser/test_workshop.py
    """,
    "widgets": "browser/* viz/*",
    "project": "*",
}
"""The patterns are relative to tests/."""


def part_of(file: str) -> str:
    """The part of a file, given by its path from the project's root."""
    inside = file.removeprefix("tests/")
    return next(
        part
        for part, patterns in PARTS.items()
        if any(fnmatch(inside, pattern) for pattern in patterns.split())
    )


if __name__ == "__main__":
    print(*PARTS)
