"""Chooses the tables to capture, and keeps the publication in step with them.

PostgreSQL refuses to update a published table that has no replica identity. Such a table is
therefore never added, and is taken out when it loses its identity. A new partition inherits a
primary key, but not REPLICA IDENTITY FULL. A partitioned table without a key is therefore published
one partition at a time, each when it has an identity. Since PostgreSQL 18, an identity does not
count if it has a generated column that the publication leaves out.

A publication that lacks `publish_via_partition_root` names a partition in each change. If the
settings choose that partition, it counts as a table of its own, as in Debezium.

A chosen table that cannot be captured fails the task when it gets its first row, so a migration
may create a table and then add its key or grant the rights to it. It is an error even without rows
at the connector's first start, or if `table.include.list` names it without a wildcard. PostgreSQL
replicates no unlogged or foreign table, so such a table is left out with a warning, unless it is
named. `table.exclude.list` also excludes a table's partitions, unless they are named or already
published.

    an administrator's publication     the task
    lacks a table                      fails if `table.include.list` names it without a wildcard,
                                       and otherwise warns
    has a row filter or a column list  warns. A copy has only the published rows and columns
    lacks insert, update or delete     warns, unless `skipped.operations` has that operation.
                                       Without delete, a target keeps a dropped partition's rows
    lacks truncate                     warns, and fails when a table is truncated
    lacks publish_via_partition_root   gives each partition its own topic, unless the settings
                                       choose only the parent, or name it without a wildcard

Before PostgreSQL 18, a table whose whole key is generated is captured with a warning. Its records
have no key, so a sink cannot apply its updates and deletes.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import cache, partial
from types import SimpleNamespace
from typing import Any

from psycopg.errors import InsufficientPrivilege
from psycopg.rows import kwargs_row
from psycopg.sql import SQL, Identifier

from minikafka.connect.connectors.postgres_config import PostgresConfig, matches
from minikafka.connect.exclusions import EXPRESSIONS, check_exclusions
from minikafka.engine.config import ConfigError

Relation = Any
"""A row of RELATIONS. A chosen table also has `parts`: its partitions with rows, or else itself."""

GENERATED_SINCE = 18_00_00
"""The first version of PostgreSQL that can publish generated columns."""
VERSION = """SELECT count(*) || ' ' || sum(xmin::text::int8) FROM (
    SELECT xmin FROM pg_class WHERE relpersistence <> 't'
    UNION ALL SELECT xmin FROM pg_attribute WHERE attnum > 0
        AND attrelid NOT IN (SELECT oid FROM pg_class WHERE relpersistence = 't')
    UNION ALL SELECT xmin FROM pg_index WHERE indisreplident
    UNION ALL SELECT xmin FROM pg_namespace UNION ALL SELECT xmin FROM pg_inherits
    UNION ALL SELECT xmin FROM pg_enum UNION ALL SELECT xmin FROM pg_publication
    UNION ALL SELECT xmin FROM pg_depend WHERE refclassid = 'pg_publication'::regclass) entries"""
"""It changes with each entry that RELATIONS reads, and is cheap enough for every poll."""
COMMENT = "created by minikafka"
"""It tells a publication that a task has created from an administrator's."""
CREATE = """CREATE PUBLICATION {0} WITH (publish_via_partition_root);
COMMENT ON PUBLICATION {0} IS {1}"""
PUBLICATION = """SELECT *, xmin::text AS version, obj_description(oid, 'pg_publication') AS comment
FROM pg_publication WHERE pubname = %s"""
TERMS = """SELECT schemaname, tablename, to_jsonb(p) AS terms FROM pg_publication_tables p
WHERE pubname = %s"""
FILES = "SELECT relfilenode AS file, xmin::text AS writer FROM pg_class"
HAS_ROWS = "SELECT FROM unnest(%s::oid[]) part WHERE pg_relation_size(part) > 0"
"""It needs no right to the table, and also sees a row that was deleted again."""
RELATIONS = """
SELECT c.oid, nspname AS schema, relname AS name, nspname || '.' || relname AS title,
    c.oid || ' ' || nspname || '.' || relname AS label, relkind = 'p' AS is_partitioned,
    relpersistence = 'p' AND relkind <> 'f' AS is_logged, relreplident = 'f' AS is_full,
    relfilenode AS file, reltablespace AS space, c.xmin::text AS writer, relnatts AS width, a.*,
    has_table_privilege(c.oid, 'SELECT') AND has_schema_privilege(n.oid, 'USAGE')
        AND NOT row_security_active(c.oid) AS is_readable,
    reltuples < 0 AS lacks_statistics, inhparent AS parent, link.xmin::text AS attached,
    -- ATTACH PARTITION rewrites the entries of the columns, but not those of the system columns.
    (SELECT count(DISTINCT xmin || ' ' || cmin) = 1 FROM pg_attribute
        WHERE attrelid = c.oid AND relispartition) AS began_empty,
    (SELECT xmin::text::int8 FROM pg_attribute WHERE attrelid = c.oid AND attnum = -1) AS creator,
    coalesce(k.names, '{}') AS keys, k.constraint, k.is_reordered OR relreplident = 'i' AS odd_key,
    k.indimmediate IS FALSE AS is_deferrable,
    relreplident = 'f' OR relreplident <> 'n' AND k.indimmediate IS TRUE AS has_identity,
    (SELECT oid FROM pg_publication_rel WHERE prrelid = c.oid AND prpubid = %(oid)s) AS entry,
    -- A row filter or a column list. PostgreSQL 14 lacks these two columns.
    (SELECT jsonb_strip_nulls(to_jsonb(r)) ?| '{prqual,prattrs}' FROM pg_publication_rel r
        WHERE prrelid = c.oid AND prpubid = %(oid)s) AS is_narrowed,
    n.schema_entries
FROM pg_class c
JOIN (SELECT oid, nspname, array(SELECT objid FROM pg_depend
        WHERE refclassid = 'pg_namespace'::regclass AND refobjid = s.oid INTERSECT
        SELECT objid FROM pg_depend WHERE refclassid = 'pg_publication'::regclass
        AND refobjid = %(oid)s) AS schema_entries
    FROM pg_namespace s WHERE nspname !~ '^pg_' AND nspname <> 'information_schema' OFFSET 0
) n ON n.oid = relnamespace
LEFT JOIN LATERAL (SELECT inhparent, xmin FROM pg_inherits
    WHERE inhrelid = c.oid AND relispartition LIMIT 1) link ON true
LEFT JOIN LATERAL (
    SELECT indimmediate, array(SELECT attname FROM pg_attribute WHERE attrelid = c.oid
            AND attnum = ANY(indkey[0:indnkeyatts - 1]) ORDER BY attnum) AS names,
        EXISTS(SELECT FROM generate_series(1, indnkeyatts - 1) i
            WHERE indkey[i] < indkey[i - 1]) AS is_reordered,
        (SELECT oid FROM pg_constraint WHERE conrelid = c.oid AND contype = 'p') AS constraint
    FROM pg_index WHERE indrelid = c.oid
        AND CASE relreplident WHEN 'i' THEN indisreplident ELSE indisprimary END LIMIT 1) k ON true,
LATERAL (
    SELECT coalesce(json_object_agg(attname, ARRAY[attnum, f.xmin::text::int8] ORDER BY attnum),
            '{}') AS columns,
        coalesce(array_agg(attname) FILTER (WHERE atthasmissing), '{}') AS filled,
        coalesce(max(attnum) FILTER (WHERE NOT atthasmissing
            AND (atthasdef OR attidentity <> '' OR typtype = 'd')), 0) AS last_computed,
        array_agg(attname) FILTER (WHERE attgenerated NOT IN ('', %(generated)s)) AS generated,
        bool_or(typcategory = 'D' AND typname NOT IN ('date', 'timestamptz')) AS has_times,
        bool_or(typcategory NOT IN ('B', 'D', 'N', 'S') AND typname <> 'bytea'
            OR typname IN ('money', 'oid', 'timetz')) AS has_texts,
        coalesce(array_agg(DISTINCT label) FILTER (WHERE label IS NOT NULL), '{}') AS labels
    FROM pg_attribute f CROSS JOIN LATERAL (SELECT * FROM pg_type WHERE oid = atttypid LIMIT 1) t
    LEFT JOIN LATERAL (SELECT oid || enumlabel AS label FROM pg_enum
        WHERE enumtypid IN (atttypid, typelem, typbasetype) OFFSET 0) e ON true
    WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped) a
WHERE relkind IN ('r', 'p', 'f')
ORDER BY 2, 3"""
"""LIMIT and OFFSET fix the order of the joins, because the catalog's statistics may be stale."""


