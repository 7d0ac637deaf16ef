"""The clients of `benches/sustained`, and one measurement at one rate."""

from __future__ import annotations

import argparse
import json
import subprocess
from pathlib import Path

import runner
from cluster_nodes import IDS, Cluster
from cpu_usage import Sample, Usage, compiler_seconds
from launcher import RUNNING, cpu_seconds
from node_disks import Disks
from sustained_control import BLOCK, control_loop
from sustained_rates import P99_LIMIT_MS

HERE = Path(__file__).resolve().parent
RECORD_BYTES, UNLIMITED = 1024, 2**31 - 1


class Clients:
    """The process of Sustained.java or of sustained_librdkafka.py."""

    def __init__(self, library: str, directory: Path) -> None:
        self.log = directory / f"{library}.log"
        if library == "java":
            jars = runner.kafka_client()
            subprocess.run(["javac", "-cp", jars, "-d", directory, HERE / "Sustained.java"], check=True)
            command = ["java", "-Xms1g", "-Xmx1g", "-XX:+UseSerialGC", "-cp", f"{jars}:{directory}", "Sustained"]
        else:
            command = [runner.librdkafka_python(), str(HERE / "sustained_librdkafka.py")]
        with self.log.open("w") as log:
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

    def __init__(self, options: argparse.Namespace, system: str, cluster: Cluster, disks: Disks) -> None:
        self.options, self.cluster, self.disks = options, cluster, disks
        self.configs = [("write.caching", "true")] if system == "unsynced" else []
        self.topics = 0
        self.create_topic()

    def create_topic(self) -> None:
        self.topics += 1
        self.topic, self.records = f"sustained-{self.topics}", 0.0
        leaders = [IDS[index % len(IDS)] for index in range(self.options.partitions)]
        self.cluster.create_all([self.topic], leaders, self.configs)

    def connect(self, clients: Clients, has_keys: bool) -> None:
        """Returns when the first records have arrived, so the consumer has joined its group."""
        self.clients, self.has_keys = clients, has_keys
        clients.call("connect", self.cluster.bootstrap(), self.topic, has_keys, self.options.consumer)
        self.send(1000, 0.1)

    def close(self) -> None:
        self.clients.call("close")

    def reserve(self, rate: int, seconds: float) -> None:
        """Replaces the topic if the disks could not hold these records too."""
        capacity = 0.8 * self.disks.capacity / RECORD_BYTES
        if rate * seconds > capacity:
            space = f"{self.disks.capacity / 1e9:.1f} GB"
            raise RuntimeError(f"{seconds:g} s at {rate:,} records/s would fill a node's {space}: pass a larger --dir")
        if self.records + rate * seconds > capacity:
            self.close()
            self.cluster.delete(self.topic)
            self.create_topic()
            self.connect(self.clients, self.has_keys)
            self.send(rate, min(seconds, 3))

    def send(self, rate: int, seconds: float, most_late: int = UNLIMITED) -> Sample:
        """Ends early when more than `most_late` records have missed the latency limit."""
        pid = self.clients.process.pid
        before, client, compiler = Usage.read(self.cluster, []), cpu_seconds(pid), compiler_seconds(pid)
        emulators = self.disks.cpu()
        with control_loop(self.cluster.folder / "control") as control:
            sample = self.clients.call("send", rate, seconds, P99_LIMIT_MS, most_late)
        after = Usage.read(self.cluster, [])
        records, wall = sample["records"], after.wall - before.wall
        self.records += records
        sample |= after.since(before) | control
        sample["clients_percent"] = 100 * (cpu_seconds(pid) - client) / wall
        sample["compiler_percent"] += 100 * (compiler_seconds(pid) - compiler) / wall
        sample["emulators_percent"] = 100 * (self.disks.cpu() - emulators) / wall
        sample["delivered"] = records / sample["seconds"]
        sample["cpu_s_per_gib"] = (after.brokers - before.brokers) / (records * RECORD_BYTES / 2**30)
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
