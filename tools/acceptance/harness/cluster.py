"""Runs real nodes on loopback addresses, and sends them requests."""

from __future__ import annotations

import contextlib
import http.client
import json
import os
import pathlib
import queue
import re
import signal
import subprocess
import tempfile
import threading
import time
import urllib.request
from collections.abc import Callable, Iterable, Mapping
from typing import Any

from ports import free_ports

# Bazel starts a test in its runfiles directory.
REGISTRYD, REGISTRYCTL = "tools/registryd", "tools/registryctl"
TIMEOUT = 60  # This limit, in seconds, only ends a test that hangs.
PIPES: dict[str, Any] = {"stdout": subprocess.PIPE, "stderr": subprocess.PIPE}


def until(condition: Callable[[], Any]) -> Any:
    """Polls for a change that raises no event, and returns the first true value."""
    deadline = time.monotonic() + TIMEOUT
    while not (value := condition()):
        assert time.monotonic() < deadline, f"still false after {TIMEOUT} s"
        time.sleep(0.02)
    return value


def freeze(process: subprocess.Popen[Any]) -> None:
    """Sends SIGSTOP, and waits until all threads have stopped, which takes time."""
    process.send_signal(signal.SIGSTOP)
    os.waitid(os.P_PID, process.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)


def config_text(settings: Mapping[str, object]) -> str:
    """Formats a configuration file. A setting whose value is None is left out."""
    return "".join(f"{k} = {v}\n" for k, v in settings.items() if v is not None)


class Node:
    """The process of a node. `options` are passed to Popen.

    `log` collects the diagnostic log, unless `options` redirect standard error.
    """

    def __init__(
        self, program: str, config: pathlib.Path | None, **options: Any
    ) -> None:
        argv = [program, f"--config={config}"] if config else [program]
        self.process = subprocess.Popen(argv, text=True, **(PIPES | options))
        self.log: list[str] = []
        self._unread: queue.Queue[str] = queue.Queue()
        self._reader = threading.Thread(target=self._read)
        self._reader.start()

    def _read(self) -> None:
        for line in self.process.stderr or ():
            self.log.append(line)
            self._unread.put(line)
        self._unread.put("")

    def await_ready(self) -> None:
        assert self.process.stdout is not None
        assert self.process.stdout.readline().startswith("ready "), self.await_log(":")

    def await_log(self, text: str) -> str:
        """Skips to the next line of the log that contains `text`, and returns it."""
        line = " "
        while line and text not in line:
            line = self._unread.get(timeout=TIMEOUT)
        assert line, f"the node exited without logging {text!r}"
        return line

    def reload(self, expected: str = "SIGHUP") -> str:
        """Sends SIGHUP, and returns the next log line that contains `expected`."""
        self.process.send_signal(signal.SIGHUP)
        return self.await_log(expected)

    def end(self, how: int = signal.SIGKILL) -> None:
        self.process.send_signal(how)
        self.process.wait()
        self._reader.join()
        self.process.__exit__(None, None, None)  # closes the pipes


