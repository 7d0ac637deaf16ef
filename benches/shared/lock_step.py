"""An idempotent producer and a consumer that send exactly the requests they are given, one at a time.

A client library batches by the clock, so its requests differ between runs. These have the same shape on every machine.
"""

import os
import time
from collections.abc import Sequence

from cluster_nodes import Cluster
from messages import Connection, batch, produce_request

VERSIONS = {"InitProducerId": 4, "Produce": 11, "Fetch": 12}
TIMEOUT_MS, KEY_BYTES, PARTITION_BYTES = 60_000, 8, 1 << 20


def connect(cluster: Cluster, node: int) -> Connection:
    return Connection(cluster.address(node), VERSIONS, TIMEOUT_MS / 1000)


class Producer:
    """Writes batches of one keyed record, with acks=all."""

    def __init__(self, cluster: Cluster, value_bytes: int) -> None:
        self.connections = {node: connect(cluster, node) for node in cluster.processes}
        self.record = os.urandom(KEY_BYTES), os.urandom(value_bytes)
        self.sequences: dict[tuple[str, int], int] = {}
        self.batches: dict[int, bytes] = {}
        self.identity = cluster.wait("a producer ID", self.init_producer_id)

    def init_producer_id(self) -> tuple[int, int] | None:
        """The id and the epoch, or None if the request must be retried."""
        connection = next(iter(self.connections.values()))
        fields = {"transactional_id": None, "transaction_timeout_ms": TIMEOUT_MS}
        response = connection.attempt("InitProducerId", fields)
        return None if response.error_code else (response.producer_id, response.producer_epoch)

    def next_batch(self, topic: str, partition: int) -> bytes:
        """Partitions share the batch of a sequence number, because building one is slow in Python."""
        sequence = self.sequences[topic, partition] = self.sequences.get((topic, partition), -1) + 1
        if sequence not in self.batches:
            self.batches[sequence] = batch([self.record], producer=self.identity, sequence=sequence)
        return self.batches[sequence]

    def encode(self, leader: int, topic: str, partitions: Sequence[int]) -> bytes:
        batches = {topic: {it: self.next_batch(topic, it) for it in partitions}}
        return self.connections[leader].encode("Produce", produce_request(batches, timeout_ms=TIMEOUT_MS))

    def write(self, topic: str, partitions_by_leader: dict[int, list[int]]) -> float:
        """Sends one request to each of these leaders, and returns the seconds until all have responded."""
        requests = {leader: self.encode(leader, topic, it) for leader, it in partitions_by_leader.items()}
        began = time.monotonic()
        for leader, request in requests.items():
            self.connections[leader].send(request)
        responses = {leader: self.connections[leader].receive() for leader in requests}
        seconds = time.monotonic() - began
        for leader, response in responses.items():
            self.connections[leader].decode("Produce", response)
        return seconds


class Consumer:
    """Reads new partitions of one leader in a fetch session. Between calls, a Fetch request waits at the leader."""

    def __init__(self, cluster: Cluster, leader: int, topic: str, partitions: Sequence[int]) -> None:
        self.connection, self.topic = connect(cluster, leader), topic
        self.offsets = dict.fromkeys(partitions, 0)
        self.session = self.epoch = 0
        self.fetch(partitions, wait_ms=0)
        self.fetch(self.receive())

    def fetch(self, changed: Sequence[int], wait_ms: int = TIMEOUT_MS) -> None:
        partitions = [
            {"partition": it, "fetch_offset": self.offsets[it], "partition_max_bytes": PARTITION_BYTES}
            for it in changed
        ]
        fields = {
            "max_wait_ms": wait_ms,
            "min_bytes": 1,
            "max_bytes": 50 << 20,
            "session_id": self.session,
            "session_epoch": self.epoch,
            "topics": [{"topic": self.topic, "partitions": partitions}] if partitions else [],
        }
        self.connection.send(self.connection.encode("Fetch", fields))
        self.epoch += 1

    def receive(self) -> list[int]:
        """The partitions that returned records. All have one new record at most."""
        response = self.connection.decode("Fetch", self.connection.receive())
        self.session = response.session_id
        if not self.session:
            raise RuntimeError(f"Fetch from {self.topic} has no session")
        changed = [it.partition_index for topic in response.responses for it in topic.partitions if it.records]
        for partition in changed:
            self.offsets[partition] += 1
        return changed

    def read(self, records: int) -> None:
        deadline = time.monotonic() + TIMEOUT_MS / 1000
        while records > 0:
            if time.monotonic() > deadline:
                raise RuntimeError(f"{records} records of {self.topic} did not arrive")
            changed = self.receive()
            self.fetch(changed)
            records -= len(changed)
