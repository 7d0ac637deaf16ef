"""Runs Apache Kafka's integration tests against $JACKDAW_BIN, and compares the results with later.txt."""

import argparse
import hashlib
import itertools
import os
import shutil
import signal
import sys
import tempfile
from pathlib import Path

import jvm
from results import Results, Target

# Failed tests leak threads and memory.
CLASSES_PER_JVM = 6


def table(name: str) -> list[list[str]]:
    lines = (jvm.HERE / name).read_text().splitlines()
    return [line.split("\t") for line in lines if line and not line.startswith("#")]


CLASSES = table("classes.txt")
SLOW = {cls for cls, *groups in CLASSES if "slow" in groups}
RELEASES = {cls: release for cls, _, release, *_ in CLASSES}


def select(name: str) -> list[Target]:
    wanted, _, method = name.partition("#")
    found = [Target(cls, method) for cls, *groups in CLASSES if wanted in ("all", cls, cls.split(".")[-1], *groups)]
    if not found:
        sys.exit(f"{wanted} is neither a group nor a class of classes.txt")
    return found


def known_failures() -> dict[str, str]:
    known = {}
    for name, reason in table("later.txt"):
        target, *others = select(name)
        if others or not target.method:
            sys.exit(f"later.txt: {name} is not a method of one class; write PACKAGE.CLASS#METHOD")
        known[str(target)] = reason
    return known


def failures_of(file: Path) -> list[Target]:
    earlier = Results(file.read_text().splitlines(), {})
    return [target for target, rows in earlier.rows.items() if any(row.status == "FAIL" for row in rows)]


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="tests/suites/kafka/run", description=__doc__)
    add = parser.add_argument
    add("names", nargs="*", metavar="NAME", help="all, quick, a group or release of classes.txt, or CLASS[#METHOD]")
    add("--out", type=Path, metavar="DIR", help="the directory for results; if it has some, the run resumes")
    add("--failures-of", type=Path, metavar="FILE", help="select the methods that failed in this results.tsv")
    add("--lanes", type=int, default=4, metavar="N", help="tests that run concurrently in a JVM (4)")
    add("--jvms", type=int, default=4, metavar="N", help="JVMs that run concurrently (4)")
    add("--limit", type=int, default=600, metavar="SECONDS", help="the time limit of each test (600)")
    add("--no-retry", action="store_true", help="do not rerun new failures")
    add("--report", action="store_true", help="run nothing, and judge the results in --out")
    add("--reference", action="store_true", help="test Apache Kafka's broker instead")
    options = parser.parse_args()
    if not options.names and not options.failures_of:
        parser.error("name the tests to run, for example quick")
    if not options.reference and not options.report:
        binary = shutil.which(os.environ.get("JACKDAW_BIN", ""))
        if not binary:
            parser.error("set JACKDAW_BIN to the binary under test")
        os.environ["JACKDAW_BIN"] = os.path.abspath(binary)
    options.out = Path(options.out or tempfile.mkdtemp(prefix="kafka-suite-")).resolve()
    return options


def check_binary(options: argparse.Namespace) -> None:
    """Exits if the results in --out are those of another broker."""
    file = options.out / "binary.sha256"
    current = "reference"
    if not options.reference:
        current = hashlib.sha256(Path(os.environ["JACKDAW_BIN"]).read_bytes()).hexdigest()
    if file.exists() and file.read_text() != current:
        sys.exit(f"{options.out} has the results of another binary; choose another --out")
    file.write_text(current)


def run(targets: list[Target], jvms: int, lanes: int, options: argparse.Namespace) -> None:
    classes = list(dict.fromkeys(target.cls for target in targets))
    slow, others = [cls for cls in classes if cls in SLOW], [cls for cls in classes if cls not in SLOW]
    by_release = itertools.groupby(sorted(others, key=RELEASES.__getitem__), RELEASES.__getitem__)
    chunks = [list(chunk) for _, same in by_release for chunk in itertools.batched(same, CLASSES_PER_JVM, strict=False)]
    # They mostly wait, so they are spread over the run.
    step = len(chunks) // (len(slow) + 1) + 1
    for position, cls in enumerate(slow):
        chunks.insert(position * step, [cls])
    batches = [jvm.Batch(RELEASES[chunk[0]], [target for target in targets if target.cls in chunk]) for chunk in chunks]
    jvm.run(batches, jvms, options.out, lanes, options.limit, options.reference)


def report(results: Results, targets: list[Target]) -> bool:
    """Prints the lines that tests/run reads, and the counts. Returns whether the run passed."""
    for row in results.rows_of(targets):
        if row.status == "FAIL" and results.reason(row):
            print(f"later kafka {row.name}: {results.reason(row)}")
    for row in results.passed_on_retry(targets):
        print(f"retried kafka {row.name}")
    problems = results.problems(targets, {cls: int(count) for cls, count in table("not-applicable-counts.txt")})
    for problem in problems:
        print(f"FAIL kafka {problem}")
    print(*results.summary(targets, {cls: group for cls, group, *_ in CLASSES}), sep="\n")
    return not problems


def main() -> bool:
    options = parse_options()
    targets = [target for name in options.names for target in select(name)]
    if options.failures_of:
        targets += failures_of(options.failures_of)
    known = {} if options.reference else known_failures()
    file = options.out / "results.tsv"
    options.out.mkdir(parents=True, exist_ok=True)
    file.touch()
    print(f"results are in {file}, details of failures in {options.out / 'fail'}", flush=True)

    def results() -> Results:
        return Results(file.read_text(errors="replace").split("\n"), known)

    if not options.report:
        check_binary(options)
        run(results().unfinished(targets), options.jvms, options.lanes, options)
    if not options.report and not options.no_retry:
        # Some tests depend on timing or share static fields, so they get a second run alone.
        again = sorted({row.target for row in results().new_failures(targets) if not row.crashed})
        for target in again:
            print(f"again kafka {target}", flush=True)
        run(again, 1, 1, options)
    return report(results(), targets)


if __name__ == "__main__":
    for stop in signal.SIGINT, signal.SIGTERM:
        signal.signal(stop, lambda *_: sys.exit(130))
    sys.exit(0 if main() else 1)
