"""The C++ library against three nodes, of which some are killed.

Arguments: registryd, registryctl, library_user.
"""

import contextlib
import os
import subprocess
import sys
import unittest

from cluster import Cluster, until

REGISTRYD, REGISTRYCTL, USER = sys.argv[1:4]
PROCESSES = 4
UPDATES = 1000
KILL_EVERY = 500


class LibraryTest(unittest.TestCase):
    def setUp(self):
        cluster = self.enterContext(contextlib.closing(Cluster(REGISTRYD, REGISTRYCTL)))
        cluster.ctl("create", "numbers", "--kind=unique")
        cluster.ctl("register", "numbers", "counter", "0", "--integer", "--ttl=1h")
        self.cluster = cluster
        self.env = os.environ | {"RAREGISTRY_ENDPOINTS": cluster.endpoints}

    def use(self, *args):
        return subprocess.check_output([USER, *args], env=self.env, text=True)

    def test_members_have_roles_addresses_and_one_leader(self):
        cluster = self.cluster
        members = [
            f"{n} voter 127.0.0.1:{cluster.peers[n]} 127.0.0.1:{cluster.clients[n]}"
            for n in "123"
        ]

        def agree():
            leader = cluster.roles()[0]
            expected = [one + " leader" * (one[0] == leader) for one in members]
            return self.use("members").splitlines() == expected

        until(agree)

    def test_a_stale_lookup_needs_no_majority(self):
        leader, other, last = self.cluster.roles()
        self.assertEqual(self.use("increment", "1"), "1\n")
        self.cluster.end(other)
        # Only a read tells the last node how recent its state is.
        self.env["RAREGISTRY_ENDPOINTS"] = f"127.0.0.1:{self.cluster.clients[last]}"
        self.assertEqual(self.use("stale"), "1\n")
        self.cluster.end(leader)
        self.assertEqual(self.use("stale"), "1\n")

    def test_no_update_is_lost_or_repeated(self):
        cluster = self.cluster
        read_end, write_end = os.pipe()
        updaters = []
        for _ in range(PROCESSES):
            updater = subprocess.Popen(
                [USER, "increment", str(UPDATES)],
                stdout=write_end,
                env=self.env,
            )
            self.addCleanup(updater.wait)
            self.addCleanup(updater.kill)
            updaters.append(updater)
        os.close(write_end)

        results = []
        kills_under_load = 0
        with open(read_end, encoding="ascii") as lines:
            for line in lines:
                results.append(int(line))
                if len(results) % KILL_EVERY != KILL_EVERY // 2:
                    continue
                leader = cluster.roles()[0]
                cluster.end(leader)
                kills_under_load += any(one.poll() is None for one in updaters)
                cluster.start(leader)

        self.assertEqual([one.wait() for one in updaters], [0] * PROCESSES)
        self.assertGreater(kills_under_load, 0)
        total = PROCESSES * UPDATES
        self.assertEqual(sorted(results), list(range(1, total + 1)))
        final = cluster.ctl("lookup", "numbers", "counter", "--output=value")
        self.assertEqual(int(final), total)
        print(f"{total} updates, {kills_under_load} leaders killed under load")


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1])
