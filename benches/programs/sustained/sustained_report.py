"""The results file, the tables, the targets and the chart of `benches/sustained`.

`found` has the steps of each case by rate, `probes` the probes of `--search`, `equal` the steps of `--equal-rates` and
`--peak`, and `warm_up` the end of each warm-up.
"""

import json
from collections.abc import Iterable
from math import log10
from pathlib import Path
from statistics import median
from typing import NamedTuple

import page
import readme_table
from cpu_usage import IDLE_COMPILER_PERCENT
from node_disks import KINDS
from parts import Results, hardware, kafka_name
from rounds import with_range
from runner import ROOT, number
from stolen_time import MOST_STOLEN
from sustained_load import PEAK
from sustained_rates import P99_LIMIT_MS, Step, first_failure, highest_rate, is_sustained

RESULTS, CHART = readme_table.CLUSTER_RESULTS, ROOT / "docs" / "sustained.svg"
IMAGE = f"![End-to-end latency by rate; the dots are full steps]({CHART.name})"
# In the order of a run. Kafka's long warm-up also warms up the clients.
SYSTEMS = {"kafka": "Kafka", "unsynced": "Jackdaw, unsynced", "durable": "Jackdaw, durable"}
COLORS = {"kafka": "#d1782f", "unsynced": "#2f81f7", "durable": "#2da44e"}
WORKLOADS = {
    "franz-go": "franz-go without keys",
    "franz-go-keys": "franz-go with keys",
    "java": "Java without keys",
    "java-keys": "Java with keys",
    "librdkafka": "librdkafka without keys",
    "librdkafka-keys": "librdkafka with keys",
    "librdkafka-plain-keys": "librdkafka with keys, without idempotence",
}
TARGETS = {"shared": 4, "own": 4, "cloud": 2}
PERCENTILES = {"p50_ms": "p50", "p99_ms": "p99", "p999_ms": "p99.9"}
METRICS = {
    "p50_ms": "end-to-end p50 ms",
    "p99_ms": "end-to-end p99 ms",
    "p999_ms": "end-to-end p99.9 ms",
    "produce_p50_ms": "produce p50 ms",
    "produce_p99_ms": "produce p99 ms",
    "brokers_percent": "brokers' CPU, % of a core",
    "cpu_s_per_gib": "brokers' CPU s/GiB",
    "bytes_per_byte": "bytes written per byte",
    "writes_per_s": "writes/s",
    "flushes_per_s": "flushes/s",
    "control_p99_ms": "control p99 ms",
    "control_max_ms": "control max ms",
    "stolen_percent": "stolen, % of a core",
}
# What a results file means if it lacks these fields.
DEFAULTS: Results = {"workloads": ["java"], "disks": ["shared"], "partitions": 100, "consumer": True}
DEFAULTS |= {"search": False, "probes": {}, "failed": [], "equal": {}, "in_memory": False}


class Case(NamedTuple):
    system: str
    workload: str
    disk: str

    def __str__(self) -> str:
        return "/".join(self)

    def key(self, results: Results) -> str:
        """In the results file, a case of the headline has only its system's name."""
        return self.system if self[1:] == (results["workloads"][0], results["disks"][0]) else str(self)


def read(path: Path) -> Results:
    try:
        saved = json.loads(path.read_text())
        required = {name: saved[name] for name in ("machine", "found", "warm_up", "seconds", "rounds")}
    except (ValueError, LookupError, TypeError) as error:
        raise RuntimeError(f"{path} is not a results file of benches/sustained: {error!r}") from None
    return required | {name: saved.get(name, default) for name, default in DEFAULTS.items()}


def save(path: Path, results: Results) -> None:
    path = path.resolve()
    path.parent.mkdir(parents=True, exist_ok=True)
    partial = path.with_name(f"{path.name}.partial")
    partial.write_text(json.dumps(results) + "\n")
    partial.replace(path)


def omission(results: Results, key: str) -> str:
    """Why a measured case has no result; empty if it has one."""
    steps = results["found"][key]
    if key.startswith("kafka"):
        if (share := results["warm_up"][key]["compiler_percent"]) >= IDLE_COMPILER_PERCENT:
            return f"it was not warm, because the JIT compilers still took {share:.0f} % of a core"
        if not first_failure(steps):
            return "no step reached its limit"
    return "" if highest_rate(steps) else f"no step passed, and the lowest had {first_failure(steps):,} records/s"


