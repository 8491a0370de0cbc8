"""The rules for withheld acknowledgments are sufficient, and each is necessary."""

import unittest

from log_memory_model import Rules, search


class LogMemoryModelTest(unittest.TestCase):
    def test_the_rules_keep_all_properties(self):
        self.assertEqual(search(Rules()), "")

    def test_each_rule_has_a_counterexample(self):
        for rule, expected in {
            "withholds": "memory",
            "needs_freeing_work": "deadlock",
            "retries_by_time": "deadlock",
            "has_reserve": "first entry",
        }.items():
            self.assertEqual(search(Rules(**{rule: False})), expected, rule)


if __name__ == "__main__":
    unittest.main()
