"""The librdkafka clients of `benches/sustained`. Sustained.java describes the commands.

One thread drives the producer and the consumer, because two would wait for Python's interpreter lock.
The producer is idempotent, unless the program gets `--no-idempotence`.
"""

import json
import os
import struct
import sys
import time
from functools import partial

from confluent_kafka import Consumer, Producer  # type: ignore[import-not-found]

RECORD_BYTES, DRAIN_S, BURST = 1024, 120, 200
DUE = struct.Struct("d")


class Latencies:
    def __init__(self, limit_ms: float) -> None:
        self.limit_ms, self.late = limit_ms, 0
        self.values: list[float] = []

    def add(self, due: float) -> None:
        ms = 1000 * (time.monotonic() - due)
        self.values.append(ms)
        self.late += ms >= self.limit_ms

    def on_delivery(self, due: float, error: object, _message: object) -> None:
        if error:
            raise RuntimeError(f"a record was rejected: {error}")
        self.add(due)

    def percentiles(self, prefix: str) -> dict[str, float]:
        self.values.sort()
        count, shares = len(self.values), {"p50": 500, "p99": 990, "p999": 999, "max": 1000}
        return {f"{prefix}{name}_ms": self.values[min(count * it // 1000, count - 1)] for name, it in shares.items()}


class Clients:
    def __init__(self, bootstrap: str, topic: str, has_keys: bool, has_consumer: bool) -> None:
        self.topic, self.has_keys, self.consumer = topic, has_keys, None
        servers = {"bootstrap.servers": bootstrap}
        self.producer = Producer({**servers, "enable.idempotence": "--no-idempotence" not in sys.argv})
        if has_consumer:
            self.consumer = Consumer({**servers, "group.id": topic, "auto.offset.reset": "earliest"})
            self.consumer.subscribe([topic])

    def poll(self, received: Latencies, timeout: float) -> None:
        messages = self.consumer.consume(5 * BURST, 0) if self.consumer is not None else []
        for message in messages:
            if message.error():
                raise RuntimeError(f"the consumer failed: {message.error()}")
            received.add(DUE.unpack_from(message.value())[0])
        self.producer.poll(timeout)

    def send(self, rate: int, seconds: float, limit_ms: float, most_late: int) -> dict[str, float]:
        count, sent, padding = int(rate * seconds), 0, os.urandom(RECORD_BYTES - DUE.size)
        acknowledged = Latencies(limit_ms)
        received = acknowledged if self.consumer is None else Latencies(limit_ms)
        start = time.monotonic()
        while sent < count and received.late <= most_late and time.monotonic() < start + 1.1 * seconds + 1:
            wanted = min(count, int((time.monotonic() - start) * rate) + 1)
            try:
                for _ in range(min(wanted - sent, BURST)):
                    due, key = start + sent / rate, str(sent) if self.has_keys else None
                    delivered = partial(acknowledged.on_delivery, due)
                    self.producer.produce(self.topic, DUE.pack(due) + padding, key, on_delivery=delivered)
                    sent += 1
            except BufferError:
                wanted = sent
            self.poll(received, 0 if sent < wanted else 0.001)
        deadline = time.monotonic() + DRAIN_S
        while (missing := sent - min(len(acknowledged.values), len(received.values))) > 0:
            if time.monotonic() > deadline:
                raise RuntimeError(f"{missing} records did not arrive")
            self.poll(received, 0.001)
        totals = {"records": sent, "seconds": time.monotonic() - start, "late": received.late}
        return totals | received.percentiles("") | acknowledged.percentiles("produce_")

    def close(self) -> None:
        if self.consumer is not None:
            self.consumer.close()
        del self.producer


def main() -> None:
    for line in sys.stdin:
        command, *words = line.split()
        response = {}
        if command == "connect":
            clients = Clients(words[0], words[1], words[2] == "True", words[3] == "True")
        elif command == "send":
            response = clients.send(int(words[0]), float(words[1]), float(words[2]), int(words[3]))
        else:
            clients.close()
        print(json.dumps(response), flush=True)


if __name__ == "__main__":
    main()
