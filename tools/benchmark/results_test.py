"""Tests the benchmark's statistics, parsers and tables."""

import dataclasses
import itertools
import json
import sys
import unittest

from benchmark import cpu, fleet, parsing, processes, stats, throughput
from benchmark.processes import BenchmarkError
from benchmark.report import Comparison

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
        row = Comparison("x", [10, 20, 90], "peer", [5, 40, 30])
        self.assertEqual(row.cells(with_cpu=False)[3], "2.00 (0.500–3.00)")

    def test_a_ratio_and_its_inverse_cancel_out(self) -> None:
        row = Comparison("x", [18, 10], "peer", [10, 18])
        self.assertEqual(row.cells(with_cpu=False)[3], "1.00 (0.556–1.80)")

    def test_the_confidence_interval_is_that_of_the_sign_test(self) -> None:
        for count, interval in (5, None), (6, (1, 6)), (20, (6, 15)):
            self.assertEqual(stats.median_interval(range(count, 0, -1)), interval)

    def test_an_absent_peer_gives_no_ratio(self):
        row = Comparison("x", [cpu.Rate(100, cpu.Cost(2, 1))], "etcd", [])
        cells = ["x", "100", "2.00 + 1.00", "etcd: not run", "", ""]
        self.assertEqual(row.cells(with_cpu=True), cells)


class CpuTest(unittest.TestCase):
    def test_only_the_measured_period_counts(self) -> None:
        readings = [cpu.Reading(*r) for r in ((10, 0, 0), (11, 9, 9), (13, 13, 10))]
        whole = parsing.load_result(json.dumps(RESULT | {"answered": 10**6}))
        part = dataclasses.replace(whole, start=11.25)
        for sample, cost in ((whole, (13, 10)), (part, (3, 0.75))):
            self.assertEqual(sample.with_cost(readings).rate.cost, cost)

    def test_a_saturated_generator_marks_the_ratio(self) -> None:
        idle, busy = (cpu.Rate(100_000, cpu.Cost(20, us)) for us in (7, 9))
        for ours, theirs, note in (
            (idle, idle, ""),
            (idle, busy, "; the load generator limits the baseline"),
            (busy, busy, "; the load generator limits the result and the baseline"),
        ):
            row = Comparison("x", [ours] * 2, "peer", [theirs] * 2)
            self.assertEqual(row.cells(with_cpu=True)[-1], "1.00 (1.00–1.00)" + note)

    def test_a_single_sample_has_no_ratio(self) -> None:
        row = Comparison("x", [2], "peer", [1])
        self.assertEqual(row.cells(with_cpu=False)[-1], "one sample")

    def test_servers_and_generator_have_separate_clocks(self) -> None:
        spin = "import time\nwhile time.process_time() < 0.1: pass"
        with processes.spawn(["sleep", "600"]) as server:
            _, readings = cpu.run([server.pid], sys.executable, "-c", spin)
        self.assertGreaterEqual(readings[-1].generator, 0.1)
        self.assertLess(readings[-1].servers, readings[-1].generator)


class ParsingTest(unittest.TestCase):
    def test_the_last_line_is_the_result(self):
        sample = parsing.load_result(f"Running 1s test\n{json.dumps(RESULT)}\n")
        self.assertEqual(sample, parsing.Sample(3000, 1.5, 2000, 40, 900, 2.5))

    def test_failed_requests_invalidate_a_sample(self):
        for change in ({"errors": {"unavailable": 1}}, {"answered": 0}):
            with self.assertRaisesRegex(BenchmarkError, "requests failed"):
                parsing.load_result(json.dumps(RESULT | change))

    def test_redis_median(self) -> None:
        output = '"GET","9000.00","0.300","0.016","0.250","0.400","0.500","0.600"'
        self.assertEqual(parsing.redis_p50_us(output), 250)

    def test_redis_rate(self):
        output = '"test","rps","avg_latency_ms"\n"GET","96618.36","0.351"\n'
        self.assertEqual(parsing.redis_rate(output), 96618.36)

    def test_a_build_that_is_slower_than_the_release_fails(self):
        throughput.check_not_slower([Comparison("reads", [96], "release", [100])])
        with self.assertRaisesRegex(BenchmarkError, "reads runs at 0.50"):
            throughput.check_not_slower([Comparison("reads", [50], "release", [100])])

    def test_a_fleet_fails_for_lost_names_and_elections(self):
        small = fleet.Phase(1, 1, 1, 1, 1, needless_elections=0, lost_names=0)

        def failures(timed=True, **fields):
            runs = [{"Idle": small}, {"Idle": small._replace(**fields)}]
            return fleet.failures((50, 500), runs, timed)

        self.assertEqual(failures(nodes_cpu=20, clients_cpu=20), [])
        bad = {"needless_elections": 1, "lost_names": 2}
        expected = [
            "Idle, 500 clients: lost names: 2",
            "Idle, 500 clients: needless elections: 1",
        ]
        self.assertEqual(failures(**bad), expected)
        self.assertEqual(failures(timed=False, **bad), expected[:1])

    def test_versions_are_compared_as_numbers(self):
        output = "etcd Version: 3.10.1\nGo Version: go1.24.0"
        self.assertEqual(parsing.version("etcd", output, (3, 5)), "3.10.1")
        with self.assertRaisesRegex(BenchmarkError, "3.4.23.*3.5 or later"):
            parsing.version("etcd", "etcd Version: 3.4.23", (3, 5))

    def test_unexpected_output_is_an_error(self):
        for parse in (parsing.load_result, parsing.redis_rate):
            for output in ("", "{}", "7", "connection refused"):
                self.assertRaises(BenchmarkError, parse, output)


if __name__ == "__main__":
    unittest.main()
