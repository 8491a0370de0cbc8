"""Bulk commands of registryctl over a link that needs longer than their timeout."""

import json
import socket
import time
import unittest
from collections.abc import Iterator

from cluster import Cluster
from proxy import Proxy

NAMES = 14
VALUE = "x" * 30_000  # all values together need 6.5 s
LINES = "".join(
    json.dumps({"registry": "big", "key": str(key), "value": VALUE}) + "\n"
    for key in range(NAMES)
)


class SlowLink(Proxy):
    bytes_per_second = 64_000

    def chunks(self, source: socket.socket) -> Iterator[bytes]:
        while data := source.recv(4096):
            yield data
            time.sleep(len(data) / self.bytes_per_second)


class Tunnel(Proxy):
    """Reads a burst from the node, and nothing more until it has delivered that."""

    was_reset = False

    def connect(self) -> socket.socket:
        node = socket.socket()
        node.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 16)
        node.connect(("127.0.0.1", self._target))
        return node

    def chunks(self, source: socket.socket) -> Iterator[bytes]:
        paused = False
        try:
            while data := source.recv(1 << 16):
                if paused or len(data) < 10_000:
                    yield data
                    continue
                paused = True  # for 5 s, which is longer than the transport's limit
                step = len(data) // 50 + 1
                for start in range(0, len(data), step):
                    yield data[start : start + step]
                    time.sleep(0.1)
        except ConnectionResetError:
            self.was_reset |= source.getsockname()[1] != self._listener.getsockname()[1]


class SlowLinkTest(unittest.TestCase):
    def setUp(self) -> None:
        self.cluster = Cluster(size=1, ctl_timeout=None)
        self.addCleanup(self.cluster.close)
        self.cluster.ctl("create", "big", "--kind=unique", "--timeout=60s")

    def use_slow_link(self) -> SlowLink:
        link = SlowLink(self.cluster.clients["1"])
        self.addCleanup(link.close)
        self.cluster.endpoints = link.endpoint
        return link

    def test_a_piece_of_a_recording_outlasts_the_timeout_of_a_request(self) -> None:
        traces, out = (self.cluster.directory / name for name in ("n1/traces", "out"))
        traces.mkdir(exist_ok=True)
        (traces / "old.trace").write_bytes(bytes(130_000))
        self.use_slow_link().bytes_per_second = 20_000
        self.cluster.ctl("debug", "fetch", str(out), "--saved")
        self.assertEqual((out / "n1-old.trace").read_bytes(), bytes(130_000))

    def test_a_backup_survives_a_proxy_that_stops_reading(self) -> None:
        self.cluster.ctl("import", "-", text="\n".join(LINES.splitlines()[:5]))
        self.use_slow_link().bytes_per_second = 20_000
        backup = self.cluster.directory / "backup"
        self.cluster.ctl("backup", str(backup))
        restored = Cluster(size=1, start=False)
        self.addCleanup(restored.close)
        self.cluster.end_all()
        restored.configure("1")
        result = restored.run_registryd("1", "restore", str(backup), "--now")
        self.assertEqual(result.returncode, 0, result.stderr)
        restored.start("1")
        self.assertEqual(restored.ctl("export", "big").count(VALUE), 5)

    def test_a_list_survives_a_tunnel_that_stops_reading(self) -> None:
        self.cluster.ctl("import", "-", text=LINES)
        tunnel = Tunnel(self.cluster.clients["1"])
        self.addCleanup(tunnel.close)
        self.cluster.endpoints = tunnel.endpoint
        output = self.cluster.ctl("list", "big", "--output=json", "--timeout=30s")
        self.assertEqual(output.count(VALUE), NAMES)
        self.assertFalse(tunnel.was_reset)

    def test_an_advancing_import_outlasts_its_timeout(self) -> None:
        self.use_slow_link()
        self.cluster.ctl("import", "-", "--timeout=4s", text=LINES)
        self.assertEqual(self.cluster.ctl("count", "big").split(), [str(NAMES)])

    def test_an_arriving_page_outlasts_only_the_default_timeout(self) -> None:
        self.cluster.ctl("import", "-", text=LINES)
        self.use_slow_link()
        self.assertEqual(self.cluster.ctl("export", "big").count(VALUE), NAMES)
        self.assertIn("timed out", self.cluster.ctl("export", "--timeout=1s", code=3))


if __name__ == "__main__":
    unittest.main()
