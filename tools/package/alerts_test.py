"""Runs the test cases of the alert rules with promtool."""

import subprocess

import skip

with skip.for_whole_file():
    promtool = skip.program("promtool")
subprocess.check_call([promtool, "check", "rules", "tools/package/debian/alerts.yml"])
subprocess.check_call([promtool, "test", "rules", "tools/package/alerts_test.yml"])
