"""Tests of the verdict, which `tests/run runner` runs."""

import unittest

from results import Results, Target
from suite import known_failures, select

CLASS = [Target("C")]


def plan(methods: str) -> list[str]:
    return [f"C\t\tPLAN\t{methods}"]


def ran(method: str, *statuses: str, error: str = "error") -> list[str]:
    rows = [f"C\t{method}[{n}] isolated\t{status}\t{error}" for n, status in enumerate(statuses, 1)]
    return [f"C\t{method}\tSTART\t", *rows, f"C\t{method}\tEND\t"]


class Verdict(unittest.TestCase):
    def test_only_a_listed_failure_is_accepted(self) -> None:
        lines = plan("a") + ran("a", "FAIL", "FAIL")
        self.assertEqual(Results(lines, {"C#a": "why"}).problems(CLASS, {}), [])
        self.assertEqual(Results(lines, {"C#a[1]": "why"}).problems(CLASS, {}), ["C#a[2]: error"])

    def test_an_unexpected_pass_fails(self) -> None:
        lines = plan("a") + ran("a", "FAIL", "PASS")
        self.assertEqual(
            Results(lines, {"C#a": "why"}).problems(CLASS, {}), ["C#a[2]: passes, so it must leave later.txt"]
        )
        self.assertEqual(Results(lines, {"C#a": "either way: a race"}).problems(CLASS, {}), [])

    def test_a_known_failure_must_exist(self) -> None:
        self.assertIn("no such test", Results(plan("a") + ran("a", "PASS"), {"C#b": "why"}).problems(CLASS, {})[0])

    def test_a_further_test_that_is_not_applicable_fails(self) -> None:
        results = Results(plan("a") + ran("a", "NA", "NA"), {})
        self.assertEqual(results.problems(CLASS, {"C": 2}), [])
        self.assertIn("2 tests are not applicable", results.problems(CLASS, {"C": 1})[0])

    def test_a_pass_on_retry_is_counted_as_such(self) -> None:
        results = Results(plan("a") + ran("a", "FAIL", "PASS") + ran("a", "PASS", "PASS"), {})
        self.assertEqual(results.summary(CLASS, {"C": "admin"})[1].split(), ["admin", "2", "1", "0", "0", "0", "0"])

    def test_a_class_without_results_fails(self) -> None:
        for lines in [], plan(""), plan("a"), plan("a") + ran("a"):
            self.assertIn("did not finish", Results(lines, {}).problems(CLASS, {})[0])

    def test_an_interrupted_method_is_resumed_and_counted_once(self) -> None:
        lines = plan("a b") + ran("a", "NA") + ran("b", "PASS")[:-1]
        self.assertEqual(Results(lines, {}).unfinished(CLASS), [Target("C", "b")])
        resumed = Results(lines + ran("b", "PASS", "PASS"), {})
        self.assertEqual(resumed.problems(CLASS, {"C": 1}), [])
        self.assertEqual(resumed.summary(CLASS, {"C": "admin"})[1].split(), ["admin", "2", "0", "0", "1", "0", "0"])

    def test_neither_a_retry_nor_the_list_excuses_a_crash(self) -> None:
        lines = plan("a") + ran("a", "FAIL", error="crash: panicked") + ran("a", "PASS")
        self.assertEqual(Results(lines, {"C#a": "either way"}).problems(CLASS, {}), ["C#a[1]: crash: panicked"])

    def test_the_committed_lists_name_existing_classes(self) -> None:
        self.assertTrue(all(known_failures().values()))
        self.assertLess(set(select("quick")), set(select("all")))


if __name__ == "__main__":
    unittest.main()
