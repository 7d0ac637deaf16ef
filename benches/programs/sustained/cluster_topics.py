"""The topics of a benchmark's cluster: their offsets, their files, and the space that they take on the nodes' disks."""

import os
from collections.abc import Iterable, Sequence
from contextlib import closing, suppress
from pathlib import Path

from cluster_nodes import IDS, LATEST, Cluster
from node_disks import Disks
from runner import amount
from tiered_client import Topic

POLL_S = 0.1


def size_of(files: Iterable[Path]) -> int:
    total = 0
    for file in files:
        with suppress(FileNotFoundError):
            total += file.stat().st_size
    return total


def leader_of(partition: int) -> int:
    return IDS[partition % len(IDS)]


class Topics:
    def __init__(self, cluster: Cluster, disks: Disks) -> None:
        self.cluster = cluster
        self.disks = disks
        self.partitions: dict[str, int] = {}

    def add(self, topic: str, partitions: int, configs: Sequence[tuple[str, str]] = ()) -> None:
        self.cluster.create_all([topic], [leader_of(it) for it in range(partitions)], configs)
        self.partitions[topic] = partitions

    def delete(self, topic: str) -> None:
        self.cluster.delete(topic)
        del self.partitions[topic]
        self.cluster.wait(f"the deletion of {topic}", lambda: not self.segments(topic), POLL_S)
        self.await_idle_disks()

    def used_bytes(self) -> float:
        """Of one disk, on average."""
        stats = [os.statvfs(it) for it in self.disks.directories]
        return sum((it.f_blocks - it.f_bavail) * it.f_frsize for it in stats) / len(stats)

    def await_idle_disks(self) -> None:
        """Until the disks no longer gain free space."""

        def is_idle() -> bool:
            before = self.used_bytes()
            self.cluster.motion.sleep(amount(0.5, quick=0.1))
            self.disks.sync()
            return self.used_bytes() > before - 1e6

        self.cluster.wait("the release of disk space", is_idle)

    def offsets(self, topic: str, timestamp: int = LATEST) -> dict[int, int]:
        found: dict[int, int] = {}
        for node in self.cluster.processes:
            client = Topic(self.cluster.address(node), topic)
            with closing(client.connection):
                found |= client.offsets(self.partitions[topic], timestamp)
        return found

    def records(self, topic: str) -> int:
        """Below the high watermarks."""

        def of_all_partitions() -> list[int]:
            found = self.offsets(topic)
            return list(found.values()) if len(found) == self.partitions[topic] else []

        return sum(self.cluster.wait(f"the offsets of {topic}", of_all_partitions, POLL_S))

    def segments(
        self, topic: str, nodes: Sequence[int] = IDS, log_dir: str = "*", index: int | str = "*"
    ) -> list[Path]:
        """Also those of a replica that is being moved."""
        while True:
            with suppress(FileNotFoundError):
                return [
                    it
                    for node in nodes
                    for it in self.cluster.directory.glob(f"{node}/{log_dir}/{topic}-{index}/*.log")
                ]

    def evict(self, topic: str) -> None:
        """Drops the topic's clean pages from the page cache."""
        for segment in self.segments(topic):
            with suppress(FileNotFoundError), segment.open("rb") as file:
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)

    def restore_leaders(self) -> None:
        """Waits for full ISRs and for the leaders with which the topics were created."""
        topics = list(self.partitions)

        def is_restored() -> bool:
            self.cluster.elect_preferred()
            partitions = [it for _, found in self.cluster.topics(topics).values() for it in found]
            return all(leader == leader_of(index) and len(isr) == len(IDS) for index, _, leader, isr, _ in partitions)

        self.cluster.wait("the preferred leaders", is_restored, 0.3)
