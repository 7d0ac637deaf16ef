"""An idempotent producer and a consumer that send exactly the requests they are given, one at a time.

A client library batches by the clock, so its requests differ between runs. These have the same shape on every machine.
"""

import os
import struct
import time
from collections.abc import Sequence

from cluster_nodes import Cluster, Connection

PRODUCE, FETCH, INIT_PRODUCER_ID = 0, 1, 22
TIMEOUT_MS, KEY_BYTES, PARTITION_BYTES = 60_000, 8, 1 << 20
NULL, NO_TAGS = b"\0", b"\0"


def crc_of_byte(crc: int) -> int:
    for _ in range(8):
        crc = crc >> 1 ^ (0x82F63B78 if crc & 1 else 0)
    return crc


CRC_TABLE = [crc_of_byte(byte) for byte in range(256)]


def crc32c(data: bytes) -> int:
    crc = 0xFFFFFFFF
    for byte in data:
        crc = crc >> 8 ^ CRC_TABLE[(crc ^ byte) & 255]
    return crc ^ 0xFFFFFFFF


def varint(number: int) -> bytes:
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def compact(data: bytes) -> bytes:
    return varint(len(data) + 1) + data


def record_field(data: bytes) -> bytes:
    return varint(2 * len(data)) + data


def one_topic(name: str, partitions: Sequence[bytes]) -> bytes:
    """The array of topics in a request, which is empty if there is no partition."""
    entries = varint(len(partitions) + 1) + b"".join(it + NO_TAGS for it in partitions)
    return varint(2) + compact(name.encode()) + entries + NO_TAGS if partitions else varint(1)


class Response:
    """Reads a response of a flexible version."""

    def __init__(self, data: bytes) -> None:
        self.data, self.at = data, 4
        self.skip_tags()

    def take(self, layout: str) -> tuple[int, ...]:
        values = struct.unpack_from(f">{layout}", self.data, self.at)
        self.at += struct.calcsize(f">{layout}")
        return values

    def varint(self) -> int:
        (byte,) = self.take("B")
        return byte if byte < 128 else byte & 127 | self.varint() << 7

    def length(self) -> int:
        return max(self.varint() - 1, 0)

    def skip(self, size: int) -> int:
        self.at += size
        return size

    def skip_tags(self) -> None:
        for _ in range(self.varint()):
            self.varint()
            self.skip(self.varint())


class Channel:
    """A connection to one node, for flexible versions."""

    def __init__(self, cluster: Cluster, node: int) -> None:
        self.connection = Connection(cluster.port + node - 1, TIMEOUT_MS / 1000)

    def send(self, api: int, version: int, body: bytes) -> None:
        self.connection.send(api, version, NO_TAGS + body + NO_TAGS)

    def receive(self) -> Response:
        return Response(self.connection.receive(int.from_bytes(self.connection.receive(4), "big")))


class Producer:
    """Writes batches of one keyed record, with acks=all."""

    def __init__(self, cluster: Cluster, value_bytes: int) -> None:
        self.channels = {node: Channel(cluster, node) for node in cluster.processes}
        self.record = record_field(
            bytes(3) + record_field(os.urandom(KEY_BYTES)) + record_field(os.urandom(value_bytes)) + varint(0)
        )
        self.sequences: dict[tuple[str, int], int] = {}
        self.batches: dict[int, bytes] = {}
        self.id, self.epoch = cluster.wait("a producer ID", self.init_producer_id)

    def init_producer_id(self) -> tuple[int, ...]:
        """Empty if the request must be retried."""
        channel = next(iter(self.channels.values()))
        channel.send(INIT_PRODUCER_ID, 4, NULL + struct.pack(">iqh", TIMEOUT_MS, -1, -1))
        _, error, *identity = channel.receive().take("ihqh")
        return () if error else tuple(identity)

    def next_batch(self, topic: str, partition: int) -> bytes:
        """Partitions share the batch of a sequence number, because its checksum is slow in Python."""
        sequence = self.sequences[topic, partition] = self.sequences.get((topic, partition), -1) + 1
        if sequence not in self.batches:
            now = int(time.time() * 1000)
            body = struct.pack(">hiqqqhii", 0, 0, now, now, self.id, self.epoch, sequence, 1) + self.record
            self.batches[sequence] = struct.pack(">qiibI", 0, 9 + len(body), -1, 2, crc32c(body)) + body
        return self.batches[sequence]

    def encode(self, topic: str, partitions: Sequence[int]) -> bytes:
        batches = [struct.pack(">i", it) + compact(self.next_batch(topic, it)) for it in partitions]
        return NULL + struct.pack(">hi", -1, TIMEOUT_MS) + one_topic(topic, batches)

    def write(self, topic: str, partitions_by_leader: dict[int, list[int]]) -> float:
        """Sends one request to each of these leaders, and returns the seconds until all have responded."""
        requests = {leader: self.encode(topic, it) for leader, it in partitions_by_leader.items()}
        began = time.monotonic()
        for leader, request in requests.items():
            self.channels[leader].send(PRODUCE, 11, request)
        responses = [self.channels[leader].receive() for leader in requests]
        seconds = time.monotonic() - began
        for response in responses:
            response.length()
            response.skip(response.length())
            for _ in range(response.length()):
                partition, error, *_ = response.take("ihqqq")
                if error:
                    raise RuntimeError(f"Produce to {topic}-{partition} failed with error {error}")
                response.length()  # only a rejected batch has record errors
                response.skip(response.length())
                response.skip_tags()
        return seconds


class Consumer:
    """Reads new partitions of one leader in a fetch session. Between calls, a Fetch request waits at the leader."""

    def __init__(self, cluster: Cluster, leader: int, topic: str, partitions: Sequence[int]) -> None:
        self.channel, self.topic = Channel(cluster, leader), topic
        self.offsets = dict.fromkeys(partitions, 0)
        self.session = self.epoch = 0
        self.fetch(partitions, wait_ms=0)
        self.fetch(self.receive())

    def fetch(self, changed: Sequence[int], wait_ms: int = TIMEOUT_MS) -> None:
        head = struct.pack(">iiiibii", -1, wait_ms, 1, 50 << 20, 0, self.session, self.epoch)
        partitions = [struct.pack(">iiqiqi", it, -1, self.offsets[it], -1, -1, PARTITION_BYTES) for it in changed]
        no_forgotten_topics, no_rack = varint(1), compact(b"")
        self.channel.send(FETCH, 12, head + one_topic(self.topic, partitions) + no_forgotten_topics + no_rack)
        self.epoch += 1

    def receive(self) -> list[int]:
        """The partitions that returned records. All have one new record at most."""
        response, changed = self.channel.receive(), []
        _, error, self.session = response.take("ihi")
        if error or not self.session:
            raise RuntimeError(f"Fetch from {self.topic} has no session: error {error}")
        if response.length():
            response.skip(response.length())
            for _ in range(response.length()):
                partition, error, *_ = response.take("ihqqq")
                if error:
                    raise RuntimeError(f"Fetch from {self.topic}-{partition} failed with error {error}")
                response.length()  # no transaction is aborted
                response.take("i")
                if response.skip(response.length()):
                    self.offsets[partition] += 1
                    changed.append(partition)
                response.skip_tags()
        return changed

    def read(self, records: int) -> None:
        deadline = time.monotonic() + TIMEOUT_MS / 1000
        while records > 0:
            if time.monotonic() > deadline:
                raise RuntimeError(f"{records} records of {self.topic} did not arrive")
            changed = self.receive()
            self.fetch(changed)
            records -= len(changed)
