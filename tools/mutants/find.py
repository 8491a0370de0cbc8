"""Shows how the simulator finds a planted bug.

A planted bug is a deliberate bug in a separate build of the simulator; your sources do
not change. The program tries up to 5,000 seeds, shrinks the first failing run, prints
its main events, and writes NAME.scenario and NAME.html in the current directory.
Without NAME, it lists the well-known bugs. testdata/mutants/README.md lists all others.

example:
  ./bazelw run //tools/mutants:find -- commit_any_term
"""

import argparse
import dataclasses
import os
import pathlib
import shlex
import signal
import sys
import textwrap
from typing import Optional

import simulator
from simulator import Bug, Failure

THESIS = "Ongaro's dissertation (https://github.com/ongardie/dissertation), section"
# The description and the source of each bug.
WELL_KNOWN = {
    "commit_any_term": (
        "A leader commits an entry of an older term: Figure 8 of the Raft paper.",
        f"{THESIS} 3.6.2",
    ),
    "vote_by_length": (
        "A voter prefers the longer log to the log with the later term.",
        f"{THESIS} 3.6.1",
    ),
    "vote_forgotten": ("A restarted node forgets its vote.", f"{THESIS} 3.8"),
    "ack_before_sync": (
        "A follower acknowledges entries that are not yet on its disk.",
        f"{THESIS} 3.8",
    ),
    "ack_own_last_index": (
        "A follower acknowledges stale entries that the leader did not send.",
        "CCF, https://github.com/microsoft/CCF/pull/6001",
    ),
    "commit_beyond_verified": (
        "A follower commits stale entries that the leader has not verified.",
        "https://thesquareplanet.com/blog/students-guide-to-raft/",
    ),
    "read_before_term_commit": (
        "A new leader serves a stale read before its first commit.",
        "etcd, https://github.com/etcd-io/etcd/issues/7331",
    ),
    "no_dedup": ("A retried command is applied twice.", f"{THESIS} 6.3"),
    "expiry_by_local_clock": (
        "Each node decides by itself which session expires, so their states diverge.",
        f"{THESIS} 6.3",
    ),
    "sync_tried_again": (
        'A node retries a failed fsync and trusts the second result ("fsyncgate").',
        "PostgreSQL, https://mydbanotebook.org/posts/the-fsync-issue-and-postgres/",
    ),
}
# Short runs are enough for these bugs, and shrink much faster.
SHORT_RUNS = ["--nodes=3", "--seconds=4", "--operations=15"]


def say(text: str) -> None:
    print(text, flush=True)


def describe(name: str) -> None:
    say(name)
    if name in WELL_KNOWN:
        description, source = WELL_KNOWN[name]
        say(f"    {description}\n    Source: {source}")


def show_progress(text: str) -> None:
    if sys.stderr.isatty():
        print(f"\r\033[K{text}", end="", file=sys.stderr, flush=True)


def search(bug: Bug, seeds: range, scenario: pathlib.Path) -> Optional[Failure]:
    """Writes the shrunk scenario of the first failing seed, and returns its failure."""
    say(f"\nSearching from seed {seeds.start} with {' '.join(bug.flags)}")
    for seed in seeds:
        show_progress(f"seed {seed}")
        failure = simulator.detect(bug, bug.seed_flags(seed), limited=True)
        show_progress("")
        if not failure:
            continue
        say(f"Seed {seed} violates {failure.checker}, and passes without the bug.")
        say(f"\nShrinking, for at most {simulator.WATCHED_SECONDS} s")
        # Ctrl-C ends only the shrinker, which then reports its best scenario.
        previous = signal.signal(signal.SIGINT, lambda *_: None)
        shrunk = simulator.shrink(bug, seed, watched=True)
        signal.signal(signal.SIGINT, previous)
        if shrunk and (failure := simulator.detect_in_text(bug, shrunk.scenario)):
            scenario.write_text(f"{simulator.MARKER}{bug.name}\n{shrunk.scenario}")
            say(f"{shrunk.summary} are enough:\n")
            say(textwrap.indent(shrunk.scenario, "    "))
            return failure
        say("The shrunk scenario does not isolate the bug, so the search continues.")
    return None


def unused_file(directory: pathlib.Path, name: str) -> pathlib.Path:
    """Returns a scenario's path that replaces neither a scenario nor a page."""
    if not os.access(directory, os.W_OK):
        raise PermissionError(f"cannot write to {directory}")
    path, number = directory / f"{name}.scenario", 1
    while path.exists() or path.with_suffix(".html").exists():
        number += 1
        path = directory / f"{name}-{number}.scenario"
    return path


def find(bug: Bug, seeds: range, directory: pathlib.Path) -> int:
    if bug.name in WELL_KNOWN:
        bug = dataclasses.replace(bug, flags=bug.flags + SHORT_RUNS)
    describe(bug.name)
    for patch in bug.patches:
        say(f"    Patch: testdata/mutants/{patch}")
    scenario = unused_file(directory, bug.name)
    page = scenario.with_suffix(".html")
    failure = search(bug, seeds, scenario)
    if not failure:
        say(f"No seed detects the bug. To continue, add --first_seed={seeds.stop}.")
        return 1
    flag = f"--scenario={scenario}"
    story = simulator.simulate(bug.failing, [flag, "--story", f"--html={page}"])
    say("The story:\n\n" + textwrap.indent(story.stdout, "    "))
    say(f"The run violates {failure.checker}: {failure.text}\n")
    say(f"Scenario: {scenario}")
    if story.returncode < 0:
        say("There is no page, because the bug aborts the process that writes it.")
    else:
        say(f"Page:     {page}")
    flag = shlex.quote(flag)
    say(
        "\nRun it again with the bug, which //tools:simulate does not contain:\n"
        f"    RAREGISTRY_PLANTED={bug.failing} "
        f"./bazelw run //tools/mutants:simulate_planted -- {flag}\n"
        f"Run it without the bug:\n    ./bazelw run //tools:simulate -- {flag}"
    )
    return 0


def main() -> int:
    parser = argparse.ArgumentParser(
        prog="find",
        description=__doc__,
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    parser.add_argument("name", nargs="?", metavar="NAME", help="a planted bug")
    parser.add_argument(
        "--first_seed", type=int, default=1, help="the first seed to try (default: 1)"
    )
    args = parser.parse_args()
    if args.name is None:
        for name in WELL_KNOWN:
            describe(name)
        say("\nTo find one of these bugs: ./bazelw run //tools/mutants:find -- NAME")
        say("testdata/mutants/README.md lists all other bugs.")
        return 0
    bugs = simulator.load_bugs()
    if problem := simulator.why_unusable(args.name, bugs):
        parser.error(problem)
    directory = pathlib.Path(os.environ.get("RAREGISTRY_CALLER_DIR", ".")).absolute()
    seeds = range(args.first_seed, args.first_seed + simulator.SEEDS_MAX)
    try:
        return find(bugs[args.name], seeds, directory)
    except OSError as error:
        sys.exit(f"find: {error}")
    except KeyboardInterrupt:
        return 130


if __name__ == "__main__":
    sys.exit(main())
