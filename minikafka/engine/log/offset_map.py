"""The cleaner's table: the latest offset of each key, in 24 bytes per key.

    key "tea" ─► hash (16 bytes) ─► bucket 2:  hash offset │ hash offset │ hash offset

A `dict` needs more than 100 bytes per entry, plus the key, which can be any size. This table stores
only a hash of the key. A bucket is one `bytes` object with about 50 entries, so a lookup is one
call to `bytes.find`. Memory grows with the keys, and the table is never rebuilt.

Two keys with the same hash would count as one key. Among a billion keys, the chance of that is
below 1 in 10^20. Kafka's SkimpyOffsetMap takes the same risk, with MD5.
"""

from __future__ import annotations

from hashlib import blake2s

HASH_BYTES = 16
OFFSET_BYTES = 8
ENTRY_BYTES = HASH_BYTES + OFFSET_BYTES
BUCKET_ENTRIES = 50


class OffsetMap:
    """Maps at most `capacity` keys to offsets."""

    def __init__(self, capacity: int) -> None:
        self.capacity = capacity
        self.key_count = 0
        self._buckets = [b""] * (capacity // BUCKET_ENTRIES + 1)

    def put(self, key: bytes, offset: int) -> bool:
        """Set the offset of a key. Returns False if the key is new and the map is full."""
        digest = blake2s(key).digest()[:HASH_BYTES]
        index = int.from_bytes(digest) % len(self._buckets)
        before, found, after = self._buckets[index].partition(digest)
        if not found:
            if self.key_count == self.capacity:
                return False
            self.key_count += 1
        parts = before, digest, offset.to_bytes(OFFSET_BYTES), after[OFFSET_BYTES:]
        self._buckets[index] = b"".join(parts)
        return True

    def get(self, key: bytes) -> int:
        """The offset of a key, or -1."""
        digest = blake2s(key).digest()[:HASH_BYTES]
        bucket = self._buckets[int.from_bytes(digest) % len(self._buckets)]
        at = bucket.find(digest)
        return -1 if at < 0 else int.from_bytes(bucket[at + HASH_BYTES : at + ENTRY_BYTES])
