"""The words for records that the pictures share."""

NEW_TIMESTAMP = "A retry with a new timestamp counts as another record."


def records_text(count: int, kind: str = "") -> str:
    """`1 record`, `2 records`. `kind` is an adjective with a space after it."""
    return f"{count} {kind}record{'s' * (count != 1)}"
