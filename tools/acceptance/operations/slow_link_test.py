"""Bulk commands of registryctl over a link that needs longer than their timeout."""

import json
import socket
import time
import unittest
from collections.abc import Iterator

from cluster import Cluster
from proxy import Proxy

BYTES_PER_SECOND = 64_000
NAMES = 14
VALUE = "x" * 30_000  # all values together need 6.5 s
LINES = "".join(
    json.dumps({"registry": "big", "key": str(key), "value": VALUE}) + "\n"
    for key in range(NAMES)
)


class SlowLink(Proxy):
    def chunks(self, source: socket.socket) -> Iterator[bytes]:
        while data := source.recv(4096):
            yield data
            time.sleep(len(data) / BYTES_PER_SECOND)


class SlowLinkTest(unittest.TestCase):
    def setUp(self) -> None:
        self.cluster = Cluster(size=1, ctl_timeout=None)
        self.addCleanup(self.cluster.close)
        self.cluster.ctl("create", "big", "--kind=unique", "--timeout=60s")

    def use_slow_link(self) -> None:
        link = SlowLink(self.cluster.clients["1"])
        self.addCleanup(link.close)
        self.cluster.endpoints = link.endpoint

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
