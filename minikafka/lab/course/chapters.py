"""The chapters of the course, in order, and the reader's progress through them.

    contents()      the chapters, with a link to each
    Progress()      exercises accepted, predictions made, and the next step

The contents page, `make site` and the tests read `CHAPTERS` and `LESSONS`. Their numbers and titles
match the notebooks, and each chapter's exercises are derived from its checks.
"""

from __future__ import annotations

from dataclasses import dataclass
from itertools import zip_longest
from typing import Any

from minikafka.lab.course import progress
from minikafka.lab.course.exercises import EXERCISES
from minikafka.lab.course.scratch import READING_ORDER


@dataclass(frozen=True, slots=True)
class Chapter:
    """One notebook. `about` describes it, and `skills` completes the sentence "you can …"."""

    number: str
    file: str
    title: str
    about: str
    skills: str

    @property
    def exercises(self) -> list[str]:
        if self.number in READING_ORDER:
            return list(READING_ORDER[self.number])
        own = [name for name in EXERCISES if name[:2] == self.number and name not in MOVED]
        return own + [name for name, number in MOVED.items() if number == self.number]


MOVED = {"00.2": "05", "00.3": "02"}
"""Exercises that are in a later chapter. Progress files know them by these names."""


CHAPTERS = [
    Chapter(
        "00",
        "00_the_whole_game.ipynb",
        "The whole game",
        "A shop writes orders, two consumers read them at their own pace, and a broker dies.",
        "write records and read them, and explain offset, position and lag.",
    ),
    Chapter(
        "01",
        "01_the_log.ipynb",
        "The log: topics, partitions, offsets, ordering",
        "Which ordering is guaranteed and which is not, how a key maps to a partition, and what it "
        "costs to add partitions later.",
        "choose a key, compute its partition by hand, and say what breaks when a topic grows.",
    ),
    Chapter(
        "02",
        "02_segments_and_indexes.ipynb",
        "Segments and indexes: what is on the disk",
        "A partition’s directory: how segments roll and expire, how indexes find a record, and "
        "what survives a power failure.",
        "find an offset or a time by hand, and say when a record is deleted or lost.",
    ),
    Chapter(
        "03",
        "03_the_wire.ipynb",
        "The wire: bytes become a conversation",
        "Optional. Frames, versions and correlation ids; a produce request, byte by byte.",
        "read a frame byte by byte, and say why an old client and a new broker understand "
        "each other.",
    ),
    Chapter(
        "04",
        "04_the_producer.ipynb",
        "The producer: how a request is made",
        "Why a batch leaves, how waiting helps, and what happens when send fails.",
        "choose linger.ms and batch.size for a goal, and say why send blocks.",
    ),
    Chapter(
        "05",
        "05_the_fetcher.ipynb",
        "The fetcher: how a record is read",
        "Where a consumer starts, why a fetch waits at the broker, and how poll fits in.",
        "choose fetch.min.bytes and fetch.max.wait.ms, and explain the risk of an offset reset.",
    ),
    Chapter(
        "06",
        "06_replication.ipynb",
        "Replication: in-sync replicas, the high watermark, acks",
        "Three brokers keep the same log. You kill, pause and cut off one of them, and see what an "
        "acknowledgement guarantees.",
        "choose acks and min.insync.replicas, and say who waits for a slow follower.",
    ),
    Chapter(
        "07",
        "07_who_leads.ipynb",
        "Who leads? Raft and KRaft",
        "Three controllers elect an active controller. It chooses the leaders of all partitions, "
        "and writes its decisions to a log.",
        "follow an election vote by vote, and say what an isolated leader can still do.",
    ),
    Chapter(
        "08",
        "08_failover.ipynb",
        "Failover: brokers die, records don’t",
        "A crash, a repeated order, an election that loses records, and the loss of a region.",
        "say who may lead, what an acknowledgement promises, and what an unclean election costs.",
    ),
    Chapter(
        "09",
        "09_groups.ipynb",
        "Groups: who reads what",
        "Consumers share a topic. Members join, crash and poll too slowly, under three rebalance "
        "protocols.",
        "commit so that no record is skipped, and say when more members stop helping.",
    ),
    Chapter(
        "10",
        "10_compaction.ipynb",
        "Compaction: a log that remembers keys",
        "The cleaner keeps the last record for each key. You watch it work, delete a key, and make "
        "a consumer miss the deletion.",
        "build a table from a log, and choose how soon old values and tombstones disappear.",
    ),
    Chapter(
        "11",
        "11_the_laboratory.ipynb",
        "The laboratory: search, measure, and rerun old bugs",
        "A search invents faults for your own story and rules, a sweep compares settings, and a "
        "museum shows bugs that Kafka once had.",
        "find and shrink a failing schedule, keep it as a test, and measure what a setting costs.",
    ),
    Chapter(
        "12",
        "12_exactly_once.ipynb",
        "Exactly once: programs and transactions",
        "Your own loop is killed. It loses records, then repeats them, and with a transaction does "
        "neither.",
        "commit output and offsets together, fence a zombie, and say what is not guaranteed.",
    ),
    Chapter(
        "13",
        "13_connect.ipynb",
        "Connect: any system to any system",
        "A row travels between two databases and over HTTP. The worker is killed, polling misses "
        "changes, and a second region takes over.",
        "keep an exact copy of a table, use an outbox, and say what a region’s failover loses.",
    ),
    Chapter(
        "14",
        "14_streams.ipynb",
        "Streams: tables, state and time",
        "Two instances count words. One is killed, and its counts return. A record is too late.",
        "count and join with state that survives a kill, and say when a window closes.",
    ),
    Chapter(
        "15",
        "15_a_service_that_survives.ipynb",
        "A service that survives",
        "An aiokafka service meets kills, bad records, a database outage and a new schema. You "
        "mend it step by step.",
        "write a service that loses and repeats no work, test it under faults, and choose its key.",
    ),
    Chapter(
        "16",
        "16_on_call.ipynb",
        "On call",
        "Eight incidents begin with a complaint and an alarm. You find each cause, and apply a "
        "remedy.",
        "tell causes with the same symptom apart, and mend a system without losing records.",
    ),
    Chapter(
        "20",
        "20_looking_after_a_broker.ipynb",
        "Looking after a broker",
        "You change configs at run time, and deal with a client that is too fast, a power failure "
        "and malformed requests.",
        "throttle a client, say what is lost in a crash, and read a broker’s log messages.",
    ),
    Chapter(
        "21",
        "21_who_may_do_what.ipynb",
        "Who may do what",
        "You find a password on the wire. SCRAM hides it, TLS hides the records too, and ACLs "
        "limit each user.",
        "say what an eavesdropper learns, and give a user just the permissions that a task needs.",
    ),
]

