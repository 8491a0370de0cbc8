"""Calls to servers and actors, beside a release and Erlang."""

import contextlib
import functools
import itertools

from benchmark import erlang, library, processes, report
from benchmark.actors import IN_FLIGHT
from benchmark.deployment import App, Deployment
from benchmark.settings import Settings
from benchmark.stats import alternate

ERLANG = "Erlang"
KINDS = {
    "name": "By name",
    "volatile": "Volatile actor",
    "read": "Durable read",
    "write": "Durable write",
}
PLACES = {"far": "between processes", "near": "within a process"}


def _serve(host: App, caller: App) -> App:
    host.command("serve", "far")
    caller.command("serve", "near")
    return caller


def _sample(
    settings: Settings, pids: list[int], command: tuple[object, ...], caller: App
) -> float:
    caller.command(*command, f"{settings.warmup:f}")
    result = caller.command(*command, f"{settings.seconds:f}")
    if "write" in command:
        processes.settle(pids)
    return result.get("p50_us") or result["calls"] / result["seconds"]


def _measure(settings: Settings, stack: contextlib.ExitStack) -> library.Rows:
    callers: dict[str, App] = {}
    pids: list[int] = []
    for name, baseline in library.builds(settings).items():
        cluster = stack.enter_context(Deployment(settings, baseline=baseline))
        pids += cluster.pids
        host = stack.enter_context(cluster.library_app("calls"))
        callers[name] = _serve(host, stack.enter_context(cluster.library_app("calls")))
    if settings.erlang:
        callers[ERLANG] = _serve(*erlang.start_nodes(stack, settings.erlang))
    keys = 20 if settings.smoke else 1_000
    rows: library.Rows = {}
    for kind, place in itertools.product(KINDS, PLACES):
        systems = [name for name in callers if kind == "name" or name != ERLANG]
        commands: dict[str, tuple[object, ...]] = {
            "p50 of one call, µs": ("call", kind, place),
            f"calls/s, {IN_FLIGHT} in flight": ("calls", kind, place, keys, IN_FLIGHT),
        }
        for figure, command in commands.items():
            sample = functools.partial(_sample, settings, pids, command)
            candidates = (functools.partial(sample, callers[one]) for one in systems)
            samples = alternate(settings.rounds, *candidates)
            name = f"{KINDS[kind]}, {PLACES[place]}: {figure}"
            rows[name] = dict(zip(systems, samples))
    return rows


def paths(settings: Settings) -> None:
    with contextlib.ExitStack() as stack:
        rows = _measure(settings, stack)
    report.paragraph(
        "One `raregistry::Client` calls a server or actors, which run in another "
        "process or in the same `Client`. Calls in flight go to one server, or to "
        "1,000 actors. Erlang runs `gen_server:call` by a global name, with a process "
        "for each call in flight. A ratio is the result divided by the column to the "
        "ratio's left."
    )
    library.print_rows(rows)
