"""The client of `benches/tiered`: raw requests to brokers on 127.0.0.1."""

import struct
import time
from collections.abc import Callable, Mapping, Sequence
from typing import Any

from cluster_nodes import ALTER_CONFIGS, LIST_OFFSETS, Connection
from mirror_client import partition_count, string

PRODUCE, FETCH, ALTER_REASSIGNMENTS = 0, 1, 45
LATEST, EARLIEST_LOCAL, LATEST_TIERED = -1, -4, -5
MIB = 1 << 20
# A batch's base offset and length; and where its header has the delta of its last offset.
BATCH_START, LAST_OFFSET_DELTA = struct.Struct(">qi"), 23
PROBE_PAUSE_S = 0.001
READ_TIMEOUT_S = 120


def varint(number: int) -> bytes:
    return bytes([number]) if number < 0x80 else bytes([number & 0x7F | 0x80]) + varint(number >> 7)


def take_varint(response: Any) -> int:
    byte = int(response.take("B"))
    return byte if byte < 0x80 else byte & 0x7F | take_varint(response) << 7


def compact_array(entries: Sequence[bytes]) -> bytes:
    return varint(len(entries) + 1) + b"".join(entries)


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

    def __init__(self, port: int, name: str) -> None:
        self.name = name
        self.connection: Any = Connection(port, timeout=60)

    def entries(self, partitions: Sequence[bytes]) -> bytes:
        return struct.pack(">i", 1) + string(self.name) + struct.pack(">i", len(partitions)) + b"".join(partitions)

    def call_flexible(self, api: int, version: int, body: bytes, partitions: Sequence[bytes]) -> Any:
        """Sends `body` and then this topic. Returns the response after its throttle time."""
        topic = varint(len(self.name) + 1) + self.name.encode() + compact_array(partitions) + b"\0"
        response = self.connection.call(api, version, b"\0" + body + compact_array([topic]) + b"\0")
        response.take("b"), response.take("i")
        return response

    def offsets(self, partitions: int, timestamp: int) -> dict[int, int]:
        """The offsets of the partitions that this broker serves."""
        wanted = [struct.pack(">iiqb", index, -1, timestamp, 0) for index in range(partitions)]
        response = self.call_flexible(LIST_OFFSETS, 9, struct.pack(">ib", -1, 0), wanted)
        response.at += 2 + len(self.name)
        rows = [[response.take(kind) for kind in "ihqqib"] for _ in range(take_varint(response) - 1)]
        return {index: offset for index, error, _, offset, _, _ in rows if not error}

    def reassign(self, replicas: Sequence[int], index: int = 0) -> None:
        """Moves one partition."""
        partition = struct.pack(">i", index) + compact_array([struct.pack(">i", node) for node in replicas]) + b"\0"
        if error := self.call_flexible(ALTER_REASSIGNMENTS, 0, struct.pack(">i", 60_000), [partition]).take("h"):
            raise RuntimeError(f"cannot reassign {self.name}: error {error}")

    def configure(self, settings: Mapping[str, str]) -> None:
        values = b"".join(string(key) + b"\0" + string(value) for key, value in settings.items())
        body = struct.pack(">ib", 1, 2) + string(self.name) + struct.pack(">i", len(settings)) + values + b"\0"
        response = self.connection.call(ALTER_CONFIGS, 0, body)
        response.take("i"), response.take("i")
        if response.take("h"):
            raise RuntimeError(f"cannot configure {self.name}: {response.string()}")

    def fetch(self, positions: Mapping[int, int]) -> dict[int, bytes]:
        """One request with a consumer's default limits."""
        wanted = [struct.pack(">iqi", index, offset, MIB) for index, offset in positions.items()]
        response = self.connection.call(FETCH, 4, struct.pack(">iiiib", -1, 500, 1, 50 * MIB, 0) + self.entries(wanted))
        response.take("i")
        fetched = {}
        for _ in range(partition_count(response)):
            index, error, _end, _stable, _aborted, size = map(response.take, "ihqqii")
            if error:
                raise RuntimeError(f"cannot fetch {self.name}-{index} at offset {positions[index]}: error {error}")
            fetched[index] = response.data[response.at : response.at + max(size, 0)]
            response.at += max(size, 0)
        return fetched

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
        body = struct.pack(">hhi", -1, -1, 30_000) + self.entries([struct.pack(">ii", 0, len(batch)) + batch])
        latencies: list[float] = []
        while not (latencies and is_done()):
            began = time.monotonic()
            response = self.connection.call(PRODUCE, 3, body)
            latencies.append(time.monotonic() - began)
            partition_count(response), response.take("i")
            if error := response.take("h"):
                raise RuntimeError(f"cannot produce to {self.name}: error {error}")
            time.sleep(PROBE_PAUSE_S)
        return latencies


def replay(port: int, name: str, end: int) -> tuple[float, float]:
    """Reads partition 0. Returns the MiB/s, and the seconds until the first record."""
    began = time.monotonic()
    size, first = Topic(port, name).read({0: end})
    return size / MIB / (time.monotonic() - began), first
