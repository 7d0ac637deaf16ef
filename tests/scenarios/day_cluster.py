"""The nodes of `production-day`, Jackdaw or Apache Kafka, and what changes in their metadata."""

import os
import re
import shutil
import subprocess
import tempfile
import threading
from collections import Counter
from contextlib import closing, suppress
from http.client import HTTPConnection
from pathlib import Path

import node_disks
from confluent_kafka import KafkaException
from confluent_kafka.admin import AdminClient
from launcher import Nodes
from layout import Place, node_settings
from node_faults import POLL_S, Failure, compile_shim, create_network, wrapper
from processes import Processes
from waiting import wait_for

BROKER_PORT, CONTROLLER_PORT, METRICS_PORT = 9092, 9093, 9094
SMALL_DISK_BYTES, SMALL_DISK_USED, FEW_DESCRIPTORS = 2 << 30, 0.6, 4096
# Clients retry these errors, so only the broker's counters show them.
FAILED_WRITES = (
    r'jackdaw_request_errors_total\{api="Produce".*"(?:KAFKA_STORAGE|REQUEST_TIMED|UNKNOWN_SERVER|NOT_ENOUGH).*'
)


def log_bytes(disk: Path, topic: str) -> int:
    total = 0
    for directory in disk.glob(f"data/{topic}-[0-9]*"):
        # The broker deletes files meanwhile.
        with suppress(FileNotFoundError):
            total += sum(it.stat().st_size for it in directory.glob("*.log"))
    return total


class Cluster(Processes):
    """Three combined nodes, or five brokers with two log directories each and three dedicated controllers."""

    def __init__(self, scratch, is_kafka, is_large, is_small):
        super().__init__(scratch)
        self.scratch, self.is_kafka, self.is_small = scratch, is_kafka, is_small
        self.brokers, self.controllers = ([1, 2, 3, 4, 5], [6, 7, 8]) if is_large else ([1, 2, 3], [1, 2, 3])
        self.hosts = {node: f"10.99.{node}.2" for node in self.brokers + self.controllers}
        self.bootstrap = ",".join(f"{self.hosts[it]}:{BROKER_PORT}" for it in self.brokers)
        self.dirs_per_broker, self.min_isr = (2, 1) if is_large else (1, 2)
        self.nodes = Nodes(
            "kafka" if is_kafka else "jackdaw", scratch / "nodes", os.environ["JACKDAW_BIN"], patience=300
        )

    def start(self):
        compile_shim(self.scratch)
        create_network(self.scratch, self.hosts, self)
        parent = Path(self.enter_context(tempfile.TemporaryDirectory(dir=node_disks.default_parent())))
        count = len(self.brokers) * self.dirs_per_broker
        size = SMALL_DISK_BYTES if self.is_small else 0
        self.disks = self.enter_context(node_disks.mounted("cloud", parent / "disks", range(count), size))
        self.enter_context(node_disks.usual_writeback(self.disks))
        self.add_nodes({node: self.place(node, parent) for node in self.hosts})
        self.callback(self.nodes.kill)
        self.nodes.start_all()
        self.admin = AdminClient({"bootstrap.servers": self.bootstrap, "log_level": 0})
        self.callback(delattr, self, "admin")
        wait_for(
            "all brokers", lambda: len(self.admin.list_topics(timeout=120).brokers) == len(self.brokers), pause=POLL_S
        )

    def place(self, node, parent):
        """A dedicated controller has no emulated disk."""
        disks = self.disks.directories[(node - 1) * self.dirs_per_broker :][: self.dirs_per_broker]
        return Place(
            log_dirs=[it / "data" for it in disks] or [parent / str(node)],
            broker=f"{self.hosts[node]}:{BROKER_PORT}" if node in self.brokers else None,
            controller=f"{self.hosts[node]}:{CONTROLLER_PORT}" if node in self.controllers else None,
        )

    def add_nodes(self, places):
        limits = ["prlimit", f"--nofile={FEW_DESCRIPTORS}"] if self.is_small else []
        for node, host in self.hosts.items():
            settings = [*node_settings(places, node), f"min.insync.replicas={self.min_isr}"]
            if not self.is_kafka:
                settings.append(f"metrics.listener={host}:{METRICS_PORT}")
            self.nodes.add(node, settings, limits + wrapper(self.scratch, node, self.delay_file(node)))

    def adjust_ballast(self) -> None:
        """Sizes a file on each small disk so that it and the records take 60 %. The broker's other files come on top.

        The file never grows, because replaced segments keep their space for a while.
        """
        for disk in self.disks.directories if self.is_small else []:
            size = max(int(SMALL_DISK_USED * shutil.disk_usage(disk).total) - log_bytes(disk, "*"), 1)
            with open(disk / "ballast", "ab") as ballast:
                if ballast.tell():
                    ballast.truncate(min(size, ballast.tell()))
                else:
                    os.posix_fallocate(ballast.fileno(), 0, size)

    def failed_writes(self, node: int) -> list[str]:
        """The counters of the errors that no change of leader explains, since the node's startup."""
        if self.is_kafka:
            return []
        with closing(HTTPConnection(self.hosts[node], METRICS_PORT, timeout=60)) as connection:
            connection.request("GET", "/metrics")
            metrics = connection.getresponse().read().decode()
        if "jackdaw_requests_total" not in metrics:
            raise Failure(f"node {node} reports no metrics: {metrics[:200]}")
        return [f"node {node}: {it}" for it in re.findall(FAILED_WRITES, metrics)]

    def delay_file(self, node):
        return self.scratch / f"node-{node}.delay"

    def try_jackdaw(self, arguments: str) -> subprocess.CompletedProcess[str]:
        command = [os.environ["JACKDAW_BIN"], *arguments.split(), "--bootstrap-server", self.bootstrap]
        return subprocess.run(command, capture_output=True, text=True, timeout=600)  # noqa: PLW1510

    def jackdaw(self, arguments):
        result = self.try_jackdaw(arguments)
        if result.returncode:
            raise Failure(f"jackdaw {arguments}: {result.stderr}")
        return result.stdout

    def partitions(self):
        """The leader, the replicas and the ISR of each partition."""
        topics = self.admin.list_topics(timeout=60).topics
        found = ((name, it) for name, topic in topics.items() for it in topic.partitions.values())
        return {(name, it.id): (it.leader, it.replicas, set(it.isrs)) for name, it in found}

    def warnings(self):
        lines = (
            (node, line)
            for node in self.hosts
            for line in self.nodes.log(node).read_text(errors="replace").splitlines()
        )
        found = {f"node {node}: {line}" for node, line in lines if re.search(r"\b(WARN|ERROR)\b", line)}
        return {it for it in found if not (self.is_small and "WARN the open file limit is low" in it)}


