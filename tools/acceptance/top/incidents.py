"""Each incident starts, yields its culprit, and then repairs itself."""

import dataclasses
import functools
import signal
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from typing import Any

from cluster import until
from stage import APP, Link, Stage

BUSY_SECONDS = 12  # more than two reports of each host
RATE_SECONDS = 10  # over which rates are averaged
MAIN_CLIENT = "% of all requests."
FLOOD_FACTOR = 10  # by which a flooding client exceeds the next one


@dataclasses.dataclass
class Culprit:
    words: list[str]  # that the screen must contain
    is_named: Callable[[Any], bool]  # by the JSON output


def warning(kind: str, *words: str) -> Culprit:
    def is_named(top: Any) -> bool:
        texts = [one["text"] for one in top["warnings"] if one["kind"] == kind]
        return any(all(word in text for word in words) for text in texts)

    return Culprit([kind, *words], is_named)


def flooding(stage: Stage, client: str) -> Culprit:
    """Without a quota, the node serves the flood, and need not warn of it."""
    full_rate_at = time.monotonic() + RATE_SECONDS

    def stands_out(top: Any) -> bool:
        if time.monotonic() < full_rate_at:
            return False
        rates = [row["requests_per_second"] for row in top["clients"]]
        if not rates or client not in top["clients"][0]["client"]:
            return False
        return bool(rates[0] >= FLOOD_FACTOR * max([10, *rates[1:2]]))

    if stage.options.quota:
        return warning("flood", client)
    return Culprit([f"The client {client}", MAIN_CLIENT], stands_out)


def hot_key(stage: Stage) -> Iterator[Culprit]:
    actor_type, key = stage.random.choice(stage.types), stage.new_name()
    caller = stage.call(actor_type, key, per_second=1000, request=5)
    yield warning("hot_key", actor_type, key + "0", caller.name)
    caller.kill()


def slow_handler(stage: Stage) -> Iterator[Culprit]:
    actor_type, key = stage.random.choice(stage.types), stage.new_name()
    caller = stage.call(actor_type, key, request=800)
    yield warning("slow_handler", actor_type, key + "0", "update")
    caller.kill()


def hung_handler(stage: Stage) -> Iterator[Culprit]:
    actor_type, key = stage.random.choice(stage.types), stage.new_name()
    caller = stage.call(actor_type, key, request=3_600_000)
    yield warning("hung_handler", actor_type, key + "0", "update")
    for program in (caller, *stage.hosts[actor_type]):
        program.kill()
    stage.hosts[actor_type] = stage.start_hosts(actor_type)


def binary_flood(stage: Stage) -> Iterator[Culprit]:
    client = stage.start(APP, "lookup", stage.registry, 1000)
    yield flooding(stage, client.name)
    client.kill()


def http_flood(stage: Stage) -> Iterator[Culprit]:
    source = f"127.0.0.{stage.random.randint(100, 250)}"
    port = stage.random.choice(list(stage.cluster.http.values()))
    script = "tools/acceptance/top/http_flood.py"
    path = f"/v1/names/{stage.registry}/config"
    client = stage.start(sys.executable, script, source, port, path)
    yield flooding(stage, source)
    client.kill()


def slow_link(stage: Stage) -> Iterator[Culprit]:
    node = stage.random.choice(stage.cluster.roles()[1:])
    stage.links[node].delay = 0.08
    yield warning("slow_link", f"n{node}")
    stage.links[node].delay = 0


def slow_disk(stage: Stage) -> Iterator[Culprit]:
    node = stage.random.choice(stage.cluster.initial_members)
    stage.slow_disk_file(node).touch()
    yield warning("slow_disk", f"n{node}")
    stage.slow_disk_file(node).unlink()


def full_host(stage: Stage) -> Iterator[Culprit]:
    actor_type = stage.new_name()
    host = stage.start(APP, "volatile", actor_type, 20)
    stage.call(actor_type, "k", keys=60, per_second=20)
    yield warning("host_full", actor_type, host.name)
    stage.start(APP, "volatile", actor_type, 1000)


def frozen_hosts(stage: Stage) -> Iterator[Culprit]:
    actor_type = stage.random.choice(stage.types)
    for host in stage.hosts[actor_type]:
        host.process.send_signal(signal.SIGSTOP)
    yield warning("no_host", actor_type)
    for host in stage.hosts[actor_type]:
        host.process.send_signal(signal.SIGCONT)


def full_memory(stage: Stage) -> Iterator[Culprit]:
    actor_type = stage.new_name()
    host = stage.start(APP, "durable", actor_type)
    caller = stage.call(actor_type, "k", 1500, 80, "store", 60_000)
    until(lambda: "failed: " in caller.log.read_text())  # Cheaper than the metrics.
    until(lambda: stage.cluster.metrics(stage.cluster.roles()[0])["records_full"])
    yield warning("memory", actor_type)
    caller.kill()
    host.stop()
    flags = ("--all", "--force", "--timeout=60s")
    stage.cluster.ctl("records", "delete", actor_type, *flags)


def busy(stage: Stage) -> Iterator[Culprit]:
    """No incident: four clients look up as fast as they can, beside many calls."""
    programs = [stage.call(name, "k", 300, 500) for name in stage.types]
    programs += [stage.start(APP, "lookup", stage.registry, 4) for _ in range(4)]
    end = time.monotonic() + BUSY_SECONDS
    while time.monotonic() < end:
        assert stage.is_quiet(top := stage.summary()), top
        time.sleep(1)
    yield Culprit(
        [] if stage.options.loaded_machine else ["No warnings. NODE"],
        lambda top: any(row["client"] == programs[-1].name for row in top["clients"]),
    )
    for program in programs:
        program.kill()


def lost_majority(stage: Stage) -> Iterator[Culprit]:
    nodes = stage.random.sample(stage.cluster.initial_members, 2)
    for node in nodes:
        stage.cluster.end(node)
    parts = [warning("no_leader"), *(warning("unreachable", f"n{n}") for n in nodes)]
    yield Culprit(
        [word for part in parts for word in part.words],
        lambda top: all(part.is_named(top) for part in parts),
    )
    for node in nodes:
        stage.start_node(node)


def distant_viewer(stage: Stage) -> Iterator[Culprit]:
    """No incident: --timeout covers a long way, and the viewer has a name."""
    link = Link(stage.cluster.clients["1"])
    link.delay = 1.1
    far = f"--endpoints={link.endpoint}"
    run = functools.partial(subprocess.run, capture_output=True, text=True)
    command = [stage.cluster.ctl_command()[0], far, "top", "--output=json"]
    assert link.endpoint in run([*command, "--timeout=100ms"]).stdout
    assert "registryctl" in run([*command, "--timeout=10s"]).stdout
    yield Culprit([], lambda top: link.delay > 0)
    link.delay = 0


INCIDENTS = {
    incident.__name__: incident
    for incident in (
        *(hot_key, slow_handler, hung_handler, binary_flood, http_flood),
        *(slow_link, slow_disk, full_host, frozen_hosts, full_memory),
        *(busy, lost_majority, distant_viewer),
    )
}
