"""The generated parts of the benchmark pages: their tables, and the chart docs/benchmarks.svg."""

import json
from collections.abc import Sequence
from html import escape
from pathlib import Path
from statistics import median, mode
from typing import NamedTuple

from cpu_usage import IDLE_COMPILER_PERCENT
from parts import Results, hardware, kafka_name, origins
from rounds import compared, medians, with_range
from runner import PROGRAMS, QUICK, ROOT, number

PAGE, CHART = ROOT / "docs/benchmarks.md", ROOT / "docs/benchmarks.svg"
FEATURES_PAGE = ROOT / "docs/reference/feature-benchmarks.md"
PRODUCTION_RESULTS = PROGRAMS / "production/production.json"


class Row(NamedTuple):
    """One table row. `part` and `key` locate its samples in the results file; `scale` converts them to the unit."""

    workload: str
    metric: str
    part: str
    key: str
    scale: float = 1
    systems: tuple[str, str] = ("jackdaw", "kafka")


CPU_REQUEST = "CPU µs/request", "broker.cpu_us_per_request"
CPU_GIB = "CPU s/GiB", "broker.cpu_seconds_per_gib"
REQUESTS, MIB = ("requests/s", "requests_per_second"), ("MiB/s", "mib_per_second")


def rows(workload: str, part: str, *metrics: tuple[str, str]) -> list[Row]:
    return [Row(workload, metric, part, key) for metric, key in metrics]


def connections(part: str) -> list[Row]:
    workload = f"produce 16 KiB batches, {part}"
    return [*rows(workload, part, CPU_GIB, MIB), Row(workload, "p99 ms", part, "latency_us.p99", 1 / 1000)]


PRODUCTION_METRICS = [
    ("CPU, % of a core", "brokers_percent"),
    ("end-to-end p50 ms", "p50_ms"),
    ("end-to-end p99 ms", "p99_ms"),
    ("records/s delivered", "delivered"),
]
PRODUCTION_TITLES = {
    "load": "{:,} records/s",
    "durable": "{:,} records/s, fsync",
    "large": "{:,} records/s, 12,000 partitions",
    "idle": "idle, no clients",
}
SYSTEM_NAMES = {"jackdaw": "Jackdaw", "kafka": "Kafka"}
BROKER = [
    *rows("produce 100 B records, 1 connection", "small, alone", CPU_REQUEST),
    *rows("produce 100 B records, 16 connections", "small, 16 partitions", CPU_REQUEST, REQUESTS),
    *rows("produce 16 KiB batches", "batches of 16 KiB", CPU_GIB, MIB),
    *rows("produce 800 KB batches", "batches of 800 KB", CPU_GIB, MIB),
    *connections("2,000 connections"),
    *connections("10,000 connections"),
    *rows("produce 16 KiB batches, fsync", "durable", CPU_GIB, MIB),
    *rows("fetch 64 KiB", "fetch 64 KiB", CPU_GIB, MIB),
    *rows("fetch 1 MiB", "fetch 1 MiB", CPU_GIB, MIB),
    *rows("end-to-end latency", "end to end", ("p50 µs", "end_to_end_us.p50")),
    *rows("startup, no topics", "start", ("ms to first response", "first_answer_ms")),
    Row("idle", "anonymous memory, MiB", "start", "idle.anonymous_kib", 1 / 1024),
    Row("idle", "CPU, % of a core", "start", "idle.cpu_percent"),
]
BASELINES = [
    Row(
        "100 B records, 1 partition; an echo server",
        REQUESTS[0],
        "small, 16 connections",
        REQUESTS[1],
        systems=("jackdaw", "echo"),
    ),
    Row(
        "fetch 64 KiB; `sendfile` alone", CPU_GIB[0], "fetch 64 KiB", CPU_GIB[1], systems=("jackdaw", "sendfile 64KiB")
    ),
    Row("fetch 1 MiB; `sendfile` alone", CPU_GIB[0], "fetch 1 MiB", CPU_GIB[1], systems=("jackdaw", "sendfile 1MiB")),
]
STORAGE = [
    *rows(
        "recovery after `kill -9`",
        "recovery",
        ("s/GiB, warm cache", "warm_s_per_gib"),
        ("s/GiB, cold cache", "cold_s_per_gib"),
    ),
    *rows(
        "restart after `kill -9`, 3 GiB written", "restart", ("s, warm cache", "warm_s"), ("s, cold cache", "cold_s")
    ),
    *rows("produce 16 KiB batches, fsync", "synced rate", MIB, ("share of the rate of `dd`", "share_of_dd")),
    *rows(
        "read 4 GiB from disk",
        "cold reader",
        ("s", "read_s"),
        ("concurrent produce, p50 µs", "beside_p50_us"),
        ("concurrent produce, p99 µs", "beside_p99_us"),
        ("produce without the read, p99 µs", "alone_p99_us"),
    ),
    *rows("compact 1 GiB", "compaction, none", ("CPU s", "cpu_s"), MIB),
    *rows("compact 1 GiB, lz4", "compaction, lz4", ("CPU s", "cpu_s"), MIB),
]
# Replicated produce is left out: Kafka does not keep up with it after its short warm-up.
CLUSTER = [
    *rows("`kill -9` of the leader", "failover", ("failover ms", "leader, java")),
    *rows("`kill -9` of leader and controller", "failover", ("failover ms", "leader+controller, java")),
    *rows("controlled shutdown", "failover", ("failover ms", "clean stop, java")),
    *rows("idle, 1,000 partitions", "idle", ("CPU, % of a core", "% of a core")),
    *rows("idle, 1,000 partitions", "idle memory", ("anonymous memory, MiB", "MiB anonymous")),
]

