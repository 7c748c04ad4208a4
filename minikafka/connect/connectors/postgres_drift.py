"""Finds what has happened to a table without a trace in PostgreSQL's logical log.

The log has no DDL. The task therefore keeps a note of each table's entries in the catalog among its
offsets, and compares it with the catalog:

    rows have appeared or changed     a filled partition is attached; a column    copy them again
                                      is renamed, rewritten or added with values
    rows may have gone                a partition is truncated, detached or       compare the keys
                                      dropped; the table is replaced
    changes may be missing or         the publication has changed; the key is     compare the keys,
    have another key                  renamed or rewritten                        and copy again

A new copy does not remove a row from a target. The task therefore fails unless the table still has
the keys that were sent (postgres_sums.py). The server reads the whole table once for each
comparison and each copy, and when the offsets have no checksum yet. A table without a primary key
is only counted, and fails where it would be copied again after a comparison. After any other new
copy, a target has its rows twice.

    other changes                                           the task
    a new empty column or partition, a dropped column,      continues. A target keeps the
    an index, VACUUM FULL, another tablespace               dropped column
    a label is renamed in a column's enum                   copies the table again
    a table is dropped, gets another captured name, or is   warns that its topic gets no
    attached to a captured table                            more changes
    a table gets a name that is not captured                fails
    the publication gets another owner, or adds truncate    warns
    the key gets other columns; the publication loses the   fails
    table; the table loses its replica identity

A replaced table is also copied again after its keys are compared. With `skipped.operations=t`, rows
that have gone or got other key values cause only a warning. With `snapshot.mode=no_data`, the task
copies no table again, and fails only if it cannot capture a table.

A sink changes no key, so rename or widen a key's column in the target too. A row with a new key can
move to another partition, so let the readers catch up first.

Differs: Change data capture notices changes that are not in PostgreSQL's logical log, such as an
attached or dropped partition or a rewritten column. It then copies the table again, warns or fails.
Debezium does not notice them, and sends no record for them.
Not done: A change that is made and undone between two checks of the catalog can go unnoticed, such
as a partition that is created, filled and dropped, or truncated and then rewritten, or a table that
was unlogged. A partitioned table therefore gets a warning at the start. The task also misses the
changes before its first check of a table, a changed composite type, and a renamed label in a nested
type.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from minikafka.connect.connectors.postgres_catalog import Catalog, Relation

Note = dict[str, Any]


def note_of(table: Relation, catalog: Catalog, old: Note) -> Note:
    """What to remember of a table. A target keeps a dropped column, so its name is kept too."""
    parts = {}
    for part in table.parts:
        line = catalog.line(part)
        entries = [each for up in line for each in (up.entry, *up.schema_entries) if each]
        parts[_place(part, table, catalog)] = [part.file, entries, part.space]
    publication = catalog.publication
    return {
        "oid": table.oid,
        "publication": [publication.oid, publication.version],
        "owner": publication.pubowner,
        "truncates": publication.pubtruncate,
        "keys": table.keys,
        "constraint": table.constraint,
        "is_full": table.is_full,
        "width": table.width,
        "columns": dict.fromkeys(old.get("columns", ())) | table.columns,
        "labels": table.labels,
        "parts": parts,
    }


def _links(part: Relation, table: Relation, catalog: Catalog) -> list[Relation]:
    """The partition and its parents, below the table."""
    return catalog.line(part)[: -len(catalog.line(table))]


def _place(part: Relation, table: Relation, catalog: Catalog) -> str:
    """A partition's name in a note. It changes if the partition is detached and attached."""
    return " ".join([str(part.oid), *(each.attached for each in _links(part, table, catalog))])


def has_joined(part: Relation, table: Relation, catalog: Catalog, note: Note) -> bool:
    """Whether the partition was a table of its own, and the log may have changes from then."""
    places = [*note.get("parts", ()), *note.get("arrivals", ())]
    is_new = "parts" in note and _place(part, table, catalog) not in places
    return is_new and not all(each.began_empty for each in _links(part, table, catalog))


