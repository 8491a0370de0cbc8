"""The command line, and the order of the report."""

import argparse
import dataclasses
import os
import pathlib
import resource
import sys
import tempfile
import time
from collections.abc import Callable
from typing import NamedTuple

from benchmark import actors, bulk, cpu, features, latency, machine, peers, report
from benchmark import fleet, messages, scaling
from benchmark import calls, erlang, library, past, subscriptions, throughput
from benchmark.processes import BenchmarkError, find_tool, run, supervise
from benchmark.settings import VALUE_BYTES, Settings


class Section(NamedTuple):
    title: str
    measure: Callable[[Settings], list[report.Comparison] | None]
    default: bool = True
    short_samples: bool = False


SECTIONS = {
    "machine": Section("Limits of the machine", machine.limits),
    "library": Section("Through the library", library.paths, short_samples=True),
    "writes": Section("The nodes' capacity for registrations", throughput.writes),
    "lookups": Section("The nodes' capacity for lookups", throughput.lookups),
    "calls": Section("Calls", calls.paths, short_samples=True),
    "actors": Section("Actors", actors.durable),
    "overload": Section("An overloaded actor", actors.overload),
    "messages": Section("Messages and timers", messages.transfers),
    "timers": Section("Many timers", messages.many_timers, default=False),
    "handlers": Section("Slow handlers", messages.slow_handlers, default=False),
    "subscribers": Section("Subscriptions", subscriptions.subscribers, default=False),
    "bulk": Section("Import, backup and memory", bulk.import_and_backup),
    "backup": Section("Writes during a backup", bulk.backup_latency),
    "latency": Section("A single client", latency.single_client, short_samples=True),
    "steady": Section("A steady load", latency.steady_load),
    "open_loop": Section("Latency against throughput", latency.open_loop),
    "failover": Section("Leader failure", latency.failover, short_samples=True),
    "http": Section("HTTP", features.http),
    "tls": Section("TLS", features.tls, short_samples=True),
    "embedded": Section("Embedded nodes", features.embedded, short_samples=True),
    "scaling": Section("Cost by number of names", scaling.per_operation),
    "large": Section("A large registry", scaling.large, default=False),
    "accounts": Section("Accounts", features.accounts, default=False),
    "recorder": Section("Flight recorder", features.recorder, default=False),
    "streams": Section("Event streams", features.streams, default=False),
    "backup_peak": Section("Peak latency in a backup", bulk.backup_peak, default=False),
    "fleet": Section("A fleet of services", fleet.services, default=False),
    "retention": Section("Cost of past states", past.retention, default=False),
    "past_p99": Section("Latency with past states", past.latency, default=False),
    "reading": Section("Reading past states", past.reading, default=False),
    "release": Section("Comparison with a release", throughput.release, default=False),
}
GROUPS = {"security": ["tls", "accounts"], "past": ["retention", "past_p99", "reading"]}


def _path(text: str) -> pathlib.Path:
    """`bazel run` changes the directory, but a path is relative to the caller's."""
    caller = os.environ.get("BUILD_WORKING_DIRECTORY", os.getcwd())
    return pathlib.Path(caller, os.path.expanduser(text))


