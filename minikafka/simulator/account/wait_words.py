"""The phrases with which waits.py explains why a consumer gets nothing. Most follow its name."""

from typing import NamedTuple


class Words(NamedTuple):
    """A phrase in the present and the past tense, as templates for `str.format`."""

    present: str
    past: str  # for a consumer that has stopped


# --- it has not begun to read ---
NO_POLL = Words("has not called poll() yet", "had not called poll() yet")
NO_TIME = Words("has not had the time to fetch yet", "had not had the time to fetch yet")
NO_MATCH = Words("has a pattern that matches no topic", "had a pattern that matched no topic")
MISSING = Words(
    "waits for {name}, which does not exist",
    "was waiting for {name}, which did not exist",
)

# --- its group has given it no partition ---
SLOW = Words(
    "has left group {group}, because it did not poll within max.poll.interval.ms",
    "had left group {group}, because it did not poll within max.poll.interval.ms",
)
JOINING = Words("is still joining group {group}", "was still joining group {group}")
JOINING_IN_POLL = Words(
    "is still joining group {group}, and makes progress only in poll()",
    "was still joining group {group}, and made progress only in poll()",
)
NEW_GROUP = Words(
    "has not joined group {group} yet, "
    "because a new group waits for group.initial.rebalance.delay.ms",
    "had not joined group {group} yet, "
    "because a new group waits for group.initial.rebalance.delay.ms",
)
REBALANCE = Words(
    "waits for a rebalance of group {group}, until {event}",
    "was waiting for a rebalance of group {group}, until {event}",
)
SAME_NAME = Words(
    "waits for a rebalance of group {group}, which an earlier consumer of that name holds up",
    "was waiting for a rebalance of group {group}, which an earlier consumer of that name held up",
)
JOINED = Words(
    "has joined group {group}, but takes partitions only in poll()",
    "had joined group {group}, but takes partitions only in poll()",
)
NO_PARTITION = Words("has no partition in group {group}", "had no partition in group {group}")
NO_PARTITION_UNTIL = Words(
    "has no partition in group {group}, until {event}",
    "had no partition in group {group}, until {event}",
)
RECONCILING = Words(
    "has no partition in group {group} yet, "
    "because partitions move only with the members’ heartbeats",
    "had no partition in group {group} yet, "
    "because partitions move only with the members’ heartbeats",
)
SPARE = Words(
    "has no partition, because group {group} has more members than partitions",
    "had no partition, because group {group} had more members than partitions",
)

# --- the event after "until", which concerns another member ---
EXPIRES = Words("the session of {name} expires", "the session of {name} expired")
POLLS = Words("calls poll()", "called poll()")
JOINS_AGAIN = Words("joins again", "joined again")
GIVES_ONE_UP = Words("gives one up", "gave one up")

# --- it cannot read a partition ---
PAUSED = Words("has paused {name}", "had paused {name}")
NO_POSITION = Words(
    "has no position in {name} (auto.offset.reset = none)",
    "had no position in {name} (auto.offset.reset = none)",
)
OUTAGE = Words("waits for {name}, which is {state}", "was waiting for {name}, which was {state}")
CUT_OFF = Words(
    "waits for {name}, from which it is cut off",
    "was waiting for {name}, from which it was cut off",
)
UNSTABLE_COMMIT = Words(
    "waits for an open transaction with offsets of group {group} to end",
    "was waiting for an open transaction with offsets of group {group} to end",
)
OPEN_TRANSACTION = Words(
    "waits for the transaction at offset {offset} of {name} to end",
    "was waiting for the transaction at offset {offset} of {name} to end",
)
WATERMARK = Words(
    "waits for the high watermark of {name} to pass offset {offset}",
    "was waiting for the high watermark of {name} to pass offset {offset}",
)

# --- these follow "got nothing, because" ---
AT_COMMIT = Words(
    "no record follows the commit of group {group}",
    "no record followed the commit of group {group}",
)
EMPTY = Words("{name} is empty", "{name} was empty")
ALL_EMPTY = Words("its partitions are empty", "its partitions were empty")
