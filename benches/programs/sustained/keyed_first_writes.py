"""The steps of `benches/keyed` that time the first write to new partitions, and the first in a new leader epoch."""

import signal
import time
from collections.abc import Sequence
from functools import partial
from statistics import median

from cluster_nodes import IDS, Cluster
from cpu_usage import Sample
from lock_step import Producer
from runner import amount
from stolen_time import stolen_time

# The records are small, so that the journal seldom grows during a write.
VALUE_BYTES = 100
PARTITIONS, TOPICS, SYNCS = amount((100, 7, 200), quick=(3, 1, 5))
# Followers have begun to fetch after the first pause, and a write has left no work after the second.
SETTLE_S, PAUSE_S = amount((2, 0.15), quick=(0, 0))
SYNC_METRIC = "jackdaw_log_sync_duration_seconds"


def journal_syncs(cluster: Cluster) -> list[float]:
    """Their seconds and their count, on all nodes."""
    return [cluster.metric(f"{SYNC_METRIC}_{suffix}", 'kind="journal"') for suffix in ("sum", "count")]


def journal_sync_ms(cluster: Cluster) -> float:
    """The mean time, while a producer writes one record at a time to one partition."""
    cluster.create_all(["single"], IDS[:1])
    producer = Producer(cluster, VALUE_BYTES)

    def write() -> None:
        for _ in range(SYNCS):
            producer.write("single", {IDS[0]: [0]})

    write()
    before = journal_syncs(cluster)
    write()
    seconds, count = (now - then for now, then in zip(journal_syncs(cluster), before))
    if not count:
        raise RuntimeError(f"{SYNC_METRIC} counted no sync of the journal")
    return 1000 * seconds / count


def partitions_by_leader(cluster: Cluster, topic: str) -> dict[int, list[int]]:
    """Empty until every running node reports the same leaders, and only running nodes in the ISRs."""
    views = [sorted(cluster.topics([topic], node)[topic][1]) for node in cluster.processes]
    led: dict[int, list[int]] = {}
    for partition, _, leader, isr, _ in views[0]:
        if leader not in isr or set(isr) != set(cluster.processes):
            return {}
        led.setdefault(leader, []).append(partition)
    return led if all(it == views[0] for it in views) else {}


def write_all(cluster: Cluster, producer: Producer, topics: Sequence[str], pause_s: float = PAUSE_S) -> list[float]:
    """The milliseconds of one write to all partitions of each topic."""
    times = []
    for topic in topics:
        led = cluster.wait(f"the leaders of {topic}", partial(partitions_by_leader, cluster, topic))
        time.sleep(pause_s)
        times.append(1000 * producer.write(topic, led))
    return times


def measure(cluster: Cluster, after_failover: bool) -> Sample:
    """Needs a new cluster. The node that fails leads all partitions, and is not the active controller."""
    with stolen_time() as while_syncing:
        sync_ms = journal_sync_ms(cluster)
    topics, producer = [f"first-{index}" for index in range(TOPICS)], Producer(cluster, VALUE_BYTES)
    failing = max(set(IDS) - {cluster.controller()})
    cluster.create_all(topics, [failing if after_failover else IDS[at % len(IDS)] for at in range(PARTITIONS)])
    if after_failover:
        write_all(cluster, producer, topics)
        time.sleep(SETTLE_S)
        cluster.signal(failing, signal.SIGKILL)
        cluster.reap(failing)
        cluster.wait("the failover", lambda: all(partitions_by_leader(cluster, it) for it in topics), pause=0.2)
    time.sleep(SETTLE_S)
    with stolen_time() as while_writing:
        first, later = write_all(cluster, producer, topics), write_all(cluster, producer, topics)
    return {
        "sync_ms": sync_ms,
        "first_ms": median(first),
        "first_max_ms": max(first),
        "first_ratio": median(first) / sync_ms,
        "later_ms": median(later),
        "stolen_percent": max(it["stolen_percent"] for it in (while_syncing, while_writing)),
    }
