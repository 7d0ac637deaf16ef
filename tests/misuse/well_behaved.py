"""Clients that resemble a misuse, all at once. `jackdaw doctor` must name none: well_behaved.py BOOTSTRAP PREFIX."""

import sys
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from doctor import misuse_of
from kafka import KafkaAdminClient, KafkaConsumer, KafkaProducer, TopicPartition

BOOTSTRAP, PREFIX = sys.argv[1:3]
SECONDS = 10


def common(name: str) -> dict[str, Any]:
    return {"bootstrap_servers": BOOTSTRAP, "client_id": f"{PREFIX}-client-{name}"}


def paced(per_second: float) -> Iterator[int]:
    """Counts at this rate, or more slowly."""
    for number in range(int(per_second * SECONDS)):
        yield number
        time.sleep(1 / per_second)


def fill(name: str, topic: str, keys: list[Any]) -> None:
    """Produces enough batches, for long enough, that the hot key detector judges them."""
    with KafkaProducer(**common(name), linger_ms=20, batch_size=100_000) as producer:
        for _ in paced(2):
            for number in range(1_000):
                producer.send(f"{PREFIX}-{topic}", b"x", key=keys[number % len(keys)])


def latency_sensitive_producer() -> None:
    with KafkaProducer(**common("latency"), linger_ms=0) as producer:
        for number in paced(100):
            producer.send(f"{PREFIX}-quiet", str(number).encode())


def consumer_that_commits_after_each_poll() -> None:
    settings = {"group_id": f"{PREFIX}-polls", "enable_auto_commit": False}
    with KafkaConsumer(f"{PREFIX}-quiet", **common("polls"), **settings) as consumer:
        deadline = time.monotonic() + SECONDS
        while time.monotonic() < deadline:
            consumer.poll(timeout_ms=100)
            consumer.commit()


def command_that_runs_again_and_again() -> None:
    for _ in paced(1):
        with KafkaProducer(**common("command")) as producer:
            producer.send(f"{PREFIX}-quiet", b"x").get(30)


def monitoring_tool() -> None:
    with KafkaConsumer(**common("monitor"), max_partition_fetch_bytes=1) as consumer:
        partition = TopicPartition(f"{PREFIX}-single", 0)
        consumer.assign([partition])
        for _ in paced(2):
            consumer.topics()
            consumer.seek(partition, 0)
            consumer.poll(timeout_ms=100)


def rolling_deploy() -> None:
    def member(delay: float, seconds: float) -> None:
        time.sleep(delay)
        settings = {"group_id": f"{PREFIX}-deploy", "heartbeat_interval_ms": 200}
        with KafkaConsumer(f"{PREFIX}-idle", **common("deploy"), **settings) as consumer:
            consumer.poll(timeout_ms=int(seconds * 1000))

    # Ten members start together, and are then replaced one by one.
    replaced = [SECONDS * (number + 4) / 15 for number in range(10)]
    with ThreadPoolExecutor(20) as members:
        old = [members.submit(member, 0, at) for at in replaced]
        new = [members.submit(member, at, SECONDS - at) for at in replaced]
        for future in old + new:
            future.result()


CLIENTS = [
    latency_sensitive_producer,
    consumer_that_commits_after_each_poll,
    command_that_runs_again_and_again,
    monitoring_tool,
    rolling_deploy,
    lambda: fill("one-partition", "single", [b"the same"]),
    lambda: fill("null-keys", "null", [None]),
    lambda: fill("few-keys", "keyed", [str(number).encode() for number in range(4)]),
]


def main() -> None:
    partitions = {"quiet": 1, "single": 1, "idle": 10, "null": 4, "keyed": 4}
    admin = KafkaAdminClient(**common("admin"))
    topics = {f"{PREFIX}-{name}": {"num_partitions": n, "replication_factor": 1} for name, n in partitions.items()}
    admin.create_topics(topics, wait_for_metadata=True)
    admin.close()
    with ThreadPoolExecutor(len(CLIENTS)) as clients:
        for future in [clients.submit(client) for client in CLIENTS]:
            future.result()
    named = misuse_of(BOOTSTRAP, f"{PREFIX}-client")
    if named:
        print(f"FAIL misuse well-behaved: doctor reports {named}")
        sys.exit(1)
    print(f"ok misuse well-behaved: doctor names none of {len(CLIENTS)} kinds of clients")


main()
