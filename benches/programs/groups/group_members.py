"""Members of KIP-848 consumer groups that only send heartbeats, each on its own connection."""

import heapq
import selectors
import socket
import struct
import time
import uuid

CONSUMER_GROUP_HEARTBEAT = 68
# COORDINATOR_LOAD_IN_PROGRESS, COORDINATOR_NOT_AVAILABLE and NOT_COORDINATOR
RETRIABLE = (14, 15, 16)
RETRY_S = 0.5
NULL, EMPTY_ARRAY, NO_TAGS = b"\0", b"\1", b"\0"


def compact(text: str) -> bytes:
    """A compact string of less than 127 bytes."""
    return bytes([len(text) + 1]) + text.encode()


def skip_compact(data: bytes, at: int) -> int:
    return at + max(data[at], 1)


class Member:
    def __init__(self, address: str, group: str, topic: str) -> None:
        host, port = address.split(":")
        self.socket = socket.create_connection((host, int(port)), timeout=60)
        self.names, self.topic = compact(group) + compact(uuid.uuid4().hex), topic
        self.epoch = 0
        # The assignment that the next heartbeat acknowledges. Requests and responses encode it alike.
        self.owned = NULL

    def send(self) -> None:
        if self.epoch == 0:
            subscription = struct.pack(">ib", 300_000, 2) + compact(self.topic) + NULL + NULL + EMPTY_ARRAY
        else:
            subscription = struct.pack(">i", -1) + NULL + NULL + NULL + self.owned
        body = self.names + struct.pack(">i", self.epoch) + NULL + NULL + subscription + NO_TAGS
        self.socket.sendall(struct.pack(">ihhihb", 11 + len(body), CONSUMER_GROUP_HEARTBEAT, 1, 0, -1, 0) + body)
        self.owned = NULL

    def receive(self) -> float:
        """Reads a response, and returns the seconds until the next heartbeat."""
        data = self.socket.recv(65_536)
        if len(data) < 4 or len(data) != 4 + struct.unpack_from(">i", data)[0]:
            raise RuntimeError(f"an incomplete heartbeat response of {len(data)} bytes")
        (error,) = struct.unpack_from(">h", data, 13)
        if error in RETRIABLE and self.epoch == 0:
            return RETRY_S
        if error:
            raise RuntimeError(f"a heartbeat failed with error {error}")
        at = skip_compact(data, skip_compact(data, 15))
        self.epoch, interval_ms, has_assignment = struct.unpack_from(">iib", data, at)
        if has_assignment > 0:
            self.owned = data[at + 9 : -2]
            return 0
        return float(interval_ms) / 1000


class Members:
    """Sends each member's heartbeats at the interval that the broker asks for."""

    def __init__(self, address: str, topic: str, groups: int, size: int, join_s: float) -> None:
        self.members = [Member(address, f"idle-{at // size}", topic) for at in range(groups * size)]
        self.selector = selectors.DefaultSelector()
        for at, member in enumerate(self.members):
            self.selector.register(member.socket, selectors.EVENT_READ, at)
        now = time.monotonic()
        self.due = [(now + join_s * at / len(self.members), at) for at in range(len(self.members))]

    def run(self, seconds: float) -> int:
        """Returns the number of responses."""
        end, responses = time.monotonic() + seconds, 0
        while (now := time.monotonic()) < end:
            while self.due and self.due[0][0] <= now:
                self.members[heapq.heappop(self.due)[1]].send()
            for key, _ in self.selector.select(min(self.due[0][0] if self.due else end, end) - now):
                heapq.heappush(self.due, (time.monotonic() + self.members[key.data].receive(), key.data))
                responses += 1
        return responses

    def have_joined(self) -> bool:
        return all(member.epoch > 0 for member in self.members)

    def close(self) -> None:
        self.selector.close()
        for member in self.members:
            member.socket.close()
