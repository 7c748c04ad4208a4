"""A stand-alone broker becomes the first node of a cluster, with the data of earlier releases."""

from __future__ import annotations

import tarfile
from itertools import count
from pathlib import Path
from random import Random

import pytest

from minikafka.engine.broker.broker import Broker
from minikafka.engine.broker.settings.config import BrokerConfig
from minikafka.engine.broker.storage.conversion import convert
from minikafka.engine.broker.storage.identity import WrongDirectory, is_alone
from minikafka.engine.raft.voters import Listener, Voter
from minikafka.simulator.disk import MemoryFile, MemoryFiles

COMPAT = Path(__file__).parents[2] / "compat"
(RELEASE,) = COMPAT.glob("data-0.1.0.tar.xz")
ME = Voter(1, listeners=(Listener("CONTROLLER", "kafka-1", 9093),))
NOW = 1_800_000_000_000_000


class PowerLoss(Exception):
    """The machine is off."""


class DyingDisk(MemoryFiles):
    """Loses power after `left` more file operations."""

    left = -1

    def step(self) -> None:
        if self.left == 0:
            raise PowerLoss
        self.left -= 1

    def open(self, path: str) -> MemoryFile:
        file = super().open(path)
        return DyingFile(self, path, file._content)

    def rename(self, old: str, new: str) -> None:
        self.step()
        super().rename(old, new)

    def remove(self, path: str) -> None:
        self.step()
        super().remove(path)

    def replace(self, path: str, data: bytes, *, flush: bool = True) -> None:
        self.step()
        super().replace(path, data, flush=flush)


class DyingFile(MemoryFile):
    __slots__ = ()
    _disk: DyingDisk

    def append(self, data: bytes | bytearray | memoryview) -> None:
        self._disk.step()
        super().append(data)

    def truncate(self, size: int) -> None:
        self._disk.step()
        super().truncate(size)

    def flush(self) -> None:
        self._disk.step()
        super().flush()


def stored(how: str) -> DyingDisk:
    """The data stored by an earlier release."""
    disk = DyingDisk()
    with tarfile.open(RELEASE) as packed:
        for member in packed:
            name = member.name.partition("/")[2]
            if member.name.startswith(f"{how}/") and member.isdir():
                disk.make_directory(name)
            elif member.name.startswith(f"{how}/"):
                disk.make_directory(name.rpartition("/")[0])
                file = packed.extractfile(member)
                assert file is not None
                disk.replace(name, file.read())
    return disk


def ends(disk: MemoryFiles) -> dict[str, int]:
    """The log end offset of each partition, as a stand-alone broker sees it."""
    broker = Broker(BrokerConfig.of())
    broker.files, broker.random = disk.copy(), Random(1)
    broker.start(NOW)
    found = broker.statistics().partitions
    return {f"{each.topic}-{each.partition}": each.log_end_offset for each in found}


@pytest.mark.slow
@pytest.mark.parametrize("how", ["closed", "killed"])
def test_a_crash_leaves_a_directory_as_it_was_or_converted(how: str) -> None:
    before, outcomes = ends(stored(how)), []
    assert before["orders-0"] == 60
    for steps in count():
        disk = stored(how)
        disk.left = steps
        try:
            convert(disk, ME, NOW)
        except PowerLoss:
            disk.crash(Random(steps))
        is_done, disk.left = disk.left > 0, -1
        outcomes.append(is_alone(disk))
        assert ends(disk) == before
        if outcomes[-1]:
            convert(disk, ME, NOW)  # again
            assert not is_alone(disk) and ends(disk) == before
        if is_done:
            break
    assert outcomes == sorted(outcomes, reverse=True)
    assert outcomes.count(True) > 5 and not outcomes[-1]


def test_only_the_directory_of_a_stand_alone_broker_is_converted() -> None:
    disk = stored("closed")
    with pytest.raises(WrongDirectory, match=r"belongs to node\.id 1"):
        convert(disk, ME._replace(node_id=2), NOW)
    convert(disk, ME, NOW)
    for other in (disk, MemoryFiles()):
        with pytest.raises(WrongDirectory, match="not belong to a stand-alone broker"):
            convert(other, ME, NOW)
