"""One librdkafka client of `benches/production`. It runs in the Python environment that has confluent-kafka.

    production_client.py producer BOOTSTRAP PARTITIONS_PER_TOPIC SEED TOPIC...
    production_client.py consumer BOOTSTRAP GROUP TOPIC...

Each input line is a JSON array of a method's name and its arguments; each output line is that method's result.
Times are those of the monotonic clock, which all processes share. A record starts with the time at which it was due.
"""

import json
import random
import struct
import sys
import threading
import time
from typing import Any

import confluent_kafka  # type: ignore[import-not-found]

DUE = struct.Struct("d")
PADDING = b"x" * (100 - DUE.size)


class Producer:
    """An idempotent acks=all producer that sends each record to a random partition of its topics."""

    def __init__(self, bootstrap: str, partitions: str, seed: str, *topics: str) -> None:
        self.partitions = [(topic, index) for topic in topics for index in range(int(partitions))]
        self.random = random.Random(seed)
        self.errors: list[str] = []
        self.producer = confluent_kafka.Producer(
            {
                "bootstrap.servers": bootstrap,
                "enable.idempotence": True,
                # The default would add 5 ms to the latency of both systems, and hardly a batch would get a second record.
                "linger.ms": 0,
                "queue.buffering.max.messages": 10_000_000,
                "delivery.report.only.error": True,
                "on_delivery": lambda error, _: self.errors.append(str(error)),
                "log_level": 2,
            }
        )

    def prime(self) -> int:
        """Sends one record to every partition, so that no measurement includes a first append. Returns their count."""
        for topic, index in self.partitions:
            self.producer.produce(topic, DUE.pack(0) + PADDING, partition=index)
        return len(self.partitions)

    def send(self, start: float, interval: float, count: int) -> float:
        """Sends on a fixed schedule without waiting for responses. Returns the p99 of its own delay in seconds."""
        delays = []
        for number in range(count):
            due = start + number * interval
            if (early := due - time.monotonic()) > 0:
                time.sleep(early)
            delays.append(time.monotonic() - due)
            topic, index = self.random.choice(self.partitions)
            self.producer.produce(topic, DUE.pack(due) + PADDING, partition=index)
        return sorted(delays)[count * 99 // 100] if delays else 0

    def status(self) -> dict[str, Any]:
        self.producer.poll(0)
        return {"errors": self.errors[:3]}

    def close(self) -> None:
        self.producer.purge()


class Consumer:
    """The only member of a group, with librdkafka's default fetch settings and automatic commits."""

    def __init__(self, bootstrap: str, group: str, *topics: str) -> None:
        settings = {"bootstrap.servers": bootstrap, "group.id": group, "auto.offset.reset": "earliest", "log_level": 2}
        self.consumer = confluent_kafka.Consumer(settings)
        self.consumer.subscribe(list(topics))
        self.arrivals: list[tuple[float, float]] = []
        self.errors: list[str] = []
        self.closing = False
        self.thread = threading.Thread(target=self.poll)
        self.thread.start()

    def poll(self) -> None:
        while not self.closing:
            message = self.consumer.poll(0.5)
            if message is None:
                continue
            if message.error():
                self.errors.append(str(message.error()))
            else:
                self.arrivals.append((DUE.unpack_from(message.value())[0], time.monotonic()))

    def status(self) -> dict[str, Any]:
        return {"errors": self.errors[:3], "received": len(self.arrivals)}

    def window(self, start: float, end: float) -> dict[str, Any]:
        """How many records arrived between these times, and the latencies of the records that were due between them."""
        arrivals = self.arrivals[:]
        return {
            "arrived": sum(start <= arrival < end for _, arrival in arrivals),
            "latencies": [arrival - due for due, arrival in arrivals if start <= due < end],
        }

    def close(self) -> None:
        """Commits and leaves the group, so that a later consumer resumes after the last record."""
        self.closing = True
        self.thread.join()
        self.consumer.close()


def main() -> None:
    role, *arguments = sys.argv[1:]
    client = Producer(*arguments) if role == "producer" else Consumer(*arguments)
    try:
        for line in sys.stdin:
            method, *values = json.loads(line)
            print(json.dumps(getattr(client, method)(*values)), flush=True)
    finally:
        client.close()


if __name__ == "__main__":
    main()