class Catalog:
    """What the server's catalog said at the last `read`."""

    def __init__(
        self, connection: Any, config: PostgresConfig, name: str, warn: Callable[[str], None]
    ) -> None:
        self.config, self.name, self.warn = config, name, warn
        self.cursor = connection.cursor(row_factory=kwargs_row(SimpleNamespace))
        self.adds = config.publication_autocreate_mode == "filtered"
        self.wants = cache(partial(_wants, config))
        self.relations: dict[int, Relation] = {}
        self.tables: dict[int, Relation] = {}
        """The relations that the settings choose."""
        self.unused_exclusions: list[str] = []
        """The entries of table.exclude.list that match no relation."""
        self.publication: Any = None
        self.left_out: list[str] = []
        """Why the last `publish` has omitted tables that are not meant to be replicated."""
        self._waiting: list[tuple[Relation, str]] = []  # the others that it has omitted, and why
        self._has_created = False
        self._added: list[Relation] = []

    def is_named(self, table: Relation) -> bool:
        """Whether table.include.list names the table without a wildcard."""
        plain = [each for each in self.config.table_include_list if not {*each} & {"*", "+"}]
        return matches(tuple(plain), table.title)

    def read(self) -> None:
        self.publication = found = self.cursor.execute(PUBLICATION, (self.name,)).fetchone()
        published = self.cursor.execute(TERMS, (self.name,))
        terms = {(each.schemaname, each.tablename): each.terms for each in published}
        values = {"oid": found.oid if found else 0, "generated": getattr(found, "pubgencols", "n")}
        self.relations = {each.oid: each for each in self.cursor.execute(RELATIONS, values)}
        writers = {each.file: each.writer for each in self.cursor.execute(FILES)}
        for each in self.relations.values():
            # TRUNCATE gives the next number to an index's file. A rewrite or VACUUM FULL does not.
            each.truncater = writers.get(each.file + 1)
            each.children, each.terms = [], terms.get((each.schema, each.name))
        for each in self.relations.values():
            if parent := self.relations.get(each.parent):
                parent.children.append(each)
            self._omit_generated(each)
        roots = [each for each in self.relations.values() if not each.parent]
        self.tables = {each.oid: each for root in roots for each in self._choose(root)}
        self.unused_exclusions = [
            entry
            for entry in self.config.table_exclude_list
            if not any(matches((entry,), each.title) for each in self.relations.values())
        ]

    def _omit_generated(self, table: Relation) -> None:
        """Leave out the generated columns that the log lacks, and note those of the identity."""
        table.generated, table.unpublished_identity = set(table.generated or ()), set()
        if table.generated and self.cursor.connection.info.server_version >= GENERATED_SINCE:
            for each in self.line(table):  # a column list can name them
                table.generated -= set((each.terms or {}).get("attnames") or ())
            identity = table.columns if table.is_full and not table.is_partitioned else table.keys
            table.unpublished_identity = table.generated & set(identity)
            table.has_identity &= not table.unpublished_identity
        for name in table.generated:
            del table.columns[name]

    def _choose(self, table: Relation) -> list[Relation]:
        """The table, or those of its partitions that count as tables of their own."""
        below = [each for child in table.children for each in self._choose(child)]
        parts = [each for child in table.children for each in child.parts]
        table.parts = parts if table.is_partitioned else [table]
        if below and matches(self.config.table_exclude_list, table.title):
            return [each for each in below if each.terms or self.is_named(each)]
        if not self.wants(table.schema, table.name):
            return below
        is_split = any(each.terms for each in below) if table.parts else self.is_published(table)
        if is_split and not self.publication.pubviaroot and not self.is_named(table):
            self.warn(
                f"the publication {self.name} lacks publish_via_partition_root, so each "
                f"partition of {table.title} has a topic of its own"
            )
            return below
        return [table]

    def line(self, relation: Relation) -> list[Relation]:
        """The relation, its parent, and so on."""
        parent = self.relations.get(relation.parent)
        return [relation, *(self.line(parent) if parent else ())]

    def is_published(self, table: Relation) -> bool:
        if table.terms or table.entry:
            return True
        if table.parts:
            return all(each.terms for each in table.parts)
        return bool(table.schema_entries or (self.publication and self.publication.puballtables))

    def obstacle(self, table: Relation) -> str | None:
        """Why the log cannot carry the table's changes."""
        if parent := next((each for each in self.line(table)[1:] if each.terms), None):
            return f"{self.name} publishes the changes of {table.title} as those of {parent.title}"
        for part in table.parts:
            if not part.is_logged:
                return f"{part.title} is unlogged or foreign, so its changes are not in the log"
            if part.unpublished_identity and not self.is_published(table):
                column = min(part.unpublished_identity)
                return (
                    f"PostgreSQL would refuse to update {part.title} if it were published, because "
                    f"its replica identity has the generated column {column} "
                    "(docs/connect.md#generated-columns shows how to capture it)"
                )
            if not part.has_identity and not self.is_published(table):
                return f"{part.title} needs a primary key or REPLICA IDENTITY FULL"
            if part.has_identity and not part.is_full and not {*table.keys} <= {*part.keys}:
                return f"the replica identity of {part.title} lacks the key of {table.title}"
        if (lacking := table.generated & {*table.keys}) and lacking != {*table.keys}:
            return f"the log lacks {min(lacking)}, a generated part of the key of {table.title}"
        if not (self.is_published(table) or table.parts or _passes_on_identity(table)):
            return f"{table.title} needs a primary key, or partitions with REPLICA IDENTITY FULL"
        return None

    def withdraw(self, had_identity: Callable[[Relation], bool]) -> list[str]:
        """Take out each table whose updates the publication would block, if it is ours to take.

        Returns a warning for each such table that stays.
        """
        blocks = self.publication and (self.publication.pubupdate or self.publication.pubdelete)
        harmed = [each for each in self.relations.values() if each.entry and self.adds and blocks]
        harmed = [each for each in harmed if _refuses_updates(each)]
        warnings = []
        for each in harmed:
            if self._is_ours(each, had_identity) and self._try_to_drop(each):
                self.warn(f"{each.title} has no usable replica identity, and is not published now")
            else:
                warnings.append(
                    f"PostgreSQL refuses to update {each.title} while {self.name} has it; give it "
                    "a replica identity without generated columns, or exclude it and take it out "
                    "with ALTER PUBLICATION … DROP TABLE"
                )
        if harmed:
            self.read()
        return warnings

    def _is_ours(self, table: Relation, had_identity: Callable[[Relation], bool]) -> bool:
        """Whether the task may take this table out of the publication.

        A chosen table with a generated column in its identity is ours even without offsets: an
        earlier release may have published it, and failed before it stored any.
        """
        if table.is_narrowed:  # `publish` would add it again, with the hidden rows and columns
            return False
        if not self.config.publication_name or self.publication.comment == COMMENT:
            return True
        line = self.line(table)
        is_chosen = any(each.oid in self.tables for each in line)
        has_generated = any(each.unpublished_identity for each in (table, *table.parts))
        return (is_chosen and has_generated) or any(map(had_identity, line))

    def _try_to_drop(self, table: Relation) -> bool:
        try:
            self._alter("DROP", table)
        except InsufficientPrivilege:  # another user owns the publication
            return False
        return True

    def publish(self, is_known: Callable[[Relation], bool], is_first: bool) -> list[Relation]:
        """Add the chosen tables to the publication, and return those that are captured."""
        for table in self.tables.values():
            self.check_exclusions(table.schema, table.name, is_known(table))
        self.left_out, self._waiting = [], []
        missing: list[Relation] = []
        for table in self.tables.values():
            if self.adds and not self.is_published(table) and not self.obstacle(table):
                unpublished = [each for each in table.parts if not each.terms]
                if len(unpublished) < len(table.parts):
                    missing += unpublished
                elif not is_known(table):  # otherwise somebody took it out, and changes are lost
                    missing += [table] if _passes_on_identity(table) else unpublished
        if missing and not self.publication:
            self.cursor.execute(SQL(CREATE).format(Identifier(self.name), COMMENT))
            self._has_created = True
        refusals = {}
        for each in missing:
            try:
                self._alter("ADD", each)
                self._added.append(each)
            except InsufficientPrivilege as error:
                refusals[each.oid] = f"{each.title} cannot be published: {error}"
        if missing:
            self.read()
        captured = []
        for table in self.tables.values():
            reason = self._hindrance(table, is_known(table), refusals)
            if reason is None:
                captured.append(table)
            elif is_known(table):
                raise lost(reason)
            else:
                self._omit(table, reason, is_first)
        return captured

    def _hindrance(self, table: Relation, is_known: bool, refusals: dict[int, str]) -> str | None:
        """Why the table cannot be captured now."""
        if reason := self.obstacle(table):
            return reason
        if not self.is_published(table):
            refused = (refusals[it.oid] for it in (table, *table.parts) if it.oid in refusals)
            return next(refused, f"the publication {self.name} does not have {table.title}")
        if self.config.snapshot_mode == "initial" and not is_known and not table.is_readable:
            return f"the user may not read all rows of {table.title}"
        return None

    def _omit(self, table: Relation, reason: str, is_first: bool) -> None:
        is_logged = any(each.is_logged for each in table.parts)
        is_expected = is_logged and (self.adds or self.is_published(table))
        if self.is_named(table) or (is_expected and is_first):
            raise self.refusal(reason)
        if is_expected:
            self._waiting.append((table, reason))
        elif table.parts:
            self.left_out.append(f"{reason}, so it is left out")

    def overdue(self) -> str | None:
        """The reason why a table that has got rows is not captured, if there is such a table."""
        for table, reason in self._waiting:
            if self.cursor.execute(HAS_ROWS, ([each.oid for each in table.parts],)).rowcount:
                return reason
        return None

    def refusal(self, reason: str) -> ConfigError:
        hint = "" if self.config.table_include_list else "; table.exclude.list can leave it out"
        return ConfigError(reason + hint)

    def check_exclusions(self, schema: str, name: str, is_known: bool) -> None:
        """Raise ConfigError if an entry is meant to exclude this chosen table, but does not.

        `audit.*` is right for a schema, so it counts against `public.audit_log` only if it matches
        no table, and never once that table is captured.
        """
        config, title = self.config, f"{schema}.{name}"
        check = partial(check_exclusions, any_case=True)
        check("schema.exclude.list", EXPRESSIONS, config.schema_exclude_list, schema)
        syntax = f"{EXPRESSIONS}, for schema.table"
        check("table.exclude.list", syntax, config.table_exclude_list, title)
        if not is_known:
            check("table.exclude.list", syntax, self.unused_exclusions, title, name)

    def undo(self) -> None:
        """Undo `publish`. The connector's own publication may also be left from a killed task."""
        found = self.cursor.execute(PUBLICATION, (self.name,)).fetchone()
        is_own = found and found.comment == COMMENT and not self.config.publication_name
        if self._has_created or is_own:
            self.cursor.execute(SQL("DROP PUBLICATION {}").format(Identifier(self.name)))
        else:
            for each in self._added:
                self._alter("DROP", each)

    def _alter(self, verb: str, table: Relation) -> None:
        names = Identifier(self.name), SQL(verb), Identifier(table.schema, table.name)
        self.cursor.execute(SQL("ALTER PUBLICATION {} {} TABLE ONLY {}").format(*names))


def _wants(config: PostgresConfig, schema: str, table: str) -> bool:
    name = f"{schema}.{table}"
    return (
        matches(config.schema_include_list or (".*",), schema)
        and not matches(config.schema_exclude_list, schema)
        and matches(config.table_include_list or (".*",), name)
        and not matches(config.table_exclude_list, name)
    )


def _refuses_updates(table: Relation) -> bool:
    """Whether the server would refuse them, in a present or a future partition."""
    return bool(table.unpublished_identity) or not all(part.has_identity for part in table.parts)


def _passes_on_identity(table: Relation) -> bool:
    """Whether each future partition will have a replica identity."""
    return bool(table.constraint and not table.is_deferrable and not table.unpublished_identity)


def lost(reason: str) -> ConfigError:
    return ConfigError(
        f"{reason}, so a copy would differ; to copy again, empty the targets, drop the "
        "replication slot and delete the connector's offsets"
    )
