"""Members of KIP-848 consumer groups that only send heartbeats, each on its own connection."""

import heapq
import selectors
import time
import uuid

from messages import Connection, Fields

HEARTBEAT = "ConsumerGroupHeartbeat"
# COORDINATOR_LOAD_IN_PROGRESS, COORDINATOR_NOT_AVAILABLE and NOT_COORDINATOR
RETRIABLE = (14, 15, 16)
RETRY_S = 0.5


class Member:
    def __init__(self, address: str, group: str, topic: str) -> None:
        self.connection = Connection(address, {HEARTBEAT: 1}, timeout=60, client_id=None)
        self.names = {"group_id": group, "member_id": uuid.uuid4().hex}
        self.topic = topic
        self.epoch = 0
        # The assignment that the next heartbeat acknowledges.
        self.owned: list[Fields] | None = None

    def send(self) -> None:
        fields: Fields = {**self.names, "member_epoch": self.epoch, "topic_partitions": self.owned}
        if self.epoch == 0:
            fields |= {"rebalance_timeout_ms": 300_000, "subscribed_topic_names": [self.topic], "topic_partitions": []}
        self.connection.send(self.connection.encode(HEARTBEAT, fields))
        self.owned = None

    def receive(self) -> float:
        """Reads a response, and returns the seconds until the next heartbeat."""
        response = self.connection.parse(HEARTBEAT, self.connection.receive())
        if response.error_code in RETRIABLE and self.epoch == 0:
            return RETRY_S
        if response.error_code:
            raise RuntimeError(f"a heartbeat failed with error {response.error_code}")
        self.epoch = response.member_epoch
        if response.assignment is not None:
            topics = response.assignment.topic_partitions
            self.owned = [{"topic_id": it.topic_id, "partitions": it.partitions} for it in topics]
            return 0
        return float(response.heartbeat_interval_ms) / 1000


class Members:
    """Sends each member's heartbeats at the interval that the broker asks for."""

    def __init__(self, address: str, topic: str, groups: int, size: int, join_s: float) -> None:
        self.members = [Member(address, f"idle-{at // size}", topic) for at in range(groups * size)]
        self.selector = selectors.DefaultSelector()
        for at, member in enumerate(self.members):
            self.selector.register(member.connection.socket, selectors.EVENT_READ, at)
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
            member.connection.close()
