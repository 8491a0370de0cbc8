"""The rules for forwarded keep-alives are sufficient, and each is necessary."""

import unittest

from forwarding_model import Rules, search


class ForwardingModelTest(unittest.TestCase):
    def test_the_rules_keep_all_properties(self):
        self.assertEqual(search(Rules()), ("", ()))

    def test_each_rule_has_a_counterexample(self):
        for rule, expected in {
            "only_leader_responds": "lease",
            "clears_link": "grace",
            "ignores_older_requests": "grace",
            "ignores_follower_loss": "grace",
            "accepts_newer_requests": "return",
        }.items():
            violated, run = search(Rules(**{rule: False}))
            print(f"without {rule}: {'; '.join(run)}")
            self.assertEqual(violated, expected, rule)


if __name__ == "__main__":
    unittest.main()
