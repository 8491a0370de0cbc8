"""Runs nginx or HAProxy on a loopback address."""

import pathlib
import re
import socket
import subprocess
import tempfile
from collections.abc import Iterable

import skip
from cluster import until
from ports import free_ports

# What surrounds a test's settings. The timeouts are those of Debian's packages.
NGINX = """
user root;  # Applies only if root runs the test; a sandbox may have no other user.
daemon off;
master_process off;
pid nginx.pid;
error_log stderr;
events {}
http {
    access_log off;
    client_body_temp_path body;
    proxy_temp_path proxy;
    fastcgi_temp_path fastcgi;
    scgi_temp_path scgi;
    uwsgi_temp_path uwsgi;
    proxy_read_timeout 60s;
    %s
}
"""
HAPROXY = """
global
    maxconn 100
    log stderr local0 notice
defaults
    log global
    mode http
    option httplog
    timeout connect 5s
    timeout client 50s
    timeout server 50s
%s
"""


class ReverseProxy:
    """`text` has the settings, with the addresses of docs/reference/proxies.md.

    `nodes` are the ports that replace those addresses. `speedup` divides long timeouts.
    """

    def __init__(
        self, kind: str, text: str, nodes: Iterable[int], speedup: int = 1
    ) -> None:
        program = skip.program(kind)
        (self.port,) = free_ports(1)
        self._directory = tempfile.TemporaryDirectory()
        for number, port in enumerate(nodes, 1):
            text = text.replace(f"10.0.0.{number}:7280", f"127.0.0.1:{port}")
        text, count = re.subn(r"(listen|bind) :?7280", rf"\1 {self.address()}", text)
        assert count == 1 and not re.search(r"10\.0\.0\.|:7280\b", text), text
        text = re.sub(
            r"(timeout.*) (\d\d+)s",
            lambda found: f"{found[1]} {int(found[2]) * 1000 // speedup}ms",
            (NGINX if kind == "nginx" else HAPROXY) % text,
        )
        config = pathlib.Path(self._directory.name, "proxy.conf")
        config.write_text(text)
        directory, file = str(config.parent), str(config)
        self._words = {
            "nginx": [program, "-e", "stderr", "-p", directory, "-c", file],
            "haproxy": [program, "-db", "-f", file],
        }[kind]
        self.start()

    def address(self) -> str:
        return f"127.0.0.1:{self.port}"

    def start(self) -> None:
        self._process = subprocess.Popen(self._words)
        until(self._listens)

    def _listens(self) -> bool:
        assert self._process.poll() is None, "the proxy has refused its configuration"
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", self.port)) == 0

    def stop(self) -> None:
        self._process.terminate()
        self._process.wait()

    def close(self) -> None:
        self.stop()
        self._directory.cleanup()