def result(results: Results, key: str) -> int:
    """0 if the case has none."""
    return highest_rate(results["found"][key]) if key in results["found"] and not omission(results, key) else 0


def headline(results: Results) -> dict[str, dict[str, Step]]:
    """Kafka is left out unless it has a result."""
    systems = [it for it in reversed(SYSTEMS) if it in results["found"] and (it != "kafka" or result(results, it))]
    return {system: results["found"][system] for system in systems}


def variants(results: Results) -> list[tuple[str, str]]:
    return [(workload, disk) for disk in results["disks"] for workload in results["workloads"]]


def variant_name(results: Results, workload: str, disk: str) -> str:
    return WORKLOADS[workload] + (f", {KINDS[disk]}" if disk != results["disks"][0] else "")


def row(*cells: str) -> str:
    return f"| {' | '.join(cells)} |"


def head(*cells: str) -> list[str]:
    return [row(*cells), "|---|" + "--:|" * (len(cells) - 1)]


def metrics(results: Results) -> dict[str, str]:
    return {key: title for key, title in METRICS.items() if results["consumer"] or key not in PERCENTILES}


def all_steps(results: Results) -> str:
    columns = {"seconds": "s"} | metrics(results) | {"control_stalled_percent": "control stalled %"}
    lines = head("case", "records/s", "status", *columns.values())
    for key, steps in results["found"].items():
        for rate in sorted(steps, key=int):
            status = "passed" if is_sustained(int(rate), steps[rate]) else "failed"
            lines.append(row(key, rate, status, *(with_range(steps[rate].get(it, [])) for it in columns)))
    return "\n".join(lines) + "\n" if results["found"] else ""


def system_name(results: Results, system: str) -> str:
    return kafka_name(results) if system == "kafka" else SYSTEMS[system]


def comparison(results: Results) -> list[str]:
    """The headline with all metrics, and the result of each other workload and disk."""
    found = headline(results)
    highest = {system: highest_rate(steps) for system, steps in found.items()}
    lines = head("metric", *(system_name(results, system) for system in found))
    rates = (f"**{rate:,}**" for rate in highest.values())
    lines.append(row(f"highest rate with p99 under {P99_LIMIT_MS} ms, records/s", *rates))

    def add(title: str, key: str, rate_of: dict[str, int]) -> None:
        values = [found[system].get(str(rate_of[system]), {}).get(key, []) for system in found]
        if any(values) and key in metrics(results):
            lines.append(row(f"{title}: {METRICS[key]}", *map(with_range, values)))

    for key in METRICS:
        add("at that rate", key, highest)
    common = min(highest.values(), default=0)
    if len(found) > 1 and all(str(common) in steps for steps in found.values()):
        for key in ("cpu_s_per_gib", "p99_ms"):
            add(f"at {common:,} records/s", key, dict.fromkeys(found, common))
    for workload, disk in variants(results)[1:]:
        cases = [Case(system, workload, disk).key(results) for system in found]
        if any(it in results["found"] for it in cases):
            title = variant_name(results, workload, disk)
            lines.append(row(f"highest rate, {title}", *(rate_cell(results, it) for it in cases)))
    return lines


def equal_rates(results: Results) -> list[str]:
    """Every system at the same rates, whether it meets the latency limit there or not."""
    measured = {key.partition("/")[0] for key in results["equal"]}
    systems = [it for it in reversed(SYSTEMS) if it in measured]
    latency = "end-to-end" if results["consumer"] else "produce"
    cpu = {"cpu_us_per_record": "brokers' CPU µs/record"}
    at_peak = {"delivered": "records/s"} | cpu
    at_rate = {"p50_ms": f"{latency} p50 ms", "p99_ms": f"{latency} p99 ms"} | cpu
    lines = head("metric", *(system_name(results, it) for it in systems))
    for rate in sorted({int(rate) for steps in results["equal"].values() for rate in steps}):
        title = "highest rate without a latency limit" if rate == PEAK else f"at {rate:,} records/s"
        for workload, disk in variants(results):
            keys = [Case(system, workload, disk).key(results) for system in systems]
            steps = [results["equal"].get(key, {}).get(str(rate), {}) for key in keys]
            for key, name in (at_peak if rate == PEAK else at_rate).items() if any(steps) else ():
                cells = (with_range(step.get(key, [])) for step in steps)
                lines.append(row(f"{title}, {variant_name(results, workload, disk)}: {name}", *cells))
    return lines