class Cluster:
    """The nodes "1" to `size`, with their files in a temporary `directory`.

    Unless `start` is false, the nodes are configured with `more`,
    formatted and started. `settings` apply to every later `configure` as well.
    `ctl_timeout` is the default `--timeout` of registryctl; None omits the flag.
    """

    def __init__(
        self,
        registryd: str = REGISTRYD,
        registryctl: str = REGISTRYCTL,
        more: str = "",
        size: int = 3,
        *,
        start: bool = True,
        host: str = "127.0.0.1",
        ctl_timeout: int | None = 30,
        settings: Mapping[str, object] | None = None,
    ) -> None:
        self.registryd, self.registryctl = registryd, registryctl
        self._host, self._ctl_timeout = host, ctl_timeout
        self._shared_settings = dict(settings or {})
        self._temporary = tempfile.TemporaryDirectory()
        self.directory = pathlib.Path(self._temporary.name)
        self.nodes: dict[str, Node] = {}  # the running nodes
        self.peer_hosts: dict[str, str] = {}
        # These three hold the ports of each node.
        self.peers: dict[str, int] = {}
        self.clients: dict[str, int] = {}
        self.http: dict[str, int] = {}
        self.initial_members = [str(number + 1) for number in range(size)]
        self.reserve(*self.initial_members)
        self.endpoints = self.endpoints_of(self.initial_members)
        for node in self.initial_members if start else ():
            self.configure(node, more)
            self.format(node)
            self.launch(node, registryd)
        for process in self.nodes.values():
            process.await_ready()

    def close(self) -> None:
        self.end_all()
        self._temporary.cleanup()

    def reserve(self, *nodes: str) -> None:
        """Chooses the addresses of further nodes."""
        tables = (self.peers, self.clients, self.http)
        for node in nodes:
            self.peer_hosts[node] = self._host
            for table in tables:
                (table[node],) = free_ports(1)

    def address(self, node: str) -> str:
        """Returns the peer address and the client address, as PEER/CLIENT."""
        return f"{self.peer_hosts[node]}:{self.peers[node]}/{self.endpoints_of([node])}"

    def entries(self, nodes: Iterable[str]) -> str:
        """Lists nodes in the syntax of the `cluster` setting and of `member add`."""
        return ",".join(f"{node}={self.address(node)}" for node in nodes)

    def endpoints_of(self, nodes: Iterable[str]) -> str:
        return ",".join(f"{self._host}:{self.clients[node]}" for node in nodes)

    def config(self, node: str) -> pathlib.Path:
        return self.directory / f"n{node}.conf"

    def configure(self, node: str, /, more: str = "", **settings: object) -> None:
        """Replaces the node's configuration file.

        `settings` override the defaults, and `more` is appended as text.
        """
        defaults: dict[str, object] = {
            "data_dir": self.directory / f"n{node}",
            "node": node,
            "cluster_token": "t",
            "cluster": self.entries(self.initial_members),
            "http_listen": f"localhost:{self.http[node]}",
            "http_names": "registry.example.com",
            "founding_wait_ms": 0,
        }
        text = config_text(defaults | self._shared_settings | settings)
        self.config(node).write_text(text + more)

    def run_registryd(
        self, node: str, *args: str, program: str = ""
    ) -> subprocess.CompletedProcess[str]:
        """Runs registryd with the node's configuration until it exits."""
        argv = [program or self.registryd, *args, f"--config={self.config(node)}"]
        return subprocess.run(argv, text=True, timeout=TIMEOUT, **PIPES)

    def format(self, node: str, *flags: str, program: str = "") -> None:
        result = self.run_registryd(node, "format", *flags, program=program)
        assert result.returncode == 0, result.stderr

    def launch(self, node: str, program: str = "") -> Node:
        """Starts the node's process without waiting for it."""
        self.nodes[node] = Node(program or self.registryd, self.config(node))
        return self.nodes[node]

    def start(self, node: str, program: str = "") -> Node:
        self.launch(node, program).await_ready()
        return self.nodes[node]

    def reload(self, node: str, more: str) -> None:
        """Applies a new configuration, which must not need a restart."""
        self.configure(node, more)
        line = self.nodes[node].reload()
        assert "changed: " in line and "restart" not in line, line

    def end(self, node: str, how: int = signal.SIGKILL) -> None:
        self.nodes[node].end(how)
        del self.nodes[node]

    def end_all(self) -> None:
        for node in list(self.nodes):
            self.end(node)

    def ctl_command(self, *args: object) -> list[str]:
        """Returns a command line of registryctl that contacts `self.endpoints`."""
        words = [str(arg) for arg in args]
        if self._ctl_timeout and not any(w.startswith("--timeout") for w in words):
            words.insert(0, f"--timeout={self._ctl_timeout}s")
        return [self.registryctl, f"--endpoints={self.endpoints}", *words]

    def run_ctl(
        self, *args: object, code: int = 0, **options: Any
    ) -> subprocess.CompletedProcess[Any]:
        """Runs registryctl, which must exit with `code`. `options` go to Popen."""
        result = subprocess.run(self.ctl_command(*args), **(PIPES | options))
        assert result.returncode == code, f"{args}: {result.returncode} {result.stderr}"
        return result

    def ctl(
        self, *args: str, text: str | None = None, code: int = 0, secret: str = ""
    ) -> str:
        """Returns the standard output, or the standard error if `code` is not 0."""
        env = os.environ | {"RAREGISTRY_SECRET": secret}
        result = self.run_ctl(*args, code=code, input=text, env=env, text=True)
        return str(result.stderr if code else result.stdout)

    def await_refusal(self, cause: str, *flags: str) -> None:
        """Expects that registryctl cannot connect, and prints the pattern `cause`.

        The command always runs until its timeout. That timeout starts short, and grows
        if the machine is too slow to finish a handshake in time.
        """
        for seconds in (1, 4, 16):
            text = self.ctl("registries", f"--timeout={seconds}s", *flags, code=3)
            if re.search(cause, text):
                return
        raise AssertionError(f"{cause!r} is not in {text!r}")

    def transfer(self, node: str, secret: str = "") -> str:
        """Makes `node` the leader, and returns the output of registryctl.

        One slow sync at the target ends a transfer with exit code 3. It is repeated.
        """
        env = os.environ | {"RAREGISTRY_SECRET": secret}

        def attempt() -> str:
            command = self.ctl_command("transfer", node)
            result = subprocess.run(command, env=env, capture_output=True, text=True)
            assert result.returncode in (0, 3), result.stderr
            return result.stdout if result.returncode == 0 else ""

        return str(until(attempt))

    def administrator(self, more: str = "") -> str:
        """Gives `admin` a secret by reloading all nodes, and returns the secret."""
        made = json.loads(self.ctl("account", "secret", "--offline", "--output=json"))
        line = f"admin_secret_sha256 = {made['admin_secret_sha256']}\n"
        for node in self.nodes:
            self.reload(node, more + line)
        until(lambda: self.ask("GET", "accounts", secret=made["secret"])[0] == 200)
        return str(made["secret"])

    def send(
        self, method: str, path: str, body: str = "", node: str = "1", secret: str = ""
    ) -> http.client.HTTPConnection:
        """Sends a request for a path below /v1, and leaves the response unread."""
        link = http.client.HTTPConnection("localhost", self.http[node], TIMEOUT)
        headers = {"Authorization": f"Bearer {secret}"} if secret else {}
        link.request(method, f"/v1/{path}", body or None, headers)
        return link

    def ask(self, *request: str, **options: str) -> tuple[int, Any]:
        """Calls `send`, and returns the status and the JSON of the response."""
        with contextlib.closing(self.send(*request, **options)) as link:
            response = link.getresponse()
            return response.status, json.load(response)

    def get(self, path: str, node: str = "1") -> Any:
        """Returns the JSON at an absolute path. An error status raises."""
        url = f"http://localhost:{self.http[node]}{path}"
        with urllib.request.urlopen(url) as response:
            return json.load(response)

    def metrics(self, node: str) -> dict[str, float]:
        """Returns the value of each series, named without the prefix raregistry_."""
        url = f"http://localhost:{self.http[node]}/metrics"
        with urllib.request.urlopen(url) as response:
            lines = [line.decode().split() for line in response if line[:1] != b"#"]
        return {name.removeprefix("raregistry_"): float(n) for name, n in lines}

    def roles(self) -> list[str]:
        """Returns the running nodes, with the leader first."""
        leads = until(lambda: [n for n in self.nodes if self.metrics(n).get("leader")])
        return sorted(self.nodes, key=lambda node: node not in leads)
