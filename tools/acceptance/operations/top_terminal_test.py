"""`registryctl top` on a terminal, in a pipe and behind a tunnel, and /v1/top."""

import contextlib
import hashlib
import json
import os
import select
import signal
import subprocess
import termios
import unittest
from typing import Any

from cluster import TIMEOUT, Cluster, freeze, until
from ports import free_ports
from proxy import Proxy

ENTER, LEAVE, FOOTER = b"\x1b[?1049h", b"\x1b[?1049l", b"Press q to quit."


class TopTerminalTest(unittest.TestCase):
    def setUp(self) -> None:
        self.cluster = Cluster()
        self.addCleanup(self.cluster.close)
        self.cluster.ctl("create", "payroll", "--kind=unique")
        self.cluster.endpoints = self.cluster.endpoints_of("1")
        self.keyboard, self.terminal = os.openpty()
        self.addCleanup(os.close, self.keyboard)
        self.addCleanup(os.close, self.terminal)
        self.modes = termios.tcgetattr(self.terminal)

    def start(self, *flags: str, no_color: str = "") -> subprocess.Popen[bytes]:
        # The kernel discards SIGTSTP in an orphaned process group, as a test's may be.
        top = subprocess.Popen(
            ["env", "--default-signal", "TERM=xterm", f"NO_COLOR={no_color}"]
            + self.cluster.ctl_command("top", *flags),
            stdin=self.terminal,
            stdout=self.terminal,
            process_group=0,
        )
        self.addCleanup(top.wait)
        self.addCleanup(top.kill)
        self.read_until(ENTER)
        return top

    def read_until(self, end: bytes) -> bytes:
        data = b""
        while not data.endswith(end):
            self.assertTrue(select.select([self.keyboard], [], [], TIMEOUT)[0], data)
            data += os.read(self.keyboard, 1)
        return data

    def assert_restored(self) -> None:
        self.read_until(LEAVE)
        self.assertEqual(termios.tcgetattr(self.terminal), self.modes)

    def test_signals_and_q_restore_the_terminal(self) -> None:
        for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
            top = self.start()
            top.send_signal(number)
            self.assertEqual(top.wait(TIMEOUT), -number)
            self.assert_restored()
        freeze(self.cluster.nodes["3"].process)
        top = self.start("--timeout=3600s")
        top.send_signal(signal.SIGTSTP)
        self.assertTrue(os.WIFSTOPPED(os.waitpid(top.pid, os.WUNTRACED)[1]))
        self.assert_restored()
        top.send_signal(signal.SIGCONT)
        self.read_until(ENTER)
        os.write(self.keyboard, b"q")
        self.assertEqual(top.wait(TIMEOUT), 0)
        self.assert_restored()

    def test_the_title_names_the_cluster_and_color_is_optional(self) -> None:
        title = rf"Cluster [0-9a-f]{{16}} at {self.cluster.endpoints} +\d\d:\d\d:\d\d"
        for no_color in ("", "1"):
            top = self.start(no_color=no_color)
            screen = self.read_until(FOOTER).decode()
            self.assertRegex(screen, title)
            self.assertEqual("\x1b[0m" in screen, not no_color)
            top.terminate()
            self.assertEqual(top.wait(TIMEOUT), -signal.SIGTERM)
            self.assert_restored()

    def test_the_screen_outlives_its_endpoint_and_the_majority(self) -> None:
        self.start("--timeout=2s")
        self.assertIn(b"n3 ", self.read_until(FOOTER))
        self.cluster.end("1")
        self.cluster.end("2")
        until(lambda: b"1 of 3 members" in self.read_until(FOOTER))
        termios.tcsetwinsize(self.terminal, (5, 80))
        until(lambda: self.read_until(FOOTER).count(b"\n") == 4)
        self.cluster.ctl("top", "--timeout=200ms", code=3)
        self.cluster.endpoints = self.cluster.endpoints_of("3")
        piped = self.cluster.ctl("top", "--timeout=2s")
        self.assertIn("! unreachable: n2", piped)
        self.assertNotIn("\x1b", piped)

    def test_concurrent_viewers_keep_their_own_permissions(self) -> None:
        cluster = self.cluster
        cluster.ctl("register", "payroll", "ann", "1", "--ttl=300s")
        admin = cluster.administrator()
        create = ("account", "create", "guest", "--allow=read:x", "--output=value")
        guest = cluster.ctl(*create, secret=admin).strip()
        until(lambda: cluster.ask("GET", "top", secret=guest)[0] == 200)
        links = {one: cluster.send("GET", "top", secret=one) for one in (admin, guest)}
        for secret, link in links.items():
            with contextlib.closing(link):
                page = link.getresponse().read().decode()
            for text in (page, cluster.ctl("top", "--output=json", secret=secret)):
                self.assertEqual(json.loads(text)["detailed"], secret == admin)
                self.assertEqual("payroll" in text, secret == admin)


class TunnelTest(unittest.TestCase):
    def test_the_reached_node_relays_with_the_viewers_permissions(self) -> None:
        stranger = Cluster(size=1)  # It knows the secret of `admin`, but not `guest`.
        self.addCleanup(stranger.close)
        admin = stranger.administrator()
        digest = hashlib.sha256(admin.encode()).hexdigest()
        cluster = Cluster(
            start=False, settings={"http_listen": None, "admin_secret_sha256": digest}
        )
        self.addCleanup(cluster.close)
        # No node listens at the client address that it advertises.
        ports = dict(zip(cluster.initial_members, free_ports(3), strict=True))
        for node, port in ports.items():
            cluster.configure(node, client_listen=f"127.0.0.1:{port}")
            cluster.format(node)
            cluster.launch(node)
        cluster.endpoints = ",".join(f"127.0.0.1:{port}" for port in ports.values())
        cluster.ctl("create", "payroll", "--kind=unique", secret=admin)
        cluster.ctl("register", "payroll", "ann", "1", "--ttl=300s", secret=admin)
        create = ("account", "create", "guest", "--allow=read:x", "--output=value")
        guest = cluster.ctl(*create, secret=admin).strip()
        cluster.ctl("account", "allow", "anonymous", "--allow=none", secret=admin)
        # One address leads to the n1 of another cluster, and one to the wrong node.
        for node, target in (("1", stranger.clients["1"]), ("3", ports["2"])):
            proxy = Proxy(target, listen=("127.0.0.1", cluster.clients[node]))
            self.addCleanup(proxy.close)
        cluster.endpoints = f"127.0.0.1:{ports['2']}"

        def top(secret: str, *flags: str) -> Any:
            return json.loads(
                cluster.ctl("top", "--output=json", *flags, secret=secret)
            )

        for secret in (admin, guest):
            summary = top(secret)
            self.assertEqual([row["state"] for row in summary["nodes"]], ["ok"] * 3)
            self.assertIn("no direct response from n1, n3", str(summary["notices"]))
            self.assertNotRegex(str(summary["warnings"]), "unreachable|different")
            self.assertEqual(summary["detailed"], secret == admin)
        self.assertNotIn("payroll", str(summary))
        until(lambda: "payroll" in str(top(admin)))
        self.assertIn("permission", cluster.ctl("top", code=1))
        cluster.end("3")
        until(lambda: top(admin, "--timeout=1s")["nodes"][2]["state"] == "unreachable")
        cluster.endpoints += f",{stranger.endpoints}"
        until(lambda: "different_clusters" in str(top(admin, "--timeout=1s")))


if __name__ == "__main__":
    unittest.main()
