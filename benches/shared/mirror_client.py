"""The client of `benches/mirror`. It keeps its connections, so that polling costs the brokers little CPU time."""

import struct
from collections.abc import Sequence
from typing import Any

from cluster_nodes import LIST_OFFSETS, Connection

OFFSET_COMMIT, OFFSET_FETCH, FIND_COORDINATOR = 8, 9, 10
UNKNOWN = -1


def string(text: str) -> bytes:
    return struct.pack(">h", len(text)) + text.encode()


class Offsets:
    """The offsets of one topic, and of the group with the same name, in a cluster on 127.0.0.1."""

    def __init__(self, bootstrap: str, name: str, partitions: int) -> None:
        self.name, self.partitions = name, range(partitions)
        self.ports = [int(address.split(":")[1]) for address in bootstrap.split(",")]
        self.connections: dict[int, Any] = {}

    def call(self, port: int, api: int, version: int, body: bytes) -> Any:
        if port not in self.connections:
            self.connections[port] = Connection(port, timeout=60)
        return self.connections[port].call(api, version, body)

    def topic(self, entries: Sequence[bytes]) -> bytes:
        """An array of one topic with an entry for each partition."""
        return struct.pack(">i", 1) + string(self.name) + struct.pack(">i", len(entries)) + b"".join(entries)

    def ends(self) -> list[int]:
        """The high watermarks. Every broker gets every partition, and responds with an error for those of other leaders."""
        body = struct.pack(">i", -1) + self.topic([struct.pack(">iq", index, -1) for index in self.partitions])
        ends = [UNKNOWN for _ in self.partitions]
        for port in self.ports:
            response = self.call(port, LIST_OFFSETS, 1, body)
            for _ in range(partition_count(response)):
                index, error, _timestamp, offset = map(response.take, "ihqq")
                if not error:
                    ends[index] = offset
        return ends

    def coordinator(self) -> int:
        """Its port. Raises an error that `Cluster.wait` retries while there is none."""
        response = self.call(self.ports[0], FIND_COORDINATOR, 0, string(self.name))
        if error := response.take("h"):
            raise ConnectionError(f"group {self.name} has no coordinator: error {error}")
        response.take("i"), response.string()
        return int(response.take("i"))

    def commit(self, offsets: Sequence[int]) -> bool:
        """Commits without joining the group. Returns whether every offset was accepted."""
        entries = [struct.pack(">iq", index, offset) + string("") for index, offset in enumerate(offsets)]
        body = string(self.name) + struct.pack(">i", -1) + string("") + struct.pack(">q", -1) + self.topic(entries)
        response = self.call(self.coordinator(), OFFSET_COMMIT, 2, body)
        return not any(error for _, error in (map(response.take, "ih") for _ in range(partition_count(response))))

    def committed(self) -> list[int]:
        body = string(self.name) + self.topic([struct.pack(">i", index) for index in self.partitions])
        response = self.call(self.coordinator(), OFFSET_FETCH, 1, body)
        offsets = [UNKNOWN for _ in self.partitions]
        for _ in range(partition_count(response)):
            index, offset, _metadata, error = (
                response.take("i"),
                response.take("q"),
                response.string(),
                response.take("h"),
            )
            if not error:
                offsets[index] = offset
        return offsets


def partition_count(response: Any) -> int:
    """Reads a response up to the partitions of its only topic."""
    response.take("i"), response.string()
    return int(response.take("i"))
