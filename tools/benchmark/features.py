"""The cost of optional features, compared with a cluster that does not use them."""

import contextlib
import os
import shutil
import socket
import subprocess
import time
from collections.abc import Sequence

from authority import Authority
from benchmark import report
from benchmark.deployment import Deployment, Load
from benchmark.processes import BenchmarkError
from benchmark.report import Comparison
from benchmark.settings import Settings
from benchmark.stats import alternate
from cluster import Node

LOADS = (Load("lookup", 16, 1), Load("lookup", 16, 16), Load("register", 16, 64))


def _compare(
    cluster: Deployment, name: str, baseline: Deployment, loads: Sequence[Load] = LOADS
) -> list[Comparison]:
    rows = []
    rounds = cluster.settings.rounds
    for load in loads[-1:] if cluster.settings.smoke else loads:
        ours, theirs = alternate(rounds, cluster.rate(load), baseline.rate(load))
        rows.append(Comparison(str(load), ours, name, theirs))
    return rows


def http(settings: Settings) -> list[Comparison]:
    if not shutil.which("wrk"):
        report.paragraph("HTTP was not measured, because wrk is not installed.")
        return []
    rows = []
    with Deployment(settings) as cluster:
        cluster.import_names(settings.keys)
        for load in (Load("lookup", 64, 1), Load("register", 64, 1)):
            ours, binary = alternate(
                settings.rounds,
                lambda: cluster.measure_http(load).rate,
                cluster.rate(load),
            )
            rows.append(Comparison(str(load), ours, "binary protocol", binary))
    report.paragraph("`wrk` sends requests to the leader over persistent connections.")
    return rows


def tls(settings: Settings) -> list[Comparison]:
    report.paragraph("Both the clients and the connections between nodes use TLS.")
    with Deployment(settings) as plain:
        files = Authority(plain.directory, "ca").issue("member")
        config = f"peer_tls = {files}\nclient_tls = {files}\n"
        with Deployment(settings, config) as secure:
            secure.client_env["RAREGISTRY_TLS"] = str(files)
            return _compare(secure, "plaintext", plain)


def accounts(settings: Settings) -> list[Comparison]:
    with Deployment(settings) as plain, Deployment(settings) as secure:
        admin = secure.administrator(secure.extra_config)
        _, account = secure.ask("PUT", "accounts/a?allow=write:*", secret=admin)
        secure.client_env["RAREGISTRY_SECRET"] = account["secret"]
        return _compare(secure, "no accounts", plain)


def recorder(settings: Settings) -> list[Comparison]:
    with Deployment(settings) as on, Deployment(settings, "recorder_mib = 0\n") as off:
        return _compare(on, "no recorder", off, LOADS[-1:])


class EmbeddedDeployment(Deployment):
    """Each node is a `Member` in the application tools/acceptance/member/app.cc."""

    def start(self, node: str, program: str = "") -> Node:
        config = self.directory / f"n{node}.conf"
        env = os.environ | {"RAREGISTRY_CONFIG": str(config)}
        app = self.settings.program("app")
        self.nodes[node] = Node(app, config, env=env, stdin=subprocess.PIPE)
        process = self.nodes[node].process
        assert process.stdin and process.stdout
        print("member\nerror", file=process.stdin, flush=True)
        process.stdout.readline()
        if (status := process.stdout.readline().strip()) not in ("ok", "waiting"):
            raise BenchmarkError(f"the embedded node did not start: {status}")
        return self.nodes[node]


def embedded(settings: Settings) -> list[Comparison]:
    report.paragraph(
        "Three applications each embed a `Member`. A fourth process generates the load."
    )
    with Deployment(settings) as plain, EmbeddedDeployment(settings) as cluster:
        return _compare(cluster, "`registryd`", plain, (LOADS[0], LOADS[-1]))


def streams(settings: Settings) -> list[Comparison]:
    count = settings.keys
    load = Load("register", 16, 1)
    request = b"GET /v1/changes/idle?output=stream HTTP/1.1\r\nHost: localhost\r\n\r\n"

    def measure(count: int) -> tuple[float, float, float]:
        with Deployment(settings) as cluster, contextlib.ExitStack() as stack:
            cluster.ctl("create", "idle", "--kind=unique")
            leader, follower, _ = cluster.roles()

            def connect(node: str) -> socket.socket:
                address = ("127.0.0.1", cluster.http[node])
                return stack.enter_context(socket.create_connection(address, 60))

            for n in range(count):
                # Spread over two nodes, to stay within the descriptor limit.
                stream = connect(leader if n < 8_900 else follower)
                stream.sendall(request)
                if not (status := stream.recv(12)).endswith(b"200"):
                    raise BenchmarkError(f"an event stream was refused: {status!r}")
            silent = [connect(leader) for _ in range(count // 10)]
            with cluster.writing(load) as stop:
                for _ in range(2):
                    if silent:
                        silent[-1].send(b"G")
                    time.sleep(settings.seconds)
                sample = stop()
            memory = cluster.resident_mb()
        return sample.rate, sample.p99_us, memory

    ours, plain = alternate(settings.rounds, lambda: measure(count), lambda: measure(0))
    report.paragraph(
        f"{count:,} idle event streams and {count // 10:,} other HTTP connections are "
        "open. One connection sends its request a byte at a time."
    )
    columns = zip((str(load), "p99, µs", "Node memory, MB"), zip(*ours), zip(*plain))
    return [Comparison(name, a, "no streams", b) for name, a, b in columns]
