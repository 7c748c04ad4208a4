"""Records and their encoding: RecordBatch v2, its checksum and its codecs.

    batch.py        reads, checks and updates batch headers
    records.py      the records in a batch
    builder.py      encodes a batch
    control.py      control batches (commit and abort markers, …)
    compression.py  none, gzip, snappy, lz4, zstd, with bounded decompression
    varint.py       the integers inside a record
    crc.py          CRC-32C
    errors.py       exceptions for invalid batches

This folder imports nothing else from the package.
"""
