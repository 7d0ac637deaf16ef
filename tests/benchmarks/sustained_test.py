"""Checks that `benches/sustained` and `benches/keyed` overstate no result. In a quick run, all steps count."""

import sys
import unittest
from pathlib import Path

BENCHES = Path(__file__).resolve().parents[2] / "benches"
sys.path[:0] = [str(BENCHES / "shared"), str(BENCHES / "programs/sustained")]

import readme_table
import sustained_report as report
from keyed_targets import TARGETS, verdict
from rounds import alternating, ratio
from stolen_time import undisturbed
from sustained_rates import highest_rate, most_late, search

RATES = list(range(1000, 9000, 1000))


def steps(p99_by_rate):
    rest = {f"{name}_percent": [50] for name in ("brokers", "clients", "idle")} | {"p50_ms": [1], "p999_ms": [99]}
    return {str(rate): rest | {"p99_ms": [ms], "delivered": [rate]} for rate, ms in p99_by_rate.items()}


def searched(probe_limit, limit):
    measured = {}

    def step(rate):
        assert rate not in measured
        measured[rate] = 10 if rate <= limit else 60
        return rate <= limit

    search(RATES, lambda rate: rate <= probe_limit, step)
    return measured


def results(kafka, compiler_percent):
    saved = report.read(report.RESULTS) | report.DEFAULTS
    found = {"durable": steps({4000: 10, 5000: 60}), "kafka": steps(kafka)}
    return saved | {"found": found, "warm_up": {"kafka": {"seconds": 1, "compiler_percent": compiler_percent}}}


def equal_results(**kafka):
    step = {"p50_ms": [1], "p99_ms": [9], "delivered": [2000], "compiler_percent": [0], "brokers_percent": [50]}
    equal = {"durable": {"0": step, "2000": step}, "kafka": {"0": step, "2000": step | kafka}}
    return results({}, 1) | {"found": {}, "equal": equal, "workloads": ["franz-go", "franz-go-keys"]}


class Comparisons(unittest.TestCase):
    def test_a_gap_counts_only_if_it_exceeds_that_of_each_system_against_itself(self):
        self.assertEqual(ratio([100, 101, 102], [80, 90, 100]), "no difference")
        self.assertEqual(ratio([100, 101, 102], [49, 50, 51]), "2.02")
        self.assertEqual(ratio([100], [50]), "2.00?")

    def test_systems_take_turns_at_going_first(self):
        self.assertEqual("".join(alternating("AB", 3)), "ABBAAB")


class Sustained(unittest.TestCase):
    def test_no_rate_above_a_failure_counts(self):
        self.assertEqual(highest_rate(steps({3000: 10, 2000: 50, 1000: 10})), 1000)

    def test_the_result_of_a_search_does_not_depend_on_its_probes(self):
        for limit in [0, *RATES]:
            for probe_limit in [0, *RATES]:
                measured = searched(probe_limit, limit)
                self.assertEqual(highest_rate(steps(measured)), limit)
                self.assertTrue(limit == RATES[-1] or limit + 1000 in measured)

    def test_with_accurate_probes_only_one_step_takes_the_whole_time(self):
        for limit in RATES:
            self.assertEqual([rate for rate in searched(limit, limit) if rate <= limit], [limit])

    def test_a_step_ends_early_only_if_its_p99_is_late(self):
        for count in range(10, 1000):
            self.assertLessEqual(count - (most_late(count, 1) + 1), count * 99 // 100)

    def test_only_a_warm_kafka_with_a_known_limit_is_compared(self):
        self.assertIn("4.0 times", report.targets(results({1000: 10, 2000: 60}, 1)))
        for partial in results({1000: 10, 2000: 60}, 20), results({1000: 60}, 1), results({1000: 10}, 1):
            self.assertEqual(report.targets(partial), "")
            self.assertNotIn("Kafka 4", report.table(partial) + report.chart(partial))
            self.assertIn("`kafka`: no result", report.table(partial))

    def test_the_first_step_with_little_stolen_time_counts_even_if_another_is_faster(self):
        samples = ({"stolen_percent": stolen, "p99_ms": ms} for stolen, ms in [(11, 5), (10, 80), (0, 5)])
        self.assertEqual(undisturbed("a step", lambda: next(samples))["p99_ms"], 80)

    def test_a_step_whose_time_is_always_stolen_has_no_result(self):
        with self.assertRaisesRegex(RuntimeError, "every attempt at a step"):
            undisturbed("a step", lambda: {"stolen_percent": 11}, attempts=2)

    def test_a_cold_or_overloaded_system_is_named_below_the_equal_rates(self):
        step = {"p50_ms": [1], "p99_ms": [9], "delivered": [1500], "compiler_percent": [30]}
        table = report.table(results({1000: 10, 2000: 60}, 1) | {"equal": {"kafka": {"2000": step}}})
        self.assertIn("Kafka was not warm in 1 of its steps: JIT compilers took up to 30 %", table)
        self.assertIn("`kafka` did not keep up with 2,000 records/s", table)

    def test_a_ratio_compares_only_steps_of_the_same_round(self):
        target = TARGETS["durable"][1]
        durable, unsynced = [None, {"p99_ms": 30}, {"p99_ms": 1}], [{"p99_ms": 99}, {"p99_ms": 10}, None]
        self.assertEqual(verdict(target, target.values({target.step: durable, target.baseline: unsynced})), "3: missed")
        self.assertEqual(verdict(target, target.values({target.step: durable})), "no result")

    def test_the_page_has_the_saved_results(self):
        saved = report.read(report.RESULTS)
        self.assertIn(report.section(saved), report.page.PAGE.read_text())
        self.assertEqual(report.CHART.exists(), bool(saved["found"]))

    def test_the_readme_has_the_saved_results(self):
        self.assertIn(f"-->\n\n{readme_table.saved_table()}\n<!--", readme_table.README.read_text())

    def test_only_a_search_has_a_chart(self):
        self.assertIn(report.IMAGE, report.section(results({1000: 10, 2000: 60}, 1)))
        self.assertNotIn(report.IMAGE, report.section(equal_results()))

    def test_the_readme_omits_a_ratio_that_was_not_measured(self):
        self.assertEqual(readme_table.highest_rate(equal_results()), [])
        lines = readme_table.many_partitions("| 4,000 partitions: p99 against unsynced | 1.25: met | at most 1.7 |")
        self.assertEqual(lines, ["| p99 latency with 4,000 partitions | 1.25 |"])


unittest.main()
