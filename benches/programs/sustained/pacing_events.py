"""The events of `benches/pacing`. Each returns its results by their titles."""

import signal
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from functools import partial
from typing import NamedTuple

from cluster_nodes import IDS
from cluster_topics import size_of
from cpu_usage import Sample
from pacing_site import QUIET, QUIET_PARTITIONS, Producer, Site, in_background, send
from runner import amount
from sustained_load import UNLIMITED, Clients

Results = dict[str, float]

TOPIC = "heavy"
QUIET_PRODUCER = Producer(QUIET_PARTITIONS, 1024)
QUIET_RATE = 1000
# A commit for each record.
COMMITTER = Producer(QUIET_PARTITIONS, 1024, linger_ms=0)
COMMIT_RATE = 100
# Five requests of one producer carry 20 MB, which is less than a distant disk transfers during a commit.
LARGE = Producer(12, 50_000, instances=2)
SMALL_BATCHES = Producer(amount(400, quick=6), 16_000, batch_bytes=16_384)
# Its buffer holds more than the five batches that are in flight.
ONE_PARTITION = Producer(1, 1000, batch_bytes=16_384, buffered_bytes=1 << 20)
KEYED = Producer(amount(500, quick=6), 1024, buffered_bytes=20 << 20)
MANY = Producer(amount(12_000, quick=12), 1024)
NODE = IDS[-1]
P99 = "quiet p99 ms"


def latencies(quiet: Sample) -> Results:
    return {"quiet p50 ms": quiet["p50_ms"], P99: quiet["p99_ms"], "quiet longest ms": quiet["max_ms"]}


def speed(site: Site, size: float, seconds: float) -> Results:
    return {"MB/s": size / seconds / 1e6, "share of the bandwidth": size / seconds / site.limits.bytes_per_s}


def alone(producer: Producer, rate: int, site: Site) -> Results:
    with site.connected(QUIET, producer) as quiet:
        before = site.read()
        return latencies(send(quiet, rate, site.fitting_seconds(site.seconds))) | site.usage_since(before)


def replicated_bytes(site: Site, producer: Producer) -> int:
    """The bytes that every replica has. With acks=1 the high watermark would not do, because it ignores a follower outside the ISR."""
    if not producer.is_acks_1:
        return site.records(TOPIC) * producer.record_bytes
    logs = [[site.segments(TOPIC, [node], index=it) for node in IDS] for it in range(producer.partitions)]
    return sum(min(map(size_of, replicas)) for replicas in logs)


def flood(producer: Producer, neighbour: Producer, rate: int, site: Site) -> Results:
    """An application writes as fast as it can, beside `rate` quiet records a second."""
    # The first bytes with acks=1 only fill the page cache.
    warm_up = amount(2 if producer.is_acks_1 else 1, quick=0.1)
    total = site.fitting_seconds(warm_up + site.seconds, 1.5 if producer.is_acks_1 else 1)
    warm_up = min(warm_up, total / 3)
    records = site.fitting_bytes() // producer.record_bytes // producer.instances
    with site.temporary(TOPIC, producer) as first, site.connected(QUIET, neighbour) as quiet, ExitStack() as running:
        others = [running.enter_context(site.connected(TOPIC, producer)) for _ in range(producer.instances - 1)]
        for heavy in [first, *others]:
            running.enter_context(in_background(heavy, "flood", 10 * total, records))
        site.motion.sleep(warm_up)
        before = site.read()
        size = replicated_bytes(site, producer)
        began = site.motion.now()
        results = {}
        if rate:
            results = latencies(send(quiet, rate, total - warm_up))
        else:
            site.motion.sleep(total - warm_up)
        size = replicated_bytes(site, producer) - size
        return speed(site, size, site.motion.now() - began) | results | site.usage_since(before)


def burst(site: Site) -> Results:
    """A producer with acks=1 offers twice the disks' bandwidth."""
    seconds = site.fitting_seconds(site.seconds + 1, 2)
    rate = 2 * site.limits.bytes_per_s / LARGE.record_bytes
    with site.temporary(TOPIC, LARGE._replace(is_acks_1=True)) as heavy, site.connected(QUIET, QUIET_PRODUCER) as quiet:
        before = site.read()
        with in_background(heavy, "send", rate, seconds, UNLIMITED, UNLIMITED) as writer:
            results = latencies(send(quiet, QUIET_RATE, seconds)) | site.usage_since(before)
    written = writer.result()
    return {
        "acknowledged MB/s": written["records"] * LARGE.record_bytes / written["seconds"] / 1e6,
        "writer's longest request ms": written["longest_request_ms"],
        **results,
    }


