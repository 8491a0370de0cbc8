#!/bin/sh
# Runs the test cases of the alert rules with promtool, from Debian's package prometheus.
set -eu
promtool check rules tools/package/debian/alerts.yml
exec promtool test rules tools/package/alerts_test.yml
