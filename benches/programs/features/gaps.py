"""Compares each row with its targets, and prints the rows with the worst gap first."""

import statistics
from collections.abc import Sequence
from dataclasses import dataclass, field, fields

from runner import number
from usage import Sample

USUAL, LARGE = "usual", "large"
GROWTH, GROWTH_OF_SAME_RESULT = 12, 1.5
PEER_SHARE = {"kafka": 0.5, "kcat": 1.0}
EXTRA_WAIT_S, PAGE_S = 0.02, 0.5
# Smaller values are noise, and count as these.
MIN_SECONDS, MIN_MEMORY = 0.002, 8 << 20
MIB = 1 << 20


@dataclass
class Row:
    name: str
    # Both by system and size.
    results: dict[tuple[str, str], Sample] = field(default_factory=dict)
    failures: dict[tuple[str, str], str] = field(default_factory=dict)


def summary(samples: Sequence[Sample]) -> Sample:
    """Medians, but the highest memory: an allocator keeps what the first run needed."""
    result = Sample()
    for name in (it.name for it in fields(Sample)):
        if values := [value for sample in samples if (value := getattr(sample, name)) is not None]:
            setattr(result, name, max(values) if name == "memory" else statistics.median(values))
    return result


def cpu(sample: Sample) -> float:
    return sample.broker_cpu + sample.client_cpu


def worst_gap(row: Row, usual_wait: float, by_cpu: bool) -> tuple[float, str]:
    """The largest ratio of a value to its target, and which that is. Above 1, the target is missed."""
    usual, large = row.results.get(("jackdaw", USUAL)), row.results.get(("jackdaw", LARGE))
    if not usual or not large:
        return float("inf"), "failed"

    def cost(sample: Sample) -> float:
        return max(MIN_SECONDS, cpu(sample) if by_cpu or sample.has_fixed_time else sample.seconds)

    limit = GROWTH if large.payload > GROWTH_OF_SAME_RESULT * usual.payload else GROWTH_OF_SAME_RESULT
    gaps = {
        f"growth over {limit}x": cost(large) / cost(usual) / limit,
        f"memory over {limit}x": large.memory / max(MIN_MEMORY, usual.memory) / limit,
    }
    for (system, size), peer in row.results.items():
        if system in PEER_SHARE and cost(ours := row.results["jackdaw", size]) > MIN_SECONDS:
            gaps[f"{system}, {size}"] = cost(ours) / cost(peer) / PEER_SHARE[system]
    if not by_cpu:
        gaps["producer's wait"] = max(usual.longest_wait or 0, large.longest_wait or 0) / (usual_wait + EXTRA_WAIT_S)
    if row.name.startswith("console "):
        gaps["page time"] = cost(large) / PAGE_S
    return max((gap, name) for name, gap in gaps.items())


def cells(row: Row, system: str, name: str, unit: float) -> str:
    def cell(size: str) -> str:
        value = getattr(row.results.get((system, size)), name, None)
        return "failed" if (system, size) in row.failures else "-" if value is None else number(round(value / unit, 2))

    return "" if (text := f"{cell(USUAL)} / {cell(LARGE)}") == "- / -" else text


COLUMNS = {
    "ms": ("jackdaw", "seconds", 1e-3),
    "broker CPU ms": ("jackdaw", "broker_cpu", 1e-3),
    "client CPU ms": ("jackdaw", "client_cpu", 1e-3),
    "requests": ("jackdaw", "requests", 1),
    "read MiB": ("jackdaw", "bytes_read", MIB),
    "in and out KiB": ("jackdaw", "payload", 1024),
    "peak MiB": ("jackdaw", "memory", MIB),
    "producer's wait ms": ("jackdaw", "longest_wait", 1e-3),
    "Kafka ms": ("kafka", "seconds", 1e-3),
    "Kafka broker CPU ms": ("kafka", "broker_cpu", 1e-3),
    "kcat ms": ("kcat", "seconds", 1e-3),
    "kcat CPU ms": ("kcat", "client_cpu", 1e-3),
}


def table(rows: Sequence[Row], usual_wait: float, by_cpu: bool) -> str:
    columns = {title: how for title, how in COLUMNS.items() if any(cells(row, *how) for row in rows)}
    lines = [["row", "gap", "target", *columns], ["---", "--:", "---", *["--:"] * len(columns)]]
    for (gap, target), row in sorted(
        ((worst_gap(it, usual_wait, by_cpu), it) for it in rows), key=lambda it: -it[0][0]
    ):
        lines.append([row.name, f"{gap:.2f}", target, *(cells(row, *how) for how in columns.values())])
    return "\n".join(f"| {' | '.join(line)} |" for line in lines)
