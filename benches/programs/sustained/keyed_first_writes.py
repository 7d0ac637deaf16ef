"""The steps of `benches/keyed` that time the first write to new partitions, and the first in a new leader epoch."""

from __future__ import annotations

import http.client
import signal
import time
from collections.abc import Iterator, Sequence
from contextlib import closing, contextmanager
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
SYNC_METRIC, JOURNAL, ANY_KIND = "jackdaw_log_sync_duration_seconds", 'kind="journal"', "kind="


def sync_totals(cluster: Cluster, label: str) -> tuple[float, float]:
    """The seconds and the count of all nodes' syncs that have this label."""
    lines = []
    for node in cluster.processes:
        with closing(http.client.HTTPConnection("127.0.0.1", cluster.metrics_port(node), timeout=30)) as server:
            server.request("GET", "/metrics")
            lines += [it for it in server.getresponse().read().decode().splitlines() if label in it]

    def total(suffix: str) -> float:
        return sum(float(it.split()[-1]) for it in lines if it.startswith(f"{SYNC_METRIC}_{suffix}"))

    return total("sum"), total("count")


@contextmanager
def timing_syncs(cluster: Cluster, label: str) -> Iterator[Sample]:
    """The sample gets `mean_ms` on exit."""
    sample: Sample = {}
    before = sync_totals(cluster, label)
    yield sample
    seconds, count = (now - then for now, then in zip(sync_totals(cluster, label), before))
    if not count:
        raise RuntimeError(f"{SYNC_METRIC} counted no sync with the label {label}")
    sample["mean_ms"] = 1000 * seconds / count


def journal_sync_ms(cluster: Cluster) -> float:
    """The mean time, while a producer writes one record at a time to one partition."""
    cluster.create_all(["single"], IDS[:1])
    producer = Producer(cluster, VALUE_BYTES)

    def write() -> None:
        for _ in range(SYNCS):
            producer.write("single", {IDS[0]: [0]})

    write()
    with timing_syncs(cluster, JOURNAL) as syncs:
        write()
    return syncs["mean_ms"]


def partitions_by_leader(cluster: Cluster, topic: str) -> dict[int, list[int]]:
    """Empty until every running node reports the same leaders, and only running nodes in the ISRs."""
    views = [sorted(cluster.topics([topic], node)[topic][1]) for node in cluster.processes]
    led: dict[int, list[int]] = {}
    for partition, _, leader, isr, _ in views[0]:
        if leader not in isr or set(isr) != set(cluster.processes):
            return {}
        led.setdefault(leader, []).append(partition)
    return led if all(it == views[0] for it in views) else {}


def write_all(cluster: Cluster, producer: Producer, topics: Sequence[str]) -> tuple[list[float], float]:
    """The milliseconds of one write to all partitions of each topic, and the nodes' CPU seconds during these writes."""
    times, cpu = [], 0.0
    for topic in topics:
        led = cluster.wait(f"the leaders of {topic}", lambda: partitions_by_leader(cluster, topic))
        time.sleep(PAUSE_S)
        before = cluster.cpu()
        times.append(1000 * producer.write(topic, led))
        cpu += cluster.cpu() - before
    return times, cpu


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
        with timing_syncs(cluster, ANY_KIND) as first_syncs:
            first, cpu = write_all(cluster, producer, topics)
        later, _ = write_all(cluster, producer, topics)
    return {
        "sync_ms": sync_ms,
        "first_sync_ms": first_syncs["mean_ms"],
        "first_sync_ratio": first_syncs["mean_ms"] / sync_ms,
        "first_ms": median(first),
        "first_max_ms": max(first),
        "first_ratio": median(first) / sync_ms,
        "later_ms": median(later),
        "later_ratio": median(later) / sync_ms,
        "cpu_us_per_record": 1e6 * cpu / (TOPICS * PARTITIONS),
        "stolen_percent": max(it["stolen_percent"] for it in (while_syncing, while_writing)),
    }
