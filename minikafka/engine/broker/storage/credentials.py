"""A cluster's first feature levels, and the SCRAM users that exist before anybody can log in.

storage format --add-scram 'SCRAM-SHA-256=[name=admin,password=secret]'
    ─► bootstrap.checkpoint ─► the first controller copies them to the metadata log (KIP-900)
"""

from __future__ import annotations

import re
from base64 import b64decode
from collections.abc import Sequence
from contextlib import suppress

from minikafka.engine.broker.storage.identity import BOOTSTRAP
from minikafka.engine.config import ConfigError
from minikafka.engine.controller.features import bootstrap_records
from minikafka.engine.raft.replicated_log import control_batch
from minikafka.engine.security import scram
from minikafka.files import Files
from minikafka.node import MS
from minikafka.record.batch import batches, check_crc
from minikafka.record.builder import BatchBuilder
from minikafka.record.errors import CorruptBatch
from minikafka.record.records import decode
from minikafka.wire.messages.control_records import SnapshotFooterRecord, SnapshotHeaderRecord
from minikafka.wire.messages.metadata_records import (
    FeatureLevelRecord,
    UserScramCredentialRecord,
    decode_record,
    encode_record,
)
from minikafka.wire.schema import Message

FIELD = r'(name|password|saltedpassword|salt|iterations)=(?:"([^"]*)"|([^,"]*))(?:,|$)'


def parse_credential(text: str, salt: bytes) -> UserScramCredentialRecord:
    """Parse a value of `--add-scram`. `salt` applies if it has none. Raises ConfigError."""
    found = re.fullmatch(r"(SCRAM-SHA-(?:256|512))=\[(.*)\]", text)
    try:
        if found is None or re.sub(FIELD, "", found[2]):
            raise ValueError
        given = {key: quoted or bare for key, quoted, bare in re.findall(FIELD, found[2])}
        iterations = int(given.get("iterations", scram.MIN_ITERATIONS))
        if not (given["name"] and scram.MIN_ITERATIONS <= iterations <= scram.MAX_ITERATIONS):
            raise ValueError
        if "salt" in given or "saltedpassword" in given:
            salt = b64decode(given["salt"], validate=True)
        if given.get("password"):
            salted = scram.salted_password(found[1], given["password"], salt, iterations)
        else:
            salted = b64decode(given["saltedpassword"], validate=True)
    except ValueError, KeyError:
        raise ConfigError(
            "--add-scram must be SCRAM-SHA-256=[name=NAME,password=PASSWORD], or the same with "
            f"512; iterations=N may be from {scram.MIN_ITERATIONS} to {scram.MAX_ITERATIONS}"
        ) from None
    return scram.credential(given["name"], found[1], salt, salted, iterations)


def write_credentials(files: Files, credentials: Sequence[Message], now: int) -> None:
    """Write the file as a snapshot. Its feature levels are for Apache Kafka and its tools."""
    features = [each for each in bootstrap_records() if type(each) is FeatureLevelRecord]
    records = BatchBuilder()
    for record in (*features, *credentials):
        records.append(now // MS, None, encode_record(record, 0))
    file = files.open(BOOTSTRAP)
    file.truncate(0)
    file.append(control_batch([SnapshotHeaderRecord()], now).build(0, 0))
    file.append(records.build(1, 0))
    file.append(control_batch([SnapshotFooterRecord()], now).build(1 + records.count, 0))
    file.flush()
    file.close()


def read_credentials(files: Files) -> list[Message]:
    """Raises OSError if the file is damaged."""
    file = files.open(BOOTSTRAP)
    data, found, end = file.read(0, file.size_bytes), [], 0
    file.close()
    with suppress(CorruptBatch):
        for at, header in batches(data):
            check_crc(data, at, header)
            if not header.is_control:
                found += [decode_record(each.value or b"") for each in decode(data, at, header)]
            end = at + header.size_bytes
    if end < len(data):
        raise OSError(f"{BOOTSTRAP} is damaged; empty the directory and format it again")
    return [each for each in found if type(each) is UserScramCredentialRecord]