def has_same_key(note: Note, keys: list[str]) -> bool:
    """Whether the key has the noted columns. A name that is new in the table may be a rename."""
    pairs = zip(note["keys"], keys, strict=False)
    is_same = all(old == new or not note["columns"].get(new) for old, new in pairs)
    return is_same and len(keys) == len(note["keys"])


def published_late(table: Relation, catalog: Catalog, note: Note) -> list[Relation]:
    """The table's parts that the note lacks, and that could get rows before they were published."""
    if "parts" not in note:
        return [] if catalog.publication.puballtables or table.schema_entries else table.parts
    drift = Drift(note, table, catalog)
    return [each for each in drift.added if each.entry or each not in drift.born()]


def filters(table: Relation, catalog: Catalog, skipped: tuple[str, ...]) -> Iterator[str]:
    """Each way in which the publication holds back a part of the table's changes."""
    start = f"the publication {catalog.name}"
    for op, verb in (("c", "insert"), ("u", "update"), ("d", "delete")):
        if op not in skipped and not getattr(catalog.publication, f"pub{verb}"):
            yield f"{start} does not publish {verb}"
    for each in [table] if table.terms or not table.parts else table.parts:
        terms = each.terms or {}
        if terms.get("rowfilter"):
            yield f"{start} has a row filter for {each.title}"
        if not {*each.columns} <= {*(terms.get("attnames") or each.columns)}:
            yield f"{start} has a column list for {each.title}"


def limits(table: Relation, catalog: Catalog) -> list[str]:
    """What PostgreSQL cannot tell of this table, and how its records differ from Debezium's."""
    unlike = "unlike in Debezium"
    has_microseconds = table.has_times and not catalog.config.time_precision_mode
    texts = {
        "is partitioned: PostgreSQL's log does not show that a partition is truncated, attached, "
        "detached or dropped, so the task compares the catalog": table.is_partitioned,
        "has a deferrable key: two rows can share it within a transaction, so a row that has the "
        "key of a deleted one is read from the table and sent again": table.is_deferrable,
        "has no replica identity, or an unpublished generated column in it, so PostgreSQL refuses "
        "the updates that are published": not all(each.has_identity for each in table.parts),
        "is in a publication without truncate": not catalog.publication.pubtruncate,
        f"has generated columns, which are left out, {unlike}'s snapshot": table.generated,
        "has a generated key column, which its records lack": {*table.keys} - {*table.columns},
        f"has types that are sent as PostgreSQL's plain text, {unlike}": table.has_texts,
        f"has times, which are all sent in microseconds, {unlike}; time.precision.mode gives "
        "Debezium's units": has_microseconds,
        f"has its replica identity as the key, in the table's order, {unlike}": table.odd_key,
        "has no primary key, so its records have no key": not table.keys,
    }
    return [f"{table.title} {text}" for text, applies in texts.items() if applies]


