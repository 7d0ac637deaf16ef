"""The full report that `benches/log` prints: all metrics, and the status of each target."""

from parts import origins
from runner import number

# What each broker says of a finished pass of its cleaner.
CLEANED = {
    "kafka": r"([\d,.]+) MB of log processed in ([\d,.]+) seconds \(([\d,.]+) MB/sec\)",
    "jackdaw": r"compacted .*bytes_read=(\d+) .*seconds=([\d.]+)",
}

UNITS = {
    "warm_s_per_gib": "s per GiB after kill -9, warm",
    "cold_s_per_gib": "s per GiB after kill -9, cold",
    "warm_s": "s after kill -9, warm",
    "cold_s": "s after kill -9, cold",
    "share_of_dd": "share of the rate of dd",
    "clean_s": "s after a clean shutdown",
    "read_s": "s to read 4 GiB",
    "mib_per_second": "MiB/s",
    "mib": "MiB of records",
    "cpu_s": "CPU s",
    "seconds": "s",
}

# The part, metric and system; what it is divided by, if anything; the kind of limit and the limit, if any; the description.
AIMS = [
    ("recovery", "cold_s_per_gib", "jackdaw", None, "most", 1.5, "≤ 1.5 s per GiB, cold"),
    ("recovery", "warm_s_per_gib", "jackdaw", None, "most", 0.3, "≤ 0.3 s per GiB, warm"),
    ("restart", "warm_s", "jackdaw", None, "most", 1, "≤ 1 s after 3 GiB at 100 MB/s"),
    ("synced rate", "share_of_dd", "jackdaw", None, "least", 0.8, "≥ 0.8 of the disk's synced write rate"),
    ("upkeep", "p99.9_us", "rolls, deletes, compaction", "idle log", "most", 2, "p99.9 ≤ 2 × that of an idle log"),
    ("cold reader", "beside_p99_us", "jackdaw", "alone_p99_us", "most", 1.5, "p99 during a cold read ≤ 1.5 × p99 without it"),
    ("compaction, none", "mib_per_second", "jackdaw", "kafka", None, None, "rate relative to Kafka's cleaner"),
    ("compaction, none", "mib_per_second", "jackdaw", "disk", None, None, "rate relative to the disk's"),
    ("compaction, lz4", "mib_per_second", "jackdaw", "kafka", None, None, "rate relative to Kafka's cleaner"),
    ("durable", "mib_per_second", "synced", "page cache", None, None, "throughput relative to that without fsync"),
    ("durable", "p99_us", "synced, 500/s", "disk", None, None, "p99 relative to the disk's fdatasync p99"),
]


def cleaned(system, found):
    """MiB/s and seconds of a pass, from the match of `CLEANED`."""
    if system == "kafka":
        return float(found[3].replace(",", "")), float(found[2].replace(",", ""))
    seconds = max(float(found[2]), 1e-3)
    return int(found[1]) / (1 << 20) / seconds, seconds


def unit(metric):
    if metric in UNITS:
        return UNITS[metric]
    what, _, _ = metric.rpartition("_us")
    return "µs " + what.replace("alone_", "without the reader, ").replace("beside_", "during the read, ")


def judge(found, middle, aim):
    part, metric, whose, of, bound, limit, text = aim
    values = found.get(part, {}).get(whose, {}).get(metric)
    if not values:
        return None
    measured = middle(values)
    if of is not None:
        other = found[part].get(of, {}).get(metric) or found[part][whose].get(of)
        if not other:
            return None
        measured /= middle(other)
    if bound is None:
        return f"| {part} | {text} | {number(measured)} | - |"
    holds = measured <= limit if bound == "most" else measured >= limit
    return f"| {part} | {text} | {number(measured)} | {'met' if holds else 'MISSED'} |"


def markdown(results, middle):
    found = results["found"]
    lines = [
        "Cells are medians.",
        "",
        *origins(results, found),
        "",
        "| part | system | metric | value |",
        "|---|---|---|---|",
    ]
    for part, whos in found.items():
        for who, metrics in whos.items():
            for metric, values in metrics.items():
                lines.append(f"| {part} | {who} | {unit(metric)} | {number(middle(values))} |")
    lines += ["", "| part | target | measured | status |", "|---|---|---|---|"]
    lines += [line for aim in AIMS if (line := judge(found, middle, aim))]
    return "\n".join(lines) + "\n"
