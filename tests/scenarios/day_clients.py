"""The clients of `production-day`: librdkafka, in a process for each.

    day_clients.py BOOTSTRAP produce NAME TOPIC ACKS BYTES RATE COUNT KEYS    prints `KEY SENT_AT SECONDS` for each acknowledgement
    day_clients.py BOOTSTRAP consume GROUP TOPIC...                           prints the key of each record

A key is the producer's name and a sequence number modulo KEYS. A RATE of 0 is as fast as possible. SIGTERM ends a producer after its last records.
"""

import os
import signal
import sys
import threading
import time
from functools import partial

from confluent_kafka import Consumer, Producer

LARGEST = 10_000_000


def produce(bootstrap, name, topic, acks, size, rate, count, keys):
    producer = Producer({"bootstrap.servers": bootstrap, "acks": acks, "message.max.bytes": LARGEST})
    value, failures, stopped = os.urandom(size), [], threading.Event()
    signal.signal(signal.SIGTERM, lambda *_: stopped.set())

    def on_delivery(sent_at, error, record):
        if error:
            failures.append(error)
        else:
            print(record.key().decode(), sent_at, time.monotonic() - sent_at)

    began = time.monotonic()
    for number in range(count):
        while (wait := began + number / rate - time.monotonic() if rate else 0) > 0:
            producer.poll(max(wait, 0.001))
        while len(producer) * size > 10 * LARGEST:
            producer.poll(0.01)
        if stopped.is_set():
            break
        producer.produce(topic, value, f"{name}-{number % keys}", on_delivery=partial(on_delivery, time.monotonic()))
        producer.poll(0)
    if (unsent := producer.flush(120)) or failures:
        sys.exit(f"{unsent + len(failures)} records were not acknowledged: {failures[:1]}")


def consume(bootstrap, group, topics):
    settings = {"bootstrap.servers": bootstrap, "group.id": group, "auto.offset.reset": "earliest"}
    # Each Fetch request of librdkafka names all partitions, so one for every record would take a core.
    consumer = Consumer(settings | {"fetch.min.bytes": 100_000, "fetch.wait.max.ms": 300})
    consumer.subscribe(topics)
    while True:
        keys = [it.key().decode() for it in consumer.consume(1000, 0.2) if not it.error()]
        if keys:
            print(*keys, sep="\n", flush=True)


if __name__ == "__main__":
    servers, command, first, *rest = sys.argv[1:]
    if command == "produce":
        produce(servers, first, rest[0], rest[1], int(rest[2]), float(rest[3]), int(rest[4]), int(rest[5]))
    else:
        consume(servers, first, rest)