def tables(results: Results) -> list[str]:
    highest = [*comparison(results), ""] if results["found"] else []
    return highest + ([*equal_rates(results), ""] if results["equal"] else [])


def rate_cell(results: Results, key: str) -> str:
    if rate := result(results, key):
        return f"{rate:,}"
    steps = results["found"].get(key)
    return f"under {first_failure(steps):,}" if steps and not key.startswith("kafka") else "-"


def rate_name(rate: int) -> str:
    return "the peak rate" if rate == PEAK else f"{rate:,} records/s"


def full_steps(results: Results, kinds: Iterable[str] = ("found", "equal")) -> list[tuple[str, int, Step]]:
    cases = [case for kind in kinds for case in results[kind].items()]
    return [(key, int(rate), step) for key, steps in cases for rate, step in steps.items()]


def conditions(results: Results) -> list[str]:
    (workload, disk), seconds, rounds = variants(results)[0], results["seconds"], results["rounds"]
    method = "one histogram" if rounds == 1 else f"the median and range of {rounds} rounds"
    lines = [
        f"- Unless stated otherwise: {WORKLOADS[workload]}, {results['partitions']:,} partitions, {KINDS[disk]}.",
        f"- {hardware(results['machine'])}; {method} of {seconds:g} s for each result.",
    ]
    if results["in_memory"]:
        lines.append(f"- The disks are in memory. A step with over {MOST_STOLEN} % of a core stolen was repeated.")
    if shortened := [
        rate for _, rate, step in full_steps(results) if step.get("planned_seconds", [seconds])[0] < seconds
    ]:
        lines.append(
            f"- From {min(shortened):,} records/s on, steps were shorter, so that their records fit on the disks."
        )
    shares = [median(step["compiler_percent"]) for _, _, step in full_steps(results, ["equal"])]
    if cold := [share for share in shares if share >= IDLE_COMPILER_PERCENT]:
        compilers = f"JIT compilers took up to {max(cold):.0f} % of a core"
        lines.append(f"- Kafka was not warm in {len(cold)} of its steps: {compilers}.")
    for key, rate, step in full_steps(results, ["equal"]):
        if (delivered := median(step["delivered"])) < 0.95 * rate:
            lines.append(f"- `{key}` did not keep up with {rate_name(rate)}: it delivered {delivered:,.0f}.")
    if results["search"]:
        lines.append("- Lower rates had only short probes, which can miss a rare stall.")
    if rounds > 1:
        lines.append("- A rate counts if its median round meets the limit, so a result can include stalls.")
    return lines


def limit(results: Results, key: str) -> str:
    """What happened in the first step that was not sustained."""
    if reason := omission(results, key):
        return f"no result: {reason}"
    if not (rate := first_failure(results["found"][key])):
        return "no step reached its limit"
    step = {name: median(values) for name, values in results["found"][key][str(rate)].items()}
    shares = ", ".join(f"{name} {step[f'{name}_percent']:.0f} %" for name in ("brokers", "clients", "idle"))
    control = f"; control max {number(step['control_max_ms'])} ms" if "control_max_ms" in step else ""
    return f"failed at {rate:,} records/s ({shares} of a core{control})"


def limits(results: Results) -> str:
    """Printed, but not published."""
    return "".join(f"{key}: {limit(results, key)}\n" for key in results["found"])


def table(results: Results) -> str:
    lines = [*tables(results), *conditions(results)]
    if result(results, "kafka") or "kafka" in results["equal"]:
        warm_up = results["warm_up"]["kafka"]
        compilers = f"its JIT compilers then took {number(warm_up['compiler_percent'])} % of a core"
        lines.append(f"- Kafka warmed up for {warm_up['seconds']:g} s, and {compilers}.")
    omitted = [key for key in results["found"] if key.startswith("kafka") and omission(results, key)]
    lines += [f"- `{key}`: {limit(results, key)}." for key in omitted]
    lines += [f"- Incomplete: {failure}." for failure in results["failed"]]
    return "\n".join(lines) + "\n"