# A row with the samples of Jackdaw and of Kafka.
Measured = tuple[Row, list[list[float]]]


def kafka_was_cold(run: Results) -> bool:
    return bool(run.get("warm_up") and run["warm_up"]["compiler_percent"] >= IDLE_COMPILER_PERCENT)


def broker_samples(results: Results, wanted: Sequence[Row] = BROKER) -> list[Measured]:
    def samples(row: Row, system: str) -> list[float]:
        if system == "kafka" and kafka_was_cold(results.get("remeasured", {}).get(row.part, results)):
            return []
        values = results["runs"].get(row.part, {}).get(system, [])
        for name in row.key.split("."):
            values = [value[name] for value in values if value.get(name) is not None]
        return list(values)

    return [(row, [samples(row, system) for system in row.systems]) for row in wanted]


def table(results: Results, measured: Sequence[Measured]) -> list[str]:
    lines, previous = [f"| workload | metric | Jackdaw | {kafka_name(results)} |", "|---|---|--:|--:|"], ""
    for row, samples in measured:
        if any(samples):
            cells = [with_range([value * row.scale for value in values]) for values in samples]
            lines.append(f"| {row.workload if row.workload != previous else ''} | {row.metric} | {' | '.join(cells)} |")
            previous = row.workload
    return [*lines, ""]


def baselines(results: Results) -> list[str]:
    lines = ["| workload and baseline | metric | Jackdaw | baseline | ratio to the baseline |", "|---|---|--:|--:|--:|"]
    for row, (ours, theirs) in broker_samples(results, BASELINES):
        if ours:
            lines.append(f"| {row.workload} | {row.metric} | {compared(ours, theirs)} |")
    return [*lines, ""]


def broker(results: Results) -> str:
    """The tables of `benches/run`. Rows that `--write` replaced have their own entry in `remeasured`."""

    def origin(run: Results) -> str:
        text = f"{hardware(run['machine'])}; {run['rounds']} round{'s' * (run['rounds'] != 1)}"
        if warm_up := run.get("warm_up"):
            compilers = f"its JIT compilers then took {number(warm_up['compiler_percent'])} % of a core"
            text += f"; Kafka warmed up for {warm_up['seconds']} s, and {compilers}"
        return text + ", so it was not warm and is omitted" * kafka_was_cold(run)

    parts = [row.part for row in BROKER + BASELINES if row.part in results["runs"]]
    runs = {part: origin(results.get("remeasured", {}).get(part, results)) for part in parts}
    usual = mode(runs.values())
    lines = [*table(results, broker_samples(results)), *baselines(results), f"- {usual}."]
    for other in dict.fromkeys(run for run in runs.values() if run != usual):
        names = "; ".join(f"`{name}`" for name, run in runs.items() if run == other)
        lines.append(f"- Measured separately ({names}): {other}.")
    for name in dict.fromkeys(row.part for row in BROKER):
        for system, runs in results["runs"].get(name, {}).items():
            if failed := sum("failed" in run for run in runs):
                lines.append(f"- Workload `{name}` failed on {system} in {failed} of {len(runs)} rounds.")
    return "\n".join(lines) + "\n"


def part_samples(results: Results, wanted: Sequence[Row]) -> list[Measured]:
    found = results["found"]
    return [(row, [found.get(row.part, {}).get(name, {}).get(row.key, []) for name in row.systems]) for row in wanted]


def by_part(results: Results, wanted: Sequence[Row]) -> str:
    found, measured = results["found"], part_samples(results, wanted)
    parts = dict.fromkeys(row.part for row in wanted if row.part in found)
    failures = [f"- Failed: {failure}" for failure in results.get("failed", [])]
    return "\n".join([*table(results, measured), *origins(results, parts, sampled=["failover"]), *failures]) + "\n"


def storage(results: Results) -> str:
    """The table of `benches/log`."""
    return by_part(results, STORAGE)


def cluster(results: Results) -> str:
    """The table of `benches/cluster`."""
    return by_part(results, CLUSTER)


def saved_production() -> Results:
    if not PRODUCTION_RESULTS.exists():
        return {"found": {}, "failed": []}
    results: Results = json.loads(PRODUCTION_RESULTS.read_text())
    return results


