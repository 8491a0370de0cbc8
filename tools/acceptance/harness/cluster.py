"""Three members with HTTP ports, for tests."""

import contextlib
import http.client
import json
import os
import pathlib
import queue
import signal
import socket
import subprocess
import tempfile
import threading
import time
import urllib.request
from typing import Any, Callable, Optional


PATIENCE = 60


def free_ports(count: int) -> list[int]:
    sockets = [socket.socket() for _ in range(count)]
    for one in sockets:
        one.bind(("127.0.0.1", 0))
    ports = [one.getsockname()[1] for one in sockets]
    for one in sockets:
        one.close()
    return ports


class Node:
    """A member, whose log can be waited for."""

    def __init__(self, registryd: str, config: pathlib.Path, **options: Any) -> None:
        self.process = subprocess.Popen(
            [registryd, f"--config={config}"],
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            text=True,
            **options,
        )
        self.lines: queue.Queue[str] = queue.Queue()
        self.reader = threading.Thread(target=self._read)
        self.reader.start()

    def _read(self) -> None:
        assert self.process.stderr is not None
        for line in self.process.stderr:
            self.lines.put(line)
        self.lines.put("")

    def hears(self, words: str) -> str:
        """The next line with these words."""
        line = " "
        while line and words not in line:
            line = self.lines.get(timeout=PATIENCE)
        assert line, f"ended without saying {words}"
        return line

    def reload(self) -> str:
        self.process.send_signal(signal.SIGHUP)
        return self.hears("SIGHUP")

    def end(self) -> None:
        self.process.kill()
        self.process.wait()
        self.reader.join()
        for stream in (self.process.stdout, self.process.stderr):
            assert stream is not None
            stream.close()


def until(holds: Callable[[], Any]) -> Any:
    """For what no event tells, such as a metric: the first value that is true."""
    deadline = time.monotonic() + PATIENCE
    while not (value := holds()):
        assert time.monotonic() < deadline, "it does not happen"
        time.sleep(0.02)
    return value


class Cluster:
    """`http`: the ports, by node. `more`: further lines for their configuration.

    `released`: the program is of a release that knows none of these keys.
    `size`: the number of members, at most three.
    """

    def __init__(
        self,
        registryd: str,
        registryctl: str,
        more: str = "",
        released: bool = False,
        size: int = 3,
    ) -> None:
        self._registryctl = registryctl
        self._folder = tempfile.TemporaryDirectory()
        self.folder = pathlib.Path(self._folder.name)
        ports = free_ports(9)
        self._members = "123"[:size]
        self.peers = dict(zip(self._members, ports[:3]))
        self.clients = dict(zip(self._members, ports[3:6]))
        self.http = dict(zip(self._members, ports[6:]))
        self.endpoints = ",".join(f"127.0.0.1:{port}" for port in self.clients.values())
        self.nodes: dict[str, Node] = {}
        for node in self._members:
            self.configure(node, more, released)
            subprocess.run(
                [registryd, "format", f"--config={self.folder}/n{node}.conf"],
                check=True,
                stdout=subprocess.DEVNULL,
            )
            self.start(node, registryd)

    def configure(self, node: str, more: str = "", released: bool = False) -> None:
        cluster = ",".join(
            f"{n}=127.0.0.1:{self.peers[n]}/127.0.0.1:{self.clients[n]}"
            for n in self._members
        )
        text = (
            f"data_dir = {self.folder}/n{node}\nnode = {node}\ncluster_token = t\n"
            f"cluster = {cluster}\n"
        )
        if not released:
            text += (
                f"http_listen = localhost:{self.http[node]}\nfounding_wait_ms = 0\n"
                "http_names = registry.example.com\n"
            )
        (self.folder / f"n{node}.conf").write_text(text + more)

    def start(self, node: str, registryd: str) -> None:
        self.nodes[node] = Node(registryd, self.folder / f"n{node}.conf")
        output = self.nodes[node].process.stdout
        assert output is not None
        assert output.readline().startswith("ready "), self.nodes[node].hears(":")

    def reload(self, node: str, more: str) -> None:
        self.configure(node, more)
        said = self.nodes[node].reload()
        assert "changed: " in said and "restart" not in said, said

    def close(self) -> None:
        for node in tuple(self.nodes):
            self.end(node)
        self._folder.cleanup()

    def end(self, node: str, how: int = signal.SIGKILL) -> None:
        self.nodes[node].process.send_signal(how)
        self.nodes[node].process.wait()
        self.nodes.pop(node).end()

    def ctl(
        self, *args: str, text: Optional[str] = None, code: int = 0, secret: str = ""
    ) -> str:
        """What it prints; its complaint, if it is expected to fail."""
        patient = not any(word.startswith("--timeout") for word in args)
        run = subprocess.run(
            [self._registryctl, f"--endpoints={self.endpoints}"]
            + ["--timeout=30s"] * patient
            + list(args),
            input=text,
            env=os.environ | {"RAREGISTRY_SECRET": secret},
            check=False,
            capture_output=True,
            text=True,
        )
        assert run.returncode == code, f"{args}: {run.returncode} {run.stderr}"
        return run.stderr if code else run.stdout

    def administrator(self, more: str = "") -> str:
        """The secret of `admin`, whose hash all members take by a reload."""
        made = json.loads(self.ctl("account", "secret", "--offline", "--output=json"))
        line = f"admin_secret_sha256 = {made['admin_secret_sha256']}\n"
        for node in self.nodes:
            self.reload(node, more + line)
        until(lambda: self.ask("GET", "accounts", secret=made["secret"])[0] == 200)
        return str(made["secret"])

    def send(
        self, method: str, path: str, body: str = "", node: str = "1", secret: str = ""
    ) -> http.client.HTTPConnection:
        """A request for a path below /v1, whose answer is not read yet."""
        link = http.client.HTTPConnection("localhost", self.http[node], PATIENCE)
        headers = {"Authorization": f"Bearer {secret}"} if secret else {}
        link.request(method, f"/v1/{path}", body or None, headers)
        return link

    def ask(self, *request: str, **more: str) -> tuple[int, Any]:
        """As `send`: the status, and the JSON of the answer."""
        with contextlib.closing(self.send(*request, **more)) as link:
            answer = link.getresponse()
            return answer.status, json.load(answer)

    def metrics(self, node: str) -> dict[str, float]:
        """By series, without the prefix raregistry_."""
        url = f"http://localhost:{self.http[node]}/metrics"
        with urllib.request.urlopen(url) as answer:
            lines = [line.decode().split() for line in answer if line[:1] != b"#"]
        return {name.removeprefix("raregistry_"): float(n) for name, n in lines}

    def roles(self) -> list[str]:
        """The nodes that run, the leader first."""
        leads = until(lambda: [n for n in self.nodes if self.metrics(n).get("leader")])
        return sorted(self.nodes, key=lambda node: node not in leads)

    def get(self, path: str, node: str = "1") -> Any:
        url = f"http://localhost:{self.http[node]}{path}"
        with urllib.request.urlopen(url) as answer:
            return json.load(answer)
