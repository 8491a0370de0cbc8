"""The bounds of a node's memory, on real processes.

Arguments: the paths of registryd and registryctl.
"""

import pathlib
import re
import sys
import unittest

from http_test_cluster import Cluster

REGISTRYD, REGISTRYCTL = sys.argv[1:3]
VALUE_BYTES = 60_000


class LimitsTest(unittest.TestCase):
    def start(self, settings):
        self.cluster = Cluster(REGISTRYD, REGISTRYCTL, settings)
        self.addCleanup(self.cluster.close)
        self.leader = self.cluster.roles()[0]
        self.writes = 0

    def write(self, method, key):
        self.writes += 1
        path = f"names/r/{key}?session=limits-test"
        if method == "PUT":
            path += "&ttl=600s&create=unique"
        value = str(self.writes).ljust(VALUE_BYTES, "v")
        status, body = self.cluster.ask(method, path, value, node=self.leader)
        self.assertEqual(status, 200, body)

    def test_rewriting_one_name_stays_within_the_memory_limit(self):
        limit_mib = 96
        self.start(f"memory_mib = {limit_mib}\n")
        self.write("PUT", "one")
        # Each change has the old and the new value: 114 MiB in all.
        for _ in range(1000):
            self.write("POST", "one")
        for node in self.cluster.nodes.values():
            proc = pathlib.Path(f"/proc/{node.process.pid}")
            if re.search("lib[at]san", (proc / "maps").read_text()):
                self.skipTest("a sanitizer multiplies the memory")
            peak_kib = re.search(r"VmHWM:\s*(\d+)", (proc / "status").read_text())[1]
            self.assertLess(int(peak_kib) / 1024, limit_mib)


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1] + sys.argv[3:])
