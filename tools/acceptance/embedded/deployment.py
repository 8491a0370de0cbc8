"""The machines of a run, and the settings with which their processes start."""

import os
import pathlib
import subprocess

from authority import Authority
from network import CLIENT_PORT, Namespaces, Network, entries

ROOT = pathlib.Path.cwd()  # Bazel starts programs and tests in their runfiles.
REGISTRYCTL = str(ROOT / "tools/registryctl")


class Deployment:
    """In network namespaces, the processes get only the settings that the README
    shows. On loopback, every address is local, so they also get their node numbers.
    """

    def __init__(self, directory: pathlib.Path, machines: int) -> None:
        self.directory = directory
        self.isolated = Namespaces.available()
        self._network = Namespaces() if self.isolated else Network()
        self.hosts = [self._network.add_host() for _ in range(machines)]
        self._shared: dict[str, str] = {}
        self._own = {host: {"HOME": str(directory / host)} for host in self.hosts}
        self._endpoints = "127.0.0.1:7200"
        self._admin: dict[str, str] = {}
        for host in self.hosts:
            (directory / host).mkdir()
        if machines > 1 or not self.isolated:
            self._list_nodes()

    def _list_nodes(self) -> None:
        self._shared["RAREGISTRY_CLUSTER"] = ",".join(entries(self.hosts))
        self._endpoints = ",".join(f"{host}:{CLIENT_PORT}" for host in self.hosts)
        if not self.isolated:
            for node, host in enumerate(self.hosts, start=1):
                self._own[host]["RAREGISTRY_NODE"] = str(node)

    def enable_tls_and_admin(self) -> None:
        """Call this before the first start. Processes then authenticate as admin."""
        authority = Authority(self.directory, "ca")
        for host in self.hosts:
            tls = str(authority.issue(f"tls-{host}", f"IP:{host},IP:127.0.0.1"))
            for name in ("PEER_TLS", "CLIENT_TLS", "TLS"):
                self._own[host][f"RAREGISTRY_{name}"] = tls
        secret = self.directory / "admin.secret"
        printed = self.must("account", "secret", "--offline", f"--out={secret}")
        digest = printed.partition("admin_secret_sha256 = ")[2].split()[0]
        self._admin = {"RAREGISTRY_SECRET_FILE": str(secret)}
        self._shared |= self._admin | {"RAREGISTRY_ADMIN_SECRET_SHA256": digest}

    def require_accounts(self) -> None:
        """Processes that start from now on use an account of their own."""
        secret = self.directory / "app.secret"
        self.must("account", "create", "app", "--allow=write:*", f"--out={secret}")
        self.must("account", "allow", "anonymous", "--allow=none")
        self._shared["RAREGISTRY_SECRET_FILE"] = str(secret)

    def command(self, host: str, *words: str) -> list[str]:
        return self._network.command(host, list(words))

    def environment(self, host: str) -> dict[str, str]:
        return {"PATH": os.environ["PATH"]} | self._shared | self._own[host]

    def registryctl(
        self, *words: str, text: str = ""
    ) -> subprocess.CompletedProcess[str]:
        host = self.hosts[0]
        endpoints = {"RAREGISTRY_ENDPOINTS": self._endpoints}
        return subprocess.run(
            self.command(host, REGISTRYCTL, *words),
            env=self.environment(host) | self._admin | endpoints,
            input=text,
            capture_output=True,
            text=True,
        )

    def must(self, *words: str) -> str:
        """Runs registryctl and returns its output. A failure ends the run."""
        done = self.registryctl("--timeout=60s", *words)
        if done.returncode != 0:
            raise RuntimeError(f"registryctl {' '.join(words)}: {done.stderr}")
        return done.stdout + done.stderr