class Changes:
    """Polls the metadata, and counts the ISR shrinks and leader changes that no restart explains."""

    def __init__(self, cluster):
        self.cluster, self.counts, self.restarting = cluster, Counter(), set()
        self.partitions, self.polls, self.ended = cluster.partitions(), 0, threading.Event()
        thread = threading.Thread(target=self.poll)
        thread.start()
        cluster.callback(thread.join)
        cluster.callback(self.ended.set)

    def poll(self):
        # Brokers apply a change at different moments, so the responses can go back to an earlier state.
        seen = {}
        while not self.ended.wait(0.5):
            try:
                current = self.cluster.partitions()
            except KafkaException:
                continue
            for key, (leader, replicas, isr) in current.items():
                old_leader, _, old_isr = self.partitions.get(key, (-1, [], set()))
                if old_leader < 0 or leader < 0 or seen.get(key) == (leader, isr):
                    continue
                self.counts["shrinks"] += bool(old_isr.intersection(replicas) - isr - self.restarting)
                self.counts["leaders"] += leader not in (old_leader, replicas[0]) and old_leader not in self.restarting
            seen = {key: (leader, isr) for key, (leader, _, isr) in self.partitions.items()}
            self.partitions, self.polls = current, self.polls + 1

    def await_full_isrs(self):
        polls = self.polls

        def are_full():
            is_full = (leader > 0 and isr == set(replicas) for leader, replicas, isr in self.partitions.values())
            return self.polls > polls + 1 and all(is_full)

        wait_for("full ISRs", are_full, seconds=600, pause=POLL_S)
