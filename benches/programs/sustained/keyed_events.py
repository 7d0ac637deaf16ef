"""The step of `benches/keyed` in which ordinary events happen while a producer writes to many partitions."""

import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from statistics import median

from cluster_nodes import IDS
from cpu_usage import Sample
from keyed_first_writes import VALUE_BYTES, write_all
from keyed_targets import RATE
from lock_step import Producer
from runner import amount
from stolen_time import stolen_time
from sustained_load import Load

NEW_PARTITIONS, REPEATS = amount((150, 5), quick=(3, 1))
# Nearly every partition gets a record in the first time, and has its first flush in the second.
FIRST_WRITES_S, FIRST_FLUSH_S = amount((6, 30), quick=(0.1, 0.1))
# The p99 of a longer window would hide a stall.
WINDOW_S = amount(2, quick=0.3)
# Covers the flush of the sealed segments. The active ones are older than that, so each rolls once.
ROLL_S = amount(35, quick=0.3)
ISR_SHRINKS = "kafka_server_replicamanager_isrshrinks_total"


def during(load: Load, event: Callable[[], object], seconds: float = WINDOW_S) -> Sample:
    """The traffic of a window that begins with `event`."""
    with ThreadPoolExecutor(1) as thread:
        traffic = thread.submit(load.send, RATE, seconds)
        event()
        return traffic.result()


def disk_writes(load: Load) -> float:
    """Of one node, on average."""
    counters = load.disks.counters()
    assert counters
    return counters.writes / len(IDS)


def writes_for_deletion(load: Load, producer: Producer) -> float:
    """The producer pauses, and no log is old enough for a flush, so only the deletion writes."""
    cluster = load.cluster
    cluster.create_all(["single"], IDS[:1])
    write_all(cluster, producer, ["single"])
    load.send(RATE, FIRST_WRITES_S)
    before = disk_writes(load)
    cluster.delete("single")
    cluster.wait("the deletion", lambda: not any((it / "data/single-0").exists() for it in load.disks.directories))
    time.sleep(WINDOW_S / 4)
    return disk_writes(load) - before


def creations_and_deletions(load: Load, producer: Producer) -> Sample:
    """The median p99 of each kind of window. They take turns."""

    def create(topic: str) -> None:
        load.cluster.create_all([topic], [IDS[at % len(IDS)] for at in range(NEW_PARTITIONS)])
        write_all(load.cluster, producer, [topic], pause_s=0)

    p99s: dict[str, list[float]] = {}
    for topic in (f"new-{number}" for number in range(REPEATS)):
        events: dict[str, Callable[[], object]] = {
            "p99_ms": lambda: None,
            "create_p99_ms": partial(create, topic),
            "delete_p99_ms": partial(load.cluster.delete, topic),
        }
        for key, event in events.items():
            p99s.setdefault(key, []).append(during(load, event)["p99_ms"])
    sample = {key: median(values) for key, values in p99s.items()}
    return sample | {f"{it}_ratio": sample[f"{it}_p99_ms"] / sample["p99_ms"] for it in ("create", "delete")}


def while_rolling(load: Load) -> Sample:
    """The traffic of a window in which every partition rolls. Their segments must be older than ROLL_S."""
    lower = partial(load.cluster.configure, load.topic, "segment.ms", str(round(1000 * ROLL_S)))
    traffic = during(load, lower, ROLL_S)
    segments = len(list(load.disks.directories[0].glob(f"data/{load.topic}-*/*.log")))
    if segments < 1.9 * load.partitions:
        raise RuntimeError(f"{load.partitions} partitions have only {segments} segments after their roll")
    return traffic


def roll(load: Load) -> Sample:
    before = disk_writes(load)
    traffic = while_rolling(load)
    writes = disk_writes(load) - before
    return {"roll_max_ms": traffic["max_ms"], "roll_p99_ms": traffic["p99_ms"], "roll_writes": writes}


def measure(load: Load) -> Sample:
    """Needs a new topic, to which the clients are connected."""
    producer = Producer(load.cluster, VALUE_BYTES)
    with stolen_time() as stolen:
        sample = {"delete_writes": writes_for_deletion(load, producer)}
        load.send(RATE, FIRST_FLUSH_S)
        sample |= creations_and_deletions(load, producer) | roll(load)
    return sample | stolen | {"isr_shrinks": load.cluster.metric(ISR_SHRINKS)}
