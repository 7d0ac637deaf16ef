"""Reads the rows that the runner appends, and judges them. No IO.

A row is CLASS, TEST, STATUS, DETAIL and SECONDS, separated by tabs. Besides the results of tests, a PLAN row lists all
methods of a class, and START and END rows enclose each run of a method. The last run of a method counts.
"""

import re
from collections import Counter, defaultdict
from collections.abc import Iterable, Mapping
from typing import NamedTuple

STATUSES = {"PASS": "passed", "FAIL": "failed", "NA": "not applicable", "SKIP": "skipped by Kafka"}


class Target(NamedTuple):
    """A test method, or a whole class if `method` is empty."""

    cls: str
    method: str = ""

    def __str__(self) -> str:
        return f"{self.cls}#{self.method}" if self.method else self.cls


class Row(NamedTuple):
    cls: str
    test: str
    status: str
    detail: str

    @property
    def target(self) -> Target:
        return Target(self.cls, re.split(r"[\[ ]", self.test)[0])

    @property
    def name(self) -> str:
        """CLASS#METHOD, followed by [N] for one invocation of several."""
        return f"{self.cls}#{self.test.split(' ')[0]}"

    @property
    def crashed(self) -> bool:
        return self.detail.startswith("crash:")


class Results:
    def __init__(self, lines: Iterable[str], known: dict[str, str]) -> None:
        """`known` has the reasons of known failures, by the name of a method or of one invocation."""
        self.known = known
        self.plans: dict[str, list[str]] = {}
        self.rows: dict[Target, list[Row]] = defaultdict(list)
        self.ended: set[Target] = set()
        self.failed_before: set[str] = set()
        for line in lines:
            fields = line.split("\t")
            if len(fields) >= 4:
                self.add(Row(*fields[:4]))

    def add(self, row: Row) -> None:
        if row.status == "PLAN":
            self.plans[row.cls] = row.detail.split()
        elif row.status == "START":
            self.failed_before |= {earlier.name for earlier in self.rows[row.target] if earlier.status == "FAIL"}
            self.rows[row.target] = [earlier for earlier in self.rows[row.target] if earlier.crashed]
            self.ended.discard(row.target)
        elif row.status == "END":
            self.ended.add(row.target)
        elif row.status in STATUSES:
            self.rows[row.target].append(row)

    def methods(self, targets: list[Target]) -> list[Target]:
        """Replaces each class by its methods, if it is known to have any."""
        found = []
        for cls, method in targets:
            found += [Target(cls, name) for name in ([method] if method else self.plans.get(cls) or [""])]
        return list(dict.fromkeys(found))

    def rows_of(self, targets: list[Target]) -> list[Row]:
        return [row for target in self.methods(targets) for row in self.rows[target]]

    def unfinished(self, targets: list[Target]) -> list[Target]:
        return [target for target in self.methods(targets) if target not in self.ended or not self.rows[target]]

    def reason(self, row: Row) -> str:
        """Why the test is expected to fail; empty if it is not. Nothing excuses a crash."""
        return "" if row.crashed else self.known.get(row.name) or self.known.get(str(row.target), "")

    def new_failures(self, targets: list[Target]) -> list[Row]:
        return [row for row in self.rows_of(targets) if row.status == "FAIL" and not self.reason(row)]

    def passed_on_retry(self, targets: list[Target]) -> list[Row]:
        return [row for row in self.rows_of(targets) if row.status == "PASS" and row.name in self.failed_before]

    def problems(self, targets: list[Target], inapplicable: Mapping[str, int]) -> list[str]:
        """Everything that fails the run. `inapplicable` limits each class's NA rows, so broken glue cannot hide tests."""
        found = [f"{target}: did not finish, or has no result" for target in self.unfinished(targets)]
        found += [f"{row.name}: {row.detail}" for row in self.new_failures(targets)]
        for row in self.rows_of(targets):
            if row.status == "PASS" and self.reason(row) and not self.reason(row).startswith("either way"):
                found.append(f"{row.name}: passes, so it must leave later.txt")
        for cls, count in Counter(row.cls for row in self.rows_of(targets) if row.status == "NA").items():
            if count > inapplicable.get(cls, 0):
                found.append(f"{cls}: {count} tests are not applicable, more than not-applicable-counts.txt allows")
        for name in self.known:
            cls, method = name.split("[")[0].split("#")
            if cls in self.plans and method not in self.plans[cls]:
                found.append(f"{name}: is in later.txt, but the class has no such test")
        return found

    def summary(self, targets: list[Target], groups: dict[str, str]) -> list[str]:
        """A table of counts. `groups` has the group of each class."""
        counts: dict[str, Counter[str]] = {groups[target.cls]: Counter() for target in targets}
        for row in self.rows_of(targets):
            counts[groups[row.cls]][STATUSES[row.status]] += 1
        for row in self.passed_on_retry(targets):
            counts[groups[row.cls]]["(on retry)"] += 1
        for target in self.unfinished(targets):
            counts[groups[target.cls]]["unfinished"] += 1
        counts["total"] = sum(counts.values(), Counter())
        passed, *others = STATUSES.values()
        columns = [passed, "(on retry)", *others, "unfinished"]
        lines = [f"{'group':<10}" + "  ".join(columns)]
        for group, count in counts.items():
            lines.append(f"{group:<10}" + "  ".join(f"{count[column]:>{len(column)}}" for column in columns))
        return lines
