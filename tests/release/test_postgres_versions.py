"""The database connectors on the oldest and the newest PostgreSQL, and on one that is too old."""

import os
import subprocess
import sys
from contextlib import contextmanager
from itertools import product
from math import inf
from pathlib import Path
from unittest.mock import patch

import pytest

from minikafka.connect.connectors import postgres_catalog
from minikafka.connect.connectors.databases import PostgresSource
from minikafka.engine.config import ConfigError
from tests.connect.databases import Driver, Postgres, postgres_server
from tests.connect.test_capture import FULL, NAMED, PARTITIONED, PLAIN, THEIRS, Copy, fails

pytestmark = pytest.mark.real_time

OLDEST, NEWEST = 14, 18
ADD = "ALTER TABLE t ADD twice int GENERATED ALWAYS AS (2 * id) {}".format
STORED = (
    f"{FULL}; {ADD('STORED')}",
    f"{PLAIN}; {ADD('STORED')}; ALTER TABLE t DROP CONSTRAINT t_pkey, ADD PRIMARY KEY (twice)",
    f"{PARTITIONED}; {ADD('STORED')}; ALTER TABLE t0 REPLICA IDENTITY FULL",
    f"""{PLAIN}; {ADD("STORED NOT NULL UNIQUE")};
        ALTER TABLE t REPLICA IDENTITY USING INDEX t_twice_key""",
)
VIRTUAL = f"{FULL}; {ADD('VIRTUAL')}"
WITH_COLUMNS = (
    "CREATE PUBLICATION p WITH (publish_via_partition_root, publish_generated_columns = stored)"
)
CAUSE = "its replica identity has the generated column twice"
SINCE_15 = (
    "(narrow_publication_gets_a_warning and not inserts) or narrowed_later"
    " or (first_partition_later and SCHEMA) or (keeps_a_value and (-1234-None or -1200-1200))"
    " or filter_or_column_list"
)
"""These cases need row filters, column lists, a published schema, or a negative scale."""


def run_the_connectors_tests(version, *options):
    files = [f"test_{name}.py" for name in ("capture", "databases", "polling", "sink_values")]
    run = subprocess.Popen(
        [sys.executable, "-m", "pytest", "-q", "-m", "not release", *options, *files],
        cwd=Path(__file__).parents[1] / "connect",
        env=os.environ | {"MINIKAFKA_POSTGRES": str(version), "MINIKAFKA_NO_SKIP": "1"},
    )
    return run.wait()  # at Ctrl-C, `subprocess.call` would kill it before it stops its server


def test_the_oldest_version_passes_the_connectors_tests():
    assert run_the_connectors_tests(OLDEST, "-k", f"not ({SINCE_15})") == 0


def test_the_newest_version_passes_the_connectors_tests():
    assert run_the_connectors_tests(NEWEST) == 0


def test_an_older_version_is_refused_before_anything_is_created():
    with postgres_server(OLDEST - 1) as server:
        db = Postgres(server, "postgres")
        db(PLAIN)
        refusal = pytest.raises(ConfigError, match=r"PostgreSQL 14 or newer, not 13\.")
        with refusal, Driver(PostgresSource, db.capture) as task:
            task.poll()
        assert db("SELECT * FROM pg_publication") == db("SELECT * FROM pg_replication_slots") == []


# --- generated columns in a replica identity ---
@pytest.fixture(scope="module")
def server():
    with postgres_server(NEWEST) as running:
        yield running


@contextmanager
def capture(server, tables, settings):
    db = server.database()
    db(tables)
    made = Copy(db, settings)
    try:
        yield made
    finally:
        made.task.call("stop")


def can_write(db):
    return db("UPDATE t SET n = 5 RETURNING n") == db("DELETE FROM t RETURNING n") == [(5,), (5,)]


def test_a_named_table_is_refused_and_stays_writable(server):
    for tables in *STORED, VIRTUAL, f"{VIRTUAL}; {WITH_COLUMNS}":
        with capture(server, tables, NAMED) as made:
            fails(made, CAUSE)
            assert can_write(made.db)


def test_a_later_table_with_rows_fails_the_task_and_stays_writable(server):
    other = "CREATE TABLE other (id int PRIMARY KEY); INSERT INTO other VALUES (7)"
    with capture(server, other, {}) as made:
        assert made.ops() == [("r", 7)]
        made.db(f"{VIRTUAL}; INSERT INTO other VALUES (8)")
        fails(made, CAUSE)
        assert can_write(made.db)


def test_a_future_partition_with_a_generated_key_stays_writable(server):
    tables = f"""CREATE TABLE t (id int, n int) PARTITION BY RANGE (id); {ADD("STORED")};
        ALTER TABLE t ADD PRIMARY KEY (id, twice); CREATE TABLE other (id int PRIMARY KEY)"""
    for earlier in "", "CREATE PUBLICATION own FOR TABLE t WITH (publish_via_partition_root)":
        with capture(server, f"{tables}; {earlier}", {"slot_name": "own"}) as made:
            made.poll()
            made.db("CREATE TABLE t0 PARTITION OF t DEFAULT; INSERT INTO t VALUES (1), (2)")
            assert can_write(made.db)


