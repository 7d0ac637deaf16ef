"""A cluster of `benches/neighbours`: its quiet producer, its other topics, and their files."""

import os
import signal
import subprocess
import time
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager, suppress
from pathlib import Path

from cluster_nodes import IDS, LATEST, Cluster
from cpu_usage import Sample
from launcher import TIMEOUT_S
from neighbours_clients import Shape, Writer
from node_disks import Counters
from runner import amount
from sustained_load import Clients, Load
from tiered_client import Topic

QUIET_RATE = 1000
# A window that ends with its event lasts at least this long, so that it has a p99.
SHORTEST_S = amount(2, quick=0.2)
POLL_S = 0.1


def size_of(files: Iterable[Path]) -> int:
    total = 0
    for file in files:
        with suppress(FileNotFoundError):
            total += file.stat().st_size
    return total


def leader_of(partition: int) -> int:
    return IDS[partition % len(IDS)]


class Site:
    """`load` is the quiet application. `seconds` is the duration of a window."""

    def __init__(self, load: Load, clients: Clients, binary: str, seconds: float) -> None:
        self.load, self.binary, self.seconds = load, binary, seconds
        self.cluster: Cluster = load.cluster
        self.disks = load.disks
        self.shapes: dict[str, Shape] = {}
        self.connected = load.connect(clients, has_keys=True)

    def window(self, start: Callable[[], object], is_done: Callable[[], object] = lambda: False) -> Sample:
        """The quiet traffic from `start` until `is_done`, or for `seconds`."""
        with ThreadPoolExecutor(1) as thread:
            traffic = thread.submit(self.load.send, QUIET_RATE, self.seconds)
            began = time.monotonic()
            start()
            while not traffic.done():
                time.sleep(POLL_S)
                if is_done() and time.monotonic() > began + SHORTEST_S:
                    self.load.clients.process.send_signal(signal.SIGUSR1)
            return traffic.result()

    def settle(self) -> None:
        """Keeps the preparation of an event out of its window."""
        self.disks.sync()
        self.load.send(QUIET_RATE, amount(0.5, quick=0.1))

    def counters(self) -> Counters:
        counters = self.disks.counters()
        assert counters
        return counters

    def used_bytes(self) -> float:
        """Of one disk, on average."""
        stats = [os.statvfs(it) for it in self.disks.directories]
        return sum((it.f_blocks - it.f_bavail) * it.f_frsize for it in stats) / len(stats)

    def command(self, *arguments: object) -> None:
        """Jackdaw's commands also serve Kafka."""
        words = [self.binary, *map(str, arguments), "--bootstrap-server", self.cluster.bootstrap()]
        done = subprocess.run(words, capture_output=True, text=True, timeout=TIMEOUT_S, check=False)
        if done.returncode:
            raise RuntimeError(f"{' '.join(words)} failed: {done.stderr}")

    def create(self, topic: str, shape: Shape, configs: Mapping[str, str] | None = None) -> None:
        leaders = [leader_of(it) for it in range(shape.partitions)]
        self.cluster.create_all([topic], leaders, list((dict(self.load.configs) | dict(configs or {})).items()))
        self.shapes[topic] = shape

    def delete(self, topic: str) -> None:
        self.cluster.delete(topic)
        del self.shapes[topic]
        self.cluster.wait(f"the deletion of {topic}", lambda: not self.segments(topic), POLL_S)
        self.await_idle_disks()

    def await_idle_disks(self) -> None:
        """Until the disks no longer gain free space."""

        def is_idle() -> bool:
            before = self.used_bytes()
            time.sleep(amount(0.5, quick=0.1))
            self.disks.sync()
            return self.used_bytes() > before - 1e6

        self.cluster.wait("the release of disk space", is_idle)

    @contextmanager
    def temporary(self, topic: str, shape: Shape, configs: Mapping[str, str] | None = None) -> Iterator[str]:
        self.create(topic, shape, configs)
        yield topic
        self.delete(topic)

    def writer(self, topic: str, most_bytes: float, acks: str = "all") -> Writer:
        return Writer(self.cluster.bootstrap(), topic, self.shapes[topic], acks, most_bytes)

    def fill(self, topic: str, size: float) -> None:
        self.writer(topic, size).rate()

    def offsets(self, topic: str, timestamp: int = LATEST) -> dict[int, int]:
        found: dict[int, int] = {}
        for node in self.cluster.processes:
            client = Topic(self.cluster.address(node), topic)
            with closing(client.connection):
                found |= client.offsets(self.shapes[topic].partitions, timestamp)
        return found

    def records(self, topic: str) -> int:
        """Below the high watermarks."""

        def of_all_partitions() -> list[int]:
            found = self.offsets(topic)
            return list(found.values()) if len(found) == self.shapes[topic].partitions else []

        return sum(self.cluster.wait(f"the offsets of {topic}", of_all_partitions, POLL_S))

    def segments(self, topic: str, nodes: Sequence[int] = IDS, log_dir: str = "*") -> list[Path]:
        """Also those of a replica that is being moved."""
        while True:
            with suppress(FileNotFoundError):
                return [it for node in nodes for it in self.cluster.directory.glob(f"{node}/{log_dir}/{topic}-*/*.log")]

    def evict(self, topic: str) -> None:
        """Drops the topic's clean pages from the page cache."""
        for segment in self.segments(topic):
            with suppress(FileNotFoundError), segment.open("rb") as file:
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)

    def stop_node(self, node: int) -> None:
        self.cluster.signal(node, signal.SIGTERM)
        self.cluster.reap(node)

    def restore_leaders(self) -> None:
        """Waits for full ISRs and for the leaders with which the topics were created."""
        topics = [self.load.topic, *self.shapes]

        def is_restored() -> bool:
            self.cluster.elect_preferred()
            partitions = [it for _, found in self.cluster.topics(topics).values() for it in found]
            return all(leader == leader_of(index) and len(isr) == len(IDS) for index, _, leader, isr, _ in partitions)

        self.cluster.wait("the preferred leaders", is_restored, 0.3)
