"""All kinds of client compete for the same locks on a real cluster under faults.

The exit code is 0 if the run passes and 1 if it fails. See README.md.
"""

import argparse
import collections
import functools
import os
import pathlib
import random
import sys
import time

import supervisor
from checker import Checker
from faults import Faults, suspect_locks
from journal import Failure, Journal, Violated
from lossy_proxy import LossyProxy
from network import Namespaces, Network
from observer import Observer
from processes import BINARY_KINDS, HERE, KEYS, KINDS, Client, Node, Setting
from processes import start_nodes

ROOT = HERE.parents[2]  # of the source tree, or of Bazel's runfiles
# The shortest lease with which a frozen leader costs no lock
# (docs/reference/registryctl.md).
LEASE = 2.0


def existing_path(text: str) -> str:
    path = pathlib.Path(os.environ.get("RAREGISTRY_CALLER_DIR", ""), text).absolute()
    if not path.exists():
        raise argparse.ArgumentTypeError(f"{path} does not exist")
    return str(path)


def parse_arguments() -> argparse.Namespace:
    in_bazel = (ROOT / "tools/registryd").exists()
    parser = argparse.ArgumentParser(description=__doc__)
    add = parser.add_argument
    add("--seconds", type=float, default=5, help="how long faults are injected (5)")
    add("--seed", type=int, help="seed for faults and clients (default: random)")
    add(
        "--programs",
        type=existing_path,
        default=str(ROOT / ("tools" if in_bazel else "bazel-bin/tools")),
        help="the directory with registryd and registryctl (those that Bazel built)",
    )
    add(
        "--cpp-worker",
        type=existing_path,
        help="the C++ client (acceptance/locks/cpp_worker below --programs)",
    )
    add(
        "--python-package",
        type=existing_path,
        default=str(ROOT / "net/python"),
        help="a wheel, or the directory that contains `raregistry` (net/python)",
    )
    add(
        "--network",
        choices=("auto", "namespaces", "loopback"),
        default="auto",
        help="partitions need namespaces; auto uses them if they are available",
    )
    add(
        "--kinds",
        nargs="+",
        choices=KINDS,
        default=KINDS,
        help="the kinds of client that compete (all)",
    )
    add(
        "--expect-violation",
        action="store_true",
        help="pass only if the checker reports a violation",
    )
    arguments = parser.parse_args()
    if arguments.seed is None:
        arguments.seed = random.randrange(1_000_000)
    if arguments.cpp_worker is None:
        arguments.cpp_worker = f"{arguments.programs}/acceptance/locks/cpp_worker"
    programs = [f"{arguments.programs}/{name}" for name in ("registryd", "registryctl")]
    for program in (*programs, arguments.cpp_worker):
        if not os.access(program, os.X_OK):
            parser.error(f"{program} is not a program")
    return arguments


def open_network(choice: str) -> Network:
    if choice != "loopback" and Namespaces.available():
        return Namespaces()
    if choice == "namespaces":
        raise Failure("network namespaces are not available")
    print("The run uses loopback instead of network namespaces, without partitions.")
    return Network()


def make_proxies(
    setting: Setting, nodes: list[Node], observer: Observer
) -> list[LossyProxy]:
    """Returns a proxy for each HTTP port, and then one for the binary protocol."""

    def to_http(node: Node) -> LossyProxy:
        return LossyProxy(setting, lambda: node, node.http_port)

    # A follower would redirect the client to the leader, past the proxy.
    to_leader = LossyProxy(setting, lambda: observer.leader, nodes[0].client_port)
    return [*map(to_http, nodes), to_leader]


def make_clients(
    setting: Setting, nodes: list[Node], proxies: list[LossyProxy]
) -> list[Client]:
    """Of each kind, one client connects directly and one through a proxy."""
    http = {
        "direct": [f"{node.host}:{node.http_port}" for node in nodes],
        "proxied": [proxy.endpoint for proxy in proxies[:-1]],
    }
    binary = {
        "direct": [f"{node.host}:{node.client_port}" for node in nodes],
        "proxied": [proxies[-1].endpoint],
    }
    clients: list[Client] = []
    for kind in setting.kinds:
        for route, endpoints in (binary if kind in BINARY_KINDS else http).items():
            first = len(clients) % len(endpoints)
            rotated = ",".join(endpoints[first:] + endpoints[:first])
            client = Client(setting, kind, route, rotated)
            if route == "proxied" and isinstance(setting.network, Namespaces):
                setting.network.forbid((client.host, node.host) for node in nodes)
            clients.append(client)
    return clients


