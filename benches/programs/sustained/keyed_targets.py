"""The targets of `benches/keyed`, the steps that they compare, and its tables."""

from collections.abc import Iterable, Sequence
from statistics import median
from typing import NamedTuple

from cpu_usage import Sample
from rounds import Row, with_range
from sustained_load import PEAK
from sustained_report import head, row

DISK_NAMES = {"own": "own disks", "cloud": "cloud-like"}
RATE = 1_500


class Traffic(NamedTuple):
    """A step in which franz-go writes to a new topic. `restarts` then kills a node, and times its startup."""

    disk: str
    partitions: int
    rate: int = RATE
    system: str = "durable"
    restarts: bool = False

    def __str__(self) -> str:
        rate = "highest rate" if self.rate == PEAK else f"{self.rate:,}/s"
        return f"{DISK_NAMES[self.disk]}, {self.partitions:,} partitions, {rate}, {self.system}"


class Events(NamedTuple):
    """A step in which other topics are created and deleted during such traffic, and all of its partitions roll."""

    disk: str = "cloud"
    partitions: int = 2_000

    def __str__(self) -> str:
        return f"{DISK_NAMES[self.disk]}, {self.partitions:,} partitions, {RATE:,}/s, with events"


class FirstWrites(NamedTuple):
    """A step that writes once to each partition of several topics."""

    after_failover: bool
    disk: str = "cloud"

    def __str__(self) -> str:
        return f"{DISK_NAMES[self.disk]}, 100 " + (
            "partitions after a failover" if self.after_failover else "new partitions"
        )


Step = Traffic | Events | FirstWrites
# For each binary, the sample of each round of each step. A step that failed has None.
Samples = list[dict[Step, list[Sample | None]]]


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


def against_unsynced(result: Row, metric: str, step: Traffic) -> Target:
    return Target(result, metric, step, step._replace(system="unsynced"))


USUAL, LARGE, EVENTS = Traffic("cloud", 4_000), Traffic("cloud", 12_000, restarts=True), Events()
# By the names of `--only`.
TARGETS = {
    "durable": [
        against_unsynced(Row("4,000 partitions: p50 against unsynced", 1.7), "p50_ms", USUAL),
        against_unsynced(Row("4,000 partitions: p99 against unsynced", 1.7), "p99_ms", USUAL),
        Target(Row("the first 30 s of that: longest write, ms", 300), "first_max_ms", USUAL),
        Target(Row("ISR shrinks during all of it", 0), "isr_shrinks", USUAL),
    ],
    "large": [
        Target(Row("12,000 partitions: p99 against 4,000", 1.5), "p99_ms", LARGE, USUAL),
        Target(Row("restart after `kill -9` with 12,000 written partitions, s", 20), "restart_s", LARGE),
    ],
    "events": [
        Target(Row("p99 against the usual, while 150 partitions are created and written", 2), "create_ratio", EVENTS),
        Target(Row("the same while they are deleted", 1.5), "delete_ratio", EVENTS),
        Target(Row("longest write while 2,000 partitions roll together, ms", 300), "roll_max_ms", EVENTS),
        Target(Row("disk writes for deleting one partition beside 2,000 written ones", 50), "delete_writes", EVENTS),
    ],
    "new": [Target(Row("first write to 100 new partitions, in journal syncs", 6), "first_ratio", FirstWrites(False))],
    "failover": [Target(Row("first write after a failover, in journal syncs"), "first_ratio", FirstWrites(True))],
    "rate": [
        against_unsynced(
            Row("highest rate with 1,000 partitions on own disks, against unsynced", least=0.9),
            "delivered",
            Traffic("own", 1_000, PEAK),
        )
    ],
}
COLUMNS: dict[type, dict[str, str]] = {
    Traffic: {
        "delivered": "records/s",
        "p50_ms": "p50 ms",
        "p99_ms": "p99 ms",
        "max_ms": "max ms",
        "cpu_us_per_record": "CPU µs/record",
        "writes_per_s": "disk writes/s",
        "idle_percent": "idle, % of a core",
    },
    Events: {
        "p99_ms": "usual p99 ms",
        "create_p99_ms": "creation: p99 ms",
        "delete_p99_ms": "deletion: p99 ms",
        "roll_p99_ms": "roll: p99 ms",
        "roll_writes": "roll: disk writes",
        "isr_shrinks": "ISR shrinks",
    },
    FirstWrites: {
        "first_ms": "first writes: p50 ms",
        "first_max_ms": "max ms",
        "later_ms": "later writes: p50 ms",
        "sync_ms": "journal sync ms",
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
            lines.append(row(f"{step}{f': {binary}' * (len(binaries) > 1)}", *cells))
    return [*head("step", *COLUMNS[kind].values()), *lines, ""] if lines else []


def verdict(target: Target, values: Sequence[float]) -> str:
    if not values:
        return "no result"
    if not target.row.target():
        return with_range(values)
    return f"{with_range(values)}: {'met' if target.row.is_met(median(values)) else 'missed'}"


def tables(
    targets: Sequence[Target], binaries: Sequence[str], samples: Samples, kinds: Iterable[type] = COLUMNS
) -> str:
    """The steps of these `kinds`, and the targets."""
    lines = [line for kind in kinds for line in step_table(kind, steps_of(targets), binaries, samples)]
    lines += head("result", *binaries, "target")
    lines += [row(it.row.title, *(verdict(it, it.values(one)) for one in samples), it.row.target()) for it in targets]
    return "\n".join(lines)
