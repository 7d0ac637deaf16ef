"""The accepted results of `benches/counts`."""

import shutil
import subprocess

from runner import ROOT, number

FILE = ROOT / "tests/instructions/accepted-counts"
# A count may exceed the accepted one by this share. Timers have a larger part in some counts, which vary more.
TOLERANCE, LARGER_TOLERANCES = 0.05, {"context switches": 0.1, "instructions for each request": 0.25}
# Instructions may differ by so much more.
OTHER_COMPILER = 0.1

Counts = dict[str, float]


def compiler() -> str:
    if not shutil.which("rustc"):
        return "an unknown compiler"
    return subprocess.run(["rustc", "--version"], cwd=ROOT, capture_output=True, text=True, check=False).stdout.strip()


def read() -> tuple[str, Counts]:
    """The first line, which names the compiler, and the counts."""
    head, *lines = FILE.read_text().splitlines() if FILE.exists() else [""]
    return head, {name: float(count.replace(",", "")) for name, count in (line.split(": ") for line in lines)}


def write(counts: Counts) -> None:
    """Keeps the counts that were not measured."""
    lines = [f"# Release profile, {compiler()}; written by: tests/run counts accept"]
    lines += [f"{name}: {number(count)}" for name, count in (read()[1] | counts).items()]
    FILE.write_text("\n".join(lines) + "\n")


def compare(counts: Counts) -> list[tuple[bool, str]]:
    """For each count, whether it is acceptable, and a line that describes it."""
    head, accepted = read()
    is_same_compiler, verdicts = compiler() in head, []
    for name, count in counts.items():
        if name not in accepted:
            verdicts.append((False, f"{name}: {number(count)}; none is accepted yet"))
            continue
        change = count / accepted[name] - 1
        tolerance = next((it for prefix, it in LARGER_TOLERANCES.items() if name.startswith(prefix)), TOLERANCE)
        if name.startswith("instructions") and not is_same_compiler:
            tolerance += OTHER_COMPILER
        text = f"{name}: {number(count)}; {100 * change:+.1f} % from the accepted {number(accepted[name])}"
        verdicts.append((change <= tolerance, text))
    return verdicts
