"""The targets of `benches/keyed`, the steps that they compare, and its tables."""

from __future__ import annotations

from collections.abc import Sequence
from statistics import median
from typing import NamedTuple, Union

from cpu_usage import Sample
from rounds import Row, with_range
from sustained_load import PEAK
from sustained_report import WORKLOADS, head, row

DISK_NAMES = {"own": "own disks", "cloud": "cloud-like"}


class Traffic(NamedTuple):
    """A step with the clients of `benches/sustained`. Counting system calls slows them, so it has its own step."""

    disk: str
    partitions: int
    rate: int
    workload: str = "franz-go-keys"
    system: str = "durable"
    counts_calls: bool = False

    def has_consumer(self) -> bool:
        return self.rate != PEAK

    def __str__(self) -> str:
        rate = "highest rate" if self.rate == PEAK else f"{self.rate:,}/s"
        remarks = ", unsynced" * (self.system == "unsynced") + ", traced" * self.counts_calls
        return f"{DISK_NAMES[self.disk]}, {self.partitions:,} partitions, {rate}, {WORKLOADS[self.workload]}{remarks}"


class FirstWrites(NamedTuple):
    """A step that writes once to each partition of several topics."""

    after_failover: bool
    disk: str = "cloud"

    def __str__(self) -> str:
        return f"{DISK_NAMES[self.disk]}, 100 " + (
            "partitions after a failover" if self.after_failover else "new partitions"
        )


Step = Union[Traffic, FirstWrites]
# For each binary, the sample of each round of each step. A step that failed has None.
Samples = list[dict[Step, list[Union[Sample, None]]]]


class Target(NamedTuple):
    """The metric of a step, divided by that of `baseline` if there is one."""

    row: Row
    metric: str
    step: Step
    baseline: Step | None = None

    def steps(self) -> list[Step]:
        return [self.step, self.baseline] if self.baseline else [self.step]

    def values(self, samples: dict[Step, list[Sample | None]]) -> list[float]:
        """One for each round in which its steps succeeded."""
        ours = samples.get(self.step, [])
        theirs = samples.get(self.baseline, []) if self.baseline else [{self.metric: 1.0}] * len(ours)
        return [one[self.metric] / other[self.metric] for one, other in zip(ours, theirs) if one and other]


def against_no_keys(title: str, most: float, step: Traffic) -> Target:
    return Target(
        Row(f"p99 against that without keys: {title}", most), "p99_ms", step, step._replace(workload="franz-go")
    )


def against_unsynced(percentile: str, most: float) -> Target:
    title, step = (
        f"durable against unsynced, {percentile}: cloud-like, 100 partitions, 2,000/s",
        Traffic("cloud", 100, 2_000),
    )
    return Target(Row(title, most), f"{percentile}_ms", step, step._replace(system="unsynced"))


def first_writes(title: str, most: float, step: FirstWrites) -> list[Target]:
    """The producer's latency also shows work that is not part of a sync."""
    return [
        Target(Row(f"first writes {title}: one of their syncs, in journal syncs", most), "first_sync_ratio", step),
        Target(Row(f"first writes {title}: the producer's latency, in journal syncs"), "first_ratio", step),
    ]


# By the names of `--only`.
TARGETS = {
    "calls": [
        Target(
            Row("system calls for each record: own disks, 1,000 partitions, 10,000/s", most=1),
            "calls_per_record",
            Traffic("own", 1_000, 10_000, counts_calls=True),
        )
    ],
    "keys-cloud": [against_no_keys("cloud-like, 100 partitions, 10,000/s", 2, Traffic("cloud", 100, 10_000))],
    "keys-own": [against_no_keys("own disks, 1,000 partitions, 10,000/s", 3, Traffic("own", 1_000, 10_000))],
    "rate": [
        Target(
            Row("highest rate with 1,000 partitions, against 12 without keys: own disks, no consumer", least=0.7),
            "delivered",
            Traffic("own", 1_000, PEAK),
            Traffic("own", 12, PEAK, "franz-go"),
        )
    ],
    "durable": [against_unsynced("p50", 1.4), against_unsynced("p99", 1.5)],
    "librdkafka": [
        Target(
            Row("idempotent librdkafka against non-idempotent, p99: cloud-like, 1,000 partitions, 2,000/s", most=2),
            "p99_ms",
            Traffic("cloud", 1_000, 2_000, "librdkafka-keys"),
            Traffic("cloud", 1_000, 2_000, "librdkafka-plain-keys"),
        )
    ],
    "new": first_writes("to 100 new partitions", 6, FirstWrites(after_failover=False)),
    "failover": first_writes("after a failover", 3, FirstWrites(after_failover=True)),
}
COLUMNS: dict[type, dict[str, str]] = {
    Traffic: {
        "delivered": "records/s",
        "p50_ms": "p50 ms",
        "p99_ms": "p99 ms",
        "max_ms": "max ms",
        "produce_p50_ms": "produce p50 ms",
        "produce_p99_ms": "produce p99 ms",
        "cpu_us_per_record": "CPU µs/record",
        "bytes_per_byte": "bytes written per byte",
        "clients_percent": "clients %",
        "idle_percent": "idle %",
        "stolen_percent": "stolen %",
    },
    FirstWrites: {
        "first_ms": "first writes: p50 ms",
        "first_max_ms": "max ms",
        "first_sync_ms": "their syncs: mean ms",
        "cpu_us_per_record": "CPU µs/record",
        "later_ms": "later writes: p50 ms",
        "later_ratio": "in journal syncs",
        "sync_ms": "journal sync ms",
        "stolen_percent": "stolen %",
    },
}


def steps_of(targets: Sequence[Target]) -> list[Step]:
    return list(dict.fromkeys(step for target in targets for step in target.steps()))


def step_table(kind: type, steps: Sequence[Step], binaries: Sequence[str], samples: Samples) -> list[str]:
    lines = []
    for step in (it for it in steps if isinstance(it, kind)):
        for binary, measured in zip(binaries, samples):
            rounds = [it for it in measured.get(step, []) if it]
            cells = (with_range([it[key] for it in rounds if key in it]) for key in COLUMNS[kind])
            lines.append(row(str(step), binary, *cells))
    return [*head("step", "binary", *COLUMNS[kind].values()), *lines, ""] if lines else []


def verdict(target: Target, values: Sequence[float]) -> str:
    if not values:
        return "no result"
    if not target.row.target():
        return with_range(values)
    return f"{with_range(values)}: {'met' if target.row.is_met(median(values)) else 'missed'}"


def tables(targets: Sequence[Target], binaries: Sequence[str], samples: Samples) -> str:
    lines = [line for kind in COLUMNS for line in step_table(kind, steps_of(targets), binaries, samples)]
    lines += head("three nodes, keys, with a consumer", *binaries, "target")
    lines += [row(it.row.title, *(verdict(it, it.values(one)) for one in samples), it.row.target()) for it in targets]
    return "\n".join(lines)