def production_parts(results: Results) -> list[tuple[str, str]]:
    """The key and the title of each measured part, in the order of the table. A key is a kind and its rate."""
    parts = []
    for part in results["found"]:
        kind, _, rate = part.partition(" ")
        order = list(PRODUCTION_TITLES).index(kind), int(rate or 0)
        parts.append((order, part, PRODUCTION_TITLES[kind].format(int(rate or 0))))
    return [(part, title) for _, part, title in sorted(parts)]


def keeps_up(values: dict[str, float]) -> bool:
    """Whether the consumers received the offered rate, and 99 % of the records within a second."""
    return values["delivered"] >= 0.95 * values["offered"] and values.get("p99_ms", float("inf")) < 1000


def overload(values: dict[str, float]) -> str:
    """Describes what limited a measurement under load; empty if nothing did."""
    remarks = []
    if not keeps_up(values):
        late = "" if "p99_ms" in values else ", and its backlog was too long to measure the latency"
        remarks.append(f"it does not keep up{late}")
    if values["producer_delay_ms"] > 100:
        remarks.append(f"the producers themselves fell {number(values['producer_delay_ms'])} ms behind (p99)")
    if values["idle_percent"] < 20:
        users = {"brokers": "brokers_percent", "JIT compiler": "compiler_percent", "clients": "clients_percent"}
        shares = ", ".join(f"{name} {values[key]:.0f} %" for name, key in users.items() if values[key] >= 1)
        remarks.append(f"all cores are busy ({shares} of a core)")
    return "; ".join(remarks)


def kafka_is_comparable(results: Results, part: str) -> bool:
    """The values of an overloaded Kafka measure its backlog, so the table omits them."""
    samples = results["found"][part].get("kafka", {})
    return "offered" not in samples or keeps_up(medians(samples))


def production(results: Results) -> str:
    """The table of `benches/production`, and a line for each measurement in which something did not keep up."""
    failures = [f"- Failed: {failure}" for failure in results["failed"]]
    if not (parts := production_parts(results)):
        return "\n".join(failures or ["No results are saved."]) + "\n"
    wanted = [row for part, title in parts for row in rows(title, part, *PRODUCTION_METRICS)]
    duration = f"{results['rounds']} round{'s' * (results['rounds'] != 1)} of {results['seconds']:g} s"
    measured = [
        (row, [ours, theirs if kafka_is_comparable(results, row.part) else []])
        for row, (ours, theirs) in part_samples(results, wanted)
    ]
    lines = [*table(results, measured), f"- {hardware(results['machine'])}; {duration}."]
    for part, title in parts:
        for system, samples in results["found"][part].items():
            if "offered" in samples and (remark := overload(medians(samples))):
                lines.append(f"- {SYSTEM_NAMES[system]} at {title}: {remark}.")
    return "\n".join([*lines, *failures]) + "\n"


def chart(results: Results) -> str:
    """The single broker's CPU rows, as a share of Kafka's. The colors suit light and dark backgrounds."""
    shares = [
        (row.workload, median(ours) / median(theirs))
        for row, (ours, theirs) in broker_samples(results)
        if (row.metric, row.key) in (CPU_REQUEST, CPU_GIB) and ours and theirs and median(theirs)
    ]
    left, top, step = 290, 40, 26
    full = 360 / max([1, *(share for _, share in shares)])
    title = f"Jackdaw's CPU time for the same work ({kafka_name(results)} = 100 %, lower is better)"
    height = top + step * len(shares)
    lines = [
        (
            f'<svg xmlns="http://www.w3.org/2000/svg" width="700" height="{height}" viewBox="0 0 700 {height}" role="img"'
            ' font-family="sans-serif" font-size="13" fill="#737d87">'
        ),
        f"<title>{title}</title>",
        f'<text x="350" y="20" text-anchor="middle" font-weight="bold">{title}</text>',
    ]
    for at, (workload, share) in enumerate(shares):
        y = top + at * step
        lines += [
            f'<text x="{left - 10}" y="{y + 14}" text-anchor="end">{escape(workload)}</text>',
            f'<rect x="{left}" y="{y}" width="{full:.0f}" height="18" fill-opacity="0.15"/>',
            f'<rect x="{left}" y="{y}" width="{full * share:.0f}" height="18" fill="#2f81f7"/>',
            f'<text x="{left + full * share + 6:.0f}" y="{y + 14}" font-weight="bold">{100 * share:.0f} %</text>',
        ]
    return "\n".join([*lines, "</svg>"]) + "\n"


def write(program: str, section: str, page: Path | None = None) -> None:
    """Replaces the text between the program's markers. The text around them is not generated."""
    if QUICK:
        return
    begin, end = f"<!-- begin: written by benches/{program} -->", f"<!-- end: benches/{program} -->"
    page = page or (PAGE if begin in PAGE.read_text() else FEATURES_PAGE)
    head, rest = page.read_text().split(begin)
    page.write_text(f"{head}{begin}\n\n{section}\n{end}{rest.split(end)[1]}")


def write_broker(results: Results) -> None:
    write("run", broker(results))
    if not QUICK:
        CHART.write_text(chart(results))


def write_production(results: Results) -> None:
    write("production", production(results))
