"""The client of `benches/tiered`: requests for one topic to one broker."""

import struct
import time
from collections.abc import Callable, Mapping, Sequence

from cluster_nodes import TIMEOUT_MS, configure_request, offsets_request
from messages import Connection, produce_request

VERSIONS = {"AlterPartitionReassignments": 0, "Fetch": 4, "IncrementalAlterConfigs": 0, "ListOffsets": 9, "Produce": 3}
EARLIEST_LOCAL, LATEST_TIERED = -4, -5
MIB = 1 << 20
# A batch's base offset and length; and where its header has the delta of its last offset.
BATCH_START, LAST_OFFSET_DELTA = struct.Struct(">qi"), 23
PROBE_PAUSE_S = 0.001
READ_TIMEOUT_S = 120


def next_offset(records: bytes, offset: int) -> tuple[int, int]:
    """The offset after the whole batches, which must continue at `offset`, and their size."""
    at = 0
    while at + BATCH_START.size <= len(records):
        base, length = BATCH_START.unpack_from(records, at)
        if at + BATCH_START.size + length > len(records):
            break
        if base != offset:
            raise RuntimeError(f"expected a batch at offset {offset}, and got one at {base}")
        offset = base + struct.unpack_from(">i", records, at + LAST_OFFSET_DELTA)[0] + 1
        at += BATCH_START.size + length
    return offset, at


class Topic:
    """A connection to one broker, for one topic."""

    def __init__(self, address: str, name: str) -> None:
        self.name = name
        self.connection = Connection(address, VERSIONS, timeout=60)

    def offsets(self, partitions: int, timestamp: int) -> dict[int, int]:
        """The offsets of the partitions that this broker serves."""
        (topic,) = self.connection.attempt(
            "ListOffsets", offsets_request({self.name: range(partitions)}, timestamp)
        ).topics
        return {it.partition_index: it.offset for it in topic.partitions if not it.error_code}

    def reassign(self, replicas: Sequence[int], index: int = 0) -> None:
        """Moves one partition."""
        topic = {"name": self.name, "partitions": [{"partition_index": index, "replicas": list(replicas)}]}
        response = self.connection.attempt("AlterPartitionReassignments", {"timeout_ms": TIMEOUT_MS, "topics": [topic]})
        if response.error_code:
            raise RuntimeError(f"cannot reassign {self.name}: error {response.error_code}")

    def configure(self, settings: Mapping[str, str]) -> None:
        (result,) = self.connection.attempt("IncrementalAlterConfigs", configure_request(self.name, settings)).responses
        if result.error_code:
            raise RuntimeError(f"cannot configure {self.name}: {result.error_message}")

    def fetch(self, positions: Mapping[int, int]) -> dict[int, bytes]:
        """One request with a consumer's default limits."""
        wanted = [
            {"partition": index, "fetch_offset": at, "partition_max_bytes": MIB} for index, at in positions.items()
        ]
        fields = {
            "max_wait_ms": 500,
            "min_bytes": 1,
            "max_bytes": 50 * MIB,
            "topics": [{"topic": self.name, "partitions": wanted}],
        }
        (topic,) = self.connection.attempt("Fetch", fields).responses
        for it in topic.partitions:
            if it.error_code:
                position = f"{self.name}-{it.partition_index} at offset {positions[it.partition_index]}"
                raise RuntimeError(f"cannot fetch {position}: error {it.error_code}")
        return {it.partition_index: it.records or b"" for it in topic.partitions}

    def produce_frame(self, batches: dict[int, bytes]) -> bytes:
        """A Produce request with acks=all, and a batch for each of these partitions."""
        return self.connection.encode("Produce", produce_request({self.name: batches}, timeout_ms=30_000))

    def read(self, ends: Mapping[int, int]) -> tuple[int, float]:
        """Reads these partitions from offset 0. Returns the bytes, and the seconds until the first record."""
        began, positions = time.monotonic(), dict.fromkeys(ends, 0)
        total, first = 0, 0.0
        while positions := {index: offset for index, offset in positions.items() if offset < ends[index]}:
            if time.monotonic() > began + READ_TIMEOUT_S:
                raise RuntimeError(f"the read of {self.name} is stalled at {positions}")
            for index, records in self.fetch(positions).items():
                positions[index], size = next_offset(records, positions[index])
                total += size
            if total and not first:
                first = time.monotonic() - began
        return total, first

    def probe(self, batch: bytes, is_done: Callable[[], bool]) -> list[float]:
        """Produces the batch with acks=all, one request at a time, until `is_done`. Returns each latency in seconds."""
        frame = self.produce_frame({0: batch})
        latencies: list[float] = []
        while not (latencies and is_done()):
            began = time.monotonic()
            response = self.connection.exchange(frame)
            latencies.append(time.monotonic() - began)
            self.connection.decode("Produce", response)
            time.sleep(PROBE_PAUSE_S)
        return latencies


def replay(address: str, name: str, end: int) -> tuple[float, float]:
    """Reads partition 0. Returns the MiB/s, and the seconds until the first record."""
    topic = Topic(address, name)
    began = time.monotonic()
    size, first = topic.read({0: end})
    return size / MIB / (time.monotonic() - began), first
