"""The events of `benches/neighbours`. Each one fails unless its work took place while the quiet producer was measured."""

import time
from collections.abc import Callable, Sequence
from contextlib import closing, suppress
from functools import partial
from pathlib import Path
from typing import NamedTuple

import keyed_events
from cluster_nodes import IDS, rotated
from cluster_topics import POLL_S, leader_of, size_of
from cpu_usage import Sample
from keyed_targets import RATE
from launcher import peer
from neighbours_clients import Client, Reader, Shape, Writer
from neighbours_site import Site
from runner import QUICK, amount
from sustained_load import RECORD_BYTES
from tiered_client import LATEST_TIERED, Topic

LARGE = Shape(12, 100_000)
SMALL_KEYED = Shape(amount(500, quick=6), 1000, key=lambda number: number)
# Compaction keeps three records in four.
OVERWRITTEN = Shape(3, 100_000, key=lambda number: number - (number % 4 == 3))
# The topic of the import, whose records the later events use.
HISTORY = "history"
# What one writer may store on each disk: its share of the capacity, and its bytes for each second of a window.
WRITER_SHARE, WRITER_BYTES_PER_S = 0.28, amount(1e9, quick=20e6)
# The data that background work gets for each second of a window, so that a cloud-like disk is busy throughout.
BACKLOG_BYTES_PER_S = amount(125e6, quick=20e6)
DELETED_BYTES, FULLEST = amount(10e9, quick=20e6), 0.65
# Of the bytes that an event reads. A broker also has recent records in its own memory.
UNCACHED_SHARE = amount(0.7, quick=0)
# The node that restarts, or receives the copies.
NODE = IDS[-1]
STORE = "store"
KEYED_RATE, KEYED_S = amount((10_000_000 // RECORD_BYTES, 25), quick=(1000, 0.3))
NEW_PARTITIONS_S = amount(10, quick=0.3)


class Result(NamedTuple):
    """`rates` are the neighbours' bytes per second."""

    traffic: Sample
    rates: Sequence[float] = ()
    note: str = ""


def require(what: str, found: float, least: float) -> None:
    if found < least:
        raise RuntimeError(f"the event did not take place: {what} {found:,.0f} bytes, instead of at least {least:,.0f}")


def most_bytes(site: Site) -> float:
    return min(WRITER_SHARE * site.disks.capacity, WRITER_BYTES_PER_S * site.seconds)


def backlog_bytes(site: Site) -> float:
    return min(most_bytes(site), BACKLOG_BYTES_PER_S * site.seconds)


def least_bytes(site: Site) -> float:
    """Less work than this is no heavy neighbour. A quick window may end before the work has begun."""
    return amount(1e6 * site.seconds, quick=0)


def need_history(site: Site) -> None:
    """Its size does not depend on whether the import ran, or was slow."""
    if HISTORY not in site.shapes:
        site.create(HISTORY, LARGE)
    missing = backlog_bytes(site) - site.records(HISTORY) * LARGE.record_bytes
    if missing > 0.1 * backlog_bytes(site):
        site.fill(HISTORY, missing)


def with_clients(site: Site, starts: Sequence[Callable[[], Client]], ends_early: bool = True) -> Result:
    """Unless the window `ends_early`, it continues after the clients, while their records are replicated and written."""
    clients: list[Client] = []
    site.settle()
    try:
        traffic = site.window(
            lambda: clients.extend(start() for start in starts),
            lambda: ends_early and any(it.result.done() for it in clients),
        )
        if QUICK:
            site.cluster.wait("the neighbours", lambda: all(it.bytes or it.result.done() for it in clients))
    finally:
        for client in clients:
            client.stopping.set()
    rates = [it.rate() for it in clients]
    for client in clients:
        require(f"a {type(client).__name__.lower()} transferred", client.bytes, least_bytes(site))
    return Result(traffic, rates)


def reader(site: Site) -> Reader:
    return Reader(site.cluster.bootstrap(), HISTORY, LARGE, site.records(HISTORY), partial(site.evict, HISTORY))


def with_reader(site: Site, writers: Sequence[Callable[[], Writer]] = ()) -> Result:
    need_history(site)
    before = site.counters()
    result = with_clients(site, [partial(reader, site), *writers], ends_early=False)
    read = site.counters().since(before).read_bytes
    require("the disks read", read, UNCACHED_SHARE * result.rates[0] * site.seconds)
    return result


def background(site: Site, start: Callable[[], object], progress: Callable[[], float], total: float) -> Result:
    """Measures work of the brokers, which is complete when its `progress` in bytes has reached `total`."""
    base, began, ended = progress(), time.monotonic(), 0.0

    def is_done() -> bool:
        nonlocal ended
        if not ended and progress() - base >= total:
            ended = time.monotonic()
        return bool(ended)

    traffic = site.window(start, is_done)
    done, seconds = min(progress() - base, total), (ended or time.monotonic()) - began
    site.cluster.wait("the end of the event", is_done, POLL_S, patience=amount(180, quick=60))
    if QUICK:
        done, seconds = total, ended - began
    require("the brokers processed", done, least_bytes(site))
    return Result(traffic, [done / seconds], f"{total / 1e6:,.0f} MB in {ended - began:.1f} s")


def from_disk(
    site: Site, topic: str, start: Callable[[], object], progress: Callable[[], float], total: float
) -> Result:
    """Background work on a topic that is not in the page cache."""
    site.settle()
    site.evict(topic)
    before = site.counters()
    result = background(site, start, progress, total)
    require("the disks read", site.counters().since(before).read_bytes, UNCACHED_SHARE * total)
    return result


def usual(site: Site) -> Result:
    site.settle()
    return Result(site.window(lambda: None))


def large_import(site: Site) -> Result:
    site.create(HISTORY, LARGE)
    return with_clients(site, [partial(site.writer, HISTORY, most_bytes(site))])


def keyed_import(site: Site) -> Result:
    with site.temporary("keyed", SMALL_KEYED) as topic:
        return with_clients(site, [partial(site.writer, topic, most_bytes(site))])


def burst(site: Site) -> Result:
    with site.temporary("burst", LARGE) as topic:
        return with_clients(site, [partial(site.writer, topic, most_bytes(site), acks="1")], ends_early=False)


def all_at_once(site: Site) -> Result:
    each = 0.65 * most_bytes(site)
    with site.temporary("mixed-import", LARGE) as imported, site.temporary("mixed-burst", LARGE) as bursting:
        writers = [partial(site.writer, imported, each), partial(site.writer, bursting, each, acks="1")]
        return with_reader(site, writers)._replace(note="replay, import, burst")


def two_topics(site: Site) -> Result:
    """The topics differ in their partitions, so that equal shares are no accident."""
    each, narrow_shape = 0.65 * most_bytes(site), LARGE._replace(partitions=3)
    with site.temporary("wide", LARGE) as wide, site.temporary("narrow", narrow_shape) as narrow:
        result = with_clients(site, [partial(site.writer, it, each) for it in (wide, narrow)])
    share = 100 * result.rates[0] / sum(result.rates)
    return result._replace(note=f"12 partitions get {share:.0f} %, 3 partitions {100 - share:.0f} %")


def copied_bytes(site: Site, topic: str) -> int:
    return size_of(site.segments(topic, [NODE]))


def catch_up(site: Site) -> Result:
    """The window includes the node's startup."""
    with site.temporary("missed", LARGE) as topic:
        site.stop_node(NODE)
        site.fill(topic, backlog_bytes(site))
        total = site.records(topic) * LARGE.record_bytes
        start = partial(site.cluster.start_node, NODE)
        result = from_disk(site, topic, start, partial(copied_bytes, site, topic), total)
        site.restore_leaders()
    return result


def reassign(site: Site) -> Result:
    def assign(without: int | None) -> None:
        client = Topic(site.cluster.address(1), HISTORY)
        with closing(client.connection):
            for index in range(LARGE.partitions):
                client.reassign([it for it in rotated(leader_of(index)) if it != without], index)

    need_history(site)
    total = site.records(HISTORY) * LARGE.record_bytes
    assign(without=NODE)
    site.cluster.wait("the removal of the replicas", lambda: not site.segments(HISTORY, [NODE]), POLL_S)
    site.await_idle_disks()
    result = from_disk(site, HISTORY, partial(assign, None), partial(copied_bytes, site, HISTORY), total)
    site.restore_leaders()
    return result


def add_log_dir(site: Site, name: str) -> Path:
    """Restarts the node with a second log directory on its disk."""
    cluster = site.cluster
    first, config = cluster.directory / str(NODE) / "data", cluster.directory / f"{NODE}.properties"
    site.stop_node(NODE)
    config.write_text(config.read_text().replace(f"log.dirs={first}", f"log.dirs={first},{first.with_name(name)}"))
    if cluster.name == "kafka":
        cluster_id = (first / "meta.properties").read_text().split("cluster.id=")[1].split()[0]
        peer("run", "kafka.tools.StorageTool", "format", "--ignore-formatted", "-t", cluster_id, "-c", str(config))
    cluster.start_node(NODE)
    site.restore_leaders()
    return first.with_name(name)


def move(site: Site) -> Result:
    """One disk both reads and writes, so half of the partitions suffice."""
    need_history(site)
    target, ends = add_log_dir(site, "second"), site.offsets(HISTORY)
    moved = sorted(ends, key=lambda it: -ends[it])[: LARGE.partitions // 2]
    total = sum(ends[it] for it in moved) * LARGE.record_bytes
    command = ["log-dir", "move", HISTORY, "--broker", NODE, "--to", target, "--yes", "-p", ",".join(map(str, moved))]
    start = partial(site.command, *command, "--no-wait")
    result = from_disk(site, HISTORY, start, lambda: size_of(site.segments(HISTORY, [NODE], target.name)), total)
    site.command(*command)
    site.await_idle_disks()
    return result


def compaction(site: Site) -> Result:
    """Every node compacts its replicas. The progress is the former size of the segments that were replaced."""
    with site.temporary("compacted", OVERWRITTEN, {"segment.bytes": str(amount(16, quick=1) << 20)}) as topic:
        site.fill(topic, 0.6 * backlog_bytes(site) + amount(0, quick=6e6))
        segments = site.segments(topic)
        active = {it.parent: it for it in sorted(segments)}
        sealed = {it: it.stat().st_size for it in segments if it != active[it.parent]}

        def replaced() -> float:
            return sum(size for it, size in sealed.items() if size_of([it]) != size)

        start = partial(site.cluster.configure, topic, "cleanup.policy", "compact")
        # A small segment may have no overwritten record, and keep its size.
        result = from_disk(site, topic, start, replaced, amount(0.95, quick=0.3) * sum(sealed.values()))
    return result._replace(note=f"{result.note}, on three nodes")


def upload(site: Site) -> Result:
    need_history(site)
    store, ends = site.cluster.directory / STORE, site.offsets(HISTORY)

    def start() -> None:
        site.cluster.configure(HISTORY, "remote.upload.max.age.ms", "1000")
        site.cluster.configure(HISTORY, "remote.storage.enable", "true")

    def stored() -> int:
        while True:
            with suppress(FileNotFoundError):
                return size_of(store.rglob("*"))

    def is_tiered() -> bool:
        tiered = site.offsets(HISTORY, LATEST_TIERED)
        return all(tiered.get(index) == end - 1 for index, end in ends.items() if end)

    result = from_disk(site, HISTORY, start, stored, sum(ends.values()) * LARGE.record_bytes)
    site.cluster.wait("the uploads", is_tiered, POLL_S)
    site.cluster.configure(HISTORY, "remote.log.copy.disable", "true")
    site.cluster.configure(HISTORY, "remote.upload.max.age.ms", "-1")
    return result._replace(note=f"{result.note}, from three nodes")


def deletion(site: Site) -> Result:
    need_history(site)
    size = site.records(HISTORY) * LARGE.record_bytes
    site.fill(HISTORY, min(DELETED_BYTES - size, FULLEST * site.disks.capacity - site.used_bytes()))
    size = site.records(HISTORY) * LARGE.record_bytes
    site.settle()
    # The quiet topic and the journal grow meanwhile.
    result = background(site, partial(site.cluster.delete, HISTORY), lambda: -site.used_bytes(), 0.9 * size)
    del site.shapes[HISTORY]
    return result._replace(note=f"{size / 1e9:.1f} GB on each node; freed {result.note}")


def keyed_alone(site: Site) -> Result:
    site.load.send(KEYED_RATE, amount(2, quick=0.1))
    traffic = site.load.send(KEYED_RATE, KEYED_S)
    require("the producer wrote", traffic["records"] * RECORD_BYTES, 0.9 * KEYED_RATE * KEYED_S * RECORD_BYTES)
    return Result(traffic)


def new_partitions(site: Site) -> Result:
    """The topic has only the records with which the client connected."""
    traffic = site.load.send(RATE, NEW_PARTITIONS_S)
    traffic["produce_max_ms"] = max(traffic["produce_max_ms"], site.connected["produce_max_ms"])
    site.shapes[site.load.topic] = Shape(site.load.partitions, RECORD_BYTES)
    written = sum(end > 0 for end in site.offsets(site.load.topic).values())
    if written < 0.9 * site.load.partitions:
        raise RuntimeError(f"only {written} of {site.load.partitions} partitions were written")
    return Result(traffic, note=f"{written:,} partitions written")


def rolls(site: Site) -> Result:
    site.load.send(RATE, keyed_events.ROLL_S + keyed_events.FIRST_WRITES_S)
    return Result(keyed_events.while_rolling(site.load))


class Event(NamedTuple):
    """`most` is the target: for the p99 against the usual p99 or against its own p50, or for the longest write in ms.

    An event with `partitions` has no neighbour. It gets a new cluster, whose measured topic has that many.
    """

    measure: Callable[[Site], Result]
    most: float | None = None
    against: str = "usual"
    partitions: int = 0
    not_in_kafka: str = ""


# In the order of measurement: `move` leaves a second log directory, `upload` a tiered topic, and `deletion` no history.
EVENTS = {
    "usual": Event(usual),
    "import": Event(large_import, 3),
    "keyed-import": Event(keyed_import, 3),
    "replay": Event(with_reader, 2),
    "burst": Event(burst, 4),
    "all-at-once": Event(all_at_once, 6),
    "two-topics": Event(two_topics),
    "compaction": Event(compaction, 2),
    "catch-up": Event(catch_up, 2),
    "reassignment": Event(reassign, 2),
    "move": Event(move, 2),
    "upload": Event(upload, 2, not_in_kafka="Kafka includes no plugin for an object store"),
    "deletion": Event(deletion, 2),
    "keyed-alone": Event(keyed_alone, 4, "p50", partitions=100),
    "new-partitions": Event(new_partitions, 150, "longest", partitions=4000),
    "rolls": Event(rolls, 150, "longest", partitions=2000),
}
