#!/usr/bin/env bash
# Runs a test, and appends its CPU time to its log, where ci_report.py finds it.
TIMEFORMAT=$'\nCPU seconds: %U user, %S system'
time "$@"