def test_a_table_that_gets_a_generated_column_is_taken_out(server):
    with capture(server, FULL, {}) as made:
        made.poll()
        made.db(ADD("VIRTUAL"))
        fails(made, CAUSE)
        assert can_write(made.db)


def publish_regardless(made):
    """Do what releases before 0.3.0 did, and what any release does before PostgreSQL 18."""
    with patch.multiple(postgres_catalog, GENERATED_SINCE=inf, COMMENT=""):
        made.task.poll()
    with pytest.raises(Exception, match="must not contain unpublished generated columns"):
        can_write(made.db)
    made.restart()


def test_a_table_that_an_earlier_release_has_published_is_taken_out(server):
    for tables, settings in product((*STORED, VIRTUAL), ({}, NAMED)):
        with capture(server, tables, settings) as made:
            publish_regardless(made)
            fails(made, CAUSE)
            assert can_write(made.db)


def test_such_a_table_is_also_taken_out_if_no_offsets_were_stored(server):
    earlier = "CREATE PUBLICATION p FOR TABLE t WITH (publish_via_partition_root)"
    for tables in *STORED, VIRTUAL:
        with capture(server, f"{tables}; {earlier}", NAMED) as made:
            fails(made, CAUSE)
            assert can_write(made.db)


def test_such_a_table_is_also_taken_out_if_the_settings_exclude_it_now(server):
    tables = f"{VIRTUAL}; CREATE TABLE other (id int PRIMARY KEY)"
    with capture(server, tables, {"publication_name": "p"}) as made:
        made.settings["table_exclude_list"] = "public.t"  # from its restart on
        publish_regardless(made)
        assert made.poll() == [] and can_write(made.db)


def test_what_an_administrator_has_hidden_stays_hidden_after_the_repair(server):
    tables = f"{VIRTUAL}; CREATE PUBLICATION p FOR TABLE t (id) WHERE (id > 5)"
    with capture(server, tables, NAMED) as made:
        made.poll()
        made.db("ALTER TABLE t REPLICA IDENTITY DEFAULT")
        made.restart()
        made.poll()
        assert made.rows == {12: {"id": 12}} and can_write(made.db)


def test_a_user_who_may_not_take_a_table_out_gets_a_warning(server):
    tables = f"""{VIRTUAL}; CREATE PUBLICATION p FOR TABLE t; CREATE ROLE cdc LOGIN REPLICATION;
        GRANT USAGE ON SCHEMA public TO cdc; GRANT SELECT ON t TO cdc"""
    with capture(server, tables, NAMED | {"database.user": "cdc"}) as made:
        assert made.ops() == [("r", 1), ("r", 12)]
        assert "refuses to update public.t while p has it" in str(made.task.context.warnings)


def test_the_upgrade_step_keeps_the_table(server):
    with capture(server, VIRTUAL, NAMED) as made:
        publish_regardless(made)
        made.db("ALTER TABLE t REPLICA IDENTITY DEFAULT")
        assert can_write(made.db)
        assert made.ops() == [("u", 1), ("u", 12), ("d", 1), ("d", 12)]


def test_a_copy_has_a_generated_column_that_a_column_list_names(server):
    tables = f"{STORED[1]}; CREATE PUBLICATION p FOR TABLE t (id, n, twice)"
    with capture(server, tables, NAMED) as made:
        made.check()
        assert sorted(made.rows) == [2, 24] and can_write(made.db)


def test_a_publication_with_generated_columns_gives_a_whole_copy(server):
    for tables in STORED:
        with capture(server, f"{tables}; {WITH_COLUMNS}", NAMED) as made:
            made.check()
            made.db("UPDATE t SET id = id + 1")
            made.check()
            assert [row["twice"] for row in made.rows.values()] == [4, 26]


def test_a_generated_column_outside_the_identity_is_only_left_out(server):
    with capture(server, f"{PLAIN}; {ADD('VIRTUAL')}", NAMED) as made:
        made.poll()
        assert made.rows[1] == {"id": 1, "n": 1}
        assert can_write(made.db)
        assert made.ops() == [("u", 1), ("u", 12), ("d", 1), ("d", 12)]


def test_an_administrators_publication_is_left_alone_with_a_warning(server, caplog):
    with capture(server, f"{VIRTUAL}; CREATE PUBLICATION p FOR TABLE t", THEIRS) as made:
        assert made.ops() == [("r", 1), ("r", 12)]
        assert "an unpublished generated column in it, so PostgreSQL refuses" in caplog.text
        assert made.db("SELECT tablename FROM pg_publication_tables") == [("t",)]
