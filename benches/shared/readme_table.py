"""The README's table, from the saved results of `benches/run` and `benches/sustained`.

A row is left out unless both Jackdaw and Kafka have a result for it.
"""

from __future__ import annotations

import json
from statistics import median

import page
from cpu_usage import IDLE_COMPILER_PERCENT
from parts import Results
from runner import PROGRAMS, ROOT

README = ROOT / "README.md"
BROKER_RESULTS, CLUSTER_RESULTS = PROGRAMS / "one-broker/results.json", PROGRAMS / "sustained/sustained.json"
ONE_BROKER = [
    page.Row("writes without fsync", "MiB/s", "batches of 16 KiB", "mib_per_second"),
    page.Row("writes with fsync", "MiB/s", "durable", "mib_per_second"),
    page.Row("2,000 producers without fsync", "MiB/s", "2,000 connections", "mib_per_second"),
    page.Row("CPU without fsync", "seconds/GiB", "batches of 16 KiB", "broker.cpu_seconds_per_gib"),
    page.Row("startup", "ms", "start", "first_answer_ms"),
    page.Row("idle memory", "MiB", "start", "idle.anonymous_kib", 1 / 1024),
]
WORKLOADS = {"franz-go": "no keys", "franz-go-keys": "keys"}
# The rate under which `--peak` saves its step.
PEAK = 0


def rounded(value: float) -> str:
    return f"{value:,.0f}" if value >= 10 else f"{value:.1f}"


def row(title: str, unit: str, values: list[float]) -> str:
    return f"| {title}, {unit} | {' | '.join(map(rounded, values))} |"


def one_broker(results: Results) -> list[str]:
    return [
        row(it.workload, it.metric, [median(values) * it.scale for values in samples])
        for it, samples in page.broker_samples(results, ONE_BROKER)
        if all(samples)
    ]


def comparable_steps(results: Results, workload: str, rate: int) -> list[dict[str, float]]:
    """The medians of durable Jackdaw and of Kafka; empty unless both delivered this rate."""
    suffix = "" if workload == results["workloads"][0] else f"/{workload}/{results['disks'][0]}"
    steps = [results["equal"].get(system + suffix, {}).get(str(rate)) for system in ("durable", "kafka")]
    if not all(step and median(step["delivered"]) >= 0.95 * rate for step in steps):
        return []
    return [{key: median(values) for key, values in step.items()} for step in steps]


def three_replicas(results: Results) -> list[str]:
    """Latency and CPU time are those of the lowest equal rate, at which Kafka is least short of CPU."""
    rates = {int(rate) for steps in results.get("equal", {}).values() for rate in steps}
    wanted = [(PEAK, "highest rate", "records/s", "delivered")] if rates else []
    if lowest := min(rates - {PEAK}, default=None):
        wanted.append((lowest, f"p99 latency at {lowest:,}/s", "ms", "p99_ms"))
        wanted.append((lowest, f"CPU at {lowest:,}/s", "% of a core", "brokers_percent"))
    lines, was_cold = [], False
    for rate, title, unit, key in wanted:
        for workload, name in WORKLOADS.items():
            if steps := comparable_steps(results, workload, rate):
                lines.append(row(f"{title} ({name})", unit, [step[key] for step in steps]))
                was_cold |= steps[1]["compiler_percent"] >= IDLE_COMPILER_PERCENT
    if not lines:
        return []
    disks = ", disks in memory" * results["in_memory"]
    return [f"| **three replicas{disks}** | **fsync on each** | **no fsync{', not fully warm' * was_cold}** |", *lines]


def table(broker: Results, cluster: Results) -> str:
    head = ["| one broker | Jackdaw | Kafka 4.3.1 |", "|---|--:|--:|"]
    return "\n".join([*head, *one_broker(broker), *three_replicas(cluster)]) + "\n"


def saved_table() -> str:
    return table(json.loads(BROKER_RESULTS.read_text()), json.loads(CLUSTER_RESULTS.read_text()))


def write() -> None:
    page.write("run and benches/sustained", saved_table(), README)
