"""The words for brokers, offsets and records that the pictures share."""

NEW_TIMESTAMP = "A retry with a new timestamp counts as another record."


def broker_name(node_id: int) -> str:
    return f"broker-{node_id}"


def span(base: int, end: int) -> str:
    """Format the offsets from `base` to `end` (exclusive): `4`, `4..6`."""
    return str(base) if end == base + 1 else f"{base}..{end - 1}"


def records_text(count: int, kind: str = "") -> str:
    """`1 record`, `2 records`. `kind` is an adjective with a space after it."""
    return f"{count} {kind}record{'s' * (count != 1)}"
