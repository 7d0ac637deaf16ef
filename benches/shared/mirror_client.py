"""The client of `benches/mirror`. It keeps its connections, so that polling costs the brokers little CPU time."""

from collections.abc import Sequence
from typing import Any

from cluster_nodes import offsets_request
from messages import Connection, Fields

VERSIONS = {"FindCoordinator": 0, "ListOffsets": 1, "OffsetCommit": 2, "OffsetFetch": 1}
UNKNOWN = -1


class Offsets:
    """The offsets of one topic, and of the group with the same name, in a cluster on 127.0.0.1."""

    def __init__(self, bootstrap: str, name: str, partitions: int) -> None:
        self.name, self.partitions = name, range(partitions)
        self.addresses = bootstrap.split(",")
        self.connections: dict[str, Connection] = {}

    def request(self, address: str, api: str, fields: Fields) -> Any:
        if address not in self.connections:
            self.connections[address] = Connection(address, VERSIONS, timeout=60)
        return self.connections[address].attempt(api, fields)

    def ends(self) -> list[int]:
        """The high watermarks. Every broker gets every partition, and responds with an error for those of other leaders."""
        ends = [UNKNOWN for _ in self.partitions]
        for address in self.addresses:
            (topic,) = self.request(address, "ListOffsets", offsets_request({self.name: self.partitions})).topics
            for partition in topic.partitions:
                if not partition.error_code:
                    ends[partition.partition_index] = partition.offset
        return ends

    def coordinator(self) -> str:
        """Its address. Raises an error that `Cluster.wait` retries while there is none."""
        response = self.request(self.addresses[0], "FindCoordinator", {"key": self.name})
        if response.error_code:
            raise ConnectionError(f"group {self.name} has no coordinator: error {response.error_code}")
        return f"127.0.0.1:{response.port}"

    def commit(self, offsets: Sequence[int]) -> bool:
        """Commits without joining the group. Returns whether every offset was accepted."""
        partitions = [{"partition_index": index, "committed_offset": offset} for index, offset in enumerate(offsets)]
        fields = {"group_id": self.name, "topics": [{"name": self.name, "partitions": partitions}]}
        (topic,) = self.request(self.coordinator(), "OffsetCommit", fields).topics
        return not any(it.error_code for it in topic.partitions)

    def committed(self) -> list[int]:
        fields = {"group_id": self.name, "topics": [{"name": self.name, "partition_indexes": list(self.partitions)}]}
        (topic,) = self.request(self.coordinator(), "OffsetFetch", fields).topics
        offsets = [UNKNOWN for _ in self.partitions]
        for partition in topic.partitions:
            if not partition.error_code:
                offsets[partition.partition_index] = partition.committed_offset
        return offsets
