"""The README's tables, from the saved results of `benches/run` and `benches/sustained`, and the published ones of `benches/keyed`.

A row is left out unless both of its sides have a result. Kafka has a column only for one broker, because three JVMs starve on two cores.
"""

import json
import re
from statistics import median

import page
from parts import Results, kafka_name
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
KEYS = "franz-go-keys"
# The titles of rows of `benches/keyed`, by their titles here.
KEYED = {
    "highest rate with 1,000 partitions": "highest rate with 1,000 partitions on own disks, against unsynced",
    "median latency with 4,000 partitions": "4,000 partitions: p50 against unsynced",
    "p99 latency with 4,000 partitions": "4,000 partitions: p99 against unsynced",
}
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


def highest_rate(results: Results) -> list[str]:
    suffix = "" if results["workloads"][0] == KEYS else f"/{KEYS}/{results['disks'][0]}"
    durable, unsynced = (results.get("equal", {}).get(it + suffix, {}).get(str(PEAK)) for it in ("durable", "unsynced"))
    if not (durable and unsynced):
        return []
    ratio = median(durable["delivered"]) / median(unsynced["delivered"])
    return [f"| highest rate with {results['partitions']:,} partitions | {ratio:.2f} |"]


def many_partitions(published: str) -> list[str]:
    found = {
        title: re.search(rf"^\| {re.escape(row)} \| ([\d.]+)", published, re.MULTILINE) for title, row in KEYED.items()
    }
    return [f"| {title} | {match[1]} |" for title, match in found.items() if match]


def saved_table() -> str:
    broker, cluster = (json.loads(path.read_text()) for path in (BROKER_RESULTS, CLUSTER_RESULTS))
    first = [f"| one warm broker | Jackdaw | {kafka_name(broker)} |", "|---|--:|--:|", *one_broker(broker)]
    second = ["| three replicas, records with keys | durable against unsynced |", "|---|--:|"]
    return "\n".join([*first, "", *second, *highest_rate(cluster), *many_partitions(page.PAGE.read_text())]) + "\n"


def write() -> None:
    page.write("run and benches/sustained", saved_table(), README)
