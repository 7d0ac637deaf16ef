"""A cluster of `benches/pacing` in slow motion, with its quiet application. All times and rates are the nodes'."""

import mmap
import re
import signal
from collections.abc import Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path
from typing import NamedTuple

from cluster_nodes import IDS, Cluster
from cluster_topics import Topics
from cpu_usage import Sample, busy_seconds
from node_disks import Counters, Disks, Limits
from runner import amount
from sustained_load import UNLIMITED, Clients

QUIET, QUIET_PARTITIONS = "quiet", amount(100, quick=3)
# The share of a disk that one event may fill.
EVENT_SHARE = 0.75
PHASE = re.compile(r'jackdaw_produce_phase_seconds_(sum|count)\{phase="(\w+)"\} (\S+)')


class Producer(NamedTuple):
    """An application that writes keyed records to a topic of its own."""

    partitions: int
    record_bytes: int
    batch_bytes: int = 1_000_012
    buffered_bytes: int = 64 << 20
    linger_ms: int = 5
    is_acks_1: bool = False
    # The number of its producers when it writes as fast as it can.
    instances: int = 1

    def options(self) -> list[str]:
        return [
            f"-record-bytes={self.record_bytes}",
            f"-batch-bytes={self.batch_bytes}",
            f"-buffered-records={self.buffered_bytes // self.record_bytes}",
            f"-linger={self.linger_ms}ms",
            f"-acks-1={self.is_acks_1}",
        ]


class Reading(NamedTuple):
    """The cluster's counters at one moment. `phases` maps "sum" or "count", and a phase of a commit, to its total."""

    seconds: float
    cpu_seconds: float
    reclaimed_bytes: int
    disks: Counters
    phases: dict[tuple[str, str], float]


def reclaimed_bytes() -> int:
    """When the kernel reclaims memory, it writes all dirty pages at once, which stalls every commit."""
    counters = dict(line.split() for line in Path("/proc/vmstat").read_text().splitlines())
    return int(counters["pgsteal_file"]) * mmap.PAGESIZE


class Site(Topics):
    def __init__(self, cluster: Cluster, disks: Disks, limits: Limits, programs: Path, seconds: float) -> None:
        super().__init__(cluster, disks)
        self.motion = cluster.motion
        self.limits = limits
        self.programs = programs
        self.seconds = seconds

    @contextmanager
    def clients(self, options: list[str]) -> Iterator[Clients]:
        clients = Clients("franz-go", self.programs, [f"-slowdown={self.motion.factor}", *options])
        try:
            yield clients
        finally:
            clients.kill()

    @contextmanager
    def connected(self, topic: str, producer: Producer) -> Iterator[Clients]:
        with self.clients(producer.options()) as clients:
            clients.call("connect", self.cluster.bootstrap(), topic, True, False)
            send(clients, 1000, 0.005)
            yield clients

    @contextmanager
    def temporary(self, topic: str, producer: Producer) -> Iterator[Clients]:
        """A new topic and its connected producer."""
        self.add(topic, producer.partitions)
        with self.connected(topic, producer) as clients:
            self.disks.sync()
            yield clients
        self.delete(topic)

    def fitting_bytes(self) -> int:
        return int(EVENT_SHARE * self.disks.capacity)

    def fitting_seconds(self, seconds: float, share: float = 1) -> float:
        """Fewer seconds if this share of the disks' bandwidth would fill them."""
        return min(seconds, self.fitting_bytes() / (share * self.limits.bytes_per_s))

    def read(self) -> Reading:
        phases: dict[tuple[str, str], float] = {}
        for line in self.cluster.scrape() if self.cluster.has_metrics else []:
            if found := PHASE.fullmatch(line):
                phases[found[1], found[2]] = phases.get((found[1], found[2]), 0) + float(found[3])
        counters = self.disks.counters()
        assert counters
        return Reading(self.motion.now(), busy_seconds(), reclaimed_bytes(), counters, phases)

    def usage_since(self, before: Reading) -> dict[str, float]:
        """What the disks and the machine did, and where the commits spent their time."""
        after = self.read()
        seconds = after.seconds - before.seconds
        used = after.disks.since(before.disks)
        disk_seconds = len(IDS) * seconds
        rows = {
            "disks' bandwidth used": (used.written_bytes + used.read_bytes) / disk_seconds / self.limits.bytes_per_s,
            "disks' operations used": (used.writes + used.reads) / disk_seconds / self.limits.operations_per_s,
            "busy cores of the host": (after.cpu_seconds - before.cpu_seconds) / seconds / self.motion.factor,
            "page cache reclaimed, MB": (after.reclaimed_bytes - before.reclaimed_bytes) / 1e6,
        }
        added = {key: total - before.phases.get(key, 0) for key, total in after.phases.items()}
        for (kind, phase), count in added.items():
            if kind == "count" and count:
                rows[f"mean {phase} ms"] = 1000 * added["sum", phase] / count
        return rows


def send(clients: Clients, rate: float, seconds: float) -> Sample:
    return clients.call("send", rate, seconds, UNLIMITED, UNLIMITED)


@contextmanager
def in_background(clients: Clients, *command: object) -> Iterator[Future[Sample]]:
    """Runs a command of a producer until the block ends."""
    with ThreadPoolExecutor(1) as thread:
        result = thread.submit(clients.call, *command)
        try:
            yield result
        finally:
            clients.process.send_signal(signal.SIGUSR1)
        result.result()
