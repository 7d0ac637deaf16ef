"""Results files whose parts are measured at different times: each part keeps the machine that it was measured on.

Such a file has `found`, by part, by who, by figure, the value of each round; and `machines`, by part.
"""

from collections.abc import Collection
from typing import Any

Results = dict[str, Any]


def merged(kept: Results, new: Results) -> Results:
    """Each part of `new` takes the place of the whole part in `kept`: no ratio is of figures from two runs."""
    return kept | {key: kept[key] | new[key] for key in ("machines", "found")}


def rounds(part: dict[str, dict[str, list[float]]]) -> str:
    counts = [len(values) for figures in part.values() for values in figures.values()]
    least, most = min(counts), max(counts)
    if least < most:
        return f"{least} to {most} rounds"
    return "1 round" if most == 1 else f"{most} rounds"


def hardware(machine: dict[str, Any]) -> str:
    kernel = ".".join(machine["kernel"].split(".")[:2])
    commit = f", commit `{machine['commit']}`" if machine["commit"] else ""
    return f"{machine['cores']} cores ({machine['cpu']}), {machine['memory_gib']} GiB, Linux {kernel}{commit}"


def kafka_name(results: Results) -> str:
    """Kafka with the release that was measured, which for saved results may be older than the current peer."""
    if "machines" in results:
        machines = list(results["machines"].values())
    else:
        runs = [results.get("remeasured", {}).get(workload, results) for workload in results.get("runs", {})]
        machines = [run["machine"] for run in runs or [results]]
    return f"Kafka {' and '.join(sorted({machine['kafka'] for machine in machines}))}"


def origins(results: Results, parts: Collection[str], sampled: Collection[str] = ()) -> list[str]:
    """A line for each machine, with its parts and their rounds. The cells of those that are `sampled` have their own counts."""
    by_machine: dict[str, list[str]] = {}
    for part in parts:
        where = hardware(results["machines"][part])
        by_machine.setdefault(where, []).append(part if part in sampled else f"{part} ({rounds(results['found'][part])})")
    return [f"- {where}: {'; '.join(named)}." for where, named in by_machine.items()]
