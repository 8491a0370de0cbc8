"""Tests the benchmark's statistics, parsers and tables."""

import itertools
import json
import unittest

from benchmark import parsing, stats
from benchmark.processes import BenchmarkError
from benchmark.report import Comparison, Target

RESULT = {
    "answered": 3000,
    "elapsed_ms": 1500,
    "per_second": 2000,
    "latency_us": {"p50": 40, "p99": 900},
    "gap_us": 2500,
    "errors": {"socket": 0},
}


class StatisticsTest(unittest.TestCase):
    def test_every_other_round_is_reversed(self):
        turn = itertools.count().__next__
        self.assertEqual(stats.alternate(3, turn, turn), [[0, 3, 4], [1, 2, 5]])

    def test_one_lucky_trial_does_not_select_a_setting(self):
        trials = {"slow": [1], "lucky": [10, 2], "steady": [9, 9]}
        best = stats.fastest(list(trials), lambda name: trials[name].pop(0))
        self.assertEqual(best, "steady")

    def test_numbers_have_three_significant_digits(self):
        self.assertEqual(
            [stats.number(n) for n in (0, 0.01234, 1, 9.996, 999.6, 846_321)],
            ["0", "0.0123", "1.00", "10.0", "1,000", "846,000"],
        )

    def test_summary_has_the_median_and_the_range(self):
        self.assertEqual(stats.summary([900, 100, 200]), "200 (100–900)")
        self.assertEqual(stats.summary([100]), "100")

    def test_ratios_are_computed_within_rounds(self):
        row = Comparison("x", [10, 20, 90], "peer", [5, 40, 30], Target(2, True))
        self.assertEqual(row.cells()[3:], ["2.00 (0.500–3.00)", "≥ 2, met"])

    def test_targets_have_a_direction(self):
        self.assertEqual(Target(1.2).verdict([1, 1.3, 1.3]), "≤ 1.2, missed")
        self.assertEqual(Target(1.2).verdict([1, 1.1, 9]), "≤ 1.2, met")
        self.assertEqual(Target(11, at_least=True).verdict([8]), "≥ 11, missed")

    def test_an_absent_peer_gives_no_verdict(self):
        row = Comparison("x", [100], "etcd", [], Target(11, at_least=True))
        self.assertEqual(row.cells(), ["x", "100", "etcd: not run", "", "≥ 11"])


class ParsingTest(unittest.TestCase):
    def test_the_last_line_is_the_result(self):
        sample = parsing.load_result(f"Running 1s test\n{json.dumps(RESULT)}\n")
        self.assertEqual(sample, parsing.Sample(3000, 1.5, 2000, 40, 900, 2.5))

    def test_failed_requests_invalidate_a_sample(self):
        for change in ({"errors": {"unavailable": 1}}, {"answered": 0}):
            with self.assertRaisesRegex(BenchmarkError, "requests failed"):
                parsing.load_result(json.dumps(RESULT | change))

    def test_redis_rate(self):
        output = '"test","rps","avg_latency_ms"\n"GET","96618.36","0.351"\n'
        self.assertEqual(parsing.redis_rate(output), 96618.36)

    def test_call_cost(self):
        output = "by name 12.5 us a call (80000 calls/s), echo 8.0 us (125000/s), ratio"
        self.assertEqual(parsing.call_cost(output), (12.5, 8))

    def test_versions_are_compared_as_numbers(self):
        output = "etcd Version: 3.10.1\nGo Version: go1.24.0"
        self.assertEqual(parsing.version("etcd", output, (3, 5)), "3.10.1")
        with self.assertRaisesRegex(BenchmarkError, "3.4.23.*3.5 or later"):
            parsing.version("etcd", "etcd Version: 3.4.23", (3, 5))

    def test_unexpected_output_is_an_error(self):
        for parse in (parsing.load_result, parsing.redis_rate, parsing.call_cost):
            for output in ("", "{}", "7", "connection refused"):
                self.assertRaises(BenchmarkError, parse, output)


if __name__ == "__main__":
    unittest.main()
