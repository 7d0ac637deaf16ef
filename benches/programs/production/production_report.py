"""The full report that `benches/production` prints: all metrics, and the status of each target."""

from statistics import median

from page import PRODUCTION_METRICS, production_parts
from parts import Results, kafka_name
from runner import number

RATES = [100, 1000, 10_000]
METRICS = [
    *PRODUCTION_METRICS,
    ("clients' CPU, % of a core", "clients_percent"),
    ("JIT compiler's CPU, % of a core", "compiler_percent"),
    ("machine idle, % of a core", "idle_percent"),
    ("producers' own delay, p99 ms", "producer_delay_ms"),
    ("anonymous memory, MiB", "anonymous_mib"),
    ("file descriptors, largest node", "descriptors"),
    ("memory maps, largest node", "maps"),
]


def part(kind: str, rate: int) -> str:
    """The key of a measurement in the results file."""
    return f"{kind} {rate}"


LOW, LARGE = part("load", RATES[0]), part("large", RATES[0])
# The description, Jackdaw's part and metric, the part and system that it is divided by, and the upper limit.
TARGETS = [
    ("100 records/s: CPU ≤ 1/10 of Kafka's", LOW, "brokers_percent", (LOW, "kafka"), 0.1),
    ("100 records/s: end-to-end p99 ≤ 1/10 of Kafka's", LOW, "p99_ms", (LOW, "kafka"), 0.1),
    ("12,000 partitions: CPU ≤ 1.3 × that of 1,200", LARGE, "brokers_percent", (LOW, "jackdaw"), 1.3),
    ("idle: CPU ≤ 1 % of a core in total", "idle", "brokers_percent", None, 1),
]


def markdown(results: Results) -> str:
    def value(name: str, system: str, key: str) -> float | None:
        samples: list[float] = results["found"].get(name, {}).get(system, {}).get(key, [])
        return median(samples) if samples else None

    lines = [f"| workload | metric | Jackdaw | {kafka_name(results)} |", "|---|---|--:|--:|"]
    for name, title in production_parts(results):
        for label, key in METRICS:
            values = [value(name, system, key) for system in ("jackdaw", "kafka")]
            if values != [None, None]:
                lines.append(f"| {title} | {label} | {' | '.join('-' if x is None else number(x) for x in values)} |")
    lines += ["", "| target | measured | status |", "|---|---|---|"]
    for text, name, key, base, limit in TARGETS:
        ours, divisor = value(name, "jackdaw", key), value(*base, key) if base else 1
        if ours is not None and divisor:
            lines.append(f"| {text} | {number(ours / divisor)} | {'met' if ours / divisor <= limit else 'MISSED'} |")
    return "\n".join(lines) + "\n"
