"""The store, the paced load and the meters of `benches/diskless`."""

import json
import re
import subprocess
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from pathlib import Path
from typing import Any

from cluster_nodes import IDS, Cluster
from launcher import CONTROLLER_OFFSET, RUNNING
from runner import amount
from tiered_client import Topic

PUT_MS, GET_MS = 100, 50
RATE = amount(20e6, quick=1e6)
BATCHES_PER_REQUEST = amount(33, quick=2)
# Enough for the requests of one second, so that the latency does not limit the rate.
CONNECTIONS_PER_BROKER = 50
# IPv4, and TCP with timestamps.
PACKET_HEADER_BYTES = 52


class Store:
    """A mock S3 server on 127.0.0.1. `settings` has its endpoint and keys."""

    def __init__(self, binary: str, directory: Path) -> None:
        file = directory / "store.properties"
        options = f"--control --delay {GET_MS} --put-delay {PUT_MS} --settings".split()
        command = [binary, "bench", "store", *options, str(file)]
        process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        RUNNING.add(process.pid)
        assert process.stdin and process.stdout
        self.process, self.commands, self.reports = process, process.stdin, process.stdout
        if not self.reports.readline():
            raise RuntimeError("the store failed to start")
        self.settings = file.read_text().splitlines()
        self.url = dict(line.split("=", 1) for line in self.settings)["remote.log.storage.url"]

    def call(self, command: str) -> Any:
        print(command, file=self.commands, flush=True)
        return json.loads(self.reports.readline())

    def objects(self, key_contains: str = "") -> dict[str, int]:
        return {key: size for key, size in self.call("report")["objects"].items() if key_contains in key}


class Traffic:
    """The kernel's count of the bytes on all connections between the nodes, in both directions."""

    def __init__(self, cluster: Cluster) -> None:
        ports = [cluster.port + node - 1 + offset for node in IDS for offset in (0, CONTROLLER_OFFSET)]
        self.filter = " or ".join(f"dport = :{port}" for port in ports)
        self.owners = [f"pid={pid}," for pid in cluster.pids()]
        # By inode. A closed connection keeps its last sample.
        self.connections: dict[str, int] = {}

    def total(self) -> int:
        for line in subprocess.check_output(["ss", "-HOtinpe", self.filter], text=True).splitlines():
            if any(owner in line for owner in self.owners):
                fields = dict(re.findall(r"(\w+):(\d+)", line))
                payload = int(fields.get("bytes_sent", 0)) + int(fields.get("bytes_received", 0))
                packets = int(fields.get("segs_out", 0)) + int(fields.get("segs_in", 0))
                self.connections[fields["ino"]] = payload + PACKET_HEADER_BYTES * packets
        if not self.connections:
            raise RuntimeError("ss lists no connection between the nodes")
        return sum(self.connections.values())


@contextmanager
def sampling(seconds: float, sample: Callable[[], object]) -> Iterator[None]:
    """Calls `sample` at this interval during the block."""
    stop = threading.Event()

    def repeat() -> None:
        while not stop.wait(seconds):
            sample()

    with ThreadPoolExecutor(1) as thread:
        sampler = thread.submit(repeat)
        try:
            yield
        finally:
            stop.set()
        sampler.result()


@contextmanager
def paced_load(cluster: Cluster, name: str, partitions: int, batch: bytes) -> Iterator[list[tuple[float, float]]]:
    """Produces at RATE with acks=all during the block, to all partitions in turn. Node `p % 3 + 1` must lead partition p.

    The list receives the time at which each request was due, and its latency from then.
    """
    interval = len(IDS) * BATCHES_PER_REQUEST * len(batch) / RATE
    start, stop = time.monotonic() + 0.2, threading.Event()
    completed: list[tuple[float, float]] = []
    # By a node, and by the position of the first partition among those that it leads.
    frames: dict[tuple[int, int], bytes] = {}

    def send(node: int, turn: int) -> None:
        topic, led = Topic(cluster.address(node), name), range(node - 1, partitions, len(IDS))
        with closing(topic.connection):
            while not stop.wait((due := start + (turn + node / len(IDS)) * interval) - time.monotonic()):
                first = turn * BATCHES_PER_REQUEST % len(led)
                if (node, first) not in frames:
                    chosen = [led[(first + at) % len(led)] for at in range(BATCHES_PER_REQUEST)]
                    frames[node, first] = topic.produce_frame(dict.fromkeys(chosen, batch))
                response = topic.connection.exchange(frames[node, first])
                completed.append((due, time.monotonic() - due))
                topic.connection.decode("Produce", response)
                turn += CONNECTIONS_PER_BROKER

    with ThreadPoolExecutor(len(IDS) * CONNECTIONS_PER_BROKER) as threads:
        senders = [threads.submit(send, node, turn) for turn in range(CONNECTIONS_PER_BROKER) for node in IDS]
        try:
            yield completed
        finally:
            stop.set()
        for sender in senders:
            sender.result()
