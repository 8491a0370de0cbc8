"""Runs the test cases of the alert rules with promtool."""

import subprocess

import needs

with needs.for_whole_file():
    promtool = needs.program("promtool")
subprocess.check_call([promtool, "check", "rules", "tools/package/debian/alerts.yml"])
subprocess.check_call([promtool, "test", "rules", "tools/package/alerts_test.yml"])
