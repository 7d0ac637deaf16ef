"""A stage of three voters with replicated topics. A fourth node, which is only a broker, can join them."""

import signal
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from itertools import cycle
from pathlib import Path
from typing import Any

import bystander
from api_reads import metadata
from cluster_nodes import IDS, Cluster, rotated
from dataset import TIMEOUT_MS, chunks
from messages import Connection, batch, produce_request
from side_stages import series
from stage import Stage, wait_for

JOINER = 4
POLL_S = 0.1
# A topic's name and a partition's index.
Partition = tuple[str, int]


class ClusterStage(Stage):
    """Requests and the concurrent producer go to the node `home`, which is not the first active controller."""

    cluster: Cluster | None = None

    @property
    def nodes(self) -> Cluster:
        assert self.cluster
        return self.cluster

    def start(self) -> None:
        # The nodes are anonymous too, and only super users can form a cluster.
        self.settings += ["super.users=User:ANONYMOUS"]
        self.cluster = Cluster(self.system, self.directory / "nodes", self.binary, self.settings)
        controller = self.cluster.start(has_metrics=True).controller()
        self.home, self.spare = (node for node in IDS if node != controller)
        self.broker.addresses = {"PLAINTEXT": self.cluster.address(self.home)}
        self.connection = Connection(self.broker.address)
        self.create({bystander.TOPIC: [[self.home]]}, {"balancer.pinned": "true"})
        orders = cycle(map(rotated, IDS))
        self.create({name: [next(orders) for _ in range(n)] for name, n in self.data.topics.items()})
        self.write(self.data.topics)
        self.connect()

    def connect(self) -> None:
        self.connection = Connection(self.broker.address)
        self.connection.call("ListOffsets", self.data.offsets_request({bystander.TOPIC: 1}, -1))
        self.bystander = bystander.Bystander(self.broker.address)

    def close(self) -> None:
        super().close()
        if self.cluster:
            self.cluster.kill()

    def broker_pids(self) -> list[int]:
        return self.nodes.pids()

    def request_count(self) -> int:
        return int(self.metric("jackdaw_requests_total"))

    def values(self, name: str, label: str = "") -> list[float]:
        """A metric's series on all nodes that run."""
        ports = map(self.nodes.metrics_port, self.nodes.processes)
        return [value for port in ports for value in series(f"127.0.0.1:{port}", name, label)]

    def metric(self, name: str, label: str = "") -> float:
        return sum(self.values(name, label))

    def data_directory(self, node: int) -> Path:
        return self.nodes.directory / str(node) / "data"

    def start_node(self, node: int, *settings: str) -> None:
        """Does not wait for the node. The settings remain for its later startups."""
        if node not in self.nodes.commands:
            self.nodes.add_broker(node)
        self.nodes.override(node, settings)
        self.nodes.start_node(node)

    def start_suspended(self, node: int, *settings: str) -> None:
        """A row counts the processes that exist when it begins. With SIGCONT, it includes this node's startup."""
        self.start_node(node, *settings)
        self.nodes.signal(node, signal.SIGSTOP)

    def stop_node(self, node: int, how: signal.Signals = signal.SIGTERM) -> None:
        self.nodes.stop_node(node, how)

    @contextmanager
    def connection_to(self, node: int) -> Iterator[Connection]:
        connection = Connection(self.nodes.address(node))
        with closing(connection):
            yield connection

    def await_broker(self, node: int) -> None:
        wait_for(f"broker {node}", lambda: node in self.active_brokers())

    def active_brokers(self) -> list[int]:
        return [it.node_id for it in self.connection.call("Metadata", metadata([])).brokers]

    def partitions(self, topics: Iterable[str]) -> dict[Partition, tuple[int, tuple[int, ...]]]:
        """The leader and the ISR of each partition. Error codes are no failure, so it suits polls."""
        found = self.nodes.topics(list(topics), self.home).items()
        return {(name, index): (leader, isr) for name, (_, all_) in found for index, _, leader, isr, _ in all_}

    def isr_count(self, node: int, topics: Iterable[str] = ()) -> int:
        return sum(node in isr for _, isr in self.partitions(topics or self.data.topics).values())

    def leader_count(self, topics: Iterable[str]) -> int:
        return sum(leader > 0 for leader, _ in self.partitions(topics).values())

    def create(self, topics: dict[str, list[list[int]]], configs: dict[str, str] | None = None) -> None:
        """Creates topics with these replicas for each partition, and waits until they have leaders."""
        entries = [
            {
                "name": name,
                "num_partitions": -1,
                "replication_factor": -1,
                "assignments": [{"partition_index": index, "broker_ids": it} for index, it in enumerate(replicas)],
                "configs": [{"name": key, "value": value} for key, value in (configs or {}).items()],
            }
            for name, replicas in topics.items()
        ]
        for chunk in chunks(entries, 500):
            response = self.connection.call("CreateTopics", {"topics": chunk, "timeout_ms": TIMEOUT_MS})
            self.data.ids.update({topic.name: topic.topic_id for topic in response.topics})
        wait_for("leaders", lambda: self.leader_count(topics) == sum(map(len, topics.values())), pause=POLL_S)

    def write_request(self, partitions: Iterable[Partition], acks: int = -1) -> bytes:
        records = batch(self.data.records())
        batches: dict[str, dict[int, bytes]] = defaultdict(dict)
        for name, index in partitions:
            batches[name][index] = records
        return self.connection.encode("Produce", produce_request(batches, acks))

    def write_requests(self, topics: Iterable[str], acks: int = -1) -> dict[int, bytes]:
        """For each leader, a Produce request with a batch for each of its partitions."""
        led = defaultdict(list)
        for partition, (leader, _) in self.partitions(topics).items():
            led[leader].append(partition)
        return {node: self.write_request(partitions, acks) for node, partitions in led.items()}

    def exchange(self, requests: dict[int, bytes]) -> list[bytearray]:
        """Sends each node its request concurrently."""

        def send(node: int) -> bytearray:
            with self.connection_to(node) as connection:
                return connection.exchange(requests[node])

        with ThreadPoolExecutor() as threads:
            return list(threads.map(send, requests))

    def check_writes(self, responses: Sequence[bytearray]) -> None:
        for response in responses:
            self.connection.decode("Produce", response)

    def write(self, topics: Iterable[str], acks: int = -1) -> None:
        for node, frame in self.write_requests(topics, acks).items():
            with self.connection_to(node) as connection:
                connection.retry("Produce", frame)

    def reassignment(self, replicas: dict[Partition, list[int]]) -> dict[str, Any]:
        topics = defaultdict(list)
        for (name, index), nodes in replicas.items():
            topics[name].append({"partition_index": index, "replicas": nodes})
        entries = [{"name": name, "partitions": it} for name, it in topics.items()]
        return {"topics": entries, "timeout_ms": TIMEOUT_MS, "allow_replication_factor_change": True}

    def await_reassignments(self) -> None:
        frame = self.connection.encode("ListPartitionReassignments", {"topics": None})
        wait_for(
            "all moves", lambda: not self.connection.retry("ListPartitionReassignments", frame).topics, pause=POLL_S
        )