class Drift:
    """The difference between the note of a table and the catalog."""

    def __init__(self, old: Note, table: Relation, catalog: Catalog) -> None:
        self.old, self.new = old, note_of(table, catalog, old)
        self.table, self.catalog = table, catalog
        parts = {_place(each, table, catalog): each for each in table.parts}
        self.added = [part for place, part in parts.items() if place not in old["parts"]]
        kept = {place: part for place, part in parts.items() if place in old["parts"]}
        self.kept = list(kept)
        self.refiled = [part for place, part in kept.items() if part.file != old["parts"][place][0]]
        self.moved = [part for place, part in kept.items() if part.space != old["parts"][place][2]]
        self.altered = {k for k, v in table.columns.items() if v != old["columns"].get(k)}

    def is_republished(self) -> bool:
        """Whether the publication may have held back changes for a while."""
        old, new = self.old, self.new
        entries = [({*old["parts"][each][1]}, {*new["parts"][each][1]}) for each in self.kept]
        was_out = any(before and before.isdisjoint(now) for before, now in entries)
        is_explained = old["owner"] != new["owner"] or old["truncates"] < new["truncates"]
        is_same = old["publication"][0] == new["publication"][0] and is_explained
        return was_out or not (is_same or old["publication"] == new["publication"])

    def is_rekeyed(self) -> bool:
        """Whether the key's columns or values may have changed."""
        old, new = self.old, self.new
        is_remade = old["constraint"] != new["constraint"]
        if self.altered & {*old["keys"]}:  # a new type remakes the constraint, and can alter values
            is_suspect = bool(self.refiled) and (is_remade or self.table.odd_key)
        else:  # with REPLICA IDENTITY FULL, the log does not show that the key was missing
            is_suspect = is_remade and old["is_full"] and new["is_full"]
        is_other = _key_columns(old) != _key_columns(new) or old.get("rekeyed")
        return bool(old["keys"] and (is_other or is_suspect))

    def gap(self) -> str | None:
        """Why changes may be missing, or have another key. A narrow publication promises less."""
        table, catalog = self.table, self.catalog
        is_narrow = any(filters(table, catalog, catalog.config.skipped_operations))
        if self.is_republished() and not is_narrow:
            return f"the publication {catalog.name} has changed for {table.title}"
        keeps_rows = has_same_key(self.old, table.keys) and not catalog.publication.pubdelete
        if self.is_rekeyed() and not keeps_rows:
            return f"the key of {table.title} has changed"
        return None

    def removal(self) -> str | None:
        """How rows may have left the table."""
        old, table = self.old, self.table
        if len(self.kept) < len(old["parts"]) and self.catalog.publication.pubdelete:
            return f"a partition of {table.title} was detached or dropped"
        if not table.is_partitioned and old["truncates"] and self.new["truncates"]:
            return None
        refiled = [each for each in self.refiled if each not in self.moved]
        refiled += [each for each in self.born() if each.file != each.oid]
        # TRUNCATE also forgets the statistics, but an empty table has none after a rewrite either.
        is_altered = self.altered & {*old["columns"]} or table.last_computed > old["width"]
        emptied = [it for it in refiled if it.truncater or (it.lacks_statistics and not is_altered)]
        # One TRUNCATE of the whole table was sent, and has written all these entries.
        if len({each.truncater or each.writer for each in emptied}) > old.get("truncated", 0):
            return f"the partition or table {emptied[0].title} was truncated, but not in the log"
        return None

    def born(self) -> list[Relation]:
        """The new partitions whose rows have all come through the log."""
        links = [_links(part, self.table, self.catalog) for part in self.added]
        return [line[0] for line in links if line and all(it.began_empty for it in line)]

    def unlogged(self) -> list[Relation]:
        """The new partitions that may have rows from outside the log."""
        born = self.born() if self.table.terms else []
        return [each for each in self.added if each not in born]

    def stale(self) -> list[Relation]:
        """The table or the partitions whose rows must be copied again."""
        old, table = self.old, self.table
        filled = {name for part in table.parts for name in part.filled}
        fresh = {name for name in self.altered if name not in old["columns"]}
        is_appended = len(fresh) == table.width - old["width"] and not fresh & filled
        is_appended &= all(table.columns[name][0] > old["width"] for name in fresh)
        is_moved = any(
            table.columns[name][0] != (old["columns"][name] or [0])[0]
            for name in self.altered - fresh
        )
        if (
            (fresh and not is_appended)
            or (self.altered and self.refiled)
            or not {*old["labels"]} <= {*table.labels}
            or is_moved
            or old.get("stale")
            or old["keys"] != table.keys
            or (table.keys and (self.is_republished() or self.is_rekeyed()))
        ):
            return [table]
        added = self.unlogged()
        return added if all(each.is_readable for each in added) else [table]


def _key_columns(note: Note) -> list[tuple[str, int]]:
    """The name and the number of each column of the key."""
    return [(name, (note["columns"].get(name) or [0])[0]) for name in note["keys"]]
