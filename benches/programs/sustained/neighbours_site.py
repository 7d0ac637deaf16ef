"""A cluster of `benches/neighbours`: its quiet producer, its other topics, and their files."""

import signal
import subprocess
import time
from collections.abc import Callable, Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

from cluster_topics import POLL_S, Topics
from cpu_usage import Sample
from launcher import TIMEOUT_S
from neighbours_clients import Shape, Writer
from node_disks import Counters
from runner import amount
from sustained_load import Clients, Load

QUIET_RATE = 1000
# A window that ends with its event lasts at least this long, so that it has a p99.
SHORTEST_S = amount(2, quick=0.2)


class Site(Topics):
    """`load` is the quiet application. `seconds` is the duration of a window."""

    def __init__(self, load: Load, clients: Clients, binary: str, seconds: float) -> None:
        super().__init__(load.cluster, load.disks)
        self.partitions[load.topic] = load.partitions
        self.load, self.binary, self.seconds = load, binary, seconds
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

    def command(self, *arguments: object) -> None:
        """Jackdaw's commands also serve Kafka."""
        words = [self.binary, *map(str, arguments), "--bootstrap-server", self.cluster.bootstrap()]
        done = subprocess.run(words, capture_output=True, text=True, timeout=TIMEOUT_S, check=False)
        if done.returncode:
            raise RuntimeError(f"{' '.join(words)} failed: {done.stderr}")

    def create(self, topic: str, shape: Shape, configs: Mapping[str, str] | None = None) -> None:
        self.add(topic, shape.partitions, list((dict(self.load.configs) | dict(configs or {})).items()))
        self.shapes[topic] = shape

    @contextmanager
    def temporary(self, topic: str, shape: Shape, configs: Mapping[str, str] | None = None) -> Iterator[str]:
        self.create(topic, shape, configs)
        yield topic
        self.delete(topic)

    def writer(self, topic: str, most_bytes: float, acks: str = "all") -> Writer:
        return Writer(self.cluster.bootstrap(), topic, self.shapes[topic], acks, most_bytes)

    def fill(self, topic: str, size: float) -> None:
        self.writer(topic, size).rate()

    def stop_node(self, node: int) -> None:
        self.cluster.signal(node, signal.SIGTERM)
        self.cluster.reap(node)
