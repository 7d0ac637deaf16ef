"""The full report that `benches/run` prints: all metrics, and the status of each target."""

import statistics

from parts import kafka_name
from rows import ROWS
from runner import number

# The system of `--against`: another binary of ours, with the work of "jackdaw".
OTHER = "against"
# For these, more is better; for all others less.
MORE_IS_BETTER = {"requests_per_second", "mib_per_second", "records_per_second"}
# A binary may be this much worse than the one of `--against`.
TOLERANCE = 0.05
UNITS = {
    "broker.cpu_us_per_request": "CPU µs/request",
    "broker.cpu_seconds_per_gib": "CPU s/GiB",
    "requests_per_second": "requests/s",
    "mib_per_second": "MiB/s",
    "first_answer_ms": "ms to first response",
    "idle.anonymous_kib": "KiB anonymous memory, idle",
    "idle.cpu_percent": "% of a core, idle",
    "idle.wakeups_per_second": "wake-ups/s, idle",
    "idle_alone.anonymous_kib": "KiB anonymous memory, no connections",
    "idle_alone.wakeups_per_second": "wake-ups/s, no connections",
    "idle_connections.anonymous_bytes_each": "bytes per idle connection",
}


def unit(metric):
    if metric in UNITS:
        return UNITS[metric]
    what, _, quantile = metric.partition("_us.")
    return f"µs {what.replace('_', ' ')} {quantile}"


def value(run, metric):
    head, _, last = metric.partition(".")
    found = run.get(head)
    if last:
        found = found.get(last) if isinstance(found, dict) else None
    return found


def values(runs, metric):
    found = [value(run, metric) for run in runs if "failed" not in run]
    return [number for number in found if number is not None]


def best(numbers, metric):
    return max(numbers) if metric in MORE_IS_BETTER else min(numbers)


def cell(runs, metric):
    found = values(runs, metric)
    if not found:
        return "failed" if any("failed" in run for run in runs) else "-"
    return f"{number(best(found, metric))} / {number(statistics.median(found))}"


def brief(row, run):
    shown = [(metric, value(run, metric)) for metric in row["show"]]
    return ", ".join(f"{number(x)} {unit(metric)}" for metric, x in shown if x is not None)


def slim(results):
    """Without what the table never needs: the file is kept in the repository."""
    for systems in results["runs"].values():
        for runs in systems.values():
            for at, run in enumerate(runs):
                run.pop("command", None)
                if at > 0:
                    run.pop("settings", None)  # those of the first run
    return results


def judged(aim, row, results, own="jackdaw"):
    """(measured ratio or value by medians, by bests, whether the target is met or None without a limit), or None."""
    runs = results["runs"]
    ours = values(runs.get(row["name"], {}).get(own, []), aim["metric"])
    if not ours:
        return None
    pairs = [(statistics.median(ours), best(ours, aim["metric"]))]
    of = aim.get("of")
    if of:
        name, system = of if isinstance(of, tuple) else (row["name"], of)
        metric = aim.get("of_metric", aim["metric"])
        theirs = values(runs.get(name, {}).get(own if system == "jackdaw" else system, []), metric)
        if not theirs:
            return None
        pairs.append((statistics.median(theirs), best(theirs, metric)))
        if 0 in pairs[1]:
            return None  # it did too little for the clock
        median, top = pairs[0][0] / pairs[1][0], pairs[0][1] / pairs[1][1]
    else:
        median, top = pairs[0]
    met = median <= aim["most"] if "most" in aim else median >= aim["least"] if "least" in aim else None
    return median, top, met


def verdict(found):
    """Two cells."""
    if not found:
        return "- | -"
    median, top, met = found
    return f"{number(median)}; {number(top)} | {'-' if met is None else 'met' if met else 'MISSED'}"


def comparison(results):
    """Compares the two binaries: each metric with its ratio, and each target for both."""
    head = f"| workload | metric | --against | --binary | ratio (medians; best values) | at most {TOLERANCE:.0%} worse |"
    figures = [head, "|---|---|---|---|---|---|"]
    aims = ["| workload | target | --against | | --binary | |", "|---|---|---|---|---|---|"]
    for row in ROWS:
        systems = results["runs"].get(row["name"], {})
        if OTHER not in systems:
            continue
        for metric in row["show"]:
            limit = {"least": 1 - TOLERANCE} if metric in MORE_IS_BETTER else {"most": 1 + TOLERANCE}
            found = judged({"metric": metric, "of": OTHER} | limit, row, results)
            theirs, ours = (cell(systems.get(name, []), metric) for name in (OTHER, "jackdaw"))
            figures.append(f"| {row['name']} | {unit(metric)} | {theirs} | {ours} | {verdict(found)} |")
        for aim in row["aims"]:
            theirs, ours = (judged(aim, row, results, name) for name in (OTHER, "jackdaw"))
            if theirs or ours:
                aims.append(f"| {row['name']} | {aim['text']} | {verdict(theirs)} | {verdict(ours)} |")
    return "\n".join([*figures, "", *aims]) + "\n"


def markdown(results):
    m = results["machine"]
    lines = [
        f"{m['cores']} cores ({m['cpu']}), {m['memory_gib']} GiB, Linux {m['kernel']};"
        f" {results['rounds']} rounds. Cells are best / median.",
        "",
        f"| workload | metric | {kafka_name(results)} | Jackdaw | baseline |",
        "|---|---|---|---|---|",
    ]
    for row in ROWS:
        systems = results["runs"].get(row["name"])
        if not systems:
            continue
        limits = [name for name in systems if name not in ("kafka", "jackdaw", OTHER)]
        for at, metric in enumerate(row["show"]):
            if all(cell(runs, metric) == "-" for runs in systems.values()):
                continue
            limit = cell(systems[limits[0]], metric) + f" ({limits[0]})" if limits else "-"
            if limits and not values(systems[limits[0]], metric):
                limit = "-"
            title = row["title"] if at == 0 else ""
            kafka, own = (cell(systems.get(name, []), metric) for name in ("kafka", "jackdaw"))
            lines.append(f"| {title} | {unit(metric)} | {kafka} | {own} | {limit} |")
    lines += ["", "| workload | target | measured (medians; best values) | status |", "|---|---|---|---|"]
    for row in ROWS:
        for aim in row["aims"]:
            if found := judged(aim, row, results):
                lines.append(f"| {row['name']} | {aim['text']} | {verdict(found)} |")
    lines += extras(results)
    return "\n".join(lines) + "\n"


def extras(results):
    lines = []
    for name, systems in results["runs"].items():
        for system, runs in systems.items():
            if failed := sum("failed" in run for run in runs):
                lines.append(f"- failed and excluded: {failed} of {len(runs)} rounds of {name} on {system}")
    for name, calls in results["syscalls"].items():
        if calls:
            total = sum(calls.values())
            detail = ", ".join(f"{call} {count:.2f}" for call, count in sorted(calls.items(), key=lambda c: -c[1]))
            lines.append(f"- Jackdaw system calls per request, {name}: **{total:.2f}** ({detail})")
    for system, memory in results["memory"].items():
        peak, now, anonymous = (memory[key] / 1024 for key in ("VmHWM", "VmRSS", "RssAnon"))
        lines.append(
            f"- RSS of {system} over the whole run: peak {peak:.0f} MiB; final {now:.0f} MiB, including {anonymous:.0f} MiB anonymous"
        )
    return ["", *lines] if lines else []