def targets(results: Results) -> str:
    """Without a Kafka on cloud-like disks, its result on the headline's faster disks counts."""
    lines = []
    for workload, disk in variants(results):
        peers = [Case("kafka", workload, it) for it in [disk, *results["disks"][:1] * (disk == "cloud")]]
        kafka = next((it for it in peers if result(results, it.key(results))), None)
        for case in (Case(system, workload, disk) for system in ("durable", "unsynced")):
            if kafka and case.key(results) in results["found"]:
                ratio = result(results, case.key(results)) / result(results, kafka.key(results))
                status = "met" if ratio >= TARGETS[disk] else "missed"
                lines.append(f"{case}: {ratio:.1f} times the rate of {kafka}; target {TARGETS[disk]}: {status}")
    return "\n".join(lines)


def chart(results: Results) -> str:
    """A panel for each percentile, with a logarithmic axis of latency. The colors suit light and dark backgrounds."""
    width, height, top, title = 210, 180, 50, "End-to-end latency in ms, by thousands of records per second"
    found = headline(results)
    curves = {system: results["probes"].get(system, {}) | steps for system, steps in found.items()}
    # Above its first failure, a system's latency measures its backlog.
    last = {system: first_failure(steps) or highest_rate(steps) for system, steps in found.items()}
    most = max(last.values())
    tick = next(it for it in (100, 1_000, 5_000, 10_000, 20_000, 50_000, 100_000, 200_000, most) if most / it <= 6)

    def y_of(ms: float) -> float:
        return top + height * (1 - min(max(log10(ms), 0), 3) / 3)

    lines = [
        (
            '<svg xmlns="http://www.w3.org/2000/svg" width="780" height="285" viewBox="0 0 780 285" role="img"'
            ' font-family="sans-serif" font-size="12" fill="#737d87" text-anchor="middle">'
        ),
        f'<title>{title}</title><text x="390" y="16" font-weight="bold" font-size="13">{title}</text>',
    ]
    for panel, (key, name) in enumerate(PERCENTILES.items()):
        left = 40 + panel * 255
        lines.append(f'<text x="{left + width / 2}" y="{top - 10}" font-weight="bold">{name}</text>')
        for ms in (1, 10, 100, 1000, *[P99_LIMIT_MS] * (key == "p99_ms")):
            style = 'stroke-dasharray="4"' if ms == P99_LIMIT_MS else 'stroke-opacity="0.25"'
            lines.append(f'<path d="M{left} {y_of(ms):.0f}h{width}" stroke="#737d87" {style}/>')
            lines.append(f'<text x="{left - 5}" y="{y_of(ms) + 4:.0f}" text-anchor="end">{ms}</text>')
        for rate in range(0, most + 1, tick):
            lines.append(f'<text x="{left + width * rate / most:.0f}" y="{top + height + 16}">{rate / 1000:g}</text>')
        for system, steps in curves.items():
            rates = [rate for rate in sorted(steps, key=int) if int(rate) <= last[system]]
            points = {it: (round(left + width * int(it) / most), round(y_of(median(steps[it][key])))) for it in rates}
            path, color = " ".join(f"{x},{y}" for x, y in points.values()), COLORS[system]
            lines.append(f'<polyline points="{path}" fill="none" stroke="{color}" stroke-width="2"/>')
            dots = [point for rate, point in points.items() if rate in found[system]]
            lines += [f'<circle cx="{x}" cy="{y}" r="3" fill="{color}"/>' for x, y in dots]
    for at, system in enumerate(found):
        style = f'fill="{COLORS[system]}" font-weight="bold"'
        lines.append(f'<text x="{230 + at * 160}" y="275" {style}>{system_name(results, system)}</text>')
    return "\n".join([*lines, "</svg>"]) + "\n"


def section(results: Results) -> str:
    """The generated part of docs/benchmarks.md. Only a search for the limit has a chart."""
    return f"{IMAGE}\n\n{table(results)}" if results["found"] else table(results)


def write(results: Results) -> None:
    if not results["consumer"] or not {"durable", "unsynced"} <= (results["found"] or results["equal"]).keys():
        raise RuntimeError("nothing was published: the headline needs durable and unsynced, with a consumer")
    save(RESULTS, results)
    if results["found"]:
        CHART.write_text(chart(results))
    else:
        CHART.unlink(missing_ok=True)
    page.write("sustained", section(results))
    readme_table.write()
