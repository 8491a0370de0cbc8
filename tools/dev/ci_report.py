"""Prints the cost, the skipped cases and the verdict of a run of .ci/run.

The last line is "N passed, N failed". The exit status is 0 only if there were tests
and all of them passed.
"""

import argparse
import collections
import json
import pathlib
import re
import sys
import urllib.parse
from collections.abc import Iterator
from typing import Any

SLOWEST = 20
LINT = ":lint_batch"
# The last line of a test's log; see timed.sh.
CPU_TIME = re.compile(r"(?m)^CPU seconds: ([\d.]+) user, ([\d.]+) system$")
# How unittest and GoogleTest count their skipped cases.
SKIP_TOTAL = re.compile(r"(?m)^(?:(?:OK|FAILED) \(.*skipped=|\[  SKIPPED \] )(\d+)")

Seconds = dict[str, float]  # for each action or test


def json_lines(path: str) -> Iterator[dict[str, Any]]:
    """If Bazel was killed, the file ends early. Its complete lines still count."""
    try:
        with open(path, encoding="utf-8") as lines:
            yield from map(json.loads, lines)
    except (OSError, ValueError) as error:
        print(f"cannot read all of {path}: {error}")


def skip_reasons(log: str) -> list[str]:
    """Returns one reason for each skipped case in a test's output."""
    reasons = re.findall(r"(?m)^SKIPPED:? (.*)", log)
    unexplained = sum(map(int, SKIP_TOTAL.findall(log))) - len(reasons)
    return reasons + ["the test gave no reason"] * unexplained


class Events:
    """What Bazel's build events say about the tests."""

    def __init__(self, path: str) -> None:
        self.results: dict[str, str] = {}
        self.expected: set[str] = set()  # tests, and targets that did not build
        self.incompatible: set[str] = set()
        self.cpu: Seconds = collections.defaultdict(float)
        self.cached = 0
        self.skips: collections.Counter[tuple[str, str]] = collections.Counter()
        self.unread_logs = 0
        for event in json_lines(path):
            self._add(event)

    def _add(self, event: dict[str, Any]) -> None:
        kind, about = next(iter(event["id"].items()))
        label = about.get("label", "")
        if kind in ("targetConfigured", "configuredLabel"):
            rule = event.get("configured", {}).get("targetKind", "")
            if "aborted" in event or rule.endswith("_test rule"):
                self.expected.add(label)
        elif kind == "targetCompleted":
            if not event.get("completed", {}).get("success", False):
                self.expected.add(label)
            if event.get("aborted", {}).get("reason") == "SKIPPED":
                self.incompatible.add(label)
        elif kind == "testSummary" and kind in event:
            self.results[label] = event[kind].get("overallStatus", "NO_STATUS")
        elif kind == "testResult" and kind in event:
            self._add_shard(label, event[kind])

    def _add_shard(self, label: str, result: dict[str, Any]) -> None:
        execution = result.get("executionInfo", {})
        cached = bool(result.get("cachedLocally") or execution.get("cachedRemotely"))
        self.cached += cached
        for output in result.get("testActionOutput", []):
            if output["name"] == "test.log":
                uri = output.get("uri", "")
                path = urllib.parse.unquote(uri.removeprefix("file://"))
                try:
                    log = pathlib.Path(path).read_text("utf-8", errors="replace")
                except OSError as error:
                    print(f"cannot count the skipped cases of {label}: {error}")
                    self.unread_logs += 1
                else:
                    self.skips.update((label, why) for why in skip_reasons(log))
                    if not cached and (times := CPU_TIME.findall(log)):
                        self.cpu[label] += sum(map(float, times[-1]))


def action_durations(profile: str) -> Seconds:
    """Reads the durations in Bazel's profile, without the waits for a free core."""
    try:
        events = json.loads(pathlib.Path(profile).read_bytes())["traceEvents"]
    except (OSError, ValueError) as error:
        print(f"cannot read {profile}: {error}")
        return {}
    waits: collections.Counter[tuple[int, str]] = collections.Counter()
    for event in events:
        if event.get("cat") == "action resource lock":
            waits[event["tid"], event["name"]] += event["dur"]
    durations: Seconds = collections.defaultdict(float)
    for event in events:
        name = event["name"]
        if event.get("cat") == "action processing":
            wait = min(waits[event["tid"], name], event["dur"])
            waits[event["tid"], name] -= wait
            durations[name] += (event["dur"] - wait) / 1e6
    return durations


def print_largest(title: str, seconds: Seconds) -> None:
    if seconds:
        print(f"\n{title}:")
    for name in sorted(seconds, key=lambda name: -seconds[name])[:SLOWEST]:
        print(f"{seconds[name]:7.1f} s  {name}")


def print_cpu(tests: Seconds, total: float | None) -> None:
    """All other CPU time, including Bazel's own, counts as compiling."""
    linting = sum(tests[label] for label in tests if label.endswith(LINT))
    testing = sum(tests.values()) - linting
    compiling = "unknown"
    if total is not None:
        compiling = f"{(total - linting - testing) / 60:.1f}"
    print(
        f"\nCPU minutes: compiling {compiling}, linting {linting / 60:.1f}, "
        f"testing {testing / 60:.1f}"
    )


def print_verdict(events: Events, bazel_status: int) -> bool:
    """Returns whether the run has passed."""
    results = events.results
    passed = {label for label in results if results[label] in ("PASSED", "FLAKY")}
    failed = (events.expected | set(results)) - passed
    for label in sorted(passed):
        if results[label] == "FLAKY":
            print(f"FLAKY: {label}")
    for label in sorted(failed):
        print(f"FAILED: {label} ({results.get(label, 'not built or not run')})")
    tested = any(not label.endswith(LINT) for label in passed)
    failures = len(failed) or int(bazel_status != 0 or not tested)
    print(f"{len(passed)} passed, {failures} failed")
    return failures == 0


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("events", help="the build events of `bazel test`, as JSON")
    parser.add_argument("profile", help="the profile of `bazel test`")
    parser.add_argument("status", type=int, help="the exit status of `bazel test`")
    parser.add_argument("--cpu_seconds", type=int, help="what Bazel has used in all")
    parser.add_argument(
        "--other_configuration",
        action="store_true",
        help="allow targets that this configuration cannot build",
    )
    args = parser.parse_args()

    events = Events(args.events)
    print_largest("The longest actions and tests", action_durations(args.profile))
    print_largest("The tests that used the most CPU time", events.cpu)
    print_cpu(events.cpu, args.cpu_seconds)
    print(f"Test results from a cache: {events.cached}")
    unread = f", not counting {events.unread_logs} logs" if events.unread_logs else ""
    print(f"\nSkipped cases: {events.skips.total()}{unread}")
    for (label, reason), count in sorted(events.skips.items()):
        print(f"{count:7}  {label}: {reason}")
    if args.other_configuration:
        for label in sorted(events.incompatible):
            print(f"Not run in this configuration: {label}")
            events.expected.discard(label)
            events.results.pop(label, None)
    print()
    sys.exit(0 if print_verdict(events, args.status) else 1)


if __name__ == "__main__":
    main()