def fill(site: Site, producer: Clients) -> int:
    """Writes what the disks transfer in half the time of an event, and returns the number of records."""
    records = int(site.fitting_seconds(site.seconds / 2) * site.limits.bytes_per_s / LARGE.record_bytes)
    producer.call("flood", 1000 * site.seconds, records)
    site.disks.sync()
    return records


@contextmanager
def beside_quiet(site: Site, results: Results) -> Iterator[None]:
    """Adds the quiet producer's latencies during the block to `results`."""
    with site.connected(QUIET, QUIET_PRODUCER) as quiet:
        before = site.read()
        with in_background(quiet, "send", QUIET_RATE, 1000 * site.seconds, UNLIMITED, UNLIMITED) as traffic:
            yield
        results |= latencies(traffic.result()) | site.usage_since(before)


def plain_read_seconds(site: Site) -> float:
    began = site.motion.now()
    for segment in site.segments(TOPIC, [IDS[0]]):
        with segment.open("rb", buffering=0) as file:
            while file.read(1 << 20):
                pass
    return site.motion.now() - began


def replay(site: Site) -> Results:
    """A consumer with default settings reads one partition that is not in the page cache."""
    results: Results = {}
    with site.temporary(TOPIC, LARGE._replace(partitions=1)) as client:
        records = fill(site, client)
        site.evict(TOPIC)
        plain = records / plain_read_seconds(site)
        site.evict(TOPIC)
        with beside_quiet(site, results):
            read = client.call("replay", site.cluster.bootstrap(), TOPIC, site.seconds, records)
    against_plain = {"rate against a plain read": read["records"] / read["seconds"] / plain}
    return against_plain | speed(site, read["records"] * LARGE.record_bytes, read["seconds"]) | results


def catch_up(site: Site) -> Results:
    """A node starts after a clean shutdown, and copies what it has missed from the others' disks."""
    results: Results = {}
    with site.temporary(TOPIC, LARGE) as client:
        site.cluster.stop_node(NODE, signal.SIGTERM)
        size = fill(site, client) * LARGE.record_bytes
        site.evict(TOPIC)

        def copied() -> int:
            return size_of(site.segments(TOPIC, [NODE]))

        first = copied()
        site.cluster.start_node(NODE)
        site.cluster.wait("the beginning of the catch-up", lambda: copied() > first)
        with beside_quiet(site, results):
            first = copied()
            began = site.motion.now()
            site.cluster.wait("the catch-up", lambda: copied() >= size or site.motion.now() > began + site.seconds)
            results |= speed(site, copied() - first, site.motion.now() - began)
            site.motion.sleep(0.05)
        site.restore_leaders()
    return results


def many_partitions(site: Site) -> Results:
    with site.temporary(TOPIC, MANY) as client:
        before = site.read()
        return latencies(send(client, 1500, amount(120, quick=0.2))) | site.usage_since(before)


class Event(NamedTuple):
    """`usual` names the event whose p99 the quiet producer's is compared with."""

    measure: Callable[[Site], Results]
    usual: str | None = None
    is_default: bool = True


EVENTS = {
    "commits": Event(partial(alone, COMMITTER, COMMIT_RATE)),
    "usual": Event(partial(alone, QUIET_PRODUCER, QUIET_RATE)),
    # Before the other heavy events, because a broker allows a large burst only after ten seconds without back-pressure.
    "burst": Event(burst, "usual"),
    "heavy": Event(partial(flood, LARGE, COMMITTER, COMMIT_RATE), "commits"),
    "heavy-acks-1": Event(partial(flood, LARGE._replace(is_acks_1=True), COMMITTER, COMMIT_RATE), "commits"),
    "small-batches": Event(partial(flood, SMALL_BATCHES, COMMITTER, COMMIT_RATE), "commits"),
    "import": Event(partial(flood, LARGE, QUIET_PRODUCER, QUIET_RATE), "usual"),
    "replay": Event(replay, "usual"),
    "catch-up": Event(catch_up, "usual"),
    "small-batches-acks-1": Event(
        partial(flood, SMALL_BATCHES._replace(is_acks_1=True), COMMITTER, COMMIT_RATE), "commits", is_default=False
    ),
    "one-partition": Event(partial(flood, ONE_PARTITION, COMMITTER, 0), is_default=False),
    "keyed": Event(partial(flood, KEYED, COMMITTER, 0), is_default=False),
    "many-partitions": Event(many_partitions, is_default=False),
}
