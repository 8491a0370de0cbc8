"""Compares the tables of the simulator's rules and compared fields with the code."""

import pathlib
import re
import sys
import unittest

PAGE, FIELDS, RAFT, NODE, *FILES = map(pathlib.Path, sys.argv[1:])
SOURCES = "".join(
    file.read_text()
    for file in FILES
    if not file.stem.endswith("_test") and file.parent.name != "scenario"
)
LISTED = {
    name
    for cell in re.findall(r"(?m)^\|[^|]*\. \| (`[^|]*)\|", PAGE.read_text())
    for name in re.findall(r"\w+", cell)
}
# The ways in which a checker names its rule.
REPORT = re.compile(
    r"(?:Kind::k\w+,|\b(?:Fail|Wrong|wrong_|Violate|Report|CheckAlone)\("
    r'|Restart\(\{|return \{|[fF]inding ?=? ?\{|\bDemand\w*\([^";]*)\s*"([a-z_]+)",'
)
# The ways in which a checker counts a judgment.
COUNT = re.compile(r'(?:[Jj]udged\w*\(|\bJudge\(|\bDemand\w*\([^";]*)\s*"([a-z_]+)"')


class RulesTest(unittest.TestCase):
    def test_every_reported_rule_is_listed(self):
        reported = set(REPORT.findall(SOURCES)) - {"anonymous"}  # not a finding
        self.assertGreater(len(reported), 150)
        self.assertEqual(reported - LISTED, set())

    def test_every_listed_rule_exists(self):
        missing = {name for name in LISTED if f'"{name}"' not in SOURCES}
        self.assertEqual(missing - {"digest"}, set())  # part of a longer string

    def test_every_rule_counts_its_judgments(self):
        counted = set(COUNT.findall(SOURCES))
        of_sweep = {"worker", "digest", "seal"}
        by_variable = {"halt", "lost_copy", "views_recent", "views_catch_up"}
        by_variable |= {"stops_alone", "warns_of_successor"}
        self.assertEqual(LISTED - counted, of_sweep | by_variable)

    def test_every_random_choice_has_its_own_key(self):
        keys = re.search(r"enum class ShapeKey[^}]*", SOURCES)[0]
        numbers = re.findall(r"= (\d+),", keys)
        self.assertEqual(len(set(numbers)), keys.count(","))

    def test_every_field_is_compared_or_exempted(self):
        tables = FIELDS.read_text().split("\n## ")[1:]
        for header, table in zip([RAFT, NODE], tables, strict=True):
            code = re.sub(r"//.*", "", header.read_text())
            private = code[code.rindex("\n private:") :]
            declared = re.findall(r"(?m)^  \w[\w:<>*, ]* (\w+_)(?:;| =|\{)", private)
            cells = re.findall(r"(?m)^\| (`[^|]*)\| [^|]+\. \|$", table)
            self.assertCountEqual(re.findall(r"\w+", " ".join(cells)), declared)


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1])