LESSONS = [
    Chapter(
        "B1",
        "from_scratch/1_segments.ipynb",
        "Segments: a log that survives",
        "You append batches to files, find an offset, and recover after a power failure.",
        "write a log in Kafka's file format, and say what a flush promises.",
    ),
    Chapter(
        "B2",
        "from_scratch/2_broker.ipynb",
        "The broker: many requests, one thread",
        "You write a broker's loop, its writes and its reads. A real client uses it.",
        "follow a record from a request to the disk, and back.",
    ),
    Chapter(
        "B3",
        "from_scratch/3_batching.ipynb",
        "Batching: a producer",
        "Your producer collects records, waits for more, and retries without writing twice.",
        "build an idempotent producer, and say when a batch leaves.",
    ),
    Chapter(
        "B4",
        "from_scratch/4_fetcher.ipynb",
        "The fetcher: a consumer that waits",
        "A fetch waits at your broker until records come, and your consumer keeps its position.",
        "build long polling, and say where a position moves.",
    ),
    Chapter(
        "B5",
        "from_scratch/5_coordinator.ipynb",
        "The coordinator: sharing the work",
        "Two consumers share the partitions. One dies, and the other takes over.",
        "build a rebalance, and say why it is a barrier.",
    ),
    Chapter(
        "B6",
        "from_scratch/6_partitions.ipynb",
        "Partitions: three copies",
        "Followers fetch, truncate and report their progress, and a high watermark rises.",
        "build replication, and say when a follower is in sync.",
    ),
    Chapter(
        "B7",
        "from_scratch/7_raft.ipynb",
        "Raft: electing the controller",
        "Your brokers vote. A leader is cut off, and the others replace it.",
        "build an election, and say what a voter must store.",
    ),
    Chapter(
        "B8",
        "from_scratch/8_failover.ipynb",
        "Failover: no order is lost",
        "Your controller replaces a dead leader. A search tests your Kafka, and you export it.",
        "run your own Kafka as three processes, and say why a record survives.",
    ),
]
"""The notebooks in which a reader builds the tiny Kafka (scratch/)."""

IN_READING_ORDER = CHAPTERS + LESSONS
PATHS = "00 01 02 03 04 05 06 07 08 09", "10 11 12 13 14 15 16 20 21", "B1 B2 B3 B4 B5 B6 B7 B8"
PARTS = {"00": "The course", "10": "Going further", "B1": "Build Kafka"}
"""The name of each path, by the number of its first chapter."""


class _Contents:
    """The chapters as a list of links; a notebook shows it as Markdown."""

    def __repr__(self) -> str:
        return f"Contents({len(IN_READING_ORDER)} chapters)"

    def _repr_markdown_(self) -> str:
        return table_of(IN_READING_ORDER, PARTS)


def table_of(chapters: list[Chapter], parts: dict[str, str]) -> str:
    """A Markdown table with a column for each path. A link's tooltip describes its chapter."""
    links = {}
    for it in chapters:
        title = it.title.partition(":")[0]
        links[it.number] = f'[{it.number} · {title}]({it.file} "{it.about}")'
    columns = [[parts[path[:2]], ":--", *(links[it] for it in path.split())] for path in PATHS]
    return "\n".join(f"| {' | '.join(row)} |" for row in zip_longest(*columns, fillvalue=""))


def contents() -> _Contents:
    """The table of contents. Use it as the last line of a cell."""
    return _Contents()


def Progress(*, folded: bool = False) -> Any:  # capitalised like a widget class
    """Show the chapters, the solved exercises and the next step. Use it as a cell's last line.

        Progress()

    It reloads whenever it becomes visible, because other notebooks write to the same file.
    If it is `folded`, it shows one line until the reader presses **more**.
    """
    from minikafka.viz.course.widget import ProgressView

    chapters = [
        {
            "number": chapter.number,
            "title": chapter.title,
            "file": chapter.file,
            "exercises": chapter.exercises,
        }
        for chapter in IN_READING_ORDER
    ]
    view = ProgressView(title="Your progress", chapters=chapters, more=not folded)

    def look(_: object = None) -> None:
        done = progress.done()
        view.accepted, view.predictions = done.exercises, done.predictions

    look()
    view.observe(look, "asked")
    return view
