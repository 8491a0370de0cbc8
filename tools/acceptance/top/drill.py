"""Starts incidents in a hidden order, and checks that `registryctl top` names each."""

import argparse
import pathlib
import random
import sys
import tempfile
import time
from collections.abc import Callable
from typing import Any

import supervisor
from cluster import TIMEOUT
from incidents import INCIDENTS, Culprit
from stage import Stage

COLUMNS = 100


def seconds_until(
    stage: Stage, condition: Callable[[Any], bool], limit: float
) -> float | None:
    begin = time.monotonic()
    while (elapsed := time.monotonic() - begin) <= limit:
        if (top := stage.summary()) and condition(top):
            return round(elapsed, 1)
        time.sleep(0.5)
    return None


def is_normal(stage: Stage, top: Any) -> bool:
    reporting = {row["host"] for row in top["hosts"] if row["state"] == "ok"}
    hosts = {host.name for hosts in stage.hosts.values() for host in hosts}
    return hosts <= reporting and stage.is_quiet(top)


def save_screen(stage: Stage, culprit: Culprit, file: pathlib.Path) -> float | None:
    def shows_culprit(top: Any) -> bool:
        file.write_text(screen := stage.top())
        return (
            culprit.is_named(top)
            and all(word in " ".join(screen.split()) for word in culprit.words)
            and all(len(line) <= COLUMNS for line in screen.splitlines())
        )

    limit = TIMEOUT if stage.options.loaded_machine else 15
    return seconds_until(stage, shows_culprit, limit)


def run_incident(stage: Stage, name: str, file: pathlib.Path) -> tuple[bool, str]:
    """Returns whether it has passed, and its answer."""
    steps = INCIDENTS[name](stage)
    culprit = next(steps)
    named = save_screen(stage, culprit, file)
    next(steps, None)
    cleared = seconds_until(
        stage, lambda top: is_normal(stage, top) and not culprit.is_named(top), TIMEOUT
    )
    answer = f"{file.name}: {name} {culprit.words}; "
    answer += "NOT NAMED; " if named is None else f"named after {named} s; "
    if cleared is None:
        return False, answer + f"NOT CLEARED:\n{stage.top()}"
    return named is not None, answer + f"cleared after {cleared} s"


def run(options: argparse.Namespace, directory: pathlib.Path) -> int:
    tempfile.tempdir = str(directory)
    output = options.output or directory
    (output / "screens").mkdir(parents=True, exist_ok=True)
    print(f"seed {options.seed}", flush=True)
    stage = Stage(options)
    settled = seconds_until(stage, lambda top: is_normal(stage, top), TIMEOUT)
    assert settled is not None, stage.top()
    order = stage.random.sample(options.only, len(options.only))
    failed = False
    with (output / "answers.txt").open("w") as answers:
        for number, name in enumerate(order, 1):
            file = output / "screens" / f"{number:02}.txt"
            try:
                passed, answer = run_incident(stage, name, file)
            finally:
                stage.check_nodes()
            print(answer, file=answers, flush=True)
            result = "passed" if passed else f"FAILED\n{answer}\n{file.read_text()}"
            print(f"{number} of {len(order)}: {result}", flush=True)
            failed |= not passed
    stage.cluster.end_all()
    return int(failed)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    add = parser.add_argument
    add("--seed", type=int, default=random.randrange(1_000_000))
    add("--only", action="append", choices=INCIDENTS, help="can be repeated")
    add("--output", type=pathlib.Path, help="keeps screens/ and answers.txt")
    add("--quota", type=int, default=0, help="the nodes' requests_per_second")
    add("--loaded-machine", action="store_true", help="allows any slowness")
    options = parser.parse_args()
    omitted = {"busy"} if options.quota else set()
    options.only = options.only or [name for name in INCIDENTS if name not in omitted]
    if omitted.intersection(options.only):
        parser.error("busy excludes --quota")
    return supervisor.supervise(lambda directory: run(options, directory))


if __name__ == "__main__":
    sys.exit(main())