def _parser() -> argparse.ArgumentParser:
    sections = "".join(
        f"  {name:13}{section.title}{'' if section.default else ' (optional)'}\n"
        for name, section in SECTIONS.items()
    )
    for name, members in GROUPS.items():
        sections += f"  {name:13}The sections {', '.join(members)}\n"
    parser = argparse.ArgumentParser(
        prog="benchmark",
        description="Measures RaRegistry on this machine, and prints Markdown.",
        epilog=f"sections:\n{sections}\nexamples:\n"
        "  benchmark --peers --etcd=/opt/etcd/etcd --large > results.md\n"
        "  benchmark --only=writes,lookups --rounds=11\n"
        "  benchmark --only=release --baseline=last",
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    add = parser.add_argument_group("measurements").add_argument
    add("--only", metavar="SECTION,...", help="run only these sections")
    add(
        "--large",
        action="store_true",
        help="add the section `large`, which stores 10 times as many names as --names",
    )
    add("--rounds", type=int, metavar="N", help="samples per figure (default: 5)")
    add("--seconds", type=float, metavar="S", help="length of a sample (default: 1)")
    add("--names", type=int, metavar="N", help="names to import (default: 1000000)")
    add(
        "--clients",
        type=int,
        metavar="N",
        help="number of clients in the section `fleet`, which also runs with a tenth"
        " of them (default: 5000)",
    )
    add("--smoke", action="store_true", help="use tiny sizes, to test the benchmark")
    add = parser.add_argument_group("comparisons").add_argument
    add(
        "--baseline",
        metavar="RELEASE",
        help="add the section `release`, which compares this build with RELEASE: "
        "`last` for the last release, or the path of a registryd",
    )
    add("--peers", action="store_true", help="also run etcd, Redis and Erlang")
    add("--etcd", type=_path, metavar="PATH", help="run this etcd, 3.5 or later")
    add("--redis", type=_path, metavar="PATH", help="run this redis-server, 7 or later")
    add("--erlang", type=_path, metavar="PATH", help="run this erl, 25 or later")
    add = parser.add_argument_group("files").add_argument
    add(
        "--bin",
        type=_path,
        metavar="DIR",
        help="directory with registryd, registryctl and the load generators "
        "(default: Bazel's output)",
    )
    add(
        "--plot",
        type=_path,
        metavar="FILE",
        help="where the section `open_loop` writes its plot of latency against "
        "throughput (default: latency.svg)",
    )
    return parser


def parse(argv: list[str]) -> argparse.Namespace:
    parser = _parser()
    if parser.parse_args(argv).smoke:
        parser.set_defaults(rounds=1, seconds=0.2, names=2_000, clients=20)
    else:
        parser.set_defaults(rounds=5, seconds=1.0, names=1_000_000, clients=5_000)
    args = parser.parse_args(argv)
    if args.rounds < 1:
        parser.error("--rounds must be at least 1")
    if not 0.1 <= args.seconds <= 300:
        parser.error("--seconds must be between 0.1 and 300")
    if args.names < 1_000:
        parser.error("--names must be at least 1000")
    if args.clients < 20 or args.clients % fleet.INSTANCES:
        parser.error("--clients must be at least 20 and divisible by 10")
    args.sections = [name for name, section in SECTIONS.items() if section.default]
    if args.only is not None:
        names = args.only.split(",")
        args.sections = [one for name in names for one in GROUPS.get(name, [name])]
    if args.large and "large" not in args.sections:
        args.sections.append("large")
    compares_itself = args.only in ("library", "calls", "timers")
    if args.baseline and not compares_itself and "release" not in args.sections:
        args.sections.append("release")
    if "release" in args.sections and not args.baseline:
        parser.error("the section 'release' needs --baseline")
    for name in args.sections:
        if name not in SECTIONS:
            parser.error(f"unknown section '{name}'; choose from {', '.join(SECTIONS)}")
    return args


def _find_release(name: str, binaries: pathlib.Path) -> pathlib.Path:
    released = binaries.parent / "testdata/released" / name / "registryd"
    for path in (released, _path(name)):
        if path.is_file() and os.access(path, os.X_OK):
            return path
    raise BenchmarkError(
        f"the baseline {name} was not found; pass `last`, or the path of a registryd"
    )


def _settings(args: argparse.Namespace) -> Settings:
    runfiles = pathlib.Path("tools").absolute()
    built = runfiles if (runfiles / "registryd").exists() else _path("bazel-bin/tools")
    plot = _path("latency.svg")
    if args.smoke:
        plot = pathlib.Path(tempfile.gettempdir(), plot.name)
    etcd = args.etcd or (args.peers and "etcd")
    redis = args.redis or (args.peers and "redis-server")
    erl = args.erlang or (args.peers and "calls" in args.sections and "erl")
    binaries = args.bin or built
    return Settings(
        binaries=binaries,
        plot=args.plot or plot,
        rounds=args.rounds,
        seconds=args.seconds,
        names=args.names,
        smoke=args.smoke,
        redis=peers.find_redis(str(redis)) if redis else None,
        etcd=peers.find_etcd(str(etcd)) if etcd else None,
        erlang=erlang.find_erlang(str(erl)) if erl else None,
        baseline=_find_release(args.baseline, binaries) if args.baseline else None,
        clients=args.clients,
    )


def _check_requirements(args: argparse.Namespace, settings: Settings) -> None:
    """Reports what is missing before the run, rather than minutes into it."""
    sections = set(args.sections)
    programs = {"calls": "shared_actor_app", "embedded": "app"}
    of_actors = ("actors", "overload", "messages", "timers", "handlers", "subscribers")
    for section in ("library", "fleet", *GROUPS["past"], *of_actors):
        programs[section] = "shared_actor_app"
    for section, program in programs.items():
        if section in sections:
            settings.program(program)
    settings.program("registryctl")
    loadgen = settings.program("loadgen")
    paced = {"bulk", "backup", "steady", "open_loop", "failover", "scaling", "streams"}
    if sections & paced and "--rate" not in run(loadgen, "--help"):
        raise BenchmarkError(f"{loadgen} is too old to have --rate; rebuild it")
    if "large" in sections:
        scaling.check_memory(settings)
    if "open_loop" in sections:
        if settings.plot.is_dir() or not os.access(settings.plot.parent, os.W_OK):
            raise BenchmarkError(f"cannot write {settings.plot}; change --plot")
    for tool, users, required in (
        ("openssl", {"tls"}, True),
        ("wrk", {"http", "scaling"}, args.only and "http" in sections),
        ("gnuplot", {"open_loop"}, args.plot),
    ):
        try:
            if sections & users:
                find_tool(tool, "benchmark")
        except BenchmarkError as error:
            if required:
                raise
            print(f"benchmark: the report will be incomplete: {error}", file=sys.stderr)


def _print_method(settings: Settings, baseline: str | None) -> None:
    version = run(settings.program("registryd"), "--version").splitlines()[0]
    rows = [
        ("Machine", machine.description()),
        ("RaRegistry", f"{version}; source tree at commit {machine.commit()}"),
        ("etcd", settings.etcd.version if settings.etcd else "not run"),
        ("Redis", settings.redis.version if settings.redis else "not run"),
        ("Erlang", settings.erlang.version if settings.erlang else "not run"),
    ]
    if baseline:
        rows.append(("Release", baseline))
    report.paragraph("## Setup and method")
    report.table(["Component", "Description"], rows)
    report.paragraph(
        "Three nodes and the load generator share the cores and the disk, and "
        "communicate over loopback. Writes are durable, lookups are linearizable, and "
        f'values have {VALUE_BYTES} bytes. "64 × 16" means 64 connections with 16 '
        "requests in flight each. Such loads come from `loadgen`, which bypasses the "
        "public library, so they show the nodes' capacity."
    )
    report.paragraph(
        f"The candidates of a comparison alternate in rounds: {settings.rounds} "
        f"in general, {settings.long_rounds} for bulk work and open loops. A sample "
        f"lasts {settings.seconds:g} s, or half as long for the library, calls, a "
        "single client, TLS and embedded nodes. "
        "Each figure is a median, followed by the minimum and maximum; "
        "a figure without a range is a single sample, and has no ratio. Ratios are "
        "computed within each round, so their median can differ from the ratio of the "
        "medians."
    )
    report.paragraph(
        "CPU time per request is the sum over all servers, plus that of the load "
        "generator. A ratio is marked as limited by a load generator if the generator "
        f"used {cpu.SATURATED:.0%} of its only thread or, with several threads, "
        f"{cpu.SATURATED:.0%} of half the cores. Such a ratio partly compares the "
        "generators, so compare the servers' CPU times instead."
    )
    if settings.smoke:
        report.paragraph("**This is a smoke test. Its figures are not meaningful.**")


def _run(args: argparse.Namespace) -> None:
    # The caller's environment must not reconfigure a server or redirect a client.
    for name in list(os.environ):
        if name.startswith(("RAREGISTRY_", "ETCD_")) or name.lower().endswith("_proxy"):
            del os.environ[name]
    _, files = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (files, files))
    settings = _settings(args)
    _check_requirements(args, settings)
    _print_method(settings, args.baseline)
    machine.touch_memory(3_000 * settings.names)
    short = dataclasses.replace(settings, seconds=settings.seconds / 2)
    for name in args.sections:
        section, start = SECTIONS[name], time.monotonic()
        report.paragraph(f"## {section.title}")
        if rows := section.measure(short if section.short_samples else settings):
            report.comparisons(rows)
        seconds = time.monotonic() - start
        print(f"benchmark: {name} took {seconds:.1f} s", file=sys.stderr)


def main(argv: list[str]) -> int:
    args = parse(argv)
    return supervise(lambda: _run(args))
