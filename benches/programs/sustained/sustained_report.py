"""The table, the targets and the chart of `benches/sustained`."""

from __future__ import annotations

import json
from itertools import takewhile
from math import log10
from statistics import median

import page
from parts import Results, hardware
from rounds import with_range
from runner import PROGRAMS, QUICK, ROOT

RESULTS, CHART = PROGRAMS / "sustained/sustained.json", ROOT / "docs/sustained.svg"
# In the order of a run. Kafka's long warm-up also warms up the clients.
SYSTEMS = {"kafka": "Kafka 4.3.1", "unsynced": "Jackdaw, unsynced", "durable": "Jackdaw, durable"}
COLORS = {"kafka": "#d1782f", "unsynced": "#2f81f7", "durable": "#2da44e"}
P99_LIMIT_MS = 50
TARGETS = {"unsynced": 4, "durable": 2}
PERCENTILES = {"p50_ms": "p50", "p99_ms": "p99", "p999_ms": "p99.9"}

# The values of each round, by metric.
Step = dict[str, list[float]]


def is_sustained(rate: int, step: Step) -> bool:
    """With `--quick`, every step counts, so that a busy machine prints every row too."""
    return (median(step["p99_ms"]) < P99_LIMIT_MS and median(step["delivered"]) >= 0.95 * rate) or QUICK


def highest_rate(steps: dict[str, Step]) -> int:
    """The last rate before the first one that was not sustained; 0 if there is none."""
    return max(takewhile(lambda rate: is_sustained(rate, steps[str(rate)]), sorted(map(int, steps))), default=0)


def limit(steps: dict[str, Step]) -> str:
    """What used the cores in the first step that was not sustained."""
    rate = next((rate for rate in steps if int(rate) > highest_rate(steps)), None)
    if rate is None:
        return "no step reached its limit"
    brokers, clients, idle = (median(steps[rate][f"{name}_percent"]) for name in ("brokers", "clients", "idle"))
    shares = f"the brokers took {brokers:.0f} % of a core and the clients {clients:.0f} %; {idle:.0f} % was idle"
    return f"at {int(rate):,} records/s, {shares}"


def table(results: Results) -> str:
    found = {system: results["found"][system] for system in reversed(SYSTEMS) if system in results["found"]}
    highest = {system: highest_rate(steps) for system, steps in found.items()}
    lines = [f"| metric | {' | '.join(SYSTEMS[system] for system in found)} |", "|---|" + "--:|" * len(found)]
    rates = " | ".join(f"**{rate:,}**" if rate else "none" for rate in highest.values())
    lines.append(f"| highest rate with p99 under {P99_LIMIT_MS} ms, records/s | {rates} |")

    def add(title: str, key: str, rate_of: dict[str, int]) -> None:
        steps = [found[system].get(str(rate_of[system])) for system in found]
        lines.append(f"| {title} | {' | '.join(with_range(step[key]) if step else '-' for step in steps)} |")

    add("at that rate: end-to-end p99 ms", "p99_ms", highest)
    add("at that rate: brokers' CPU s/GiB", "cpu_s_per_gib", highest)
    if common := min(highest.values()):
        at_common = dict.fromkeys(found, common)
        add(f"at {common:,} records/s: brokers' CPU s/GiB", "cpu_s_per_gib", at_common)
        for key, name in PERCENTILES.items():
            add(f"at {common:,} records/s: end-to-end {name} ms", key, at_common)
    rounds = f"{results['rounds']} round{'s' * (results['rounds'] != 1)} of {results['seconds']:g} s"
    lines += ["", f"- {hardware(results['machine'])}; the median and range of {rounds} at each rate."]
    lines += [f"- {SYSTEMS[system]}: {limit(steps)}." for system, steps in found.items()]
    if warm_up := results["warm_up"].get("kafka"):
        compilers = f"the JIT compilers took {warm_up['compiler_percent']:.0f} % of a core"
        lines.append(f"- Kafka warmed up for {warm_up['seconds']:g} s, until {compilers}.")
    return "\n".join(lines) + "\n"


def targets(results: Results) -> str:
    found, lines = results["found"], []
    if kafka := highest_rate(found.get("kafka", {})):
        for system in TARGETS.keys() & found.keys():
            ratio = highest_rate(found[system]) / kafka
            status = "met" if ratio >= TARGETS[system] else "missed"
            lines.append(f"{SYSTEMS[system]}: {ratio:.1f} times Kafka's rate; target {TARGETS[system]}: {status}")
    return "\n".join(sorted(lines))


def chart(results: Results) -> str:
    """A panel for each percentile, with a logarithmic axis of latency. The colors suit light and dark backgrounds."""
    width, height, top, title = 210, 180, 50, "End-to-end latency in ms, by thousands of records per second"
    most = max(int(rate) for steps in results["found"].values() for rate in steps)
    tick = next(it for it in (100, 10_000, 20_000, 50_000, 100_000, 200_000, most) if most / it <= 6)

    def y_of(ms: float) -> float:
        return top + height * (1 - min(max(log10(ms), 0), 3) / 3)

    lines = [
        '<svg xmlns="http://www.w3.org/2000/svg" width="780" height="285" viewBox="0 0 780 285" role="img"'
        ' font-family="sans-serif" font-size="12" fill="#737d87" text-anchor="middle">',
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
        for system, steps in results["found"].items():
            points = [
                f"{left + width * int(rate) / most:.0f},{y_of(median(it[key])):.0f}" for rate, it in steps.items()
            ]
            style = f'fill="none" stroke="{COLORS[system]}" stroke-width="2"'
            lines.append(f'<polyline points="{" ".join(points)}" {style}/>')
    for at, system in enumerate(reversed(SYSTEMS)):
        style = f'fill="{COLORS[system]}" font-weight="bold"'
        lines.append(f'<text x="{230 + at * 160}" y="275" {style}>{SYSTEMS[system]}</text>')
    return "\n".join([*lines, "</svg>"]) + "\n"


def write(results: Results) -> None:
    RESULTS.write_text(json.dumps(results) + "\n")
    CHART.write_text(chart(results))
    page.write("sustained", table(results))
