"""The clients of `benches/sustained`, and one measurement at one rate."""

import json
import subprocess
import time
from collections.abc import Sequence
from functools import cache
from pathlib import Path

import runner
from cluster_nodes import IDS, Cluster
from cpu_usage import Sample, Usage, compiler_seconds
from launcher import RUNNING, cpu_seconds
from node_disks import Disks
from stolen_time import stolen_time
from sustained_control import BLOCK, control_loop
from sustained_rates import P99_LIMIT_MS

HERE = Path(__file__).resolve().parent
RECORD_BYTES, UNLIMITED = 1024, 2**31 - 1
SETTINGS = ["min.insync.replicas=2", "group.initial.rebalance.delay.ms=0"]
# A deleted topic frees its space at once.
SETTINGS += ["log.segment.delete.delay.ms=100", "log.discarded.retention.ms=0"]
# As a rate: as fast as possible. Only franz-go supports it.
PEAK = 0
# The shares of a disk that one step, and all records of a topic, may fill.
STEP_SHARE, TOPIC_SHARE = 0.6, 0.8
DELETION_S, REFILL_RATE = 2, 10_000


def library_of(workload: str) -> str:
    return workload.removesuffix("-keys")


@cache
def client_command(library: str, directory: Path) -> list[str]:
    """Compiles the clients into `directory`."""
    if library == "java":
        jars = runner.kafka_client()
        subprocess.run(["javac", "-cp", jars, "-d", directory, HERE / "Sustained.java"], check=True)
        return ["java", "-Xms1g", "-Xmx1g", "-XX:+UseSerialGC", "-cp", f"{jars}:{directory}", "Sustained"]
    if library == "franz-go":
        subprocess.run(["go", "build", "-buildvcs=false", "-o", directory / library], cwd=HERE / library, check=True)
        return [str(directory / library)]
    options = ["--no-idempotence"] if library == "librdkafka-plain" else []
    return [runner.librdkafka_python(), str(HERE / "sustained_librdkafka.py"), *options]


class Clients:
    """The process of franz-go/main.go, Sustained.java or sustained_librdkafka.py."""

    def __init__(self, library: str, directory: Path, options: Sequence[str] = ()) -> None:
        self.log, command = directory / f"{library}.log", [*client_command(library, directory), *options]
        with self.log.open("a") as log:
            self.process = subprocess.Popen(
                command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log, text=True
            )
        RUNNING.add(self.process.pid)

    def call(self, *words: object) -> Sample:
        assert self.process.stdin and self.process.stdout
        print(*words, file=self.process.stdin, flush=True)
        if not (line := self.process.stdout.readline()):
            raise RuntimeError(f"the clients failed: {self.log.read_text()[-1000:]}")
        response: Sample = json.loads(line)
        return response

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()
        RUNNING.discard(self.process.pid)


class Load:
    """A topic on a running cluster, and the clients that are connected to it."""

    def __init__(
        self,
        system: str,
        cluster: Cluster,
        disks: Disks,
        partitions: int,
        has_consumer: bool,
        configs: Sequence[tuple[str, str]] = (),
        name: str = "sustained",
    ) -> None:
        self.cluster, self.disks, self.partitions, self.has_consumer = cluster, disks, partitions, has_consumer
        self.capacity = disks.capacity / RECORD_BYTES
        self.configs = [*configs, ("write.caching", "true")] if system == "unsynced" else [*configs]
        self.name, self.topics = name, 0
        self.create_topic()

    def create_topic(self) -> None:
        self.topics += 1
        self.topic, self.records = f"{self.name}-{self.topics}", 0.0
        leaders = [IDS[index % len(IDS)] for index in range(self.partitions)]
        self.cluster.create_all([self.topic], leaders, self.configs)

    def connect(self, clients: Clients, has_keys: bool) -> Sample:
        """Returns when the first records have arrived, so the consumer has joined its group."""
        self.clients, self.has_keys = clients, has_keys
        clients.call("connect", self.cluster.bootstrap(), self.topic, has_keys, self.has_consumer)
        return self.send(1000, 0.1)

    def close(self) -> None:
        self.clients.call("close")

    def fitting_seconds(self, rate: int, seconds: float) -> float:
        """Fewer seconds if the disks could not hold the records."""
        return seconds if rate == PEAK else min(seconds, STEP_SHARE * self.capacity / rate)

    def reserve(self, rate: int, seconds: float) -> None:
        """Replaces the topic if the disks could not hold these records too."""
        records = STEP_SHARE * self.capacity if rate == PEAK else rate * self.fitting_seconds(rate, seconds)
        if self.records + records > TOPIC_SHARE * self.capacity:
            self.close()
            self.cluster.delete(self.topic)
            time.sleep(DELETION_S)
            self.create_topic()
            self.connect(self.clients, self.has_keys)
            self.send(rate or REFILL_RATE, min(self.fitting_seconds(rate, seconds) / 4, 3))

    def send(self, rate: int, seconds: float, most_late: int = UNLIMITED) -> Sample:
        """Ends early when more than `most_late` records have missed the latency limit, or before the disks are full."""
        seconds = self.fitting_seconds(rate, seconds)
        pid = self.clients.process.pid
        before, client, compiler = Usage.read(self.cluster, []), cpu_seconds(pid), compiler_seconds(pid)
        emulators = self.disks.cpu()
        with control_loop(self.cluster.directory / "control") as control, stolen_time() as stolen:
            if rate == PEAK:
                sample = self.clients.call("flood", seconds, int(STEP_SHARE * self.capacity))
            else:
                sample = self.clients.call("send", rate, seconds, P99_LIMIT_MS, most_late)
        after = Usage.read(self.cluster, [])
        records, wall = sample["records"], after.wall - before.wall
        self.records += records
        sample |= after.since(before) | control | stolen
        sample["clients_percent"] = 100 * (cpu_seconds(pid) - client) / wall
        sample["compiler_percent"] += 100 * (compiler_seconds(pid) - compiler) / wall
        sample["emulators_percent"] = 100 * (self.disks.cpu() - emulators) / wall
        sample["delivered"] = records / sample["seconds"]
        sample["cpu_s_per_gib"] = (after.brokers - before.brokers) / (records * RECORD_BYTES / 2**30)
        sample["cpu_us_per_record"] = 1e6 * (after.brokers - before.brokers) / records
        return sample

    def measure(self, rate: int, seconds: float, most_late: int) -> Sample:
        """Also counts the work of one node's device, including a final sync and excluding the control loop."""
        self.reserve(rate, seconds)
        self.disks.sync()
        before = self.disks.counters()
        sample = self.send(rate, seconds, most_late)
        self.disks.sync()
        if before and (after := self.disks.counters()):
            used, node_seconds = after.since(before), len(IDS) * sample["seconds"]
            control = 0 if self.disks.directories[0].is_mount() else sample["control_syncs"]
            written = used.written_bytes - control * BLOCK
            sample["bytes_per_byte"] = written / (len(IDS) * sample["records"] * RECORD_BYTES)
            sample["written_mb_per_s"] = written / 1e6 / node_seconds
            sample["writes_per_s"] = (used.writes - control) / node_seconds
            sample["flushes_per_s"] = max(used.flushes - control, 0) / node_seconds
            sample["reads_per_s"] = used.reads / node_seconds
        return sample