def await_progress(journal: Journal, clients: list[Client], turns: int) -> None:
    """From now on, every client must get a lock this often, and find it valid."""
    before = journal.read(lambda checker: checker.turns.copy())

    def idle(checker: Checker) -> str:
        names = [
            client.name
            for client in clients
            if checker.turns[client.identity] < before[client.identity] + turns
        ]
        return f"these clients have made no progress: {names}" if names else ""

    journal.wait(idle)


def await_free_locks(journal: Journal) -> None:
    now = journal.read(lambda checker: checker.position)

    def taken(checker: Checker) -> str:
        keys = [key for key in KEYS if checker.free_at.get(key, 0) <= now]
        return f"the locks {keys} are taken although all clients are dead" * bool(keys)

    journal.wait(taken)


def turns_by_name(checker: Checker) -> collections.Counter[str]:
    turns: collections.Counter[str] = collections.Counter()
    for identity, count in checker.turns.items():
        turns[identity.partition(".")[0]] += count
    return turns


def listed(counts: collections.Counter[str]) -> str:
    return ", ".join(f"{name} {count}" for name, count in sorted(counts.items()))


def compete(setting: Setting, seconds: float) -> None:
    journal = setting.journal
    nodes = start_nodes(setting)
    observer = Observer(setting, nodes)
    proxies = make_proxies(setting, nodes, observer)
    clients = make_clients(setting, nodes, proxies)

    def watch_processes() -> None:
        while True:
            for group in (*nodes, *clients):
                group.check_running()
            time.sleep(0.2)

    journal.in_background(watch_processes)
    journal.wait(lambda _: "" if observer.cluster_version else "no node leads")
    for client in clients:
        client.start()
    await_progress(journal, clients, turns=3)
    faults = Faults(setting, nodes, clients, observer)
    faults.run(seconds)
    await_progress(journal, clients, turns=1)
    journal.wait(suspect_locks)
    for client in clients:
        client.kill()
    await_free_locks(journal)
    print(f"Cluster version: {observer.cluster_version}")
    closed = sum(proxy.connections_closed for proxy in proxies)
    print(f"Faults: {listed(faults.counts)}; the proxy closed {closed}")
    print(f"Turns: {listed(journal.read(turns_by_name))}")
    print(f"Checks that returned true: {journal.read(lambda c: c.valid_checks)}")


def run(arguments: argparse.Namespace, directory: pathlib.Path) -> int:
    print(f"Seed {arguments.seed}, {arguments.seconds:g} s, in {directory}", flush=True)
    try:
        # A process can enter a user namespace only while it has no other thread.
        network = open_network(arguments.network)
    except Failure as failure:
        print(failure)
        return 2
    setting = Setting(
        registryd=f"{arguments.programs}/registryd",
        registryctl=f"{arguments.programs}/registryctl",
        cpp_worker=arguments.cpp_worker,
        python_package=arguments.python_package,
        kinds=arguments.kinds,
        seed=arguments.seed,
        lease=LEASE,
        directory=directory,
        network=network,
        journal=Journal(directory / "events.log"),
    )
    try:
        compete(setting, arguments.seconds)
    except Failure as failure:
        if isinstance(failure, Violated) and arguments.expect_violation:
            print(f"PASSED: the run has found the expected violation: {failure}")
            return 0
        print(f"The last events:\n{setting.journal.last_events(60)}")
        print(f"FAILED: {failure}\nAll events, logs and data are in {directory}")
        return supervisor.FAILED
    if arguments.expect_violation:
        print("FAILED: the run has found no violation")
        return supervisor.FAILED
    print("PASSED")
    return 0


if __name__ == "__main__":
    sys.exit(supervisor.supervise(functools.partial(run, parse_arguments())))
