"""The words for brokers, offsets, files and sizes that the pictures share."""

NEW_TIMESTAMP = "A retry with a new timestamp counts as another record."


def broker_name(node_id: int) -> str:
    return f"broker-{node_id}"


def span(base: int, end: int) -> str:
    """Format the offsets from `base` to `end` (exclusive): `4`, `4..6`."""
    return str(base) if end == base + 1 else f"{base}..{end - 1}"


def file_name(base: int) -> str:
    """A segment's file name, without the common leading zeros: `…0042.log`."""
    return f"…{base:04d}.log"


def size_text(size_bytes: int) -> str:
    """`214 B`, `3.4 kB`, `1.2 MB`, in powers of 1000."""
    for limit, unit in ((1_000_000, "MB"), (1_000, "kB")):
        if size_bytes >= limit:
            return f"{size_bytes / limit:.1f} {unit}"
    return f"{size_bytes} B"


def records_text(count: int, kind: str = "") -> str:
    """`1 record`, `2 records`. `kind` is an adjective with a space after it."""
    return f"{count} {kind}record{'s' * (count != 1)}"


def request_labels(sender: str, records: list[list[str | None]]) -> list[str]:
    """The possible labels for a produce request, longest first."""
    short = f"{sender} · {records_text(len(records))}"
    keys = list(dict.fromkeys(key for key, _ in records if key is not None))
    named = [f"{short} · {', '.join(keys)}"] if 0 < len(keys) <= 4 else []
    return [*named, short, sender]
