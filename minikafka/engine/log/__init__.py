"""Kafka's log: an append-only sequence of batches in files.

Read in this order:

    files.py        the interface to the disk
    config.py       the topic configs that control a log
    names.py        the names of the broker's files
    checkpoint.py   the small text files: offsets, epochs, topic id, clean shutdown
    index.py        offset → position and timestamp → offset, sparse
    segment.py      one .log file with its indexes
    epochs.py       which leader epoch began at which offset
    producers.py    each producer's last batches, to detect retries
    retries.py      finds a retried batch in the log after a restart
    validate.py     the checks before an append
    recovery.py     opens a log and recovers it after a crash
    retention.py    deletes old segments
    log.py          a partition's log, which combines all of the above
    end_offsets.py  where each replicated log ends, as evidence for the next start
    directory.py    all of a broker's logs
    dump.py         prints the files

Compaction:

    cleaner.py      which log is cleaned, and when
    cleaning.py     which records are kept
    offset_map.py   the latest offset of each key
    rewrite.py      rebuilds a batch with fewer records
    swap.py         replaces segments safely
"""
